//! Replaces the pods of add-ons whose Kubernetes node is down. The volumes of an add-on have no other copy, so they are never deleted.

use anyhow::Result;
use chain_cluster::labels::label;
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_cluster::outage::{self, Advice, Outage};
use chain_engine::stored::ChainContext;
use chain_model::addon::is_addon_kind;
use chain_model::state::head::name_of_id;
use chain_model::state::labels::{KIND, NODE};
use chain_plugin_sdk::repair::Plan;

use super::infrastructure::{may_still_run, needs_confirmation, replacement};
use super::{RepairError, Request};

/// Returns the namespace of the add-on with this name, or `None` if the name belongs to a node or to nothing.
pub(super) fn namespace_of<'a>(chain: &'a ChainContext, name: &str) -> Option<&'a String> {
    let mut subjects = chain.head.subjects.iter();
    let (_, record) =
        subjects.find(|(id, record)| name_of_id(id) == name && is_addon_kind(&record.kind))?;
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
    if !request.dry_run && stuck.iter().any(|outage| may_still_run(outage, request)) {
        return Err(needs_confirmation(chain, &Advice::default(), &stuck));
    }
    let mut plan = Plan::default();
    plan.actions.extend(outages.iter().filter_map(replacement));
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
