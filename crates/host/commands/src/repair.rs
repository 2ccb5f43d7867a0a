//! Brings back nodes that lost their data, or whose data no longer matches the network.

mod addons;
mod discard;
mod infrastructure;
mod keys;
mod node_repair;
mod node_steps;
pub mod peer_data;

use std::time::Duration;

use anyhow::Result;
use chain_cluster::attach::Terminal;
use chain_cluster::wait::WaitError;
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_plugin_sdk::repair::Plan;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;

pub use self::keys::Unrecoverable;
use self::node_repair::NodeRepair;
use self::node_steps::Configuration;
use crate::node_arguments;
use chain_engine::consent::OperatorError;
use chain_engine::consent::Step;
use chain_engine::operate::health;
use chain_engine::operate::test_transaction;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Event, Progress};

/// How long the network gets to become healthy once the repaired nodes have caught up.
const SETTLE: Duration = Duration::from_mins(1);

/// What to repair.
pub struct Request<'a> {
    /// The names or IDs of the nodes to repair. The first entry may be the chain's name.
    pub nodes: &'a [String],
    /// If true, only shows the repair plans to the operator, and changes nothing.
    pub dry_run: bool,
    /// How long a node may take to stop or to become ready.
    pub timeout: Duration,
    /// Stops a node even if the chain loses quorum.
    pub allow_quorum_loss: bool,
    /// An image with `sh` to use instead of the node's image.
    pub image: Option<&'a str>,
    /// Approves the plans and receives the reports.
    pub operator: &'a dyn Operator,
    /// The terminal for interactive steps of plugins.
    pub terminal: Option<&'a dyn Terminal>,
}

/// The person or program that supervises a repair.
pub trait Operator {
    /// Asks whether the repair of `node` may continue. This can be called several times as more work is discovered. Each time, `plan`
    /// contains only the new entries.
    ///
    /// Approval does not override the [data-loss guard](chain_engine::guard), which still refuses to destroy the last copy of a ledger.
    fn approve(&self, node: &str, plan: &Plan) -> Result<bool, OperatorError>;

    /// Receives a plugin's report about the repair. The operator should send any files in the report to the other parties.
    fn receive(&self, report: &Report) -> Result<(), OperatorError>;

    /// Returns whether the operator confirms that an unready Kubernetes node no longer runs any pods. Without this confirmation, an old and
    /// a new pod could run with the same key.
    fn confirms_power_off(&self, _host: &str) -> bool {
        false
    }

    /// Returns whether the operator allows the deletion of this PVC. No working Kubernetes node can mount the PVC.
    fn allows_deletion(&self, _claim: &str) -> bool {
        false
    }
}

/// Why a repair is refused or cannot continue.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum RepairError {
    #[error("`{0}` is a chain; specify the node to repair")]
    #[hint("to list the nodes, run: {1}")]
    NoNode(String, Suggestion),
    #[error("`{0}` is not a node")]
    #[hint("to list the nodes, run: {1}")]
    NotANode(String, Suggestion),
    #[error("{node} was not repaired")]
    #[hint("to accept the data loss, run: {command} -y")]
    NotApproved { node: String, command: String },
    #[error("the repair of {node} cannot continue until other parties act on that file")]
    #[hint("when they are done, run: {command}")]
    AwaitsParties { node: String, command: String },
    #[error("the chain's plugins changed during the repair")]
    PluginsChanged,
    #[error("{error}")]
    #[hint("to see the logs, run: {logs}")]
    NotReady { error: WaitError, logs: Suggestion },
    #[error("the repair of {node} may not stop or change {other}")]
    OtherNode { node: String, other: String },
    #[error("cannot discard data: {0}")]
    InvalidPath(String),
    #[error("{node} has no PVC of its own for volume {volume}")]
    #[hint("stop the node, move these paths out of its folder on the \
        shared volume, and run the repair again: {}", .paths.join(" "))]
    SharedVolume {
        node: String,
        volume: String,
        paths: Vec<String>,
    },
    #[error("cannot move data on {claim} of {node}: {}", .stderr.trim())]
    MoveFailed {
        claim: String,
        node: String,
        stderr: String,
    },
    #[error("{0}")]
    Operator(#[source] OperatorError),
}

