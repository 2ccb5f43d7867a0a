//! Replaces the pods of add-ons whose Kubernetes node is down. The volumes of an add-on have no other copy, so they are never deleted.

use anyhow::{Context as _, Result};
use chain_cluster::labels::label;
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_cluster::outage::{self, HostState, Outage, host_of};
use chain_engine::operate::OperationError;
use chain_engine::stored::ChainContext;
use chain_model::addon::is_addon_kind;
use chain_model::state::labels::{KIND, NODE};
use chain_plugin_sdk::repair::Plan;

use super::{RepairError, Request};

/// Returns the namespace of the add-on with this name, or `None` if the name belongs to a node or to nothing.
pub(super) fn namespace_of<'a>(chain: &'a ChainContext, name: &str) -> Option<&'a String> {
    let mut subjects = chain.head.subjects.iter();
    let (_, record) = subjects.find(|(id, _)| {
        id.split_once('/')
            .is_some_and(|(kind, own)| own == name && is_addon_kind(kind))
    })?;
    let is_node = chain.nodes().any(|node| node.name == name);
    (!is_node).then_some(&record.namespace)
}

/// Replaces the stuck pods of one add-on. Fails if their Kubernetes node may still be running.
pub(super) async fn recover(
    chain: &ChainContext,
    request: &Request<'_>,
    name: &str,
    namespace: &str,
) -> Result<()> {
    let connection = chain.clusters.of("")?;
    let wanted = ApiKind::known("", "Pod").map(|kind| (kind, namespace.to_owned()));
    let wanted = wanted.into_iter().collect();
    let pods = LiveObjects::list(connection, "", &chain.head.chain, &wanted).await?;
    let pods = pods.iter().map(|(_, pod)| pod);
    let own = pods.filter(|pod| is_addon_kind(label(pod, KIND)) && label(pod, NODE) == name);
    let outages = outage::find(connection, own).await?;
    let stuck: Vec<&Outage> = outages.iter().filter(|one| one.host.is_some()).collect();
    let is_unconfirmed = |outage: &&Outage| {
        outage.host == Some(HostState::Silent)
            && !request.operator.confirms_power_off(host_of(&outage.pod))
    };
    if !request.dry_run && stuck.iter().any(is_unconfirmed) {
        let problems = outage::findings(&stuck, &chain.head.chain, &chain.resolved.namespace);
        let chain = chain.head.chain.clone();
        return Err(OperationError::Unhealthy { chain, problems })
            .context("the repair needs a confirmation");
    }
    let mut plan = Plan::default();
    for outage in &stuck {
        let host = host_of(&outage.pod);
        plan.actions
            .push(format!("replace the pod on Kubernetes node {host}"));
    }
    if stuck.is_empty() {
        plan.actions
            .push("change nothing, because no pod is on a failed Kubernetes node".to_owned());
    }
    let approval = request.operator.approve(name, &plan);
    if approval.map_err(RepairError::Operator)? && !request.dry_run {
        for outage in stuck {
            connection.force_delete_pod(&outage.pod).await?;
        }
    }
    Ok(())
}
