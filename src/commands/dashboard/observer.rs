//! Keeps the page's state up to date while a page is open.
//!
//! The observer reads the status of the chains when a watch reports a change, and queries the nodes in rotation. The longer a status read
//! takes, the longer the observer waits before the next read, so that the rolling restart of a large chain does not overload the API
//! server.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{BoxStream, StreamExt as _};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use super::board::{Board, Snapshot};
use super::endpoints::ShownEndpoint;
use super::events::{Events, ShownEvent};
use super::heartbeat;
use super::lookups::Loaded;
use super::node_log::Homes;
use super::observed::{Observed, graph};
use super::turns::{PAUSE, Turns, pause_for};
use crate::commands::Context;
use chain_cluster::Connection;
use chain_cluster::changes::{Change, watch_changes};
use chain_cluster::status::{FaultTolerance, ScheduleStatus};
use chain_commands::network_graph::{Health, NetworkGraph, SeenTransaction};
use chain_diagnostic::{suggest, text, with_causes};
use chain_engine::finding::{Code, Remedy};
use chain_engine::network_view::Member;
use chain_engine::status::id_of;
use chain_engine::status::{Commits, SeenChains, Selection};
use chain_model::object::set;
use chain_model::state::Phase;

/// The refresh interval for the status of a small chain when no watch reports a change. Other namespaces and clusters are not watched.
const LONGEST_AGE: Duration = Duration::from_secs(30);

/// The minimum interval between two status reads.
const SHORTEST_AGE: Duration = Duration::from_secs(1);

/// The minimum interval between two status reads, as a multiple of the last read's duration, up to [`LONGEST_AGE`].
const SHARE: u32 = 25;

/// Observes the chains of a namespace.
pub struct Observer<'a> {
    context: &'a mut Context,
    connection: Connection,
    /// The name of the chain to observe, or `None` for all chains.
    chain: Option<String>,
    board: Arc<Board>,
    homes: Homes,
    loaded: Loaded,
    silent: chain_engine::Progress,
    status: Option<SeenChains>,
    /// The error of the last status read, if it failed.
    problem: Option<String>,
    chains: BTreeMap<String, Observed>,
    events: Events,
    /// Whether something has changed since the status was read.
    changed: bool,
    /// The earliest time of the next status read.
    next_status: Instant,
    /// The time of the last status read.
    read_at: Instant,
    shown: Snapshot,
}

/// The state of the page.
#[derive(Serialize)]
struct State<'s> {
    version: u64,
    namespace: &'s str,
    context: &'s str,
    problem: Option<&'s str>,
    chains: Vec<ShownChain>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ShownChain {
    #[serde(flatten)]
    graph: NetworkGraph,
    /// The number of blockchain nodes. The remaining nodes of the graph are add-ons.
    node_count: usize,
    /// The nodes of other parties.
    members: Vec<Member>,
    commits: Commits,
    tolerance: Option<FaultTolerance>,
    schedules: Vec<ScheduleStatus>,
    events: Vec<ShownEvent>,
    endpoints: Vec<ShownEndpoint>,
    connect_command: String,
    /// The command for logs, without a node.
    logs_command: String,
    transactions: Vec<SeenTransaction>,
}

impl<'a> Observer<'a> {
    /// Creates an observer for one chain, or for all chains in the connection's namespace.
    pub fn new(
        context: &'a mut Context,
        connection: Connection,
        chain: Option<String>,
        board: Arc<Board>,
        homes: Homes,
        loaded: Loaded,
    ) -> Self {
        let now = Instant::now();
        Self {
            context,
            connection,
            chain,
            board,
            homes,
            loaded,
            silent: chain_engine::Progress::default(),
            status: None,
            problem: None,
            chains: BTreeMap::new(),
            events: Events::default(),
            changed: true,
            next_status: now,
            read_at: now,
            shown: Snapshot::default(),
        }
    }

    /// Runs the observer. Never returns.
    pub async fn run(self) {
        // The probes are local tasks.
        tokio::task::LocalSet::new()
            .run_until(Box::pin(self.observe_through_outages()))
            .await;
    }

