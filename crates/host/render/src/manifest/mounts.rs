//! Writes the planned volumes, mounts, environment variables and init container into a pod template.
//!
//! A single file is mounted read-only with `subPath`, so that the other files in its folder stay visible. But a `subPath` mount never
//! updates. So if a service rereads a file, the file's whole folder is mounted instead. A directory tree is also mounted as a folder.
//! Nothing else may be mounted inside such a folder.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Value, json};

use super::bind::{PodPlan, join};
use super::file_objects::FileObjects;
use super::input::{SubjectSettings, VolumeDecl};
use super::names::{parent, short_hash};
use super::problem::Problem;
use super::volume_source::{Items, VolumeSource, locate, source_json, volume_field};
use super::volumes::pod_volume;
use super::{folders, init, seed, unpack};
use chain_model::object::{list, map_mut, push, set, text};

/// The context needed to write a pod's plan into its template.
pub struct WriteContext<'s, 'a> {
    /// The objects that hold the content of bound files.
    pub store: &'s FileObjects<'a>,
    /// The declared volumes by name.
    pub volumes: &'s BTreeMap<&'a str, &'a VolumeDecl>,
    /// The name of the first declared disk volume. On a shared PVC, this volume is stored directly in each node's folder, not in a
    /// subfolder.
    pub first_disk: Option<&'a str>,
    /// The subject's settings.
    pub settings: &'s SubjectSettings,
    /// Collects the problems that are found.
    pub problems: &'s mut Vec<Problem>,
}

/// A mount of a container, without its path.
struct Mount {
    volume: String,
    sub_path: Option<String>,
    read_only: bool,
}

/// Collects the volumes and mounts of one pod.
struct PodVolumes<'s> {
    /// The files in each `ConfigMap` or Secret volume. Each inner map goes from a data key to the file's path and mode.
    files: BTreeMap<VolumeSource<'s>, Items>,
    /// The mounts, by container and path.
    mounts: BTreeMap<(String, String), Mount>,
}

/// Writes a plan into a pod template whose containers are already merged.
pub(crate) fn write_plan<'a>(
    plan: &PodPlan<'a>,
    template: &mut Value,
    context: &mut WriteContext<'_, 'a>,
) {
    let mut volumes: Vec<Value> = Vec::new();
    let mut pod = PodVolumes {
        files: BTreeMap::new(),
        mounts: BTreeMap::new(),
    };
    let mut mounted = folders::fragment_mounts(template);

    for name in plan.volumes() {
        if let Some(decl) = context.volumes.get(name) {
            volumes.push(pod_volume(plan, decl, context.settings));
        }
    }
    for volume_use in plan.volume_uses.values() {
        let Some(decl) = context.volumes.get(volume_use.volume) else {
            continue;
        };
        let claim_folder =
            seed::claim_folder(plan, decl, context.first_disk, &context.settings.storage);
        let sub_path = join(&[&claim_folder, volume_use.folder]);
        pod.mount(
            volume_use.container,
            volume_use.path,
            volume_use.volume,
            (!sub_path.is_empty()).then_some(sub_path),
            false,
        );
    }
    for (container, path) in &plan.folders {
        let name = format!("chain-empty-{}", short_hash(&[container, path], 8));
        volumes.push(json!({"name": name, "emptyDir": {}}));
        pod.mount(container, path, &name, None, false);
    }
    mounted.extend(pod.mounts.keys().cloned());
    let (folders, files) = folders::split_folders(plan, &mounted, context.problems);
    for file in &files {
        if let Some((at, key)) = locate(&file.content, context.store) {
            pod.add_item(at, key, file.mode);
        }
    }
    for (_, content) in plan.init_steps.iter().filter_map(|s| s.copy.as_ref()) {
        if let Some((at, key)) = locate(content, context.store) {
            // Make the source file readable by the pod's group. That is enough, because the init script sets the requested mode on the
            // copy.
            pod.add_item(
                at,
                key,
                if volume_field(&at) == "secret" {
                    0o440
                } else {
                    0o444
                },
            );
        }
    }
    if let Some((script, list)) = &plan.script {
        for content in [script, list] {
            if let Some((at, key)) = locate(content, context.store) {
                pod.add_item(at, key, 0o444);
            }
        }
    }
    let names = pod.volume_names();
    for (at, items) in &pod.files {
        let name = names.get(at).cloned().unwrap_or_default();
        volumes.push(json!({"name": name, volume_field(at): source_json(at, items, true)}));
    }
    for file in &files {
        if let Some((at, key)) = locate(&file.content, context.store)
            && let Some(name) = names.get(&at)
        {
            pod.mount(file.container, &file.path, name, Some(key.to_owned()), true);
        }
    }
    for ((container, folder), inside) in &folders {
        let name = format!("chain-folder-{}", short_hash(&[container, folder], 8));
        volumes.push(folders::folder_volume(&name, folder, inside, context.store));
        pod.mount(container, folder, &name, None, true);
    }
    if let Some(init) = init::container(plan, template, &names, context.store, context.settings) {
        let spec = map_mut(template, &["spec"]);
        if let Some(Value::Array(inits)) =
            spec.map(|s| s.entry("initContainers").or_insert_with(|| json!([])))
        {
            inits.insert(0, init);
        }
    }
    let fragment_volumes: BTreeSet<String> = list(template, &["spec", "volumes"])
        .iter()
        .map(|v| text(v, &["name"]).to_owned())
        .collect();
    for volume in volumes {
        let name = text(&volume, &["name"]);
        if fragment_volumes.contains(name) {
            context.problems.push(Problem::Layout {
                subject: plan.subject.id.clone(),
                why: format!(
                    "volume {name} is already declared in a plugin's `volumes`; remove it from the pod's spec.volumes"
                ),
            });
            continue;
        }
        push(template, &["spec"], "volumes", volume);
    }
    unpack::add_to_pod(plan, context.settings, template);
    let mut variables: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for variable in &plan.variables {
        let Some((at, key)) = locate(&variable.content, context.store) else {
            continue;
        };
        let (field, object) = match at {
            VolumeSource::Object(group, _, object) if !group.secret => ("configMapKeyRef", object),
            VolumeSource::Object(_, _, object) | VolumeSource::Vault(object) => {
                ("secretKeyRef", object)
            }
            // This case does not occur. Planning has already refused any variable whose value comes from an archive.
            VolumeSource::Unpacked(_) => continue,
        };
        variables.entry(variable.container).or_default().push(
            json!({"name": variable.name, "valueFrom": {field: {"name": object, "key": key}}}),
        );
    }
    add_to_containers(template, plan, &pod.mounts, variables, context.problems);
}

