//! Tests for the plugin. Its genesis file must match the file that Besu writes for the same node keys. Pods must wait until the host names
//! of their peers resolve.

use chain_plugin_sdk::{Binding, Content, Delivery, Rendered, Source, TestHost};
use quorum_formats::extra_data::bft::{Bft, Dialect};
use quorum_formats::node_key::NodeKey;
use quorum_service::facts::{ClientVotes, ConsensusFacts, GenesisFields, Identity};
use quorum_service::{fixture, member};
use serde_json::{Value, from_str, json};

use super::*;
use crate::options::Options;

mod existing;
mod forks;
mod from_goquorum;
mod scripts;

const IMAGE: (&str, &str) = (CONTAINER, "hyperledger/besu:26.8.0");

/// The keys that `besu operator generate-blockchain-config` (Besu 25.8.0) generated, in the order of the extra data.
const KEYS: [&str; 4] = [
    "52b56fcdfdffbbabe89b400ceaf9a1a3ef25c8e8d4928a0a88c7ccd4f4a9ca4b",
    "b2f527679920f09d681920ea82a7de823a80f77f3ab02563bb98609117e30c77",
    "fb35dd165f3f1c383d9e1605ad80e0b4bc5733e0848eebb0397eac4821c9c35f",
    "5bac064d685033195b84d80b043f1452e782ef4e527d8b11685bbcb0a8dd1212",
];

/// The extra data that the same command generated.
const EXTRA_DATA: &str = "0xf87aa00000000000000000000000000000000000000000000000000000000000000000f85494ce2d96dfd1061f2e4ecee4c6a73e3d73027cb94394e738acce80b65af838eec65fec481f9ee1471933948d52a001e54136098c1531077af6886678a90c3994f625de53f96e1189a5bf30a237a0b13956994cf4c080c0";

/// The hash of block 0 that the running network reported (`eth_getBlockByNumber`).
const HASH: &str = "0x8e94792293dd64292a7d88031d3feb12fc28f0702b249aacc4f4cf52479ebc29";

/// The example in Besu's documentation of IBFT 2 (private-networks/how-to/configure/consensus/ibft).
const IBFT2_VALIDATOR: &str = "0xc2ab482b506de561668e07f04547232a72897daf";
const IBFT2_EXTRA_DATA: &str = "0xf83ea00000000000000000000000000000000000000000000000000000000000000000d594c2ab482b506de561668e07f04547232a72897daf808400000000c0";

pub(crate) fn consensus(kind: &str) -> ConsensusFacts {
    let address = |key: &&str| NodeKey::parse(key).unwrap().address();
    let members: Vec<_> = KEYS.iter().map(address).collect();
    let dialect = if kind == "qbft" {
        Dialect::Qbft
    } else {
        Dialect::Ibft2
    };
    let mix_hash = quorum_formats::genesis::ISTANBUL_MIX_HASH;
    let genesis: GenesisFields = member::genesis_fields(
        1,
        &mix_hash,
        &Bft::genesis(dialect, members.clone()).encode(),
    );
    ConsensusFacts {
        kind: kind.to_owned(),
        quorum: None,
        block_period_ms: 2000,
        empty_block_period_ms: None,
        request_timeout_ms: Some(4000),
        epoch_length: Some(30_000),
        proposer_policy: None,
        qbft_from_block: None,
        identity: Identity::Node,
        members: members.iter().map(ToString::to_string).collect(),
        numbers: std::collections::BTreeMap::new(),
        genesis,
    }
}

fn host(facts: &ConsensusFacts, nodes: u32) -> TestHost {
    let chain = json!({"chainId": 1337, "networkId": 1337, "genesisHash": HASH});
    let host = fixture::host(nodes)
        .fact(CHAIN, CONSENSUS, &json!(facts))
        .fact(CHAIN, CLIENT, &chain);
    (0..nodes).fold(host, |host, index| {
        let node = json!({"kind": facts.kind, "founder": true});
        host.fact(&format!("node/node{index}"), CONSENSUS, &node)
    })
}

