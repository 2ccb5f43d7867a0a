//! Derives the manifests of temporary pods from the workload of a node.

use std::time::Duration;

use chain_model::object::{get, is_sidecar, list, override_with, set};
use chain_model::state::labels::{MANAGED_BY, MANAGER, RECORD, UID};
use serde_json::{Map, Value, json};

use super::{CONTAINER, INIT, VOLUMES, VolumePod};

/// The pod exits after this time, in case the command is killed.
const LONGEST: Duration = Duration::from_hours(48);
/// A script that sleeps until SIGTERM and then exits immediately. It needs a trap, because the first process of a container ignores SIGTERM
/// by default.
const IDLE: &str = "trap 'kill $!; exit' TERM; while :; do sleep 60 & wait $!; done";
/// The identity and scheduling fields that are copied from the node's pod spec.
const SHARED: [&str; 10] = [
    "affinity",
    "hostUsers",
    "imagePullSecrets",
    "nodeSelector",
    "priorityClassName",
    "runtimeClassName",
    "schedulerName",
    "securityContext",
    "serviceAccountName",
    "tolerations",
];

/// The prefixes of the labels and annotations that the helper pod does not copy from the node. They identify the node or refer to its
/// containers. All other labels and annotations are copied, because admission policies may require them.
const NOT_INHERITED: [&str; 4] = [
    "chain.dev/",
    "container.apparmor.",
    "kubectl.kubernetes.io/",
    "prometheus.io/",
];

/// The annotations that keep Cluster Autoscaler and Karpenter from evicting the pod during a copy.
const NO_EVICTION: [(&str, &str); 2] = [
    ("cluster-autoscaler.kubernetes.io/safe-to-evict", "false"),
    ("karpenter.sh/do-not-disrupt", "true"),
];

pub(super) fn manifest(name: &str, namespace: &str, volumes: VolumePod<'_>) -> Value {
    let VolumePod {
        workload,
        uid,
        claims,
        image,
    } = volumes;
    let node = workload.pointer("/spec/template/spec");
    let containers = |key: &str| {
        let all = node.and_then(|spec| spec.get(key)?.as_array());
        all.into_iter().flatten()
    };
    let is_init = |container: &&Value| container.get("name").and_then(Value::as_str) == Some(INIT);
    let like = containers("initContainers").find(is_init);
    let like = like.or_else(|| containers("containers").next());
    let of_node = |key: &str| like.and_then(|container| container.get(key)).cloned();
    let mounts = claims.iter().enumerate().map(|(number, (folder, _))| {
        json!({"name": format!("volume{number}"), "mountPath": format!("/volumes/{folder}")})
    });
    let claims = claims.iter().enumerate().map(|(number, (_, claim))| {
        json!({"name": format!("volume{number}"), "persistentVolumeClaim": {"claimName": claim}})
    });
    let mut container = json!({
        "name": CONTAINER,
        "image": image.map(Value::from).or_else(|| of_node("image")),
        "command": ["sh", "-c", IDLE],
        "workingDir": "/volumes",
        "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}},
        "volumeMounts": mounts.collect::<Vec<_>>(),
    });
    let mut spec = json!({
        "activeDeadlineSeconds": LONGEST.as_secs(),
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        // The pod never becomes ready, so a Service that matches its labels sends it no requests.
        "readinessGates": [{"conditionType": "chain.dev/serving"}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "volumes": claims.collect::<Vec<_>>(),
    });
    let add = |to: &mut Value, key: &str, value: Option<Value>| {
        if let (Some(map), Some(value)) = (to.as_object_mut(), value) {
            map.insert(key.to_owned(), value);
        }
    };
    for key in ["imagePullPolicy", "securityContext"] {
        add(&mut container, key, of_node(key));
    }
    // Copy the node's resource limits, which are known to fit the quota. If a quota restricts limits and this pod set none, the quota would
    // reject this pod and the node's next pod.
    let resources = of_node("resources").filter(|resources| resources.get("limits").is_some());
    add(&mut container, "resources", resources);
    for key in SHARED {
        add(
            &mut spec,
            key,
            node.and_then(|pod_spec| pod_spec.get(key)).cloned(),
        );
    }
    add(&mut spec, "containers", Some(json!([container])));
    // Remove the pod anti-affinity. The helper pod that copies a snapshot runs at the same time as the blockchain node's own pod.
    if let Some(affinity) = spec.get_mut("affinity").and_then(Value::as_object_mut) {
        affinity.remove("podAntiAffinity");
    }
    let inherited = |field| -> Map<String, Value> {
        let entries = get(workload, &["spec", "template", "metadata", field])
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        let entries =
            entries.filter(|(key, _)| !NOT_INHERITED.iter().any(|prefix| key.starts_with(prefix)));
        entries
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    let mut labels = inherited("labels");
    // Override these labels, because the anti-affinity of the nodes may select them.
    for key in ["name", "instance", "component"] {
        labels.insert(format!("app.kubernetes.io/{key}"), "chain-volumes".into());
    }
    for (key, value) in [(MANAGED_BY, MANAGER), (UID, uid), (RECORD, VOLUMES)] {
        labels.insert(key.to_owned(), value.into());
    }
    let mut annotations = inherited("annotations");
    annotations.extend(NO_EVICTION.map(|(key, value)| (key.to_owned(), value.into())));
    let mut metadata =
        json!({"name": name, "namespace": namespace, "labels": labels, "annotations": annotations});
    if [&spec, &container]
        .iter()
        .all(|part| part.pointer("/securityContext/runAsUser").is_none())
    {
        // Require `restricted-v2`. OpenShift would otherwise admit an administrator's pod under `anyuid`, which does not assign the
        // node's user ID.
        chain_model::object::fill_missing(
            &mut metadata,
            json!({"annotations": {"openshift.io/required-scc": "restricted-v2"}}),
        );
    }
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": spec,
    })
}

