//! Parses the partial manifests that a plugin has rendered. Rejects direct references to objects such as Secrets, because the plugin
//! must ask the host to mount those.

use serde_json::Value;

use super::allow_list;
use super::input::{ChainLayout, Part, Subject};
use super::names::check_container_path;
use super::problem::Problem;
use chain_model::object::{display, get, list, text};
use chain_runtime::contract::Place;

/// The name prefix of the volumes and containers that the host creates.
pub(crate) const HOST_PREFIX: &str = "chain-";

/// The output of one plugin for one subject, with its partial manifests (fragments) parsed from JSON.
#[derive(Debug)]
pub struct ParsedPart<'a> {
    layout: &'a ChainLayout,
    /// The plugin's unparsed output.
    pub part: &'a Part,
    /// The subject that the part was rendered for.
    pub subject: &'a Subject,
    /// The validated fragments of the subject's pod template. They are kept as text until the pod is built.
    pod: Vec<&'a str>,
    /// The fragments of other objects, each with its target cluster.
    pub objects: Vec<(Option<&'a str>, Value)>,
    /// The names of the containers that the part adds to the pod.
    pub containers: Vec<String>,
}

impl<'a> ParsedPart<'a> {
    /// Parses and validates the partial manifests in one plugin's output (`part`). Appends any errors to `problems`.
    pub fn new(
        layout: &'a ChainLayout,
        part: &'a Part,
        subject: &'a Subject,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut parsed = Self {
            layout,
            part,
            subject,
            pod: Vec::new(),
            objects: Vec::new(),
            containers: Vec::new(),
        };
        let mut pod = Vec::new();
        for fragment in &part.rendered.fragments {
            let body: Value = match serde_json::from_str(&fragment.body) {
                Ok(body @ Value::Object(_)) => body,
                Ok(_) => {
                    problems.push(parsed.unusable(&subject.id, "expected a map"));
                    continue;
                }
                Err(error) => {
                    problems.push(parsed.unusable(&subject.id, &format!("invalid JSON: {error}")));
                    continue;
                }
            };
            match &fragment.place {
                Place::Pod => {
                    parsed.pod.push(&fragment.body);
                    pod.push(body);
                }
                Place::Object(cluster) => parsed.objects.push((cluster.as_deref(), body)),
            }
        }
        parsed.check_pod(layout, &pod, problems);
        for fragment in &pod {
            for field in ["containers", "initContainers"] {
                let containers = list(fragment, &["spec", field]).iter();
                let names = containers.map(|container| text(container, &["name"]).to_owned());
                parsed.containers.extend(names);
            }
        }
        parsed
    }

    /// Returns whether the plugin has rendered a container with this name. For a container outside the subject's pod, `name` has the form
    /// `OBJECT/CONTAINER`.
    pub fn has_container(&self, name: &str) -> bool {
        let Some((object, name)) = name.split_once('/') else {
            return self.containers.iter().any(|own| own == name);
        };
        let objects = self
            .objects
            .iter()
            .filter(|(_, body)| text(body, &["metadata", "name"]) == object);
        let pods = objects.flat_map(|(_, body)| super::pod_templates::all(body));
        let lists = pods.flat_map(|(_, pod)| {
            ["containers", "initContainers"].map(|field| list(pod, &["spec", field]))
        });
        lists
            .flatten()
            .any(|container| text(container, &["name"]) == name)
    }

    /// Returns whether the user has allowed this plugin to use an existing Secret or `ConfigMap`. `source` is the reference to that object.
    fn is_given(&self, field: &str, source: &Value) -> bool {
        let (kind, key) = match field {
            "secret" => ("Secret", "secretName"),
            "secretRef" | "secretKeyRef" => ("Secret", "name"),
            "configMap" | "configMapRef" | "configMapKeyRef" => ("ConfigMap", "name"),
            _ => return false,
        };
        self.layout
            .is_given(self.plugin(), kind, text(source, &[key]))
    }

    /// Parses and returns the fragments of the subject's pod template.
    pub fn pod(&self) -> Vec<Value> {
        let parse = |text: &&str| serde_json::from_str(text).ok();
        self.pod.iter().filter_map(parse).collect()
    }

    /// Returns whether a fragment of the pod template contains this text.
    pub fn mentions(&self, text: &str) -> bool {
        self.pod.iter().any(|fragment| fragment.contains(text))
    }

    /// Returns the name of the plugin that rendered the part.
    pub fn plugin(&self) -> &'a str {
        &self.part.owner.plugin
    }

    /// Builds the error for an invalid manifest from this plugin. `why` describes what is wrong.
    pub fn unusable(&self, object: &str, why: &str) -> Problem {
        Problem::Fragment {
            object: object.to_owned(),
            plugin: self.part.owner.plugin.clone(),
            why: why.to_owned(),
        }
    }

    fn check_pod(&self, layout: &ChainLayout, fragments: &[Value], problems: &mut Vec<Problem>) {
        if fragments.is_empty() {
            return;
        }
        let Some(workload) = self.subject.workload.as_deref() else {
            problems.push(self.unusable(&self.subject.id, "this subject has no workload"));
            return;
        };
        let object = workload_display(workload);
        let own: Vec<&str> = fragments
            .iter()
            .flat_map(|pod| list(pod, &["spec", "volumes"]))
            .map(|volume| text(volume, &["name"]))
            .collect();
        let is_sidecar =
            layout.addon(&self.part.owner).is_some() && layout.addon_of(self.subject).is_none();
        for pod in fragments {
            let mut required = Vec::new();
            if is_sidecar && get(pod, &["spec", "shareProcessNamespace"]).is_some() {
                required.push(allow_list::Requirement {
                    path: "spec.template.spec.shareProcessNamespace".to_owned(),
                    what: "reaching the files of a node through its processes".to_owned(),
                    permission: Some(chain_runtime::addon::NODE_VOLUMES.to_owned()),
                });
            }
            allow_list::template_requirements(pod, "spec.template.", &mut required);
            allow_list::check_fragment(layout, self.plugin(), &object, required, problems);
            for volume in list(pod, &["spec", "volumes"]) {
                self.check_volume(&object, volume, problems);
            }
            for field in ["containers", "initContainers"] {
                for container in list(pod, &["spec", field]) {
                    self.check_container(&object, field, container, &own, problems);
                }
            }
            let labels = get(pod, &["metadata", "labels"]).and_then(Value::as_object);
            for label in labels.into_iter().flat_map(|map| map.keys()) {
                let is_reserved =
                    label.starts_with("chain.dev/") || label.starts_with("applyset.kubernetes.io/");
                if is_reserved && (is_sidecar || label != chain_plugin_sdk::quorum::SPREAD_GROUP) {
                    let why = format!("metadata.labels: label {label} is reserved");
                    problems.push(self.unusable(&object, &why));
                }
            }
            for key in pod.as_object().into_iter().flat_map(|map| map.keys()) {
                if key != "spec" && key != "metadata" {
                    problems.push(self.unusable(
                        &object,
                        &format!("unexpected field {key}: a pod can have only metadata and spec"),
                    ));
                }
            }
        }
    }

    fn check_volume(&self, object: &str, volume: &Value, problems: &mut Vec<Problem>) {
        let name = text(volume, &["name"]);
        let path = format!("spec.volumes[{name}]");
        if name.starts_with(HOST_PREFIX) {
            problems.push(self.unusable(
                object,
                &format!("{path}: names that start with {HOST_PREFIX} are reserved"),
            ));
        }
        for (field, what) in [
            ("secret", "a Secret"),
            ("configMap", "a ConfigMap"),
            ("projected", "projected sources"),
            ("persistentVolumeClaim", "a PVC"),
        ] {
            if volume
                .get(field)
                .is_some_and(|source| !self.is_given(field, source))
            {
                problems.push(self.needs_binding(object, format!("{path}.{field}"), what));
            }
        }
    }

    fn check_container(
        &self,
        object: &str,
        field: &str,
        container: &Value,
        own: &[&str],
        problems: &mut Vec<Problem>,
    ) {
        let name = text(container, &["name"]);
        let path = format!("spec.{field}[{name}]");
        if name.starts_with(HOST_PREFIX) {
            problems.push(self.unusable(
                object,
                &format!("{path}: names that start with {HOST_PREFIX} are reserved"),
            ));
        }
        let mut sources = list(container, &["envFrom"])
            .iter()
            .filter_map(Value::as_object)
            .flatten();
        if sources.any(|(field, source)| field != "prefix" && !self.is_given(field, source)) {
            problems.push(self.needs_binding(
                object,
                format!("{path}.envFrom"),
                "a Secret or ConfigMap",
            ));
        }
        for env in list(container, &["env"]) {
            for (key, what) in [
                ("secretKeyRef", "a Secret"),
                ("configMapKeyRef", "a ConfigMap"),
            ] {
                if get(env, &["valueFrom", key]).is_some_and(|source| !self.is_given(key, source)) {
                    let at = format!("{path}.env[{}].valueFrom.{key}", text(env, &["name"]));
                    problems.push(self.needs_binding(object, at, what));
                }
            }
        }
        for mount in list(container, &["volumeMounts"]) {
            let volume = text(mount, &["name"]);
            let target = text(mount, &["mountPath"]);
            if let Err(why) = check_container_path(target)
                && target != "/dev/shm"
            {
                let at = format!("{path}.volumeMounts[{target}]: {why}");
                problems.push(self.unusable(object, &at));
            }
            if !own.contains(&volume) {
                let at = format!("{path}.volumeMounts[{}]", text(mount, &["mountPath"]));
                problems.push(self.needs_binding(
                    object,
                    at,
                    &format!("volume {volume}, which this plugin does not render"),
                ));
            }
        }
    }

    fn needs_binding(&self, object: &str, path: String, what: &str) -> Problem {
        Problem::NeedsBinding {
            object: object.to_owned(),
            path,
            plugin: self.part.owner.plugin.clone(),
            what: what.to_owned(),
        }
    }
}

