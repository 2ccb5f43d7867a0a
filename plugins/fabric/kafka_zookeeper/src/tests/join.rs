//! Tests the start script of an added member against fake responses from the other members.

use std::fs;
use std::process::Command;

use super::ensemble::told;

/// The response when nothing listens on the port.
pub const NOTHING: &str = "";
/// The response of a member that is running but not part of an ensemble.
pub const SILENT: &str = "This ZooKeeper instance is not currently serving requests\n";
/// A placeholder for the response of a serving member whose member list has the same length as the new member's list.
pub const SAME_LIST: &str = "same";
/// The response of a serving member that has a different list.
pub const OTHER_LIST: &str = "serverId=1\ninitLimit=10\nsyncLimit=5\n";

/// Fake versions of the commands that the script calls. Each member's response comes from a file that never changes, so most waits in the
/// script never end. The only exception is the wait for a member that is not serving.
const AROUND: &str = r#"
timeout() {
	local answer=
	[ ! -s "$FAKE/${!#}" ] || answer=$(<"$FAKE/${!#}")
	printf '%s\n' "$answer"
}
sleep() { [ "$silent" -gt 0 ] && [ "$silent" -lt 9 ] || exit 7; }
"#;

/// Runs the join script for the member with ID `number`. `answers` holds the responses of the earlier members to the `conf` command.
/// Returns whether the script started the server, and the script's output.
fn run(config: &str, number: u32, answers: &[&str], has_data: bool) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let limit = config.lines().find(|line| line.starts_with("initLimit="));
    let same = format!("serverId=1\n{}\nsyncLimit=5\n", limit.unwrap());
    let hosts = config
        .lines()
        .filter_map(|line| line.strip_prefix("server."));
    for (host, answer) in hosts.zip(answers) {
        let host = host.split(['=', ':']).nth(1).unwrap();
        let answer = if *answer == SAME_LIST { &same } else { *answer };
        fs::write(at(host), answer).unwrap();
    }
    fs::write(at("zoo.cfg"), config).unwrap();
    fs::create_dir(at("version-2")).unwrap();
    // A member that has never joined an ensemble writes epoch 0.
    fs::write(at("version-2/currentEpoch"), "0").unwrap();
    if has_data {
        fs::write(at("version-2/snapshot.5"), "").unwrap();
    }
    let script = include_str!("../join.sh").replace("exec zkServer.sh", "echo started; exit #");
    let output = Command::new("bash")
        .args(["-c", &format!("{AROUND}{script}")])
        .env("FAKE", folder.path())
        .env("ZOO_CONF_DIR", folder.path())
        .env("ZOO_DATA_DIR", folder.path())
        .env("ZOO_WAITS", at("waits"))
        .env("ZOO_MY_ID", number.to_string())
        .output()
        .unwrap();
    assert!(output.stderr.is_empty(), "{output:?}");
    let starts = output.status.success();
    let said = String::from_utf8(output.stdout).unwrap();
    assert_eq!(starts, said.ends_with("started\n"), "{said}");
    assert_eq!(starts, !at("waits").exists(), "the probe asks for the file");
    (starts, said)
}

/// Returns whether a member without data starts.
pub fn starts(config: &str, number: u32, answers: &[&str]) -> bool {
    run(config, number, answers, false).0
}

#[test]
fn a_member_waits_until_those_before_it_know_it_and_serve() {
    let config = &told(1, 3)[0].config;
    // The second member is needed for a majority. It starts once the first has the new list, even though the first cannot serve yet.
    for (answer, expected) in [
        (NOTHING, false),
        (OTHER_LIST, false),
        (SILENT, true),
        (SAME_LIST, true),
    ] {
        assert_eq!(starts(config, 2, &[answer]), expected, "{answer:?}");
    }
    for (answers, expected) in [
        ([SILENT, SILENT], false),
        ([SILENT, SAME_LIST], false),
        ([OTHER_LIST, SAME_LIST], false),
        ([SAME_LIST, NOTHING], false),
        ([SAME_LIST, SAME_LIST], true),
    ] {
        assert_eq!(starts(config, 3, &answers), expected, "{answers:?}");
    }
}

#[test]
fn a_member_with_data_starts_at_once_and_one_that_waits_says_why_once() {
    let config = &told(1, 3)[0].config;
    let (starts, said) = run(config, 3, &[NOTHING, NOTHING], true);
    assert!(starts && said == "started\n", "{said}");
    let (_, said) = run(config, 3, &[SAME_LIST, OTHER_LIST], false);
    assert_eq!(
        said,
        "waits for its turn: demo-zookeeper1.home has another list of members\n"
    );
}
