//! Binds the PVCs of a node with a placeholder pod. A zonal or local volume stays where its first pod was scheduled.

use std::time::Duration;

use chain_model::object::{list, override_with, push, text};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::manifest::placeholder;
use super::{VolumePod, claims, placeholder_name};
use crate::labels::MIN_DOMAINS;
use crate::labels::{ZONE, annotation, meta};
use crate::monitoring::wakeup::Wakeup;
use crate::scheduling::{self, condition};
use crate::{ClusterError, Connection, spread};

/// Returns whether the location of any volume of a workload is already fixed. That is the case if a PVC is bound, or if the scheduler has
/// selected a Kubernetes node for it. Also returns true if a PVC is missing, because no pod can bind that PVC.
pub async fn is_placed(connection: &Connection, workload: &Value) -> Result<bool, ClusterError> {
    for name in claims(workload) {
        let claim = scheduling::read(
            connection,
            "PersistentVolumeClaim",
            &connection.namespace,
            &name,
        )
        .await?;
        if claim.is_none_or(|claim| {
            !text(&claim, &["spec", "volumeName"]).is_empty()
                || !annotation(&claim, "volume.kubernetes.io/selected-node").is_empty()
        }) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Binds a node's PVCs in a location where the node can run. To do so, creates a placeholder pod that the scheduler treats exactly like the
/// node's pod, and waits until it is scheduled. Keep the placeholder pod until the PVCs of the other nodes are bound too.
///
/// `across` is a topology key over which the pods of the node's group must be spread evenly.
/// While the pod cannot be scheduled, the callback `waiting` receives the reason. After the timeout, fails with
/// [`ClusterError::NotReady`].
pub async fn place(
    connection: &Connection,
    volumes: VolumePod<'_>,
    across: Option<&str>,
    timeout: Duration,
    waiting: impl Fn(&str),
) -> Result<(), ClusterError> {
    let (name, namespace) = (placeholder_name(volumes.workload), &connection.namespace);
    let (kind, start) = (connection.kind_of("v1", "Pod").await?, Instant::now());
    let mut pod = placeholder(&name, namespace, volumes);
    if let Some(key) = across {
        require_spread(&mut pod, key);
    }
    connection.create(&kind, namespace, &pod).await?;
    let mut wakeup = Wakeup::for_object(connection, &kind, namespace, &name);
    loop {
        let pod = connection
            .get(&kind, namespace, &name)
            .await?
            .unwrap_or_default();
        let mut why = "its volumes are not provisioned yet".to_owned();
        match condition(&pod, "PodScheduled", "status") {
            "True" => return Ok(()),
            // The pod is not scheduled, but the location of its volume is already fixed. This happens if the StorageClass uses immediate
            // binding, which ignores the scheduler.
            "False" if is_placed(connection, volumes.workload).await? => return Ok(()),
            "False" => {
                why = crate::readiness::pod_reason(&pod, &[]).unwrap_or_default();
                if let Some(key) = across
                    .filter(|_| why.contains("topology spread") || why.contains("anti-affinity"))
                {
                    why = format!("{}; {}", why.trim_end_matches('.'), spread::hint(key));
                }
                waiting(&why);
            }
            _ => {}
        }
        if start.elapsed() >= timeout {
            let what = meta(volumes.workload, "name").to_owned();
            if crate::readiness::may_wait_for_volume(&pod) {
                why = Box::pin(crate::wait::explain_pod(connection, &pod))
                    .await
                    .unwrap_or(why);
            }
            return Err(ClusterError::NotReady {
                what,
                after: timeout,
                why,
            });
        }
        wakeup.changed().await;
    }
}

/// Makes the pod's preferred spread across the topology key `key` mandatory. Only one key becomes mandatory. Requiring a spread across both
/// zones and Kubernetes nodes could make the pod unschedulable if the zones differ in size.
fn require_spread(pod: &mut Value, key: &str) {
    const ANTI_AFFINITY: [&str; 3] = ["spec", "affinity", "podAntiAffinity"];
    let constraints = pod
        .pointer_mut("/spec/topologySpreadConstraints")
        .and_then(Value::as_array_mut);
    let mut of_key = constraints
        .into_iter()
        .flatten()
        .filter(|constraint| text(constraint, &["topologyKey"]) == key);
    // Change nothing if there is a second constraint for this topology key. It comes from the user's patch, which takes precedence.
    let (Some(constraint), None) = (of_key.next(), of_key.next()) else {
        return;
    };
    // Honor taints, so that tainted Kubernetes nodes do not count as empty domains.
    override_with(
        constraint,
        &json!({"minDomains": MIN_DOMAINS, "nodeTaintsPolicy": "Honor", "whenUnsatisfiable": "DoNotSchedule"}),
    );
    // Make the group's pod anti-affinity mandatory too. A group that spans namespaces has this rule, because a spread constraint counts
    // only the pods of one namespace.
    let group = constraint.get("labelSelector").cloned();
    let rules = chain_model::object::get(pod, &ANTI_AFFINITY).unwrap_or_default();
    let term = list(rules, &["preferredDuringSchedulingIgnoredDuringExecution"])
        .iter()
        .filter_map(|rule| rule.get("podAffinityTerm"))
        .find(|term| {
            term.get("labelSelector") == group.as_ref() && text(term, &["topologyKey"]) != ZONE
        });
    if let Some(term) = term.cloned() {
        push(
            pod,
            &ANTI_AFFINITY,
            "requiredDuringSchedulingIgnoredDuringExecution",
            term,
        );
    }
}
