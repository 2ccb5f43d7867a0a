//! The host calls the hook `before-apply`, and uses its result.

use chain_rehearsal::TextAssertions as _;

use super::Operator;
use super::front::Front;
use super::live::picture;
use super::plane::plane;

#[tokio::test(flavor = "multi_thread")]
async fn the_members_of_a_channel_follow_apply_and_rollback() {
    let front = Front::of(plane(), "back");
    let one = Operator::new(plane(), "fabricback").await;
    let members = || picture(&front.ledger(), "ch").members.len();
    one.run("create back --stack fabric --namespaces one --orgs 2 --peers 1 --orderers 1 --channel ch --wait");
    let (_, _, plan) = one.output("apply back --orgs 1 --dry-run=server");
    plan.assert_contains("plan: remove organization org2 from channel ch");
    one.fails("apply back --orgs 1 --users 0")
        .assert_contains("run identity-revoke User1@org1");
    assert_eq!(members(), 2);

    // This rollback adds no subject, so only the hook's result makes `after-ready` due.
    one.run("run channel-remove-org ch org=org2 --chain back");
    one.run("rollback back");
    assert_eq!(members(), 2);
    one.run("apply back --orgs 1");
    assert_eq!(members(), 1);
}
