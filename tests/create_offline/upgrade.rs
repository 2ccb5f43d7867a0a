//! Tests that a chain upgrades to the next release with its keys, and cannot downgrade.

use super::*;
use chain_rehearsal::TextAssertions as _;

#[test]
fn the_next_release_brings_other_images_and_no_other_key() {
    let place = Place::new();
    let text = |name: &str| std::fs::read_to_string(place.path().join("out").join(name)).unwrap();
    place.run("create demo --stack fabric --orgs 1 --output-dir out");
    let key = text("fabric/demo/org1/peer0.org1/key");
    text("demo.yaml").assert_contains("fabric-peer:2.5.");
    place.run("create demo --stack fabric --release 3.1 --orgs 1 --output-dir out");
    let objects = text("demo.yaml");
    assert!(objects.contains("fabric-peer:3.1.") && !objects.contains("fabric-peer:2.5."));
    assert_eq!(text("fabric/demo/org1/peer0.org1/key"), key);
    let back = "create demo --stack fabric --release 2.5 --orgs 1 --output-dir out";
    let said = place.refused(back, 1);
    said.assert_contains("release is 3.1, not 2.5");
}

/// Fabric 2.x uses a new format for peer databases. Only the peers that were upgraded from 1.4 check for databases in the old format.
#[test]
fn peers_that_ran_1_4_have_their_databases_made_again() {
    let place = Place::new();
    let text = |name: &str| std::fs::read_to_string(place.path().join(name)).unwrap();
    place.run("create old --stack fabric --release 1.4 --orgs 1 --output-dir old");
    text("old/old.yaml").assert_lacks("upgrade-dbs");
    let key = text("old/fabric/old/org1/peer0.org1/key");
    place.run("create old --stack fabric --release 2.5 --orgs 1 --output-dir old");
    let objects = text("old/old.yaml");
    assert!(objects.contains("fabric-peer:2.5.") && !objects.contains("fabric-peer:1.4."));
    assert!(objects.contains("peer node upgrade-dbs"));
    assert_eq!(text("old/fabric/old/org1/peer0.org1/key"), key);
    place.run("create fresh --stack fabric --orgs 1 --output-dir fresh");
    text("fresh/fresh.yaml").assert_lacks("upgrade-dbs");
}
