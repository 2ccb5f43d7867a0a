//! Tests two parties in separate clusters. Neither can resolve the other's Service names, and they exchange only the output of
//! `export`.

use super::Operator;
use super::front::Front;
use super::plane::plane;
use chain_rehearsal::TextAssertions as _;

const ALPHA: &str = "kind: Chain
metadata: {name: far}
spec:
  stack: fabric
  orgs:
  - {name: farorder, ordering: true, orderers: [{name: orderer0, host: 'orderer.far.example:443'}]}
  - {name: farone, peers: [{name: peer0, host: 'one.far.example:443'}]}
  channels: [{name: shared}]
  chaincodes: [{name: kv, channel: shared, image: 'example/kv:1', env: {TOKEN: for-alpha-alone}}]
";

const BETA: &str = "kind: Chain
metadata: {name: far}
spec:
  stack: fabric
  orgs:
  - {name: fartwo, peers: [{name: peer0, host: 'two.far.example:443'}]}
  channels: [{name: shared}]
";

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_peer_in_another_cluster_gets_blocks_by_the_address_outside() {
    let front = Front::of(plane(), "far");
    front.is_apart(&[
        ("farorder", "alpha"),
        ("farone", "alpha"),
        ("fartwo", "beta"),
    ]);
    let (alpha, beta) = (
        Operator::new(plane(), "fabricnear").await,
        Operator::new(plane(), "fabricfar").await,
    );
    alpha.write_file("chain.yaml", ALPHA);
    let (code, _, said) = alpha.output("create -f chain.yaml --dry-run=server");
    let warning = "`host` one.far.example, orderer.far.example do not resolve on this computer";
    assert!(code == Some(0) && said.contains(warning), "{said}");
    alpha.run("create -f chain.yaml --wait");
    let (_, _, said) = alpha.output("apply -f chain.yaml");
    assert!(
        !said.contains("not resolve"),
        "the warning is repeated: {said}"
    );
    let from_alpha = alpha.run("export far --party alpha");
    for address in ["orderer.far.example:443", "one.far.example:443"] {
        from_alpha.assert_contains(address);
    }
    from_alpha.assert_lacks("for-alpha-alone");

    beta.write_file("alpha.yaml", &from_alpha);
    beta.run("join -f alpha.yaml --stack fabric --orgs fartwo --peers 1 --channel shared --wait");
    let history = beta.run("history far");
    beta.write_file("chain.yaml", &BETA.replace("two.far", "ONE.far"));
    let said = beta.fails("apply -f chain.yaml");
    let refusal = "the address one.far.example:443 of peer0.fartwo is already used by alpha-peer0.farone of another party";
    said.assert_contains(refusal);
    assert_eq!(
        beta.run("history far").lines().count(),
        history.lines().count()
    );
    // Beta's peer already receives blocks. Its certificate must now include the external name that other parties use.
    beta.write_file("chain.yaml", BETA);
    beta.run("apply -f chain.yaml --wait");
    beta.run("run cert-renew fartwo --chain far");
    let from_beta = beta.run("export far --party beta");
    from_beta.assert_contains("two.far.example:443");

    alpha.write_file("beta.yaml", &from_beta);
    alpha.run("join -f beta.yaml");
    alpha.run("run channel-add-org shared org=fartwo --chain far");
    beta.run("run bring-up --chain far");
    alpha.run("run channel-update shared batchTimeout=3s --chain far");
    let ledger = front.ledger();
    let blocks = ledger.chain("shared").unwrap().height();
    assert!(blocks > 2, "{blocks}");
    for peer in ["peer/peer0.farone", "peer/peer0.fartwo"] {
        assert_eq!(ledger.height_of(peer, "shared"), Some(blocks), "{peer}");
    }
}
