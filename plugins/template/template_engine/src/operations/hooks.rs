//! The operations that the host calls on a stack plugin (hooks), such as health checks. All of them query the nodes with the requests from
//! `plugin.yaml`.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{Retry, StepRunner, first_ok, join_all};
use chain_plugin_sdk::quorum::{Group, Liveness, Member};
use chain_plugin_sdk::status::Row;
use chain_plugin_sdk::test_transaction::{self, Commit};
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Report, Request, error, health, observe, warning,
};
use minijinja::Value;
use serde_json::{Value as Json, json};

use super::members::{States, highest, judge, judge_all};
use super::requests::{Client, NodeState};
use super::secrets::Secrets;
use super::sequence::is_set_up;
use crate::convert::{from_json, to_text};
use crate::stack::{self, Settings};
use crate::variables::Scope;
use crate::{Failure, TemplatePlugin, diagnostics};

/// The pause between two requests to one node.
const PAUSE_MS: u32 = 500;
/// How long to wait for a node to receive a block that another node already has. The wait is needed because nodes respond at different
/// times.
const LAG_MS: u64 = 2000;
/// How long the health checks (the hooks `gate` and `ready`) wait for a node whose block height does not increase.
const STALL_MS: u64 = 180_000;
/// The health check between restarts (`gate`) compares the restarted node with this many other nodes.
const COMPARED_NODES: usize = 4;

/// A running chain.
pub struct Network {
    plugin: TemplatePlugin,
    settings: Settings,
    scope: Scope,
    secrets: Secrets,
    is_set_up: bool,
    validators: Vec<String>,
    /// Maps each node's peer-to-peer ID (its published `nodeId`) to the node's subject ID.
    peer_ids: BTreeMap<String, String>,
    /// The longest time between two blocks, or `None` if the chain produces blocks only for transactions.
    block_timeout_ms: Option<u64>,
}

impl Network {
    /// Reads all data that the hook needs from the host in advance, because the hook's asynchronous steps cannot use `context`.
    pub fn new(
        mut plugin: TemplatePlugin,
        context: &CallContext<'_>,
        request: &Request,
    ) -> Result<Self, Failure> {
        let mut scope = plugin.scope(context)?;
        let nonce = request.seed.get(..8).unwrap_or_default();
        scope.insert("nonce", Value::from(hex::encode(nonce)));
        let settings = plugin.bundle.stack.take();
        let settings = settings.ok_or("the plugin is not a stack")?;
        let mut block_timeout_ms = None;
        if let Some(declared) = &settings.block_timeout {
            let seconds = plugin.evaluate(declared, &Value::from_pairs(scope.clone()))?;
            let seconds = seconds.as_u64();
            let seconds = seconds.ok_or("plugin.yaml: `blockTimeout` must be whole seconds")?;
            block_timeout_ms = (seconds > 0).then(|| seconds.saturating_mul(1000));
        }
        let secrets = Secrets::read(&plugin, context, &request.operation);
        scope.insert("secrets", secrets.variable.clone());
        let state = context.host.state(stack::CHAIN);
        let observed = plugin.variables.nodes();
        let peer_ids = observed
            .filter(|_| request.operation == "observe")
            .filter_map(|node| {
                let facts = stack::facts(context.host, &node.id);
                Some((facts.get("nodeId")?.as_str()?.to_owned(), node.id.clone()))
            });
        Ok(Self {
            peer_ids: peer_ids.collect(),
            validators: stack::validators(context.host).unwrap_or_default(),
            plugin,
            settings,
            scope,
            secrets,
            is_set_up: state.is_some_and(|state| is_set_up(&state)),
            block_timeout_ms,
        })
    }

