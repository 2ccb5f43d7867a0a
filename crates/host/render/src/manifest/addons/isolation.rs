//! Prevents an add-on's Kubernetes objects from affecting the pods of other plugins. The user's patches are applied later, and are not
//! restricted.
//!
//! Every pod of an add-on gets the add-on's label, and every selector of the add-on requires that label. Also, the labels that an
//! add-on adds must not change which pods the selectors of other plugins match.

use std::collections::HashMap;

use chain_model::addon::LABEL;
use chain_model::object::{Object, get, list, pod_spec_pointer, set, text};
use chain_model::state::ObjectId;
use serde_json::{Map, Value, json};

use crate::manifest::allow_list::Origin;
use crate::manifest::input::{AddonLayout, ChainLayout};
use crate::manifest::labels::{CHAIN, WORKLOAD};
use crate::manifest::parsed::ParsedPart;
use crate::manifest::{Problem, pod_templates};

type Labels = Map<String, Value>;

/// A pod template of the chain.
pub struct Pod<'a> {
    object: ObjectId,
    labels: Labels,
    /// The label keys that add-ons have added to this pod, each with the name of the add-on's plugin.
    chosen: Vec<(String, &'a str)>,
    /// The names and numbers of the pod's container ports. Each is paired with the plugin that owns the container.
    ports: Vec<(Value, &'a str)>,
}

fn labels_of(template: &Value) -> Labels {
    get(template, &["metadata", "labels"])
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default()
}

impl<'a> Pod<'a> {
    /// Collects the labels and ports of a subject's pod from the plugins' output (`parts`). In `parts`, add-ons must come after all
    /// other plugins.
    pub fn of_subject(
        layout: &ChainLayout,
        object: &ObjectId,
        host_labels: Value,
        parts: &[ParsedPart<'a>],
    ) -> Self {
        let labels = serde_json::from_value(host_labels).unwrap_or_default();
        let mut pod = Self {
            object: object.clone(),
            labels,
            chosen: Vec::new(),
            ports: Vec::new(),
        };
        for part in parts {
            let addon = layout.addon(&part.part.owner);
            for fragment in part.pod() {
                for (key, value) in labels_of(&fragment) {
                    if !pod.labels.contains_key(&key) {
                        pod.chosen
                            .extend(addon.map(|_| (key.clone(), part.plugin())));
                        pod.labels.insert(key, value);
                    }
                }
                let containers = ["containers", "initContainers"]
                    .into_iter()
                    .flat_map(|field| list(&fragment, &["spec", field]));
                let entries = containers.flat_map(|container| list(container, &["ports"]));
                let keys = entries
                    .flat_map(|port| [port.get("name"), port.get("containerPort")])
                    .flatten();
                pod.ports
                    .extend(keys.map(|key| (key.clone(), part.plugin())));
                let declared = addon
                    .into_iter()
                    .flat_map(|addon| addon.ports.values().flatten());
                pod.ports
                    .extend(declared.map(|port| (json!(port.number), part.plugin())));
            }
        }
        pod
    }

    /// Returns whether every target port of `service` belongs to a container that `plugin` has added to this pod.
    fn serves_from_sidecars(&self, service: &Value, plugin: &str) -> bool {
        list(service, &["spec", "ports"]).iter().all(|port| {
            let target = port.get("targetPort").or(port.get("port"));
            let mut owners = self
                .ports
                .iter()
                .filter(|(key, _)| Some(key) == target)
                .peekable();
            owners.peek().is_some() && owners.all(|(_, owner)| *owner == plugin)
        })
    }
}

/// A label selector, or the plain labels that a Service selects.
#[derive(Clone, Copy)]
struct Selector<'a>(&'a Value);

impl<'a> Selector<'a> {
    /// Returns the pod selector of a Service, workload, network policy or disruption budget.
    fn of(object: &'a Object) -> Option<Self> {
        let field = match object.kind() {
            "NetworkPolicy" => "podSelector",
            kind if matches!(kind, "Service" | "PodDisruptionBudget")
                || pod_spec_pointer(kind).is_some() =>
            {
                "selector"
            }
            _ => return None,
        };
        get(&object.value, &["spec", field]).map(Self)
    }

    /// Returns the pod selectors in the `from` and `to` lists of a network policy.
    fn of_peers(policy: &'a Object) -> impl Iterator<Item = Self> {
        let rules = ["ingress", "egress"]
            .into_iter()
            .flat_map(|field| list(&policy.value, &["spec", field]));
        let peers = rules
            .flat_map(|rule| [list(rule, &["from"]), list(rule, &["to"])])
            .flatten();
        peers.filter_map(|peer| peer.get("podSelector").map(Self))
    }

    fn labels(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let labels = self
            .0
            .get("matchLabels")
            .and_then(Value::as_object)
            .or(self.0.as_object());
        labels
            .into_iter()
            .flatten()
            .filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
    }

    fn keys(self) -> impl Iterator<Item = &'a str> {
        let expressions = list(self.0, &["matchExpressions"]).iter();
        self.labels()
            .map(|(key, _)| key)
            .chain(expressions.map(|expression| text(expression, &["key"])))
    }

    fn matches(self, labels: &Labels) -> bool {
        self.labels()
            .all(|(key, value)| labels.get(key).is_some_and(|own| own == value))
            && list(self.0, &["matchExpressions"])
                .iter()
                .all(|expression| {
                    let value = labels.get(text(expression, &["key"]));
                    let is_listed =
                        value.is_some_and(|value| list(expression, &["values"]).contains(value));
                    match text(expression, &["operator"]) {
                        "In" => is_listed,
                        "NotIn" => !is_listed,
                        "Exists" => value.is_some(),
                        _ => value.is_none(),
                    }
                })
    }
}