impl<'s> PodVolumes<'s> {
    fn mount(
        &mut self,
        container: &str,
        path: &str,
        volume: &str,
        sub_path: Option<String>,
        read_only: bool,
    ) {
        let mount = Mount {
            volume: volume.to_owned(),
            sub_path,
            read_only,
        };
        self.mounts
            .insert((container.to_owned(), path.to_owned()), mount);
    }

    fn add_item(&mut self, from: VolumeSource<'s>, key: &str, mode: u32) {
        let items = self.files.entry(from).or_default();
        let entry = items
            .entry(key.to_owned())
            .or_insert((key.to_owned(), mode));
        entry.1 |= mode;
    }

    /// Returns the names of the pod's volumes. The names are short and do not depend on the content.
    fn volume_names(&self) -> HashMap<VolumeSource<'s>, String> {
        let mut names = HashMap::new();
        let (mut shared, mut vaults) = (0, 0);
        for at in self.files.keys() {
            let name = match at {
                VolumeSource::Object(group, chunk, _) if group.workload.is_some() => {
                    let base = match (group.mutable, group.secret) {
                        (false, false) => "chain-files",
                        (false, true) => "chain-secrets",
                        (true, false) => "chain-live",
                        (true, true) => "chain-live-secrets",
                    };
                    if *chunk == 0 {
                        base.to_owned()
                    } else {
                        format!("{base}-{chunk}")
                    }
                }
                VolumeSource::Object(..) => {
                    shared += 1;
                    format!("chain-shared-{}", shared - 1)
                }
                VolumeSource::Vault(_) => {
                    vaults += 1;
                    format!("chain-vault-{}", vaults - 1)
                }
                VolumeSource::Unpacked(secret) => unpack::volume_name(*secret).to_owned(),
            };
            names.insert(*at, name);
        }
        names
    }
}

/// Adds mounts and environment variables to their containers.
fn add_to_containers(
    template: &mut Value,
    plan: &PodPlan<'_>,
    mounts: &BTreeMap<(String, String), Mount>,
    mut variables: BTreeMap<&str, Vec<Value>>,
    problems: &mut Vec<Problem>,
) {
    for field in ["containers", "initContainers"] {
        let containers = template
            .get_mut("spec")
            .and_then(|s| s.get_mut(field))
            .and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten() {
            let name = text(container, &["name"]).to_owned();
            let twice = |what: &str, kind: &str| Problem::Layout {
                subject: plan.subject.id.clone(),
                why: format!("container {name} has {kind} {what} twice"),
            };
            let from = (name.clone(), String::new());
            for ((_, path), mount) in mounts.range(from..).take_while(|((c, _), _)| *c == name) {
                if list(container, &["volumeMounts"])
                    .iter()
                    .any(|m| text(m, &["mountPath"]) == path)
                {
                    problems.push(twice(path, "a mount at"));
                    continue;
                }
                let mut value = json!({"name": mount.volume, "mountPath": path});
                if let Some(sub_path) = &mount.sub_path {
                    set(&mut value, &[], "subPath", json!(sub_path));
                }
                if mount.read_only {
                    set(&mut value, &[], "readOnly", json!(true));
                }
                push(container, &[], "volumeMounts", value);
            }
            for variable in variables.remove(&*name).unwrap_or_default() {
                let key = text(&variable, &["name"]).to_owned();
                if list(container, &["env"])
                    .iter()
                    .any(|e| text(e, &["name"]) == key)
                {
                    problems.push(twice(&key, "the variable"));
                    continue;
                }
                push(container, &[], "env", variable);
            }
        }
    }
    let mut seen = BTreeSet::new();
    for file in &plan.mounts {
        if !seen.insert((file.container, file.path.as_str()))
            || plan
                .volume_uses
                .contains_key(&(file.container, file.path.as_str()))
        {
            problems.push(Problem::Layout {
                subject: plan.subject.id.clone(),
                why: format!(
                    "plugin {} mounts {} in container {} (directory {}), which conflicts with another mount",
                    file.plugin,
                    file.path,
                    file.container,
                    parent(&file.path)
                ),
            });
        }
    }
}
