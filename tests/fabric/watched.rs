//! Tests the dashboard for a network with channels and organizations.

use super::Operator;
use super::dashboard::{Dashboard, show};
use super::front::Front;
use super::plane::plane;

#[tokio::test(flavor = "multi_thread")]
async fn channels_and_organizations_are_seen_in_a_browser() {
    let _front = Front::of(plane(), "shown");
    let one = Operator::new(plane(), "fabricpage").await;
    one.run(
        "create shown --stack fabric --orgs swa,swb --orderer-org swo --peers 2 --orderers 3 \
         --channel trade --chaincode kv=example/kv:1 --wait",
    );
    // Expect at least 12 links in the graph, because each of the 4 peers is linked to all 3 orderers. The test cannot pass without
    // peer-to-orderer links, because there are at most 9 links between nodes of the same kind.
    let graph = one.run("graph shown");
    assert!(graph.matches(" --- ").count() >= 12, "{graph}");
    let page = Dashboard::start(&one);
    let mut browser = show(&page, "fabric");
    assert_eq!(
        browser.evaluate("document.querySelector('#ledgers h3').textContent"),
        "trade"
    );
    let leader = browser.evaluate("document.querySelector('#ledgers .leader').textContent");
    assert!(leader.as_str().unwrap().contains("orderer"), "{leader}");
}