/// Repairs nodes one at a time, and then checks the network. Returns the IDs of the nodes that needed a repair.
pub async fn run(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request<'_>,
    progress: &Progress,
) -> Result<Vec<String>> {
    exclusive(async {
        let chain = if request.dry_run {
            chain.clone()
        } else {
            engine.own(chain, "repair", progress).await?
        };
        Box::pin(repair_each(engine, &chain, request, progress)).await
    })
    .await
}

async fn repair_each(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request<'_>,
    progress: &Progress,
) -> Result<Vec<String>> {
    let mut damaged = Vec::new();
    let repair = |node| NodeRepair {
        engine,
        request,
        progress,
        node,
        chain: chain.clone(),
        reviewed: Plan::default(),
        unconfirmed: Vec::new(),
        configuration: Configuration::default(),
    };
    let mut repairs: Vec<_> = selected_nodes(chain, request.nodes)?
        .into_iter()
        .map(repair)
        .collect();
    for repair in &mut repairs {
        chain_engine::cleanup::conflicts::check_repair(chain, &repair.node.id)?;
        // Recreate lost key Secrets first. A running pod may hold the last copy of the private keys, and any later step may delete that
        // pod.
        Box::pin(repair.recover_keys()).await?;
    }
    for name in node_arguments::without_chain(request.nodes, &chain.head) {
        if let Some(namespace) = addons::namespace_of(chain, name) {
            Box::pin(addons::recover(chain, request, name, namespace)).await?;
        }
    }
    let expanding = Box::pin(infrastructure::recover(
        engine,
        chain,
        request,
        &mut repairs,
        progress,
    ))
    .await?;
    let expansion = |node: &Subject| expanding.iter().find(|live| live.subject.id == node.id);
    repairs.sort_by_key(|repair| expansion(repair.node).is_some());
    for mut repair in repairs {
        let node = repair.node;
        repair.chain = chain.reload(engine).await?;
        if let Some(live) = expansion(node) {
            Box::pin(repair.expand_volumes(live)).await?;
        }
        Box::pin(repair.run()).await?;
        if repair.reviewed.actions.is_empty() && repair.reviewed.losses.is_empty() {
            progress.emit(Event::NeedsNoRepair(node));
            continue;
        }
        if !request.dry_run {
            progress.emit(Event::Repaired(node));
        }
        damaged.push(node.id.clone());
    }
    if !request.dry_run {
        let chain = chain.reload(engine).await?;
        let timeout = request.timeout.min(SETTLE);
        health::wait(&chain, timeout, progress).await?;
        Box::pin(test_transaction::wait(&chain, timeout, progress)).await?;
    }
    Ok(damaged)
}

fn selected_nodes<'a>(chain: &'a ChainContext, words: &[String]) -> Result<Vec<&'a Subject>> {
    let name = &chain.head.chain;
    let status = suggest!("status", name).in_namespace(&chain.resolved.namespace);
    let words = node_arguments::without_chain(words, &chain.head);
    if words.is_empty() {
        return Err(RepairError::NoNode(name.clone(), status).into());
    }
    let find = |word: &String| {
        let id = chain_render::stopped::find(word, &chain.topology.subjects)?;
        let node = chain.nodes().find(|node| node.id == id);
        node.ok_or_else(|| RepairError::NotANode(word.clone(), status.clone()).into())
    };
    let is_node = |word: &&String| addons::namespace_of(chain, word).is_none();
    words.iter().filter(is_node).map(find).collect()
}

/// Asks the data-loss guard to approve a destructive step. In a dry run, only reports the step.
async fn guard(
    engine: &Engine,
    request: &Request<'_>,
    step: Step,
    progress: &Progress,
) -> Result<()> {
    if request.dry_run {
        step.report(progress);
        return Ok(());
    }
    let mut consent = engine.consent.clone();
    // If the caller provides no way to prompt the user, treat the step as confirmed. Such a caller has already approved the plan through
    // `Operator::approve`.
    consent.yes |= consent.confirm.is_none();
    Box::pin(consent.guard(step, progress)).await
}
