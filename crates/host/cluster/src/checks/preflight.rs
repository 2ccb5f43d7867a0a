//! Preflight checks, which catch most errors before anything is written.
//!
//! There are two rounds. [`before_claim`] needs no objects, and checks the Kubernetes version, permissions, namespaces and conflicts with
//! values that other chains have reserved (exclusive claims). [`before_apply`] checks the final objects: node ports, quotas, and a server
//! dry run of objects and pods. Node ports and quotas need their own checks, because a dry run accepts ports that are out of range and
//! counts each object separately. A check is skipped if the user may not read its input, and the API server then decides during the apply.

pub(crate) mod claims;
mod finding;
mod namespaces;
mod node_ports;
mod pods;
mod rights;
mod version;
mod volumes;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::Diagnose;
use futures::future::{try_join_all, try_join3};
use serde_json::Value;

use self::claims::check_claims;
use self::finding::sort;
use self::node_ports::check_node_ports;
use self::pods::check_pods;
use self::rights::check_rights;
use self::version::check_version;
use crate::apply::{ApplyPlan, preview_samples};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::object_api::identify;
use crate::rights::Right;
use crate::{checks::quota, checks::storage_class, spread};
use chain_model::finding::Code;

pub use finding::{Finding, Severity};
pub use namespaces::{NamespaceState, cluster_uid, ensure_namespace, namespace_state};
pub use node_ports::{NodePortBlock, find_free_node_ports, fixed_node_ports};
pub(crate) use rights::join_rights;
pub use rights::needed_rights;
pub use version::MINIMUM_KUBERNETES;

/// The input of [`before_claim`].
#[derive(Debug, Clone)]
pub struct ClaimChecks<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID, or "" if it has no UID yet.
    pub uid: &'a str,
    /// The namespaces of this cluster in which the chain has objects.
    pub namespaces: &'a BTreeSet<String>,
    /// The kinds that will be applied, as (group, kind).
    pub kinds: &'a BTreeSet<(String, String)>,
    /// The values that the chain's plugins reserve, such as node ports. No other chain in the cluster may use them.
    pub claims: &'a [String],
    /// Whether the command writes key Secrets, as `create` and `scale` do. False if pods only mount existing key Secrets.
    pub makes_vaults: bool,
    /// The permissions that plugins may need to reach pods during the apply. They might go unused, so a missing permission is only a
    /// warning.
    pub plugin_rights: &'a BTreeSet<Right>,
}

/// Runs the first round of checks, before the chain's state is written. Returns errors first, then warnings.
pub async fn before_claim(
    connection: &Connection,
    checks: &ClaimChecks<'_>,
) -> Result<Vec<Finding>, ClusterError> {
    let (version, rights, claims) = try_join3(
        connection.get_path("/version"),
        check_rights(connection, checks),
        check_claims(connection, checks),
    )
    .await?;
    let mut findings = claims;
    findings.extend(check_version(&version));
    findings.extend(rights);
    sort(&mut findings);
    Ok(findings)
}

/// Runs the second round of checks, before the objects are applied. `states` describes the plan's namespaces. Objects in a namespace
/// that does not exist yet are left out of the dry run.
pub async fn before_apply(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
    states: &BTreeMap<String, NamespaceState>,
) -> Result<Vec<Finding>, ClusterError> {
    if let Some(finding) = crate::routes::check_installed(connection, plan.objects).await? {
        return Ok(vec![finding]);
    }
    let missing = |namespace: &str| states.get(namespace) == Some(&NamespaceState::Missing);
    let there = states.keys().filter(|namespace| !missing(namespace));
    let quotas = there.map(|namespace| async move {
        let quotas = quota::quotas(connection, namespace).await?;
        Ok::<_, ClusterError>((namespace.as_str(), quotas))
    });
    // The API server rejects every object in a missing namespace.
    let mut known = Cow::Borrowed(plan.objects);
    if states.keys().any(|namespace| missing(namespace)) {
        known
            .to_mut()
            .retain(|object| !missing(namespace_of(connection, object)));
    }
    let known_plan = ApplyPlan {
        objects: &known,
        ..plan.clone()
    };
    let (mut findings, quotas, mut samples) = try_join3(
        check_node_ports(connection, plan, states),
        try_join_all(quotas),
        preview_samples(connection, &known_plan),
    )
    .await?;
    let mut objects = BTreeMap::new();
    for object in known.iter() {
        let id = identify(object, plan.cluster, &connection.namespace)?;
        objects.insert(id, object);
    }
    let mut full = BTreeSet::new();
    for (namespace, quotas) in &quotas {
        let here = objects.iter().filter(|(id, _)| id.namespace == *namespace);
        let here: Vec<_> = here.map(|(id, object)| (id.clone(), *object)).collect();
        let found = quota::check(namespace, quotas, &here, &samples);
        if found
            .iter()
            .any(|finding| finding.severity == Severity::Error)
        {
            full.insert(*namespace);
        }
        findings.extend(found);
    }
    findings.extend(check_pods(&samples, &objects, states, &full));
    let is_new = |object: &Value| {
        identify(object, plan.cluster, &connection.namespace)
            .is_ok_and(|id| missing(&id.namespace) || samples.new_objects.contains(&id))
    };
    let starting = plan.objects.iter().filter(|object| {
        spread::required_key(object).is_some()
            && object.pointer("/spec/replicas") != Some(&0.into())
            && is_new(object)
    });
    findings.extend(Box::pin(spread::check_domains(connection, starting)).await?);
    if known.len() < plan.objects.len()
        || samples
            .objects
            .iter()
            .any(|preview| preview.id.kind == storage_class::CLAIM)
    {
        findings.extend(Box::pin(storage_class::check(connection, plan.objects)).await?);
    }
    findings.extend(volumes::refused_changes(plan, &mut samples.objects));
    for error in samples
        .objects
        .into_iter()
        .filter_map(|preview| preview.result.err())
    {
        if error.is_fatal() {
            return Err(error);
        }
        // The node ports were checked above.
        if !error.is_about_node_ports() {
            findings.push(Code::Admission.error(error.diagnose()));
        }
    }
    sort(&mut findings);
    Ok(findings)
}

fn namespace_of<'a>(connection: &'a Connection, object: &'a Value) -> &'a str {
    match meta(object, "namespace") {
        "" => &connection.namespace,
        its => its,
    }
}
