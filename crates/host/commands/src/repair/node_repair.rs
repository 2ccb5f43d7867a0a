//! Repairs one node: reviews the plugins' plans, creates missing volumes, and waits until the node has caught up.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::status::repair_command;
use chain_cluster::wait::{WaitCondition, WaitTarget, wait};
use chain_diagnostic::suggest;
use chain_operate::operate::{GATE, REPAIR, about, hooks};
use chain_operate::secrets::Secrets;
use chain_plugin_sdk::repair::{Arguments, Plan};
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use serde_json::json;
use tokio::time::Instant;

use super::node_steps::Configuration;
use super::node_steps::NodeSteps;
use super::{RepairError, Request, guard, selected_nodes};
use crate::backup::{BackupError, volumes};
use crate::take_over::leftovers;
use chain_engine::consent::Step;
use chain_engine::operate::ServiceOperation;
use chain_engine::operate::cluster_executor::{Amend as _, Amendment};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::{ChainContext, lost_volumes};
use chain_engine::transaction::edit_head;
use chain_engine::{Engine, Progress};

/// How long a node gets to start on a new volume before plugins examine it. Some nodes cannot start until they are repaired.
const FIRST_START: Duration = Duration::from_secs(20);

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
pub(super) struct NodeRepair<'a> {
    pub engine: &'a Engine,
    pub request: &'a Request<'a>,
    pub progress: &'a Progress,
    pub node: &'a Subject,
    /// The chain. It is read again after each change.
    pub chain: ChainContext,
    /// The entries of the repair plan that the operator has already seen.
    pub reviewed: Plan,
    /// The data losses that the plan has shown to the operator, but that the user has not confirmed yet.
    pub unconfirmed: Vec<String>,
    pub configuration: Configuration,
}

impl NodeRepair<'_> {
    pub async fn run(&mut self) -> Result<()> {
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
    pub async fn review(&mut self, missing: &BTreeSet<String>) -> Result<Vec<usize>> {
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
    pub fn approve(&mut self, mut whole: Plan) -> Result<()> {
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
    pub fn take_losses(&mut self) -> Vec<String> {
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

    pub fn command_line(&self) -> String {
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

    pub async fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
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
