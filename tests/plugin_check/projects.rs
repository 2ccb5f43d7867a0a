//! Tests a plugin author's workflow: a project from `plugin new` builds and passes the checks, `plugin run` and `plugin test` show its
//! behavior, and `plugin build` accepts components from other toolchains.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;

use super::guests::{build_plugins, collect, project_target, put, target};
use super::installed::User;
use super::*;
use chain_rehearsal::TextAssertions as _;

/// The name, stack and role of each project to build. The first two projects have a base plugin with a container. The last has no base.
const PROJECTS: [(&str, &str, &str); 5] = [
    ("my_storage", "cita-cloud", "storage"),
    ("my_kms", "cita-cloud", "kms"),
    ("my_consensus", "quorum", "consensus"),
    ("my_msp", "fabric", "msp"),
    ("my_monitor", "evm", "monitor"),
];

/// Builds the projects once, and returns the workspace that contains their components. Cargo recompiles only what changed.
fn built() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
        let workspace = target().join("sample-plugins/projects");
        let user = User::new();
        for (name, stack, role) in PROJECTS {
            let sdk = checkout.display();
            user.run(&format!(
                "plugin new {name} --stack {stack} --role {role} --sdk {sdk}"
            ));
            let mut files = BTreeMap::new();
            collect(&user.path(name), Path::new(""), &mut files);
            for (path, text) in files {
                put(&workspace.join(name).join(path), text.as_bytes());
            }
        }
        let names = PROJECTS.map(|(name, ..)| name);
        let manifest = format!("[workspace]\nresolver = \"3\"\nmembers = {names:?}\n");
        put(&workspace.join("Cargo.toml"), manifest.as_bytes());
        // Reuse the lock file of the sample plugins, which have the same dependencies.
        let lock = std::fs::read(checkout.join("sample-plugins/Cargo.lock")).unwrap();
        put(&workspace.join("Cargo.lock"), &lock);
        build_plugins(&names.map(|name| workspace.join(name)), &workspace);
        workspace
    })
}

/// Returns the path of a project's component.
fn plugin(name: &str) -> String {
    built().join(format!("{name}.wasm")).display().to_string()
}

#[test]
fn slow_new_projects_pass_their_tests_without_a_warning() {
    let mut cargo = std::process::Command::new("cargo");
    cargo
        .args(["test", "--workspace", "--lib"])
        .env("CARGO_TARGET_DIR", project_target())
        .current_dir(built());
    // Remove these variables, which may be set for the build of this repository.
    for name in ["CARGO_ENCODED_RUSTFLAGS", "RUSTC_WRAPPER", "RUSTFLAGS"] {
        cargo.env_remove(name);
    }
    let output = cargo.output().unwrap();
    let out = String::from_utf8_lossy(&output.stdout);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{out}\n{said}");
    said.assert_lacks("warning: unused");
    let passed = out.matches("test result: ok").count();
    assert_eq!(passed, PROJECTS.len(), "{out}");
}

#[test]
fn slow_new_projects_pass_their_check() {
    let user = User::new();
    for (name, ..) in PROJECTS {
        let out = user.run(&format!("plugin check {}", plugin(name)));
        let has_passed = |line: &str| line.contains(" passed");
        assert!(out.lines().all(has_passed), "{out}");
    }
}

#[test]
fn a_project_is_begun_in_a_new_place_and_with_words_that_there_are() {
    let user = User::new();
    for (line, hint) in [
        (
            "plugin new My-Kms --stack cita-cloud --role kms",
            "did you mean `my_kms`?",
        ),
        (
            "plugin new mine --stack cita-clout --role kms",
            "cita-cloud",
        ),
        (
            "plugin new mine --stack cita-cloud --role kns",
            "did you mean `kms`?",
        ),
        (
            "plugin new mine --stack cita-cloud --role kms --sdk nowhere",
            "--sdk nowhere: SDK not found",
        ),
    ] {
        let said = user.fails(line, 1);
        assert!(said.contains(hint), "{line}: {said}");
    }
    assert!(!user.path("mine").exists());

    let completed = user.run("__complete plugin new mine --stack quorum --role mon");
    completed.assert_starts_with("monitor\tquorum\n");
    let line = "plugin new mine --stack quorum --role monitor --language js";
    user.run(line)
        .assert_contains("mine/wit/contract.wit written\n");
    let said = user.fails(line, 1);
    said.assert_contains("already exists");
}

