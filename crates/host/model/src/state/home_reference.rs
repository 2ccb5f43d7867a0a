//! The home reference: a small record in each namespace of a chain but its home. It says which chain uses the namespace
//! and where the head of that chain is. The docs, and the stored object, call it a signpost.
//!
//! It reserves the namespace for one chain, and leads commands to the home. The subjects, the revision and the lock of
//! the chain are in the head alone. Nothing in it is secret.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::head::{ClusterNamespace, Head};
use super::revision::ObjectId;

/// The namespace with the head of a chain, as seen from another namespace of the chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HomeLocation {
    /// The namespace of the head.
    pub namespace: String,
    /// UID of that namespace, by which its cluster is known; "" where it may not be read.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// None in the cluster of the home itself. In another cluster: the kubeconfig context with which the writer reached
    /// the home, "" if there was none. It is a hint only, since contexts have other names on other workstations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
}

impl HomeLocation {
    /// The flags with which a command finds the home.
    pub fn flags(&self) -> String {
        let namespace = &self.namespace;
        match self.context.as_deref() {
            None | Some("") => format!("-n {namespace}"),
            Some(context) => format!("--context {context} -n {namespace}"),
        }
    }

    /// A hint for the user of a command that must run in the home.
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

/// The record of a chain in a namespace that is not its home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HomeReference {
    /// As in the head.
    pub schema: u32,
    /// The oldest host version that may write it.
    pub minimum_host: String,
    /// The chain's UID.
    pub uid: String,
    /// The chain's name.
    pub chain: String,
    /// The stack's name.
    pub stack: String,
    /// Where the head is.
    pub home: HomeLocation,
    /// The kinds that objects of the chain may have here, as `ApplySet` writes them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_kinds: BTreeSet<String>,
}

impl HomeReference {
    /// The reference to the home of `head`, for a namespace with objects of these kinds.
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

    /// This reference as an update of the stored one, `there`. It keeps a stored UID that this user may not read, and a
    /// stored context that leads to the same home: otherwise two people who apply in turn would rewrite the object each
    /// time.
    #[must_use]
    pub fn keep_known_home(mut self, there: &Self) -> Self {
        let (home, known) = (&mut self.home, &there.home);
        if home.uid.is_empty() {
            home.uid.clone_from(&known.uid);
        }
        let named = known.context.as_ref().is_some_and(|it| !it.is_empty());
        if home.context.is_some() && named && home.uid == known.uid {
            home.context.clone_from(&known.context);
        }
        self.minimum_host.clone_from(&there.minimum_host);
        self
    }
}

/// The namespaces in which a chain has subjects or objects, each with the kinds of its objects there. The home may be
/// among them. A namespace with nothing but retired subjects is left out, since it may be deleted.
pub fn kinds_by_namespace<'a>(
    head: &'a Head,
    objects: impl IntoIterator<Item = &'a ObjectId>,
) -> BTreeMap<ClusterNamespace<'a>, BTreeSet<String>> {
    let mut all: BTreeMap<ClusterNamespace<'a>, BTreeSet<String>> = BTreeMap::new();
    for subject in head.subjects.values().filter(|it| !it.retired) {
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
        // Another cluster is another matter.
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
