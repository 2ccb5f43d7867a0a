//! The controller's readiness and liveness probes. They detect two problems that the controller's built-in health check misses.
//!
//! First, a controller reports itself healthy while it is still fetching old blocks. Drains, disruption budgets and the client Service must
//! not treat such a node as ready.
//!
//! Second, a controller may deadlock if it discovers a peer right after startup. It still reports itself healthy, and keeps up with the
//! other nodes until it must propose or fetch a block. Then it needs a restart.

use cita_cloud_service::grpc_call::{call, printable};
use cita_cloud_service::v6::container::PATIENCE;

/// The file name of the probe script.
pub const FILE: &str = "probe.sh";

const SCRIPT: &str = pod_script::include!("probe.sh");

/// Returns the probe script for a controller that listens on `port`.
///
/// The `waits` flag decides when a node without peers, such as the chain's only node, becomes ready. If the flag is true, the node is ready
/// after its first new block. If the flag is false, the node is ready immediately.
pub fn script(port: u16, waits: bool) -> String {
    let request = printable(&request());
    format!(
        "PORT={port}\nWAITS={waits}\nPATIENCE={PATIENCE}\nGET_NODE_STATUS='{request}'\n{SCRIPT}"
    )
}

fn request() -> Vec<u8> {
    call("/controller.RPCService/GetNodeStatus", &[])
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::process::Command;

    use prost::Message;

    use super::*;

    #[derive(Message)]
    struct NodeStatus {
        #[prost(bytes = "vec", tag = "2")]
        version: Vec<u8>,
        #[prost(message, optional, tag = "3")]
        self_status: Option<PeerStatus>,
        #[prost(message, repeated, tag = "5")]
        peers_status: Vec<PeerStatus>,
        #[prost(uint64, tag = "7")]
        init_block_number: u64,
    }

    #[derive(Message)]
    struct PeerStatus {
        #[prost(uint64, tag = "1")]
        height: u64,
        #[prost(bytes = "vec", tag = "2")]
        address: Vec<u8>,
        #[prost(bytes = "vec", tag = "3")]
        node_net_info: Vec<u8>,
    }

    /// Encodes a `NodeStatus`. A peer without a height has not reported its status.
    fn status(began: u64, own: u64, peers: &[Option<u64>]) -> Vec<u8> {
        let node = |height: Option<u64>| PeerStatus {
            height: height.unwrap_or(0),
            address: height.map_or_else(Vec::new, |_| vec![0x2a; 20]),
            node_net_info: vec![0x08; 200],
        };
        let status = NodeStatus {
            version: b"6.7.3".to_vec(),
            self_status: Some(node(Some(own))),
            peers_status: peers.iter().copied().map(node).collect(),
            init_block_number: began,
        };
        status.encode_to_vec()
    }

    /// Encodes the HTTP/2 frames of a response: settings, headers, several data frames, and trailers.
    fn answer(message: &[u8]) -> Vec<u8> {
        let frame = |kind: u8, flags: u8, payload: &[u8]| {
            let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
            [&length[1..], &[kind, flags, 0, 0, 0, 1], payload].concat()
        };
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        let mut all = [frame(4, 1, &[]), frame(1, 4, &[0x88])].concat();
        for piece in [&[0][..], &length, message].concat().chunks(300) {
            all.extend(frame(0, 0, piece));
        }
        [all, frame(1, 5, &[0x88])].concat()
    }

    /// Runs a probe against a server that sends `answer` and keeps the connection open. Returns the probe's error, or `None` if it
    /// passes.
    fn probe(what: &str, is_healthy: bool, waits: bool, answer: Vec<u8>) -> Option<String> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let text = script(listener.local_addr().unwrap().port(), waits);
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            // Like the real controller, accept only a request that arrives in a single read.
            let mut piece = [0; 4096];
            let length = stream.read(&mut piece).unwrap();
            assert_eq!(piece[..length], request());
            stream.write_all(&answer).unwrap();
            stream.read(&mut piece).ok()
        });
        let text = text.replace(&format!("PATIENCE={PATIENCE}"), "PATIENCE=2");
        // Run the probe with an unusable `PATH`, so that it can run only `grpc-health-probe` and `dd`. The probe must not start other
        // programs, because they could leave zombie processes.
        let programs =
            format!("grpc-health-probe() {{ {is_healthy}; }}\ndd() {{ command -p dd \"$@\"; }}");
        let text = format!("{programs}\nPATH=/nonexistent\n{text}");
        let ran = Command::new("bash")
            .args(["-c", &text, FILE, what])
            .env("LC_ALL", "C.UTF-8")
            .output()
            .unwrap();
        (!ran.status.success()).then(|| String::from_utf8(ran.stderr).unwrap())
    }

    /// Returns the reason why a node with this status is not ready, if any.
    fn complaint(is_healthy: bool, status: &[u8]) -> Option<String> {
        probe("ready", is_healthy, true, answer(status))
    }

    #[test]
    fn a_controller_is_alive_as_long_as_it_answers_whatever_it_says() {
        let behind = answer(&status(0, 0, &[Some(100)]));
        assert_eq!(probe("alive", false, true, behind.clone()), None);
        let only_settings = behind[..9].to_vec();
        assert_eq!(
            probe("alive", true, true, only_settings).unwrap(),
            "the controller does not answer\n"
        );
    }

    #[test]
    fn a_node_is_ready_when_it_is_level_with_most_others() {
        let of = |own, peers: &[Option<u64>]| complaint(true, &status(100, own, peers));
        assert_eq!(of(70_000, &[Some(70_002), Some(70_002), None]), None);
        assert_eq!(
            of(70_000, &[Some(70_003), Some(70_003), Some(3), None]).unwrap(),
            "the node is at block 70000, and most others are ahead\n"
        );
        assert_eq!(of(100, &[Some(100), Some(1 << 40)]), None, "one lies");
    }

    #[test]
    fn every_byte_value_is_read_in_any_locale() {
        let mut message = NodeStatus {
            version: (0..=255).collect(),
            ..NodeStatus::default()
        }
        .encode_to_vec();
        message.extend(status(0, 0x3fff, &[Some(0x4a5c)]));
        assert_eq!(
            complaint(true, &message).unwrap(),
            "the node is at block 16383, and most others are ahead\n"
        );
    }

    #[test]
    fn a_node_that_has_just_started_must_hear_of_another_or_get_a_block() {
        let alone = complaint(true, &status(100, 100, &[None, None])).unwrap();
        assert!(alone.contains("neither heard"), "{alone}");
        assert_eq!(
            probe("ready", true, false, answer(&status(100, 100, &[]))),
            None
        );
        assert_eq!(complaint(true, &status(100, 101, &[])), None);
        assert_eq!(complaint(true, &status(0, 0, &[Some(0)])), None);
    }

    #[test]
    fn a_controller_that_is_not_healthy_or_tells_nothing_is_not_ready() {
        assert!(complaint(false, &status(0, 5, &[])).is_some());
        assert!(complaint(true, &[]).unwrap().contains("does not tell"));
    }
}
