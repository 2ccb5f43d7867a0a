//! The host calls the hook `before-apply`, and uses its result.

use chain_rehearsal::TextAssertions as _;

use super::Operator;
use super::front::Front;
use super::live::picture;
use super::plane::plane;
use crate::support::launcher;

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

    // Remove an organization from the channel, and roll back. The rollback adds no node or organization to the spec. So the `after-ready`
    // hook runs only because the `before-apply` hook has requested it.
    one.run("run channel-remove-org ch org=org2 --chain back");
    one.run("rollback back");
    assert_eq!(members(), 2);
    for (answer, expected) in [("n\n", 2), ("y\n", 1)] {
        let terminal = launcher::with_variables("script", one.program().get_envs());
        let output = assert_cmd::Command::from(terminal)
            .args([
                "-qec",
                r#""$PROGRAM" apply back --orgs 1 -n "$NAMESPACE""#,
                "/dev/null",
            ])
            .env("PROGRAM", launcher::PROGRAM)
            .env("NAMESPACE", &one.admin.namespace)
            .env("SHELL", "/bin/sh")
            .write_stdin(answer)
            .output();
        let screen = String::from_utf8(output.unwrap().stdout).unwrap();
        screen.assert_contains("Continue? [y/N]");
        assert_eq!(members(), expected, "{screen}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_secret_does_not_pass_from_a_revoked_user_to_the_next() {
    let _front = Front::of(plane(), "next");
    let one = Operator::new(plane(), "fabricnext").await;
    one.run("create next --stack fabric --namespaces one --orgs 1 --peers 1 --users 3 --orderers 1 --channel ch --wait");
    one.run("connect next --secret app");
    let apply = |users: &str| {
        let mut file: serde_json::Value =
            serde_yaml::from_str(&one.output("get next -o yaml").1).unwrap();
        file["spec"]["orgs"] =
            serde_yaml::from_str(&format!("[{{name: org1, users: [{users}]}}]")).unwrap();
        one.write_file("edited.yaml", &file.to_string());
        one.output("apply -f edited.yaml")
    };
    let (_, _, messages) = one.output("run identity-revoke User3@org1 --chain next");
    messages.assert_contains("`orgs: [{name: org1, users: [User1, User2]}]`");
    assert_eq!(apply("User1, User2").0, Some(0));

    one.run("run identity-revoke User1@org1 --chain next");
    let (code, _, messages) = apply("User2");
    assert_eq!(code, Some(1), "{messages}");
    messages.assert_contains("connectSecrets.app: fabric: user \"User1@org1\" not found");
    one.run("connect next --remove-secret app");
    assert_eq!(apply("User2").0, Some(0));

    one.run("stop next peer0.org1");
    one.fails("apply next --wait")
        .assert_contains("too few nodes run for endorsement");
    let (code, status, _) = one.output("status next");
    assert_eq!(code, Some(1), "{status}");
    status.assert_contains("too few nodes run for endorsement");
}
