//! What a chain opens by default, and how `apply` closes the old defaults of an existing chain.

use std::collections::BTreeSet;

use chain_rehearsal::TextAssertions as _;
use serde_json::Value;
use tempfile::{TempDir, tempdir};

use crate::support::launcher;

#[path = "access/applications.rs"]
mod applications;

/// Returns the standard output and the standard error of a command that exits with `code`.
fn run(home: &TempDir, line: &str, code: i32) -> (String, String) {
    let mut command = launcher::command(home);
    command
        .args(line.split_whitespace())
        .current_dir(home.path());
    let output = command.assert().code(code).get_output().clone();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr))
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Returns the ports that Services publish, and the ports that the `NetworkPolicy` opens to every address.
fn open_ports(flags: &str) -> [Vec<u64>; 2] {
    let line = format!("create demo {flags} --dry-run=client -o json");
    let objects: Value = serde_json::from_str(&run(&tempdir().unwrap(), &line, 0).0).unwrap();
    let (mut published, mut admitted) = (BTreeSet::new(), BTreeSet::new());
    let numbers = |of: &Value| -> Vec<u64> {
        let ports = items(&of["ports"]);
        ports.map(|port| port["port"].as_u64().unwrap()).collect()
    };
    for spec in items(&objects["items"]).map(|object| &object["spec"]) {
        if spec["type"] == "NodePort" || spec["type"] == "LoadBalancer" {
            published.extend(numbers(spec));
        }
        let open = items(&spec["ingress"]).filter(|rule| rule["from"].is_null());
        admitted.extend(open.flat_map(numbers));
    }
    assert!(items(&objects["items"]).any(|object| object["kind"] == "NetworkPolicy"));
    [published, admitted].map(Vec::from_iter)
}

#[test]
fn a_new_chain_opens_only_what_the_user_requests() {
    let all = "--stack quorum --privacy tessera --explorer cakeshop --monitor prometheus --expose-type LoadBalancer";
    let cases: [(&str, &[u64], &[u64]); 11] = [
        ("", &[], &[]),
        ("--release 6.7", &[], &[]),
        ("--stack evm", &[], &[]),
        ("--expose-type NodePort", &[50004], &[50004]),
        ("--publish-executor", &[50002, 50004], &[50002, 50004]),
        ("--expose-peers-only", &[22000, 40000], &[]),
        ("--stack evm --expose-type NodePort", &[30303], &[]),
        (
            "--stack evm --ingress one-to-one --ingress-host a.example",
            &[],
            &[8565, 8566],
        ),
        (all, &[9001, 30303], &[]),
        (
            &format!("{all} --publish-rpc --publish-monitor"),
            &[8545, 8546, 9001, 9090, 30303],
            &[8565, 8566, 9090],
        ),
        (
            "--stack evm --expose-type NodePort --publish-rpc --rpc-auth=false",
            &[8545, 8546, 8547, 30303],
            &[8546, 8547, 8555],
        ),
    ];
    for (flags, published, admitted) in cases {
        assert_eq!(open_ports(flags), [published, admitted], "{flags}");
    }
}

/// Returns the newest stored spec of the chain in the folder `out`.
fn stored(home: &TempDir) -> Value {
    let spec = run(home, "apply demo --output-dir out -o spec", 0).0;
    serde_yaml::from_str::<Value>(&spec).unwrap()["spec"].take()
}

/// Creates a chain that has not answered the question about old defaults, as a take-over does. Leaves its file in `old.yaml`.
fn unanswered(fields: &str) -> TempDir {
    let home = tempdir().unwrap();
    for is_stopped in [true, false] {
        let file = format!("metadata: {{name: demo}}\nspec: {{{fields}, stopped: {is_stopped}}}");
        std::fs::write(home.path().join("old.yaml"), file).unwrap();
        run(&home, "apply -f old.yaml --output-dir out", 0);
    }
    home
}

const OLD_GOQUORUM: &str = "stack: quorum, options: {clientsFrom: anywhere}, services: {client: {options: {unlock: true}}}";
const UNLOCK: &str = "/services/client/options/unlock";

#[test]
fn a_stale_file_does_not_reopen_what_was_closed() {
    let home = unanswered(OLD_GOQUORUM);
    let apply = |flags: &str, code| run(&home, &format!("apply {flags} --output-dir out"), code).1;
    let question = apply("-f old.yaml", 1);
    question.assert_contains("spec.options.clientsFrom is anywhere");
    question.assert_contains("spec.services.client.options.unlock is true");

    apply("-f old.yaml --old-defaults close", 0);
    apply("-f old.yaml", 0).assert_contains("--client-unlock=true");
    assert_eq!(stored(&home).pointer(UNLOCK).unwrap(), false);

    apply("demo --client-unlock=true", 0);
    apply("-f old.yaml --old-defaults close", 0);
    assert_eq!(stored(&home).pointer(UNLOCK).unwrap(), true);
    assert_eq!(stored(&home)["options"]["clientsFrom"], "auto");
}

#[test]
fn the_answer_keep_is_recorded_and_can_change() {
    let home = unanswered(OLD_GOQUORUM);
    run(&home, "apply demo --old-defaults keep --output-dir out", 0);
    run(&home, "apply -f old.yaml --output-dir out", 0);
    assert_eq!(stored(&home).pointer(UNLOCK).unwrap(), true);
    run(&home, "apply demo --old-defaults close --output-dir out", 0);
    assert_eq!(stored(&home).pointer(UNLOCK).unwrap(), false);
}

#[test]
fn a_file_that_omits_a_setting_opens_nothing() {
    for (flags, fields, path, closed) in [
        (
            "--expose-type ClusterIP",
            "options: {publishExecutor: true}",
            "/expose/type",
            Value::from("ClusterIP"),
        ),
        (
            "--stack evm",
            "stack: evm",
            "/services/client/options/permissioned",
            true.into(),
        ),
    ] {
        let home = tempdir().unwrap();
        run(&home, &format!("create demo {flags} --output-dir out"), 0);
        std::fs::write(
            home.path().join("chain.yaml"),
            format!("spec: {{{fields}}}"),
        )
        .unwrap();
        run(&home, "apply demo -f chain.yaml --output-dir out", 0);
        assert_eq!(stored(&home).pointer(path), Some(&closed));
    }
}

#[test]
fn closing_keeps_the_setting_of_a_single_node() {
    let own = "nodes: [{name: a, services: {client: {options: {unlock: true}}}}, {name: b}]";
    let home = unanswered(&format!("{OLD_GOQUORUM}, {own}"));
    run(&home, "apply demo --old-defaults close --output-dir out", 0);
    let manifests = std::fs::read_to_string(home.path().join("out/demo.yaml")).unwrap();
    assert_eq!(manifests.matches("--allow-insecure-unlock").count(), 1);
}
