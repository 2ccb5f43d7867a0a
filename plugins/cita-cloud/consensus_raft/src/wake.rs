//! A helper script that works around two bugs of Raft in v4.0.0: the service can wait forever for its leader, and it forgets its block
//! interval. See `wake.sh` for details.
//!
//! To wake Raft, the script sends a message whose type is not allowed over the network. Raft rejects the message (`raft step failed`), with
//! no other effect. If the message has a sender, the receiving node also records the network session on which the message arrived.

use std::fmt::Write as _;

use cita_cloud_formats::consensus_config::ConsensusConfig;
use cita_cloud_formats::protobuf::{Message as _, NetworkMsg, RaftMessage};
use cita_cloud_service::grpc_call::{call, opening, printable};

/// The file name of the script.
pub const FILE: &str = "wake.sh";

/// The mount path of the script.
pub const PATH: &str = "/opt/cita-cloud/wake/wake.sh";

const SCRIPT: &str = pod_script::include!("wake.sh");

/// Patterns for the last line in the log of a Raft service that is waiting for its leader. The service writes these lines concurrently, so
/// any of them may be last. Some patterns match connection attempts, which occur because the controller starts after Raft. The official
/// images log those attempts because they are debug builds.
const WAITING_LOG_LINES: [&str; 5] = [
    "register network msg handler success",
    "start raft",
    "start grpc server",
    "connect(ing)? to (controller|network)",
    "Retrying to connect",
];

/// The interval between checks, in seconds.
const PAUSE: u8 = 15;

/// Returns the script for the node with this configuration.
pub fn script(log: &str, port: u16, config: &ConsensusConfig) -> String {
    let raft_id = u64::from(config.node_id) + 1;
    let reconfigure = "/consensus.ConsensusService/Reconfigure";
    let get_system_config = "/controller.RPCService/GetSystemConfig";
    let mut text = String::new();
    for (name, value) in [
        ("LOG", log.to_owned()),
        ("PAUSE", PAUSE.to_string()),
        ("SLEEPS", WAITING_LOG_LINES.join("|")),
        ("CONSENSUS_PORT", port.to_string()),
        ("CONTROLLER_PORT", config.controller_port.to_string()),
        ("NETWORK_PORT", config.network_port.to_string()),
        ("WAKE", printable(&request(raft_id))),
        ("ANNOUNCE", printable(&announcement(raft_id))),
        (
            "GET_SYSTEM_CONFIG",
            printable(&call(get_system_config, &[])),
        ),
        ("RECONFIGURE", printable(&opening(reconfigure))),
    ] {
        // Ignore the result, because writing to a `String` cannot fail.
        let _ = writeln!(text, "{name}='{value}'");
    }
    text.push_str(SCRIPT);
    text
}

/// Encodes the `ProcessNetworkMsg` gRPC call that wakes the local Raft service. The call carries a Raft message without a sender. Raft does
/// not accept this message type from the network, and only logs an error.
fn request(raft_id: u64) -> Vec<u8> {
    let message = RaftMessage {
        to: raft_id,
        from: 0,
    };
    network_call(
        "/network.NetworkMsgHandlerService/ProcessNetworkMsg",
        message.encode_to_vec(),
    )
}

/// Encodes the `Broadcast` gRPC call that announces this node to another node. The call carries a Raft message with this node as the
/// sender. Raft does not accept this message type from the network. The result omits the last five bytes, because the script appends the
/// receiver's Raft ID there.
fn announcement(raft_id: u64) -> Vec<u8> {
    const KEY_OF_RECEIVER: u8 = 0x10;
    const RECEIVER: [u8; 5] = [0; 5];
    let sender = RaftMessage {
        to: 0,
        from: raft_id,
    };
    let mut message = sender.encode_to_vec();
    message.push(KEY_OF_RECEIVER);
    message.extend(RECEIVER);
    let mut bytes = network_call("/network.NetworkService/Broadcast", message);
    bytes.truncate(bytes.len() - RECEIVER.len());
    bytes
}

