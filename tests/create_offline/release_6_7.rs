//! Tests that CITA-Cloud 6.7 services get the same configuration that `cloud-config` writes for the same keys.

use std::path::Path;
use std::process::Command;

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::{Place, files, objects};

/// The output of `cloud-config`: one `<consensus>-<crypto>` folder with four nodes per combination.
const GOLDEN: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/cita-cloud/cloud-config"
);

const CREATE: &str = "create --release 6.7 --nodes 4 --super-admin 0xff8456931c10a9b02ec4a657ee05e724ecad9372 \
    --controller-genesis-timestamp 1700000000000";

/// Assembles a node's `config.toml` from its parts, as its containers do.
fn composed(node: &Path, number: usize) -> toml::Table {
    let part = |name: &str| node.join(name).display().to_string();
    let result = part("composed.toml");
    let output = Command::new("sh")
        .arg(part("config.sh"))
        .args(["--from", &part("config.toml"), "--to", &result])
        .args(["--insert", &format!("network_zenoh:{}", part("tls.toml"))])
        .args(["--insert", &format!("network_zenoh:{}", part("peers.toml"))])
        .args([
            "--without",
            &format!(
                "    {{ domain = \"test-chain-{number}\", port = 40000, protocol = \"quic\" }},"
            ),
        ])
        .args(["--append", &part("genesis.toml"), "--", "cat", &result])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().parse().unwrap()
}

/// Compares the nodes in the folder `out` with the output of `cloud-config`.
fn assert_golden(place: &Place, out: &str, golden: &str) {
    let read = |folder: &Path, file: &str| std::fs::read_to_string(folder.join(file)).unwrap();
    for node in 0..4 {
        let ours = place
            .path()
            .join(format!("{out}/cita-cloud/test-chain/node{node}"));
        let theirs = Path::new(GOLDEN).join(format!("{golden}/test-chain-{node}"));
        for file in ["private_key", "node_address", "validator_address"] {
            assert_eq!(
                read(&ours, file),
                read(&theirs, file),
                "{golden} {node} {file}"
            );
        }
        let mut expected: toml::Table = read(&theirs, "config.toml").parse().unwrap();
        // Handle the only value that deliberately differs from the output of `cloud-config`. See docs/guides/migrate-runner-k8s.md.
        let controller = expected["controller"].as_table_mut().unwrap();
        controller.insert(
            "origin_node_reconnect_interval".to_owned(),
            63_072_000.into(),
        );
        assert_eq!(composed(&ours, node), expected, "{golden} {node}");
    }
}

/// Copies the node folders of a reference chain, which `cloud-config` generated, into a new test folder.
fn place_with(golden: &str) -> Place {
    let place = Place::new();
    for (name, bytes) in files(&Path::new(GOLDEN).join(golden)) {
        let path = place.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    place
}

/// Returns a chain file that refers to the keys and certificates in `place`, and sets nothing else.
fn identities(place: &Place) -> String {
    let config = std::fs::read_to_string(place.path().join("test-chain-0/config.toml"));
    let config: toml::Table = config.unwrap().parse().unwrap();
    let authority = config["network_zenoh"]["ca_cert"].as_str().unwrap();
    let nodes = [0, 1, 2, 3].map(|node| {
        json!({"services": {
            "crypto": {"options": {"privateKeyFile": format!("test-chain-{node}/private_key")}},
            "network": {"options": {"configFile": format!("test-chain-{node}/config.toml")}},
        }})
    });
    let chain = json!({
        "apiVersion": "chain.dev/v1alpha1", "kind": "Chain",
        "spec": {"nodes": nodes, "services": {"network": {"options": {"authorityCertificate": authority}}}},
    });
    chain.to_string()
}

#[test]
fn the_files_of_each_node_are_those_of_cloud_config_for_the_same_keys() {
    for consensus in ["raft", "overlord"] {
        for crypto in ["sm", "eth"] {
            let golden = format!("{consensus}-{crypto}");
            let place = place_with(&golden);
            place.write("chain.yaml", &identities(&place));
            place.run(&format!(
                "{CREATE} -f chain.yaml --consensus consensus_{consensus} --crypto crypto_{crypto} --output-dir made"
            ));
            assert_golden(&place, "made", &golden);
            place.run(&format!(
                "create -f test-chain-2/config.toml --crypto crypto_{crypto} --output-dir converted"
            ));
            assert_golden(&place, "converted", &golden);
        }
    }
}

#[test]
fn a_chain_of_eth_is_not_taken_for_one_of_sm_and_needs_two_images() {
    let place = place_with("overlord-eth");
    let create = "create -f test-chain-0/config.toml --dry-run=client -o name";
    let output = place.command(create).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && said.contains("--crypto crypto_eth"),
        "{said}"
    );
    let output = place
        .command(&format!("{create} --crypto crypto_eth"))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    for flag in ["--controller-image", "--executor-image"] {
        assert_eq!(said.matches(flag).count(), 1, "{said}");
    }
}

