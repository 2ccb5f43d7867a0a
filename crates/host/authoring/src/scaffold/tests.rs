//! Checks the projects of all built-in roles without building them. `tests/plugin_check/projects.rs` builds some of them.

use std::process::{Command, Stdio};

use chain_plugin_toolchain::{CONTRACT_VERSION, section};

use super::*;
use crate::check::{CheckedPlugin, check};
use chain_runtime::Plugin;

#[test]
fn a_file_that_exists_stays_and_nothing_is_written_beside_it() {
    let folder = tempfile::tempdir().unwrap();
    let files = Files::from([("a/new", "1".to_owned()), ("b", "2".to_owned())]);
    std::fs::write(folder.path().join("b"), "old").unwrap();
    let error = write(folder.path(), &files).unwrap_err().to_string();
    assert!(error.contains("/b already exists"), "{error}");
    assert!(!folder.path().join("a").exists());

    std::fs::remove_file(folder.path().join("b")).unwrap();
    assert_eq!(write(folder.path(), &files).unwrap().len(), 2);
    let text = std::fs::read_to_string(folder.path().join("a/new"));
    assert_eq!(text.unwrap(), "1");
}

#[test]
fn an_unknown_role_is_refused_with_the_available_roles() {
    let stack = serde_json::json!({
        "stack": "brook",
        "releases": {"one": {"roles": [{"name": "storage"}, {"name": "client"}]}},
    });
    let stack: Descriptor = serde_json::from_value(stack).unwrap();
    let refusal = |role: &str| unknown_role(&stack, role).to_string();
    assert!(refusal("storge").ends_with("hint: did you mean `storage`?"));
    assert!(refusal("monitor").ends_with("hint: available roles: client, storage"));
}

/// A plugin that is nothing but its descriptor.
fn described(descriptor: &Descriptor) -> Plugin {
    let mut component = b"\0asm\x0d\0\x01\0".to_vec();
    let (major, minor, patch) = CONTRACT_VERSION;
    let version = [major, minor, patch].map(u16::to_be_bytes).concat();
    section::append(&mut component, section::CONTRACT, &version);
    let text = serde_json::to_vec(descriptor).unwrap();
    section::append(&mut component, section::DESCRIPTOR, &text);
    Plugin::from_component("new.wasm", component).unwrap()
}

fn rustfmt(args: &[&str], path: &Path) -> bool {
    let mut rustfmt = Command::new("rustfmt");
    let run = rustfmt.args(args).arg(path).stdout(Stdio::null());
    run.status().is_ok_and(|status| status.success())
}

#[tokio::test(flavor = "multi_thread")]
async fn needs_plugins_every_role_of_every_stack_has_a_project() {
    let catalog = Catalog::built_in().unwrap();
    let runtime = Runtime::new().unwrap();
    let home = tempfile::tempdir().unwrap();
    // Not every toolchain has it.
    let has_rustfmt = rustfmt(&["--version"], home.path());
    let mut count = 0;
    for stack in catalog.stacks() {
        let stack = &stack.descriptor;
        let releases = stack.releases.values();
        let roles: BTreeSet<&String> = releases
            .flat_map(|release| &release.roles)
            .map(|role| &role.name)
            .collect();
        for role in roles {
            let what = format!("{} {role}", stack.stack);
            let found = RoleOfStack::find(stack, role).unwrap();
            let (example, error) = RoleExample::begin(found, &catalog, &runtime);
            assert!(error.is_none(), "{what}: {error:?}");
            let name = format!("my_{}", role.replace('-', "_"));
            let project = Project {
                descriptor: example.descriptor(&name),
                example,
                default_release: stack.default_release.clone(),
            };

            // All that a check finds without the code of a plugin.
            let mut catalog = catalog.clone();
            let plugin = catalog.add(described(&project.descriptor));
            let subject = CheckedPlugin {
                plugin: &plugin,
                catalog: &catalog,
                against: None,
                chain: None,
            };
            for check in check(&subject, &runtime).await {
                let findings = &check.findings;
                assert!(
                    check.name == "contract" || findings.is_empty(),
                    "{what}: {findings:?}"
                );
            }

            let folder = home.path().join(&stack.stack).join(&name);
            let sources = rust::files(&project, "\"0.1\"");
            write(&folder, &sources).unwrap();
            let library = folder.join("src/lib.rs");
            let is_formatted = rustfmt(&["--edition", "2024", "--check"], &library);
            assert!(
                is_formatted || !has_rustfmt,
                "{what}: {}",
                sources["src/lib.rs"]
            );
            for (path, text) in sources.into_iter().chain(javascript::files(&project)) {
                assert!(!text.contains("{{"), "{what}: {path}: {text}");
            }
            count += 1;
        }
    }
    // A build without plugins has none; CI never makes one.
    assert!(count == 0 || count >= 19, "{count}");
}
