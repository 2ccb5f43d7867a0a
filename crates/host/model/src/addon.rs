//! Naming rules for the subjects of add-ons.
//!
//! For example, the add-on `explorer` has a main subject named `explorer`, of kind `addon`. If its descriptor declares a kind
//! `addon.SUFFIX`, it also has a subject named `explorer-SUFFIX`.

/// The role name that all add-ons use. It is also the kind of each add-on's main subject.
pub const ADDON: &str = "addon";
/// The label on an add-on's pods. Its value is the name of the add-on.
pub const LABEL: &str = "chain.dev/addon";

/// An annotation on an add-on's Deployment. It holds the number of replicas that the add-on has when it is not stopped. It is omitted if
/// that number is 1.
pub const REPLICAS: &str = "chain.dev/replicas";
/// A map key in a subject's stored state. If it is present, the subject belongs to the stack and not to an add-on. It is needed when a
/// stack names one of its own kinds `addon`.
pub const STACK_MARK: &str = "chain.dev/of-stack";

/// Returns how many replicas a workload has when it is not stopped. Reads the number from an annotation, and defaults to 1.
pub fn running_replicas(workload: &serde_json::Value) -> i64 {
    crate::object::text(workload, &["metadata", "annotations", REPLICAS])
        .parse()
        .unwrap_or(1)
}

impl crate::state::SubjectRecord {
    /// Returns whether the subject belongs to an add-on.
    pub fn is_addon(&self) -> bool {
        is_addon_kind(&self.kind) && !self.state.contains_key(STACK_MARK)
    }
}

/// Returns whether `kind` is `addon` or `addon.SUFFIX`. This does not prove that a subject belongs to an add-on, because a stack may use
/// the same name for its own kind.
pub fn is_addon_kind(kind: &str) -> bool {
    kind == ADDON || suffix(kind).is_some()
}

/// Returns `db` for the kind `addon.db`.
pub fn suffix(kind: &str) -> Option<&str> {
    kind.strip_prefix(ADDON)?.strip_prefix('.')
}

/// Returns the name of an add-on's subject. For example, the add-on `explorer` and the kind `addon.db` give `explorer-db`.
pub fn subject_name(addon: &str, kind: &str) -> String {
    suffix(kind).map_or_else(|| addon.to_owned(), |suffix| format!("{addon}-{suffix}"))
}

/// Returns the name of the add-on that owns a subject. Returns `None` if the subject belongs to the stack.
pub fn owner<'a>(kind: &str, name: &'a str) -> Option<&'a str> {
    match suffix(kind) {
        Some(suffix) => name.strip_suffix(suffix)?.strip_suffix('-'),
        None => (kind == ADDON).then_some(name),
    }
}

/// Like [`owner`], but takes a subject ID, such as `addon.db/explorer-db`.
pub fn owner_of_id(id: &str) -> Option<&str> {
    let (kind, name) = id.split_once('/')?;
    owner(kind, name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_names_its_addon() {
        assert_eq!(subject_name("a-db", "addon.db"), "a-db-db");
        for (id, expected) in [
            ("addon/a-db", Some("a-db")),
            ("addon.db/a-db", Some("a")),
            ("addons/a", None),
            ("node/addon", None),
            ("chain", None),
        ] {
            assert_eq!(owner_of_id(id), expected, "{id}");
        }
    }
}
