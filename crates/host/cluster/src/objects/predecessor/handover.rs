//! Checks that another tool's workload can be safely replaced by a workload of the chain. The old workload's data must survive, and its
//! Services must reach the new pod.

use chain_diagnostic::Suggestion;
use chain_model::object::{get, list, set, text};
use chain_model::state::ObjectId;
use serde_json::{Value, json};

use super::Predecessor;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, annotation, label, meta};
use crate::object_api::ApiKind;
use crate::request::ListQuery;

const HOST_LABEL: &str = "kubernetes.io/hostname";
const POD: [&str; 3] = ["spec", "template", "spec"];

/// Lists the objects of a kind in the core API group.
async fn list_core(
    connection: &Connection,
    kind: &str,
    namespace: &str,
    labels: &str,
) -> Result<Vec<Value>, ClusterError> {
    let Some(kind) = ApiKind::known("", kind) else {
        return Ok(Vec::new());
    };
    let query = ListQuery {
        labels,
        ..ListQuery::default()
    };
    connection.list(&kind, namespace, query).await
}

fn pod_spec(workload: &Value) -> &Value {
    get(workload, &POD).unwrap_or_default()
}

/// Returns whether a Service selects the pods of a workload.
pub fn selects(service: &Value, workload: &Value) -> bool {
    let labels = ["spec", "template", "metadata", "labels"];
    let labels = get(workload, &labels).unwrap_or_default();
    let selector = get(service, &["spec", "selector"]).and_then(Value::as_object);
    selector.is_some_and(|selector| {
        selector
            .iter()
            .all(|(key, value)| labels.get(key) == Some(value))
    })
}

/// Returns the number of a named container port.
fn port_number<'a>(workload: &'a Value, name: &str) -> Option<&'a Value> {
    let containers = list(pod_spec(workload), &["containers"]).iter();
    let mut ports = containers.flat_map(|container| list(container, &["ports"]));
    ports
        .find(|port| text(port, &["name"]) == name)?
        .get("containerPort")
}

/// Makes a Service work for both the old and the new pod. If the Service targets a port name that the new workload lacks, replaces the name
/// with the port number. Returns whether the Service changed.
fn use_port_numbers(service: &mut Value, old: &Value, new: &Value) -> bool {
    let ports = service
        .pointer_mut("/spec/ports")
        .and_then(Value::as_array_mut);
    let mut is_changed = false;
    for port in ports.into_iter().flatten() {
        let name = text(port, &["targetPort"]);
        let number = port_number(old, name)
            .filter(|number| !name.is_empty() && port_number(new, name) != Some(number));
        if let Some(number) = number {
            set(port, &[], "targetPort", number.clone());
            is_changed = true;
        }
    }
    is_changed
}

impl Predecessor {
    /// Returns whether the workload's pod runs as root, or uses its image's default user.
    pub async fn may_run_as_root(&self, connection: &Connection) -> Result<bool, ClusterError> {
        let Some(workload) = self.get(connection).await? else {
            return Ok(false);
        };
        let pod = pod_spec(&workload);
        Ok(list(pod, &["containers"]).iter().any(|container| {
            let setting = |key| {
                [container, pod]
                    .into_iter()
                    .find_map(|part| get(part, &["securityContext", key]))
            };
            setting("runAsNonRoot") != Some(&Value::Bool(true))
                && setting("runAsUser").is_none_or(|user| user == 0)
        }))
    }

    /// Returns the name of the Helm release that manages the workload.
    pub async fn helm_release(
        &self,
        connection: &Connection,
    ) -> Result<Option<String>, ClusterError> {
        let workload = self.get(connection).await?.unwrap_or_default();
        let release = annotation(&workload, "meta.helm.sh/release-name");
        Ok((!release.is_empty()).then(|| release.to_owned()))
    }

    /// Returns the Roles of the workload's Helm release and their bindings, as `KIND/NAME`. Those of its hooks have only the workload's name.
    pub async fn helm_roles(
        &self,
        connection: &Connection,
        release: &str,
    ) -> Result<Vec<String>, ClusterError> {
        let mut found = Vec::new();
        for kind in ["RoleBinding", "Role"] {
            let kind = connection
                .kind_of("rbac.authorization.k8s.io/v1", kind)
                .await?;
            let query = ListQuery {
                metadata_only: true,
                ..ListQuery::default()
            };
            let objects = match connection.list(&kind, &self.namespace, query).await {
                Err(error) if error.is_forbidden() => continue,
                objects => objects?,
            };
            let is_of_hook = |object: &Value| {
                !annotation(object, "helm.sh/hook").is_empty()
                    && meta(object, "name").starts_with(&format!("{}-", self.name))
            };
            let own = objects.iter().filter(|object| {
                annotation(object, "meta.helm.sh/release-name") == release || is_of_hook(object)
            });
            found.extend(
                own.map(|object| format!("{}/{}", kind.kind.to_lowercase(), meta(object, "name"))),
            );
        }
        Ok(found)
    }

