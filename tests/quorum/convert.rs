//! Tests creating a chain from a qubernetes file, and exchanging node lists in that format with parties that still use qubernetes.

use super::Operator;
use super::plane::plane;
use crate::support::launcher;
use chain_rehearsal::TextAssertions as _;

const FILE: &str = "\
genesis:
  consensus: istanbul
  Quorum_Version: 21.10.2
  Tm_Version: 21.10.2
  Chain_Id: 1235
k8s:
  service:
    type: NodePort
nodes:
- Node_UserIdent: quorum-node1
  Key_Dir: key1
  quorum:
    quorum: {consensus: istanbul, Quorum_Version: 21.10.2}
    tm: {Name: tessera, Tm_Version: 21.10.2}
    geth: {verbosity: 4}
- Node_UserIdent: quorum-node2
  Key_Dir: key2
  quorum:
    quorum: {consensus: istanbul, Quorum_Version: 21.10.2}
    tm: {Name: tessera, Tm_Version: 21.10.2}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_qubernetes_is_a_chain_and_external_nodes_are_a_party() {
    let (one, two) = (
        Operator::new(plane(), "qube").await,
        Operator::new(plane(), "peer").await,
    );
    one.write_file("qubernetes.yaml", FILE);
    let (code, chain, said) = one.output("convert qubernetes.yaml");
    assert_eq!(code, Some(0), "{said}");
    chain.assert_contains("stack: quorum");
    chain.assert_contains("quorum-node2");
    assert!(said.contains("geth"), "the misplaced key is told: {said}");

    one.run("create net -f qubernetes.yaml");
    let sets = one.of_chain("apps", "StatefulSet").await;
    assert_eq!(
        sets.keys().collect::<Vec<_>>(),
        ["net-quorum-node1", "net-quorum-node2"]
    );
    let genesis: serde_json::Value = serde_json::from_str(&one.file("genesis.json").await).unwrap();
    assert_eq!(genesis["config"]["chainId"], 1235);
    // Expect 12 accounts in the genesis file: one for each of the two nodes, and ten funded accounts.
    assert_eq!(genesis["alloc"].as_object().unwrap().len(), 12);
    // Applying the same file again changes nothing.
    let again = one.run("apply net -f qubernetes.yaml");
    again.assert_lines_end_with(" unchanged");

    let external = one.run("export net -o qubernetes --host net.example");
    external.assert_starts_with("external_nodes:");
    two.run("create peer --stack quorum --consensus istanbul --privacy tessera --nodes 2");
    let before = two.file("genesis.json").await;
    two.write_file("external_nodes.yaml", &external);
    two.run("join -f external_nodes.yaml --chain peer --party net");
    let list = two.file("permissioned-nodes.json").await;
    assert_eq!(list.matches("@net.example:").count(), 2, "{list}");
    let privacy = two.file("tessera-config.json").await;
    assert_eq!(privacy.matches("//net.example:").count(), 2, "{privacy}");
    assert_eq!(two.file("genesis.json").await, before);
}

/// Key folders in the qubernetes layout, filled with the published demo keys. `account` is the name of the account's key file.
struct Keys {
    home: tempfile::TempDir,
    vectors: serde_json::Value,
}

impl Keys {
    fn new(file: &str, folders: &[&str], account: &str) -> Self {
        let vectors = include_str!("../fixtures/quorum/vectors.json");
        let keys = Self {
            home: tempfile::tempdir().unwrap(),
            vectors: serde_json::from_str(vectors).unwrap(),
        };
        std::fs::write(keys.home.path().join("qubernetes.yaml"), file).unwrap();
        for (index, folder) in folders.iter().enumerate() {
            keys.folder(index, folder, account);
        }
        keys
    }

    fn text(&self, pointer: &str) -> &str {
        self.vectors.pointer(pointer).unwrap().as_str().unwrap()
    }

    fn folder(&self, index: usize, folder: &str, name: &str) {
        let folder = self.home.path().join(folder);
        std::fs::create_dir_all(&folder).unwrap();
        let write = |name: &str, text: String| std::fs::write(folder.join(name), text).unwrap();
        let key = self.text(&format!("/nodekeys/{index}/nodekey_hex"));
        write("nodekey", format!("{key}\n"));
        let account = self
            .vectors
            .pointer(&format!("/keystore_v3/cases/{index}/keystore"));
        write(name, account.unwrap().to_string());
        let key = self.text(&format!("/tessera_keys/cases/{index}/private_b64"));
        let key = serde_json::json!({"data": {"bytes": key}, "type": "unlocked"});
        write("tm.key", key.to_string());
        write("password.txt", String::new());
    }

