//! Tests accounts and Syncthing identities that are generated before their chain exists. The chain must import them unchanged.

use std::path::PathBuf;

use super::{Place, files};
use chain_rehearsal::TextAssertions as _;

/// Runs a command, and returns the one folder that it created.
fn made(place: &Place, line: &str) -> PathBuf {
    let before = files(place.path());
    place.run(line);
    let now = files(place.path());
    let is_new = |name: &&String| !before.contains_key(*name) && !name.starts_with('.');
    let new = now.keys().find(is_new).unwrap();
    PathBuf::from(new).parent().unwrap().to_path_buf()
}

#[test]
fn an_account_and_a_device_of_before_are_those_of_the_node() {
    let place = Place::new();
    place.write("pw", "own\n");
    let account = made(&place, "run account create --stack cita-cloud --file pw");
    let device = made(&place, "run device create --stack cita-cloud");
    let (account, device) = (account.display(), device.display());
    place.write(
        "chain.yaml",
        &format!(
            "kind: Chain\nspec:\n  nodes:\n  - services:\n      kms: {{options: {{databaseFile: {account}/kms.db, passwordFile: {account}/key_file}}}}\n      stack: {{options: {{deviceCertificate: {device}/cert.pem, deviceKeyFile: {device}/key.pem, deviceId: {device}}}}}\n"
        ),
    );
    place.run("create demo -f chain.yaml --output-dir out");
    let node = place.path().join("out/cita-cloud/demo/node0");
    let read = |name: &str| std::fs::read_to_string(node.join(name)).unwrap();
    assert_eq!(read("node_address"), account.to_string());
    assert!(read("config/config.xml").contains(&device.to_string()));
    // A second account gets its own folder, so existing keys are never overwritten.
    place.write("other", "other\n");
    let second = made(&place, "run account create --stack cita-cloud --file other");
    assert_ne!(second.display().to_string(), account.to_string());
}

#[test]
fn a_device_under_another_id_is_refused_with_its_field() {
    let place = Place::new();
    let one = made(&place, "run device create --stack cita-cloud");
    let other = made(&place, "run device create --stack cita-cloud");
    let (one, other) = (one.display(), other.display());
    let options = format!(
        "{{deviceCertificate: {one}/cert.pem, deviceKeyFile: {one}/key.pem, deviceId: {other}}}"
    );
    place.write(
        "chain.yaml",
        &format!("kind: Chain\nspec:\n  nodes:\n  - services: {{stack: {{options: {options}}}}}\n"),
    );
    let said = place.refused("create demo -f chain.yaml --dry-run=client", 1);
    said.assert_contains("has the device ID");
}

#[test]
fn volumes_are_printed_for_kubectl() {
    let place = Place::new();
    let text = place.run("run storage local nodes=minikube --stack cita-cloud");
    for kind in ["StorageClass", "PersistentVolume", "PersistentVolumeClaim"] {
        text.assert_contains(&format!("kind: \"{kind}\""));
    }
    let said = place.refused(
        "run storage local nodes=a name=cluster0_pvc --stack cita-cloud",
        1,
    );
    said.assert_contains("cluster0_pvc");
}
