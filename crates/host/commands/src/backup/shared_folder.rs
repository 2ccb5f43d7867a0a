//! Finds the folder that holds a node's data on a shared PVC (`storage.claim`).

use std::path::{Component, Path};

use chain_model::object::{list, text};
use serde_json::Value;

/// Returns the deepest folder of the PVC that contains `own_folder`, and everything that the containers of a workload mount from that PVC.
/// The mounts can differ from the node's own folder after a take-over. Returns "" for the whole PVC.
pub(crate) fn of(workload: &Value, claim: &str, own_folder: &str) -> String {
    let pod = workload.pointer("/spec/template/spec").unwrap_or_default();
    let is_on_claim = |mount: &&Value| {
        list(pod, &["volumes"]).iter().any(|volume| {
            volume.get("name") == mount.get("name")
                && text(volume, &["persistentVolumeClaim", "claimName"]) == claim
        })
    };
    // Init containers are left out, because `chain-init` mounts the whole PVC.
    let containers = list(pod, &["containers"]).iter();
    let mounts = containers.flat_map(|container| list(container, &["volumeMounts"]));
    let mut common = names(own_folder);
    for mount in mounts.filter(is_on_claim) {
        let other = names(text(mount, &["subPath"]));
        let same = common.iter().zip(&other).take_while(|(a, b)| a == b);
        common.truncate(same.count());
    }
    common.join("/")
}

/// Splits a path into its names, up to the first `..`.
fn names(path: &str) -> Vec<&str> {
    let components = Path::new(path).components();
    let inside = components.take_while(|component| *component != Component::ParentDir);
    inside
        .filter_map(|component| match component {
            Component::Normal(name) => name.to_str(),
            _ => None,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_folder_contains_every_mount_of_the_claim() {
        let folder = |own: &str, sub_path: &str| {
            let workload = json!({"spec": {"template": {"spec": {
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "shared"}}, {"name": "tmp"}],
                "containers": [{"volumeMounts": [{"name": "data", "subPath": sub_path}, {"name": "tmp"}]}],
            }}}});
            of(&workload, "shared", own)
        };
        assert_eq!(folder("/demo/node1/", "demo/node1/state"), "demo/node1");
        assert_eq!(folder("demo/node1", "demo/node10"), "demo");
        assert_eq!(folder("demo/node1", "dd"), "");
        assert_eq!(folder("demo/../other", "demo/../other"), "demo");
    }
}
