//! Builds the init container that prepares a pod's volumes. See `seed.sh`.

use std::collections::HashMap;

use serde_json::{Value, json};

use super::bind::{ContentLocation, PodPlan};
use super::file_objects::FileObjects;
use super::input::SubjectSettings;
use super::seed;
use super::volume_source::{VolumeSource, locate};
use chain_model::object::{list, text};

/// Builds the init container, if the plan has a script. `names` holds the names of the pod's volumes.
pub fn container(
    plan: &PodPlan<'_>,
    template: &Value,
    names: &HashMap<VolumeSource<'_>, String>,
    store: &FileObjects<'_>,
    settings: &SubjectSettings,
) -> Option<Value> {
    let (script, manifest) = plan.script.as_ref()?;
    let mut mounts = Vec::new();
    let mut mount = |content: &ContentLocation<'_>, path: String| {
        if let Some((at, key)) = locate(content, store)
            && let Some(volume) = names.get(&at)
        {
            mounts
                .push(json!({"name": volume, "mountPath": path, "subPath": key, "readOnly": true}));
        }
    };
    mount(manifest, seed::MANIFEST_PATH.to_owned());
    mount(script, seed::SCRIPT_PATH.to_owned());
    for (number, (_, content)) in plan
        .init_steps
        .iter()
        .filter_map(|s| s.copy.as_ref())
        .enumerate()
    {
        mount(content, seed::source_path(number));
    }
    for name in plan.volumes() {
        mounts.push(json!({"name": name, "mountPath": seed::volume_path(name)}));
    }
    Some(json!({
        "name": seed::CONTAINER,
        "image": image(plan, template, settings),
        "command": ["sh", seed::SCRIPT_PATH, seed::MANIFEST_PATH],
        "env": [{"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
        "volumeMounts": mounts,
    }))
}

/// Returns the image of the host's init containers.
pub fn image(plan: &PodPlan<'_>, template: &Value, settings: &SubjectSettings) -> String {
    let chosen = settings.seed_image.clone();
    chosen
        .or_else(|| first_image(plan, template))
        .unwrap_or_default()
}

/// Returns the image of the first container in which the host mounts a file or volume. Falls back to the image of the pod's first
/// container.
fn first_image(plan: &PodPlan<'_>, template: &Value) -> Option<String> {
    let containers = list(template, &["spec", "containers"]);
    let bound = |container: &&Value| {
        let name = text(container, &["name"]);
        plan.volume_uses.keys().any(|(c, _)| *c == name)
            || plan.mounts.iter().any(|m| m.container == name)
    };
    containers
        .iter()
        .find(bound)
        .or_else(|| containers.first())
        .map(|c| text(c, &["image"]).to_owned())
}