#[test]
fn slow_an_input_that_is_printed_makes_the_call() {
    let user = User::new();
    let own = plugin("my_storage");
    for (plugin, call) in [
        (own.as_str(), "open"),
        (own.as_str(), "render"),
        ("cita_cloud", "expand"),
        ("controller_poc", "configure"),
        ("kms_sm", "provision"),
        ("msp_native", "provision"),
        ("network_p2p", "render"),
        ("quorum", "next"),
    ] {
        let input = user.run(&format!("plugin run {plugin} {call}"));
        user.write("input.json", input.as_bytes());
        let line = format!("plugin run {plugin} {call} --input input.json");
        let output = user.run(&line);
        let value: Value = serde_json::from_str(&output).unwrap();
        assert_eq!(value.is_null(), call == "open", "{line}: {output}");
        assert_eq!(user.run(&line), output, "{line}");
    }
    let descriptor = user.run(&format!("plugin run {own} describe"));
    let descriptor: Value = serde_json::from_str(&descriptor).unwrap();
    assert_eq!(descriptor["name"], "my_storage");
    let said = user.fails(&format!("plugin run {own} describe"), 0);
    let (before, _) = said
        .split_once(" KiB of memory (limit: 256 MiB)")
        .expect(&said);
    let memory: usize = before.rsplit(' ').next().unwrap().parse().unwrap();
    assert!(
        (1024..4096).contains(&memory),
        "its stack has 1 MiB: {said}"
    );

    user.write("input.json", b"{}");
    let said = user.fails(&format!("plugin run {own} render --input input.json"), 1);
    said.assert_contains("`render` requires `topology`");
}

#[test]
fn slow_what_a_plugin_renders_is_held_against_what_it_rendered_before() {
    let user = User::new();
    user.write(
        "my_storage.wasm",
        &std::fs::read(plugin("my_storage")).unwrap(),
    );
    let cases = user.path("tests/golden");
    for case in ["by_file", "by_flags"] {
        std::fs::create_dir_all(cases.join(case)).unwrap();
    }
    let chain = "kind: Chain\nspec:\n  stack: cita-cloud\n  nodes: 2\n";
    std::fs::write(cases.join("by_file/chain.yaml"), chain).unwrap();
    std::fs::write(cases.join("by_flags/flags"), "# One\n--nodes 1\n").unwrap();

    let said = user.fails("plugin test", 1);
    let missing = "by_flags/rendered.yaml is missing; pass --bless to create it";
    said.assert_contains(missing);
    let lines =
        |result: &str| format!("tests/golden/by_file {result}\ntests/golden/by_flags {result}\n");
    assert_eq!(user.run("plugin test --bless"), lines("written"));
    assert_eq!(user.run("plugin test"), lines("passed"));

    let rendered = cases.join("by_flags/rendered.yaml");
    let text = std::fs::read_to_string(&rendered).unwrap();
    assert_eq!(text.matches("my_storage:0.1.0").count(), 1, "{text}");
    let older = text.replace("my_storage:0.1.0", "my_storage:0.0.9");
    std::fs::write(&rendered, older).unwrap();
    let said = user.fails("plugin test", 1);
    for (sign, image) in [('-', "my_storage:0.0.9"), ('+', "my_storage:0.1.0")] {
        let shows = |line: &str| line.starts_with(sign) && line.contains(image);
        assert!(said.lines().any(shows), "{said}");
    }
}

#[test]
fn slow_a_component_from_elsewhere_becomes_a_plugin() {
    let user = User::new();
    let component = std::fs::read(plugin("my_storage")).unwrap();
    let sections = [section::CONTRACT, section::DESCRIPTOR];
    let bare = section::without(&component, &sections).unwrap();
    user.write("gauge.wasm", &bare);
    let said = user.fails("plugin info gauge.wasm", 1);
    said.assert_contains("kubectl chain plugin build");
    user.run("plugin build gauge.wasm")
        .assert_contains("gauge.wasm built");
    let shown = user.run("plugin info gauge.wasm");
    shown.assert_contains("my_storage");
}
