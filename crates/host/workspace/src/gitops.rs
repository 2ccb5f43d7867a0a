//! Renders a chain as a folder that Argo CD and Flux can apply directly. The folder contains the objects of `manifests/` and the
//! chain's records as plain files, but no Secrets.
//!
//! `kustomization.yaml` lists all files, ordered by sync waves for Argo CD. `flux/` has one Flux Kustomization per step. Each workload
//! of a disruption group has its own folder, which includes its PVC. A PVC may wait for its first pod, so it would otherwise block
//! everything after it. A new chain starts all nodes at once, because some nodes become ready only together with others.

mod external_secrets;
mod flux;
mod previous;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Rollout;
use serde_json::{Value, json};

use self::external_secrets::external_secret;
use super::output_dir::OutputFile;
use crate::output_folder;
use crate::output_folder::GITOPS;
use chain_model::gitops_annotations::{FOLDER_ANNOTATION, KEEP_ANNOTATIONS};
use chain_model::object::{list, set, text};
use chain_model::state::labels::{HEAD, RECORD};
use chain_process::parallel;
use chain_render::disruption::members;
use chain_render::manifest::names::short_hash;
use chain_render::manifest::{Object, yaml};
use chain_runtime::contract::Subject;

pub use self::previous::{PreviousFolder, PreviousFolderError};

/// The name of the output folder that has one YAML file per Secret. It is located next to the other secret files.
pub const VAULTS: &str = output_folder::VAULTS;
/// The maximum length of a label value, and therefore of a step name.
const MAX_NAME: usize = 63;
/// Annotation with the order in which Argo CD applies objects.
const SYNC_WAVE: &str = "argocd.argoproj.io/sync-wave";
/// The subfolder through which Flux applies the workloads of a new chain; see [`flux`].
pub const FIRST_START: &str = "first-start";

/// The minimum number of objects or files per thread.
const PER_THREAD: usize = 16;

/// The inputs of the GitOps folder. All objects are sorted by cluster.
pub struct GitOpsSource<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's primary namespace.
    pub namespace: &'a str,
    /// The namespaces that the chain creates, its objects and its records.
    pub objects: Vec<&'a Object>,
    /// All Secrets of the chain.
    pub secrets: &'a [Object],
    /// The groups that limit how many workloads may be down at once.
    pub rollout: &'a [Rollout],
    /// The subjects of the chain.
    pub subjects: &'a [Subject],
    /// Whether the chain has been applied before. If so, the workloads of each group must restart one after another.
    pub is_running: bool,
}

/// The namespace and name of an object.
type Place = (String, String);

/// A rollout step, which restarts one workload.
struct Step {
    /// The name of the step's folder and Kustomization.
    name: String,
    /// The step's position in its group, starting at 1.
    wave: usize,
    /// The name of the previous step.
    after: Option<String>,
    objects: Vec<Object>,
}

