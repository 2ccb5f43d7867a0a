//! Tests the command line: the flags that descriptors add, and a secret that is not shared.

use super::*;
use crate::support::launcher;
use chain_rehearsal::TextAssertions as _;

/// Builds `kubectl chain create demo` with the three plugins as files and a separate home directory.
fn create(words: SampleNames, home: &std::path::Path, more: &[&str]) -> Command {
    let mut command = launcher::command(home);
    command.args([
        "create",
        "demo",
        "--nodes",
        "3",
        "--dry-run=client",
        "--stack",
    ]);
    command.arg(words.plugin("pebble"));
    for role in ["talker", "chorus"] {
        command.arg(format!("--{}", words.translate(role)));
        command.arg(words.plugin(&format!("pebble_{role}")));
    }
    command.args([format!("--{}", words.translate("circles")), "2".to_owned()]);
    command.args(more);
    command
}

#[test]
fn the_command_makes_a_chain_of_them_with_flags_that_their_descriptors_bring() {
    for words in BOTH {
        let home = tempfile::tempdir().unwrap();
        let grant = words.translate("pebble_chorus=take:talker/seed");
        let greeting = words.translate("--talker-greeting");
        let more = ["--grant", &grant, &greeting, "good morning", "-o", "json"];
        let output = create(words, home.path(), &more).assert().success();
        let list: Value = serde_json::from_slice(&output.get_output().stdout).unwrap();
        let items = list["items"].as_array().unwrap();
        let sets = items
            .iter()
            .filter(|item| item["kind"] == "StatefulSet")
            .count();
        assert_eq!(sets, 3);
        let genesis = items
            .iter()
            .filter(|item| item["kind"] == "ConfigMap")
            .flat_map(|config_map| config_map["data"].as_object().unwrap().values())
            .filter_map(Value::as_str)
            .find(|text| text.contains("good morning"))
            .unwrap();
        let genesis: Value = serde_json::from_str(genesis).unwrap();
        assert_eq!(genesis["members"].as_array().unwrap().len(), 3);
    }
}

#[test]
fn the_file_of_an_older_tool_is_read_by_the_stack_that_knows_it() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("old.yaml");
    let text = "beach: {name: shore, circles: [a, b], nodes: [ann, bob]}";
    // Save the file as UTF-16, as Windows does. The plugin must still receive plain text.
    let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, [&[0xff, 0xfe], &*wide].concat()).unwrap();
    let output = launcher::command(home.path())
        .args(["convert", "--stack"])
        .arg(SampleNames::Pebble.plugin("pebble"))
        .arg(&file)
        .assert()
        .success();
    let chain: Value =
        plugin_yaml::Node::parse(str::from_utf8(&output.get_output().stdout).unwrap())
            .unwrap()
            .read()
            .unwrap();
    assert_eq!(chain["metadata"]["name"], "shore");
    assert_eq!(chain["spec"]["circles"], json!(["a", "b"]));
    assert_eq!(chain["spec"]["nodes"][1]["name"], "bob");
}

#[test]
fn the_command_says_which_secret_is_not_shared() {
    for words in BOTH {
        let home = tempfile::tempdir().unwrap();
        let output = create(words, home.path(), &["-o", "name"]).assert().code(1);
        let stderr = String::from_utf8_lossy(&output.get_output().stderr).into_owned();
        stderr.assert_contains(&words.translate("plugin pebble_chorus mounts seed of talker"));
        assert!(output.get_output().stdout.is_empty());
    }
}
