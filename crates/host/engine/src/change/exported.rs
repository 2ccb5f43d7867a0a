//! Keeps this party's addresses stable once other parties know them. Reports when the other parties need a newly exported bundle.

use anyhow::Result;
use chain_cluster::assigned_ports::{self, external_ports};
use chain_diagnostic::Diagnostic;
use chain_model::state::labels::select_same_pods;

use super::{ChangeError, Plan};
use crate::event::change::ChangeEvent;
use crate::export::hosts;
use crate::export::ports::{self, NodePorts, Services};
use crate::export::record::{self, Record};
use crate::stored::ChainContext;
use crate::{Engine, Progress, transaction};

/// Returns the chain's Services twice: as they are in the cluster, and as they are planned. Returns `None` if no other party
/// uses these Services, or if the plan does not apply Services.
async fn published_services(plan: &Plan) -> Result<Option<(Services, Services)>> {
    let prepared = &plan.prepared;
    if plan.request.is_scheduled
        || plan.request.scaled.is_some()
        || !record::is_published(&prepared.head, &prepared.outcome.public)
    {
        return Ok(None);
    }
    let Some(stored) = &prepared.stored else {
        return Ok(None);
    };
    let live = ports::live_services(&plan.chain.clusters, &stored.head).await?;
    let planned = prepared
        .objects
        .iter()
        .filter_map(|object| object.of_kind("Service"));
    Ok(Some((
        live,
        planned
            .map(|service| (service.id(), service.into_owned().value))
            .collect(),
    )))
}

/// Refuses to close or change a port that other parties connect to. The damage would go unnoticed until the next restart, because
/// existing connections stay open.
pub(super) async fn check_exported_ports(plan: &Plan) -> Result<()> {
    let (prepared, options) = (&plan.prepared, &plan.request.options);
    let parties: Vec<&str> = prepared
        .outcome
        .public
        .parties
        .keys()
        .map(String::as_str)
        .collect();
    if parties.is_empty() || !prepared.changed || options.allow_quorum_loss || options.only_stops {
        return Ok(());
    }
    let Some((live, planned)) = published_services(plan).await? else {
        return Ok(());
    };
    let dialed = ports::dialed(&plan.request.resolved, &prepared.outcome.subjects);
    let mut affected = Vec::new();
    for (id, service) in live
        .iter()
        .filter(|(id, _)| prepared.previous.contains(id) || planned.contains_key(id))
    {
        let after = planned.get(id).map(external_ports).unwrap_or_default();
        let loses_port = external_ports(service).iter().any(|(name, number)| {
            dialed.contains(name.as_str())
                && after
                    .get(name)
                    .is_none_or(|fixed| fixed.is_some() && fixed != number)
        });
        // Report a lost port only if the plan still has a Service for the same pods. If no such Service remains, the node itself
        // is being removed.
        if loses_port
            && planned
                .values()
                .any(|other| select_same_pods(other, service))
        {
            affected.push(id.to_string());
        }
    }
    if affected.is_empty() {
        return Ok(());
    }
    let problem = format!(
        "this change closes or moves the peer port of {}, so the other parties ({}) could not connect, and the network may halt",
        affected.join(", "),
        parties.join(", ")
    );
    let hint = "keep the current `expose` settings; to change the addresses anyway, add --allow-quorum-loss, and then send each party a new bundle";
    Err(ChangeError::Preflight(vec![Diagnostic::from(problem).hint(hint)]).into())
}

/// Makes each Service keep the node ports that other parties know from an earlier `export`. Requests each of these ports from
/// the API server again. Skips a port if it is in use, or if the spec sets a different port.
pub(super) async fn keep_exported_ports(plan: &mut Plan) -> Result<()> {
    let Some((live, planned)) = published_services(plan).await? else {
        return Ok(());
    };
    let home = &plan.request.resolved.namespace;
    let (exported, assigned) = (
        NodePorts::of(&plan.prepared.head),
        NodePorts::of_services(&live, home),
    );
    if exported.is_empty() && !assigned.is_empty() {
        // Record the current ports if none are recorded. That happens if an earlier release or a read-only user exported the chain.
        return Ok(transaction::edit_head(&plan.chain.store, |head| assigned.store(head)).await?);
    }
    let dialed = ports::dialed(&plan.request.resolved, &plan.prepared.outcome.subjects);
    for (id, service) in &planned {
        let (specified, current) = (external_ports(service), assigned.get(id, home));
        let mut all = exported.get(id, home);
        all.retain(|name, number| {
            number.is_some()
                && specified.get(name) == Some(&None)
                && current.get(name) != Some(&*number)
        });
        // Prepare a fallback list with only the ports that other parties connect to. The request for all ports fails if a port
        // for clients is already in use. The fallback then still keeps the ports that other parties need.
        let mut for_peers = all.clone();
        for_peers.retain(|name, _| dialed.contains(name.as_str()));
        let connection = plan.chain.clusters.of(&id.cluster)?;
        for wanted in [all, for_peers].iter().filter(|ports| !ports.is_empty()) {
            if assigned_ports::request(connection, id, service, wanted, live.contains_key(id))
                .await?
            {
                for part in &mut plan.parts {
                    part.listed = None;
                }
                break;
            }
        }
    }
    Ok(())
}

/// Warns if a node's `host` setting does not point to that node. Also warns if the chain has changed since the last `export`, so
/// that other parties need a new bundle. Errors during these checks are ignored, because `doctor` can repeat the checks.
pub(super) async fn report_addresses(plan: &Plan, engine: &Engine, progress: &Progress) {
    let head = &plan.prepared.head;
    let has_hosts = head.applied > 0 && hosts::are_set(&plan.prepared.outcome.subjects);
    if (has_hosts || Record::of(head).is_some())
        && plan.request.scaled.is_none()
        && let Ok(chain) = ChainContext::current(engine, &plan.chain.primary, &head.chain).await
    {
        for warning in record::check(&chain).await.unwrap_or_default() {
            progress.emit(ChangeEvent::PreflightWarning(&warning));
        }
    }
}