#[test]
fn a_pod_has_five_services_without_root_and_no_key_outside_of_a_secret() {
    let place = Place::new();
    let text = place.run(&format!("{CREATE} --dry-run=client -o json"));
    let all = objects(&text);
    let set = all
        .iter()
        .find(|object| object["kind"] == "StatefulSet")
        .unwrap();
    let pod = &set["spec"]["template"]["spec"];
    assert_eq!(pod["securityContext"]["runAsUser"], 1000);
    let containers = pod["containers"].as_array().unwrap();
    let names: Vec<&Value> = containers
        .iter()
        .map(|container| &container["name"])
        .collect();
    assert_eq!(
        names,
        ["network", "consensus", "executor", "storage", "controller"]
    );
    for (container, port) in containers.iter().zip(50000..) {
        let command = &container["startupProbe"]["exec"]["command"];
        assert_eq!(command[0], "grpc-health-probe");
        assert_eq!(command[1], format!("-addr=localhost:{port}"));
        let ready = &container["readinessProbe"]["exec"]["command"];
        if container["name"] == "controller" {
            assert_eq!(ready[1], "/etc/cita-cloud/parts/probe.sh");
        } else {
            assert_eq!(ready, command);
        }
        let image = container["image"].as_str().unwrap();
        image.assert_starts_with("registry.devops.rivtower.com/cita-cloud/");
        image.assert_ends_with(":v6.7.3");
    }
    assert_eq!(containers[0]["ports"][0]["containerPort"], 40000);
    assert_eq!(containers[0]["ports"][0]["protocol"], "UDP");
    let public = all.iter().filter(|object| object["kind"] != "Secret");
    for object in public {
        assert!(
            !object.to_string().contains("PRIVATE KEY"),
            "{}",
            object["metadata"]["name"]
        );
    }
}

#[test]
fn the_older_release_stays_the_usual_one_and_says_which_is_maintained() {
    let place = Place::new();
    let told = |line: &str| {
        let output = place.command(line).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let said = told("create --nodes 1 --dry-run=client -o name");
    assert_eq!(said.matches("--release 6.7").count(), 1, "{said}");
    let said = told("create --nodes 1 --release 6.7 --dry-run=client -o name");
    said.assert_lacks("--release");
}

#[test]
fn plugins_of_another_release_are_refused_by_name() {
    let place = Place::new();
    for (line, near) in [
        (
            "create --release 6.7 --kms kms_sm --dry-run=client",
            "v4.0.0",
        ),
        (
            "create --release 6.7 --storage storage_sqlite --dry-run=client",
            "storage_opendal",
        ),
        (
            "create --network network_zenoh --dry-run=client",
            "--release 6.7",
        ),
        (
            "create --release 6.7 --storage-backend s3 --dry-run=client",
            "endpoint",
        ),
    ] {
        let said = place.refused(line, 1);
        assert!(said.contains(near), "{line}: {said}");
    }
}

#[test]
fn a_genesis_at_time_0_is_refused() {
    let line = "create --release 6.7 --controller-genesis-timestamp 0 --dry-run=client";
    let output = Place::new().command(line).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr).to_lowercase();
    assert!(!output.status.success());
    said.assert_contains("timestamp");
}

#[test]
fn a_file_that_one_node_names_is_stored_as_its_text() {
    let place = place_with("raft-sm");
    let spec = place.run("create -f test-chain-0/config.toml --dry-run=client -o spec");
    spec.assert_contains("nodeAddress");
    spec.assert_lacks("/node_address");
    // The address appears twice: in the validator list, and as node0's address.
    let address = "05b42e29420837ebfc2ed23d3e27908fd10b862b";
    assert_eq!(spec.matches(address).count(), 2, "{spec}");
}
