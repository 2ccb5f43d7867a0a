//! Tests the files that differ in CITA-Cloud v5.0.0, and that a chain keeps its release.

use chain_rehearsal::TextAssertions as _;
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::kms_db;
use cita_cloud_formats::v6::Family;

use super::Place;

#[test]
fn its_files_are_those_of_its_own_generation() {
    let place = Place::new();
    place.write("pw", "own\n");
    place.run("create demo --release v5.0.0 --nodes 2 --kms-password-file pw --output-dir out");
    let node = place.path().join("out/cita-cloud/demo/node0");
    let network = std::fs::read_to_string(node.join("network-config.toml")).unwrap();
    network.assert_starts_with("enable_tls = true\nport = 40000\n");
    let database = std::fs::read(node.join("kms.db")).unwrap();
    let password = Password::parse("own").unwrap();
    let open = |generation| kms_db::open(&database, Family::Sm, &password, generation, 1);
    assert!(open(Generation::V5).is_ok());
    assert!(open(Generation::V4).is_err());
    let manifest = std::fs::read_to_string(place.path().join("out/demo.yaml")).unwrap();
    for image in [
        "controller:v5.0.0",
        "kms_sm:v5.0.0",
        "consensus_raft:v5.0.0",
    ] {
        assert!(manifest.contains(image), "{image}");
    }
}

#[test]
fn a_chain_of_one_generation_does_not_go_on_with_another() {
    let place = Place::new();
    place.run("create demo --nodes 1 --output-dir out");
    let line = "apply demo --release v5.0.0 --nodes 1 --output-dir out";
    let said = place.refused(line, 1);
    said.assert_contains("release is v4.0.0, not v5.0.0");
}

#[test]
fn an_account_that_is_there_already_belongs_to_one_node() {
    let place = Place::new();
    place.write("pw", "own\n");
    place.run("create old --nodes 1 --kms-password-file pw --output-dir out");
    let folder = "out/cita-cloud/old/node0";
    let address = std::fs::read_to_string(place.path().join(folder).join("node_address")).unwrap();
    let own = format!("{{databaseFile: {folder}/kms.db, passwordFile: pw}}");
    let node = format!("  - services: {{kms: {{options: {own}}}}}\n");
    place.write(
        "chain.yaml",
        &format!("kind: Chain\nspec:\n  nodes:\n{node}  - name: b\n"),
    );
    place.run("create new -f chain.yaml --output-dir new");
    let taken = place.path().join("new/cita-cloud/new/node0/node_address");
    assert_eq!(std::fs::read_to_string(taken).unwrap(), address);
    place.write(
        "chain.yaml",
        &format!("kind: Chain\nspec:\n  nodes:\n{node}{node}"),
    );
    let said = place.refused("create two -f chain.yaml --dry-run=client", 1);
    said.assert_contains("has the same account as another node");
}
