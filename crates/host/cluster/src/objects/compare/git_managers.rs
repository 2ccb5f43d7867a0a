//! Reads and rewrites the `managedFields` of objects that a tool applied from a GitOps folder.
//!
//! The tool may be Argo CD, Flux or kubectl, and users can rename its field manager. So the manager is identified by an
//! annotation that every object in the folder has.

use serde_json::{Value, json};

use super::{entries, is_ours};
use crate::labels::annotation;
use crate::request::FIELD_MANAGER;
pub use chain_model::gitops_annotations::{FOLDER_ANNOTATION, KEEP_ANNOTATIONS};
use chain_model::object::{fill_missing, get, text};

/// The annotation of client-side apply.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

fn owns_annotation(entry: &Value, name: &str) -> bool {
    let field = format!("f:{name}");
    get(entry, &["fieldsV1", "f:metadata", "f:annotations", &field]).is_some()
}

fn is_server_side(entry: &Value) -> bool {
    text(entry, &["operation"]) == "Apply"
}

/// Returns whether a `managedFields` entry was created by applying manifests from Git. Such manifests are recognized by an annotation. A
/// copy made by `kubectl create` has that annotation too, but does not count.
fn is_git_entry(entry: &Value, live: &Value) -> bool {
    let is_applied = is_server_side(entry) || !annotation(live, LAST_APPLIED).is_empty();
    is_applied && !is_ours(entry) && owns_annotation(entry, FOLDER_ANNOTATION)
}

/// Whether a tool applied the object from a GitOps folder.
pub fn is_applied_from_git(live: &Value) -> bool {
    entries(live).any(|entry| is_git_entry(entry, live))
}

/// The field manager that applied the object from a GitOps folder with server-side apply.
pub fn manager(live: &Value) -> Option<&str> {
    let entry = entries(live).find(|entry| is_git_entry(entry, live) && is_server_side(entry))?;
    Some(text(entry, &["manager"]))
}

/// Returns new `managedFields` in which our field manager owns all fields that were applied from Git. Returns `None` if there are no such
/// fields.
///
/// Our next apply then removes the fields that it does not send, except for [`KEEP_ANNOTATIONS`].
pub(crate) fn taken_over(live: &Value) -> Option<Vec<Value>> {
    let git_entry = entries(live).find(|entry| is_git_entry(entry, live))?;
    let (merged, others): (Vec<&Value>, Vec<&Value>) =
        entries(live).partition(|entry| is_ours(entry) || is_git_entry(entry, live));
    let mut fields = json!({});
    for set in merged.iter().filter_map(|entry| entry.get("fieldsV1")) {
        fill_missing(&mut fields, set.clone());
    }
    if let Some(Value::Object(annotations)) = fields.pointer_mut("/f:metadata/f:annotations") {
        for (name, _) in KEEP_ANNOTATIONS {
            annotations.remove(&format!("f:{name}"));
        }
    }
    Some(
        others
            .into_iter()
            .cloned()
            .chain([our_entry(git_entry, &fields)])
            .collect(),
    )
}

/// Builds a `managedFields` entry in which our field manager owns `fields`. The new entry is a substitute for the existing entry
/// `replaced`.
pub(super) fn our_entry(replaced: &Value, fields: &Value) -> Value {
    json!({
        "manager": FIELD_MANAGER,
        "operation": "Apply",
        "apiVersion": replaced.get("apiVersion"),
        "fieldsType": "FieldsV1",
        "fieldsV1": fields,
    })
}

/// Returns the object's `managedFields` without our field manager. Returns `None` unless both our field manager and a GitOps tool manage
/// the object.
///
/// Earlier releases created such shared ownership. It is harmful, because a shared field stays in the cluster when it is removed in Git.
pub fn released(live: &Value) -> Option<Vec<Value>> {
    let is_shared = is_applied_from_git(live) && entries(live).any(is_ours);
    let others = entries(live).filter(|entry| !is_ours(entry));
    is_shared.then(|| others.cloned().collect())
}
