//! Compares the channel configuration linter with real nodes. The nodes must reject, or crash on, every configuration that the linter
//! reports as refused, and must accept all others.
//!
//! Needs Fabric's programs, see [`fabric_loopback::VARIABLE`].

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use crate::network::channel::{Network, Ordering};
use crate::network::faults::{BFT_FAULTS, FAULTS, Fault};
use crate::network::organization::{entropy, now};
use fabric_channel::block::{block_data_hash, open_config_block};
use fabric_channel::genesis::{MetadataFormat, Seed, block_of};
use fabric_channel::lint::{Diagnostic, Severity, Target, lint_block};
use fabric_channel::model::{Channel, Release};
use fabric_channel::tree::channel_group;
use fabric_loopback::Programs;
use fabric_proto::Message;
use fabric_proto::common::Block;
use fabric_proto::configuration::ConfigGroup;
use fabric_transaction::proposal::system;

/// The cases in which the linter and the nodes disagree, each with the reason why the difference is acceptable.
const KNOWN_DIFFERENCES: &[(&str, &str)] = &[
    ("four slots", "nobody makes so many"),
    // The orderer accepts these BFT configurations, because it validates only its own settings when it joins a channel.
    ("bft: no consenters", "it would only follow"),
    ("bft: no mapping", "it would only follow"),
    (
        "bft: a consenter of another organisation",
        "it is another one",
    ),
    ("bft: one certificate twice", "it finds itself by the first"),
    (
        "bft: a certificate of another authority",
        "it would only follow",
    ),
    (
        "bft: capability of 2.0",
        "it is looked at with the first change",
    ),
];

/// How an orderer and a peer react to a config block.
#[derive(Debug, PartialEq, Eq)]
enum NodeResult {
    /// Both nodes accepted the block.
    Taken,
    /// A node rejected the block. Holds the node's kind and error message.
    Refused(String),
    /// A node crashed. Holds the node's kind.
    Died(&'static str),
}

fn faulty_block(network: &Network, ordering: Ordering, id: &str, fault: &Fault) -> Option<Block> {
    let mut channel = network.channel(ordering, network.orderers.len());
    id.clone_into(&mut channel.id);
    if let Fault::Model(change) = fault {
        change(&mut channel);
    }
    let Channel { id, .. } = &channel;
    let mut group: ConfigGroup = channel_group(&channel).ok()?;
    if let Fault::Tree(change) = fault {
        change(&mut group);
    }
    let seed = Seed {
        nonce: entropy(24).try_into().unwrap(),
        timestamp: now(),
    };
    let mut block = block_of(id, group, &seed, MetadataFormat::V2);
    if let Fault::Block(change) = fault {
        change(&mut block);
        let hash = block_data_hash(block.data.as_ref().unwrap());
        block.header.as_mut().unwrap().data_hash = hash.to_vec();
    }
    Some(block)
}

/// Restarts a node without the data of its channels.
fn restart_without_data(network: &mut Network, name: &str) {
    let loopback = &mut network.wire.loopback;
    loopback.kill(name).unwrap();
    let data = loopback
        .node(name)
        .unwrap()
        .root()
        .join("var/hyperledger/production");
    fs::remove_dir_all(&data).unwrap();
    fs::create_dir_all(&data).unwrap();
    loopback.restart(name).unwrap();
}

/// Returns whether a node has crashed. Waits briefly first, because a node can crash just after it responds.
fn has_died(network: &mut Network, name: &str) -> bool {
    sleep(Duration::from_millis(100));
    !network.wire.loopback.is_running(name).unwrap()
}

fn submit_to_nodes(network: &mut Network, block: &Block) -> NodeResult {
    let (orderer, peer) = (network.orderer(0).to_owned(), network.peer(0).to_owned());
    let bytes = block.encode_to_vec();
    let join = network.wire.try_join(&orderer, &bytes);
    if has_died(network, &orderer) {
        restart_without_data(network, &orderer);
        return NodeResult::Died("orderer");
    }
    match join {
        Err(error) => return NodeResult::Refused(format!("orderer: {error}")),
        Ok(Err(error)) => return NodeResult::Refused(format!("orderer: {error}")),
        Ok(Ok(channel)) => {
            network.wire.remove(&orderer, &channel.name).unwrap();
        }
    }
    let join = system::join_channel(&bytes);
    let answer = network.wire.try_ask(&peer, &join, network.admin_of(0));
    if has_died(network, &peer) {
        restart_without_data(network, &peer);
        return NodeResult::Died("peer");
    }
    match answer {
        Ok(_) => NodeResult::Taken,
        Err(error) => NodeResult::Refused(format!("peer: {error}")),
    }
}

fn highest_severity(findings: &[Diagnostic]) -> Option<Severity> {
    findings.iter().map(|one| one.severity).max()
}

#[test]
#[ignore = "needs the programs of Fabric 2.5 or 3.1: make test-real-programs"]
fn nodes_refuse_what_the_check_calls_refused() {
    let programs = Programs::from_env(&["2.", "3."]).unwrap();
    compare_lint_with_nodes(&programs, Ordering::Raft, 1, FAULTS);
}

#[test]
#[ignore = "needs the programs of Fabric 3.1: make test-real-programs"]
fn nodes_refuse_what_the_check_calls_refused_of_bft() {
    let programs = Programs::from_env(&["3."]).unwrap();
    compare_lint_with_nodes(&programs, Ordering::Bft, 4, BFT_FAULTS);
}

fn compare_lint_with_nodes(
    programs: &Programs,
    ordering: Ordering,
    orderers: usize,
    faults: &[(&str, Fault)],
) {
    let mut network = Network::start(programs, orderers, "none:0");
    let release = if network.release.starts_with("3.") {
        Release::V3_1
    } else {
        Release::V2_5
    };
    let mut wrong = Vec::new();
    for (number, (name, fault)) in faults.iter().enumerate() {
        let Some(block) = faulty_block(&network, ordering, &format!("case{number}"), fault) else {
            println!("{name}: cannot even be made");
            continue;
        };
        let target = Target::new(release).at(now());
        // Decode and lint the config block first. The test does not send a block to any node if the block cannot be decoded.
        let (severity, codes) = match open_config_block(block.clone()) {
            Ok(opened) => {
                let findings = lint_block(&opened, target);
                let highest_severity = highest_severity(&findings);
                let codes: Vec<_> = findings
                    .iter()
                    .filter(|one| Some(one.severity) == highest_severity)
                    .map(|one| one.code)
                    .collect();
                (highest_severity, codes.join(" "))
            }
            Err(error) => (Some(Severity::Refused), error.to_string()),
        };
        let said = submit_to_nodes(&mut network, &block);
        let line = format!("{name}: check {severity:?} ({codes}), nodes {said:?}");
        let line: String = line.chars().take(300).collect();
        // `Broken` means that the channel can never work. In that case, the nodes may either refuse or accept the block.
        let agree = match severity {
            Some(Severity::Refused) => said != NodeResult::Taken,
            Some(Severity::Broken) => true,
            _ => said == NodeResult::Taken,
        };
        println!("{} {line}", if agree { "  " } else { "!!" });
        let known = KNOWN_DIFFERENCES.iter().any(|(one, _)| one == name);
        if !agree && !known {
            wrong.push(line);
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
