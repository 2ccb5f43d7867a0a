//! The consensus `raft`, for parties that trust each other. A leader produces blocks as long as a majority of the members runs.
//!
//! Members are identified by Raft ID. A founder's ID is its position in the initial node list. A node that is added later gets an ID
//! from the members before it starts (`join`), and the operation stores that ID. An ID changes only when the node is repaired.

mod goal;
mod leader_last;
mod members;
mod membership_change;
mod quorum;
mod records;
mod rejoin;
mod rotation;

use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Host, Plugin, Provisioned, Topology, export_plugin,
};
use quorum_formats::extra_data::RAFT;
use quorum_formats::genesis::RAFT_MIX_HASH;
use quorum_service::container::{need, port};
use quorum_service::facts::{self, ClientFacts, ConsensusFacts, ConsensusNode, Identity};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::nodes::is_initial_validator;
use quorum_service::quorum::hook as hook_of_members;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, RAFT_ENDPOINT, RAFT_PORT, member};
use serde::Deserialize;
use serde_json::{Value, json};

pub use crate::membership_change::MembershipChange;
pub use crate::quorum::RunningOperation;
use crate::records::{StoredRaftId, is_founding_member};
use chain_plugin_sdk::descriptor::Changes;

/// The name of the plugin, and the consensus kind in its facts.
pub const KIND: &str = "raft";

/// The smallest number of members that tolerates the loss of one.
const MIN_FAULT_TOLERANT: usize = 3;

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// milliseconds between blocks while transactions are pending
    #[default = 50]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-chain-fixed" = true))]
    block_time: u64,
    /// allow a chain with fewer than 3 members, which halts if one member is down
    #[schemars(extend("x-chain-fixed" = true))]
    fragile: bool,
}

/// A session of the `raft` plugin.
#[derive(Debug)]
pub struct Raft {
    nodes: Nodes,
}

/// Adds the option `allowQuorumLoss` to an operation that may leave too few members.
fn with_quorum_option(mut operation: Operation) -> Operation {
    if let Some(Value::Object(properties)) = operation.args.get_mut("properties") {
        let allow = json!({
            "type": "boolean", "default": false,
            "description": "proceed even if the chain loses quorum and halts",
        });
        properties.insert("allowQuorumLoss".to_owned(), allow);
    }
    operation
}

fn operations() -> Vec<Operation> {
    let hook = |name: &str, summary: &str, hook: &str| Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        kind: "node".to_owned(),
        hook: hook.to_owned(),
        ..Operation::default()
    };
    let member = |name: &str, summary: &str| {
        Operation {
            name: name.to_owned(),
            summary: summary.to_owned(),
            args: json!({
                "type": "object", "additionalProperties": false, "required": ["member"],
                "properties": {"member": {
                    "type": "string", "description": "node name or Raft ID",
                }},
            }),
            ..Operation::default()
        }
        .changing(Changes::Network)
    };
    vec![
        hook(
            "join",
            "request a Raft ID before a node is added",
            "before-add",
        ),
        hook(
            "leave",
            "remove a node from the Raft cluster before it is deleted",
            "before-remove",
        ),
        hook(
            leader_last::NAME,
            "show the Raft role of a node; the leader is restarted last",
            "before-restart",
        ),
        rejoin::operation(), quorum_service::rotation::goquorum_operation(rotation::NAME),
        member("raft-promote", "promote a learner to a voting member"),
        member("raft-add", "request a Raft ID for another party's node"),
        Operation {
            name: "raft-number".to_owned(),
            summary: "start a node with the Raft ID that another party assigned to it".to_owned(),
            args: json!({
                "type": "object", "additionalProperties": false, "required": ["member", "number"],
                "properties": {
                    "member": {"type": "string", "description": "name of one of your nodes"},
                    "number": {"type": "integer", "minimum": 1, "maximum": 65535, "description": "Raft ID that `raft-add` printed for the other party"},
                },
            }),
            ..Operation::default()
        }.changing(Changes::Spec), with_quorum_option(member(
            "raft-remove",
            "remove a Raft member; its Raft ID is never reused",
        )),
        hook_of_members(quorum::NAME, "list the voting members and the quorum size"),
    ]
}