    pub async fn run(&self, runner: &StepRunner, request: &Request) -> Result<Report, Diagnostics> {
        let arguments: Json = serde_json::from_str(&request.args).unwrap_or_default();
        let listed = ["ready", "running"].map(|key| arguments.get(key).and_then(Json::as_array));
        let listed = listed.into_iter().flatten().next();
        let nodes = self.plugin.variables.nodes().map(|node| node.id.as_str());
        let is_listed = |id: &&str| listed.is_none_or(|ids| ids.iter().any(|entry| entry == id));
        let nodes: Vec<&str> = nodes.filter(is_listed).collect();
        match request.operation.as_str() {
            "status" => self.status(runner, &request.subject).await,
            "observe" => Ok(self.observe(runner, &nodes).await),
            "quorum" => Ok(self.quorum(runner, &nodes).await),
            "health" => Ok(self.health(runner, &nodes).await),
            "gate" => self.gate(runner, &request.subject, &nodes).await,
            "ready" => {
                let waits = nodes.iter().map(|node| self.follow(runner, node, 0, false));
                first_ok(waits).await
            }
            "setup" => self
                .set_up(runner, &nodes)
                .await
                .map_err(|error| vec![error]),
            "test" => {
                let given: test_transaction::Arguments =
                    serde_json::from_value(arguments.clone()).unwrap_or_default();
                Ok(self.test(runner, &nodes, given.timeout_ms).await)
            }
            other => Err(diagnostics(format!("unknown operation {other}"))),
        }
    }

    fn name<'a>(&'a self, id: &'a str) -> &'a str {
        let subject = self.plugin.variables.get(id);
        subject.map_or(id, |(subject, _)| &subject.name)
    }

