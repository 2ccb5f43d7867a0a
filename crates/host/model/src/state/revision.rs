//! The revision: an immutable, numbered record of what was applied. The newest ten configurations are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bundle::Party;
use super::store::digest_of;

/// Identity of an object: group, kind, namespace, name (and cluster by its name in the spec, "" for home).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectId {
    /// API group, "" for core.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// Kind, e.g. `StatefulSet`.
    pub kind: String,
    /// Namespace, "" for cluster-scoped kinds.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name.
    pub name: String,
    /// Cluster by its name in the spec, "" for the home cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
}

impl ObjectId {
    /// Its kind as `ApplySet` writes it: `Service`, `StatefulSet.apps`.
    pub fn group_kind(&self) -> String {
        if self.group.is_empty() {
            self.kind.clone()
        } else {
            format!("{}.{}", self.kind, self.group)
        }
    }

    /// Splits the name of a PVC, `WORKLOAD-VOLUME`, at each dash, because both parts may contain dashes. The longest workload
    /// name comes first, and the first one that exists owns the PVC.
    pub fn workloads_and_volumes(&self) -> impl Iterator<Item = (&str, &str)> {
        let dashes = self.name.rmatch_indices('-');
        dashes.filter_map(|(index, _)| Some((self.name.get(..index)?, self.name.get(index + 1..)?)))
    }
}

/// As kubectl writes it in its messages: `statefulset.apps/test-chain-0`, `service/test-chain-0`.
impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.group_kind().to_lowercase(), self.name)
    }
}

/// All objects that a revision applied.
pub type Inventory = BTreeSet<ObjectId>;

/// Which plugin filled a role: name, version and digest of the component.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PluginPin {
    /// Plugin name.
    pub plugin: String,
    /// Its version.
    pub version: String,
    /// `sha256:` and 64 hex digits of the component.
    pub digest: String,
}

/// Everything public that was derived: facts, configured results, public kept items. Content-addressed: many revisions
/// of a chain share one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PublicData {
    /// Facts: subject -> `role/instance` -> JSON.
    pub facts: BTreeMap<String, BTreeMap<String, Value>>,
    /// Configured results: subject -> `role/instance` -> result.
    pub configured: BTreeMap<String, BTreeMap<String, ConfiguredResult>>,
    /// Public kept items: subject -> `role/instance` -> name -> base64.
    pub items: BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>>,
    /// Which secret items there are: subject -> `role/instance` -> name -> the vault (Secret) that holds it. Only
    /// names, so that apply can bind them without reading a key.
    #[serde(default)]
    pub sealed: BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>>,
    /// The chain's other parties, by name, from their bundles.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parties: BTreeMap<String, Party>,
    /// Whether init containers get the limits of their pod. It is off in chains from earlier releases, whose pods would restart.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub init_limits: bool,
    /// Whether pods require the CPU architectures of their images. It is off in chains from earlier releases, whose pods would restart.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub architecture_affinity: bool,
    /// The digests of the packed folders that the spec names or a pod mounts.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub folders: BTreeSet<String>,
}

/// The result of `configure` for one subject. It never changes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ConfiguredResult {
    /// File name -> base64 of its bytes.
    pub files: BTreeMap<String, String>,
    /// Public facts.
    pub facts: Value,
    /// Equal for two parties if they have the same chain.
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

/// The command that made a revision.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevisionCommand {
    /// Random, the same for all revisions of one command: an operation may change the chain several times.
    pub id: String,
    /// For people: `apply`, `run cert-renew`, `rollback to 3`. Never has a value that was typed.
    pub name: String,
    /// The Kubernetes user who ran the command, if the API server reported one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// The value of an image, or of an option that has a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Setting {
    /// The user has not set it.
    Default(Value),
    /// The user has set it.
    User(Value),
}

/// One numbered revision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// From 1.
    pub number: u32,
    /// When it was made, in milliseconds since 1970.
    pub created_ms: u64,
    /// For people: user@host.
    pub by: String,
    /// Version of the host that made it.
    pub tool: String,
    /// The command that made it. None in revisions of older hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<RevisionCommand>,
    /// The user's spec, resolved, without secrets.
    pub spec: Value,
    /// Which values in `spec` are defaults, by names such as `ROLE:PLUGIN/options/NAME`. None in revisions of older hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<BTreeMap<String, Setting>>,
    /// Labels and annotations of the user's file. None in revisions of older hosts, which did not store them: then they
    /// are known from the objects in the cluster alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<ObjectMetadata>,
    /// Role (or `role/instance`) to plugin; "" is the stack.
    pub lock: BTreeMap<String, PluginPin>,
    /// SHA-256 of the [`PublicData`] part, 64 hex digits.
    pub public: String,
    /// What was applied.
    pub inventory: Inventory,
}

impl Revision {
    /// Returns a digest of what `rollback` can restore: the spec without the stopped nodes, and the labels and annotations.
    pub fn configuration(&self) -> String {
        let mut spec = self.spec.clone();
        if let Some(fields) = spec.as_object_mut() {
            fields.remove("stopped");
        }
        let mut configuration = json!([spec, self.metadata.clone().unwrap_or_default()]);
        configuration.sort_all_objects();
        digest_of(configuration.to_string().as_bytes())
    }

    /// Returns what [`obsolete`] needs to know about this revision.
    pub fn summary(&self) -> Summary {
        let command = self.command.as_ref();
        Summary {
            command: command.map(|made| made.id.clone()).unwrap_or_default(),
            configuration: self.configuration(),
        }
    }
}

/// What decides how long a revision is kept. A field is empty if an earlier release did not record it.
#[derive(Debug, Clone)]
pub struct Summary {
    /// The ID of the command that made the revision.
    pub command: String,
    /// See [`Revision::configuration`].
    pub configuration: String,
}

/// Returns the revisions to delete once `current` is applied. One command leaves one revision. Of the rest, the newest `kept`
/// configuration changes stay, and the newest `kept` other revisions, such as those of `stop` and `start`.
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
