//! Brings back nodes that lost their data, or whose data no longer matches the network.

mod addons;
mod discard;
mod infrastructure;
mod keys;
mod node_steps;
pub mod peer_data;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::attach::Terminal;
use chain_cluster::status::repair_command;
use chain_cluster::wait::{WaitCondition, WaitError, WaitTarget, wait};
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_operate::operate::{GATE, REPAIR, about, hooks};
use chain_operate::secrets::Secrets;
use chain_plugin_sdk::repair::{Arguments, Plan};
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use serde_json::json;
use tokio::time::Instant;

pub use self::keys::Unrecoverable;
use self::node_steps::Configuration;
use self::node_steps::NodeSteps;
use crate::backup::{BackupError, volumes};
use crate::node_arguments;
use crate::take_over::leftovers;
use chain_engine::consent::OperatorError;
use chain_engine::consent::Step;
use chain_engine::operate::cluster_executor::{Amend as _, Amendment};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::operate::test_transaction;
use chain_engine::operate::{ServiceOperation, health};
use chain_engine::stored::{ChainContext, lost_volumes};
use chain_engine::transaction::edit_head;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Event, Progress};

/// How long a node gets to start on a new volume before plugins examine it. Some nodes cannot start until they are repaired.
const FIRST_START: Duration = Duration::from_secs(20);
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

/// Returns whether a `repair` hook accepts the argument `lostNodes`. Such a hook can repair one node while other nodes still lack their
/// volumes.
fn takes_lost_nodes((_, operation): ServiceOperation<'_>) -> bool {
    operation.args.pointer("/properties/lostNodes").is_some()
}

/// Returns the IDs of the nodes that have lost a volume. Either the PVC is missing, or it was replaced with an empty PVC and the node has
/// not been repaired yet.
async fn lost_nodes(chain: &ChainContext) -> Result<Vec<&str>> {
    let missing = lost_volumes::find(
        &chain.clusters,
        &chain.head.chain,
        &chain.topology.subjects,
        |_| true,
        chain.revision.inventory.iter(),
    )
    .await?;
    let is_lost = |id: &&str| missing.contains_key(*id) || !chain.head.lost_volumes(id).is_empty();
    Ok(chain
        .nodes()
        .map(|node| node.id.as_str())
        .filter(is_lost)
        .collect())
}

/// Keeps only the values in `entries` that are not in `known` yet, and removes duplicates. Then `known` also contains the kept values.
fn retain_new(entries: &mut Vec<String>, known: &mut Vec<String>) {
    entries.retain(|entry| {
        let is_new = !known.contains(entry);
        known.extend(is_new.then(|| entry.clone()));
        is_new
    });
}

/// The repair of one node.
struct NodeRepair<'a> {
    engine: &'a Engine,
    request: &'a Request<'a>,
    progress: &'a Progress,
    node: &'a Subject,
    /// The chain. It is read again after each change.
    chain: ChainContext,
    /// The entries of the repair plan that the operator has already seen.
    reviewed: Plan,
    /// The data losses that the plan has shown to the operator, but that the user has not confirmed yet.
    unconfirmed: Vec<String>,
    configuration: Configuration,
}