/// Parses `statefulset/NAME` or `deployment/NAME` into a kind and a name, such as (`StatefulSet`, `NAME`).
pub(crate) fn parse_workload(text: &str) -> Option<(&'static str, &str)> {
    match text.split_once('/') {
        Some(("statefulset", name)) => Some(("StatefulSet", name)),
        Some(("deployment", name)) => Some(("Deployment", name)),
        _ => None,
    }
}

/// Formats a workload for messages.
pub(crate) fn workload_display(text: &str) -> String {
    parse_workload(text).map_or_else(
        || text.to_owned(),
        |(kind, name)| display("apps/v1", kind, name),
    )
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{node, part, pod};
    use super::*;
    use serde_json::json;

    fn messages(body: Value) -> Vec<String> {
        let subject = node(0);
        let mut part = part("net", &subject.id);
        part.rendered.fragments.push(pod(&body));
        let mut problems = Vec::new();
        ParsedPart::new(&ChainLayout::default(), &part, &subject, &mut problems);
        problems.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn what_refers_to_other_objects_comes_from_bindings() {
        let messages = messages(json!({"spec": {
            "volumes": [
                {"name": "k", "secret": {"secretName": "x"}},
                {"name": "c", "configMap": {"name": "x"}},
                {"name": "p", "projected": {"sources": []}},
                {"name": "d", "persistentVolumeClaim": {"claimName": "x"}},
                {"name": "tmp", "emptyDir": {}}],
            "containers": [{"name": "net", "envFrom": [{"secretRef": {"name": "x"}}],
                "env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "x", "key": "y"}}}],
                "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}, {"name": "data", "mountPath": "/data"}]}]}}));
        assert_eq!(messages.len(), 7, "{messages:#?}");
        assert_eq!(
            messages[0],
            "statefulset.apps/c-0: spec.volumes[k].secret: plugin net cannot refer directly to a Secret"
        );
        assert!(messages[6].contains(
            "spec.containers[net].volumeMounts[/data]: plugin net cannot refer directly to volume data"
        ));
    }

    #[test]
    fn names_of_the_host_and_stray_fields_are_refused() {
        assert_eq!(
            messages(json!({"spec": {"containers": [{"name": "chain-init"}]}})).len(),
            1
        );
        assert_eq!(messages(json!({"containers": []})).len(), 1);
        let label = json!({"metadata": {"labels": {"chain.dev/workload": "other"}}});
        assert_eq!(messages(label).len(), 1);
    }
}
