//! Tests that an output folder refuses the changes that would halt the chain on a cluster.

use chain_rehearsal::TextAssertions as _;

use super::*;

const OLD: &str = "--client-image hyperledger/besu:24.12.1";
const NEW: &str = "--client-image hyperledger/besu:26.11.2";

#[test]
fn a_refused_change_writes_nothing_and_has_an_override() {
    for (first, change, reason) in [
        ("", "--nodes 1", "would lose quorum"),
        (NEW, "--client-image hyperledger/besu:26.9.0", "26.9.0"),
    ] {
        let place = Place::new();
        place.run(&format!(
            "create d --stack evm --nodes 4 {first} --output-dir d"
        ));
        let (before, apply) = (
            files(&place.path().join("d")),
            format!("apply d {change} --output-dir d"),
        );
        let refusal = place.refused(&apply, 1);
        refusal.assert_contains(reason);
        refusal.assert_contains("--allow-quorum-loss");
        assert_eq!(files(&place.path().join("d")), before);
        place.run(&format!("{apply} --allow-quorum-loss"));
    }
}

#[test]
fn a_fork_time_that_has_passed_can_neither_move_nor_disappear() {
    let place = Place::new();
    let write = |options: &str| {
        let spec =
            format!("{{stack: evm, nodes: 4, services: {{client: {{options: {{{options}}}}}}}}}");
        place.write(
            "chain.yaml",
            &format!("metadata: {{name: d}}\nspec: {spec}"),
        );
    };
    write("fork: prague");
    place.run("create -f chain.yaml --output-dir d");
    write("fork: osaka, osakaTime: 1700000000");
    place.run("apply -f chain.yaml --output-dir d --allow-quorum-loss");
    for options in ["fork: osaka, osakaTime: 4000000000", "fork: prague"] {
        write(options);
        place
            .refused("apply -f chain.yaml --output-dir d", 1)
            .assert_contains("1700000000");
    }
}

#[test]
fn old_and_new_besu_validators_stay_compatible() {
    let place = Place::new();
    let manifests = || std::fs::read_to_string(place.path().join("d/d.yaml")).unwrap();
    place.run(&format!(
        "create d --stack evm --nodes 4 {OLD} --output-dir d"
    ));
    manifests().assert_lacks("legacy-protocol-encoding");
    for flags in [NEW, ""] {
        place.run(&format!("apply d {flags} --output-dir d"));
        manifests().assert_contains("--Xbft-legacy-protocol-encoding");
    }
}
