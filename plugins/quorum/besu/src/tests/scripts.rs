//! Tests of the scripts that start and watch Besu.

use std::path::Path;
use std::process::Output;

use serde_json::{Value, json};

/// Records the warnings to the proxies, and leaves the other work to the real script.
const PEERS: &str = r#"[ "$1" = report_exhaustion ] || exec sh "$CHAIN_DATA/real-peers.sh" "$@"
echo "$1" >>"$CHAIN_DATA/warned""#;

/// Runs `start.sh` in `home`, with the shell script `besu` in place of Besu. The script can write to the file `$gc`.
fn start(home: &Path, besu: &str) -> Output {
    let program = |name: &str, body: &str| pod_shell::stub(home.join(name), body);
    program("getent", "[ \"$2\" = one ] && echo '10.0.0.1 STREAM one'");
    // A Besu that exits at once lets the script signal the heap watcher while it is still forking. The watcher can then keep the output open.
    program(
        "besu",
        &format!("gc=${{BESU_OPTS#*file=}}\ngc=${{gc%%:*}}\nsleep 0.5\n{besu}"),
    );
    let list = json!(["one", "gone"].map(url)).to_string();
    for (name, text) in [
        ("nodes.json", list.as_str()),
        ("start.sh", include_str!("../start.sh")),
        ("heap.sh", include_str!("../heap.sh")),
        ("peers.sh", PEERS),
        ("real-peers.sh", quorum_service::static_peers::SCRIPT),
    ] {
        std::fs::write(home.join(name), text).unwrap();
    }
    pod_shell::file(home.join("start.sh"))
        .arg("--host-allowlist=*")
        .env("PATH", pod_shell::path_with(home))
        .env("CHAIN_DATA", home)
        .env("CHAIN_NODES", home.join("nodes.json"))
        .env("CHAIN_PAUSE", "never")
        .env("CHAIN_MEMORY_MIB", "1536")
        .env_remove("BESU_OPTS")
        .output()
        .unwrap()
}

fn url(host: &str) -> String {
    format!("enode://{}@{host}:30303?discport=0", "a".repeat(128))
}

/// Returns the exit status of `start.sh`, and how often it warned the proxies.
fn outcome(besu: &str) -> (Option<i32>, usize) {
    let home = tempfile::tempdir().unwrap();
    let status = start(home.path(), besu).status.code();
    let warned = std::fs::read_to_string(home.path().join("warned")).unwrap_or_default();
    (status, warned.lines().count())
}

#[test]
fn the_script_resolves_names_and_removes_a_dropped_transaction() {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    std::fs::write(home.join("txpool.dump"), "127lwQE=\n127rggLA\n").unwrap();
    std::fs::write(home.join("drop-transaction"), "ggLA\n").unwrap();
    let output = start(home, "echo \"${BESU_OPTS##*filecount=0 }$*\"");
    assert_eq!(output.stdout, b"-Xmx768m --host-allowlist=*\n");
    assert_eq!(
        std::fs::read(home.join("txpool.dump")).unwrap(),
        b"127lwQE=\n"
    );
    let given = std::fs::read(home.join("static-nodes.json")).unwrap();
    let given: Value = serde_json::from_slice(&given).unwrap();
    assert_eq!(given, json!([url("10.0.0.1")]));
}

#[test]
fn besu_gets_the_signal_to_stop_and_sets_the_exit_status() {
    let stopped =
        "trap 'sleep 1; exit 7' TERM\nsleep 1\nkill $PPID\nfor _ in 1 2 3 4 5; do sleep 1; done";
    assert_eq!(outcome(stopped), (Some(7), 0));
    assert_eq!(outcome("exit 3"), (Some(3), 1));
}

#[test]
fn only_futile_collections_end_besu() {
    let collecting = |max: &str, left: u32, period_ms: u32| {
        let lines = (1..=4).map(|count| format!("[{}ms] GC({count}) Pause Full (Allocation Failure) 742M->{left}M(742M) 1500.412ms\n", count * period_ms));
        let log: String = lines.collect();
        outcome(&format!(
            "cat >\"$gc\" <<E\n[5ms] Heap Max Capacity: {max}\n{log}E\nexec sleep 3"
        ))
    };
    assert_eq!(collecting("768M", 700, 2000), (Some(137), 3));
    // Only the first collection of a slow series shows a fast growth.
    assert_eq!(collecting("768M", 700, 60000), (Some(0), 1));
    assert_eq!(collecting("768M", 500, 2000), (Some(0), 4));
    assert_eq!(collecting("768M", 300, 2000), (Some(0), 0));
    assert_eq!(collecting("2G", 700, 2000), (Some(0), 0));
}
