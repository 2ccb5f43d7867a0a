//! Checks that a chain migrated from GoQuorum produces no block before it has imported the old blocks.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use super::*;

#[test]
fn validators_need_not_be_those_of_block_0() {
    let (mut file, _) = configured(&consensus("qbft"), &json!({})).unwrap();
    file["extraData"] = json!(IBFT2_EXTRA_DATA);
    file["config"]["transitions"] =
        json!([{"block": 0, "contractsizelimit": 32, "miner.gaslimit": 100_000_000}]);
    let options = json!({"genesis": file.to_string(), "fromGoquorum": true});
    let (made, _) = configured(&consensus("qbft"), &options).unwrap();
    assert_eq!(made["config"]["contractSizeLimit"], 32768);
    let fault = configured(&consensus("qbft"), &json!({"fromGoquorum": true})).unwrap_err();
    assert!(
        fault[0]
            .message
            .contains("requires the chain's genesis file")
    );
}

#[test]
fn the_first_nodes_import_and_later_ones_do_not() {
    let script = |node| pod(3, 1, 2, node, &json!({"fromGoquorum": true})).1["command"][1].take();
    assert_eq!(script("node/node1"), "/etc/besu/import.sh");
    assert_eq!(script("node/node2"), "/etc/besu/start.sh");
}

#[test]
fn besu_starts_after_an_import_that_succeeded_and_imports_once() {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    std::fs::write(home.join("import.sh"), include_str!("../import.sh")).unwrap();
    let besu = "echo \"$*\"; [ $# = 1 ] || grep -q good blocks.rlp";
    std::fs::write(home.join("start.sh"), besu).unwrap();
    let shell = |line: &str| {
        let mut command = pod_shell::inline(line);
        command.current_dir(home).env("CHAIN_DATA", ".");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().unwrap()
    };
    let mut node = shell("exec sh ./import.sh --flag");
    let said = BufReader::new(node.stderr.take().unwrap()).lines();
    let mut waits = said.filter(|line| line.as_ref().unwrap().contains("waiting"));
    for copy in [
        "echo bad | gzip >blocks.rlp.gz",
        "echo good | gzip >whole; head -c 20 whole >blocks.rlp.gz; sleep 2; mv whole blocks.rlp.gz",
    ] {
        assert!(waits.next().is_some());
        assert!(shell(copy).wait().unwrap().success());
    }
    let calls = String::from_utf8(node.wait_with_output().unwrap().stdout).unwrap();
    let import = "--flag blocks import --from=./blocks.rlp\n";
    assert_eq!(calls, format!("{import}{import}--flag\n"));
    let again = shell("sh ./import.sh --flag").wait_with_output().unwrap();
    assert_eq!(again.stdout, b"--flag\n");
}
