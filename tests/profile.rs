//! The values that `--profile production` gives new and existing chains.

use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use crate::support::launcher;

fn run(home: &TempDir, line: &str) -> Vec<u8> {
    let mut command = launcher::command(home);
    command
        .args(line.split_whitespace())
        .current_dir(home.path());
    command.assert().success().get_output().stdout.clone()
}

fn assert_spec(home: &TempDir, line: &str, expected: &Value) {
    let file: Value = serde_yaml::from_slice(&run(home, &format!("{line} -o spec"))).unwrap();
    for (path, value) in expected.as_object().unwrap() {
        assert_eq!(
            file["spec"].pointer(path).unwrap_or_default(),
            value,
            "{line}: {path}"
        );
    }
}

#[test]
fn a_new_chain_gets_the_values_that_the_user_omits() {
    let home = tempdir().unwrap();
    for (flags, expected) in [
        (
            "--stack evm",
            json!({"/nodes": 6, "/placement/spread": "strict", "/services/client/resources/limits/memory": "2Gi"}),
        ),
        (
            "--stack evm --nodes 1 --storage-size 1Gi",
            json!({"/nodes": 1, "/storage/size": "1Gi"}),
        ),
        (
            "--stack quorum --consensus raft",
            json!({"/nodes": 3, "/services/client/options/unlock": false}),
        ),
        (
            "--stack fabric --channel trade --chaincode basic=example/basic:1",
            json!({"/chaincodes/0/tls": true, "/options/networkPolicy": true, "/services/msp/options/days": 365}),
        ),
        (
            "--controller-block-limit 50",
            json!({"/release": "6.7", "/expose/type": "ClusterIP"}),
        ),
        (
            "--release v4.0.0 --expose-port 31000",
            json!({"/release": "v4.0.0", "/expose/type": null}),
        ),
    ] {
        assert_spec(
            &home,
            &format!("create demo --profile production {flags} --dry-run=client"),
            &expected,
        );
    }
}

#[test]
fn an_existing_chain_replaces_only_its_defaults() {
    let home = tempdir().unwrap();
    run(
        &home,
        "create demo --stack fabric --msp-days 3650 --output-dir out",
    );
    let line = "apply demo --profile production --output-dir out";
    assert_spec(
        &home,
        line,
        &json!({"/options/networkPolicy": true, "/services/msp/options/days": 3650}),
    );
    assert_spec(
        &home,
        &format!("{line} --network-policy=false"),
        &json!({"/options/networkPolicy": false}),
    );
}

#[test]
fn a_file_keeps_the_release_and_the_sizes_of_an_existing_chain() {
    let home = tempdir().unwrap();
    run(
        &home,
        "create demo --nodes 5 --storage-size 1Ti --output-dir out",
    );
    std::fs::write(
        home.path().join("chain.yaml"),
        "spec: {options: {profile: production}}",
    )
    .unwrap();
    let expected = json!({"/release": "v4.0.0", "/nodes": 5, "/storage/size": "1Ti", "/placement/spread": "strict"});
    assert_spec(
        &home,
        "apply demo -f chain.yaml --output-dir out",
        &expected,
    );
}

#[test]
fn a_pod_label_opens_no_operations_port_of_fabric() {
    let manifests = run(
        &tempdir().unwrap(),
        "create demo --stack fabric --profile production --dry-run=client -o yaml",
    );
    let manifests = String::from_utf8(manifests).unwrap();
    let policy = manifests
        .split("\n---\n")
        .find(|object| object.contains("kind: NetworkPolicy"));
    let policy: Value = serde_yaml::from_str(policy.unwrap()).unwrap();
    let rules = policy["spec"]["ingress"].as_array().unwrap().iter();
    let ports: Vec<&Value> = rules
        .filter(|rule| rule.to_string().contains(r#""namespaceSelector":{}"#))
        .flat_map(|rule| rule["ports"].as_array().unwrap())
        .map(|port| &port["port"])
        .collect();
    assert_eq!(ports, [7050, 7051, 15008, 4143]);
}

#[test]
fn a_new_production_chain_keeps_rpc_inside_the_cluster() {
    let home = tempdir().unwrap();
    for (flags, expected) in [
        ("--stack evm", &["p2p", "p2p", "p2p"][..]),
        (
            "--stack evm --expose-peers-only=false --rpc-nodes 0",
            &["graphql", "p2p", "rpc", "ws"],
        ),
        (
            "--stack quorum --consensus raft --consensus-fragile --privacy tessera",
            &["p2p", "raft", "tm"],
        ),
        ("--release v4.0.0", &["network", "syncthing"]),
    ] {
        let line = format!(
            "create demo --profile production --nodes 1 --expose-type LoadBalancer {flags} --dry-run=client -o json"
        );
        let list: Value = serde_json::from_slice(&run(&home, &line)).unwrap();
        let objects = list["items"].as_array().unwrap().iter();
        let external = objects.filter(|object| object["spec"]["type"] == "LoadBalancer");
        let ports = external.flat_map(|service| service["spec"]["ports"].as_array().unwrap());
        let mut names: Vec<_> = ports.map(|port| port["name"].as_str().unwrap()).collect();
        names.sort_unstable();
        assert_eq!(names, expected, "{flags}");
    }
}