    async fn observe_through_outages(mut self) {
        let (connection, board) = (self.connection.clone(), Arc::clone(&self.board));
        loop {
            tokio::select! {
                () = self.observe() => {}
                problem = heartbeat::outage(&connection, &board) => self.show_as_stale(problem),
            }
            heartbeat::recovery(&connection, &board).await;
            (self.changed, self.next_status) = (true, Instant::now());
        }
    }

    async fn observe(&mut self) {
        let mut changes = watch_changes(&self.connection);
        loop {
            self.board.viewer().await;
            self.take(&mut changes);
            let now = Instant::now();
            let chains = self.status.iter().flat_map(|seen| &seen.chains);
            let nodes = chains.map(|chain| chain.nodes.len()).sum();
            let is_old = now >= self.read_at + pause_for(nodes, LONGEST_AGE);
            if (self.changed || is_old) && now >= self.next_status {
                self.read_status().await;
                // Publish the status now, because querying the nodes may take several seconds.
                self.show();
            }
            let asked_at = Instant::now();
            self.ask_nodes().await;
            if asked_at.elapsed() > PAUSE {
                // Requests to nodes pass through the API server. If it hangs, their timeouts say nothing about the nodes.
                let _ = heartbeat::request(&self.connection).await;
            }
            self.show();
            let next = Instant::now() + PAUSE;
            while let Some(change) = next_change(&mut changes, next).await {
                self.note(change);
                // Show a pod change immediately, unless the last status read was too recent.
                if self.changed && Instant::now() >= self.next_status {
                    break;
                }
            }
        }
    }

    /// Processes the pending changes without waiting for more.
    fn take(&mut self, changes: &mut BoxStream<'static, Change>) {
        while let Some(Some(change)) = changes.next().now_or_never() {
            self.note(change);
        }
    }

    fn note(&mut self, change: Change) {
        match change {
            Change::Pods => self.changed = true,
            Change::Event(event) => self.events.add(event),
        }
    }

    async fn read_status(&mut self) {
        let begun = Instant::now();
        self.changed = false;
        let selection = Selection::named(self.chain.as_deref());
        let reading = self
            .context
            .engine
            .status(&self.connection, &selection, &self.silent);
        match Box::pin(reading).await {
            Ok(seen) => {
                let before = self.status.as_ref().map(node_count);
                if before != Some(node_count(&seen)) {
                    let turns = self.chains.values_mut().map(|observed| &mut observed.turns);
                    turns.for_each(Turns::nodes_changed);
                }
                let homes = seen.heads.iter();
                let homes =
                    homes.map(|(home, head)| (head.chain.clone(), (home.clone(), head.clone())));
                *self.homes.lock().unwrap_or_else(PoisonError::into_inner) = homes.collect();
                for observed in self.chains.values_mut() {
                    observed.surveyed_at = None;
                }
                self.status = Some(seen);
                self.problem = None;
            }
            // After a cluster error, keep the previous status and show why it is stale. After other errors, such as a namespace without
            // chains, clear the status.
            Err(fault) => {
                self.changed = fault.is::<chain_cluster::ClusterError>();
                if !self.changed {
                    self.status = None;
                }
                let words = with_causes(fault.as_ref());
                self.problem = words.to_string().lines().next().map(ToOwned::to_owned);
            }
        }
        self.read_at = Instant::now();
        let took = self.read_at - begun;
        self.next_status =
            self.read_at + took.saturating_mul(SHARE).clamp(SHORTEST_AGE, LONGEST_AGE);
    }

    async fn ask_nodes(&mut self) {
        let Some(status) = &self.status else { return };
        for (home, head) in &status.heads {
            let chain = status.chains.iter().find(|chain| chain.name == head.chain);
            let Some(chain) = chain.filter(|chain| {
                chain.nodes.iter().any(|node| node.pod.is_some()) && head.phase == Phase::Formed
            }) else {
                continue;
            };
            let observed = self.chains.entry(head.chain.clone()).or_default();
            observed
                .ask(self.context, home, head, chain, &self.loaded)
                .await;
        }
    }

    /// Publishes the last state again, with a notice. Newer results may come from requests that the outage has failed.
    fn show_as_stale(&mut self, problem: String) {
        self.problem = Some(problem);
        let Ok(mut state) = serde_json::from_slice::<Value>(&self.shown.json) else {
            return self.show();
        };
        self.shown.version += 1;
        set(&mut state, &[], "version", json!(self.shown.version));
        set(&mut state, &[], "problem", json!(self.problem));
        self.shown.json = state.to_string().into_bytes().into();
        self.board.show(self.shown.clone());
    }

