//! Names of nodes and of their Kubernetes objects.

use chain_plugin_sdk::Subject;

/// The maximum length of a `StatefulSet` name. The controller appends an 11-character hash, and the result must fit in a 63-character
/// label.
pub const MAX_STATEFULSET_NAME: usize = 52;

/// Returns the default name of the node with this ordinal.
pub fn node(ordinal: u32) -> String {
    format!("node{ordinal}")
}

/// Returns the name of a subject's `StatefulSet`.
pub fn workload_of(subject: &Subject) -> &str {
    let workload = subject.workload.as_deref().unwrap_or_default();
    workload.strip_prefix("statefulset/").unwrap_or(workload)
}

/// Returns an error message if `name` is not an RFC 1035 DNS label, which a Service requires.
pub fn dns_label_error(name: &str) -> Option<String> {
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        return Some("must start with a lowercase letter".to_owned());
    }
    if name.ends_with('-') {
        return Some("must not end with `-`".to_owned());
    }
    name.chars()
        .find(|c| !(c.is_ascii_lowercase() || c.is_ascii_digit() || *c == '-'))
        .map(|c| format!("`{c}` is not a lowercase letter, digit or `-`"))
}

/// Returns an error message if the node name or the `StatefulSet` name `workload` is invalid.
pub fn node_name_error(name: &str, workload: &str) -> Option<String> {
    if let Some(why) = dns_label_error(name) {
        return Some(format!("invalid node name {name:?}: {why}"));
    }
    (workload.len() > MAX_STATEFULSET_NAME).then(|| {
        format!(
            "StatefulSet name {workload} has {} characters; the limit is {MAX_STATEFULSET_NAME}",
            workload.len()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_service_cannot_be_called_is_refused() {
        assert_eq!(dns_label_error("berlin-1"), None);
        for wrong in ["", "1a", "Berlin", "a_b", "a-", "a.b"] {
            assert!(dns_label_error(wrong).is_some(), "{wrong}");
        }
    }

    #[test]
    fn a_stateful_set_leaves_room_for_the_hash_of_its_controller() {
        let name = "a".repeat(MAX_STATEFULSET_NAME);
        assert_eq!(node_name_error("a", &name), None);
        let long = format!("{name}a");
        assert!(
            node_name_error("a", &long)
                .unwrap()
                .contains("53 characters")
        );
        assert!(node_name_error("A", "a").unwrap().contains("\"A\""));
    }
}