/// Encodes a call whose argument is a `NetworkMsg` with this Raft message.
fn network_call(path: &str, raft_message: Vec<u8>) -> Vec<u8> {
    let body = NetworkMsg {
        module: "consensus".to_owned(),
        r#type: "raft".to_owned(),
        msg: raft_message,
    };
    call(path, &body.encode_to_vec())
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};
    use std::path::PathBuf;
    use std::process::{Child, Command};
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_message_is_to_one_raft_and_of_a_kind_that_raft_refuses() {
        let sent = request(2);
        let body = b"\x0a\x09consensus\x12\x04raft\x22\x02\x10\x02";
        assert!(sent.ends_with(body), "{sent:?}");
        // The body follows the HTTP/2 frame header (length 5 + 21, end of stream 1) and the gRPC message prefix.
        let head = [0, 0, 26, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 21];
        assert!(
            sent.get(..sent.len() - body.len())
                .unwrap()
                .ends_with(&head)
        );
        assert!(request(200).ends_with(b"\x22\x03\x10\xc8\x01"));
    }

    /// Returns the configuration of the node with Raft ID 3.
    fn config(controller_port: u16, network_port: u16) -> ConsensusConfig {
        ConsensusConfig {
            network_port,
            controller_port,
            node_id: 2,
        }
    }

    /// A running script, which watches a log in a temporary folder.
    struct Running {
        folder: PathBuf,
        child: Child,
    }

    impl Running {
        fn start(name: &str, log: &str, port: u16, controller_port: u16) -> Self {
            let folder = std::env::temp_dir().join(format!("wake-{}-{name}", std::process::id()));
            std::fs::create_dir_all(&folder).unwrap();
            let path = folder.join("raft.log");
            std::fs::write(&path, log).unwrap();
            let text = script(path.to_str().unwrap(), port, &config(controller_port, 1));
            let text = text.replace("PAUSE='15'", "PAUSE='0.1'");
            let child = Command::new("bash").args(["-c", &text]).spawn().unwrap();
            Self { folder, child }
        }
    }

    impl Drop for Running {
        fn drop(&mut self) {
            let _ = self.child.kill();
            let _ = self.child.wait();
            let _ = std::fs::remove_dir_all(&self.folder);
        }
    }

    fn listener() -> (TcpListener, u16) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, port)
    }

    #[test]
    fn the_script_wakes_a_raft_while_the_log_ends_with_the_start() {
        // The order of the last log lines is nondeterministic.
        for (name, start) in [
            (
                "a",
                "INFO start raft\nINFO start grpc server!\nINFO register network msg handler success!\n",
            ),
            (
                "b",
                "INFO register network msg handler success!\nINFO start raft\nINFO start grpc server!\n",
            ),
            (
                "c",
                "INFO start raft\nDEBG connect to controller failed: `error`\nDEBG Retrying to connect controller\n",
            ),
        ] {
            let (listener, port) = listener();
            // Port 1 refuses connections, which simulates a controller that has not started.
            let running = Running::start(name, start, port, 1);
            let (mut socket, _) = listener.accept().unwrap();
            // Once Raft has logged the message, the script must not send another.
            let heard = format!("{start}WARN raft step failed\n");
            std::fs::write(running.folder.join("raft.log"), heard).unwrap();
            let mut sent = Vec::new();
            socket.read_to_end(&mut sent).unwrap();
            assert_eq!(sent, request(3), "{start}");
            listener.set_nonblocking(true).unwrap();
            std::thread::sleep(Duration::from_secs(1));
            assert!(listener.accept().is_err(), "{start}");
        }
    }

    /// Runs one iteration of the script's loop, and changes the controller's log while the script sleeps. Returns the script's actions.
    fn one_round(name: &str, raft_log: &str, before: &str, after: &str) -> String {
        let folder = std::env::temp_dir().join(format!("wake-{}-{name}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("raft.log"), raft_log).unwrap();
        std::fs::write(folder.join("controller-service.log"), before).unwrap();
        let stubs = r#"sleep() { printf %s "$AFTER" >controller-service.log; ((rounds++ == 0)); }
            touch() { echo "touch $*"; }"#;
        let text = format!("{stubs}\n{}", script("./raft.log", 1, &config(1, 1)));
        let supervisor = Command::new("bash")
            .args(["-c", r#"trap 'echo restart' USR1; bash -c "$0"; :"#, &text])
            .env("AFTER", after)
            .current_dir(&folder)
            .output();
        std::fs::remove_dir_all(folder).unwrap();
        String::from_utf8(supervisor.unwrap().stdout).unwrap()
    }

    #[test]
    fn a_controller_that_skips_a_block_is_restarted() {
        let skip = "WARN controller::chain - finalized block has synced\n";
        let start = "INFO controller - grpc port of this service: 50004\n";
        for (before, after, expected) in [
            (start.to_owned(), [start, skip].concat(), "restart\n"),
            (start.repeat(3), skip.to_owned(), "restart\n"),
            (String::new(), [skip, start].concat(), ""),
            (skip.to_owned(), skip.to_owned(), ""),
        ] {
            assert_eq!(one_round("skip", "", &before, &after), expected, "{after}");
        }
    }

    #[test]
    fn a_repeated_proposal_is_sent_again() {
        let line = |hash: u8| {
            format!(
                "INFO propose, hash: {:016x}{hash:064x}f625, tag: peer_1\n",
                78
            )
        };
        let round = |hashes: [u8; 3]| one_round("resend", &hashes.map(line).concat(), "", "");
        assert_eq!(round([1, 2, 2]), format!("touch -c proposals/{:064x}\n", 2));
        assert_eq!(round([1, 1, 2]), "");
    }

    /// Runs three iterations of the script's loop, and returns the messages that the script broadcasts. The text in `during` is written to
    /// Raft's log while the script sleeps for the first time.
    fn broadcasts(before: &str, during: &str) -> Vec<RaftMessage> {
        let folder = std::env::temp_dir().join(format!("wake-{}-announce", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("raft.log"), before).unwrap();
        let (network, port) = listener();
        let stubs = r#"sleep() { printf %s "$DURING" >>raft.log; DURING=; ((rounds++ < 3)); }
            timeout() { :; }"#;
        let text = format!("{stubs}\n{}", script("./raft.log", 1, &config(1, port)));
        let output = Command::new("bash")
            .args(["-c", r#"trap 'echo restart' USR1; bash -c "$0"; :"#, &text])
            .env("DURING", during)
            .current_dir(&folder)
            .output();
        std::fs::remove_dir_all(folder).unwrap();
        assert_eq!(output.unwrap().stdout, b"");

        network.set_nonblocking(true).unwrap();
        let path = "/network.NetworkService/Broadcast";
        let decode = |mut socket: TcpStream| {
            let mut sent = Vec::new();
            socket.read_to_end(&mut sent).unwrap();
            let body = sent.get(call(path, &[]).len()..).unwrap();
            assert_eq!(sent, call(path, body));
            let body = NetworkMsg::decode(body).unwrap();
            assert_eq!(body.module, "consensus");
            RaftMessage::decode(body.msg.as_slice()).unwrap()
        };
        let sockets = network.incoming().map_while(Result::ok);
        sockets.map(decode).collect()
    }

    #[test]
    fn a_candidate_announces_its_session_to_each_voter_without_a_restart() {
        let election = |voters: &str| {
            format!(
                "INFO broadcasting vote request, to: [{voters}], log_index: 9, log_term: 4, term: 5, \
                 type: MsgRequestVote, raft_id: 3, tag: peer_3\n"
            )
        };
        let follower = "INFO became follower at term 5, term: 5, raft_id: 3, tag: peer_3\n";
        for (before, during, receivers) in [
            (String::new(), election("2, 1").repeat(2), &[1, 2][..]),
            (
                String::new(),
                "WARN raft step failed: `StepLocalMsg`, tag: peer_3\n".to_owned(),
                &[1],
            ),
            // Spread the voters over several log lines, because Raft logs at most seven voters per line.
            (String::new(), election("1") + &election("200"), &[1, 200]),
            (String::new(), election("2001000000"), &[2_001_000_000]),
            // Broadcast after an election even if the node has since become a follower. The other candidate may be cut off from the cluster
            // together with this node.
            (String::new(), election("1") + follower, &[1]),
            (election("1"), follower.to_owned(), &[]),
        ] {
            let expected = receivers.iter().map(|&to| RaftMessage { to, from: 3 });
            let expected: Vec<_> = expected.collect();
            assert_eq!(broadcasts(&before, &during), expected, "{during}");
        }
    }

    /// Raft misses its configuration if the controller sends it while Raft is waiting for a leader. Without the script, Raft would keep the
    /// default block interval of 6 seconds, and would use that interval if it became the leader.
    #[test]
    fn a_raft_that_woke_is_given_the_interval_of_its_controller() {
        for (name, interval) in [("three", &[3_u8][..]), ("minutes", &[0xac, 2])] {
            let ((consensus, port), (controller, controller_port)) = (listener(), listener());
            let _running = Running::start(name, "INFO commiting proposal\n", port, controller_port);
            // Encode a `SystemConfig`: version, chain ID, admin, interval and one validator.
            let mut config: Vec<u8> = vec![8, 1, 0x12, 32];
            config.extend([7; 32]);
            config.extend([0x1a, 20]);
            config.extend([0x20; 20]);
            config.push(0x20);
            config.extend(interval);
            config.extend([0x2a, 1, 5]);
            let (mut asked, _) = controller.accept().unwrap();
            asked.write_all(b"frames before it").unwrap();
            asked.write_all(&config).unwrap();
            let mut question = Vec::new();
            asked.read_to_end(&mut question).unwrap();
            assert_eq!(
                question,
                call("/controller.RPCService/GetSystemConfig", &[])
            );
            let (mut told, _) = consensus.accept().unwrap();
            let mut configuration = Vec::new();
            told.read_to_end(&mut configuration).unwrap();
            let mut message = vec![8];
            message.extend(interval);
            let expected = call("/consensus.ConsensusService/Reconfigure", &message);
            assert_eq!(configuration, expected);
        }
    }
}