    /// Renders the chain. Returns the objects as JSON, and stderr.
    fn create(&self, file: &str) -> (String, String) {
        let output = self.command(&format!("create net -f {file} --dry-run=client -o json"));
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{said}");
        (String::from_utf8(output.stdout).unwrap(), said)
    }

    fn command(&self, line: &str) -> std::process::Output {
        launcher::command(self.home.path())
            .args(line.split(' '))
            .current_dir(self.home.path())
            .output()
            .unwrap()
    }

    /// Returns one flag for each of the first two nodes. A flag is true if the node uses the enode and the account from its key folder.
    fn kept(&self, made: &str) -> Vec<bool> {
        let enodes = self.vectors["enode_urls_qubernetes"]["computed"].as_array();
        let urls = enodes.unwrap().iter().take(2).enumerate();
        let kept = urls.map(|(index, url)| {
            let id = url.as_str().unwrap().split('@').next().unwrap();
            let account = self.text(&format!("/keystore_v3/cases/{index}/address"));
            let account = account.trim_start_matches("0x");
            let both = [made.contains(id), made.to_lowercase().contains(account)];
            assert_eq!(both[0], both[1], "a node is one with its account");
            both[0]
        });
        kept.collect()
    }
}

fn plain() -> String {
    FILE.replacen("    geth: {verbosity: 4}\n", "", 1)
}

fn naming(place: &str) -> String {
    plain().replacen(
        "k8s:",
        &format!("config: {{Key_Dir_Base: {place}}}\nk8s:"),
        1,
    )
}

#[test]
fn slow_folders_of_keys_that_are_there_are_kept() {
    let usual = ["out/config/key1", "out/config/key2"];
    let older = "UTC--2020-03-09T14-22-05.118200417Z--22ba3986629768ed98eee8dcfc044ab719c07ba8";
    for (file, folders, account) in [
        (plain(), usual, "acctkeyfile.json"),
        (naming("out/config/"), usual, "acctkeyfile.json"),
        (naming("./7nodes"), ["7nodes/key1", "7nodes/key2"], older),
    ] {
        let keys = Keys::new(&file, &folders, account);
        let (made, said) = keys.create("qubernetes.yaml");
        said.assert_contains("have an empty password");
        assert_eq!(keys.kept(&made), [true, true], "{account}");
        let chain = keys.command("convert qubernetes.yaml").stdout;
        let key = std::fs::read_to_string(keys.home.path().join(folders[0]).join("nodekey"));
        String::from_utf8_lossy(&chain).assert_lacks(key.unwrap().trim());
        std::fs::write(keys.home.path().join("chain.yaml"), chain).unwrap();
        assert_eq!(keys.kept(&keys.create("chain.yaml").0), [true, true]);
    }
}

#[test]
fn nodes_without_a_folder_of_keys_are_new_and_told() {
    for (file, said) in [
        (plain(), "no keys found in out/config"),
        (naming("made/later"), "no keys found in made/later"),
    ] {
        let (made, told) = Keys::new(&file, &[], "").create("qubernetes.yaml");
        assert!(made.contains("net-quorum-node2"));
        told.assert_contains(said);
    }
    let keys = Keys::new(&plain(), &["out/config/key1"], "acctkeyfile.json");
    let (made, said) = keys.create("qubernetes.yaml");
    assert_eq!(keys.kept(&made), [true, false]);
    said.assert_contains("quorum-node2 gets new keys: none found in out/config/key2");
}

/// Key folders that appear after the chain was created do not change its identities.
#[test]
fn keys_that_come_later_change_nobody() {
    let keys = Keys::new(&plain(), &[], "");
    let again = || {
        let output = keys.command("create net -f qubernetes.yaml --output-dir made");
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{said}");
        std::fs::read_to_string(keys.home.path().join("made/net.yaml")).unwrap()
    };
    let before = again();
    keys.folder(0, "out/config/key1", "acctkeyfile.json");
    keys.folder(1, "out/config/key2", "acctkeyfile.json");
    assert_eq!(again(), before);
}
