//! The init container `chain-unpack`, which verifies [archives](super::archive) and unpacks them into an `emptyDir`.
//!
//! Only pods with archives have this container. Its script takes three arguments per archive: the file mode or `folder`, the directory with
//! the parts, and the target path. The script renames the result to the target path as its last step, so it is idempotent.
//!
//! The script must not contain `$(NAME)` or `$$`, because it is part of the pod template, where Kubernetes would expand them.

use std::collections::BTreeSet;

use chain_model::object::{map_mut, push};
use serde_json::{Value, json};

use super::archive::ArchiveKind;
use super::bind::PodPlan;
use super::init;
use super::input::SubjectSettings;

const SCRIPT: &str = pod_script::include!("unpack.sh");
const CONTAINER: &str = "chain-unpack";

/// Returns the name of the volume with the unpacked content. Secret files have their own volume, in memory.
pub(crate) fn volume_name(secret: bool) -> &'static str {
    if secret {
        "chain-unpacked-secrets"
    } else {
        "chain-unpacked"
    }
}

/// Adds the init container `chain-unpack` to a pod that mounts archives, before all other init containers. Also adds the volumes that
/// hold the compressed data.
pub(crate) fn add_to_pod(plan: &PodPlan<'_>, settings: &SubjectSettings, template: &mut Value) {
    if plan.archives.is_empty() {
        return;
    }
    let mut command = ["sh", "-c", SCRIPT, CONTAINER].map(str::to_owned).to_vec();
    let (mut mounts, mut targets) = (Vec::new(), BTreeSet::new());
    for (id, (archive, mode)) in &plan.archives {
        let field = if archive.is_secret() {
            "secret"
        } else {
            "configMap"
        };
        let sources = archive
            .objects
            .iter()
            .map(|name| json!({field: {"name": name}}));
        let (name, parts) = (format!("chain-parts-{id}"), format!("/chain/parts/{id}"));
        let projected = json!({"sources": sources.collect::<Vec<_>>(), "defaultMode": 0o440});
        push(
            template,
            &["spec"],
            "volumes",
            json!({"name": name, "projected": projected}),
        );
        mounts.push(json!({"name": name, "mountPath": parts, "readOnly": true}));
        let target = volume_name(archive.is_secret());
        targets.insert(target);
        let mode = match archive.kind {
            ArchiveKind::Folder => "folder".to_owned(),
            // Add group read permission, as the kubelet does for mounted files.
            _ => format!("{:04o}", mode | 0o440),
        };
        command.extend([mode, parts, format!("/chain/{target}/{id}")]);
    }
    let mount = |name| json!({"name": name, "mountPath": format!("/chain/{name}")});
    mounts.extend(targets.into_iter().map(mount));
    let container = json!({
        "name": CONTAINER,
        "image": init::image(plan, template, settings),
        "command": command,
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
        "volumeMounts": mounts,
    });
    let spec = map_mut(template, &["spec"]);
    if let Some(Value::Array(containers)) =
        spec.map(|spec| spec.entry("initContainers").or_insert_with(|| json!([])))
    {
        containers.insert(0, container);
    }
}
