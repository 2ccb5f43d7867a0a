//! Reads the GitOps folder that an earlier run wrote, before this run replaces it.
//!
//! Argo CD and Flux prune before they restart the first node. A node that has not restarted yet still mounts the `ConfigMaps` of
//! an earlier revision, and its pod cannot be recreated without them. So they stay in the folder for [`KEPT_REVISIONS`] more
//! revisions: a rollout may be stuck, and one sync may skip several revisions.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use chain_diagnostic::Diagnose;
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    Place, SYNC_WAVE, first_start_file, folder_of, is_workload, place, set_annotation, step_name,
};
use crate::output_dir::OutputFile;
use chain_model::object::{get, list, text};
use chain_model::state::labels::CHAIN;
use chain_model::state::store::KEPT_REVISIONS;
use chain_render::manifest::{Object, yaml};

/// An annotation on an outdated `ConfigMap` that stays in the GitOps folder for old pods. Its value is the number of the first revision
/// that no longer mounts the `ConfigMap`.
const UNUSED_SINCE: &str = "chain.dev/unused-since-revision";

/// A file of the folder cannot be read.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("cannot read {path}: {cause}")]
#[hint("restore the file from Git; it lists the objects that running pods mount")]
pub struct PreviousFolderError {
    path: PathBuf,
    cause: Box<dyn std::error::Error + Send + Sync>,
}

/// The Kubernetes objects that an earlier run wrote to the GitOps folders.
#[derive(Debug, Default)]
pub struct PreviousFolder {
    objects: Vec<Object>,
}

impl PreviousFolder {
    /// Reads the folders of `clusters` below `root`. A missing file counts as empty. Fails if a file is unreadable or invalid YAML.
    pub fn read(root: &Path, clusters: &BTreeSet<&str>) -> Result<Self, PreviousFolderError> {
        let mut objects = Vec::new();
        for cluster in clusters {
            let folder = root.join(folder_of(cluster));
            let kustomization = documents(&folder.join("kustomization.yaml"))?;
            let resources = kustomization
                .iter()
                .flat_map(|document| list(document, &["resources"]));
            // Select only the generated resources, because users may add others.
            let generated = resources.filter_map(Value::as_str).filter(|path| {
                path.ends_with("/objects.yaml")
                    && (path.starts_with("chain/") || path.starts_with("workloads/"))
            });
            for values in
                chain_process::parallel::map(generated, 1, |path| documents(&folder.join(path)))
            {
                objects.extend(values?.into_iter().map(|value| Object {
                    cluster: (*cluster).to_owned(),
                    value,
                }));
            }
        }
        Ok(Self { objects })
    }

    /// Returns whether the GitOps folders contain a workload of the chain with this name.
    pub fn describes(&self, chain: &str) -> bool {
        let mut workloads = self.objects.iter().filter(|object| is_workload(object));
        workloads.any(|object| text(&object.value, &["metadata", "labels", CHAIN]) == chain)
    }

    /// Regenerates the files in the subfolder [`FIRST_START`](super::FIRST_START) for the workloads of the earlier run. These files
    /// exist only while a chain is new.
    pub fn first_start_files(&self) -> Result<Vec<OutputFile>, yaml::Error> {
        let workloads = self.objects.iter().filter(|object| is_workload(object));
        let file = |workload: &Object| {
            let step = step_name(workload.namespace(), workload.name());
            first_start_file(&folder_of(&workload.cluster), &step)
        };
        workloads.map(file).collect()
    }

    /// Returns the old and the new version of each workload that exists both in the previous folder and in `current`.
    fn remaining_workloads<'a>(&'a self, current: &[&'a Object]) -> Vec<(&'a Object, &'a Object)> {
        let workloads = current.iter().filter(|object| is_workload(object));
        let workloads: BTreeMap<_, _> = workloads.map(|object| (object.id(), *object)).collect();
        let pairs = self.objects.iter();
        pairs
            .filter_map(|earlier| Some((earlier, *workloads.get(&earlier.id())?)))
            .collect()
    }

    /// Returns whether pods must restart, because of this run or an earlier run. A new release of this program can change pods without a
    /// new revision.
    pub fn needs_rollout(&self, current: &[&Object]) -> bool {
        let pairs = self.remaining_workloads(current);
        pairs.iter().any(|(earlier, now)| {
            !annotation(earlier, SYNC_WAVE).is_empty() || template(earlier) != template(now)
        })
    }

    /// Returns the old `ConfigMaps` that must stay in the folder. They are missing from `current`, but pods of an earlier revision may
    /// still mount them.
    pub fn retained(&self, current: &[&Object], revision: u32) -> Vec<Object> {
        let mut mounted: BTreeSet<(&str, Place)> = BTreeSet::new();
        for (workload, _) in self.remaining_workloads(current) {
            for name in template(workload).map(config_maps).unwrap_or_default() {
                let location = (workload.namespace().to_owned(), name.to_owned());
                mounted.insert((&workload.cluster, location));
            }
        }
        let wanted: BTreeSet<_> = current.iter().map(|object| object.id()).collect();
        let dropped = self.objects.iter();
        let dropped =
            dropped.filter(|object| object.kind() == "ConfigMap" && !wanted.contains(&object.id()));
        let retain = |object: &Object| {
            let since = if mounted.contains(&(object.cluster.as_str(), place(object))) {
                revision
            } else {
                annotation(object, UNUSED_SINCE).parse().ok()?
            };
            let mut object = object.clone();
            set_annotation(&mut object, UNUSED_SINCE, &since.to_string());
            (revision.saturating_sub(since) < KEPT_REVISIONS).then_some(object)
        };
        let mut retained: Vec<Object> = dropped.filter_map(retain).collect();
        retained.sort_by_key(Object::id);
        retained
    }
}

fn annotation<'a>(object: &'a Object, name: &str) -> &'a str {
    text(&object.value, &["metadata", "annotations", name])
}

fn template(workload: &Object) -> Option<&Value> {
    get(&workload.value, &["spec", "template"])
}

/// The names of the `ConfigMaps` that a pod template uses in volumes and environment variables.
fn config_maps(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(items) => items.iter().flat_map(config_maps).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(key, field)| match key.as_str() {
                "configMap" | "configMapRef" | "configMapKeyRef" => vec![text(field, &["name"])],
                _ => config_maps(field),
            })
            .collect(),
        _ => Vec::new(),
    }
}

fn documents(path: &Path) -> Result<Vec<Value>, PreviousFolderError> {
    let unreadable = |cause| PreviousFolderError {
        path: path.to_owned(),
        cause,
    };
    let content = match std::fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        result => result.map_err(|error| unreadable(error.into()))?,
    };
    serde_yaml::Deserializer::from_str(&content)
        .map(|document| Value::deserialize(document).map_err(|error| unreadable(error.into())))
        .collect()
}
