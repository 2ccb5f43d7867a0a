//! Probes and a `preStop` hook that slow down `kubectl drain`. They make the drain wait until a restarted orderer or peer works again,
//! before the drain evicts the next one.
//!
//! A drain trusts pod readiness, but `/healthz` succeeds before a node has opened its ledgers. The probe and hook scripts therefore read
//! the node's metrics. Each wait has a time limit, so that a damaged node cannot block a start, a drain or its own repair.

use serde_json::{Value, json};

const CAUGHT_UP: &str = pod_script::include!("lifecycle/caught-up.sh");
const KEEPS_QUORUM: &str = pod_script::include!("lifecycle/keeps-quorum.sh");
const METRICS: &str = pod_script::include!("lifecycle/metrics.sh");
const SERVES: &str = pod_script::include!("lifecycle/serves.sh");
const RUN_PEER: &str = pod_script::include!("lifecycle/run-peer.sh");
const POLL: &str = pod_script::include!("lifecycle/poll.sh");

const STARTUP_SECONDS: u32 = 60;
/// The maximum duration of [`wait_for_consenters`], which counts against the pod's grace period.
pub const STOP_SECONDS: u32 = 30;

/// The file that records which blocks a peer committed without waiting for their private data. Each line has the form `CHANNEL BLOCK`,
/// where `BLOCK` is the block at which the peer stopped waiting.
pub const SKIPPED_PRIVATE_DATA: &str = "/var/hyperledger/production/skipped-private-data";

/// Concatenates shell scripts into one script, and strips their comments and indentation.
fn script(parts: &[&str]) -> String {
    let lines = parts.iter().flat_map(|part| part.lines()).map(str::trim);
    let lines: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();
    lines.join("\n")
}

/// Returns a shell script that runs a peer. The script keeps the peer from stalling at blocks whose private data is unavailable.
///
/// Normally, a peer waits one minute for the private data of each such block. The timeout cannot always be zero, because the peer would
/// then never fetch private data at commit time. The peer reads the timeout only at startup. So the script restarts a stalled peer with a
/// timeout of zero. When the peer has caught up, the script restarts it with the normal timeout. Fabric's reconciler then fetches the
/// skipped data, if other peers have it.
///
/// A peer that started without ledgers lacks all private data. Such a peer gets a timeout of three seconds instead of zero.
pub fn run_peer() -> String {
    format!(
        "{{ {}\nrun_peer {SKIPPED_PRIVATE_DATA}; }}",
        script(&[METRICS, RUN_PEER])
    )
}

fn command(check: &str, seconds: u32, arguments: &[&str]) -> Vec<String> {
    let shell = [
        "sh",
        "-c",
        &script(&[check, METRICS, POLL]),
        "sh",
        &seconds.to_string(),
    ];
    shell
        .iter()
        .chain(arguments)
        .map(|word| (*word).to_owned())
        .collect()
}

/// Returns a startup probe that waits until the node has opened all its ledgers. `channels` is the directory that holds the ledgers.
///
/// For a peer, `sibling` is the host name of a second peer to compare with. The probe then also waits until this peer has caught up with
/// the sibling, and has discovered at least as many peers. If the sibling is not ready, its Service is unreachable and the probe skips the
/// comparison. So two peers never wait for each other.
pub fn startup_probe(metrics_port: &str, channels: &str, sibling: Option<&str>) -> Value {
    let mut arguments = vec![metrics_port, channels];
    arguments.extend(sibling.into_iter().flat_map(|host| [host, metrics_port]));
    json!({
        "exec": {"command": command(CAUGHT_UP, STARTUP_SECONDS, &arguments)},
        "periodSeconds": 1,
        "failureThreshold": 300,
        "timeoutSeconds": STARTUP_SECONDS + 15,
    })
}

