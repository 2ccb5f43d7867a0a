//! `sample-plugins/victoria_metrics`, built with npm. The test is opt-in because it downloads 360 MB of packages.

use std::collections::BTreeMap;
use std::process::Command as Process;

use super::guests::{collect, put, target};
use super::installed::User;
use super::*;
use chain_rehearsal::TextAssertions as _;

/// Runs a program in the project's folder, and asserts that it succeeds.
fn run(program: &str, args: &[&str], folder: &Path) {
    let mut process = Process::new(program);
    let output = process.args(args).current_dir(folder).output().unwrap();
    let out = String::from_utf8_lossy(&output.stdout);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} {args:?}\n{out}\n{said}");
}

#[test]
#[ignore = "it downloads a compiler for JavaScript: make test-js"]
fn the_plugin_in_javascript_works() {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    let source = checkout.join("sample-plugins/victoria_metrics");
    let copy = target().join("sample-plugins/javascript");
    let project = copy.join("sample-plugins/victoria_metrics");
    let mut files = BTreeMap::new();
    for name in ["build.js", "package.json", "package-lock.json"] {
        let text = std::fs::read_to_string(source.join(name)).unwrap();
        files.insert(name.to_owned(), text);
    }
    collect(&source, Path::new("src"), &mut files);
    for (path, text) in &files {
        put(&project.join(path), text.as_bytes());
    }
    let contract = chain_plugin_toolchain::CONTRACT;
    put(&copy.join("wit/contract.wit"), contract.as_bytes());

    // Reinstall the packages if the lock file has changed.
    let lock = files["package-lock.json"].as_bytes();
    let installed = project.join("installed.json");
    if !std::fs::read(&installed).is_ok_and(|previous| previous == lock) {
        run("npm", &["ci", "--no-audit", "--no-fund"], &project);
        put(&installed, lock);
    }
    run("node", &["build.js"], &project);

    let user = User::new();
    let component = std::fs::read(project.join("victoria_metrics.wasm")).unwrap();
    user.write("victoria_metrics.wasm", &component);
    user.run("plugin build victoria_metrics.wasm");
    let checks = user.run("plugin check victoria_metrics.wasm");
    assert!(
        checks.lines().all(|line| line.contains(" passed")),
        "{checks}"
    );
    let create = "create demo --stack quorum --nodes 4 --monitor ./victoria_metrics.wasm";
    let flags = "--monitor-retention 10d --dry-run=client -o yaml";
    let rendered = user.run(&format!("{create} {flags}"));
    for part in ["-retentionPeriod=10d", "demo-node3:6060"] {
        rendered.assert_contains(part);
    }
}
