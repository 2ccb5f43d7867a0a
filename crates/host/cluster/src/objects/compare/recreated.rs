//! Takes back the objects that another tool has recreated, as in a cluster migration.
//!
//! That tool's field manager owns every field of such an object, so each of our changes would conflict. We recognize that field manager
//! because it owns the label with the chain's UID. An ordinary edit never takes ownership of this label.

use serde_json::{Value, json};

use super::{covers, entries, git_managers, is_ours};
use crate::labels::UID;
use chain_model::object::{get, text};

/// Fields that the cluster or `restart` sets. If we owned them, our next apply would remove them.
const NOT_RENDERED: [(&str, &[&str]); 3] = [
    ("", &["f:status", "f:secrets", "f:imagePullSecrets"]),
    (
        "/f:spec",
        &[
            "f:clusterIP",
            "f:clusterIPs",
            "f:ipFamilies",
            "f:ipFamilyPolicy",
            "f:loadBalancerClass",
        ],
    ),
    (
        "/f:spec/f:template/f:metadata/f:annotations",
        &["f:kubectl.kubernetes.io/restartedAt"],
    ),
];

fn owns_uid(entry: &Value) -> bool {
    get(
        entry,
        &["fieldsV1", "f:metadata", "f:labels", &format!("f:{UID}")],
    )
    .is_some()
}

fn is_applied(live: &Value) -> bool {
    entries(live).any(|entry| is_ours(entry) && owns_uid(entry))
}

/// Finds the `managedFields` entry of the tool that recreated an object. If another manager used server-side apply after our own apply, the
/// user may have made a deliberate edit. Such an entry is returned only if `force` is true.
fn creator(live: &Value, force: bool) -> Option<&Value> {
    entries(live).find(|entry| {
        !is_ours(entry)
            && owns_uid(entry)
            && (force || text(entry, &["operation"]) == "Update" || !is_applied(live))
    })
}

/// Returns whether the tool that recreated an object still owns its fields.
pub(crate) fn is_recreated(live: &Value) -> bool {
    creator(live, false).is_some()
}

/// Returns whether another tool has recreated the existing object (`live`), and the object still has all values of the manifest (`sent`).
pub fn is_copy_of(sent: &Value, live: &Value) -> bool {
    is_recreated(live) && covers(live, sent)
}

/// Returns the `managedFields` after we take over from a GitOps tool or from the tool that recreated the object. Returns `None` if
/// neither tool owns the object.
pub(crate) fn taken_over(live: &Value, force: bool) -> Option<Vec<Value>> {
    if let Some(entries) = git_managers::taken_over(live) {
        return Some(entries);
    }
    let creator = creator(live, force)?;
    let others = entries(live).filter(|entry| *entry != creator).cloned();
    if is_applied(live) {
        return Some(others.collect());
    }
    let mut fields = creator.get("fieldsV1")?.clone();
    let mut keep = |path: &str, is_kept: &dyn Fn(&str) -> bool| {
        if let Some(Value::Object(map)) = fields.pointer_mut(path) {
            map.retain(|name, _| name != "." && is_kept(name));
        }
    };
    for (path, names) in NOT_RENDERED {
        keep(path, &|name| !names.contains(&name));
    }
    keep("/f:metadata", &|name| {
        ["f:labels", "f:annotations"].contains(&name)
    });
    for path in ["/f:metadata/f:labels", "/f:metadata/f:annotations"] {
        keep(path, &|name| name.contains("chain.dev/"));
    }
    // These specs are immutable, and the cluster fills in some of their fields.
    if ["PersistentVolumeClaim", "Job"].contains(&text(live, &["kind"])) {
        keep("/f:spec", &|name| name == "f:suspend");
    }
    // Remove empty field sets. In `managedFields`, an empty set means that the manager owns the whole map.
    for (parent, name) in [
        ("", "f:spec"),
        ("/f:metadata", "f:annotations"),
        ("/f:spec/f:template/f:metadata", "f:annotations"),
    ] {
        if let Some(Value::Object(map)) = fields.pointer_mut(parent)
            && map.get(name) == Some(&json!({}))
        {
            map.remove(name);
        }
    }
    let ours = git_managers::our_entry(creator, &fields);
    Some(
        others
            .filter(|entry| !is_ours(entry))
            .chain([ours])
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_object_loses_its_creator_and_keeps_its_editors() {
        let entry = |manager, operation| {
            let fields = json!({"f:metadata": {"f:labels": {"f:chain.dev/uid": {}}}});
            json!({"manager": manager, "operation": operation, "fieldsV1": fields})
        };
        let ours = entry("kubectl-chain", "Apply");
        let editor =
            json!({"manager": "editor", "operation": "Update", "fieldsV1": {"f:spec": {}}});
        for (operation, force, is_taken) in [
            ("Update", false, true),
            ("Apply", false, false),
            ("Apply", true, true),
        ] {
            let live =
                json!({"metadata": {"managedFields": [ours, editor, entry("tool", operation)]}});
            assert_eq!(
                taken_over(&live, force),
                is_taken.then(|| vec![ours.clone(), editor.clone()])
            );
        }
    }
}
