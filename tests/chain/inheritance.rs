//! Third-party services inherit the safety checks of their stack.

use chain_rehearsal::TextAssertions as _;

use super::*;
use crate::support::operator::Operator;

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/client_custom");

#[tokio::test(flavor = "multi_thread")]
async fn a_template_client_has_the_quorum_check_votes_and_funded_accounts() {
    let user = Operator::new(plane(), "inherit-client").await;
    user.run(&format!("plugin install {CLIENT} -y"));
    user.run("create demo --stack evm --client client_custom --nodes 4 --wait");
    user.fails("stop demo node0 node1")
        .assert_contains("of 4 validators, 3 must run");
    user.fails("scale demo --nodes 3")
        .assert_contains("run remove-validator");
    // The rotation must fail. A new validator key needs votes, and the stack cannot plan them because the simulated pods do not respond.
    user.fails("rotate node1")
        .assert_contains("no node reports the validators");
    user.run("connect demo --secret app");
    user.kubectl(&["get", "secret/demo-app"], "-ojson")
        .assert_contains("PRIVATE_KEYS");
    user.run("doctor demo --no-probe -o json")
        .assert_contains("with plugin client_custom, the chain lacks: a ban on");

    // A party that joins gets the same genesis file. The party gets accounts only if that file funds them.
    let partner = Operator::new(plane(), "inherit-partner").await;
    partner.run(&format!("plugin install {CLIENT} -y"));
    partner.write_file(
        "alpha.yaml",
        &user.run("export demo --party alpha --reach cluster"),
    );
    partner.run("join -f alpha.yaml --stack evm --client client_custom --nodes 1");
    let genesis_of = |party: &Operator| {
        party.kubectl(
            &["get", "configmaps"],
            r"-ojsonpath={.items[*].data.stack\.genesis\.json}",
        )
    };
    let genesis = genesis_of(&user);
    genesis.assert_contains("extraData");
    assert_eq!(genesis_of(&partner), genesis);
    partner
        .kubectl(&["get", "configmaps"], "-ojson")
        .assert_contains("@demo-node0.inherit-client");
    partner
        .run("connect demo -o env")
        .assert_lacks("PRIVATE_KEY");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_consensus_has_its_declared_rule_or_the_strictest_rule() {
    for (namespace, fact, nodes, expected) in [
        (
            "inherit-declared",
            ", quorum: majority",
            "node0 node1",
            "of 3 validators, 2 must run",
        ),
        (
            "inherit-unknown",
            "",
            "node0",
            "of 3 validators, 3 must run",
        ),
    ] {
        let user = Operator::new(plane(), namespace).await;
        let manifest = format!(
            "name: mine\nstack: cita-cloud\nrole: consensus\nseries: [v4.0.0]\nimages: {{consensus: 'example/mine:1'}}\n\
             facts: {{node: {{grpcPort: 50001{fact}}}}}"
        );
        let pod = "kind: Pod\nspec: {containers: [{name: consensus, image: 'example/mine:1'}]}";
        for (name, text) in [
            ("mine/plugin.yaml", manifest.as_str()),
            ("mine/templates/pod.yaml", pod),
        ] {
            guests::put(&user.home.path().join(name), text.as_bytes());
        }
        user.run("plugin install ./mine -y");
        user.run("create demo --consensus mine --expose-type ClusterIP --wait");
        user.fails(&format!("stop demo {nodes}"))
            .assert_contains(expected);
        let findings = user.run("doctor demo --no-probe -o json");
        assert_eq!(findings.contains("exact quorum rule"), fact.is_empty());
    }
}
