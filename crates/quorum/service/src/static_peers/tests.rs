//! Tests the static peers script against a fake JSON-RPC server, which manages static peers like Besu.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

/// A fake `getent` command that looks up host names in the test's file `hosts`.
const GETENT: &str = r#"
if [ "$1" = ahostsv4 ]; then pattern='^[0-9.]*'; else pattern='^[0-9a-f:]*'; fi
grep "$pattern $2\$" "${0%/*}/hosts""#;

/// A wrapper for `wget` that removes the option `-T 20`. That option works in Alpine's `BusyBox`, but crashes Debian's `BusyBox`.
const WGET: &str = r#"wget() { [ "$1 $2" = '-q -T' ] && shift 3 && command wget -q "$@"; }"#;

fn url(key: char, host: &str) -> String {
    format!("enode://{}@{host}:30303", key.to_string().repeat(128))
}

struct Node {
    folder: tempfile::TempDir,
    listener: TcpListener,
    script: Option<Child>,
    dialed: BTreeSet<String>,
    connected: Vec<char>,
}

impl Node {
    fn start(hosts: &str, members: &[String]) -> Self {
        let mut node = Self {
            folder: tempfile::tempdir().unwrap(),
            listener: TcpListener::bind("127.0.0.1:0").unwrap(),
            script: None,
            dialed: BTreeSet::new(),
            connected: Vec::new(),
        };
        node.write("peers.sh", &format!("{WGET}\n{}", super::SCRIPT));
        pod_shell::stub(node.folder.path().join("getent"), GETENT);
        node.write("hosts", hosts);
        node.list(members);
        let listed = node.command().arg("list").output().unwrap().stdout;
        node.dialed = serde_json::from_slice(&listed).unwrap();
        node.write("static.json", str::from_utf8(&listed).unwrap());
        let script = node.command().args(["follow", "static.json"]).spawn();
        node.script = Some(script.unwrap());
        node
    }

    fn command(&self) -> Command {
        let port = self.listener.local_addr().unwrap().port();
        let mut command = pod_shell::file("peers.sh");
        command
            .current_dir(self.folder.path())
            .env("PATH", pod_shell::path_with(&self.folder))
            .env("CHAIN_NODES", "nodes.json")
            .env("CHAIN_RESOLVE", "true")
            .env("CHAIN_RPC_PORT", port.to_string())
            .env("CHAIN_PAUSE", "0.01")
            .env("THIS_ENODE", "0".repeat(128))
            .stderr(Stdio::null());
        command
    }

    /// Replaces a file atomically, as the kubelet does.
    fn write(&self, name: &str, text: &str) {
        let new = self.folder.path().join("new");
        fs::write(&new, text).unwrap();
        fs::rename(new, self.folder.path().join(name)).unwrap();
    }

    fn list(&self, members: &[String]) {
        let all = [&[url('0', "self")], members].concat();
        self.write("nodes.json", &format!("{:#}", json!(all)));
    }

    /// Answers the script's JSON-RPC requests until the script has completed one full loop iteration with the current files.
    fn settle(&mut self) -> Vec<String> {
        let mut rounds = 0;
        while rounds < 3 {
            let (stream, _) = self.listener.accept().unwrap();
            rounds += usize::from(self.answer(&stream) == "admin_peers");
        }
        self.dialed.iter().cloned().collect()
    }

    fn answer(&mut self, mut stream: &TcpStream) -> String {
        let mut reader = BufReader::new(stream);
        let headers = (&mut reader).lines().map(Result::unwrap);
        let headers: Vec<String> = headers.take_while(|line| !line.is_empty()).collect();
        let mut lengths = headers.iter();
        let length = lengths.find_map(|line| line.strip_prefix("Content-Length: "));
        let mut body = vec![0; length.unwrap().parse().unwrap()];
        reader.read_exact(&mut body).unwrap();
        let call: Value = serde_json::from_slice(&body).unwrap();
        let (method, peer) = (call["method"].as_str().unwrap(), call["params"][0].as_str());
        let result = match (method, peer) {
            ("admin_addPeer", Some(peer)) => json!(self.dialed.insert(peer.to_owned())),
            ("admin_removePeer", Some(peer)) => {
                self.connected.retain(|key| !peer[8..].starts_with(*key));
                json!(self.dialed.remove(peer))
            }
            _ => {
                let entry = |key: &char| json!({"enode": url(*key, "192.0.2.99")});
                self.connected.iter().map(entry).collect()
            }
        };
        write!(
            stream,
            "HTTP/1.0 200 OK\r\n\r\n{:#}",
            json!({"result": result})
        )
        .unwrap();
        method.to_owned()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(script) = &mut self.script {
            script.kill().unwrap();
            script.wait().unwrap();
        }
    }
}

#[test]
fn a_name_that_resolves_late_or_changes_is_dialed_at_its_current_address() {
    let members = [url('a', "late"), url('b', "six"), url('c', "[fd00::c]")];
    let others = [url('b', "[fd00::6]"), url('c', "[fd00::c]")];
    let mut node = Node::start("fd00::6 six\n", &members);
    assert_eq!(Vec::from_iter(node.dialed.clone()), others);
    let placeholder = format!("enode://{}@127.0.0.1:9", "a".repeat(128));
    for (hosts, expected) in [
        ("", placeholder),
        ("10.0.0.1 late\n", url('a', "10.0.0.1")),
        ("10.0.0.2 late\n", url('a', "10.0.0.2")),
        // During a DNS outage, the script keeps the last known addresses.
        ("", url('a', "10.0.0.2")),
    ] {
        node.write("hosts", hosts);
        assert_eq!(node.settle(), [&[expected][..], &others].concat());
    }
}

#[test]
fn members_are_added_moved_and_dropped_without_ending_other_connections() {
    let hosts = "10.0.0.1 one\n10.0.0.2 two\n10.0.0.3 three\n";
    let mut node = Node::start(hosts, &[url('a', "one"), url('b', "two")]);
    // Simulate two inbound connections. Peer `c` connected before it was added to the peer list. Peer `f` is not a member of the chain.
    node.connected = vec!['a', 'b', 'c', 'f'];
    node.list(&[url('a', "two"), url('c', "three")]);
    assert_eq!(node.settle(), [url('a', "10.0.0.1"), url('c', "10.0.0.3")]);
    assert_eq!(node.connected, ['a', 'c', 'f']);

    node.connected.clear();
    assert_eq!(node.settle(), [url('a', "10.0.0.2"), url('c', "10.0.0.3")]);
}
