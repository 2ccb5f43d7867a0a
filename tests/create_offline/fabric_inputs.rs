//! Tests common Fabric input: Fablo files, database indexes, and one chaincode name on several channels.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::{Place, objects};

/// Returns the Deployments of a new chain, which are its chaincode servers.
fn servers(place: &Place, arguments: &str) -> Vec<Value> {
    let output = place.run(&format!(
        "create trial {arguments} --dry-run=client -o json"
    ));
    let mut all = objects(&output);
    all.retain(|object| object["kind"] == "Deployment");
    all
}

fn container(server: &Value) -> &Value {
    &server["spec"]["template"]["spec"]["containers"][0]
}

#[test]
fn a_number_in_an_index_is_packaged_as_a_number() {
    let place = Place::new();
    let variables = |number: &str| {
        place.write(
            "chain.yaml",
            &format!(
                "spec:\n  stack: fabric\n  orgs: 1\n  channels: [market]\n  chaincodes:\n  - name: sacks\n    image: sacks:1\n    \
                 indexes: {{dear: {{index: {{fields: [price], partial_filter_selector: {{price: {number}}}}}}}}}\n"
            ),
        );
        container(&servers(&place, "-f chain.yaml")[0])["env"].clone()
    };
    let quoted = variables("'9.90'");
    let number = variables("9.9");
    assert_ne!(quoted, number);
    assert_eq!(variables("9.90"), number);
    place
        .run("convert chain.yaml")
        .assert_contains("price: 9.9\n");
}

#[test]
fn a_flag_changes_a_chaincode_on_all_its_channels() {
    let place = Place::new();
    place.write(
        "chain.yaml",
        "spec:\n  stack: fabric\n  orgs: 1\n  channels: [wheat, rye]\n  chaincodes:\n  \
         - {name: sacks, channel: wheat, image: 'sacks:1'}\n  - {name: sacks, channel: rye, image: 'sacks:1'}\n",
    );
    let all = servers(&place, "-f chain.yaml --chaincode sacks=sacks:2");
    let images: Vec<&Value> = all
        .iter()
        .map(|server| &container(server)["image"])
        .collect();
    assert_eq!(images, ["sacks:2"; 4]);
}

#[test]
fn a_chaincode_keeps_its_server_when_it_is_added_to_a_second_channel() {
    let place = Place::new();
    let first = "spec:\n  stack: fabric\n  orgs: 1\n  channels: [wheat, rye]\n  chaincodes:\n  \
                 - {name: sacks, channel: wheat, image: 'sacks:1'}\n";
    place.write("chain.yaml", first);
    place.run("create trial -f chain.yaml --output-dir out");
    place.write(
        "chain.yaml",
        &format!("{first}  - {{name: sacks, channel: rye, image: 'sacks:1'}}\n"),
    );
    place.run("apply trial -f chain.yaml --output-dir out");
    let manifests = std::fs::read_to_string(place.path().join("out/trial.yaml")).unwrap();
    manifests.assert_contains("name: trial-sacks\n");
    manifests.assert_contains("name: trial-sacks--on-rye\n");
    assert!(!manifests.contains("on-wheat"));
}

#[test]
fn a_fablo_server_gets_its_port_and_command() {
    let place = Place::new();
    let file = json!({
        "global": {"fabricVersion": "2.5.9", "tls": true},
        "orgs": [{
            "organization": {"name": "Mill", "domain": "mill.example.com"},
            "orderers": [{"groupName": "group1", "type": "raft", "instances": 1}],
            "peer": {"instances": 1},
        }],
        "channels": [{"name": "wheat", "orgs": [{"name": "Mill", "peers": ["peer0"]}]}],
        "chaincodes": [{
            "name": "sacks", "version": "1", "lang": "ccaas", "channel": "wheat", "image": "sacks:1",
            "chaincodeStartCommand": "serve $(id -u)",
        }],
    });
    place.write("network.json", &file.to_string());
    let all = objects(&place.run("create trial -f network.json --dry-run=client -o json"));
    let find = |kind: &str, name: &str| {
        let mut named = all
            .iter()
            .filter(|object| object["metadata"]["name"] == name);
        named.find(|object| object["kind"] == kind).unwrap()
    };
    let server = container(find("Deployment", "trial-sacks"));
    assert_eq!(server["command"], json!(["sh", "-c", "serve $$(id -u)"]));
    assert_eq!(server["ports"][0]["containerPort"], 7052);
    assert_eq!(
        find("Service", "sacks")["spec"]["ports"][0]["targetPort"],
        7052
    );
}
