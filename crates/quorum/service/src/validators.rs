//! The hook `quorum`: the validators, as a node lists them. Where no node answers, those that were stored after the last vote;
//! before any vote, the founders.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::{Answer, Arguments, Quorum};
use chain_plugin_sdk::{Diagnostics, Host, Outcome, Request, Topology, Turn, warning};
use quorum_formats::address::Address;
use serde_json::{Value, json};

use crate::facts::{ConsensusFacts, Identity, ProposerPolicy, VoteMethods, known};
use crate::fault::at as fault_at;
use crate::operation::{done_with, step};
use crate::quorum::needed;
use crate::voting::{addresses, methods, stored_validators, voting_address};
use crate::{CHAIN, CONSENSUS, Nodes, rpc};

/// Milliseconds that a node may take to answer; short, since a user waits for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// How many nodes are asked before the stored validators are used.
const MAX_ASKED_NODES: usize = 3;

/// A run.
#[derive(Debug)]
pub struct Validators {
    /// None for a consensus whose members are not voted on.
    of: Option<ValidatorQuery>,
    stage: Stage,
}

#[derive(Debug)]
struct ValidatorQuery {
    port: String,
    methods: VoteMethods,
    kind: String,
    /// The command that removes the vote of `{name}`.
    remove_command: String,
    /// Whether each validator makes blocks in turn, so that one that made none for long is away.
    by_turns: bool,
    /// Id of each node by its address, and whether it is another party's.
    nodes: BTreeMap<Address, (String, bool)>,
    recorded: Vec<Address>,
    /// Nodes that may be asked, the next one first.
    ready: Vec<String>,
    asked: usize,
    members: Vec<Address>,
    /// Validators of others that made no block for long.
    away: Vec<Address>,
    notes: Diagnostics,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Begun,
    Listed,
    Active,
}

impl Validators {
    /// Begins.
    pub fn start(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let asked: Arguments =
            serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
        let port = rpc::port(&all);
        let nodes = Nodes::new(all);
        let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
        let voted = consensus.and_then(|it| Some((methods(host, it.identity)?, it)));
        let of = voted.map(|(methods, consensus)| {
            let address = |id: &str| voting_address(host, id, consensus.identity);
            let ready = asked.ready.unwrap_or_else(|| {
                let own = nodes.own().map(|node| node.id.clone());
                own.collect()
            });
            let founders = || consensus.members.iter().filter_map(|it| it.parse().ok());
            ValidatorQuery {
                port,
                methods,
                by_turns: consensus.identity == Identity::Account
                    || consensus.proposer_policy != Some(ProposerPolicy::Sticky),
                nodes: nodes
                    .all()
                    .filter_map(|it| Some((address(&it.id)?, (it.id.clone(), it.foreign))))
                    .collect(),
                recorded: stored_validators(host).unwrap_or_else(|| founders().collect()),
                ready,
                asked: 0,
                members: Vec::new(),
                away: Vec::new(),
                notes: Vec::new(),
                kind: consensus.kind,
                remove_command: nodes.command("run remove-validator validator={name}"),
            }
        });
        Ok(Self {
            of,
            stage: Stage::Begun,
        })
    }

    /// The next turn.
    pub fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        let Some(query) = &mut self.of else {
            return done_with(
                "this consensus has no validator voting",
                &json!(Answer::default()),
                Vec::new(),
            );
        };
        let outcome = outcomes.first();
        match self.stage {
            Stage::Begun => {}
            Stage::Listed => match outcome.and_then(addresses).filter(|it| !it.is_empty()) {
                Some(members) => {
                    query.notes.clear();
                    query.members = members;
                    let activity = query.methods.activity.as_deref();
                    if let Some(method) = activity.filter(|_| query.by_turns && query.has_others())
                    {
                        self.stage = Stage::Active;
                        return query.ask(method, &json!([]));
                    }
                    return query.done();
                }
                None => query.skip_node(outcome),
            },
            Stage::Active => {
                let status = rpc::result(outcome).unwrap_or_default();
                query.away = idle(&status, query.members.len());
                return query.done();
            }
        }
        if query.ready.is_empty() || query.asked >= MAX_ASKED_NODES {
            query.members = query.recorded.clone();
            return query.done();
        }
        self.stage = Stage::Listed;
        query.asked += 1;
        query.ask(&query.methods.list, &json!(["latest"]))
    }
}

impl ValidatorQuery {
    fn ask(&self, method: &str, params: &Value) -> Turn {
        let node = self.ready.first().map_or(CHAIN, String::as_str);
        Turn::Steps(vec![step(
            node,
            "",
            REQUEST_TIMEOUT_MS,
            rpc::request(&self.port, method, params),
        )])
    }

    /// Goes on to the next node, since this one gave no list.
    fn skip_node(&mut self, outcome: Option<&Outcome>) {
        let node = self.ready.remove(0);
        let why = rpc::result(outcome).err();
        let why = why.map_or("the response lists no validators".to_owned(), |it| {
            it.message().to_owned()
        });
        let message = format!("cannot get the validators from {node}: {why}");
        self.notes = vec![warning("quorum", "", message)];
    }

    /// Whether some validators belong to another party, whose pods cannot be observed from here.
    fn has_others(&self) -> bool {
        let of = |address: &Address| self.nodes.get(address).is_some_and(|(_, foreign)| *foreign);
        self.members.iter().any(of)
    }

    fn done(&mut self) -> Turn {
        let name = |address: &Address| match self.nodes.get(address) {
            Some((id, _)) => id.clone(),
            None => address.to_string(),
        };
        // A validator without a node here: its node was removed without a vote to remove the validator.
        let is_away = |address: &&Address| match self.nodes.get(*address) {
            Some((_, foreign)) => *foreign && self.away.contains(address),
            None => true,
        };
        let quorum = Quorum {
            called: "validators".to_owned(),
            voters: self.members.iter().map(name).collect(),
            away: self.members.iter().filter(is_away).map(name).collect(),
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
        done_with(text, &json!(answer), std::mem::take(&mut self.notes))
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
