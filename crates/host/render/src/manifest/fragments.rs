//! Merges the objects that plugins render in whole or in part: Services, policies, and any kind that a permission allows.
//!
//! Fragments with the same object ID are merged. The host ensures that their selectors match only this chain's pods.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Map, Value, json};

use super::allow_list;
use super::input::{ChainLayout, Owner, Subject, SubjectSettings};
use super::labels;
use super::merge::{Layer, combine};
use super::names;
use super::parsed::{ParsedPart, parse_workload};
use super::pod::apply_placement;
use super::pod::{harden_containers, harden_pod};
use super::pod_templates;
use super::problem::Problem;
use chain_model::object::{Object, display, fill_missing, map_mut, override_with, set, text};
use chain_model::state::ObjectId;

/// The partial manifests (fragments) that plugins have rendered for one Kubernetes object.
struct ObjectFragments<'a> {
    layers: Vec<(&'a Owner, Vec<Value>)>,
    /// The workload that this object belongs to. It is `None` unless all fragments were rendered for the same workload.
    workload: Option<&'a str>,
    subject: &'a Subject,
}

/// The collected fragments, by object ID.
#[derive(Default)]
pub struct FragmentsByObject<'a> {
    all: BTreeMap<ObjectId, ObjectFragments<'a>>,
}

impl<'a> FragmentsByObject<'a> {
    /// Takes the partial Kubernetes objects from one plugin's output (`parsed`), and groups them by object ID. Call this for the
    /// plugins in the order of their containers.
    pub fn add(
        &mut self,
        layout: &ChainLayout,
        parsed: &mut ParsedPart<'a>,
        problems: &mut Vec<Problem>,
    ) {
        let subject = parsed.subject;
        for (cluster, mut body) in std::mem::take(&mut parsed.objects) {
            let display_name = display(
                text(&body, &["apiVersion"]),
                text(&body, &["kind"]),
                text(&body, &["metadata", "name"]),
            );
            if let Some(why) = missing_identity(&body) {
                let at = if display_name == "/" {
                    &subject.id
                } else {
                    &display_name
                };
                problems.push(parsed.unusable(at, why));
                continue;
            }
            let cluster = cluster.unwrap_or(&subject.cluster);
            if text(&body, &["metadata", "namespace"]).is_empty() {
                match namespace(layout, subject, cluster) {
                    Ok(namespace) => set(&mut body, &["metadata"], "namespace", json!(namespace)),
                    Err(why) => {
                        problems.push(parsed.unusable(&display_name, &why));
                        continue;
                    }
                }
            }
            // Remove the `KEEP` annotation from an add-on's object. The annotation stops `--remove-addon` from deleting the object, and
            // only the user may set it.
            if layout.addon(&parsed.part.owner).is_some()
                && let Some(Value::Object(annotations)) = body.pointer_mut("/metadata/annotations")
            {
                annotations.remove(chain_model::state::labels::KEEP);
            }
            let mut required = Vec::new();
            allow_list::requirements(text(&body, &["kind"]), &body, &mut required);
            allow_list::check_fragment(layout, parsed.plugin(), &display_name, required, problems);
            let id = Object {
                cluster: cluster.to_owned(),
                value: Value::Null,
            };
            let id = ObjectId {
                group: chain_model::object::split_api_version(text(&body, &["apiVersion"]))
                    .0
                    .to_owned(),
                kind: text(&body, &["kind"]).to_owned(),
                namespace: text(&body, &["metadata", "namespace"]).to_owned(),
                name: text(&body, &["metadata", "name"]).to_owned(),
                cluster: id.cluster,
            };
            let own = subject.workload.as_deref();
            let gathered = self.all.entry(id).or_insert(ObjectFragments {
                layers: Vec::new(),
                workload: own,
                subject,
            });
            if gathered.workload != own {
                gathered.workload = None;
            }
            let owner = &parsed.part.owner;
            match gathered.layers.iter_mut().find(|(o, _)| *o == owner) {
                Some((_, fragments)) => fragments.push(body),
                None => gathered.layers.push((owner, vec![body])),
            }
        }
    }

