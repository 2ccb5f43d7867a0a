//! Recovers nodes that are blocked by a failed Kubernetes node or a pending volume expansion. This runs for all selected nodes before
//! any plugin examines a node, because one node may need the others to catch up.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::labels::{label, meta};
use chain_cluster::outage::{Advice, HostState, Outage, host_of, repair_command};
use chain_cluster::request::Preconditions;
use chain_cluster::scheduling::condition;
use chain_cluster::volume_pod::wait_stopped;
use chain_cluster::volume_usage::is_expanding;
use chain_model::reasons::list;
use chain_model::state::labels::WORKLOAD;
use chain_plugin_sdk::repair::Plan;
use chain_verdict::{Change, Need, Outcome};
use serde_json::Value;

use super::{NodeRepair, RepairError, Request};
use crate::backup::volumes;
use chain_engine::change::{Options, with_descendants};
use chain_engine::consent::Step;
use chain_engine::guard::Holders;
use chain_engine::operate::OperationError;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::chain_context::ChainContext;
use chain_engine::stored::live_nodes;
use chain_engine::stored::live_nodes::LiveNode;
use chain_engine::{Engine, Progress};

const CLAIM: &str = "PersistentVolumeClaim";

/// Replaces the pods that are on failed Kubernetes nodes, and completes pending volume expansions.
///
/// An expansion requires stopping the node. So it is postponed for a node that is ready, because the quorum needs that node until the other
/// nodes are repaired. Returns the nodes whose expansion was postponed.
pub(super) async fn recover<'a>(
    engine: &Engine,
    chain: &'a ChainContext,
    request: &Request<'_>,
    repairs: &mut [NodeRepair<'_>],
    progress: &Progress,
) -> Result<Vec<LiveNode<'a>>> {
    let mut nodes = live_nodes::read(chain, &|node| {
        repairs.iter().any(|repair| repair.node.id == node.id)
    })
    .await?;

    let outages = live_nodes::outages(&nodes).await?;
    if !outages.is_empty() {
        Box::pin(review(engine, chain, request, repairs, &outages, progress)).await?;
    }
    for (node, outage) in outages.iter().filter(|_| !request.dry_run) {
        replace(node, outage).await?;
    }
    let mut restarted: BTreeSet<&String> =
        outages.iter().map(|(node, _)| &node.subject.id).collect();
    for node in nodes
        .iter()
        .filter(|node| !node.is_ready() && node.claims.iter().any(is_expanding))
    {
        if restarted.insert(&node.subject.id)
            && let Some(repair) = repairs
                .iter_mut()
                .find(|repair| repair.node.id == node.subject.id)
        {
            Box::pin(repair.expand_volumes(node)).await?;
        }
    }
    // Do not wait for a node whose PVC was unreachable. That node cannot start until it has a new PVC.
    restarted.retain(|id| {
        outages
            .iter()
            .all(|(node, outage)| node.subject.id != **id || outage.unreachable_claims.is_empty())
    });
    await_starts(repairs, &restarted).await;
    nodes.retain(|node| node.is_ready() && node.claims.iter().any(is_expanding));
    Ok(nodes)
}

