//! A chain as a folder that Argo CD and Flux apply as it is: the objects of `manifests/` as plain files, with its records,
//! and without a Secret.
//!
//! `kustomization.yaml` names all of them, in waves for Argo CD; `flux/` has a Kustomization of Flux for each step. Workloads
//! of which only some may be down at once stand in folders of their own, each with its claim: a claim may wait for its first
//! pod, and would hold up everything that comes after it. A chain that starts for the first time starts as a whole, since
//! some nodes are ready only when others are.

mod external_secrets;
mod flux;
mod previous;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Rollout;
use serde_json::{Value, json};

use self::external_secrets::external_secret;
use super::disruption::members;
use super::output_dir::OutputFile;
use crate::manifest::names::short_hash;
use crate::manifest::{Object, yaml};
use chain_model::gitops_annotations::{FOLDER_ANNOTATION, KEEP_ANNOTATIONS};
use chain_model::object::{list, set, text};
use chain_model::state::labels::{HEAD, RECORD};
use chain_process::parallel;
use chain_runtime::contract::Subject;

pub use self::previous::{PreviousFolder, PreviousFolderError};

/// The folder with one file for each Secret, beside the other secret files.
pub const VAULTS: &str = "vaults";
/// Longest value of a label, and so longest name of a step.
const MAX_NAME: usize = 63;
/// Annotation with the order in which Argo CD applies objects.
const SYNC_WAVE: &str = "argocd.argoproj.io/sync-wave";
/// The subfolder through which Flux applies the workloads of a new chain, see [`flux`].
pub const FIRST_START: &str = "first-start";

/// The least number of objects or files that a thread takes.
const PER_THREAD: usize = 16;

/// What the folder is made of. All objects are sorted by cluster.
pub struct GitOpsSource<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// Its home namespace.
    pub namespace: &'a str,
    /// Namespaces that the chain brings along, its objects, and its records.
    pub objects: Vec<&'a Object>,
    /// All Secrets of the chain.
    pub secrets: &'a [Object],
    /// Groups of workloads of which only some may be down at once.
    pub rollout: &'a [Rollout],
    /// The subjects of the chain.
    pub subjects: &'a [Subject],
    /// Whether the chain was applied before, so that workloads have to wait for each other.
    pub is_running: bool,
}

/// A namespace, and the name of an object in it.
type Place = (String, String);

/// A workload that restarts alone.
struct Step {
    /// Name of its folder, and of its Kustomization.
    name: String,
    /// From 1, in the order of the group.
    wave: usize,
    /// The name of the step before it.
    after: Option<String>,
    objects: Vec<Object>,
}

impl GitOpsSource<'_> {
    /// The files of the folder for each cluster.
    ///
    /// # Errors
    /// An object cannot be written as YAML.
    pub fn files(&self) -> Result<Vec<OutputFile>, yaml::Error> {
        let clusters: BTreeSet<&str> = self.objects.iter().map(|it| it.cluster.as_str()).collect();
        let mut files = Vec::new();
        for cluster in clusters {
            files.extend(self.folder(cluster)?);
        }
        Ok(files)
    }

    fn folder(&self, cluster: &str) -> Result<Vec<OutputFile>, yaml::Error> {
        let folder = folder_of(cluster);
        let here = || self.objects.iter().filter(|it| it.cluster == cluster);
        let workloads: BTreeMap<Place, &Object> = here()
            .filter(|it| is_workload(it))
            .map(|it| (place(it), *it))
            .collect();
        let mut steps = self.steps(cluster, &workloads);
        let claims = claims(&workloads, &steps);
        let last = steps.values().map(|it| it.wave).max().unwrap_or(0) + 1;
        let mut common = Vec::new();
        let public = here().copied().filter(|it| it.kind() != "Secret");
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
                // An Ingress without an address, a failed run of a CronJob, or a failing add-on would block the nodes.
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
                let entry = format!("{folder}/{FIRST_START}/{name}");
                files.push(kustomization_file(&entry, &[format!("../../{path}")])?);
            }
            resources.push(path);
        }
        files.push(kustomization_file(&folder, &resources)?);
        files.push(file(format!("{folder}/flux/kustomizations.yaml"), &flux)?);
        let secrets = self.secrets.iter().filter(|it| it.cluster == cluster);
        let external: Vec<Object> = secrets
            .map(|secret| plain(external_secret(self.chain, secret)))
            .collect();
        if !external.is_empty() {
            files.push(file(format!("{folder}/external/keys.yaml"), &external)?);
        }
        Ok(files)
    }

    /// The workloads of groups, without their objects.
    fn steps(&self, cluster: &str, workloads: &BTreeMap<Place, &Object>) -> BTreeMap<Place, Step> {
        let mut steps = BTreeMap::new();
        for group in self.rollout {
            let (mut wave, mut before) = (0, None);
            for subject in members(group, self.subjects).filter(|it| it.cluster == cluster) {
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

    /// Whether an object's health depends on an add-on: its workload, its Jobs, its claims, or its external Service.
    fn is_addon_health(&self, object: &Object) -> bool {
        // A Job may wait for the add-on's own pods.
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
            .filter(|it| chain_runtime::addon::addon_of(it).is_some());
        let mut workloads = addons.filter_map(|it| it.workload.as_deref()?.split_once('/'));
        workloads.any(
            |(_, name)| match (object.kind(), object.name().strip_prefix(name)) {
                ("StatefulSet" | "Deployment", Some("")) | ("Service", Some("-outside")) => true,
                ("PersistentVolumeClaim", Some(rest)) => rest.starts_with('-'),
                _ => false,
            },
        )
    }

    /// Has Argo CD apply an object in this wave.
    fn set_wave(&self, object: &mut Object, wave: usize) {
        if self.is_running {
            set_annotation(object, SYNC_WAVE, &wave.to_string());
        }
    }
}

/// The name of the GitOps folder for a cluster.
pub fn folder_of(cluster: &str) -> String {
    if cluster.is_empty() {
        "gitops".to_owned()
    } else {
        format!("gitops.{cluster}")
    }
}

/// Each Secret in a file of its own, for tools that encrypt file by file.
///
/// # Errors
/// An object cannot be written as YAML.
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

fn is_workload(object: &Object) -> bool {
    matches!(object.kind(), "StatefulSet" | "Deployment")
}

/// An object that is written as it is.
fn plain(value: Value) -> Object {
    Object {
        cluster: String::new(),
        value,
    }
}

fn place(object: &Object) -> Place {
    (object.namespace().to_owned(), object.name().to_owned())
}

/// The workload of each claim that a step has.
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

/// The name of a workload that is unique in a cluster.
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

/// Tells the tools what they may do with an object.
fn annotate(object: &mut Object) {
    // Scripts have variables of their own.
    set_annotation(object, FOLDER_ANNOTATION, "disabled");
    // Client-side apply copies the object into an annotation, which is limited to 256 KiB.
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
        // What commands write beside `head.json` stays.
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
