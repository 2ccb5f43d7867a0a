//! The revision: an immutable, numbered record of what was applied. The newest ten configurations are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bundle::Party;
use super::large_files::Omitted;
use super::store::digest_of;

/// Identifies a Kubernetes object by group, kind, namespace, name and cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectId {
    /// The API group, or "" for the core group.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The kind, such as `StatefulSet`.
    pub kind: String,
    /// The namespace, or "" for cluster-scoped kinds.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The object's name.
    pub name: String,
    /// The cluster's name in the spec, or "" for the primary cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
}

impl ObjectId {
    /// Returns the kind in `ApplySet` notation: `Service`, `StatefulSet.apps`.
    pub fn group_kind(&self) -> String {
        if self.group.is_empty() {
            self.kind.clone()
        } else {
            format!("{}.{}", self.kind, self.group)
        }
    }

    /// Returns the possible (workload, volume) pairs for a PVC named `WORKLOAD-VOLUME`. There can be several pairs, because both parts may
    /// contain dashes. The pairs are sorted with the longest workload name first. The PVC belongs to the first of these workloads that
    /// exists.
    pub fn workloads_and_volumes(&self) -> impl Iterator<Item = (&str, &str)> {
        let dashes = self.name.rmatch_indices('-');
        dashes.filter_map(|(index, _)| Some((self.name.get(..index)?, self.name.get(index + 1..)?)))
    }
}

/// Formats the ID as kubectl does in its messages: `statefulset.apps/test-chain-0`, `service/test-chain-0`.
impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.group_kind().to_lowercase(), self.name)
    }
}

/// All objects that a revision applied.
pub type Inventory = BTreeSet<ObjectId>;

/// The exact plugin build that filled a role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PluginPin {
    /// The plugin's name.
    pub plugin: String,
    /// The plugin's version.
    pub version: String,
    /// The digest of the component: `sha256:` and 64 hex digits.
    pub digest: String,
}

/// All public data that plugins produced for a chain, such as certificates and the genesis file. The record is stored under the digest of
/// its content, so revisions can share it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PublicData {
    /// The public values (facts) that plugins reported about each subject. They are indexed by subject ID and then by `role/instance`.
    pub facts: BTreeMap<String, BTreeMap<String, Value>>,
    /// The results of `configure`, by subject and then by `role/instance`.
    pub configured: BTreeMap<String, BTreeMap<String, ConfiguredResult>>,
    /// The permanent public items, such as certificates, in Base64. They are indexed by subject, `role/instance` and item name.
    pub items: BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>>,
    /// The name of the Kubernetes Secret that holds each private key or password. The names are indexed by subject, `role/instance` and
    /// item name. They let `apply` refer to the items in pod specs without reading any Secret.
    #[serde(default)]
    pub sealed: BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>>,
    /// The chain's other parties, by name, from their bundles.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parties: BTreeMap<String, Party>,
    /// Whether init containers get the resource limits of their pod. This is off for chains from earlier releases, because turning it on
    /// would restart their pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub init_limits: bool,
    /// Whether pods are restricted to the CPU architectures that their images support. This is off for chains from earlier releases,
    /// because turning it on would restart their pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub architecture_affinity: bool,
    /// The number of resets that the chain had when `configured` was computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resets: Option<u32>,
    /// The digests of the folder archives that this revision needs. Each archive is a folder that the spec refers to or that a pod mounts.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub folders: BTreeSet<String>,
}

/// The output of a plugin's `configure` phase for one subject, such as the genesis file. It never changes once it is stored.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ConfiguredResult {
    /// The contents of each file in Base64, by file name.
    pub files: BTreeMap<String, String>,
    /// The public facts that `configure` returned.
    pub facts: Value,
    /// A value that is equal for two parties if they share the same chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
}

/// Labels and annotations that the user's file sets on every object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectMetadata {
    /// Labels for every object.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations for every object.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// The command that created a revision.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevisionCommand {
    /// A random ID shared by all revisions of one command. An operation may create several revisions.
    pub id: String,
    /// The name to display, such as `apply`, `run cert-renew` or `rollback to 3`. It never includes option values from the user.
    pub name: String,
    /// The Kubernetes user who ran the command, if the API server reported one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// The value of an image or an option, and whether that value is a default or was set by the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Setting {
    /// A default: the user has not set the value.
    Default(Value),
    /// The user has set the value.
    User(Value),
}

