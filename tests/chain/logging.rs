//! Tests the `-v` flag: what each log level shows, and that no level shows a private key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_cluster::vault_from_manifest;
use chain_rehearsal::TextAssertions as _;

use super::*;

/// The example key pair of the age specification.
const IDENTITY: &str = "AGE-SECRET-KEY-1KLHQNM0Q3NAF3F7UQH36WCQHWY7D070A5HJ3NXJ5HVK9N5N4URESTAKSRJ";
const RECIPIENT: &str = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";

/// Returns the secret items of the chains in a namespace, by Secret and item name.
pub async fn keys(admin: &Connection) -> BTreeMap<String, Vec<u8>> {
    let mut keys = BTreeMap::new();
    for (name, secret) in of_chain(admin, "", "Secret").await {
        let items = vault_from_manifest(&secret).map(|vault| vault.items);
        for (id, item) in items.unwrap_or_default() {
            if item.secret {
                keys.insert(format!("{name} {id:?}"), item.bytes);
            }
        }
    }
    assert!(!keys.is_empty());
    keys
}

/// Returns a key as raw bytes, hex and base64. For a key that is stored as hex, also returns these forms of its bytes.
pub fn encodings(key: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = vec![
        key.trim_ascii().to_vec(),
        hex::encode(key).into_bytes(),
        hex::encode_upper(key).into_bytes(),
    ];
    for offset in 0..3 {
        let rest = &key[offset..];
        forms.push(STANDARD.encode(&rest[..rest.len() / 3 * 3]).into_bytes());
    }
    if let Ok(bytes) = hex::decode(text(key).trim().trim_start_matches("0x")) {
        forms.extend(encodings(&bytes));
    }
    forms
}

/// Fails if `output` contains a private key. Searches only for the start of a long key, because the log truncates request and response
/// bodies.
#[track_caller]
pub fn assert_no_key(keys: &BTreeMap<String, Vec<u8>>, output: &[u8]) {
    let output = text(output);
    for (name, key) in keys {
        for form in encodings(key) {
            let start = text(&form[..form.len().min(96)]);
            assert!(!output.contains(&start), "found {name}");
        }
    }
}

/// Runs a command that must succeed, and returns its stderr.
fn log_of(tool: &Tool, line: &str) -> String {
    let output = tool.command(line).output().unwrap();
    let log = text(&output.stderr);
    assert!(output.status.success(), "{line}\n{log}");
    log
}

