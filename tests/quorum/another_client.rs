//! Tests a third-party client plugin with the built-in consensus plugins. The test builds the client as its author would.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use serde_json::Value;

use super::guests::build_plugins;
use crate::support::launcher;

/// Builds `sample-plugins/plain_client`, and returns the path of its component.
fn plain_client(folder: &Path) -> PathBuf {
    let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("sample-plugins/plain_client");
    build_plugins(&[home], folder);
    folder.join("plain_client.wasm")
}

/// Returns all data values in the objects of a kind. Decodes the values of Secrets.
fn texts(list: &Value, kind: &str) -> Vec<String> {
    let decoded = |text: &str| match kind {
        "Secret" => {
            let bytes = base64::engine::general_purpose::STANDARD
                .decode(text)
                .ok()?;
            String::from_utf8(bytes).ok()
        }
        _ => Some(text.to_owned()),
    };
    list["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|object| object["kind"] == kind)
        .flat_map(|object| object["data"].as_object().unwrap().values())
        .filter_map(|text| decoded(text.as_str()?))
        .collect()
}

#[test]
fn slow_another_client_is_driven_by_the_same_consensus() {
    let home = tempfile::tempdir().unwrap();
    let client = plain_client(home.path());
    // Istanbul and QBFT identify a validator by its node key, and Clique by its account.
    for (consensus, from) in [("qbft", 0), ("istanbul", 0), ("clique", 40)] {
        let output = launcher::command(home.path())
            .args([
                "create", "other", "--stack", "quorum", "--nodes", "4", "--client",
            ])
            .arg(&client)
            .args(["--consensus", consensus, "--dry-run=client", "-o", "json"])
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{consensus}: {said}");
        let list: Value = serde_json::from_slice(&output.stdout).unwrap();
        let hex = |text: &String| text.len() == 128 && text.bytes().all(|b| b.is_ascii_hexdigit());
        let ids: Vec<String> = texts(&list, "Secret").into_iter().filter(hex).collect();
        assert_eq!(ids.len(), 4, "each node has an id");
        let genesis = texts(&list, "ConfigMap")
            .into_iter()
            .find(|text| text.starts_with('{') && text.contains("\"engine\""))
            .unwrap();
        let genesis: Value = serde_json::from_str(&genesis).unwrap();
        assert_eq!(genesis["engine"], consensus);
        let extra = genesis["extra"].as_str().unwrap();
        let place = |id: &String| extra.find(&id[from..from + 40]);
        assert!(ids.iter().all(|id| place(id).is_some()), "{extra}");
        let sets = list["items"].as_array().unwrap().iter();
        for set in sets.filter(|object| object["kind"] == "StatefulSet") {
            let args = &set["spec"]["template"]["spec"]["containers"][0]["args"];
            assert_eq!(args[0], format!("engine={consensus}"));
            assert_eq!(args[1], "tick=5000ms");
            assert_eq!(args[2], "quorum-of=4");
        }
    }
}