/// A numbered version of a chain's configuration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// The revision number, starting at 1.
    pub number: u32,
    /// The creation time in milliseconds since 1970.
    pub created_ms: u64,
    /// The user who created the revision, as `user@host`.
    pub by: String,
    /// The version of the host that created the revision.
    pub tool: String,
    /// The command that created the revision. `None` in revisions from older hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<RevisionCommand>,
    /// The user's resolved spec, without secrets.
    pub spec: Value,
    /// The value of each image and option, and whether it is a default. The map keys look like `ROLE:PLUGIN/options/NAME`. `None` in
    /// revisions from older hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<BTreeMap<String, Setting>>,
    /// The labels and annotations from the user's file. `None` in revisions from older hosts, where they can only be recovered from the
    /// live objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<ObjectMetadata>,
    /// The exact plugin build for each `role` or `role/instance`. The stack plugin is listed under the empty string.
    pub lock: BTreeMap<String, PluginPin>,
    /// The SHA-256 digest of the [`PublicData`], as 64 hex digits.
    pub public: String,
    /// The objects that the revision applied.
    pub inventory: Inventory,
    /// The large files of which this value has only abridged copies. Empty unless the reader has asked for abridged records.
    #[serde(skip)]
    pub omitted: Omitted,
}

impl Revision {
    /// Returns a digest of the settings that `rollback` can restore. It covers the labels, the annotations and the spec, except for the
    /// `stopped` field.
    pub fn configuration(&self) -> String {
        let mut spec = self.spec.clone();
        if let Some(fields) = spec.as_object_mut() {
            fields.remove("stopped");
        }
        let mut configuration = json!([spec, self.metadata.clone().unwrap_or_default()]);
        configuration.sort_all_objects();
        digest_of(configuration.to_string().as_bytes())
    }

    /// Returns the fields that [`obsolete`] uses to decide whether to delete this revision.
    pub fn summary(&self) -> Summary {
        let command = self.command.as_ref();
        Summary {
            command: command.map(|made| made.id.clone()).unwrap_or_default(),
            configuration: self.configuration(),
        }
    }
}

/// The fields that determine how long a revision is kept. A field is empty if an earlier release did not record it.
#[derive(Debug, Clone)]
pub struct Summary {
    /// The ID of the command that made the revision.
    pub command: String,
    /// See [`Revision::configuration`].
    pub configuration: String,
}

/// Returns the revisions to delete once the revision `current` is applied. First, keeps only one revision per command. Then applies the
/// limit `kept` separately to two groups: revisions that change the configuration, and all other revisions, such as those from `stop` and
/// `start`. In each group, the newest revisions remain.
pub fn obsolete(all: &BTreeMap<u32, Summary>, current: u32, kept: u32) -> BTreeSet<u32> {
    let command = all.get(&current).map(|summary| &summary.command);
    let command = command.filter(|id| !id.is_empty());
    let (mut merged, mut changes, mut others) = (Vec::new(), Vec::new(), Vec::new());
    let mut previous = None;
    for (&number, summary) in all.range(..=current) {
        let configuration = &summary.configuration;
        if number < current && Some(&summary.command) == command {
            merged.push(number);
        } else if previous.replace(configuration) != Some(configuration) || configuration.is_empty()
        {
            changes.push(number);
        } else {
            others.push(number);
        }
    }
    let kept = usize::try_from(kept).unwrap_or(usize::MAX);
    let old = [changes, others].map(|numbers| numbers.into_iter().rev().skip(kept));
    old.into_iter().flatten().chain(merged).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each revision is given as its number, command and configuration.
    fn deleted(revisions: &[(u32, &str, &str)], current: u32, kept: u32) -> Vec<u32> {
        let all = revisions.iter().map(|&(number, command, configuration)| {
            let summary = Summary {
                command: command.to_owned(),
                configuration: configuration.to_owned(),
            };
            (number, summary)
        });
        let numbers = obsolete(&all.collect(), current, kept);
        numbers.into_iter().collect()
    }

    #[test]
    fn one_command_makes_one_revision_and_the_newest_are_kept() {
        let renewal = [(1, "a", "x"), (2, "r", "x"), (3, "r", "x"), (4, "r", "x")];
        assert_eq!(deleted(&renewal, 4, 10), [2, 3]);
        assert_eq!(deleted(&renewal, 1, 10), [0_u32; 0], "later ones stay");
        // Earlier releases recorded neither the command nor the configuration.
        assert_eq!(deleted(&[(1, "", ""), (2, "", ""), (3, "", "")], 3, 2), [1]);
        let changes = [(1, "a", "x"), (5, "b", "y"), (9, "c", "z")];
        assert_eq!(deleted(&changes, 9, 2), [1]);
    }

    #[test]
    fn stop_and_start_do_not_push_out_configuration_changes() {
        let mut all = vec![(1, "a", "x"), (2, "b", "y")];
        all.extend([(3, "c", "y"), (4, "d", "y"), (5, "e", "y"), (6, "f", "y")]);
        assert_eq!(deleted(&all, 6, 2), [3, 4]);
    }

    #[test]
    fn a_revision_that_remembers_no_labels_is_read() {
        let old = serde_json::json!({
            "number": 3, "createdMs": 1, "by": "ann@host", "tool": "0.1.0", "spec": {"nodes": 4}, "lock": {},
            "public": "p", "inventory": []
        });
        let revision: Revision = serde_json::from_value(old.clone()).unwrap();
        assert_eq!(revision.metadata, None);
        assert_eq!(serde_json::to_value(&revision).unwrap(), old);
    }
}
