//! Renders manifests for static volumes, for clusters without dynamic provisioning. A volume is a local or NFS directory. All nodes of a
//! chain share one PVC for that volume. Names and sizes match `create_pvc.py`.
//!
//! The manifests are only printed for the administrator and never applied, because volumes belong to the cluster rather than to a chain.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{Diagnostics, error};
use plugin_pods::names::dns_label_error;
use serde::Deserialize;

/// The default volume size.
const SIZE: &str = "100Gi";
/// The pattern of a volume size.
const SIZE_PATTERN: &str = "^[1-9][0-9]*(Mi|Gi|Ti)$";

/// The arguments of `storage-local`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Local {
    /// comma-separated names of the Kubernetes nodes that have the directory
    nodes: String,
    /// directory on the Kubernetes nodes (default: /home/docker/cita-cloud-datadir)
    data_dir: Option<String>,
    /// name prefix of the PersistentVolume and PVC, such as `local` for local-pvc
    name: Option<String>,
    /// size of the volume (default: 100Gi)
    #[schemars(pattern(SIZE_PATTERN))]
    size: Option<String>,
}

/// The arguments of `storage-nfs`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Nfs {
    /// hostname or IP address of the NFS server
    server: String,
    /// exported directory
    path: String,
    /// name prefix of the PersistentVolume and PVC, such as `local` for local-pvc
    name: Option<String>,
    /// size of the volume (default: 100Gi)
    #[schemars(pattern(SIZE_PATTERN))]
    size: Option<String>,
}

/// Renders the `StorageClass`, `PersistentVolume` and PVC for a local directory on Kubernetes nodes.
pub fn local(asked: &Local) -> Result<String, Diagnostics> {
    let name = named(asked.name.as_deref(), "local")?;
    let folder = asked.data_dir.as_deref();
    let folder = absolute(
        "/dataDir",
        folder.unwrap_or("/home/docker/cita-cloud-datadir"),
    )?;
    let machines: Vec<&str> = asked.nodes.split(',').map(str::trim).collect();
    if machines.iter().any(|machine| machine.is_empty()) {
        let message =
            "expected comma-separated Kubernetes node names, as listed by `kubectl get nodes`";
        return Err(vec![error("nodes", "/nodes", message)]);
    }
    let class = format!("{name}-storage");
    let on = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": machines});
    let source = json!({
        "local": {"path": folder},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on]}]}},
    });
    let storage_class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": class},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    });
    let [volume, claim] = pair(&name, &class, asked.size.as_deref(), &source);
    Ok(documents(&[storage_class, volume, claim]))
}

/// Renders the `PersistentVolume` and PVC for an NFS export.
pub fn nfs(asked: &Nfs) -> Result<String, Diagnostics> {
    let name = named(asked.name.as_deref(), "nfs")?;
    let server = asked.server.trim();
    if server.is_empty() || server.contains(['/', ' ']) {
        let message = format!("invalid server `{server}`: expected a hostname or IP address");
        return Err(vec![error("server", "/server", message)]);
    }
    let path = absolute("/path", &asked.path)?;
    let source = json!({"nfs": {"server": server, "path": path}});
    // Use an empty storage class name. Otherwise, the default storage class would provision another volume for the PVC.
    Ok(documents(&pair(&name, "", asked.size.as_deref(), &source)))
}

/// Validates and returns the name prefix of the volume and its PVC. The check cannot be left to the API server, because the user also
/// writes the PVC's name in the chain's spec.
fn named(given: Option<&str>, usual: &str) -> Result<String, Diagnostics> {
    let name = given.unwrap_or(usual);
    match dns_label_error(name) {
        Some(why) => Err(vec![error(
            "name",
            "/name",
            format!("invalid name `{name}`: {why}"),
        )]),
        None => Ok(name.to_owned()),
    }
}

