//! Finds what would prevent a chain from being applied, and which objects have drifted.

use chain_cluster::preflight::{self, Finding, Severity};
use chain_cluster::{ClusterError, capacity};
use chain_diagnostic::{suggest, text, with_causes};
use chain_model::spec::changes;

use super::Plan;
use super::checks::{check_claims, namespace_states};
use super::diff;
use super::part::Part;
use chain_cluster::object_api::identify;
use chain_cluster::rights::Right;
use chain_model::finding::{Code, Remedy};
use chain_model::spec::schedule::object_name;
use chain_model::state::ObjectId;

/// The maximum number of differences to list in the finding about one object.
const MAX_NAMED: usize = 3;

/// Returns the problems in all clusters of the chain, without stopping at the first error.
pub async fn examine(plan: &Plan) -> Vec<Finding> {
    let mut found = Vec::new();
    for part in &plan.parts {
        let mut findings = match Box::pin(examine_part(plan, part)).await {
            Ok(findings) => findings,
            // Convert the error into a finding, and continue. An unreachable cluster must not hide the findings of the other
            // clusters.
            Err(error) => vec![Code::CheckFailed.error(with_causes(&error))],
        };
        if !part.cluster.is_empty() {
            for finding in &mut findings {
                finding.message = text!("{} in {}", finding.message, part.cluster);
            }
        }
        found.extend(findings);
    }
    found
}

/// Removes the RBAC objects of scheduled tasks from the plan if the user is not allowed to read them. For example, the
/// Kubernetes role `edit` does not allow that.
pub async fn omit_unreadable_roles(plan: &mut Plan) -> Result<(), ClusterError> {
    const RBAC: &str = "rbac.authorization.k8s.io";
    let (resolved, home) = (&plan.request.resolved, &plan.chain.primary);
    let names: Vec<String> = resolved
        .spec
        .schedules
        .keys()
        .map(|key| object_name(&resolved.chain, key))
        .collect();
    if names.is_empty()
        || home
            .rights(&home.namespace)
            .await?
            .missing(&Right::each(RBAC, "roles", &["list"]))
            .is_empty()
    {
        return Ok(());
    }
    let is_kept = |id: &ObjectId| id.group != RBAC || !names.contains(&id.name);
    plan.prepared.revision.inventory.retain(is_kept);
    plan.prepared.previous.retain(is_kept);
    for part in &mut plan.parts {
        part.objects.retain(|object| {
            identify(object, &part.cluster, &home.namespace).is_ok_and(|id| is_kept(&id))
        });
    }
    Ok(())
}

async fn examine_part(plan: &Plan, part: &Part) -> Result<Vec<Finding>, ClusterError> {
    let connection = &part.connection;
    let states = namespace_states(connection, part.namespaces.iter()).await?;
    let claims: Vec<String> = plan.prepared.claims.iter().cloned().collect();
    let claims = part.claims(&claims);
    let mut findings =
        check_claims(&plan.prepared, connection, &part.namespaces, claims, false).await?;
    let objects = plan.apply_plan(part);
    findings.extend(preflight::before_apply(connection, &objects, &states).await?);
    Box::pin(chain_cluster::apply::request_warnings(connection, &objects)).await?;
    findings.retain(|finding| finding.severity != Severity::Reserved);
    findings.extend(capacity::check(connection, &part.objects, &plan.chain.uid).await?);
    // Ignore errors, because the checks above have reported the objects that the API server refuses.
    let changed = diff::changed_objects(plan, part).await.unwrap_or_default();
    let chain = &plan.request.resolved.chain;
    let diff = suggest!("diff", chain);
    let hint = if part.from_git {
        format!(
            "to see all differences, run `{diff}`; to revert them, sync the chain with Argo CD or Flux"
        )
    } else {
        let apply = suggest!("apply", chain);
        format!("to see all differences, run `{diff}`; to revert them, run `{apply}`")
    };
    for change in changed {
        let (Some(live), Some(merged)) = (&change.live, &change.merged) else {
            continue;
        };
        let fields = changes::summary(&changes::changes(live, merged), MAX_NAMED);
        let message = format!(
            "{} differs from the chain's configuration: {fields}",
            change.id
        );
        let remedy = if part.from_git {
            Remedy::Manual
        } else {
            Remedy::APPLY
        };
        findings.push(Finding {
            remedy,
            ..Code::Drift.warning(message).hint(hint.clone())
        });
    }
    Ok(findings)
}
