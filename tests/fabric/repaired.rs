//! Nodes that lost their data: the commands report them, protect the quorum, and repair them.

use super::Operator;
use super::front::Front;
use super::plane::plane;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn lost_data_fails_the_probe_until_the_node_is_repaired() {
    let front = Front::of(plane(), "lost");
    let operator = Operator::new(plane(), "fabriclost").await;
    operator.run(
        "create lost --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 3 --channel mychannel \
         --chaincode kv=example/kv:1 --wait",
    );

    front.ledger().lose_volume("peer/peer0.org1");
    let (code, report, _) = operator.output("status lost --probe");
    assert_eq!(code, Some(1), "{report}");
    let hint = "kubectl chain repair peer0.org1 --chain lost -n ";
    report.assert_contains(hint);
    operator.run("repair peer0.org1 --chain lost -y");
    operator.run("status lost --probe");
    operator.run(r#"run chaincode-invoke kv --chain lost call=["add","n","1"]"#);

    operator.run("run orderer-add --chain lost");
    let error = operator.fails("rollback lost");
    error.assert_contains("orderer-remove orderer3.orderer");

    // The quorum is three of four consenters. After one consenter has lost its ledger, stopping another consenter must be refused.
    front.ledger().lose_volume("orderer/orderer1.orderer");
    let error = operator.fails("stop orderer2.orderer --chain lost");
    error.assert_contains("3 must run");
}