impl NodeRepair<'_> {
    async fn run(&mut self) -> Result<()> {
        let (id, request) = (&self.node.id, self.request);
        if !request.dry_run {
            self.configuration = Box::pin(self.steps().configuration()).await?;
        }
        if let Some(claim) = leftovers::lost_claim(&self.chain, self.node)
            .await?
            .cloned()
        {
            Box::pin(self.replace_earlier_claim(&claim)).await?;
            if request.dry_run {
                return Ok(());
            }
        }
        let missing = lost_volumes::of_node(&self.chain, id).await?;
        if !missing.is_empty() {
            // Show the losses to the user before the node starts on an empty volume.
            self.review(&missing).await?;
            self.confirm_losses().await?;
            if request.dry_run {
                return Ok(());
            }
            self.create_volumes().await?;
        }
        let needed = self.review(&BTreeSet::new()).await?;
        self.confirm_losses().await?;
        if request.dry_run {
            return Ok(());
        }
        for &index in &needed {
            let mut report = self.call(index, false, &BTreeSet::new()).await?;
            report.table.clear();
            request
                .operator
                .receive(&report)
                .map_err(RepairError::Operator)?;
            if !report.files.is_empty() {
                let (node, command) = (self.node.name.clone(), self.command_line());
                return Err(RepairError::AwaitsParties { node, command }.into());
            }
            self.chain = self.chain.reload(self.engine).await?;
        }
        if self.needs_peer_data() {
            Box::pin(self.steps().start_from_peer()).await?;
        } else if !needed.is_empty() || self.chain.stopped()?.contains(id) {
            Box::pin(self.steps().start()).await?;
        }
        self.chain = self.chain.reload(self.engine).await?;
        let follow = || {
            self.engine
                .follow_catch_up(&self.chain, |other| other == id, self.progress)
        };
        // Show the node's progress as it catches up. Start before the pod is ready, because the node may already respond.
        Box::pin(follow()).await?;
        if let Err(error) = self.wait_until_ready(request.timeout).await {
            if !Box::pin(follow()).await? {
                return Err(error);
            }
            self.wait_until_ready(request.timeout).await?;
        }
        self.wait_until_caught_up().await?;
        let marking = edit_head(&self.chain.store, |head| {
            head.mark_repaired(id);
            head.cancel_health_checks(&[id.clone()].into());
        });
        Ok(marking.await?)
    }

    /// Returns whether the node lacks a ledger that it cannot sync, because the chain is a copy with new keys.
    fn needs_peer_data(&self) -> bool {
        let (head, id) = (&self.chain.head, &self.node.id);
        let lacks_data =
            !head.lost_volumes(id).is_empty() || head.journal().repairing.contains_key(id);
        lacks_data && head.cannot_sync()
    }

    /// Returns the plugin operations that implement the given hook for this kind of node.
    fn hooks<'b>(&'b self, hook: &'b str) -> impl Iterator<Item = ServiceOperation<'b>> {
        hooks(&self.chain.services, hook)
            .filter(|(_, operation)| about(operation) == self.node.kind)
    }

    fn steps(&self) -> NodeSteps<'_> {
        NodeSteps {
            engine: self.engine,
            request: self.request,
            progress: self.progress,
            chain: &self.chain,
            node: self.node,
            configuration: &self.configuration,
        }
    }

    /// Collects the repair plans of all plugins, and asks the operator to approve them. Returns the indexes of the `repair` hooks that have
    /// work to do.
    async fn review(&mut self, missing: &BTreeSet<String>) -> Result<Vec<usize>> {
        let volumes = missing.iter();
        let mut whole = Plan {
            actions: volumes
                .map(|name| format!("create an empty PVC for volume {name}"))
                .collect(),
            losses: Vec::new(),
        };
        let mut needed = Vec::new();
        for index in 0..self.hooks(REPAIR).count() {
            let report = self.call(index, true, missing).await?;
            let plan: Plan = serde_json::from_str(&report.table)
                .context("a plugin returned an invalid repair plan")?;
            if !plan.actions.is_empty() {
                needed.push(index);
            }
            whole.actions.extend(plan.actions);
            whole.losses.extend(plan.losses);
        }
        if self.chain.stopped()?.contains(&self.node.id) {
            whole.actions.push("start the node".to_owned());
        }
        if !needed.is_empty() {
            Box::pin(chain_engine::change::report_pauses(
                &self.chain,
                [&self.node.id],
                self.progress,
            ))
            .await?;
        }
        self.approve(whole)?;
        Ok(needed)
    }

    /// Shows the operator the new entries of a plan. Fails unless the operator approves them.
    fn approve(&mut self, mut whole: Plan) -> Result<()> {
        retain_new(&mut whole.actions, &mut self.reviewed.actions);
        retain_new(&mut whole.losses, &mut self.reviewed.losses);
        let approved = self.request.operator.approve(&self.node.name, &whole);
        if !approved.map_err(RepairError::Operator)? {
            let (node, command) = (self.node.name.clone(), self.command_line());
            return Err(RepairError::NotApproved { node, command }.into());
        }
        self.unconfirmed.extend(whole.losses);
        Ok(())
    }

    /// Removes and returns the data losses that the user has not confirmed yet. Each loss is formatted as `loses ...`, for the confirmation
    /// prompt.
    fn take_losses(&mut self) -> Vec<String> {
        let losses = self.unconfirmed.drain(..);
        losses.map(|loss| format!("loses {loss}")).collect()
    }

    async fn confirm_losses(&mut self) -> Result<()> {
        let losses = self.take_losses();
        if losses.is_empty() {
            return Ok(());
        }
        let mut step = Step::deletion(format!("the repair of {}", self.node.name), losses);
        step.command = Some(self.command_line());
        guard(self.engine, self.request, step, self.progress).await
    }

    fn command_line(&self) -> String {
        let chain = &self.chain.resolved;
        repair_command(&self.node.name, &chain.chain, &chain.namespace)
    }

    /// Replaces the lost PVC that the node has kept from its earlier deployment.
    async fn replace_earlier_claim(&mut self, claim: &str) -> Result<()> {
        let declared = self
            .chain
            .services
            .iter()
            .flat_map(|service| &service.plugin.descriptor.volumes);
        let volumes: BTreeSet<String> =
            declared.take(1).map(|volume| volume.name.clone()).collect();
        self.review(&volumes).await?;
        self.confirm_losses().await?;
        if self.request.dry_run {
            return Ok(());
        }
        if lost_volumes::needs_repair(&self.chain.services, &self.node.kind) {
            edit_head(&self.chain.store, |head| {
                head.mark_lost_volumes(&self.node.id, volumes.clone());
            })
            .await?;
        }
        leftovers::replace_claim(&self.chain, self.node, claim, self.request.timeout).await?;
        self.chain = self.chain.reload(self.engine).await?;
        // The plugins can also examine a node that does not start.
        let _ = self.wait_until_ready(FIRST_START).await;
        Ok(())
    }

    /// Creates empty PVCs in place of the missing PVCs, and records that their data was lost. Normally does this for all selected nodes at
    /// once, because this node may need the other nodes in order to catch up.
    async fn create_volumes(&mut self) -> Result<()> {
        let (chain, steps) = (&self.chain, self.steps());
        let selected = selected_nodes(chain, self.request.nodes)?.into_iter();
        // If the plugin can repair one node at a time, create the volumes of this node only. Voters that start together with empty logs
        // could form a separate quorum.
        let is_alone = self.hooks(REPAIR).any(takes_lost_nodes);
        let selected = selected.filter(|node| !is_alone || node.id == self.node.id);
        let nodes = selected.map(|node| node.id.clone()).collect();
        Box::pin(self.engine.replace_lost_volumes(
            chain,
            &nodes,
            self.request.timeout,
            self.progress,
        ))
        .await?;
        if let Err(error) = volumes::workload(chain, self.node).await
            && let Some(BackupError::NoWorkload(_)) = error.downcast_ref()
        {
            steps.amend(Amendment::Spec(json!({}))).await?;
        }
        self.chain = self.chain.reload(self.engine).await?;
        // Give the node some time to start. Ignore a timeout, because the plugins can also examine a node that does not start.
        if !self.needs_peer_data() {
            let _ = self.wait_until_ready(FIRST_START).await;
        }
        Ok(())
    }

    /// Calls the `repair` hook at `index`. If `plan` is true, the hook only describes its actions, and may not change the chain.
    async fn call(&self, index: usize, plan: bool, missing: &BTreeSet<String>) -> Result<Report> {
        let (chain, id) = (&self.chain, &self.node.id);
        let hook = self.hooks(REPAIR).nth(index);
        let hook = hook.ok_or(RepairError::PluginsChanged)?;
        let ready = chain.ready_nodes().await?;
        let args = Arguments {
            plan,
            ready: ready.into_iter().collect(),
            lost_volumes: chain
                .head
                .lost_volumes(id)
                .union(missing)
                .cloned()
                .collect(),
        };
        let mut args = json!(args);
        if takes_lost_nodes(hook) {
            chain_model::object::set(&mut args, &[], "lostNodes", json!(lost_nodes(chain).await?));
        }
        let network = NetworkHooks::new(chain)?;
        let secrets = network.secrets(hook, id).await?;
        let steps = self.steps();
        let mut executor = network.quiet_executor();
        if !plan {
            executor = network.executor(self.progress, Some(&steps));
            executor.terminal = self.request.terminal;
        }
        network.call(hook, id, args, secrets, &executor).await
    }

    async fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        let node = self.node;
        let workload = node.workload.as_deref().unwrap_or_default();
        let Some(name) = workload.strip_prefix("statefulset/") else {
            return Ok(());
        };
        let connection = self.chain.clusters.of(&node.cluster)?;
        let target = WaitTarget::StatefulSet(name.to_owned());
        let ready = wait(
            connection,
            &node.namespace,
            &target,
            WaitCondition::Ready,
            timeout,
        );
        ready.await.map_err(|error| {
            let chain = &self.chain.resolved;
            let logs = suggest!("logs", node.name, "--chain", chain.chain, "--tail", "20");
            let logs = logs.in_namespace(&chain.namespace);
            RepairError::NotReady { error, logs }.into()
        })
    }

    /// Waits until the node has caught up with the other nodes. Uses the same health checks that run after a restart.
    async fn wait_until_caught_up(&self) -> Result<()> {
        let network = NetworkHooks::new(&self.chain)?;
        let executor = network.executor(self.progress, None);
        // Use the plugin's own time limit unless the engine has a hook timeout, because syncing a whole ledger can take a long time.
        let deadline = self.engine.hook_timeout.map(|limit| Instant::now() + limit);
        for hook in self.hooks(GATE) {
            let call = network.call(
                hook,
                &self.node.id,
                json!({}),
                Secrets::default(),
                &executor,
            );
            match deadline {
                None => call.await?,
                Some(deadline) => {
                    let late = format!("{} has not caught up with the other nodes", self.node.name);
                    tokio::time::timeout_at(deadline, call)
                        .await
                        .context(late)??
                }
            };
        }
        Ok(())
    }
}