impl GitOpsSource<'_> {
    /// Returns the files of every cluster's folder. Fails if an object cannot be serialized as YAML.
    pub fn files(&self) -> Result<Vec<OutputFile>, yaml::Error> {
        let clusters: BTreeSet<&str> = self
            .objects
            .iter()
            .map(|object| object.cluster.as_str())
            .collect();
        let mut files = Vec::new();
        for cluster in clusters {
            files.extend(self.folder(cluster)?);
        }
        Ok(files)
    }

    fn folder(&self, cluster: &str) -> Result<Vec<OutputFile>, yaml::Error> {
        let folder = folder_of(cluster);
        let here = || {
            self.objects
                .iter()
                .filter(|object| object.cluster == cluster)
        };
        let workloads: BTreeMap<Place, &Object> = here()
            .filter(|object| is_workload(object))
            .map(|workload| (place(workload), *workload))
            .collect();
        let mut steps = self.steps(cluster, &workloads);
        let claims = claims(&workloads, &steps);
        let last = steps.values().map(|step| step.wave).max().unwrap_or(0) + 1;
        let mut common = Vec::new();
        let public = here().copied().filter(|object| object.kind() != "Secret");
        for mut object in parallel::map(public, PER_THREAD, annotated) {
            let at = place(&object);
            let owner = match object.kind() {
                "PersistentVolumeClaim" => claims.get(&at),
                "StatefulSet" | "Deployment" => Some(&at),
                _ => None,
            };
            if let Some(step) = owner.and_then(|owner| steps.get_mut(owner)) {
                self.set_wave(&mut object, step.wave);
                step.objects.push(object);
            } else {
                // Sync these objects last. Otherwise an Ingress without an address, a failed run of a CronJob, or a failing add-on
                // would block the nodes.
                if matches!(
                    object.kind(),
                    "CronJob" | "Ingress" | "HTTPRoute" | "TLSRoute" | "Route"
                ) || self.is_addon_health(&object)
                {
                    self.set_wave(&mut object, last);
                }
                common.push(object);
            }
        }
        let mut steps: Vec<Step> = steps.into_values().collect();
        steps.sort_by(|a, b| (a.wave, &a.name).cmp(&(b.wave, &b.name)));
        let mut resources = vec!["chain/objects.yaml".to_owned()];
        let mut files = vec![file(format!("{folder}/chain/objects.yaml"), &common)?];
        let flux = self.flux(cluster, &folder, &steps);
        let workload_files = parallel::map(steps, PER_THREAD, |step| {
            let path = format!("workloads/{}/objects.yaml", step.name);
            let objects = file(format!("{folder}/{path}"), &step.objects);
            (step.name, path, objects)
        });
        for (name, path, objects) in workload_files {
            files.push(objects?);
            if !self.is_running {
                files.push(first_start_file(&folder, &name)?);
            }
            resources.push(path);
        }
        files.push(kustomization_file(&folder, &resources)?);
        files.push(file(format!("{folder}/flux/kustomizations.yaml"), &flux)?);
        let secrets = self
            .secrets
            .iter()
            .filter(|secret| secret.cluster == cluster);
        let external: Vec<Object> = secrets
            .map(|secret| plain(external_secret(self.chain, secret)))
            .collect();
        if !external.is_empty() {
            files.push(file(format!("{folder}/external/keys.yaml"), &external)?);
        }
        Ok(files)
    }

    /// Returns one rollout step for each workload that belongs to a disruption group. The steps have no objects yet; the caller adds
    /// them.
    fn steps(&self, cluster: &str, workloads: &BTreeMap<Place, &Object>) -> BTreeMap<Place, Step> {
        let mut steps = BTreeMap::new();
        for group in self.rollout {
            let (mut wave, mut before) = (0, None);
            for subject in members(group, self.subjects).filter(|member| member.cluster == cluster)
            {
                let workload = subject.workload.as_deref().unwrap_or_default();
                let Some((_, workload)) = workload.split_once('/') else {
                    continue;
                };
                let at = (subject.namespace.clone(), workload.to_owned());
                if !workloads.contains_key(&at) {
                    continue;
                }
                if let Entry::Vacant(free) = steps.entry(at) {
                    wave += 1;
                    let name = step_name(&subject.namespace, workload);
                    free.insert(Step {
                        name: name.clone(),
                        wave,
                        after: before.replace(name),
                        objects: Vec::new(),
                    });
                }
            }
        }
        steps
    }

    /// Returns whether an object's health depends on an add-on. This is true for the add-on's workloads, Jobs, PVCs and external Services.
    fn is_addon_health(&self, object: &Object) -> bool {
        // Include the add-on's Jobs, because a Job may not finish until the add-on's pods are ready.
        let is_of_addon = chain_model::object::get(
            &object.value,
            &["metadata", "labels", chain_model::addon::LABEL],
        )
        .is_some();
        if is_of_addon && object.kind() == "Job" {
            return true;
        }
        let addons = self
            .subjects
            .iter()
            .filter(|subject| chain_runtime::addon::addon_of(subject).is_some());
        let mut workloads = addons.filter_map(|addon| addon.workload.as_deref()?.split_once('/'));
        workloads.any(
            |(_, name)| match (object.kind(), object.name().strip_prefix(name)) {
                ("StatefulSet" | "Deployment", Some("")) | ("Service", Some("-outside")) => true,
                ("PersistentVolumeClaim", Some(rest)) => rest.starts_with('-'),
                _ => false,
            },
        )
    }

    /// Sets the Argo CD sync wave of an object, unless the chain is new.
    fn set_wave(&self, object: &mut Object, wave: usize) {
        if self.is_running {
            set_annotation(object, SYNC_WAVE, &wave.to_string());
        }
    }
}

/// The name of the GitOps folder for a cluster.
pub fn folder_of(cluster: &str) -> String {
    if cluster.is_empty() {
        GITOPS.to_owned()
    } else {
        format!("{GITOPS}.{cluster}")
    }
}