/// Restricts each add-on to its own pods. Adds the add-on's label to its pod templates and to its selectors. `pods` describes the pods
/// of the chain's subjects, such as nodes. Returns all violations.
pub fn enforce<'a>(
    layout: &ChainLayout,
    origin: &Origin<'a>,
    mut pods: Vec<Pod<'a>>,
    objects: &mut [Object],
) -> Vec<Problem> {
    let mut problems = super::routes::check(origin, objects);
    for object in objects.iter_mut() {
        let id = object.id();
        let addon = origin.addons.get(&id).copied();
        let mut label = |target: &mut Value| {
            addon
                .map(|addon| add_labels(layout, addon, &id, target, &mut problems))
                .unwrap_or_default()
        };
        pod_templates::edit(&mut object.value, |template| {
            let chosen = label(template);
            pods.push(Pod {
                object: id.clone(),
                labels: labels_of(template),
                chosen,
                ports: Vec::new(),
            });
        });
        if let Some(addon) = addon.filter(|_| origin.plugins.contains_key(&id)) {
            label(&mut object.value);
            if is_name_of_stack(layout, addon, &id) {
                problems.push(Problem::never(
                    &id,
                    "metadata.name",
                    &addon.plugin,
                    "a name that belongs to a node or another add-on",
                ));
            }
        }
    }
    for object in objects.iter_mut() {
        let id = object.id();
        // Narrow only the selectors that plugins rendered. A selector that the host created already matches only one workload.
        if let Some(addon) = origin
            .addons
            .get(&id)
            .filter(|_| origin.plugins.contains_key(&id))
        {
            problems.extend(narrow_selector(addon, origin, &pods, object));
        }
    }
    problems.extend(check_chosen_labels(origin, &pods, objects));
    problems
}

/// Adds the chain's label and the add-on's label to an object or pod template (`target`). Reports a problem if the add-on has set a
/// reserved label. Returns the keys of the add-on's other labels, each with the plugin's name.
fn add_labels<'a>(
    layout: &ChainLayout,
    addon: &'a AddonLayout,
    id: &ObjectId,
    target: &mut Value,
    problems: &mut Vec<Problem>,
) -> Vec<(String, &'a str)> {
    let mut chosen = labels_of(target);
    for (key, value) in [(CHAIN, &layout.chain), (LABEL, &addon.name)] {
        chosen.remove(key);
        set(target, &["metadata", "labels"], key, json!(value));
    }
    for key in chosen
        .keys()
        .filter(|key| key.starts_with("chain.dev/") && *key != WORKLOAD)
    {
        problems.push(Problem::never(
            id,
            "metadata.labels",
            &addon.plugin,
            &format!("the reserved label {key}"),
        ));
    }
    chosen
        .into_iter()
        .map(|(key, _)| (key, addon.plugin.as_str()))
        .collect()
}

