//! Tests the script that assembles `config.toml`, using small files.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::panic,
    missing_docs
)]
#![cfg(unix)]

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use cita_cloud_service::v6::container::SCRIPT;

const NODE: &str = "[network_zenoh]\ndomain = \"a\"\n\n[network_zenoh.log_config]\nfilter = \"info\"\n\n[storage_opendal]\nport = 1\n";
const PEERS: &str = "peers = [\n    { domain = \"a\" },\n    { domain = \"b\" },\n]\n";

fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("config.sh", SCRIPT),
        ("node.toml", NODE),
        ("peers.toml", PEERS),
        ("key.toml", "priv_key = \"\"\"\nAB\n\"\"\"\n"),
        ("genesis.toml", "[genesis_block]\ntimestamp = 1\n"),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    folder
}

fn script(folder: &Path, words: &[&str]) -> Command {
    let mut command = pod_shell::file("config.sh");
    command.current_dir(folder).args(words);
    command
}

#[test]
fn secrets_stand_in_their_section_and_the_node_is_not_its_own_peer() {
    let folder = folder();
    let words = [
        "--from",
        "node.toml",
        "--to",
        "out.toml",
        "--insert",
        "network_zenoh:key.toml",
        "--insert",
        "network_zenoh:peers.toml",
        "--without",
        "    { domain = \"a\" },",
        "--append",
        "genesis.toml",
        "--",
        "cat",
        "out.toml",
    ];
    let output = script(folder.path(), &words).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let read: toml::Table = String::from_utf8(output.stdout).unwrap().parse().unwrap();
    let network = read["network_zenoh"].as_table().unwrap();
    assert_eq!(network["priv_key"].as_str(), Some("AB\n"));
    assert_eq!(network["domain"].as_str(), Some("a"));
    let peers = network["peers"].as_array().unwrap();
    assert_eq!((peers.len(), peers[0]["domain"].as_str()), (1, Some("b")));
    assert_eq!(read["genesis_block"]["timestamp"].as_integer(), Some(1));
}

#[test]
fn nothing_runs_without_a_part() {
    let folder = folder();
    let words = [
        "--from",
        "node.toml",
        "--to",
        "out.toml",
        "--append",
        "none.toml",
        "--",
        "touch",
        "ran",
    ];
    let output = script(folder.path(), &words).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("none.toml is missing or empty"), "{said}");
    assert!(!folder.path().join("ran").exists());
}

#[test]
fn another_peer_reaches_a_service_that_runs() {
    let folder = folder();
    let words = [
        "--from",
        "node.toml",
        "--to",
        "out.toml",
        "--insert",
        "network_zenoh:peers.toml",
        "--follow",
        "--",
        "sleep",
        "60",
    ];
    let mut service = script(folder.path(), &words)
        .env("CONFIG_INTERVAL", "0.1")
        .spawn()
        .unwrap();
    let until = |word: &str| {
        let end = Instant::now() + Duration::from_secs(50);
        let read = || fs::read_to_string(folder.path().join("out.toml")).unwrap_or_default();
        while !read().contains(word) {
            assert!(Instant::now() < end, "{word} does not come");
            std::thread::sleep(Duration::from_millis(50));
        }
    };
    until("\"b\"");
    let more = PEERS.replace("]\n", "    { domain = \"c\" },\n]\n");
    fs::write(folder.path().join("peers.toml"), more).unwrap();
    until("\"c\"");
    service.kill().unwrap();
    service.wait().unwrap();
}