#[track_caller]
fn assert_line(log: &str, parts: &[&str]) {
    let matches = |line: &str| parts.iter().all(|part| line.contains(part));
    assert!(log.lines().any(matches), "no line with {parts:?} in\n{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_highest_level_shows_bodies_and_no_key() {
    let admin = plane().namespace("verbose").await;
    let tool = Tool::new(&admin.namespace);
    let (identity, backup) = (tool.path("key.txt"), tool.path("demo.age"));
    std::fs::write(&identity, IDENTITY).unwrap();
    let (identity, backup) = (identity.display(), backup.display());

    let create = log_of(&tool, "create demo --nodes 1 --expose-type ClusterIP -v=9");
    let apply = log_of(&tool, "apply demo --nodes 2 --allow-quorum-loss -v=9");
    let line = format!("backup demo -o {backup} -r {RECIPIENT} --volumes none -v=9");
    let backup_log = log_of(&tool, &line);
    let keys = keys(&admin).await;
    tool.run("delete demo --purge -y");
    let restore = log_of(&tool, &format!("restore {backup} -i {identity} -v=9"));

    for log in [&create, &apply, &restore] {
        assert_line(
            log,
            &[
                "body: POST secret/",
                "request:",
                r#""index.json":"<redacted>""#,
            ],
        );
        assert_line(log, &["body: PATCH statefulset.apps/", r#""containers":["#]);
        assert_line(
            log,
            &["api: POST https://", "/secrets?", " 201 Created in "],
        );
        assert_line(log, &["plugin: ", " render node/node0 returned in "]);
        assert_line(log, &["plugin: ", " (built-in) loaded in "]);
        assert_line(log, &["step: applying "]);
    }
    assert_line(
        &backup_log,
        &[
            "body: GET secret/",
            "response:",
            r#""index.json":"<redacted>""#,
        ],
    );
    for log in [create, apply, backup_log, restore] {
        assert_no_key(&keys, log.as_bytes());
        assert!(!log.contains(IDENTITY));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_log_their_steps_and_no_key() {
    operations::living_nodes_answer();
    let admin = plane().namespace("steps").await;
    let tool = Tool::new(&admin.namespace);
    let create = operations::pebble("create", "brook");
    let mut log = log_of(&tool, &format!("{create} --nodes 1 --wait -v=9"));
    let chorus = guests::SampleNames::Pebble.plugin("pebble_chorus");
    tool.run(&format!(
        "plugin grant {} take:talker/seed",
        chorus.display()
    ));
    let invite = operations::with_plugins("run invite guests=1 --chain brook -v=9");
    let operation = log_of(&tool, &invite);
    assert_line(&operation, &["step: invite step 0: amend on chain"]);
    assert_line(&operation, &["pod: node/", "exec in ", " returned 0 in "]);
    assert_line(
        &operation,
        &["api: GET ", "/exec?", "command=<redacted>", " 101 "],
    );
    assert_line(&operation, &["body: POST secret/", "<redacted>"]);
    log.push_str(&operation);
    assert_no_key(&keys(&admin).await, log.as_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn each_level_adds_to_stderr_and_hides_credentials() {
    let admin = plane().namespace("levels").await;
    let tool = Tool::new(&admin.namespace);
    let targets = |flag: &str| {
        let line = format!("create demo --nodes 1 --dry-run=server --expose-type ClusterIP {flag}");
        let output = tool.command(&line).output().unwrap();
        text(&output.stdout).assert_lacks(" step: ");
        let log = text(&output.stderr);
        let stamped = log.lines().filter_map(|line| line.split_once("Z "));
        let mut found: Vec<&str> = stamped
            .filter_map(|(_, rest)| rest.split(':').next())
            .collect();
        found.sort_unstable();
        found.dedup();
        found.join(" ")
    };
    assert_eq!(targets(""), "");
    assert_eq!(targets("-v 2"), "step");
    assert_eq!(targets("-v4"), "plugin step");
    assert_eq!(targets("--v=6"), "api plugin step");
    assert_eq!(targets("-v=10"), "api body plugin step");

    let output = tool.command("get --token=sesame -v=10").output().unwrap();
    assert_line(&text(&output.stderr), &["api: GET ", "/configmaps?"]);
    text(&output.stderr).assert_lacks("sesame");
}

#[test]
fn plugin_log_lines_are_escaped_and_lose_their_secrets() {
    let tool = Tool::new("default");
    let (plugin, path) = (tool.path("hostile.wasm"), tool.path("input.json"));
    std::fs::write(&plugin, guests::hostile_component("log_secret")).unwrap();
    let [stack, talker] =
        ["pebble", "pebble_talker"].map(|name| guests::SampleNames::Pebble.plugin(name));
    let render = format!("plugin run {} render", plugin.display());
    let example = tool.run(&format!(
        "{render} {} {}",
        stack.display(),
        talker.display()
    ));
    let mut input: Value = serde_json::from_str(&example).unwrap();
    input["host"] = serde_json::json!({"kept": {"chain": {"chorus": {"key": "open sesame"}}}});
    std::fs::write(&path, input.to_string()).unwrap();

    let log = log_of(&tool, &format!("{render} --input {} -v=4", path.display()));
    assert_line(&log, &[r"plugin: hostile [info] one\n\u{1b}[2Jtwo"]);
    assert_line(&log, &["plugin: hostile [debug] <redacted>"]);
    assert_line(&log, &["plugin: hostile render ", " returned in "]);
}
