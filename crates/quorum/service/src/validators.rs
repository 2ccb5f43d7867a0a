//! The hook `quorum`: the validators, as a node lists them. Where no node answers, those that were stored after the last vote;
//! before any vote, the founders.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::{Answer, Arguments, Quorum};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use quorum_formats::address::Address;
use serde_json::{Value, json};

use crate::bootnodes::joins_network;
use crate::facts::{ConsensusFacts, Identity, ProposerPolicy, VoteMethods, known};
use crate::fault::at as fault_at;
use crate::operation::report;
use crate::quorum::needed;
use crate::rpc::Client;
use crate::voting::{addresses, methods, stored_validators, voting_address};
use crate::{CHAIN, CONSENSUS, Nodes, rpc};

/// Milliseconds that a node may take to answer; short, since a user waits for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// How many nodes are asked before the stored validators are used.
const MAX_ASKED_NODES: usize = 3;

/// What the hook needs to know about the chain.
struct ValidatorQuery {
    methods: VoteMethods,
    kind: String,
    /// The command that removes the vote of `{name}`.
    remove_command: String,
    /// Whether each validator makes blocks in turn, so that one that made none for long is away.
    by_turns: bool,
    /// Id of each node by its address, and whether it is another party's.
    nodes: BTreeMap<Address, (String, bool)>,
    /// Whether validators without a node here can be members of a network that the chain joins.
    joins_network: bool,
    recorded: Vec<Address>,
    /// Nodes that may be asked, in order.
    ready: Vec<String>,
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: Arguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", "/ready"))?;
    let port = rpc::port(&topology);
    let nodes = Nodes::new(topology);
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let voted = consensus.and_then(|facts| Some((methods(host, facts.identity)?, facts)));
    let Some((methods, consensus)) = voted else {
        let text = "this consensus has no validator voting";
        let report = report(text, &json!(Answer::default()), Vec::new());
        return Ok(AsyncOperation::ready(report));
    };
    let address = |id: &str| voting_address(host, id, consensus.identity);
    let own = || nodes.own().map(|node| node.id.clone()).collect();
    let founders = consensus
        .members
        .iter()
        .filter_map(|text| text.parse().ok());
    let query = ValidatorQuery {
        methods,
        by_turns: consensus.identity == Identity::Account
            || consensus.proposer_policy != Some(ProposerPolicy::Sticky),
        nodes: nodes
            .all()
            .filter_map(|node| Some((address(&node.id)?, (node.id.clone(), node.foreign))))
            .collect(),
        joins_network: joins_network(&nodes, host),
        recorded: stored_validators(host).unwrap_or_else(|| founders.collect()),
        ready: args.ready.unwrap_or_else(own),
        kind: consensus.kind,
        remove_command: nodes.command("run remove-validator validator={name}"),
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        query.run(Client::new(runner, port, REQUEST_TIMEOUT_MS))
    }))
}

impl ValidatorQuery {
    async fn run(self, client: Client) -> Result<Report, Diagnostics> {
        let (mut notes, latest) = (Vec::new(), json!(["latest"]));
        for node in self.ready.iter().take(MAX_ASKED_NODES) {
            let answer = client.call(node, "", &self.methods.list, &latest).await;
            let reason = match answer.as_ref().map(addresses) {
                Ok(Some(members)) if !members.is_empty() => {
                    let away = self.idle_validators(&client, node, &members).await;
                    return Ok(self.answer(&members, &away, Vec::new()));
                }
                Ok(_) => "the response lists no validators",
                Err(error) => error.message(),
            };
            let message = format!("cannot get the validators from {node}: {reason}");
            notes = vec![warning("quorum", "", message)];
        }
        Ok(self.answer(&self.recorded, &[], notes))
    }

    /// Returns the validators that produced no block for a long time. Asks `node` only if some validators belong to another
    /// party, whose pods cannot be observed from here.
    async fn idle_validators(
        &self,
        client: &Client,
        node: &str,
        members: &[Address],
    ) -> Vec<Address> {
        let is_foreign = |address| self.runs_elsewhere(address);
        match &self.methods.activity {
            Some(method) if self.by_turns && members.iter().any(is_foreign) => {
                let activity = client.call(node, "", method, &json!([])).await;
                idle(&activity.unwrap_or_default(), members.len())
            }
            _ => Vec::new(),
        }
    }

    /// Whether a validator's node belongs to another party, or to the network that the chain joins.
    fn runs_elsewhere(&self, address: &Address) -> bool {
        let node = self.nodes.get(address);
        node.map_or(self.joins_network, |(_, foreign)| *foreign)
    }

    fn answer(&self, members: &[Address], away: &[Address], notes: Diagnostics) -> Report {
        let name = |address: &Address| match self.nodes.get(address) {
            Some((id, _)) => id.clone(),
            None => address.to_string(),
        };
        // Any other validator without a node was removed without a vote.
        let is_away = |address: &&Address| {
            if self.runs_elsewhere(address) {
                away.contains(address)
            } else {
                !self.nodes.contains_key(*address)
            }
        };
        let quorum = Quorum {
            called: "validators".to_owned(),
            voters: members.iter().map(name).collect(),
            away: members.iter().filter(is_away).map(name).collect(),
            needed: needed(&self.kind),
            follows: false,
            hint: format!(
                "remove it from the validator set first: {}",
                self.remove_command
            ),
        };
        let count = quorum.voters.len();
        let text = format!(
            "{} of {count} validators must run: {}",
            quorum.needed.of(count),
            quorum.voters.join(", ")
        );
        let answer = Answer {
            quorums: vec![quorum],
        };
        report(text, &json!(answer), notes)
    }
}

/// Validators that made none of the last blocks, where those were enough for each to have its turn twice. Clients tell it in two
/// forms: a map from address to number beside the number of all blocks, or a list with an entry for each validator.
pub fn idle(activity: &Value, validators: usize) -> Vec<Address> {
    let made: Vec<(&str, u64)> = match activity {
        Value::Array(all) => {
            let of = |it: &Value| it.get("proposedBlockCount").and_then(rpc::quantity);
            let all = all
                .iter()
                .filter_map(|it| Some((it.get("address")?.as_str()?, of(it)?)));
            all.collect()
        }
        status => {
            let made = status.get("sealerActivity").and_then(Value::as_object);
            let made = made.into_iter().flatten();
            made.filter_map(|(address, count)| Some((address.as_str(), count.as_u64()?)))
                .collect()
        }
    };
    let all_made = || {
        made.iter()
            .fold(0_u64, |sum, (_, count)| sum.saturating_add(*count))
    };
    let blocks = activity.get("numBlocks").and_then(Value::as_u64);
    let wanted = u64::try_from(validators)
        .unwrap_or(u64::MAX)
        .saturating_mul(2);
    if blocks.unwrap_or_else(all_made) < wanted {
        return Vec::new();
    }
    made.into_iter()
        .filter(|(_, count)| *count == 0)
        .filter_map(|(address, _)| address.parse().ok())
        .collect()
}
