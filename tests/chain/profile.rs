//! Tests `doctor --profile`, the fixes that it suggests, and rolling back a profile.

use chain_rehearsal::TextAssertions as _;

use super::{Tool, plane, text};

#[tokio::test(flavor = "multi_thread")]
async fn a_second_user_applies_the_profile_and_rolls_it_back() {
    let admin = plane().namespace("profile").await;
    let (first, second) = (Tool::new(&admin.namespace), Tool::new(&admin.namespace));
    first.run("create demo --stack quorum --nodes 1 --storage-size 1Gi --wait");
    first
        .run("doctor demo --no-probe")
        .assert_lacks("should be");
    first.fails("doctor demo --no-probe --profile prod", 1);
    first.run("stop demo --all");
    let doctor = || {
        text(
            &second
                .output("doctor demo --no-probe --profile production")
                .stdout,
        )
    };
    let resolved = [
        "apply demo --minimal-backups=true",
        "apply demo --profile production",
    ];
    let remaining = [
        "apply demo --nodes=4",
        "apply demo --storage-size=100Gi",
        "no longer maintained",
        "no active schedule backs up",
    ];

    let before = doctor();
    second.run("apply demo --profile production");
    let after = doctor();
    first.run("rollback demo");
    let rolled_back = doctor();
    for remedy in resolved {
        before.assert_contains(remedy);
        after.assert_lacks(remedy);
        rolled_back.assert_contains(remedy);
    }
    for finding in remaining {
        after.assert_contains(finding);
    }
}