/// Returns one file per Secret, for tools that encrypt individual files. Fails if a Secret cannot be serialized as YAML.
pub fn vault_files(secrets: &[Object]) -> Result<Vec<OutputFile>, yaml::Error> {
    let one = |secret: &Object| {
        let object = annotated(secret);
        let dot = if object.cluster.is_empty() { "" } else { "." };
        let folder = format!("{}{dot}{}", object.namespace(), object.cluster);
        let path = format!("{VAULTS}/{folder}/{}.yaml", object.name());
        Ok(OutputFile {
            secret: true,
            ..file(path, &[object])?
        })
    };
    parallel::map(secrets, PER_THREAD, one)
        .into_iter()
        .collect()
}

fn file(path: String, objects: &[Object]) -> Result<OutputFile, yaml::Error> {
    Ok(OutputFile {
        path,
        bytes: Some(yaml::documents(objects)?),
        ..OutputFile::default()
    })
}

fn kustomization_file(folder: &str, resources: &[String]) -> Result<OutputFile, yaml::Error> {
    let kustomization = plain(json!({
        "apiVersion": "kustomize.config.k8s.io/v1beta1",
        "kind": "Kustomization",
        "resources": resources,
    }));
    file(format!("{folder}/kustomization.yaml"), &[kustomization])
}

fn first_start_file(folder: &str, step: &str) -> Result<OutputFile, yaml::Error> {
    let resources = [format!("../../workloads/{step}/objects.yaml")];
    kustomization_file(&format!("{folder}/{FIRST_START}/{step}"), &resources)
}

fn is_workload(object: &Object) -> bool {
    matches!(object.kind(), "StatefulSet" | "Deployment")
}

/// Wraps a value as an object, without adding annotations.
fn plain(value: Value) -> Object {
    Object {
        cluster: String::new(),
        value,
    }
}

fn place(object: &Object) -> Place {
    (object.namespace().to_owned(), object.name().to_owned())
}

/// Maps each PVC to the workload that mounts it. Covers only the workloads that have a rollout step.
fn claims(
    workloads: &BTreeMap<Place, &Object>,
    steps: &BTreeMap<Place, Step>,
) -> BTreeMap<Place, Place> {
    let mut claims = BTreeMap::new();
    for (at, object) in workloads.iter().filter(|(at, _)| steps.contains_key(*at)) {
        for volume in list(&object.value, &["spec", "template", "spec", "volumes"]) {
            let claim = text(volume, &["persistentVolumeClaim", "claimName"]);
            let claim = (at.0.clone(), claim.to_owned());
            claims.entry(claim).or_insert_with(|| at.clone());
        }
    }
    claims
}

/// Returns a step name for the workload that is unique within a cluster.
fn step_name(namespace: &str, workload: &str) -> String {
    let name = format!("{workload}.{namespace}");
    if name.len() <= MAX_NAME {
        name
    } else {
        format!("{workload}.{}", short_hash(&[namespace], 8))
    }
}

fn annotated(object: &Object) -> Object {
    let mut object = object.clone();
    annotate(&mut object);
    object
}

/// Adds the annotations that control how Argo CD and Flux handle an object.
fn annotate(object: &mut Object) {
    // Disable Flux's variable substitution, because scripts use their own variables.
    set_annotation(object, FOLDER_ANNOTATION, "disabled");
    // Use server-side apply for large objects. Client-side apply copies the object into an annotation, which is limited to 256 KiB.
    let binary = object.value.get("binaryData").and_then(Value::as_object);
    let mut values = binary.into_iter().flat_map(|data| data.values());
    if values.any(|value| value.as_str().is_some_and(|text| text.len() > 250_000)) {
        set_annotation(
            object,
            "argocd.argoproj.io/sync-options",
            "ServerSideApply=true",
        );
    }
    let is_head = text(&object.value, &["metadata", "labels", RECORD]) == HEAD;
    if is_head {
        // Tell Flux to merge the state `ConfigMap` instead of replacing it. Commands add their own data entries next to `head.json`,
        // and those must survive.
        set_annotation(object, "kustomize.toolkit.fluxcd.io/ssa", "Merge");
    }
    if is_head
        || matches!(
            object.kind(),
            "PersistentVolumeClaim" | "Namespace" | "Secret"
        )
    {
        for (name, value) in KEEP_ANNOTATIONS {
            set_annotation(object, name, value);
        }
    }
}

fn set_annotation(object: &mut Object, name: &str, value: &str) {
    set(
        &mut object.value,
        &["metadata", "annotations"],
        name,
        json!(value),
    );
}

#[cfg(test)]
mod tests;