    /// Publishes the state if it has changed.
    fn show(&mut self) {
        let status = self.status.as_ref();
        let all = status
            .map(|seen| seen.chains.as_slice())
            .unwrap_or_default();
        let names: Vec<String> = all.iter().map(|chain| chain.name.clone()).collect();
        let mut chains = Vec::new();
        for chain in all {
            let observed = self.chains.get_mut(&chain.name);
            let heads = status.map(|seen| seen.heads.as_slice()).unwrap_or_default();
            let head = heads.iter().find(|(_, head)| head.chain == chain.name);
            let known = observed.as_deref();
            let endpoints = known.and_then(|known| known.endpoints.clone()?.ok());
            let transactions =
                known.and_then(|known| Some(known.nodes.as_ref()?.transactions().to_vec()));
            let mut survey = known.map(|known| known.survey.clone()).unwrap_or_default();
            let program = survey.program.take();
            // If no node is ready, the result of the last network health check is outdated.
            if chain
                .nodes
                .iter()
                .all(|node| node.is_addon || !node.is_ready)
                && chain.unreached.is_empty()
            {
                survey = survey.without_ready_nodes();
            }
            let command = suggest!("connect", chain.name).in_namespace(&chain.namespace);
            let node_count = chain.nodes.iter().filter(|node| !node.is_addon).count();
            let mut graph = graph(chain, head.map(|(_, head)| head), observed);
            // Omit the findings about checks that could not be run. The table of members already shows which members have an unknown state.
            graph.faults.extend(
                survey
                    .findings
                    .into_iter()
                    .filter(|finding| finding.code != Code::CheckFailed),
            );
            for node in graph
                .nodes
                .iter_mut()
                .filter(|node| node.health == Health::Ready)
            {
                if let Some(description) = survey.broken.get(&node.id) {
                    (node.health, node.why) = (Health::Silent, Some(description.clone()));
                    graph.ready -= 1;
                }
            }
            graph.stack = program.unwrap_or(graph.stack);
            let stopped = graph
                .nodes
                .iter_mut()
                .filter(|node| node.health == Health::Stopped);
            for node in stopped.filter(|node| node.hints.is_empty()) {
                let start = Remedy::Start {
                    nodes: vec![node.name.clone()],
                }
                .command(&chain.name, &chain.namespace);
                node.hints.extend(start.map(|start| text!("{start}")));
            }
            graph.fill_ring_with(node_count);
            chains.push(ShownChain {
                endpoints: endpoints.unwrap_or_default(),
                connect_command: command.to_string(),
                logs_command: suggest!("logs", "--chain", chain.name)
                    .in_namespace(&chain.namespace)
                    .to_string(),
                transactions: transactions.unwrap_or_default(),
                graph,
                node_count,
                members: survey.parties.members,
                commits: survey.commits,
                tolerance: survey.tolerance,
                schedules: chain.schedules.clone(),
                events: self.events.of(chain, &names, |node| {
                    let record = head.and_then(|(_, head)| head.subjects.get(&id_of(node)));
                    record.is_none_or(|record| {
                        record.cluster.is_empty() && record.namespace == self.connection.namespace
                    })
                }),
            });
        }
        let mut state = State {
            version: self.shown.version,
            namespace: &self.connection.namespace,
            context: &self.connection.context_name,
            problem: self.problem.as_deref(),
            chains,
        };
        let json = |state: &State<'_>| serde_json::to_vec(state).unwrap_or_default();
        if self.shown.version == 0 || json(&state) != self.shown.json {
            state.version += 1;
            self.shown = Snapshot {
                version: state.version,
                json: json(&state).into(),
            };
            self.board.show(self.shown.clone());
        }
    }
}

/// Waits for the next change. Returns `None` once `until` is reached.
async fn next_change(changes: &mut BoxStream<'static, Change>, until: Instant) -> Option<Change> {
    tokio::select! {
        Some(change) = changes.next() => Some(change),
        () = sleep_until(until) => None,
    }
}

fn node_count(seen: &SeenChains) -> usize {
    let ready = seen
        .chains
        .iter()
        .map(|chain| chain.nodes.len() + chain.ready);
    ready.sum()
}