fn configured(facts: &ConsensusFacts, options: &Value) -> Result<(Value, Value), Diagnostics> {
    let host = host(facts, 4);
    let call = TestHost::call(CHAIN, CLIENT, options, &[IMAGE]);
    let session = Besu::open(fixture::topology(4, 0)).unwrap();
    let made = session.configure(&host.at(&call))?;
    let genesis = from_str(std::str::from_utf8(&made.files[0].bytes).unwrap()).unwrap();
    Ok((genesis, from_str(&made.facts).unwrap()))
}

#[test]
fn vector_the_network_that_besu_wrote_has_the_same_extra_data_and_hash() {
    let options = json!({"chainId": 1337, "gasLimit": 0x0047_b760, "fork": "berlin"});
    let (genesis, facts) = configured(&consensus("qbft"), &options).unwrap();
    assert_eq!(genesis["extraData"], EXTRA_DATA);
    assert_eq!(facts["genesisHash"], HASH);
    let written = json!({
        "chainId": 1337, "berlinBlock": 0,
        "qbft": {"blockperiodseconds": 2, "epochlength": 30000, "requesttimeoutseconds": 4},
    });
    assert_eq!(genesis["config"], written);
    assert_eq!(genesis["timestamp"], "0x58ee40ba");
}

#[test]
fn vector_extra_data_of_ibft2() {
    let validator = IBFT2_VALIDATOR.parse().unwrap();
    let extra = Bft::genesis(Dialect::Ibft2, vec![validator]).encode();
    let mut facts = consensus("ibft2");
    facts.genesis = member::genesis_fields(1, &[0; 32], &extra);
    let (genesis, said) = configured(&facts, &json!({})).unwrap();
    assert_eq!(genesis["extraData"], IBFT2_EXTRA_DATA);
    assert_eq!(genesis["config"]["ibft2"]["blockperiodseconds"], 2);
    let votes: ClientVotes = serde_json::from_value(said).unwrap();
    assert_eq!(votes.votes.unwrap().propose, "ibft_proposeValidatorVote");
}

#[test]
fn later_rules_begin_with_block_1_and_leave_the_hash_as_it_is() {
    let options = json!({"chainId": 1337, "gasLimit": 0x0047_b760, "fork": "shanghai"});
    let (genesis, facts) = configured(&consensus("qbft"), &options).unwrap();
    let config = &genesis["config"];
    assert_eq!(
        (&config["londonBlock"], &config["zeroBaseFee"]),
        (&json!(1), &json!(true))
    );
    assert_eq!(config["shanghaiTime"], 0x58ee_40bb);
    assert_eq!(facts["genesisHash"], HASH);
}

#[test]
fn a_genesis_file_that_is_there_is_taken_as_it_is_or_refused_with_the_reason() {
    let options = json!({"chainId": 1337, "gasLimit": 0x0047_b760, "fork": "berlin"});
    let (genesis, _) = configured(&consensus("qbft"), &options).unwrap();
    let taken = |file: &Value, kind: &str| {
        configured(&consensus(kind), &json!({"genesis": file.to_string()}))
    };
    let (same, facts) = taken(&genesis, "qbft").unwrap();
    assert_eq!(
        (same, &facts["genesisHash"]),
        (genesis.clone(), &json!(HASH))
    );
    assert_eq!(facts["chainId"], 1337);
    let fault = taken(&genesis, "ibft2").unwrap_err().remove(0);
    assert_eq!(
        fault.message,
        "the genesis file uses qbft, but the chain is set to ibft2"
    );
    let mut strangers = genesis;
    strangers["extraData"] = json!(EXTRA_DATA.replace("ce2d96", "000000"));
    let fault = taken(&strangers, "qbft").unwrap_err().remove(0);
    assert!(
        fault.message.contains("does not list 0x"),
        "{}",
        fault.message
    );
}

#[test]
fn a_genesis_file_of_goquorum_with_transitions_is_refused_and_one_of_besu_is_taken() {
    let (mut file, _) = configured(&consensus("qbft"), &json!({"chainId": 1337})).unwrap();
    let mut taken = |transitions: Value| {
        file["config"]["transitions"] = transitions;
        configured(&consensus("qbft"), &json!({"genesis": file.to_string()}))
    };
    let fault = taken(json!([{"block": 0, "contractsizelimit": 32}])).unwrap_err();
    assert!(
        fault[0].message.contains("in GoQuorum format"),
        "{}",
        fault[0].message
    );
    assert!(taken(json!({"qbft": []})).is_ok());
}

