//! Tests adding and removing orderers, and renewing certificates, in a running network.

use super::Operator;
use super::front::Front;
use super::live::picture;
use super::plane::plane;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn an_orderer_comes_and_goes_and_certificates_are_renewed_while_calls_go_on() {
    let front = Front::of(plane(), "grows");
    let one = Operator::new(plane(), "fabricgrows").await;
    one.run(
        "create grows --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1 --channel mychannel \
         --chaincode kv=example/kv:1 --wait",
    );
    let add = r#"run chaincode-invoke kv --chain grows call=["add","n","1"]"#;
    one.run(add);
    one.run("run orderer-add --chain grows");
    let seen = picture(&front.ledger(), "mychannel");
    assert_eq!((seen.consenters, seen.sequence), (2, 2), "{seen:?}");
    assert!(seen.nodes.contains("orderer/orderer1.orderer"), "{seen:?}");
    one.run(add);
    let said = one.run("status grows --probe");
    said.assert_contains("mychannel=consenter");

    // Renewal keeps the keys, so the consenters stay consenters, and the nodes serve the new certificates.
    let before: Vec<String> = served(&front);
    one.run("run cert-renew orderer --chain grows");
    one.run("run cert-renew org1 --chain grows");
    one.run(add);
    let after = served(&front);
    assert!(
        before
            .iter()
            .all(|certificate| !after.contains(certificate)),
        "{after:?}"
    );
    let seen = picture(&front.ledger(), "mychannel");
    assert_eq!((seen.consenters, seen.sequence), (2, 2), "{seen:?}");

    one.run("run orderer-remove orderer1.orderer --chain grows");
    let seen = picture(&front.ledger(), "mychannel");
    assert_eq!((seen.consenters, seen.sequence), (1, 3), "{seen:?}");
    one.run(add);
    let said = one.run(r#"run chaincode-query kv --chain grows call=["get","n"]"#);
    assert_eq!(said.trim(), "4");
}

/// Returns the TLS certificates of all nodes.
fn served(front: &Front) -> Vec<String> {
    let ledger = front.ledger();
    let orderers = ledger.orderers.values().map(|orderer| orderer.tls.to_pem());
    let peers = ledger.peers.values().map(|peer| peer.tls.to_pem());
    orderers.chain(peers).collect()
}
