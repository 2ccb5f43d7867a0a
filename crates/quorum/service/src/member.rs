//! Shared code for the plugins of the `consensus` role: the descriptor and the initial members.

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use chain_plugin_sdk::{
    Blob, CallContext, Configured, Diagnostic, Diagnostics, Provisioned, Subject, warning,
};
use quorum_formats::address::Address;
use serde_json::Value;

use crate::bootnodes::joins_network;
use crate::container::need;
use crate::facts::{
    self, ClientFacts, ClientSupport, ConsensusFacts, ConsensusNode, GenesisFields, Identity,
};
use crate::fault::{refuse, refuse_with};
use crate::nodes::is_initial_validator;
use crate::{CHAIN, CLIENT, CONSENSUS, Nodes, RELEASE, STACK};

/// The factor that converts options (seconds) to facts (milliseconds).
pub const MILLIS_PER_SECOND: u64 = 1000;

/// Builds the descriptor of a consensus plugin. It has no container, because the client runs the consensus.
pub fn descriptor(name: &str, summary: &str, options: Value) -> Descriptor {
    Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: CONSENSUS.to_owned(),
        series: vec![RELEASE.to_owned()],
        options,
        on: [
            (Phase::Provision, vec!["node".to_owned()]),
            (Phase::Configure, vec![CHAIN.to_owned()]),
        ]
        .into(),
        needs: vec![need(
            Phase::Configure,
            CLIENT,
            Phase::Provision,
            "node",
            false,
        )],
        ..Descriptor::default()
    }
}

/// Returns the consensus facts of one node: the protocol name, and whether the node is an initial validator. For protocols that identify
/// validators by address.
pub fn provisioned(
    nodes: &Nodes,
    at: &CallContext<'_>,
    kind: &str,
) -> Result<Provisioned, Diagnostics> {
    let node = nodes.subject(&at.call.subject)?;
    Ok(facts::provisioned(&ConsensusNode {
        kind: kind.to_owned(),
        founder: nodes.is_founder(node) && is_initial_validator(node),
        member_number: None,
    }))
}

/// Fails if a node's client lists its supported consensus protocols and `kind` is not among them.
pub fn check_client(nodes: &Nodes, at: &CallContext<'_>, kind: &str) -> Result<(), Diagnostics> {
    for node in nodes.own() {
        let Some(known) = facts::known::<ClientSupport>(at.host, &node.id, CLIENT)
            .and_then(|client| client.consensus)
        else {
            continue;
        };
        if !known.iter().any(|supported| supported == kind) {
            let client = nodes
                .extra
                .service(CLIENT)
                .map(|service| service.plugin.as_str());
            let message = format!(
                "client {} supports {}, not {kind}",
                client.unwrap_or(&node.name),
                known.join(" and ")
            );
            let hint = format!(
                "use `--consensus {}`",
                known.first().map_or("PLUGIN", String::as_str)
            );
            return Err(refuse_with("consensus", "", message, hint));
        }
    }
    Ok(())
}

/// Returns the nodes that are validators in the genesis block, in order.
pub fn founders(nodes: &Nodes) -> Vec<&Subject> {
    nodes
        .founders()
        .filter(|node| is_initial_validator(node))
        .collect()
}

/// Returns the addresses of the initial validators. Fails if another party's node has no address, because the genesis block needs it.
pub fn addresses(
    nodes: &Nodes,
    at: &CallContext<'_>,
    identity: Identity,
) -> Result<Vec<Address>, Diagnostics> {
    let members = founders(nodes);
    if members.is_empty() && !joins_network(nodes, at.host) {
        return Err(refuse_with(
            "members",
            "",
            "every node has `validator: false`, so no node can produce blocks",
            "remove `validator: false` from at least one node; to join a running network, add `--client-genesis FILE --client-bootnodes ENODE`",
        ));
    }
    members
        .into_iter()
        .map(|node| {
            let facts: ClientFacts = at.fact(&node.id, CLIENT).map_err(|faults| {
                if node.foreign {
                    let message = format!("{} belongs to another party and has no address", node.id);
                    let hint = "ask that party for a complete bundle, which includes the address";
                    return refuse_with("members", "", message, hint);
                }
                faults
            })?;
            let text = match identity {
                Identity::Account if facts.account_address.is_none() && !node.foreign => {
                    let message = format!(
                        "{} has no account, but this consensus identifies members by account",
                        node.id
                    );
                    let hint = "the client has no accounts; use `--consensus qbft`, which identifies members by node key";
                    return Err(refuse_with("members", "", message, hint));
                }
                Identity::Account => facts.account_address.ok_or_else(|| {
                    let message = format!("{} belongs to another party and has no account address", node.id);
                    let hint = "files from other tools do not include it; ask that party for the output of: kubectl chain export -n NAMESPACE";
                    refuse_with("members", "", message, hint)
                })?,
                Identity::Node | Identity::Number => facts.node_address,
            };
            Address::checked(&text)
                .map_err(|fault| refuse("members", "", format!("{}: {fault}", node.id)))
        })
        .collect()
}

/// Formats the consensus fields of the genesis block as hex strings.
pub fn genesis_fields(difficulty: u64, mix_hash: &[u8; 32], extra_data: &[u8]) -> GenesisFields {
    GenesisFields {
        difficulty: format!("{difficulty:#x}"),
        mix_hash: to_hex(mix_hash),
        extra_data: to_hex(extra_data),
    }
}

fn to_hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .fold("0x".to_owned(), |text, byte| text + &format!("{byte:02x}"))
}

/// Wraps the chain's consensus facts and notes in the result of the configure phase.
pub fn configured(facts: &ConsensusFacts, notes: Vec<Diagnostic>) -> Configured {
    Configured {
        files: Vec::<Blob>::new(),
        facts: facts::text(facts),
        fingerprint: None,
        notes,
    }
}

/// Returns a warning if `count` validators are too few for a BFT consensus to tolerate one Byzantine fault.
pub fn fault_tolerance_warning(count: usize) -> Option<Diagnostic> {
    let message = match count {
        0 | 4.. => return None,
        3 => "3 validators tolerate one crash, but no Byzantine fault; use 4 to tolerate either"
            .to_owned(),
        1 => "the chain halts if its only validator is down; use 4 validators to tolerate one failure".to_owned(),
        _ => format!(
            "the chain halts if one of its {count} validators is down; use 4 validators to tolerate one failure"
        ),
    };
    Some(warning("few-validators", "/nodes", message))
}
