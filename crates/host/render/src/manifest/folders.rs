//! Mounts whole folders instead of single files. This is needed for directory trees, and for files that must update while the pod runs.
//! Nothing else may be mounted inside such a folder.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bind::{FileMount, PodPlan};
use super::file_objects::FileObjects;
use super::names::is_beneath;
use super::problem::Problem;
use super::volume_source::{Items, VolumeSource, locate, source_json, volume_field};
use chain_model::object::{list, set, text};

/// Returns (container name, mount path) for each `volumeMounts` entry that plugins have written directly into the pod template.
pub(crate) fn fragment_mounts(template: &Value) -> Vec<(String, String)> {
    let mut mounts = Vec::new();
    for field in ["containers", "initContainers"] {
        for container in list(template, &["spec", field]) {
            let name = text(container, &["name"]);
            for mount in list(container, &["volumeMounts"]) {
                mounts.push((name.to_owned(), text(mount, &["mountPath"]).to_owned()));
            }
        }
    }
    mounts
}

/// Files by container and folder.
pub type Folders<'p, 'a> = BTreeMap<(String, String), Vec<&'p FileMount<'a>>>;

/// Splits the files into folder mounts and single-file mounts. `mounted` has the container and path of all other mounts.
pub(crate) fn split_folders<'p, 'a>(
    plan: &'p PodPlan<'a>,
    mounted: &[(String, String)],
    problems: &mut Vec<Problem>,
) -> (Folders<'p, 'a>, Vec<&'p FileMount<'a>>) {
    let mut folders: Folders<'p, 'a> = BTreeMap::new();
    let mut files = Vec::new();
    for file in &plan.mounts {
        match &file.folder {
            Some(folder) => folders
                .entry((file.container.to_owned(), folder.clone()))
                .or_default()
                .push(file),
            None => files.push(file),
        }
    }
    let keys: Vec<(String, String)> = folders.keys().cloned().collect();
    for key in keys {
        let (container, folder) = &key;
        let other = mounted
            .iter()
            .filter(|(c, _)| c == container)
            .map(|(_, path)| path.as_str())
            .chain(
                files
                    .iter()
                    .filter(|f| f.container == container)
                    .map(|f| f.path.as_str()),
            )
            .chain(
                folders
                    .keys()
                    .filter(|k| **k != key && k.0 == *container)
                    .map(|k| k.1.as_str()),
            )
            .find(|path| is_beneath(path, folder))
            .map(str::to_owned);
        let Some(other) = other else {
            continue;
        };
        let inside = folders.remove(&key).unwrap_or_default();
        for file in inside {
            if file.live {
                problems.push(Problem::Binding {
                    subject: plan.subject.id.clone(),
                    plugin: file.plugin.to_owned(),
                    source_name: "a live file".to_owned(),
                    target: file.path.clone(),
                    container: container.clone(),
                    why: format!(
                        "the file shares directory {folder} with the mount {other}, so it would be mounted with subPath and never \
                         update; move it to its own directory"
                    ),
                });
            } else {
                files.push(file);
            }
        }
    }
    (folders, files)
}

/// Builds the volume for a folder. If the files come from several objects, the volume is projected.
pub(crate) fn folder_volume(
    name: &str,
    folder: &str,
    inside: &[&FileMount<'_>],
    store: &FileObjects<'_>,
) -> Value {
    let mut by_object: BTreeMap<VolumeSource<'_>, Vec<Value>> = BTreeMap::new();
    for file in inside {
        let path = file
            .path
            .strip_prefix(folder)
            .unwrap_or(&file.path)
            .trim_start_matches('/');
        if let Some((at, key)) = locate(&file.content, store) {
            by_object
                .entry(at)
                .or_default()
                .push(json!({"key": key, "path": path, "mode": file.mode}));
        }
    }
    let single = by_object.len() == 1;
    let mut sources: Vec<(&'static str, Value)> = by_object
        .into_iter()
        .map(|(at, items)| {
            let mut value = source_json(&at, &Items::new(), single);
            set(&mut value, &[], "items", Value::Array(items));
            (volume_field(&at), value)
        })
        .collect();
    if single && let Some((kind, value)) = sources.pop() {
        return json!({"name": name, kind: value});
    }
    let sources: Vec<Value> = sources
        .into_iter()
        .map(|(kind, value)| json!({kind: value}))
        .collect();
    json!({"name": name, "projected": {"sources": sources}})
}
