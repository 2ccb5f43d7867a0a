//! Reads a chain from the API server. This module does not use the product's own types or checks, so its results are independent of them.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use flate2::read::GzDecoder;
use serde_json::Value;

/// The control plane never reports a pod as ready if the name of an image contains this word.
pub const BAD_IMAGE: &str = "neverready";

pub type Objects = BTreeMap<String, Value>;

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the name in a subject's ID, such as `node0` in `node/node0`.
pub fn name_in(id: &str) -> &str {
    id.rsplit('/').next().unwrap()
}

/// Returns the label `chain.dev/NAME`.
pub fn label<'a>(object: &'a Value, name: &str) -> &'a str {
    text(&object["metadata"]["labels"][format!("chain.dev/{name}")])
}

/// Returns whether a pod or a pod template has an image whose name contains `image`.
pub fn has_image(pod: &Value, image: &str) -> bool {
    items(&pod["spec"]["containers"]).any(|container| text(&container["image"]).contains(image))
}

/// Returns the PVCs of a pod, as `NAMESPACE/NAME`.
pub fn claims_of(pod: &Value) -> impl Iterator<Item = String> {
    items(&pod["spec"]["volumes"]).filter_map(|volume| {
        let claim = volume["persistentVolumeClaim"]["claimName"].as_str()?;
        Some(format!("{}/{claim}", text(&pod["metadata"]["namespace"])))
    })
}

/// Returns an object's `NAMESPACE/NAME`.
pub fn path_of(object: &Value) -> String {
    ["namespace", "name"]
        .map(|key| text(&object["metadata"][key]))
        .join("/")
}

pub fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub fn is_ready(pod: &Value) -> bool {
    pod["status"]["phase"] == "Running" && !is_terminating(pod) && !has_image(pod, BAD_IMAGE)
}

/// The objects of a chain in all namespaces.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub head: Value,
    /// The chain's current revision, as stored in the cluster.
    pub revision: Value,
    /// The public data (facts) that plugins have published, by subject ID and plugin role.
    pub facts: Value,
    /// The bundles of the other parties, by name.
    pub parties: Value,
    /// StatefulSets and Deployments by node.
    pub workloads: Objects,
    /// The workloads' pods, by node.
    pub pods: Objects,
    /// Temporary pods. This map and the maps of PVCs and Secrets are indexed by [`path_of`].
    pub temporary_pods: Objects,
    pub claims: Objects,
    pub secrets: Objects,
}

impl Snapshot {
    pub async fn read(connection: &Connection, chain: &str) -> Self {
        let labels = format!("chain.dev/chain={chain}");
        let select = async |group, kind, labels: &str| {
            let query = ListQuery {
                labels,
                ..ListQuery::default()
            };
            let kind = ApiKind::known(group, kind).unwrap();
            connection.list(&kind, "", query).await.unwrap()
        };
        let list = |group, kind| select(group, kind, &labels);
        let (maps, sets, deployments, mut pods, mut temporary_pods, claims, secrets) = tokio::join!(
            list("", "ConfigMap"),
            list("apps", "StatefulSet"),
            list("apps", "Deployment"),
            list("", "Pod"),
            select("", "Pod", "chain.dev/record"),
            list("", "PersistentVolumeClaim"),
            list("", "Secret"),
        );
        let head = maps
            .iter()
            .find_map(|map| map["data"]["head.json"].as_str());
        let head: Value = serde_json::from_str(head.unwrap_or("null")).unwrap();
        let record = |name: String| -> Option<Value> {
            let map = maps.iter().find(|map| map["metadata"]["name"] == name)?;
            let bytes = BASE64_STANDARD.decode(text(&map["binaryData"]["part.json.gz"]));
            Some(unpack(&bytes.unwrap()))
        };
        let revision = record(format!("chain.{chain}.v{}.0", head["revision"])).unwrap_or_default();
        let public = record(format!(
            "chain.{chain}.p{:.16}.0",
            text(&revision["public"])
        ));
        let mut public = public.unwrap_or_default();
        pods.retain(|pod| label(pod, "record").is_empty());
        temporary_pods.retain(|pod| head["uid"] == label(pod, "uid"));
        // If a Deployment has two pods, keep the pod that is not ready.
        pods.sort_by_key(|pod| !is_ready(pod));

        Self {
            head,
            revision,
            facts: public["facts"].take(),
            parties: public["parties"].take(),
            workloads: index([sets, deployments].concat(), |set| {
                label(&set["spec"]["template"], "node").into()
            }),
            pods: index(pods, |pod| label(pod, "node").into()),
            temporary_pods: index(temporary_pods, path_of),
            claims: index(claims, path_of),
            secrets: index(secrets, path_of),
        }
    }

    /// Returns whether the Kubernetes controllers have nothing left to do.
    pub fn is_settled(&self) -> bool {
        let is_settled = |(node, set): (&String, &Value)| {
            let Some(pod) = self.pods.get(node) else {
                return set["spec"]["replicas"] == 0;
            };
            let labels = &pod["metadata"]["labels"];
            let is_current = match labels["pod-template-hash"].as_str() {
                // For a Deployment, search the status conditions for the pod's template hash. A Deployment names its current ReplicaSet
                // only in the message of a condition.
                Some(hash) => {
                    set["status"]["updatedReplicas"] == 1
                        && set["status"]["conditions"].to_string().contains(hash)
                }
                None => labels["controller-revision-hash"] == set["status"]["updateRevision"],
            };
            let is_stuck = has_image(pod, BAD_IMAGE) || self.lacks_claim(pod);
            set["status"]["observedGeneration"] == set["metadata"]["generation"]
                && set["spec"]["replicas"] == 1
                && set["status"]["replicas"] == 1
                && (is_stuck
                    || (is_current && is_ready(pod) && set["status"]["readyReplicas"] == 1))
        };
        let mut pods = self.pods.values().chain(self.temporary_pods.values());
        self.workloads.iter().all(is_settled)
            && self
                .pods
                .keys()
                .all(|node| self.workloads.contains_key(node))
            && !pods.any(is_terminating)
    }

