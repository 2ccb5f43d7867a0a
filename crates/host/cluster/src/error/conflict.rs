//! Messages and hints for conflicts with other field managers.

use chain_diagnostic::{Text, indented, suggest, text};

/// A field that another manager owns, as server-side apply reports it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldConflict {
    /// The other manager, as the server prints it, e.g. `"kubectl" with subresource "scale"`.
    pub manager: String,
    /// Path of the field, e.g. `.spec.replicas`.
    pub path: String,
}

pub(super) fn field_conflicts(what: &str, conflicts: &[FieldConflict]) -> Text {
    let each: Vec<Text> = conflicts
        .iter()
        .map(|conflict| text!("conflict with {}: {}", conflict.manager, conflict.path))
        .collect();
    match each.as_slice() {
        [one] => text!("{what}: apply failed with 1 {one}"),
        many => text!(
            "{what}: apply failed with {} conflicts:{}",
            many.len(),
            indented(many)
        ),
    }
}

pub(super) fn conflict_hint(conflicts: &[FieldConflict]) -> Text {
    let apply = suggest!("apply")
        .with_current_chain()
        .with(["--force-conflicts"]);
    let mut text = text!(
        "another field manager owns these fields; do one of the following:\n* to take ownership of the fields, add \
         --force-conflicts to your `apply`, or first run: {apply}\n* to leave them to the other manager, set the same values under \
         `patches` in chain.yaml, or remove the fields there\n* to make the other manager release them, undo its \
         change with a server-side apply that omits the fields"
    );
    if conflicts.iter().any(|c| c.path == ".spec.replicas") {
        text = text!(
            "{text}\nto stop or start a node, use `{}` or `{}` instead of scaling its workload, so that the chain's state records the change",
            suggest!("stop", "NODE"),
            suggest!("start", "NODE")
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ClusterError;

    #[test]
    fn one_conflict_reads_as_kubectl_says_it() {
        let error = ClusterError::FieldConflict {
            what: "statefulset.apps/c-0".into(),
            conflicts: vec![FieldConflict {
                manager: "\"kubectl\" with subresource \"scale\"".into(),
                path: ".spec.replicas".into(),
            }],
        };
        assert_eq!(
            error.to_string(),
            "statefulset.apps/c-0: apply failed with 1 conflict with \"kubectl\" with subresource \"scale\": .spec.replicas"
        );
        assert!(
            chain_diagnostic::joined_hints(&chain_diagnostic::with_causes(&error).hints)
                .is_some_and(|h| h.contains("--force-conflicts") && h.contains("stop"))
        );
    }
}
