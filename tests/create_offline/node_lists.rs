//! Tests importing the node lists of partners who use a different deployment tool. The nodes can be imported as bootnodes or as parties.

use serde_json::json;

use super::*;

/// The public keys that belong to the test private keys with the values 1, 2 and 3.
const KEYS: [&str; 3] = [
    "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8",
    "c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee51ae168fea63dc339a3c58419466ceaeef7f632653266d0e1236431a950cfe52a",
    "f9308a019258c31049344f85f89d5229b531c845836f99b08601f113bce036f9388f7b0f632de8140fe337e62a37f3566500a99934c2231b6cb9fd7584b8e672",
];

fn url(node: usize) -> String {
    format!("enode://{}@node{node}.example:30303", KEYS[node])
}

/// Writes the genesis file of a network whose validator is node 0.
fn write_genesis(place: &Place, is_goquorum: bool, gas_limit: &str) {
    let mut genesis = json!({
        "config": {"chainId": 4711, "qbft": {"blockperiodseconds": 5}},
        "gasLimit": gas_limit, "difficulty": "0x1", "alloc": {},
        "extraData": format!("0xf83aa0{}d5947e5f4552091a69125d5dfcb7b8c2659029395bdfc080c0", "00".repeat(32)),
        "mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365",
    });
    if is_goquorum {
        genesis["config"]["isQuorum"] = json!(true);
    }
    place.write("genesis.json", &genesis.to_string());
}

/// Returns the URLs that the nodes of the chain in `out` dial.
fn dialed(place: &Place) -> Vec<String> {
    let files = files(&place.path().join("out"));
    let list = files.iter().find(|(name, _)| name.ends_with("nodes.json"));
    serde_json::from_slice(list.unwrap().1).unwrap()
}

/// Returns the numbers of the partners' nodes in [`dialed`].
fn partners(place: &Place) -> Vec<usize> {
    let urls = dialed(place).concat();
    (0..KEYS.len())
        .filter(|node| urls.contains(&url(*node)))
        .collect()
}

#[test]
fn bootnodes_are_read_from_a_file() {
    for stack in ["evm", "quorum"] {
        let place = Place::new();
        let with_prefix = url(1).replace("//", "//0x");
        place.write(
            "nodes.json",
            &format!("\u{feff}[\r\n\"{}\",\r\n\"{with_prefix}\"]", url(0)),
        );
        std::fs::create_dir(place.path().join("own")).unwrap();
        place.write(
            "own/chain.yaml",
            &format!("spec: {{stack: {stack}, nodes: 1}}"),
        );
        place.run("create x -f own/chain.yaml --client-bootnodes nodes.json --output-dir out");
        assert_eq!(partners(&place), [0, 1]);
        std::fs::remove_file(place.path().join("nodes.json")).unwrap();
        place.run("apply x --output-dir out");

        place.write("nodes.txt", &format!("{}\nsecret\n", url(2)));
        let apply = "apply x --client-bootnodes nodes.txt --output-dir out";
        let error = place.refused(apply, 1);
        error.assert_contains("entry 2 of `nodes.txt` is not an enode URL");
        error.assert_lacks("secret");
        let local = url(2).replace("node2.example", "127.0.0.1");
        place.write("nodes.txt", &format!("{}\n{}\n{local}\n", url(1), url(2)));
        let messages = place.messages(apply);
        messages.assert_contains(&format!("removes {}", url(0)));
        messages.assert_contains("ignore 127.0.0.1:30303");
        assert_eq!(partners(&place), [1, 2]);
    }
}

#[test]
fn a_genesis_file_and_a_node_list_join_a_network() {
    for (is_goquorum, image) in [
        (false, "hyperledger/besu"),
        (true, "quorumengineering/quorum"),
    ] {
        let place = Place::new();
        write_genesis(&place, is_goquorum, "0x47b760");
        let list = json!([format!("{}?discport=0", url(0)), url(0), "enode://12@a:1"]);
        place.write(
            "static-nodes.json",
            &format!("\u{feff}{list:#}").replace('\n', "\r\n"),
        );
        let join = "join -f genesis.json -f static-nodes.json --output-dir out";
        let messages = place.messages(&format!("{join} --chain x --nodes 1"));
        messages.assert_contains("ignoring entry 3 of static-nodes.json");
        assert_eq!((partners(&place), dialed(&place).len()), (vec![0], 2));
        let before = files(&place.path().join("out"));
        String::from_utf8_lossy(&before["x.yaml"]).assert_contains(image);
        place.run(join);
        assert_eq!(files(&place.path().join("out"))["x.yaml"], before["x.yaml"]);

        write_genesis(&place, is_goquorum, "0x47b761");
        place.refused(join, 1).assert_contains("the same genesis");
    }
}

#[test]
fn a_second_partner_does_not_replace_the_first() {
    for stack in ["evm", "quorum"] {
        let place = Place::new();
        place.run(&format!(
            "create x --stack {stack} --nodes 1 --output-dir out"
        ));
        let own = dialed(&place).remove(0);
        place.write("one.txt", &url(0));
        place.write(
            "two.txt",
            &format!("# The whole network\n{own}\n{}\n{}\n", url(0), url(1)),
        );
        place.write("three.txt", &url(2));
        let join = |arguments: &str| format!("join {arguments} --output-dir out");
        place.run(&join("-f one.txt --party beta"));
        let error = place.refused(&join("-f three.txt --party beta"), 1);
        error.assert_contains("another party has already joined as `beta`");
        let error = place.refused(&join("-f one.txt"), 1);
        error.assert_contains("only nodes that this chain already has");
        let messages = place.messages(&join("-f two.txt --party gamma"));
        messages.assert_contains("already has: node/node0");
        place.run(&join("-f three.txt"));
        assert_eq!((partners(&place), dialed(&place).len()), (vec![0, 1, 2], 4));

        place.run(&join("--remove beta --chain x"));
        assert_eq!(partners(&place), [1, 2]);
        place.run(&join("-f two.txt --party gamma"));
        assert_eq!(partners(&place), [0, 1, 2]);
    }
}

#[test]
fn a_node_list_alone_is_not_a_chain() {
    let place = Place::new();
    place.write("nodes.json", &json!([url(0)]).to_string());
    let error = place.refused("create x -f nodes.json --output-dir out", 1);
    error.assert_contains("join -f nodes.json");
    let error = place.refused("join -f nodes.json --output-dir out", 1);
    error.assert_contains("--client-genesis FILE");
}