    /// Merges the fragments of each object. If the host has built an object with the same ID, the fragments are merged into it.
    pub fn finish(
        self,
        layout: &'a ChainLayout,
        settings: &HashMap<&str, &SubjectSettings>,
        host_objects: &mut [Object],
        origin: &mut allow_list::Origin<'a>,
        problems: &mut Vec<Problem>,
    ) -> Vec<Object> {
        let index: HashMap<ObjectId, usize> = host_objects
            .iter()
            .enumerate()
            .map(|(at, o)| (o.id(), at))
            .collect();
        let mut objects = Vec::new();
        for (id, gathered) in self.all {
            let plugins: BTreeSet<&str> = gathered.layers.iter().map(|(o, _)| &*o.plugin).collect();
            let first = plugins.iter().next().copied().unwrap_or_default();
            let api = gathered
                .layers
                .first()
                .and_then(|(_, f)| f.first())
                .map_or("", |f| text(f, &["apiVersion"]));
            let display_name = display(api, &id.kind, &id.name);
            let addon = gathered
                .layers
                .iter()
                .find_map(|(owner, _)| layout.addon(owner));
            if let Some(addon) = addon {
                let is_of_stack =
                    index.contains_key(&id) && origin.addon_plugin(&id) != Some(first);
                if plugins.len() > 1 || is_of_stack {
                    let action = "changing an object that is not the add-on's own";
                    problems.push(Problem::never(&id, "metadata.name", &addon.plugin, action));
                    continue;
                }
                origin.addons.entry(id.clone()).or_insert(addon);
            }
            let layers = gathered
                .layers
                .into_iter()
                .map(|(owner, fragments)| Layer {
                    plugin: &owner.plugin,
                    fragments,
                })
                .collect();
            let value = combine(&id.kind, &display_name, layers, problems);
            if let Some(host) = index.get(&id).and_then(|at| host_objects.get_mut(*at)) {
                merge_into_host_object(host, value, first, addon.is_some(), problems);
                // Only a plugin with a container in the pod may use the pod's ServiceAccount. A plugin does not gain that access by adding
                // an annotation to the ServiceAccount.
                let pods = origin
                    .containers
                    .iter()
                    .filter(|(pod, _)| pod.name == id.name && pod.namespace == id.namespace);
                let in_pod = |plugin: &&str| {
                    pods.clone()
                        .flat_map(|(_, containers)| containers)
                        .any(|(_, owner)| owner == plugin)
                };
                let entitled: Vec<&str> = plugins
                    .into_iter()
                    .filter(|plugin| id.kind != "ServiceAccount" || in_pod(plugin))
                    .collect();
                origin.plugins.entry(id).or_default().extend(entitled);
                continue;
            }
            let mut object = Object {
                cluster: id.cluster.clone(),
                value,
            };
            let named = match id.kind.as_str() {
                "Service" => names::check_service_name(&id.name),
                "StatefulSet" => names::check_label(&id.name, names::WORKLOAD_MAX),
                _ => names::check_subdomain(&id.name),
            };
            if let Err(why) = named {
                problems.push(Problem::Name {
                    object: display_name,
                    why,
                });
            }
            let none = SubjectSettings::default();
            let settings = settings
                .get(&*gathered.subject.id)
                .copied()
                .unwrap_or(&none);
            add_host_fields(layout, &mut object, gathered.workload, settings);
            if id.kind == "Service" {
                origin.services.insert(id.clone(), &gathered.subject.id);
            }
            origin.plugins.insert(id, plugins);
            objects.push(object);
        }
        objects
    }
}

fn missing_identity(body: &Value) -> Option<&'static str> {
    for (path, what) in [
        (&["apiVersion"][..], "apiVersion is missing"),
        (&["kind"], "kind is missing"),
        (&["metadata", "name"], "metadata.name is missing"),
    ] {
        if text(body, path).is_empty() {
            return Some(what);
        }
    }
    None
}

/// Returns the default namespace of an object. In the subject's own cluster, this is the subject's namespace. In another cluster, the chain
/// must have exactly one namespace, which is then the default.
fn namespace(layout: &ChainLayout, subject: &Subject, cluster: &str) -> Result<String, String> {
    if cluster == subject.cluster {
        return Ok(subject.namespace.clone());
    }
    let all: BTreeSet<&str> = layout
        .subjects
        .iter()
        .filter(|s| !s.foreign && s.cluster == cluster)
        .map(|s| s.namespace.as_str())
        .collect();
    match (all.len(), all.first()) {
        (1, Some(one)) => Ok((*one).to_owned()),
        (0, _) => Err(format!("the chain has no subject in cluster {cluster:?}")),
        _ => Err(format!(
            "metadata.namespace is required, because the chain has several namespaces in cluster {cluster:?}"
        )),
    }
}