/// Checks that the pods on the failed Kubernetes nodes may be replaced, and that their unreachable PVCs may be deleted. Fails if not.
async fn review(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request<'_>,
    repairs: &mut [NodeRepair<'_>],
    outages: &[(&LiveNode<'_>, Outage)],
    progress: &Progress,
) -> Result<()> {
    let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
    let found: Vec<&Outage> = outages.iter().map(|(_, outage)| outage).collect();
    let command = repair_command(&found, name, home).to_string();
    let (mut advice, mut lost, mut claims) = (Advice::default(), BTreeSet::new(), Vec::new());
    for (node, outage) in outages {
        advice.locate(node.connection, outage).await?;
        for claim in lost_claims(node, outage) {
            lost.insert(node.subject.id.clone());
            claims.push(format!("deletes PVC {}", meta(claim, "name")));
        }
    }
    let names: Vec<&str> = outages
        .iter()
        .map(|(node, _)| node.subject.name.as_str())
        .collect();
    let mut step = Step::deletion(format!("the repair of {}", list(&names)), claims);
    step.command = Some(command.clone());
    if !lost.is_empty() {
        step.copies = Holders::observe(chain).await?.without(&lost);
        step.remedies.push(advice.wait_for_host(&found).into());
    }
    if !step.copies.unseen().is_empty() {
        step.remedies.push("if another node has the ledger, start that node first; if the volumes are lost for good, restore a backup".into());
    }
    let lacks_consent = |outage: &&Outage| {
        let mut claims = outage.unreachable_claims.iter();
        may_still_run(outage, request)
            || !claims.all(|claim| request.operator.allows_deletion(claim))
    };
    if !request.dry_run && found.iter().any(lacks_consent) {
        advice.has_other_copy = step.copies.unseen().is_empty() || engine.consent.allow_data_loss;
        advice.is_repair = true;
        return Err(needs_confirmation(chain, &advice, &found));
    } else if !request.dry_run {
        engine.consent.check_copies(&step)?;
    }
    for (node, outage) in outages {
        let Some(repair) = repairs
            .iter_mut()
            .find(|repair| repair.node.id == node.subject.id)
        else {
            continue;
        };
        let mut reviewed = Box::pin(repair.review_replacement(node, outage)).await;
        if let Err(error) = &mut reviewed
            && let Some(RepairError::NotApproved { command: own, .. }) = error.downcast_mut()
        {
            own.clone_from(&command);
        }
        reviewed?;
        step.effects.extend(repair.take_losses());
    }
    if step.effects.is_empty() {
        return Ok(());
    }
    super::guard(engine, request, step.clone(), progress).await?;
    if !request.dry_run && !engine.consent.yes && !lost.is_empty() {
        // Check again that other nodes still have the ledger. Their copies may have been lost while the user was reading the plan.
        step.copies = Holders::observe(chain).await?.without(&lost);
        engine.consent.check_copies(&step)?;
    }
    Ok(())
}

/// Returns whether the pod's Kubernetes node may only be cut off, and the operator has not confirmed that it is powered off.
pub(super) fn may_still_run(outage: &Outage, request: &Request<'_>) -> bool {
    outage.host == Some(HostState::Silent)
        && !request.operator.confirms_power_off(host_of(&outage.pod))
}

/// Returns the error for outages whose repair lacks a confirmation. Its hints name the flags.
pub(super) fn needs_confirmation(
    chain: &ChainContext,
    advice: &Advice,
    outages: &[&Outage],
) -> anyhow::Error {
    let problems = advice.findings(outages, &chain.head.chain, &chain.resolved.namespace);
    let chain = chain.head.chain.clone();
    anyhow::Error::new(OperationError::Unhealthy { chain, problems })
        .context("the repair needs a confirmation")
}

/// Returns the plan's entry for replacing the pod, or `None` if the pod is not scheduled.
pub(super) fn replacement(outage: &Outage) -> Option<String> {
    let host = host_of(&outage.pod);
    outage
        .host
        .map(|_| format!("replace the pod on Kubernetes node {host}"))
}

/// Waits for starting nodes, so that the plugins do not mistake them for broken nodes. A node that fails to start is still examined.
async fn await_starts(repairs: &[NodeRepair<'_>], nodes: &BTreeSet<&String>) {
    let starting = repairs
        .iter()
        .filter(|repair| !repair.request.dry_run && nodes.contains(&repair.node.id));
    futures::future::join_all(
        starting.map(|repair| repair.wait_until_ready(repair.request.timeout)),
    )
    .await;
}

/// Returns the PVCs to delete. A PVC that the user has created is never deleted.
fn lost_claims<'a>(node: &'a LiveNode<'_>, outage: &Outage) -> impl Iterator<Item = &'a Value> {
    node.claims.iter().filter(|claim| {
        outage
            .unreachable_claims
            .iter()
            .any(|name| name == meta(claim, "name"))
    })
}

async fn replace(node: &LiveNode<'_>, outage: &Outage) -> Result<()> {
    // Check that the outage still exists. The Kubernetes node may have recovered while the user was reading the plan.
    let current = chain_cluster::outage::find(node.connection, std::iter::once(&node.pod)).await?;
    if !current
        .iter()
        .any(|now| now.host >= outage.host && now.unreachable_claims == outage.unreachable_claims)
    {
        return Ok(());
    }
    let kind = node.connection.kind_of("v1", CLAIM).await?;
    for claim in lost_claims(node, outage) {
        let conditions = Preconditions {
            uid: Some(meta(claim, "uid").to_owned()),
            resource_version: None,
        };
        node.connection
            .delete(
                &kind,
                &node.subject.namespace,
                meta(claim, "name"),
                &conditions,
            )
            .await?;
    }
    if outage.host.is_some() {
        node.connection.force_delete_pod(&node.pod).await?;
    }
    Ok(())
}

impl NodeRepair<'_> {
    async fn review_replacement(&mut self, node: &LiveNode<'_>, outage: &Outage) -> Result<()> {
        let mut plan = Plan::default();
        plan.actions.extend(replacement(outage));
        let claims: Vec<&str> = lost_claims(node, outage)
            .map(|claim| meta(claim, "name"))
            .collect();
        plan.actions
            .extend(claims.iter().map(|claim| format!("delete PVC {claim}")));
        self.approve(plan)?;
        if !claims.is_empty() {
            // Ask the plugins before the PVCs are deleted. The plugins list the data that the network cannot restore, or they refuse the
            // repair.
            let volumes = claims.iter().filter_map(|claim| {
                claim
                    .strip_prefix(label(&node.pod, WORKLOAD))?
                    .strip_prefix('-')
            });
            self.review(&volumes.map(str::to_owned).collect()).await?;
        }
        Ok(())
    }

    /// Pauses the node until its storage driver has expanded the volumes.
    pub(super) async fn expand_volumes(&mut self, node: &LiveNode<'_>) -> Result<()> {
        self.approve(Plan {
            actions: vec!["stop the node until its volumes are expanded".to_owned()],
            losses: Vec::new(),
        })?;
        if self.request.dry_run {
            return Ok(());
        }
        let (chain, id, timeout) = (&self.chain, &self.node.id, self.request.timeout);
        // Like a restart, the expansion may interrupt a chain that can never spare this node, such as its only orderer.
        let ready = chain.ready_nodes().await?;
        let view = Box::pin(NetworkHooks::new(chain)?.view(&Vec::from_iter(ready.clone()))).await?;
        let view = view.with_pods(|id| ready.contains(id));
        let shortages = view.judge(&Change::restart([id.clone()].into())).shortages;
        let is_unavoidable = shortages
            .iter()
            .all(|shortage| shortage.outcome == Outcome::Pauses)
            && shortages
                .iter()
                .any(|shortage| matches!(shortage.need, Need::Quorum(_)));
        let options = Options {
            timeout,
            allow_quorum_loss: self.request.allow_quorum_loss || !node.is_ready() || is_unavoidable,
            ..Options::default()
        };
        let (connection, workload) = volumes::workload(chain, self.node).await?;
        Box::pin(self.engine.pause(
            chain,
            std::slice::from_ref(id),
            None,
            options,
            self.progress,
        ))
        .await?;
        let expanding = async {
            wait_stopped(&connection, &workload, timeout).await?;
            let kind = connection.kind_of("v1", CLAIM).await?;
            // Stop waiting for a PVC once only its file system remains to be resized. The kubelet does that when it next mounts the volume.
            let is_waiting = |claim: Value| {
                is_expanding(&claim)
                    && condition(&claim, "FileSystemResizePending", "status") != "True"
            };
            for claim in &node.claims {
                while connection
                    .get(&kind, &connection.namespace, meta(claim, "name"))
                    .await?
                    .is_some_and(is_waiting)
                {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                }
            }
            Ok(())
        };
        let expanded = tokio::time::timeout(timeout, expanding).await;
        Box::pin(
            self.engine
                .resume(chain, &with_descendants(chain, id)?, timeout, self.progress),
        )
        .await?;
        expanded.context(format!(
            "the storage driver has not expanded the volumes of {}",
            self.node.name
        ))?
    }
}