/// Builds a placeholder pod that is scheduled like the node's own pod. It has the node's labels, scheduling rules and resources.
pub(super) fn placeholder(name: &str, namespace: &str, volumes: VolumePod<'_>) -> Value {
    let mut pod = manifest(name, namespace, volumes);
    let node = get(volumes.workload, &["spec", "template"]).unwrap_or(&Value::Null);
    override_with(
        &mut pod,
        &json!({"metadata": {"labels": get(node, &["metadata", "labels"])}}),
    );
    for key in ["affinity", "resources", "topologySpreadConstraints"] {
        set(&mut pod, &["spec"], key, json!(get(node, &["spec", key])));
    }
    let sidecars = list(node, &["spec", "initContainers"])
        .iter()
        .filter(|container| is_sidecar(container));
    let containers = list(node, &["spec", "containers"])
        .iter()
        .chain(sidecars)
        .map(|original| {
            let mut idle = json!(pod.pointer("/spec/containers/0"));
            for key in ["name", "resources"] {
                set(&mut idle, &[], key, json!(original.get(key)));
            }
            idle
        });
    let containers = containers.collect();
    set(&mut pod, &["spec"], "containers", containers);
    pod
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pod_is_as_the_nodes_own_and_has_its_volumes() {
        let workload = json!({"metadata": {"name": "c-0"}, "spec": {"template": {"spec": {
            "securityContext": {"runAsUser": 7}, "nodeSelector": {"disk": "fast"},
            "initContainers": [{"name": "chain-init", "image": "seed:1", "securityContext": {"a": 1}}],
            "containers": [{"name": "main", "image": "main:1"}],
            "volumes": [
                {"name": "data", "persistentVolumeClaim": {"claimName": "c-0-data"}},
                {"name": "tmp", "emptyDir": {}},
            ],
        }}}});
        assert_eq!(super::super::claims(&workload), ["c-0-data"]);
        let volumes = VolumePod {
            workload: &workload,
            uid: "u",
            claims: &[("c-0-data".to_owned(), "copy".to_owned())],
            image: None,
        };
        let pod = manifest("c-0-volumes", "n", volumes);
        let at = |pointer: &str| pod.pointer(pointer).cloned().unwrap_or_default();
        assert_eq!(at("/spec/containers/0/image"), "seed:1");
        assert_eq!(at("/spec/containers/0/securityContext/a"), 1);
        assert_eq!(at("/spec/securityContext/runAsUser"), 7);
        assert_eq!(at("/spec/nodeSelector/disk"), "fast");
        assert_eq!(
            at("/spec/volumes/0/persistentVolumeClaim/claimName"),
            "copy"
        );
        let path = at("/spec/containers/0/volumeMounts/0/mountPath");
        assert_eq!(path, "/volumes/c-0-data");
        assert_eq!(
            at("/metadata/annotations"),
            json!({"cluster-autoscaler.kubernetes.io/safe-to-evict": "false", "karpenter.sh/do-not-disrupt": "true"})
        );
        let workload = &json!({"spec": {"template": {"spec": {"containers": [{"name": "main"}]}}}});
        let without_id = manifest(
            "c-0-volumes",
            "n",
            VolumePod {
                workload,
                ..volumes
            },
        );
        let annotations = &without_id["metadata"]["annotations"];
        assert_eq!(annotations["openshift.io/required-scc"], "restricted-v2");
    }
}
