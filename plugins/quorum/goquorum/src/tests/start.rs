//! Runs the start script with `sh` in temporary directories, with a fake client that records its arguments.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

const SCRIPT: &str = include_str!("../start.sh");

/// A node's directories and a fake `geth`. Its `init` fails while the file `broken` exists. Like the real client, it fails every
/// command while the privacy manager's socket is missing.
struct Node {
    folder: tempfile::TempDir,
}

impl Node {
    fn new() -> Self {
        let node = Self {
            folder: tempfile::tempdir().unwrap(),
        };
        fs::create_dir_all(node.at("dd")).unwrap();
        fs::create_dir_all(node.at("bin")).unwrap();
        fs::write(node.at("genesis.json"), "{}").unwrap();
        fs::write(node.at("nodes.json"), "[]").unwrap();
        fs::write(node.at("start.sh"), SCRIPT).unwrap();
        let geth = format!(
            "echo \"$*\" >>{0}/told\n[ \"${{PRIVATE_CONFIG:-ignore}}\" = ignore ] || [ -S \"$PRIVATE_CONFIG\" ] || exit 1\n\
             case \"$*\" in *init*) [ ! -e {0}/broken ] ;; esac\n",
            node.folder.path().display()
        );
        pod_shell::stub(node.at("bin/geth"), &geth);
        node
    }

