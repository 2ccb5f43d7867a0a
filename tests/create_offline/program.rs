//! Tests the executable itself: what it contains, and its output when it is installed under another name.

use std::os::unix::fs::symlink;
use std::process::Output;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Runs the program through a symlink, as kubectl runs a plugin that krew installed.
fn blockchain(place: &Place, line: &str) -> Output {
    let alias = place.path().join("kubectl-blockchain");
    if !alias.exists() {
        symlink(launcher::PROGRAM, &alias).unwrap();
    }
    launcher::process(alias, place.path())
        .args(line.split_whitespace())
        .current_dir(place.path())
        .output()
        .unwrap()
}

#[test]
fn under_another_name_help_and_hints_say_what_is_typed() {
    let place = Place::new();
    for (line, wanted) in [
        ("--help", "Usage: kubectl blockchain [OPTIONS] <COMMAND>"),
        ("--help", "\n  kubectl blockchain status\n"),
        ("create --help", "Usage: kubectl blockchain create"),
        ("plugin list --help", "\n  kubectl blockchain plugin list\n"),
        ("create --unknown", "Usage: kubectl blockchain create"),
        (
            "delete demo node0",
            "\nhint: to stop the node, run `kubectl blockchain stop demo node0`",
        ),
        ("--version", "kubectl-blockchain "),
    ] {
        let output = blockchain(&place, line);
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8(said).unwrap();
        assert!(said.contains(wanted), "{line}: {said}");
        assert!(!said.contains("kubectl chain"), "{line}: {said}");
    }
}

#[test]
fn under_another_name_data_is_the_same() {
    let place = Place::new();
    place.write(
        "chain.yaml",
        "apiVersion: chain.dev/v1alpha1\nkind: Chain\nmetadata:\n  name: demo\n  annotations: {by: kubectl chain create}\nspec: {nodes: 1}\n",
    );
    let line = "create -f chain.yaml --dry-run=client -o spec";
    let spec = String::from_utf8(blockchain(&place, line).stdout).unwrap();
    spec.assert_contains("by: kubectl chain create\n");
    assert_eq!(spec, place.run(line));
}

#[test]
fn there_is_a_manual_page_for_each_command() {
    let place = Place::new();
    let output = blockchain(&place, "manual man1");
    assert!(output.status.success(), "{output:?}");
    let pages = files(&place.path().join("man1"));
    for name in ["", "-create", "-plugin", "-plugin-list"] {
        let name = format!("kubectl-blockchain{name}.1");
        let page = String::from_utf8_lossy(&pages[&name]);
        assert!(page.contains("kubectl blockchain"), "{name}");
        assert!(!page.contains("kubectl chain"), "{name}");
    }
    assert!(!pages.contains_key("kubectl-blockchain-manual.1"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs man-db; run make test-integration"]
fn needs_tools_man_has_no_warnings() {
    let place = Place::new();
    assert!(blockchain(&place, "manual man1").status.success());
    let pages = files(&place.path().join("man1"));
    let man = |args: &[&str]| {
        std::process::Command::new("man")
            .args(args)
            .current_dir(place.path())
            .env("LC_ALL", "C")
            .output()
    };
    for name in pages.keys() {
        let page = format!("man1/{name}");
        let output = man(&["--warnings", "-E", "UTF-8", "-l", "-Tutf8", "-Z", &page]).unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && said.is_empty(), "{name}: {said}");
    }
}

#[test]
fn the_version_names_the_plugins_inside() {
    let place = Place::new();
    let text = place.run("version --client");
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].starts_with("Client Version: v"), "{text}");
    assert!(lines[1].starts_with("Contract Version: v"), "{text}");
    let last = lines.last().unwrap();
    assert!(last.starts_with("Plugins: "), "{text}");
    assert!(last.contains(" built in (cita-cloud "), "{text}");
    let document: Value = serde_json::from_str(&place.run("version --client -o json")).unwrap();
    assert!(document.get("commit").is_some(), "{document}");
    let listed = place.run("plugin list -o name");
    let plugins = document["plugins"].as_array().unwrap();
    assert_eq!(plugins.len(), listed.lines().count());
    for plugin in plugins {
        let digest = plugin["digest"].as_str().unwrap();
        assert!(digest.starts_with("sha256:"), "{plugin}");
    }
}
