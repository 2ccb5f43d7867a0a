//! Builds one PVC for each disk volume of each workload. The host avoids a `StatefulSet`'s claim templates, because they cannot be
//! changed later.

use std::collections::BTreeMap;

use chain_model::spec::names::quantity;
use serde_json::{Map, Value, json};

use super::bind::PodPlan;
use super::input::Storage;
use super::input::{ChainLayout, Subject, SubjectSettings, VolumeDecl, VolumeMedium};
use super::names;
use super::parsed::parse_workload;
use super::problem::Problem;
use chain_model::object::{Object, set};

/// The size of a PVC if neither the user nor the plugin sets a size.
const DEFAULT_SIZE: &str = "10Gi";

/// Returns all declared volumes by name, and the name of the first disk volume. Reports a problem if two descriptors disagree on a
/// volume's medium.
pub(crate) fn declared_volumes<'a>(
    layout: &'a ChainLayout,
    problems: &mut Vec<Problem>,
) -> (BTreeMap<&'a str, &'a VolumeDecl>, Option<&'a str>) {
    let mut all: BTreeMap<&str, &VolumeDecl> = BTreeMap::new();
    let mut first = None;
    for service in &layout.services {
        for volume in &service.volumes {
            let mut wrong = |why| {
                problems.push(Problem::Layout {
                    subject: format!("plugin {}: volume {}", service.owner.plugin, volume.name),
                    why,
                });
            };
            if let Err(why) = names::check_label(&volume.name, 40) {
                wrong(why);
                continue;
            }
            if volume.name.starts_with(super::parsed::HOST_PREFIX) {
                wrong("names that start with chain- are reserved".to_owned());
                continue;
            }
            match all.get(volume.name.as_str()) {
                Some(known) if known.medium != volume.medium => {
                    wrong(
                        "another descriptor declares this volume with a different medium"
                            .to_owned(),
                    );
                }
                Some(_) => {}
                None => {
                    all.insert(&volume.name, volume);
                    if first.is_none() && volume.medium == VolumeMedium::Disk {
                        first = Some(volume.name.as_str());
                    }
                }
            }
        }
    }
    (all, first)
}

/// Returns the name of a workload's dedicated PVC for `volume`.
pub(crate) fn claim_name(subject: &Subject, volume: &str) -> String {
    let name = subject
        .workload
        .as_deref()
        .and_then(parse_workload)
        .map_or(subject.name.as_str(), |(_, name)| name);
    format!("{name}-{volume}")
}

/// Builds the PVCs of one workload. Returns nothing if the user named a shared PVC.
pub fn claims(
    plan: &PodPlan<'_>,
    volumes: &BTreeMap<&str, &VolumeDecl>,
    settings: &SubjectSettings,
) -> Vec<Object> {
    let storage = &settings.storage;
    if storage.claim.is_some() {
        return Vec::new();
    }
    plan.volumes()
        .into_iter()
        .filter_map(|name| volumes.get(name))
        .filter(|v| v.medium == VolumeMedium::Disk)
        .map(|volume| {
            let size = storage
                .size
                .as_deref()
                .or(volume.size.as_deref())
                .unwrap_or(DEFAULT_SIZE);
            let size = at_least(size, volume.needed);
            let modes: Vec<&str> = if storage.access_modes.is_empty() {
                vec!["ReadWriteOnce"]
            } else {
                storage.access_modes.iter().map(String::as_str).collect()
            };
            let mut value = json!({
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": {
                    "name": claim_name(plan.subject, &volume.name),
                    "namespace": plan.subject.namespace,
                },
                "spec": {"accessModes": modes, "resources": {"requests": {"storage": size}}},
            });
            if let Some(class) = &storage.class {
                set(&mut value, &["spec"], "storageClassName", json!(class));
            }
            if !storage.annotations.is_empty() {
                let all: Value = json!(storage.annotations);
                set(&mut value, &["metadata"], "annotations", all);
            }
            Object {
                cluster: plan.subject.cluster.clone(),
                value,
            }
        })
        .collect()
}

/// Builds the pod's `volumes` entry for a declared volume.
pub(crate) fn pod_volume(
    plan: &PodPlan<'_>,
    decl: &VolumeDecl,
    settings: &SubjectSettings,
) -> Value {
    let name = &decl.name;
    let mut empty: Map<String, Value> = Map::new();
    if let Some(size) = &decl.size {
        empty.insert("sizeLimit".to_owned(), json!(size));
    }
    match decl.medium {
        VolumeMedium::Scratch => json!({"name": name, "emptyDir": empty}),
        VolumeMedium::Memory => {
            empty.insert("medium".to_owned(), json!("Memory"));
            json!({"name": name, "emptyDir": empty})
        }
        VolumeMedium::Disk => {
            let own = || claim_name(plan.subject, name);
            let claim = settings.storage.claim.clone().unwrap_or_else(own);
            json!({"name": name, "persistentVolumeClaim": {"claimName": claim}})
        }
    }
}

/// Returns whether a subject's storage is an existing PVC from `nodeClaims`.
pub(crate) fn is_used(layout: &ChainLayout, storage: &Storage) -> bool {
    let claim = storage.claim.as_deref();
    claim.is_some_and(|claim| layout.is_given("", KIND, claim))
}

/// Doubles `size` until it holds `needed` bytes. Doubling keeps expansions rare, because providers limit how often a volume can grow.
pub(crate) fn at_least(size: &str, needed: f64) -> String {
    let Some(bytes) = quantity(size).filter(|bytes| *bytes > 0.0 && *bytes < needed) else {
        return size.to_owned();
    };
    let mebibytes = (bytes * (needed / bytes).log2().ceil().exp2() / 1_048_576.0).ceil();
    if mebibytes % 1024.0 < 1.0 {
        format!("{}Gi", mebibytes / 1024.0)
    } else {
        format!("{mebibytes}Mi")
    }
}

pub(crate) const KIND: &str = "PersistentVolumeClaim";