/// Merges a plugin's fields into an object that the host has built, such as a node's `StatefulSet`. Plugins may set only a few fields,
/// such as `updateStrategy`. Any other field is reported as a problem.
fn merge_into_host_object(
    host: &mut Object,
    fragment: Value,
    plugin: &str,
    is_addon: bool,
    problems: &mut Vec<Problem>,
) {
    let object = host.display();
    let fields: &[&str] = match host.kind() {
        "StatefulSet" | "Deployment" => &[
            "updateStrategy",
            "strategy",
            "minReadySeconds",
            "revisionHistoryLimit",
            "progressDeadlineSeconds",
        ],
        "ServiceAccount" => &[],
        _ => {
            problems.push(Problem::NotOwner {
                object,
                path: "metadata.name".to_owned(),
                owner: "kubectl-chain".to_owned(),
                plugin: plugin.to_owned(),
            });
            return;
        }
    };
    let Value::Object(fragment) = fragment else {
        return;
    };
    for (key, value) in fragment {
        let refused = match key.as_str() {
            "apiVersion" | "kind" => None,
            "metadata" => {
                for field in ["labels", "annotations"] {
                    if let (Some(more), Some(map)) =
                        (value.get(field), map_mut(&mut host.value, &["metadata"]))
                    {
                        override_with(map.entry(field).or_insert(Value::Null), more);
                    }
                }
                None
            }
            "spec" => {
                let mut refused = None;
                for (field, value) in value.as_object().into_iter().flatten() {
                    let scales = is_addon
                        && field == "replicas"
                        && host.kind() == "Deployment"
                        && value.as_u64() > Some(0);
                    if scales || fields.contains(&field.as_str()) {
                        set(&mut host.value, &["spec"], field, value.clone());
                    } else {
                        refused = Some(format!("spec.{field}"));
                    }
                }
                refused
            }
            _ => Some(key),
        };
        if let Some(path) = refused {
            problems.push(Problem::NotOwner {
                object: object.clone(),
                path,
                owner: "kubectl-chain".to_owned(),
                plugin: plugin.to_owned(),
            });
        }
    }
}

/// Adds the host's fields to a plugin's object: selectors restricted to this chain, pod hardening and external access.
fn add_host_fields(
    layout: &ChainLayout,
    object: &mut Object,
    pod: Option<&str>,
    settings: &SubjectSettings,
) {
    let chain = json!({labels::CHAIN: layout.chain});
    let own = pod
        .and_then(parse_workload)
        .map(|(_, name)| labels::selector(&layout.chain, name));
    match object.kind() {
        "Service" if text(&object.value, &["spec", "type"]) != "ExternalName" => {
            let selector = own.unwrap_or_else(|| chain.clone());
            if let Some(spec) = map_mut(&mut object.value, &["spec"]) {
                override_with(spec.entry("selector").or_insert(selector), &chain);
            }
            expose(object, settings);
        }
        "NetworkPolicy" => {
            let selector = own.unwrap_or_else(|| chain.clone());
            if let Some(spec) = map_mut(&mut object.value, &["spec"]) {
                let mut whole = json!({"matchLabels": selector});
                if let Some(given) = spec.remove("podSelector")
                    && given.as_object().is_some_and(|s| !s.is_empty())
                {
                    whole = given;
                }
                override_with(&mut whole, &json!({"matchLabels": chain}));
                spec.insert("podSelector".to_owned(), whole);
            }
        }
        "PodDisruptionBudget" => {
            if let Some(spec) = map_mut(&mut object.value, &["spec", "selector", "matchLabels"]) {
                spec.insert(labels::CHAIN.to_owned(), json!(layout.chain));
            }
        }
        "StatefulSet" | "Deployment" => {
            let name = object.name().to_owned();
            let select = labels::selector(&layout.chain, &name);
            for path in [
                &["spec", "selector", "matchLabels"][..],
                &["spec", "template", "metadata", "labels"],
            ] {
                if let (Some(map), Value::Object(labels)) =
                    (map_mut(&mut object.value, path), &select)
                {
                    map.extend(labels.clone());
                }
            }
        }
        "Job" => {
            if let Some(pod) = object.value.pointer_mut("/spec/template/spec") {
                apply_placement(pod, settings);
            }
        }
        _ => {}
    }
    pod_templates::edit(&mut object.value, |template| {
        harden_pod(template, None);
        harden_containers(template);
    });
}

/// Applies the user's external access settings, such as the Service type. Affects only a Service that has the annotation
/// [`labels::EXPOSE`].
fn expose(object: &mut Object, settings: &SubjectSettings) {
    let marked = object
        .value
        .pointer("/metadata/annotations")
        .and_then(|a| a.get(labels::EXPOSE))
        .is_some();
    if !marked {
        return;
    }
    let expose = &settings.expose;
    if let Some(map) = map_mut(&mut object.value, &["metadata", "annotations"]) {
        for (key, value) in &expose.annotations {
            map.insert(key.clone(), json!(value));
        }
    }
    let Some(spec) = map_mut(&mut object.value, &["spec"]) else {
        return;
    };
    if let Some(kind) = &expose.kind {
        spec.insert("type".to_owned(), json!(kind));
        if kind == "ClusterIP" {
            let ports = spec.get_mut("ports").and_then(Value::as_array_mut);
            for port in ports.into_iter().flatten().filter_map(Value::as_object_mut) {
                port.remove("nodePort");
            }
        }
    }
    let mut whole = Value::Object(std::mem::take(spec));
    override_with(&mut whole, &expose.spec);
    fill_missing(&mut whole, Value::Object(Map::new()));
    if let Value::Object(whole) = whole {
        *spec = whole;
    }
}