    fn client<'a>(&'a self, runner: &'a StepRunner, node: &'a str) -> Client<'a> {
        let mut scope = self.scope.clone();
        let subject = self.plugin.variables.get(node);
        scope.extend(subject.map(|(_, value)| ("subject", value.clone())));
        Client {
            plugin: &self.plugin,
            runner,
            node,
            scope,
            secrets: &self.secrets,
        }
    }

    async fn state(&self, runner: &StepRunner, node: &str) -> Result<NodeState, Failure> {
        let client = self.client(runner, node);
        client.state(&self.settings.requests).await
    }

    async fn states(&self, runner: &StepRunner, nodes: &[&str]) -> States {
        let ask = async |node: &&str| ((*node).to_owned(), self.state(runner, node).await);
        join_all(nodes.iter().map(ask)).await.into_iter().collect()
    }

    /// Determines whether each node is healthy. If a node lacks the newest block, first waits briefly for the node to receive it.
    async fn members(&self, runner: &StepRunner, mut states: States) -> Vec<Member> {
        let target = highest(&states);
        let mut retry = Retry::new(runner, PAUSE_MS, LAG_MS);
        loop {
            let behind = states.iter().filter(|(_, state)| {
                let state = state.as_ref();
                state.is_ok_and(|state| state.height < target)
            });
            let behind: Vec<&str> = behind.map(|(id, _)| id.as_str()).collect();
            if behind.is_empty() || !retry.wait(stack::CHAIN, "").await {
                return judge_all(&states, target);
            }
            let newer = self.states(runner, &behind).await;
            states.extend(newer);
        }
    }

    async fn status(&self, runner: &StepRunner, node: &str) -> Result<Report, Diagnostics> {
        let state = self.state(runner, node).await;
        let state = state.map_err(|message| vec![error("status", "", message)])?;
        let mut row = Row::default().with("HEIGHT", state.height);
        if let Some(peers) = state.peers {
            row = row.with("PEERS", peers);
        }
        if self.settings.requests.caught_up.is_some() {
            row = row.with("SYNCED", if state.is_caught_up { "yes" } else { "no" });
        }
        Ok(Report::from_table(&row))
    }

    async fn observe(&self, runner: &StepRunner, nodes: &[&str]) -> Report {
        let mut answer = observe::Answer::default();
        for (id, state) in self.states(runner, nodes).await {
            let votes = self.settings.quorum.is_some() && self.validators.contains(&id);
            let node = answer.nodes.entry(id).or_default();
            match state {
                Ok(state) => {
                    let ledger = observe::Ledger {
                        height: state.height,
                        part: if votes { "validator" } else { "" }.to_owned(),
                        ..observe::Ledger::default()
                    };
                    node.ledgers.insert(String::new(), ledger);
                    let subject = |peer: String| self.peer_ids.get(&peer).cloned().unwrap_or(peer);
                    let peers = state.peer_ids.map(|ids| ids.into_iter().map(subject));
                    node.peers = peers.map(Iterator::collect);
                }
                Err(message) => node.fault = message,
            }
        }
        Report::from_table(&answer)
    }

    async fn quorum(&self, runner: &StepRunner, ready: &[&str]) -> Report {
        // Report removed nodes as absent voters, because removing a node does not remove it from the validator set.
        let is_removed = |id: &&String| self.plugin.variables.get(id).is_none();
        let group = Group {
            called: "validators".to_owned(),
            voters: self.validators.clone(),
            away: self.validators.iter().filter(is_removed).cloned().collect(),
            needed: self.settings.quorum.unwrap_or_default(),
            ..Group::default()
        };
        let mut members = Vec::new();
        if self.settings.requests.height.is_some() {
            members = self.members(runner, self.states(runner, ready).await).await;
        }
        Report::from_table(&json!({"quorums": [group], "members": members}))
    }

    async fn health(&self, runner: &StepRunner, running: &[&str]) -> Report {
        let first = self.states(runner, running).await;
        let responding = first.iter().filter_map(|(id, state)| {
            let height = state.as_ref().ok()?.height;
            Some((id.clone(), height))
        });
        let before: BTreeMap<String, u64> = responding.collect();
        if before.is_empty() {
            let reason = self.secrets.check().err();
            let reason = reason.as_deref().unwrap_or("no node responds");
            let message = format!("{reason}, so block production was not checked");
            return Report {
                notes: vec![warning("health", "", message)],
                ..Report::from_table(&health::Answer::default())
            };
        }
        let (target, mut notes) = (highest(&first), Diagnostics::new());
        let ids: Vec<&str> = before.keys().map(String::as_str).collect();
        let mut retry = Retry::new(runner, PAUSE_MS, self.block_timeout_ms.unwrap_or_default());
        let (mut states, mut outages) = (first, Vec::new());
        while self.block_timeout_ms.is_some() && highest(&states) <= target {
            if !retry.wait(stack::CHAIN, "").await {
                let seconds = self.block_timeout_ms.unwrap_or_default() / 1000;
                let message = format!("no block was produced in {seconds} s after block {target}");
                let name = ids.first().map_or("", |id| self.name(id));
                notes.push(error("halted", "", &message).hint(see_logs(name)));
                outages.push(message);
                break;
            }
            states = self.states(runner, &ids).await;
        }
        let members = self.members(runner, states).await;
        notes.extend(
            members
                .iter()
                .filter_map(|member| self.finding(member, &before)),
        );
        Report {
            notes,
            ..Report::from_table(&health::Answer::new(outages))
        }
    }

    /// Returns a diagnostic for a node that responds but is not a working member of the network. The argument `before` holds each node's
    /// block height at the start of the check.
    fn finding(&self, member: &Member, before: &BTreeMap<String, u64>) -> Option<Diagnostic> {
        let (id, name, reason) = (&member.id, self.name(&member.id), &member.reason);
        match member.state {
            Liveness::Down => {
                let hint = format!(
                    "check the network policies and firewalls between the nodes, and then run: kubectl chain restart {name}"
                );
                Some(error("no-peers", id, format!("{name} has no peers")).hint(hint))
            }
            Liveness::CatchingUp if member.heights.get("") > before.get(id) => {
                let message = format!("{name} is catching up ({reason})");
                Some(warning("catching-up", id, message))
            }
            Liveness::CatchingUp => {
                let message = format!("{name} receives no blocks ({reason})");
                let hint = format!(
                    "{}, and then run: kubectl chain restart {name}",
                    see_logs(name)
                );
                Some(error("behind", id, message).hint(hint))
            }
            _ => None,
        }
    }

    async fn gate(
        &self,
        runner: &StepRunner,
        node: &str,
        all: &[&str],
    ) -> Result<Report, Diagnostics> {
        let others = all.iter().copied().filter(|other| *other != node);
        let others: Vec<&str> = others.take(COMPARED_NODES).collect();
        let states = self.states(runner, &others).await;
        let others_respond = states.values().any(Result::is_ok);
        let followed = self.follow(runner, node, highest(&states), others_respond);
        followed.await.map_err(|error| vec![error])
    }

    /// Waits until a node is a working member of the network and has reached the block height `target`. If the chain produces empty blocks,
    /// also waits until the node receives a new block.
    async fn follow(
        &self,
        runner: &StepRunner,
        node: &str,
        target: u64,
        others_respond: bool,
    ) -> Result<Report, Diagnostic> {
        let timeout_ms = STALL_MS.max(self.block_timeout_ms.unwrap_or_default());
        let mut retry = Retry::new(runner, PAUSE_MS, timeout_ms).report_every(10_000);
        let (name, mut last) = (self.name(node), None);
        loop {
            let member = judge(
                node,
                &self.state(runner, node).await,
                target,
                others_respond,
            );
            let height = member.heights.get("").copied();
            let has_advanced = last.is_some() && height > last;
            last = last.max(height);
            if has_advanced {
                retry.reset_timeout(timeout_ms);
            }
            let reason = match member.state {
                Liveness::Alive if has_advanced || self.block_timeout_ms.is_none() => {
                    return Ok(Report::from_text(format!("{name} follows the chain")));
                }
                Liveness::Alive => format!("no block after {}", height.unwrap_or_default()),
                _ => member.reason,
            };
            if !retry.wait(node, &format!("waiting: {reason}")).await {
                let message = format!("{name} does not follow the chain: {reason}");
                return Err(error("timeout", "", message).hint(see_logs(name)));
            }
        }
    }

    /// Sends the `setup` requests from `plugin.yaml` to the first node that responds.
    async fn set_up(&self, runner: &StepRunner, nodes: &[&str]) -> Result<Report, Diagnostic> {
        if self.is_set_up {
            return Ok(Report::from_text("the chain is already set up"));
        }
        let fail = |node: &str, message: &str| {
            let name = self.name(node);
            error("setup", "", format!("{name}: {message}")).hint(see_logs(name))
        };
        let mut retry = Retry::new(runner, PAUSE_MS, STALL_MS).report_every(10_000);
        let asked = nodes.get(..COMPARED_NODES).unwrap_or(nodes);
        let node = loop {
            let states = self.states(runner, asked).await;
            if let Some((node, _)) = states.iter().find(|(_, state)| state.is_ok()) {
                break node.clone();
            }
            let first = states
                .iter()
                .find_map(|(id, state)| Some((id, state.as_ref().err()?)));
            let (node, reason) = first.ok_or_else(|| error("setup", "", "no node runs"))?;
            if !retry.wait(node, &format!("waiting: {reason}")).await {
                return Err(fail(node, reason));
            }
        };
        let mut client = self.client(runner, &node);
        let done = client.set_up(&self.settings.requests.setup).await;
        done.map_err(|message| fail(&node, &message))?;
        Ok(Report::from_text("the chain is set up"))
    }

    async fn test(&self, runner: &StepRunner, ready: &[&str], timeout_ms: u64) -> Report {
        let members = self.members(runner, self.states(runner, ready).await).await;
        let responding = members
            .iter()
            .filter(|member| member.state != Liveness::Unknown);
        let best = responding.min_by_key(|member| member.state != Liveness::Alive);
        let outcome = match best {
            None => Err(warning("test", "", "no node responds")),
            Some(member) => {
                let committed = self.commit(runner, &member.id, timeout_ms).await;
                committed.map_err(|message| {
                    let name = self.name(&member.id);
                    error("test", "", format!("{name}: {message}")).hint(see_logs(name))
                })
            }
        };
        let commits = Report::from_table(&Vec::from_iter(outcome.as_ref().ok()));
        Report {
            notes: outcome.err().into_iter().collect(),
            ..commits
        }
    }

    async fn commit(
        &self,
        runner: &StepRunner,
        node: &str,
        timeout_ms: u64,
    ) -> Result<Commit, Failure> {
        let requests = &self.settings.requests;
        let receipt = requests
            .receipt
            .as_ref()
            .ok_or("`requests.receipt` is missing")?;
        let mut retry = Retry::new(runner, PAUSE_MS / 2, timeout_ms);
        let mut client = self.client(runner, node);
        let limit = u32::try_from(timeout_ms).unwrap_or(u32::MAX);
        let id = client.send_transaction(&requests.send, limit).await?;
        client.scope.insert("transaction", from_json(&id));
        let transaction = to_text(&id)?;
        loop {
            match client.number(receipt).await {
                Ok(block) => {
                    return Ok(Commit {
                        ledger: String::new(),
                        transaction,
                        block,
                        latency_ms: retry.elapsed_ms(),
                    });
                }
                Err(message) if !retry.wait(node, "").await => {
                    return Err(format!(
                        "transaction {transaction} was not committed: {message}"
                    ));
                }
                Err(_) => {}
            }
        }
    }
}

fn see_logs(node: &str) -> String {
    format!("see `kubectl chain logs {node} --tail 20`")
}