/// Returns a readiness probe that fails while a peer is far behind another peer, whose host name is `sibling`. This keeps the lagging
/// peer out of its organization's Service. A client of a lagging peer would not learn that its transaction has committed.
pub fn readiness_probe(metrics_port: &str, sibling: &str) -> Value {
    let script = script(&[METRICS, SERVES]);
    let arguments = ["/tmp/sibling", metrics_port, sibling, metrics_port];
    let command = [["sh", "-c", &script, "sh"], arguments].concat();
    json!({
        "exec": {"command": command},
        "periodSeconds": 5,
        "failureThreshold": 3,
        "timeoutSeconds": 15,
    })
}

/// Returns a `preStop` hook for a Raft orderer. The hook delays the shutdown as long as stopping this orderer would break the quorum of a
/// channel.
///
/// A readiness probe cannot protect the quorum, because it cannot wait for a restarted orderer to rejoin Raft. The Raft leader can reach
/// that orderer only after the orderer's pod is ready.
pub fn wait_for_consenters(metrics_port: &str) -> Value {
    json!({"exec": {"command": command(KEEPS_QUORUM, STOP_SECONDS, &[metrics_port])}})
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    /// Starts a test HTTP server that serves the given Prometheus metrics. Returns the server's port.
    fn serve(metrics: &[(&str, &str)]) -> String {
        let lines = metrics
            .iter()
            .map(|(name, value)| format!("{name}{{channel=\"main\"}} {value}\n"));
        let body = lines.collect::<Vec<_>>().concat() + "{\"status\":\"OK\"}\n";
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream)
                    .lines()
                    .find(|line| line.as_ref().unwrap().is_empty());
                write!(stream, "HTTP/1.0 200 OK\r\n\r\n{body}").unwrap();
            }
        });
        port.to_string()
    }

    /// Runs a probe's shell script (`check`), and returns whether the probed condition holds. Also asserts that the script exits
    /// successfully when its wait times out.
    fn passes(check: &str, arguments: &[&str]) -> bool {
        let mut words = command(check, 0, arguments);
        words[2].push_str(" && { check \"$@\"; echo $?; }");
        let output = pod_shell::command(&words).output().unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{output:?}"
        );
        output.stdout == b"0\n"
    }

    #[test]
    fn a_peer_starts_when_it_has_caught_up_with_its_sibling() {
        let folder = tempfile::tempdir().unwrap();
        let channels = folder.path().to_str().unwrap();
        let peer = |height, known| {
            serve(&[
                ("ledger_blockchain_height", height),
                ("gossip_membership_total_peers_known", known),
            ])
        };
        let starts =
            |own: &str, other: &str| passes(CAUGHT_UP, &[own, channels, "127.0.0.1", other]);
        let (sibling, empty, down) = (peer("1e+06", "3"), serve(&[]), "0");
        assert!(starts(&empty, &sibling), "a new peer has no channel");
        assert!(!starts(down, &sibling));
        std::fs::create_dir(folder.path().join("main")).unwrap();
        assert!(!starts(&empty, down), "the ledger is not open");
        assert!(!starts(&peer("999999", "3"), &sibling));
        assert!(!starts(&peer("1e+06", "2"), &sibling));
        assert!(!starts(&peer("5", "0"), &peer("5", "0")));
        assert!(starts(&peer("1e+06", "3"), &sibling));
        assert!(starts(&peer("5", "0"), down));
        assert!(passes(CAUGHT_UP, &[&peer("5", "0"), channels]));
    }

    #[test]
    fn a_peer_serves_unless_it_is_far_behind_its_sibling() {
        let folder = tempfile::tempdir().unwrap();
        let peer = |height| serve(&[("ledger_blockchain_height", height)]);
        let serves = |state: &str, time: u32, own: &str, other: &str| {
            let script = format!("date() {{ echo {time}; }}\n{}", script(&[METRICS, SERVES]));
            let mut shell = pod_shell::inline(&script);
            shell.args(["sh", state, own, "127.0.0.1", other]);
            let output = shell.current_dir(&folder).output();
            output.unwrap().status.success()
        };
        let (sibling, empty, down) = (&peer("1e+06"), &serve(&[]), "0");
        assert!(!serves("new", 100, empty, sibling), "it has no channel");
        assert!(!serves("new", 110, &peer("180"), sibling));
        assert!(!serves("new", 9000, &peer("999990"), down));
        assert!(serves("new", 9010, &peer("999996"), sibling));
        assert!(serves("new", 9020, &peer("999960"), sibling));
        assert!(!serves("new", 9030, &peer("999940"), sibling));
        assert!(!serves("unjoined", 100, empty, sibling));
        assert!(serves("unjoined", 220, empty, sibling));
        assert!(serves("ahead", 100, sibling, &peer("180")));
        assert!(serves("alone", 100, &peer("180"), down));
        assert!(serves("first", 100, empty, empty));
        assert!(serves("first", 110, empty, sibling), "a new channel");
        assert!(!serves("dead", 100, down, sibling));
    }

    /// Runs the peer's start script with a fake peer. The fake peer exits with code 7 after the script has read its metrics 20 times.
    ///
    /// `busy` is a shell expression that computes a metric: the total seconds that the peer has spent committing blocks. In that
    /// expression, `$n` is the number of metrics reads so far.
    ///
    /// Returns two texts. The first lists the peer's private data timeout at each start. The second is the file in which the script records
    /// skipped private data.
    fn starts(busy: &str, channel: &str) -> (String, String) {
        let fakes = r#"
sleep() { until [ -e running ]; do [ -e starts ] && command sleep 0.01 || exit; done; [ ! -e done ]; }
peer() {
  trap 'exit 0' TERM
  echo "${CORE_PEER_GOSSIP_PVTDATA_PULLRETRYTHRESHOLD:-60s}" >>starts
  touch running
  until [ -e done ]; do command sleep 0.01; done
  exit 7
}
kill() { rm running; command kill "$@"; }
metrics() {
  echo >>readings; n=$(wc -l <readings)
  [ $n -lt 20 ] || touch done
  grep -qx .s starts && set -- 1.00002e+06 0 20 || set -- 1e+06 19 19
  printf '%s{channel="main"} %s\n' ledger_blockchain_height $1 gossip_payload_buffer_size $2 \
    gossip_privdata_list_missing_duration_count 20 gossip_privdata_commit_block_duration_count $3 \
    gossip_privdata_commit_block_duration_sum BUSY
}
mkdir -p ledgersData/chains/chains/$CHANNEL; touch starts skipped; run_peer ./skipped"#;
        let folder = tempfile::tempdir().unwrap();
        let status = pod_shell::inline(&script(&[RUN_PEER, &fakes.replace("BUSY", busy)]))
            .current_dir(&folder)
            .env("TMPDIR", ".")
            .env("CHANNEL", channel)
            .status()
            .unwrap();
        assert_eq!(status.code(), Some(7));
        let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
        (read("starts"), read("skipped"))
    }

    #[test]
    fn a_peer_skips_private_data_only_until_it_has_caught_up() {
        assert_eq!(
            starts("0.3", "main"),
            ("60s\n0s\n60s\n".into(), "main 1000000\n".into())
        );
    }

    #[test]
    fn a_new_peer_shortens_its_waits_but_still_requests_private_data() {
        assert_eq!(starts("0.3", "").0, "60s\n3s\n60s\n");
    }

    #[test]
    fn a_peer_with_slow_commits_does_not_restart() {
        assert_eq!(
            starts("$((n / 5))", "main"),
            ("60s\n".into(), String::new())
        );
    }

    #[test]
    fn an_orderer_delays_its_stop_only_if_a_returning_consenter_would_save_the_quorum() {
        let stops = |(active, size)| {
            let port = serve(&[
                ("consensus_etcdraft_active_nodes", active),
                ("consensus_etcdraft_cluster_size", size),
            ]);
            passes(KEEPS_QUORUM, &[&port])
        };
        assert_eq!([("2", "3"), ("3", "5")].map(stops), [false; 2]);
        assert_eq!(
            [("3", "3"), ("4", "5"), ("0", "3"), ("2", "2")].map(stops),
            [true; 4]
        );
    }
}
