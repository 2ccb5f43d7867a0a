//! Tests the project that `plugin new --kind stack` generates, from building it to listing it in a plugin index.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;

use super::guests::{build_plugins, collect, project_target, put, target};
use super::installed::User;
use super::*;
use chain_rehearsal::TextAssertions as _;

/// Returns the folder of the generated stack `brook`, with its component.
pub fn built() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
        let workspace = target().join("sample-plugins/stack");
        let (user, sdk) = (User::new(), checkout.display());
        user.run(&format!("plugin new brook --kind stack --sdk {sdk}"));
        let mut files = BTreeMap::new();
        collect(&user.path("brook"), Path::new(""), &mut files);
        let project = workspace.join("brook");
        for (path, text) in files {
            put(&project.join(path), text.as_bytes());
        }
        let manifest = b"[workspace]\nresolver = \"3\"\nmembers = [\"brook\"]\n";
        put(&workspace.join("Cargo.toml"), manifest);
        // Reuse this repository's lock file, which covers all dependencies of the project.
        let lock = std::fs::read(checkout.join("Cargo.lock")).unwrap();
        put(&workspace.join("Cargo.lock"), &lock);
        build_plugins(std::slice::from_ref(&project), &project);
        project
    })
}

/// Returns a user who has the stack as the file `brook.wasm`.
fn user() -> User {
    let user = User::new();
    user.write(
        "brook.wasm",
        &std::fs::read(built().join("brook.wasm")).unwrap(),
    );
    user
}

/// Renders a chain with this spec, and returns the standard output and the standard error.
fn render(user: &User, spec: &Value) -> (String, String) {
    let file = json!({"apiVersion": "chain.dev/v1alpha1", "kind": "Chain", "spec": spec});
    user.write("chain.yaml", file.to_string().as_bytes());
    let line = "create demo -f chain.yaml --dry-run=client -o yaml";
    let output = user.command(line).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let (out, err) = (text(output.stdout), text(output.stderr));
    assert!(output.status.success(), "{err}");
    (out, err)
}

#[test]
fn slow_a_new_stack_passes_its_tests_and_its_check() {
    let mut cargo = std::process::Command::new("cargo");
    cargo
        .args(["test", "--lib"])
        .env("CARGO_TARGET_DIR", project_target())
        .current_dir(built());
    for name in ["CARGO_ENCODED_RUSTFLAGS", "RUSTC_WRAPPER", "RUSTFLAGS"] {
        cargo.env_remove(name);
    }
    let output = cargo.output().unwrap();
    let err = String::from_utf8_lossy(&output.stderr);
    let out = String::from_utf8_lossy(&output.stdout);
    assert!(out.contains("test result: ok. 3 passed"), "{out}\n{err}");
    err.assert_lacks("warning: unused");
    let out = user().run("plugin check brook.wasm");
    assert!(out.lines().all(|line| line.contains(" passed")), "{out}");
}

#[test]
fn slow_disruption_budgets_follow_the_rule_and_the_weights() {
    let user = user();
    user.run("plugin install brook.wasm");
    let mut nodes = vec![json!({}); 9];
    let (out, _) = render(&user, &json!({"stack": "brook", "nodes": nodes}));
    out.assert_contains("minAvailable: 7");
    nodes[0] = json!({"options": {"power": 3}});
    let (out, _) = render(&user, &json!({"stack": "brook", "nodes": nodes}));
    out.assert_contains("minAvailable: 8");
}

#[test]
fn slow_only_settings_without_effect_are_reported() {
    let user = user();
    user.run("plugin install brook.wasm");
    // Setting an option to its default value must not cause the warning.
    let nodes = json!([{"options": {"power": 1}}]);
    let effective = json!({"stack": "brook", "nodes": nodes, "expose": {"type": "NodePort"}});
    render(&user, &effective).1.assert_lacks("has no effect");
    let unused = json!({
        "stack": "brook",
        "nodes": [{"options": {"powr": 2}, "cluster": "east"}],
        "clusters": {"east": {"context": "east"}},
        "expose": {"port": 30100},
    });
    let (_, err) = render(&user, &unused);
    err.assert_contains("the node option `powr` has no effect");
    err.assert_contains("`clusters` has no effect");
    err.assert_contains("`expose.port` (--expose-port) has no effect");
}

#[test]
fn slow_a_stack_in_an_index_is_suggested_and_can_be_installed() {
    let user = user();
    let add = "plugin index add-entry index brook.wasm";
    user.fails(add, 1)
        .assert_contains("index is not a directory");
    std::fs::create_dir(user.path("index")).unwrap();
    user.run(add).assert_ends_with("index/brook.toml written\n");
    assert_eq!(user.run(add), "index/brook.toml unchanged\n");
    let create = "create demo --stack brook --dry-run=client";
    user.fails(create, 1)
        .assert_contains("unknown stack `brook`");
    user.run("plugin index add acme index");
    let install = "plugin install acme/brook";
    user.fails(create, 1).assert_contains(install);
    let with_flag = format!("{create} --block-time-ms 500");
    user.fails(&with_flag, 2).assert_contains(install);
    user.run(install);
    user.run(&with_flag);
}