/// Returns whether an add-on's Service or PVC uses a name that belongs to another subject, such as a node. Such a Service would take
/// over the node's address. Such a PVC would take over the data of a removed node.
fn is_name_of_stack(layout: &ChainLayout, addon: &AddonLayout, id: &ObjectId) -> bool {
    match id.kind.as_str() {
        "Service" => {
            let others = layout.subjects.iter().filter(|subject| {
                layout
                    .addon_of(subject)
                    .is_none_or(|owner| owner.plugin != addon.plugin)
            });
            others
                .flat_map(|subject| &subject.endpoints)
                .any(|endpoint| endpoint.service == id.name)
        }
        "PersistentVolumeClaim" => {
            let rest = id.name.strip_prefix(&layout.chain).unwrap_or_default();
            let is_left = |(name, ordinal): &(String, u32)| {
                rest.contains(&format!("-{}-", name.replace('.', "-")))
                    || rest.starts_with(&format!("-{ordinal}-"))
            };
            !rest.starts_with(&format!("-{}-", addon.name)) && layout.removed.iter().any(is_left)
        }
        _ => false,
    }
}

/// Limits the selector of an add-on's object to the add-on's pods. Refuses a selector that is meant for other pods.
fn narrow_selector(
    addon: &AddonLayout,
    origin: &Origin<'_>,
    pods: &[Pod<'_>],
    object: &mut Object,
) -> Option<Problem> {
    let selector = Selector::of(object)?;
    let matched = pods.iter().filter(|pod| selector.matches(&pod.labels));
    let (own, foreign): (Vec<_>, Vec<_>) =
        matched.partition(|pod| origin.addon_plugin(&pod.object) == Some(&addon.plugin));
    let labels: Option<&[&str]> = match object.kind() {
        "Service" => Some(&["spec", "selector"]),
        "NetworkPolicy" => Some(&["spec", "podSelector", "matchLabels"]),
        "PodDisruptionBudget" => Some(&["spec", "selector", "matchLabels"]),
        // Leave the selector of a workload unchanged, because Kubernetes does not allow changing it.
        _ => None,
    };
    if let Some(other) = foreign.iter().map(|pod| &pod.object).min() {
        let is_of_sidecars = addon.has_sidecars && object.kind() == "Service";
        if is_of_sidecars
            && foreign
                .iter()
                .all(|pod| pod.serves_from_sidecars(&object.value, &addon.plugin))
        {
            return None;
        }
        if own.is_empty() || labels.is_none() {
            return Some(Problem::never(
                &object.id(),
                "selector",
                &addon.plugin,
                &format!("selecting the pods of {other}"),
            ));
        }
    }
    // Always add the add-on's label to the selector, even if the selector matches no other pod template. Kubernetes adds its own labels to
    // pods, so the selector could still match another pod.
    set(&mut object.value, labels?, LABEL, json!(addon.name));
    None
}

/// Checks the pod labels that add-ons have added. Reports a label if it changes whether another plugin's selector matches the pod.
fn check_chosen_labels(origin: &Origin<'_>, pods: &[Pod<'_>], objects: &[Object]) -> Vec<Problem> {
    let mut by_key: HashMap<&str, Vec<(&Object, Option<&str>, Selector<'_>)>> = HashMap::new();
    for object in objects {
        let addon = origin.addon_plugin(&object.id());
        for selector in Selector::of(object)
            .into_iter()
            .chain(Selector::of_peers(object).filter(|_| addon.is_none()))
        {
            for key in selector.keys() {
                by_key
                    .entry(key)
                    .or_default()
                    .push((object, addon, selector));
            }
        }
    }
    let mut problems = Vec::new();
    for pod in pods {
        let mut without = pod.labels.clone();
        for (key, _) in &pod.chosen {
            without.remove(key);
        }
        for (key, plugin) in &pod.chosen {
            let mut selectors = by_key.get(key.as_str()).into_iter().flatten();
            let changed = selectors.find(|(_, owner, selector)| {
                *owner != Some(plugin)
                    && selector.matches(&pod.labels) != selector.matches(&without)
            });
            if let Some((object, ..)) = changed {
                let action = format!("the label {key}, which {} selects,", object.display());
                problems.push(Problem::never(
                    &pod.object,
                    "metadata.labels",
                    plugin,
                    &action,
                ));
            }
        }
    }
    problems
}