fn absolute<'a>(at: &str, path: &'a str) -> Result<&'a str, Diagnostics> {
    if path.starts_with('/') && !path.split('/').any(|part| part == "..") {
        return Ok(path);
    }
    let message = format!("invalid path `{path}`: expected an absolute path, such as /srv/chains");
    Err(vec![error("path", at, message)])
}

/// Returns a `PersistentVolume` with the given source, and a PVC that binds only to that volume.
fn pair(name: &str, class: &str, size: Option<&str>, source: &Value) -> [Value; 2] {
    let size = size.unwrap_or(SIZE);
    let (volume_name, claim_name) = (format!("{name}-pv"), format!("{name}-pvc"));
    let mut volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": volume_name},
        "spec": {
            "capacity": {"storage": size},
            "accessModes": ["ReadWriteMany"],
            "persistentVolumeReclaimPolicy": "Retain",
            "storageClassName": class,
        },
    });
    let spec = volume.get_mut("spec").and_then(Value::as_object_mut);
    if let (Some(spec), Some(source)) = (spec, source.as_object()) {
        spec.extend(source.clone());
    }
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": claim_name},
        "spec": {
            "accessModes": ["ReadWriteMany"],
            "resources": {"requests": {"storage": size}},
            "storageClassName": class,
            "volumeName": volume_name,
        },
    });
    [volume, claim]
}

/// Renders objects as a multi-document YAML stream for `kubectl apply -f -`.
fn documents(all: &[Value]) -> String {
    let mut text = String::new();
    for document in all {
        text.push_str("---\n");
        push_yaml(&mut text, document, 0);
    }
    text
}

/// Appends a JSON object as block-style YAML. Arrays and strings keep their JSON syntax, which every YAML parser accepts.
fn push_yaml(text: &mut String, value: &Value, indent: usize) {
    let margin = "  ".repeat(indent);
    for (key, value) in value.as_object().into_iter().flatten() {
        match value {
            Value::Object(_) => {
                text.extend([margin.as_str(), key, ":\n"]);
                push_yaml(text, value, indent + 1);
            }
            other => text.extend([margin.as_str(), key, ": ", &other.to_string(), "\n"]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local_of(name: Option<&str>, nodes: &str) -> Result<String, String> {
        let asked = Local {
            nodes: nodes.to_owned(),
            name: name.map(str::to_owned),
            ..Local::default()
        };
        local(&asked).map_err(|mut faults| faults.remove(0).path)
    }

    #[test]
    fn the_names_are_those_of_the_original() {
        let text = local_of(None, "minikube, b").unwrap();
        for line in [
            "  name: \"local-storage\"",
            "  name: \"local-pv\"",
            "  name: \"local-pvc\"",
            "    path: \"/home/docker/cita-cloud-datadir\"",
            "  storageClassName: \"local-storage\"",
        ] {
            assert!(text.lines().any(|actual| actual == line), "{line}\n{text}");
        }
        assert!(text.contains(r#""values":["minikube","b"]"#), "{text}");
        assert_eq!(text.matches("---\n").count(), 3);
        let asked = Nfs {
            server: "nfs.example".to_owned(),
            path: "/srv".to_owned(),
            ..Nfs::default()
        };
        let text = nfs(&asked).unwrap();
        assert!(text.contains("    server: \"nfs.example\"\n"), "{text}");
        assert!(text.contains("  storageClassName: \"\"\n"), "{text}");
    }

    #[test]
    fn what_kubernetes_would_refuse_is_refused_by_its_name() {
        assert_eq!(local_of(Some("cluster0_pvc"), "a").unwrap_err(), "/name");
        assert_eq!(local_of(None, "a,,b").unwrap_err(), "/nodes");
        let asked = |server: &str, path: &str| Nfs {
            server: server.to_owned(),
            path: path.to_owned(),
            ..Nfs::default()
        };
        assert_eq!(nfs(&asked("a/b", "/srv")).unwrap_err()[0].path, "/server");
        assert_eq!(nfs(&asked("a", "srv")).unwrap_err()[0].path, "/path");
    }
}