#[test]
fn the_period_of_empty_blocks_is_read_by_releases_before_and_after_its_new_name() {
    let mut facts = consensus("qbft");
    facts.empty_block_period_ms = Some(60_000);
    let of = |image: &str| {
        let host = host(&facts, 4);
        let call = TestHost::call(CHAIN, CLIENT, &json!({}), &[(CONTAINER, image)]);
        let session = Besu::open(fixture::topology(4, 0)).unwrap();
        let made = session.configure(&host.at(&call)).unwrap();
        let file: Value = from_str(std::str::from_utf8(&made.files[0].bytes).unwrap()).unwrap();
        let qbft = &file["config"]["qbft"];
        ["emptyblockperiodseconds", "xemptyblockperiodseconds"].map(|key| qbft[key].as_u64())
    };
    assert_eq!(of("hyperledger/besu:25.8.0"), [Some(60), Some(60)]);
    assert_eq!(of(IMAGE.1), [Some(60), None]);
}

#[test]
fn a_node_has_one_key_and_says_what_it_works_with() {
    let host = TestHost::new();
    let options = json!({"nodeKey": format!("0x{}\n", KEYS[0])});
    let call = TestHost::call("node/node0", CLIENT, &options, &[IMAGE]);
    let session = Besu::open(fixture::topology(2, 0)).unwrap();
    let born = session.provision(&host.at(&call)).unwrap();
    let facts: Value = from_str(&born.facts).unwrap();
    let address = facts["nodeAddress"].as_str().unwrap().to_lowercase();
    assert_eq!(address, "0xce2d96dfd1061f2e4ecee4c6a73e3d73027cb943");
    assert!(facts.get("accountAddress").is_none());
    assert!(
        facts["enode"]
            .as_str()
            .unwrap()
            .ends_with("@demo-node0:30303?discport=0")
    );
    assert_eq!(facts["consensus"], json!(["qbft", "ibft2"]));
    let public: Vec<_> = born.keep.into_iter().filter(|item| !item.secret).collect();
    let host = TestHost::new().kept("node/node0", CLIENT, &public);
    let again = session.provision(&host.at(&call)).unwrap();
    assert_eq!((again.keep.len(), again.facts), (0, born.facts));
}

#[test]
fn a_privacy_manager_is_refused_with_what_takes_its_place() {
    let mut topology = fixture::topology(1, 0);
    let services = json!([{"role": PRIVACY, "instance": PRIVACY, "plugin": "tessera"}]);
    topology.extra = json!({"services": services}).to_string();
    let host = TestHost::new();
    let call = TestHost::call("node/node0", CLIENT, &json!({}), &[IMAGE]);
    let session = Besu::open(topology).unwrap();
    let fault = session.provision(&host.at(&call)).unwrap_err().remove(0);
    assert!(
        fault
            .message
            .contains("removed private transactions in release 25.6"),
        "{}",
        fault.message
    );
    assert!(fault.hint.unwrap().contains("Paladin"));
}

/// Renders one subject, whose ID is the parameter `of`. The parameter `founders` is the number of initial validators. Returns the rendered
/// output and its first container.
fn pod(nodes: u32, late: u32, founders: usize, of: &str, options: &Value) -> (Rendered, Value) {
    let mut facts = consensus("qbft");
    facts.members.truncate(founders);
    let host = host(&facts, nodes);
    let call = TestHost::call(of, CLIENT, options, &[IMAGE]);
    let session = Besu::open(fixture::topology(nodes, late)).unwrap();
    let rendered = session.render(&host.at(&call)).unwrap();
    let containers = rendered.fragments.iter().find_map(|fragment| {
        let body: Value = from_str(&fragment.body).unwrap();
        body["spec"]["containers"].get(0).cloned()
    });
    (rendered, containers.unwrap_or_default())
}

