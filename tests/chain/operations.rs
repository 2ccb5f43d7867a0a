//! Tests what the operations of an external plugin may do to a running chain.

use std::os::unix::fs::PermissionsExt as _;

use super::guests::SampleNames;
use super::*;
use chain_rehearsal::TextAssertions as _;

/// Installs a stub program, so that running nodes answer the requests of a joining node.
pub fn living_nodes_answer() {
    static WRITTEN: std::sync::Once = std::sync::Once::new();
    let programs = plane().exec_folder();
    WRITTEN.call_once(|| {
        std::fs::create_dir_all(&programs).unwrap();
        let stub = programs.join("pebble");
        std::fs::write(&stub, "#!/bin/sh\necho seat 17\n").unwrap();
        std::fs::set_permissions(&stub, std::fs::Permissions::from_mode(0o755)).unwrap();
    });
}

/// Returns a command line for a chain of the sample plugins, which it names by path.
pub fn pebble(verb: &str, chain: &str) -> String {
    let file = |name: &str| SampleNames::Pebble.plugin(name).display().to_string();
    format!(
        "{verb} {chain} --stack {} --talker {} --chorus {} --circles 1 --grant pebble_chorus=take:talker/seed",
        file("pebble"),
        file("pebble_talker"),
        file("pebble_chorus")
    )
}

pub fn with_plugins(line: &str) -> String {
    ["pebble", "pebble_talker", "pebble_chorus"]
        .iter()
        .fold(line.to_owned(), |line, name| {
            format!(
                "{line} --plugin {}",
                SampleNames::Pebble.plugin(name).display()
            )
        })
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operation_amends_the_spec_and_the_whole_pipeline_runs_for_it() {
    living_nodes_answer();
    let admin = plane().namespace("brook").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(&format!("{} --nodes 2 --wait", pebble("create", "brook")));
    let vaults = uids(&admin, "", "Secret").await;
    let listed = tool.run(&with_plugins("run --chain brook"));
    listed.assert_contains("invite");

    // The operation is refused without `--grant`. It changes the chain, and that needs the permission again, because an earlier `--grant`
    // applies to only one run.
    let refused = tool.fails(&with_plugins("run invite guests=1 --chain brook"), 1);
    refused.assert_contains("mounts seed of talker");
    refused.assert_contains("seed is a secret");
    tool.run(&format!(
        "plugin grant {} take:talker/seed",
        SampleNames::Pebble.plugin("pebble_chorus").display()
    ));
    let said = tool.run(&with_plugins("run invite guests=1 --chain brook"));
    said.assert_contains("the chain has 3 nodes");
    let sets = of_chain(&admin, "apps", "StatefulSet").await;
    assert_eq!(sets.len(), 3);
    let args = |name: &str| sets[name]["spec"]["template"]["spec"]["containers"].to_string();
    assert!(
        sets.keys()
            .any(|name| args(name).contains(r#""--seat","17""#)),
        "the hook that the amendment called remembered a seat, and it is rendered"
    );
    let after = uids(&admin, "", "Secret").await;
    assert!(
        vaults
            .iter()
            .all(|(name, uid)| after.get(name) == Some(uid))
    );
    assert_eq!(after.len(), vaults.len() + 1);

    // The operation does not declare that it changes the chain, so it computes its patch without holding the chain's lock. The patch must
    // not undo a change that another command makes in the meantime.
    let pipe = tool.path("input");
    assert_cmd::Command::new("mkfifo")
        .arg(&pipe)
        .assert()
        .success();
    let line = with_plugins(&format!(
        "run invite guests=1 --chain brook --file {}",
        pipe.display()
    ));
    let outdated = std::thread::scope(|scope| {
        let operation = scope.spawn(|| tool.fails(&line, 1));
        let input = std::fs::File::create(&pipe).unwrap();
        tool.run(&with_plugins("scale brook --nodes 5"));
        drop(input);
        operation.join().unwrap()
    });
    outdated.assert_contains("is being changed by another command");
    assert_eq!(of_chain(&admin, "apps", "StatefulSet").await.len(), 5);

    let wrong = tool.fails(&with_plugins("run invite guests=none --chain brook"), 1);
    wrong.assert_contains("arguments:");
    wrong.assert_contains("hint: the operation accepts:\n  guests=\n");
}
