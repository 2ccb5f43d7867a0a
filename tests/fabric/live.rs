//! End-to-end tests of Fabric operations, with a simulator behind the pods.

use std::collections::{BTreeMap, BTreeSet};

use chain_rehearsal::TextAssertions as _;
use fabric_rehearsal::ledger::Ledger;
use serde_json::Value;

use super::Operator;
use super::front::Front;
use super::pages;
use super::plane::plane;

/// The state of a channel, without the values that differ between networks.
#[derive(Debug, PartialEq, Eq)]
pub struct Picture {
    /// The nodes that have joined the channel.
    pub nodes: BTreeSet<String>,
    /// The channel's member organizations, by config group name. The value is true if the organization has an anchor peer.
    pub members: BTreeMap<String, bool>,
    /// The sequence number of the channel configuration.
    pub sequence: u64,
    /// The number of consenters.
    pub consenters: usize,
    /// The labels of the chaincode packages installed on each peer.
    pub installed: BTreeMap<String, Vec<String>>,
    /// The chaincode approvals and definitions.
    pub lifecycle: BTreeSet<String>,
    /// How many times each chaincode sequence was committed.
    pub raised: BTreeMap<(String, i64), u64>,
}

/// Returns the state of a channel. Also asserts that no request violated the simulator's rules.
pub fn picture(ledger: &Ledger, channel: &str) -> Picture {
    assert_eq!(ledger.audit.fault(), None);
    let chain = ledger.chain(channel).unwrap();
    let label = |id: &String| id.split(':').next().unwrap().to_owned();
    let here = |all: &BTreeMap<String, String>| all.contains_key(channel);
    let orderers = ledger
        .orderers
        .iter()
        .filter(|(_, orderer)| here(&orderer.channels));
    let peers = ledger.peers.iter().filter(|(_, peer)| here(&peer.channels));
    let consenters = chain.ordering.consenters.as_ref();
    let raised = ledger.audit.raised.iter();
    Picture {
        nodes: (orderers.map(|(id, _)| id.clone()))
            .chain(peers.clone().map(|(id, _)| id.clone()))
            .collect(),
        members: (chain.root().groups["Application"].groups.iter())
            .map(|(name, org)| (name.clone(), org.values.contains_key("AnchorPeers")))
            .collect(),
        sequence: chain.config.sequence,
        consenters: consenters.map_or(0, Vec::len),
        installed: peers
            .map(|(id, peer)| (id.clone(), peer.installed.keys().map(label).collect()))
            .collect(),
        lifecycle: (chain.state.keys())
            .filter(|(namespace, _)| namespace == "_lifecycle")
            .map(|(_, key)| key.clone())
            .collect(),
        raised: (raised.filter(|((of, ..), _)| of == channel))
            .map(|((_, name, sequence), times)| ((name.clone(), *sequence), *times))
            .collect(),
    }
}

