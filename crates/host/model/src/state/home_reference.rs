//! A [`HomeReference`] is a small record in each of a chain's secondary namespaces. It names the chain and points to the primary
//! namespace. The docs call it the reference `ConfigMap`, and its label has the value `signpost`.
//!
//! The record reserves the namespace for one chain and directs commands to the primary namespace. It contains no secrets. The subjects,
//! the revision and the lock are stored only in the chain's state record.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::head::{ClusterNamespace, Head};
use super::revision::ObjectId;

/// The location of a chain's primary namespace, as recorded in a secondary namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HomeLocation {
    /// The primary namespace.
    pub namespace: String,
    /// The UID of the primary namespace, which identifies its cluster. Empty if the user lacks permission to read it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// The kubeconfig context that the writer used for the primary cluster, or "" if it used no context. `None` if this record is in
    /// the primary cluster. This is only a hint, because context names differ between workstations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
}

impl HomeLocation {
    /// Returns the command-line flags that select the primary namespace.
    pub fn flags(&self) -> String {
        let namespace = &self.namespace;
        match self.context.as_deref() {
            None | Some("") => format!("-n {namespace}"),
            Some(context) => format!("--context {context} -n {namespace}"),
        }
    }

    /// Returns a hint on how to rerun a command in the primary namespace.
    pub fn hint(&self) -> String {
        let flags = self.flags();
        match self.context.as_deref() {
            None => format!("run the command again with {flags}"),
            Some("") => {
                format!("run the command again with {flags} and the --context of that cluster")
            }
            Some(_) => {
                format!(
                    "run the command again with {flags} (the context may have a different name in your kubeconfig)"
                )
            }
        }
    }
}

impl std::fmt::Display for HomeLocation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "namespace {:?}", self.namespace)?;
        match self.context.as_deref() {
            None => Ok(()),
            Some("") => write!(f, " of another cluster"),
            Some(context) => write!(f, " of another cluster (context {context:?})"),
        }
    }
}

/// The record that a chain keeps in each of its secondary namespaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HomeReference {
    /// The schema version, copied from the state record.
    pub schema: u32,
    /// The oldest host version that may write this record.
    pub minimum_host: String,
    /// The chain's UID.
    pub uid: String,
    /// The chain's name.
    pub chain: String,
    /// The stack's name.
    pub stack: String,
    /// The location of the state record.
    pub home: HomeLocation,
    /// The kinds that the chain's objects may have in this namespace, in `ApplySet` notation.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_kinds: BTreeSet<String>,
}

impl HomeReference {
    /// Creates the record that points from a secondary namespace to the chain's primary namespace (`home`). `group_kinds` lists the
    /// Kubernetes kinds that the chain has in the secondary namespace.
    pub fn of(head: &Head, home: HomeLocation, group_kinds: BTreeSet<String>) -> Self {
        Self {
            schema: head.schema,
            minimum_host: head.minimum_host.clone(),
            uid: head.uid.clone(),
            chain: head.chain.clone(),
            stack: head.stack.clone(),
            home,
            group_kinds,
        }
    }

    /// Prepares this reference to replace the stored reference (`there`). If this user cannot read the namespace's UID, keeps the stored
    /// UID. If the stored kubeconfig context points to the same primary namespace, keeps that context.
    ///
    /// Without this, two users who take turns applying the chain would rewrite the object each time.
    #[must_use]
    pub fn keep_known_home(mut self, there: &Self) -> Self {
        let (home, known) = (&mut self.home, &there.home);
        if home.uid.is_empty() {
            home.uid.clone_from(&known.uid);
        }
        let named = known
            .context
            .as_ref()
            .is_some_and(|context| !context.is_empty());
        if home.context.is_some() && named && home.uid == known.uid {
            home.context.clone_from(&known.context);
        }
        self.minimum_host.clone_from(&there.minimum_host);
        self
    }
}

/// Returns each namespace that the chain uses, with the Kubernetes kinds of the chain's objects there. The result may include the primary
/// namespace. A namespace that has only removed subjects is omitted, because the user may delete it.
pub fn kinds_by_namespace<'a>(
    head: &'a Head,
    objects: impl IntoIterator<Item = &'a ObjectId>,
) -> BTreeMap<ClusterNamespace<'a>, BTreeSet<String>> {
    let mut all: BTreeMap<ClusterNamespace<'a>, BTreeSet<String>> = BTreeMap::new();
    for subject in head.subjects.values().filter(|subject| !subject.retired) {
        all.entry(subject.location()).or_default();
    }
    for object in objects {
        let location = ClusterNamespace {
            cluster: &object.cluster,
            namespace: &object.namespace,
        };
        all.entry(location).or_default().insert(object.group_kind());
    }
    // Cluster-scoped objects have no namespace.
    all.retain(|location, _| !location.namespace.is_empty());
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head() -> Head {
        serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "next": {}, "bornMs": 1, "revision": 1, "subjects": {
                "a": {"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": "home"},
                "b": {"kind": "node", "ordinal": 1, "bornMs": 1, "namespace": "one"},
                "d": {"kind": "node", "ordinal": 3, "bornMs": 1, "namespace": "three", "retired": true},
                "c": {"kind": "node", "ordinal": 2, "bornMs": 1, "namespace": "one", "cluster": "west"},
            },
        }))
        .unwrap()
    }

    fn object(group: &str, kind: &str, namespace: &str) -> ObjectId {
        ObjectId {
            group: group.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: "x".to_owned(),
            cluster: String::new(),
        }
    }

    #[test]
    fn places_are_those_of_objects_and_of_subjects_that_are_wanted() {
        let head = head();
        let objects = [
            object("apps", "StatefulSet", "one"),
            object("", "Service", "one"),
            object("", "Service", "two"),
            object("", "PersistentVolume", ""),
        ];
        let all = kinds_by_namespace(&head, &objects);
        let shown: Vec<String> = all
            .iter()
            .map(|(location, kinds)| {
                let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();
                format!("{location}: {}", kinds.join(" "))
            })
            .collect();
        assert_eq!(
            shown,
            [
                "namespace \"home\": ",
                "namespace \"one\": Service StatefulSet.apps",
                "namespace \"two\": Service",
                "namespace \"one\" of cluster \"west\": ",
            ]
        );
    }

    #[test]
    fn what_only_one_workstation_knows_is_not_changed_by_another() {
        let of = |uid: &str, context: Option<&str>| {
            let home = HomeLocation {
                namespace: "home".to_owned(),
                uid: uid.to_owned(),
                context: context.map(ToOwned::to_owned),
            };
            HomeReference::of(&head(), home, BTreeSet::new())
        };
        let there = of("n-1", Some("alice"));
        assert_eq!(of("n-1", Some("bob")).keep_known_home(&there), there);
        assert_eq!(of("", Some("")).keep_known_home(&there), there);
        // The stored context is not kept if the primary cluster differs.
        assert_eq!(
            of("n-2", Some("bob")).keep_known_home(&there),
            of("n-2", Some("bob"))
        );
        assert_eq!(of("n-1", None).keep_known_home(&there), of("n-1", None));
        assert_eq!(
            of("n-1", Some("a")).keep_known_home(&of("n-1", Some(""))),
            of("n-1", Some("a"))
        );
    }
}