impl Plugin for Raft {
    fn descriptor() -> Descriptor {
        let mut descriptor = Descriptor {
            ports: vec![port(RAFT_ENDPOINT, RAFT_PORT, "peers", "consensus")],
            operations: operations(),
            permissions: vec![format!("exec:{}", quorum_service::rotation::GOQUORUM)],
            ..member::descriptor(
                KIND,
                "consensus: Raft, for parties that trust each other; requires a majority of the members",
                schema::of::<Options>(),
            )
        };
        descriptor.needs.extend([
            need(Phase::Operate, CLIENT, Phase::Provision, "node", false),
            need(Phase::Operate, CLIENT, Phase::Configure, CHAIN, false),
        ]);
        descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let node = self.nodes.subject(&at.call.subject)?;
        if !is_initial_validator(node) {
            let path = "/options/validator";
            let message = format!(
                "{} cannot be a non-validator: with Raft, every node is a member",
                node.name
            );
            return Err(refuse("members", path, message));
        }
        Ok(facts::provisioned(&ConsensusNode {
            kind: KIND.to_owned(),
            founder: is_founding_member(&self.nodes, at.host, node),
            member_number: StoredRaftId::of(at.host, &node.id).map(|stored| stored.number),
        }))
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let options: Options = at.options()?;
        member::check_client(&self.nodes, at, KIND)?;
        let count = member::founders(&self.nodes).len();
        if count < MIN_FAULT_TOLERANT && !options.fragile {
            let message = format!(
                "Raft requires {MIN_FAULT_TOLERANT} nodes to tolerate one failure, but the chain has {count}"
            );
            let hint =
                "use `--nodes 3`, or add `--consensus-fragile` to accept that the chain can halt";
            return Err(refuse_with("few-members", "/fragile", message, hint));
        }
        let mut notes = Vec::new();
        if count.is_multiple_of(2) {
            let message = format!(
                "{count} members tolerate no more failures than {}",
                count.saturating_sub(1)
            );
            notes.push(chain_plugin_sdk::warning("even-members", "/nodes", message));
        }
        let facts = ConsensusFacts {
            kind: KIND.to_owned(),
            quorum: None,
            block_period_ms: options.block_time,
            empty_block_period_ms: None,
            request_timeout_ms: None,
            epoch_length: None,
            proposer_policy: None,
            qbft_from_block: None,
            identity: Identity::Number,
            members: Vec::new(),
            // GoQuorum assigns Raft IDs to the initial members by their position in the node list, starting at 1.
            numbers: self
                .nodes
                .founders()
                .map(|node| at.fact::<ClientFacts>(&node.id, CLIENT))
                .zip(1..)
                .map(|(client, number)| Ok((client?.node_id, number)))
                .collect::<Result<_, Diagnostics>>()?,
            genesis: member::genesis_fields(0, &RAFT_MIX_HASH, &RAFT),
        };
        Ok(member::configured(&facts, notes))
    }
}

/// Returns a member's stored Raft ID. If no ID is stored, returns the member's position in the list of initial members.
pub(crate) fn raft_id(host: &dyn Host, node: &str) -> Option<u16> {
    if let Some(StoredRaftId { number }) = StoredRaftId::of(host, node) {
        return Some(number);
    }
    let (_, text) = host.facts(CHAIN, CONSENSUS).into_iter().next()?;
    let facts: ConsensusFacts = serde_json::from_str(&text).ok()?;
    let (id, _) = node_id(host, node)?;
    facts.numbers.get(&id).copied()
}

/// Returns a node's ID and enode URL from the client's facts.
pub(crate) fn node_id(host: &dyn Host, node: &str) -> Option<(String, String)> {
    let (_, text) = host.facts(node, CLIENT).into_iter().next()?;
    let facts: Value = serde_json::from_str(&text).ok()?;
    let get = |key: &str| facts.get(key).and_then(Value::as_str).map(str::to_owned);
    Some((get("nodeId")?, get("enode")?))
}

export_plugin!(Raft, operate = RunningOperation);

#[cfg(test)]
mod tests;