fn words(all: &[&str]) -> BTreeSet<String> {
    all.iter().map(|word| (*word).to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_one_command_ends_with_a_chaincode_that_answers() {
    let front = Front::of(plane(), "live");
    let one = Operator::new(plane(), "fabriclive").await;
    let create = "create live --stack fabric --orgs lva,lvb --orderer-org lvo --peers 2 --orderers 3 \
        --channel mychannel --chaincode kv=example/kv:1 --wait";
    one.run(create);
    let (whole, blocks) = {
        let ledger = front.ledger();
        (picture(&ledger, "mychannel"), ledger.blocks())
    };
    let peers = [
        "peer/peer0.lva",
        "peer/peer0.lvb",
        "peer/peer1.lva",
        "peer/peer1.lvb",
    ];
    let mut nodes = words(&peers);
    nodes.extend((0..3).map(|index| format!("orderer/orderer{index}.lvo")));
    let label = vec!["kv_1.0".to_owned()];
    let expected = Picture {
        nodes,
        members: [("LvaMSP".to_owned(), true), ("LvbMSP".to_owned(), true)].into(),
        sequence: 0,
        consenters: 3,
        installed: peers.map(|peer| (peer.to_owned(), label.clone())).into(),
        lifecycle: words(&[
            "approval/LvaMSP/kv/1",
            "approval/LvbMSP/kv/1",
            "definition/kv",
        ]),
        raised: [(("kv".to_owned(), 1), 1)].into(),
    };
    assert_eq!(whole, expected);
    // A second run changes nothing.
    let said = one.run(create);
    let unchanged = said.lines().all(|line| line.ends_with(" unchanged"));
    assert!(unchanged, "{said}");
    one.run("run bring-up --chain live");
    {
        let ledger = front.ledger();
        assert_eq!(picture(&ledger, "mychannel"), whole);
        assert_eq!(ledger.blocks(), blocks);
    }
    calls_and_looks(&one, &front, blocks);
    changes(&one, &front);
}

/// Replaces the tutorial's sample application: checks the files that the application reads, and prints its settings.
const APPLICATION: &str = r#"
    grep -q 'PRIVATE KEY' "$KEY_DIRECTORY_PATH"/* && grep -q CERTIFICATE "$CERT_DIRECTORY_PATH"/* &&
    grep -q CERTIFICATE "$TLS_CERT_PATH" && echo "$MSP_ID $CHANNEL_NAME $CHAINCODE_NAME ${PEER_ENDPOINT%:*}"
"#;

/// Runs the tutorial's commands up to the cleanup.
#[tokio::test(flavor = "multi_thread")]
async fn the_tutorial_connects_an_application_and_deploys_an_edit() {
    let front = Front::of(plane(), "demo");
    let one = Operator::new(plane(), "firstminutes").await;
    let page = std::fs::read_to_string("docs/getting-started/fabric.md").unwrap();
    pages::provide_chaincode(one.home.path(), &page);
    let blocks = pages::blocks(&page);
    let commands = blocks.iter().flat_map(|block| pages::commands(block));
    let mut connections = Vec::new();
    for line in commands.take_while(|command| !command.starts_with("kubectl chain delete ")) {
        let mut words = pages::words(one.home.path(), &line);
        if let Some(separator) = words.iter().position(|word| word == "--") {
            words.truncate(separator + 1);
            words.extend(["sh", "-c", APPLICATION].map(str::to_owned));
        }
        if words[0] == "apply" {
            one.write_file("chaincode-go/main.go", "package main // edited\n");
        }
        let output = one.command("").args(&words).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        if words[0] == "connect" {
            connections.push(String::from_utf8(output.stdout).unwrap());
        }
    }
    assert_eq!(connections, ["Org1MSP mychannel basic 127.0.0.1\n"; 2]);
    let installed = picture(&front.ledger(), "mychannel").installed;
    let packages: Vec<_> = installed.values().map(Vec::len).collect();
    assert_eq!(packages, [2; 4], "{installed:?}");
}

/// Checks that an invocation is committed in one block, and that the reporting commands show that block.
fn calls_and_looks(one: &Operator, front: &Front, blocks: u64) {
    one.run(r#"run chaincode-invoke kv --chain live call=["put","a","100"]"#);
    let said = one.run(r#"run chaincode-query kv --chain live call=["get","a"]"#);
    assert_eq!(said.trim(), "100");
    let height = blocks + 1;
    assert_eq!(front.ledger().blocks(), height);
    let said = one.run("run channel-list --chain live");
    for node in ["orderer2.lvo", "peer1.lvb"] {
        let height = height.to_string();
        let row = ["mychannel", node, &height];
        let is_row = |line: &str| line.split_whitespace().take(3).eq(row);
        said.assert_starts_with("CHANNEL ");
        assert!(said.lines().any(is_row), "{said}");
    }
    one.run("run channel-fetch mychannel --chain live block=newest json=true");
    let newest = one.home.path().join(format!("mychannel-{blocks}.json"));
    let newest: Value = serde_json::from_slice(&std::fs::read(newest).unwrap()).unwrap();
    assert_eq!(newest["header"]["number"], blocks.to_string());
    let said = one.run("status live --probe");
    let row = |node: &str| {
        let found = said.lines().find(|line| line.starts_with(node));
        let words = found.unwrap_or_else(|| panic!("{said}")).split_whitespace();
        words.map(str::to_owned).collect::<Vec<_>>()
    };
    let at = format!("mychannel={height}");
    assert!(row("orderer0.lvo").contains(&at), "{said}");
    assert!(
        row("orderer0.lvo").contains(&"mychannel=leader".to_owned()),
        "{said}"
    );
    assert!(
        row("orderer1.lvo").contains(&"mychannel=consenter".to_owned()),
        "{said}"
    );
    assert!(row("peer1.lva").contains(&at), "{said}");
    assert!(
        row("peer1.lva").contains(&"mychannel=0".to_owned()),
        "{said}"
    );
}

/// Changes an anchor peer and a setting, and adds a channel and a chaincode version. Checks that each operation is idempotent.
fn changes(one: &Operator, front: &Front) {
    for (line, sequence) in [
        (
            "run anchor-set mychannel --chain live org=lva peers=peer1",
            1,
        ),
        (
            "run channel-update mychannel --chain live batchTimeout=1s",
            2,
        ),
    ] {
        for _ in 0..2 {
            one.run(line);
            let seen = picture(&front.ledger(), "mychannel");
            assert_eq!(seen.sequence, sequence, "{line}");
        }
    }
    one.run("run channel-create --chain live name=second orgs=lva");
    let second = picture(&front.ledger(), "second");
    assert_eq!(second.nodes.len(), 5, "{second:?}");
    assert_eq!(second.members, [("LvaMSP".to_owned(), true)].into());
    one.run("run chaincode-upgrade kv --chain live version=2.0");
    for _ in 0..2 {
        one.run("run chaincode-deploy kv --chain live");
        let seen = picture(&front.ledger(), "mychannel");
        let (one, two) = (("kv".to_owned(), 1), ("kv".to_owned(), 2));
        assert_eq!(seen.raised, [(one, 1), (two, 1)].into());
    }
    let said = one.run(r#"run chaincode-query kv --chain live call=["get","a"]"#);
    assert_eq!(said.trim(), "100");
}