    /// Checks that the new workload (`successor`) would find the node's data. Returns a message and a hint for each problem.
    pub async fn obstacles(
        &self,
        connection: &Connection,
        successor: &Value,
    ) -> Result<Vec<(String, String)>, ClusterError> {
        let workload = self.get(connection).await?.unwrap_or_default();
        let mut found = Vec::new();
        let policy = ["spec", "persistentVolumeClaimRetentionPolicy"];
        let rules = get(&workload, &policy).and_then(Value::as_object);
        if rules.is_some_and(|rules| rules.values().any(|rule| rule == "Delete")) {
            let retain = json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain", "whenDeleted": "Retain"}}});
            let patch =
                Suggestion::kubectl(["patch", &self.to_string(), "-p", &retain.to_string()]);
            found.push((
                format!(
                    "Kubernetes deletes the PVC of {self} together with its pod or its StatefulSet"
                ),
                format!(
                    "to keep the PVC, run: {}",
                    patch.in_namespace(&self.namespace)
                ),
            ));
        }
        let [Some(claims), Some(volumes)] =
            ["PersistentVolumeClaim", "PersistentVolume"].map(|kind| ApiKind::known("", kind))
        else {
            return Ok(found);
        };
        let used = list(pod_spec(successor), &["volumes"]).iter();
        for name in
            used.filter_map(|volume| get(volume, &["persistentVolumeClaim", "claimName"])?.as_str())
        {
            let Some(claim) = connection.get(&claims, &self.namespace, name).await? else {
                let message = format!(
                    "PVC {name}, which {} uses, does not exist",
                    meta(successor, "name")
                );
                found.push((
                    message,
                    "run `convert` again, and apply its result".to_owned(),
                ));
                continue;
            };
            let name = text(&claim, &["spec", "volumeName"]);
            let is_pinned = get(pod_spec(successor), &["nodeSelector", HOST_LABEL]).is_some();
            // Treat a `hostPath` volume with `ReadWriteMany` as shared. It is a network file system that is mounted on all Kubernetes
            // nodes.
            let is_shared =
                list(&claim, &["spec", "accessModes"]).contains(&json!("ReadWriteMany"));
            if name.is_empty() || is_pinned || is_shared {
                continue;
            }
            let volume = connection
                .get(&volumes, "", name)
                .await?
                .unwrap_or_default();
            if get(&volume, &["spec", "hostPath"]).is_some()
                && get(&volume, &["spec", "nodeAffinity"]).is_none()
            {
                found.extend(self.unpinned_volume(connection, &workload, name).await?);
            }
        }
        Ok(found)
    }

    /// Checks that a pod with a `hostPath` volume is pinned to its Kubernetes node. Returns a message and a hint if it is not. On another
    /// Kubernetes node, the pod would see an empty folder.
    async fn unpinned_volume(
        &self,
        connection: &Connection,
        workload: &Value,
        volume: &str,
    ) -> Result<Option<(String, String)>, ClusterError> {
        let hosts = list_core(connection, "Node", "", "").await?;
        let pods = list_core(
            connection,
            "Pod",
            &self.namespace,
            &super::selector(workload),
        )
        .await?;
        let runs_pod = |host: &&Value| {
            pods.iter()
                .any(|pod| text(pod, &["spec", "nodeName"]) == meta(host, "name"))
        };
        // Without a pod, only the user knows where the data is.
        let host = hosts.iter().find(runs_pod);
        let (name, host_label) = host.map_or(("NODE", "NODE"), |host| {
            (meta(host, "name"), label(host, HOST_LABEL))
        });
        Ok((hosts.len() > 1).then(|| {
            let term = json!({"matchExpressions": [{"key": HOST_LABEL, "operator": "In", "values": [host_label]}]});
            let affinity = json!({"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}});
            let patch = Suggestion::kubectl(["patch", "pv", volume, "-p", &affinity.to_string()]);
            (
                format!("the data of {self} is on Kubernetes node {name}, but the new pod could start on another one"),
                format!("to bind the volume to its Kubernetes node, run: {patch}"),
            )
        }))
    }

    /// Changes the ports of the old workload's Services so that they also work for the new workload (`successor`). Returns the Services
    /// that do not select the new pod.
    pub async fn share_services(
        &self,
        connection: &Connection,
        successor: &Value,
        dry_run: bool,
    ) -> Result<Vec<String>, ClusterError> {
        let (Some(workload), Some(kind)) =
            (self.get(connection).await?, ApiKind::known("", "Service"))
        else {
            return Ok(Vec::new());
        };
        let services =
            list_core(connection, "Service", &self.namespace, &format!("!{CHAIN}")).await?;
        let mut lost = Vec::new();
        for mut service in services
            .into_iter()
            .filter(|service| selects(service, &workload))
        {
            let name = meta(&service, "name").to_owned();
            if !selects(&service, successor) {
                lost.push(name);
            } else if use_port_numbers(&mut service, &workload, successor) && !dry_run {
                let id = ObjectId {
                    kind: kind.kind.clone(),
                    namespace: self.namespace.clone(),
                    name,
                    group: String::new(),
                    cluster: String::new(),
                };
                let patch = json!({
                    "metadata": {"resourceVersion": meta(&service, "resourceVersion")},
                    "spec": {"ports": list(&service, &["spec", "ports"])},
                });
                connection.merge_patch(&kind, &id, &patch).await?;
            }
        }
        Ok(lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload(ports: &Value) -> Value {
        json!({"spec": {"template": {"spec": {"containers": [{"ports": ports}]}}}})
    }

    #[test]
    fn only_port_names_that_the_new_pod_lacks_become_numbers() {
        let old = workload(&json!([
            {"name": "json-rpc", "containerPort": 8545},
            {"name": "ws", "containerPort": 8546},
            {"name": "metrics", "containerPort": 9000},
            {"containerPort": 1},
        ]));
        let new = workload(
            &json!([{"name": "ws", "containerPort": 8546}, {"name": "metrics", "containerPort": 9545}]),
        );
        let with = |targets: Value| {
            let ports = targets.as_array().unwrap().iter();
            json!({"spec": {"ports": ports.map(|target| json!({"targetPort": target})).collect::<Value>()}})
        };
        let mut service = with(json!(["json-rpc", "ws", "metrics", 30303]));
        assert!(use_port_numbers(&mut service, &old, &new));
        assert_eq!(service, with(json!([8545, "ws", 9000, 30303])));
        assert!(!use_port_numbers(&mut service, &old, &new));
    }
}