    fn at(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn start(&self, more: &[(&str, &str)]) -> Output {
        let mut command = pod_shell::file(self.at("start.sh"));
        command
            .current_dir(&self.folder)
            .args(["--datadir", "dd"])
            .env_clear()
            .env("PATH", pod_shell::path_with(self.at("bin")))
            .env("QUORUM_DATA_DIR", self.at("dd"))
            .env("GENESIS_HASH", "0xaa")
            .env("PRIVATE_CONFIG", "ignore")
            .env("CHAIN_GENESIS", self.at("genesis.json"))
            .env("CHAIN_NODES", self.at("nodes.json"))
            .env("CHAIN_FOUNDERS", self.at("founders.json"));
        for (name, value) in more {
            command.env(name, value);
        }
        command.output().unwrap()
    }

    fn told(&self) -> Vec<String> {
        let text = fs::read_to_string(self.at("told")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn inits(&self) -> usize {
        self.told()
            .iter()
            .filter(|line| line.contains(" init "))
            .count()
    }
}

fn target(path: &Path) -> PathBuf {
    fs::read_link(path).unwrap()
}

#[test]
fn the_chain_is_made_once_and_the_lists_are_linked() {
    let node = Node::new();
    for _ in 0..2 {
        assert!(node.start(&[]).status.success());
    }
    assert_eq!(node.inits(), 1);
    assert_eq!(node.told().last().unwrap(), "--datadir dd");
    assert_eq!(
        fs::read_to_string(node.at("dd/chain-genesis")).unwrap(),
        "0xaa\n"
    );
    for list in ["dd/permissioned-nodes.json", "dd/geth/static-nodes.json"] {
        assert_eq!(target(&node.at(list)), node.at("nodes.json"), "{list}");
    }
}

#[test]
fn finality_flags_apply_with_a_node_outside_the_namespace() {
    let node = Node::new();
    for (host, flags) in [
        ("demo-node1", ""),
        ("demo-node0.beta", "-a -b "),
        ("192.0.2.1", "-a -b "),
        ("[2001:db8::1]", "-a -b "),
    ] {
        fs::write(
            node.at("nodes.json"),
            format!(r#"["enode://aa@{host}:30303?discport=0"]"#),
        )
        .unwrap();
        assert!(node.start(&[("FINALITY_FLAGS", "-a -b")]).status.success());
        assert_eq!(*node.told().last().unwrap(), format!("{flags}--datadir dd"));
    }
}

#[test]
fn an_init_that_fails_leaves_no_marker_and_is_begun_again() {
    let node = Node::new();
    fs::write(node.at("broken"), "").unwrap();
    let failed = node.start(&[]);
    assert!(!failed.status.success());
    assert!(String::from_utf8_lossy(&failed.stderr).contains("geth init refuses"));
    assert!(!node.at("dd/chain-genesis").exists());
    assert_eq!(node.told().len(), 1, "the client itself was not started");
    // Simulate a run that was interrupted while writing.
    fs::write(node.at("dd/chain-genesis"), "").unwrap();
    fs::write(node.at("dd/chain-genesis.new"), "0x").unwrap();
    fs::remove_file(node.at("broken")).unwrap();
    assert!(node.start(&[]).status.success());
    assert_eq!(node.inits(), 2);
}

#[test]
fn a_folder_of_another_chain_is_refused() {
    let node = Node::new();
    assert!(node.start(&[]).status.success());
    let refused = node.start(&[("GENESIS_HASH", "0xbb")]);
    assert!(!refused.status.success());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("holds the chain 0xaa"));
    assert_eq!(node.inits(), 1);
}

#[test]
fn a_node_without_a_number_does_not_start() {
    let node = Node::new();
    let refused = node.start(&[("CHAIN_JOIN", "pending")]);
    assert!(!refused.status.success());
    assert!(node.told().is_empty());
}

#[test]
fn another_number_is_another_membership() {
    let node = Node::new();
    fs::create_dir_all(node.at("dd/raft-wal")).unwrap();
    assert!(node.start(&[("CHAIN_MEMBER", "4")]).status.success());
    assert!(node.at("dd/raft-wal.before-4").exists() && !node.at("dd/raft-wal").exists());
    fs::create_dir_all(node.at("dd/raft-wal")).unwrap();
    assert!(node.start(&[("CHAIN_MEMBER", "4")]).status.success());
    assert!(
        node.at("dd/raft-wal").exists(),
        "the same membership goes on"
    );
    assert!(node.start(&[("CHAIN_MEMBER", "5")]).status.success());
    assert!(node.at("dd/raft-wal.before-5").exists());
}

#[test]
fn founders_of_raft_have_a_list_of_their_own() {
    let node = Node::new();
    fs::write(node.at("founders.json"), "[]").unwrap();
    assert!(node.start(&[]).status.success());
    assert_eq!(
        target(&node.at("dd/geth/static-nodes.json")),
        node.at("founders.json")
    );
    assert_eq!(
        target(&node.at("dd/permissioned-nodes.json")),
        node.at("nodes.json")
    );
}

#[test]
fn the_client_waits_for_the_privacy_manager() {
    let node = Node::new();
    let socket = node.at("tm.ipc");
    let text = socket.display().to_string();
    let linked = node.at("dd/geth/static-nodes.json");
    let opened = std::thread::spawn(move || {
        // The script links the node lists just before it waits for the socket.
        for _ in 0..600 {
            if linked.is_symlink() {
                break;
            }
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        std::thread::sleep(std::time::Duration::from_millis(1500));
        std::os::unix::net::UnixListener::bind(socket).unwrap()
    });
    let started = node.start(&[("PRIVATE_CONFIG", text.as_str())]);
    drop(opened.join().unwrap());
    assert!(started.status.success(), "{started:?}");
    assert!(String::from_utf8_lossy(&started.stderr).contains("waiting for the privacy manager"));
    assert_eq!(
        node.inits(),
        1,
        "the chain is made before the socket is there"
    );
}

#[test]
fn a_dropped_transaction_is_removed_from_the_journal() {
    let node = Node::new();
    let (journal, request) = (
        node.at("dd/geth/transactions.rlp"),
        node.at("dd/drop-transaction"),
    );
    fs::create_dir(node.at("dd/geth")).unwrap();
    fs::write(&journal, b"\xc2\0\n\xc1\x01\xc2\0\n\xc1\x02").unwrap();
    fs::write(&request, "c2000a\n").unwrap();
    assert!(node.start(&[]).status.success());
    assert_eq!(fs::read(journal).unwrap(), b"\xc1\x01\xc1\x02");
    assert!(!request.exists());
}

#[test]
fn a_node_waits_a_limited_time_for_the_earlier_nodes_of_its_namespace() {
    let node = Node::new();
    let list = [
        "aa@demo-a",
        "bb@other.example",
        "cc@demo-c",
        "dd@demo-d",
        "ee@demo-e",
    ];
    let list = list.map(|entry| format!("\"enode://{entry}:30303?discport=0\",\n"));
    fs::write(node.at("nodes.json"), list.concat()).unwrap();
    // Fake the commands that the script calls. Only the node demo-a answers, and the fake clock advances by 7 s for each request.
    let fakes = r#"timeout() { shift; "$@"; }
        wget() { echo "$4" >>told; [ "$4" = http://demo-a:8545/ ]; }
        date() { echo $((7 * $(wc -l <told))); }"#;
    fs::write(node.at("start.sh"), format!("{fakes}\n{SCRIPT}")).unwrap();
    let (first, silent) = ("http://demo-a:8545/", "http://demo-c:8545/");
    assert!(node.start(&[("THIS_ENODE", "dd")]).status.success());
    assert_eq!(node.told()[1..], [first, silent, silent, "--datadir dd"]);
    assert!(node.start(&[("THIS_ENODE", "cc")]).status.success());
    assert_eq!(node.told()[5..], [first, "--datadir dd"]);
}