#[test]
fn a_node_is_ready_with_a_peer_and_one_that_founded_alone_without() {
    let ready = |nodes, late, founders, of: &str| {
        let (_, container) = pod(nodes, late, founders, of, &json!({}));
        let path = container["readinessProbe"]["httpGet"]["path"].clone();
        path.as_str().unwrap().to_owned()
    };
    assert_eq!(ready(4, 0, 4, "node/node0"), "/readiness?minPeers=1");
    assert_eq!(ready(1, 0, 1, "node/node0"), "/readiness?minPeers=0");
    // Adding a node does not change the existing node's probe.
    assert_eq!(ready(2, 1, 1, "node/node0"), "/readiness?minPeers=0");
    assert_eq!(ready(2, 1, 1, "node/node1"), "/readiness?minPeers=1");
}

#[test]
fn nodes_that_reach_each_other_from_outside_do_not_wait_for_each_other() {
    let peers = |change: fn(&mut Topology)| {
        let mut topology = fixture::topology(2, 0);
        change(&mut topology);
        let nodes = Nodes::new(topology);
        node::min_peers(&nodes, nodes.subject("node/node0").unwrap())
    };
    assert_eq!(peers(|_| {}), 1);
    assert_eq!(peers(|all| all.subjects[2].cluster = "b".to_owned()), 0);
    assert_eq!(peers(|all| all.subjects[2].foreign = true), 0);
    let outside = |all: &mut Topology| {
        all.extra = json!({"options": {"peersOutside": true}}).to_string();
    };
    assert_eq!(peers(outside), 0);
}

#[test]
fn replaced_node_keys_are_banned() {
    let host = host(&consensus("qbft"), 4).state(CHAIN, &json!({"bannedNodes": ["aa", "bb"]}));
    let call = TestHost::call("node/node0", CLIENT, &json!({}), &[IMAGE]);
    let rendered = Besu::open(fixture::topology(4, 0))
        .unwrap()
        .render(&host.at(&call))
        .unwrap();
    assert!(
        rendered
            .fragments
            .iter()
            .any(|fragment| fragment.body.contains("--banned-node-ids=aa,bb"))
    );
}

#[test]
fn options_become_arguments() {
    let (rendered, container) = pod(4, 0, 4, "node/node0", &json!({}));
    let args = container["args"].to_string();
    for expected in [
        "--sync-min-peers=1",
        "--rpc-max-logs-range=0",
        "--min-gas-price=0",
        "--tx-pool-enable-save-restore=true",
        "--data-storage-format=FOREST",
        "--rpc-http-api=ETH,NET,WEB3,ADMIN,DEBUG,TXPOOL,QBFT",
        "--discovery-enabled=false",
        "--rpc-ws-enabled=true",
    ] {
        assert!(args.contains(expected), "{expected}: {args}");
    }
    assert!(container["env"].to_string().contains("limits.memory"));
    assert!(!args.contains("graphql") && !args.contains("metrics") && !args.contains("Xdns"));
    let secrets = |binding: &&Binding| matches!(&binding.source, Source::File(file) if file.name == keys::NODE_KEY);
    assert_eq!(rendered.bindings.iter().filter(secrets).count(), 1);

    let account = "0xce2d96dfd1061f2e4ecee4c6a73e3d73027cb943";
    let bootnode = format!("enode://{}@192.0.2.1:30303", fixture::key(0).id());
    let options = json!({
        "allowedAccounts": [account], "graphql": true, "metrics": true, "storageFormat": "bonsai",
        "bootnodes": [bootnode], "profile": "none", "extraArgs": ["--max-peers=40"],
    });
    let (_, container) = pod(4, 0, 4, "node/node0", &options);
    let args = container["args"].to_string();
    for expected in [
        "--permissions-accounts-config-file=/var/lib/besu/permissions.toml",
        "--graphql-http-enabled=true",
        "--metrics-enabled=true",
        &format!("--bootnodes={bootnode}"),
        "--p2p-host=$(POD_IP)",
        "--discovery-enabled=true",
        "--data-storage-format=BONSAI",
        "--max-peers=40",
    ] {
        assert!(args.contains(expected), "{expected}: {args}");
    }
    assert!(!args.contains("--profile"));
    let (chain, _) = pod(4, 0, 4, CHAIN, &options);
    let names: Vec<&str> = chain.files.iter().map(|file| file.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "nodes.json",
            "start.sh",
            "heap.sh",
            "proxies",
            "peers.sh",
            "permissions.toml"
        ]
    );
}

