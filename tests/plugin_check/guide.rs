//! Runs the commands of the guides for plugin authors in order, starting in an empty directory. The SDK is this checkout, and a
//! registry on loopback replaces `registry.example`.

use std::path::PathBuf;
use std::process::{Command as Process, Stdio};

use super::guests::project_target;
use super::oci_registry::OciRegistry;
use super::*;

/// Writes a fake `kubectl` that supports only `kubectl chain`.
fn write_kubectl(folder: &Path) {
    use std::os::unix::fs::PermissionsExt as _;
    let path = folder.join("kubectl");
    let binary = launcher::PROGRAM;
    let script = format!("#!/bin/sh\nshift\nexec '{binary}' \"$@\"\n");
    std::fs::write(&path, script).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
}

/// Builds a shell command as a reader of the guide would run it, with `home` as the home directory.
fn shell(line: &str, folder: &Path, home: &Path) -> Process {
    let mut shell = launcher::process("bash", home);
    let path = std::env::var("PATH").unwrap_or_default();
    shell
        .args(["-c", line])
        .current_dir(folder)
        .env("PATH", format!("{}:{path}", home.display()))
        // Share the target folder, so that later runs reuse the compiled dependencies.
        .env("CARGO_TARGET_DIR", project_target())
        .stdin(Stdio::null());
    // Keep using the installed Rust toolchain, although HOME has changed.
    let real_home = std::env::var_os("HOME").map(PathBuf::from);
    for (name, usual) in [("CARGO_HOME", ".cargo"), ("RUSTUP_HOME", ".rustup")] {
        if let (None, Some(home)) = (std::env::var_os(name), &real_home) {
            shell.env(name, home.join(usual));
        }
    }
    for name in [
        "CARGO_ENCODED_RUSTFLAGS",
        "DOCKER_CONFIG",
        "KUBECTL_CHAIN_CACHE",
        "RUSTC_WRAPPER",
        "RUSTFLAGS",
    ] {
        shell.env_remove(name);
    }
    shell
}

/// Follows a guide as a reader would. Runs the `console` blocks, and saves each block that has a file name in its first line. If a
/// `prebuilt` component is given, copies it instead of running `plugin build`. Returns the reader's home folder and the number of commands.
fn follow(page: &str, prebuilt: Option<&Path>) -> (tempfile::TempDir, usize) {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    let guide = std::fs::read_to_string(checkout.join(page)).unwrap();
    let registry = OciRegistry::start();
    let (home, work) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write_kubectl(home.path());

    let mut folder = work.path().to_path_buf();
    let (mut ran, mut printed) = (0, String::new());
    for (language, code) in crate::support::pages::fenced(&guide) {
        let comment = code.lines().next().and_then(|line| line.split_once(' '));
        if let Some(("#" | "//", name)) = comment {
            std::fs::write(folder.join(name), code.as_bytes()).unwrap();
        }
        for line in code
            .lines()
            .filter(|line| language == "console" && *line != "...")
        {
            let Some(command) = line.strip_prefix("$ ") else {
                printed.assert_contains(line);
                continue;
            };
            if let Some(below) = command.strip_prefix("cd ") {
                folder = folder.join(below);
                // Reuse the lock file of the sample plugins, which have the same dependencies, so that nothing new is downloaded.
                let lock = checkout.join("sample-plugins/Cargo.lock");
                std::fs::copy(lock, folder.join("Cargo.lock")).unwrap();
                continue;
            }
            let mut command = command
                .replace("registry.example", &registry.address)
                .replace("../chain", checkout.to_str().unwrap());
            if let Some(component) = prebuilt.filter(|_| command.ends_with("plugin build")) {
                command = format!("cp '{}' .", component.display());
            }
            let output = shell(&command, &folder, home.path()).output().unwrap();
            let out = String::from_utf8_lossy(&output.stdout);
            let said = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "{command}\n{out}\n{said}");
            printed = format!("{out}{said}");
            ran += 1;
        }
    }
    assert_eq!(registry.count("PUT") > 0, guide.contains("plugin push"));
    (home, ran)
}

#[test]
fn the_commands_of_the_template_guide_lead_to_a_pushed_plugin() {
    let (_, ran) = follow("docs/guides/template-plugins.md", None);
    assert!(ran >= 9, "only {ran} commands were found");
}

#[test]
fn slow_the_commands_of_the_guide_lead_to_an_installed_plugin() {
    let (home, ran) = follow("docs/guides/write-a-plugin.md", None);
    assert!(ran >= 15, "only {ran} commands were found");
    let data = home.path().join(".local/share/kubectl-chain/plugins");
    assert!(data.join("index.json").exists(), "the plugin is installed");
}

#[test]
fn the_commands_of_the_client_guide_list_the_missing_features() {
    let (_, ran) = follow("docs/guides/write-a-client.md", None);
    assert!(ran >= 3, "only {ran} commands were found");
}

#[test]
fn the_stack_guide_runs_and_quotes_the_sample() {
    let page = "docs/guides/write-a-stack.md";
    let (_, ran) = follow(page, None);
    assert!(ran >= 8, "only {ran} commands were found");

    let mut files = std::collections::BTreeMap::new();
    guests::collect(
        Path::new("sample-plugins/cometbft"),
        Path::new(""),
        &mut files,
    );
    let source: String = files.into_values().collect();
    let guide = std::fs::read_to_string(page).unwrap();
    let mut blocks = crate::support::pages::fenced(&guide);
    blocks.retain(|(language, _)| ["yaml", "jinja"].contains(language));
    assert!(blocks.len() > 3);
    for line in blocks.iter().flat_map(|(_, code)| code.lines()) {
        source.assert_contains(line);
    }
}

#[test]
fn slow_the_rust_stack_guide_runs_and_quotes_the_generated_project() {
    let (page, project) = (
        "docs/guides/write-a-stack-in-rust.md",
        super::stacks::built(),
    );
    let (_, ran) = follow(page, Some(&project.join("brook.wasm")));
    assert!(ran >= 7, "only {ran} commands were found");

    let compact = |text: &str| text.split_whitespace().collect::<String>();
    let source: String = std::fs::read_dir(project.join("src"))
        .unwrap()
        .map(|file| compact(&std::fs::read_to_string(file.unwrap().path()).unwrap()))
        .collect();
    let guide = std::fs::read_to_string(page).unwrap();
    let mut blocks = crate::support::pages::fenced(&guide);
    blocks.retain(|(language, _)| *language == "rust");
    assert!(!blocks.is_empty());
    for excerpt in blocks.iter().flat_map(|(_, code)| code.split("// ...")) {
        assert!(source.contains(&compact(excerpt)), "outdated:\n{excerpt}");
    }
}

#[test]
fn the_plugin_in_the_readme_renders_its_image() {
    let readme = std::fs::read_to_string("README.md").unwrap();
    let blocks = crate::support::pages::fenced(&readme);
    let (_, plugin) = blocks
        .iter()
        .find(|(language, _)| *language == "yaml")
        .unwrap();
    let user = super::installed::User::new();
    std::fs::create_dir(user.path("my_storage")).unwrap();
    user.write("my_storage/plugin.yaml", plugin.as_bytes());
    user.run("create --storage ./my_storage --dry-run=client -o yaml")
        .assert_contains("image: registry.example/my_storage:1.0");
}
