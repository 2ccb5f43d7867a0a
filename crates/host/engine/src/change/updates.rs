//! Predicts which existing objects a change updates and which pods it restarts. It uses the live objects that the preflight
//! checks listed, so it sends no request.

use serde_json::{Value, json};

use super::part::Part;
use crate::event::plan::Updates;
use chain_cluster::apply::DisruptionGroup;
use chain_cluster::compare::{is_copy_of, is_unchanged};
use chain_cluster::object_api::identify;
use chain_process::parallel;
use chain_render::chain_update::Prepared;
use chain_render::disruption::AllowedDown;

impl Updates {
    /// Predicts the updates and restarts. Returns `None` if the live objects were not listed, which is the case for a chain in
    /// several clusters.
    pub(super) fn find(
        prepared: &Prepared,
        parts: &[Part],
        groups: &[DisruptionGroup],
    ) -> Option<Self> {
        let (mut objects, mut addon_restarts) = (0, 0);
        let mut restarted = Vec::new();
        for part in parts {
            let (listed, _) = part.listed.as_ref()?;
            let mut existing = Vec::new();
            for sent in &part.objects {
                let id = identify(sent, &part.cluster, &part.connection.namespace).ok()?;
                // Skip Secrets, whose values are never read. Skip immutable objects, whose names contain a hash of their content.
                let is_immutable = sent.get("immutable") == Some(&Value::Bool(true));
                if id.kind != "Secret" && !is_immutable {
                    existing.extend(listed.get(&id).map(|live| (id, sent, live)));
                }
            }
            let changed = parallel::map(existing, 64, |(id, sent, live)| {
                (!is_unchanged(sent, live)).then_some((id, sent, live))
            });
            for (id, sent, live) in changed.into_iter().flatten() {
                objects += 1;
                if id.group == "apps" && replaces_pods(sent, live) {
                    let labels = [
                        "spec",
                        "template",
                        "metadata",
                        "labels",
                        chain_model::addon::LABEL,
                    ];
                    match chain_model::object::get(sent, &labels) {
                        Some(_) => addon_restarts += 1,
                        None => restarted.push(id),
                    }
                }
            }
        }
        let is_one_group = groups.iter().any(|group| {
            group.max_unavailable <= 1 && restarted.iter().all(|id| group.members.contains(id))
        });
        // Check whether several voters may restart at once. For voters, the limit comes from the quorum, not from `max_unavailable` of
        // their rollout group.
        let has_spare_voters = prepared.quorums.iter().any(|quorum| {
            let allowed = AllowedDown::of(quorum, |_: &str| true, &prepared.changes.stopped);
            matches!(allowed, AllowedDown::KeepsQuorum(2..))
        });
        Some(Self {
            objects,
            restarts: restarted.len(),
            restarted: restarted.into_iter().collect(),
            addon_restarts,
            is_sequential: is_one_group && !has_spare_voters,
        })
    }
}

/// Whether a workload runs before and after the change, and its pod template changes.
fn replaces_pods(sent: &Value, live: &Value) -> bool {
    let is_stopped =
        |object: &Value| object.pointer("/spec/replicas").and_then(Value::as_i64) == Some(0);
    if is_stopped(sent) || is_stopped(live) || is_copy_of(sent, live) {
        return false;
    }
    // Compare only the pod templates. To do so, remove everything else from the object to send, and from the `managedFields` of the
    // live object.
    let template = json!({
        "apiVersion": sent.get("apiVersion"),
        "spec": {"template": sent.pointer("/spec/template")},
    });
    let mut reduced = live.clone();
    if let Some(Value::Array(entries)) = reduced.pointer_mut("/metadata/managedFields") {
        for fields in entries
            .iter_mut()
            .filter_map(|entry| entry.get_mut("fieldsV1"))
        {
            let owned = fields.pointer("/f:spec/f:template").cloned();
            *fields = json!({"f:spec": {"f:template": owned}});
        }
    }
    !is_unchanged(&template, &reduced)
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_cluster::request::FIELD_MANAGER;

    #[test]
    fn only_a_changed_template_of_a_running_workload_replaces_pods() {
        let live = json!({
            "metadata": {"managedFields": [{
                "manager": FIELD_MANAGER, "operation": "Apply", "apiVersion": "apps/v1",
                "fieldsV1": {"f:spec": {"f:replicas": {}, "f:template": {"f:spec": {"f:hostname": {}}}}},
            }]},
            "spec": {"replicas": 1, "template": {"spec": {"hostname": "a", "dnsPolicy": "ClusterFirst"}}},
        });
        for (replicas, pod, expected) in [
            (2, json!({"hostname": "a"}), false),
            (1, json!({"hostname": "b"}), true),
            (1, json!({}), true),
            (0, json!({"hostname": "b"}), false),
        ] {
            let spec = json!({"replicas": replicas, "template": {"spec": pod}});
            let sent = json!({"apiVersion": "apps/v1", "spec": spec});
            assert_eq!(replaces_pods(&sent, &live), expected, "{sent}");
        }
    }
}