#[test]
fn the_list_of_accounts_reaches_running_nodes() {
    let twice = [
        "0xCE2D96DFD1061F2E4ECEE4C6A73E3D73027CB943",
        "0xce2d96dfd1061f2e4ecee4c6a73e3d73027cb943",
    ];
    let options = json!({"allowedAccounts": twice});
    let (chain, _) = pod(4, 0, 4, CHAIN, &options);
    let list = chain
        .files
        .iter()
        .find(|file| file.name == "permissions.toml");
    let Content::Bytes(text) = &list.unwrap().content else {
        panic!("a text")
    };
    let text = std::str::from_utf8(text).unwrap();
    assert_eq!(text, format!("accounts-allowlist=[\"{}\"]\n", twice[1]));
    let (node, _) = pod(4, 0, 4, "node/node0", &options);
    let is_list = |binding: &&Binding| matches!(&binding.source, Source::File(file) if file.name == "permissions.toml");
    let binding = node.bindings.iter().find(is_list).unwrap();
    assert_eq!(binding.delivery, Delivery::Live);
    assert_eq!(binding.on_change, chain_plugin_sdk::Change::Wait);
}

#[test]
fn an_argument_of_the_user_takes_the_place_of_ours_but_adds_to_a_list() {
    let further = [
        "--sync-min-peers=2",
        "--min-gas-price=7",
        "--rpc-http-api=TRACE",
    ];
    let (_, container) = pod(4, 0, 4, "node/node0", &json!({"extraArgs": further}));
    let args = container["args"].as_array().unwrap().iter();
    let args: Vec<&str> = args.filter_map(Value::as_str).collect();
    let count = |name: &str| {
        args.iter()
            .filter(|argument| argument.starts_with(name))
            .count()
    };
    assert_eq!((count("--min-gas-price"), count("--rpc-http-api")), (1, 2));
    assert!(args.ends_with(&further));
}

#[test]
fn defaults_of_the_schema_are_those_of_the_options() {
    let schema = options::schema();
    let defaults: serde_json::Map<String, Value> = schema["properties"]
        .as_object()
        .unwrap()
        .iter()
        .filter_map(|(name, property)| Some((name.clone(), property.get("default")?.clone())))
        .collect();
    let read: Options = serde_json::from_value(Value::Object(defaults)).unwrap();
    assert_eq!(format!("{read:?}"), format!("{:?}", Options::default()));
}

#[test]
fn votes_ask_by_the_methods_of_besu() {
    use chain_plugin_sdk::{Act, Operate as _, Turn};
    for (kind, method) in [
        ("qbft", "qbft_getValidatorsByBlockNumber"),
        ("ibft2", "ibft_getValidatorsByBlockNumber"),
    ] {
        let facts = consensus(kind);
        let (_, chain) = configured(&facts, &json!({})).unwrap();
        let host = fixture::host(4)
            .fact(CHAIN, CONSENSUS, &json!(facts))
            .fact(CHAIN, CLIENT, &chain);
        let args = json!({"validator": "node3"});
        let what = fixture::request(CLIENT, "add-validator", CHAIN, &args);
        let mut run = RunningOperation::start(fixture::topology(4, 0), what, &host).unwrap();
        let Turn::Steps(steps) = run.next(Vec::new(), &host) else {
            panic!("it asks")
        };
        assert_eq!(steps.len(), 4);
        let Act::Http(http) = &steps[0].act else {
            panic!("over HTTP")
        };
        let asked: Value = serde_json::from_slice(&http.body).unwrap();
        assert!(
            asked
                .as_array()
                .unwrap()
                .iter()
                .any(|call| call["method"] == method)
        );
    }
}