    fn lacks_claim(&self, pod: &Value) -> bool {
        claims_of(pod).any(|claim| !self.claims.contains_key(&claim))
    }

    pub fn journal(&self) -> &Value {
        &self.head["subjects"]["chain"]["state"]["chain.dev/journal"]
    }

    /// Returns the subjects that the current spec defines.
    pub fn subjects(&self) -> impl Iterator<Item = (&String, &Value)> {
        entries(&self.head["subjects"]).filter(|(_, subject)| subject["retired"] != true)
    }

    /// Returns the names of the subjects with pods.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        let nodes = self
            .subjects()
            .filter(|(_, subject)| subject["pod"] == true);
        nodes.map(|(id, _)| name_in(id))
    }

    /// Returns whether the spec stops a node.
    pub fn is_stopped(&self, node: &str) -> bool {
        let stopped = &self.revision["spec"]["stopped"];
        *stopped == true || items(stopped).any(|id| name_in(text(id)) == node)
    }

    pub fn has_replica(&self, node: &str) -> bool {
        self.workloads
            .get(node)
            .is_some_and(|set| set["spec"]["replicas"] == 1)
    }

    pub fn pod_uid(&self, node: &str) -> Option<&Value> {
        Some(&self.pods.get(node)?["metadata"]["uid"])
    }

    /// Returns the pod template of a node without the time of its last restart, or null.
    pub fn template(&self, node: &str) -> Value {
        let Some(set) = self.workloads.get(node) else {
            return Value::Null;
        };
        let mut template = set["spec"]["template"].clone();
        let annotations = &mut template["metadata"]["annotations"];
        let kept = entries(annotations).filter(|(key, _)| !key.ends_with("restartedAt"));
        *annotations = kept.map(|(key, value)| (key, value.clone())).collect();
        template
    }

    /// Returns the stored settings that commands can change. The setting names are the same as in [`super::command::Command::sets`].
    pub fn settings(&self) -> BTreeMap<String, String> {
        let spec = &self.revision["spec"];
        let mut settings = BTreeMap::new();
        for (role, service) in entries(&spec["services"]) {
            // Older Fabric 3.1 chains store their image in a field whose name includes the release.
            let of_release =
                service["images"][format!("{role}-{}", text(&spec["release"]))].as_str();
            let image = of_release.unwrap_or(text(&service["image"]));
            settings.insert(format!("image {role}"), image.to_owned());
        }
        for kind in ["nodes", "peers"] {
            settings.insert(
                format!("count {kind}"),
                spec[kind]
                    .as_array()
                    .map_or(spec[kind].to_string(), |list| list.len().to_string()),
            );
        }
        for word in spec["orgs"]
            .to_string()
            .split('"')
            .filter(|word| word.starts_with("guest"))
        {
            settings.insert(format!("user {word}"), "yes".to_owned());
        }
        for node in self.nodes().filter(|node| self.is_stopped(node)) {
            settings.insert(format!("stopped {node}"), "yes".to_owned());
        }
        settings
    }

    pub fn is_unfinished(&self) -> bool {
        self.head["applied"] != self.head["revision"]
    }

    /// Lists the objects that are incomplete or left over. Call this only while no command is running.
    pub fn defects(&self) -> Vec<String> {
        let mut defects = Vec::new();
        let mut note =
            |is_defect: bool, defect: String| defects.extend(is_defect.then_some(defect));
        note(
            self.is_unfinished(),
            "the revision is not applied".to_owned(),
        );
        note(
            !self.journal().is_null(),
            format!("the journal has {}", self.journal()),
        );
        note(
            self.head.to_string().contains("chain.dev/rotation"),
            "a rotation is unfinished".to_owned(),
        );
        for pod in self.temporary_pods.keys() {
            note(true, format!("pod {pod} is left over"));
        }
        for node in self.workloads.keys() {
            note(
                self.nodes().all(|known| known != node),
                format!("{node} is left over"),
            );
        }
        for node in self.nodes() {
            if self.is_stopped(node) {
                note(
                    self.has_replica(node),
                    format!("{node} runs although it is stopped"),
                );
            } else {
                note(
                    !self.pods.get(node).is_some_and(is_ready),
                    format!("{node} has no ready pod"),
                );
            }
        }
        // Report every pending plugin hook except `after-ready`. That hook may stay pending, because only a command with `--wait` runs it.
        for (id, subject) in self
            .subjects()
            .filter(|(id, _)| !self.is_stopped(name_in(id)))
        {
            note(
                items(&subject["due"]).any(|hook| hook != "after-ready"),
                format!("{id} awaits the hooks {}", subject["due"]),
            );
        }
        defects
    }
}

/// Parses JSON that is compressed with gzip.
pub fn unpack(bytes: &[u8]) -> Value {
    serde_json::from_str(&std::io::read_to_string(GzDecoder::new(bytes)).unwrap()).unwrap()
}

fn index(objects: Vec<Value>, key: fn(&Value) -> String) -> Objects {
    let entry = |object| (key(&object), object);
    objects.into_iter().map(entry).collect()
}
