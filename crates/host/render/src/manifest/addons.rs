//! The objects that the host creates for add-ons, and the permissions that add-ons need.

pub mod isolation;
mod policies;
mod routes;

use chain_model::object::{Object, get, push, set, text};
use chain_plugin_sdk::descriptor::Port;
use serde_json::{Value, json};

use super::allow_list::{self, Origin, Requirement};
use super::input::{AddonLayout, ChainLayout, Subject};
use super::labels;
use super::parsed::parse_workload;
use super::problem::Problem;

/// Adds the Services and network policies of all add-ons. Also adjusts the selectors and network policies of the stack to account for
/// the add-ons' pods.
pub fn add<'a>(
    layout: &'a ChainLayout,
    origin: &mut Origin<'a>,
    objects: &mut Vec<Object>,
    problems: &mut Vec<Problem>,
) {
    check_main_containers(layout, origin, problems);
    let mut added = Vec::new();
    let is_of = |object: &Object, addon: &AddonLayout| {
        let plugins = origin.plugins.get(&object.id());
        plugins.is_some_and(|all| all.contains(addon.plugin.as_str()))
    };
    let is_published = |addon: &&AddonLayout| {
        let publishes = |kind: &str| !["", "ClusterIP"].contains(&kind);
        let mut own = objects.iter().filter(|object| is_of(object, addon));
        addon.expose.kind.as_deref().is_some_and(publishes)
            || own.any(|object| {
                routes::is_route(object)
                    || (object.kind() == "Service"
                        && publishes(text(&object.value, &["spec", "type"])))
            })
    };
    let are_nodes_open = objects
        .iter()
        .all(|object| object.kind() != "NetworkPolicy");
    let open = (layout.addons.iter()).filter(|addon| are_nodes_open || is_published(addon));
    let open: policies::Open<'_> = open.map(|addon| &*addon.name).collect();
    let mut limits_egress = false;
    for object in objects.iter_mut() {
        let has_selector = matches!(
            object.kind(),
            "NetworkPolicy" | "PodDisruptionBudget" | "Service"
        );
        if !has_selector || layout.addons.iter().any(|addon| is_of(object, addon)) {
            continue;
        }
        exclude_addon_pods(layout, object);
        if object.kind() == "NetworkPolicy" && object.cluster.is_empty() {
            limits_egress |= policies::admit_addons(layout, &open, &mut object.value);
        }
    }
    for addon in &layout.addons {
        check_permissions(layout, addon, problems);
        for subject in &layout.subjects {
            let workload = subject.workload.as_deref().and_then(parse_workload);
            let is_own = chain_runtime::addon::addon_of(subject) == Some(addon.name.as_str());
            let Some((_, name)) = workload.filter(|_| is_own) else {
                continue;
            };
            let ports = addon.ports_of(&subject.kind);
            let policy = policies::of_pod(layout, addon, name, ports, &open, limits_egress);
            let bodies = services(layout, addon, subject, name)
                .into_iter()
                .chain([policy]);
            for mut value in bodies {
                set(
                    &mut value,
                    &["metadata"],
                    "namespace",
                    json!(subject.namespace),
                );
                let cluster = String::new();
                let object = Object { cluster, value };
                // Add the generated object, unless the add-on's plugin has already rendered an object with the same ID.
                if !is_of(&object, addon) {
                    origin.addons.insert(object.id(), addon);
                    if object.kind() == "Service" {
                        origin.services.insert(object.id(), &subject.id);
                    }
                    added.push(object);
                }
            }
        }
    }
    objects.extend(added);
}

/// Adds the add-on's label to each PVC in `claims` that holds an add-on's data. The label identifies the PVC after the add-on is
/// removed.
pub(crate) fn label_claims(layout: &ChainLayout, subject: &Subject, claims: &mut [Object]) {
    for service in layout
        .services
        .iter()
        .filter(|service| layout.addon(&service.owner).is_some())
    {
        for volume in &service.volumes {
            let name = super::volumes::claim_name(subject, &volume.name);
            if let Some(claim) = claims.iter_mut().find(|claim| claim.name() == name) {
                set(
                    &mut claim.value,
                    &["metadata", "labels"],
                    chain_model::addon::LABEL,
                    json!(service.owner.instance),
                );
            }
        }
    }
}

/// Checks that no other plugin's container has the same name as the main container of a sidecar add-on. The add-on may run commands in
/// any container with that name, so a duplicate would give it access to another plugin's container.
fn check_main_containers(layout: &ChainLayout, origin: &Origin<'_>, problems: &mut Vec<Problem>) {
    for service in layout
        .services
        .iter()
        .filter(|service| layout.addon(&service.owner).is_some())
    {
        let plugin = service.owner.plugin.as_str();
        if !layout
            .granted
            .get(plugin)
            .is_some_and(|granted| granted.contains(chain_runtime::addon::SIDECAR))
        {
            continue;
        }
        for (id, containers) in origin
            .containers
            .iter()
            .filter(|(id, _)| !origin.addons.contains_key(id))
        {
            if containers
                .iter()
                .any(|(name, owner)| service.container.as_ref() == Some(name) && *owner != plugin)
            {
                problems.push(Problem::never(
                    id,
                    "container",
                    plugin,
                    "a main container with the name of another plugin's container",
                ));
            }
        }
    }
}

fn check_permissions(layout: &ChainLayout, addon: &AddonLayout, problems: &mut Vec<Problem>) {
    let required = addon
        .permissions
        .iter()
        .map(|(permission, action)| Requirement {
            path: "permissions".to_owned(),
            what: (*action).to_owned(),
            permission: Some((*permission).to_owned()),
        });
    let object = format!("addon/{}", addon.name);
    allow_list::check_fragment(layout, &addon.plugin, &object, required.collect(), problems);
}

/// Changes the object's selector so that it does not match add-on pods. Applies only if the selector matches every pod of the chain.
fn exclude_addon_pods(layout: &ChainLayout, object: &mut Object) {
    let matches_all = |selector: Option<&Value>| {
        let shared = [
            labels::CHAIN,
            labels::MANAGED_BY,
            "app.kubernetes.io/instance",
        ];
        let selector = selector.and_then(Value::as_object);
        // Identify the labels that add-on pods can also have. This includes any label with the value `addon`, because a stack may also
        // have a subject kind with that name.
        let is_shared = |(key, value): (&String, &Value)| {
            shared.contains(&key.as_str()) || *value == chain_model::addon::ADDON
        };
        selector.is_some_and(|labels| labels.iter().all(is_shared))
    };
    let field = match object.kind() {
        "NetworkPolicy" => "podSelector",
        "PodDisruptionBudget" => "selector",
        _ => {
            // A Service selector cannot exclude pods by label. Instead, require `app.kubernetes.io/name` to be the stack's name. Add-on
            // pods have a different value for that label.
            if matches_all(get(&object.value, &["spec", "selector"])) {
                let (at, stack) = (["spec", "selector"], json!(layout.stack));
                set(&mut object.value, &at, "app.kubernetes.io/name", stack);
            }
            return;
        }
    };
    if matches_all(get(&object.value, &["spec", field, "matchLabels"])) {
        let absent = json!({"key": chain_model::addon::LABEL, "operator": "DoesNotExist"});
        push(
            &mut object.value,
            &["spec", field],
            "matchExpressions",
            absent,
        );
    }
}

fn protocol(port: &Port) -> &str {
    if port.protocol.is_empty() {
        "TCP"
    } else {
        &port.protocol
    }
}

/// Returns the Service of one pod, and a second Service with only the client ports if the user exposes the add-on.
fn services(
    layout: &ChainLayout,
    addon: &AddonLayout,
    subject: &Subject,
    name: &str,
) -> Vec<Value> {
    let entry = |port: &Port| json!({"name": port.name, "port": port.number, "targetPort": port.number, "protocol": protocol(port)});
    let service = |service: &str, kind: &str, ports: &[Value]| {
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": service},
            "spec": {"type": kind, "selector": labels::selector(&layout.chain, name), "ports": ports},
        })
    };
    let ports = addon.ports_of(&subject.kind);
    let mut all = Vec::new();
    if !ports.is_empty() {
        let entries: Vec<Value> = ports.iter().map(entry).collect();
        all.push(service(name, "ClusterIP", &entries));
    }
    let Some(kind) = addon
        .expose
        .kind
        .as_deref()
        .filter(|kind| *kind != "ClusterIP")
    else {
        return all;
    };
    // Number the client ports of all the add-on's pods in one sequence, so that each gets a different `NodePort`.
    let of_all = addon
        .ports
        .values()
        .flatten()
        .filter(|port| port.reach == "clients");
    let own = of_all.zip(0_u32..).filter(|(port, _)| ports.contains(port));
    let entries: Vec<Value> = own
        .map(|(port, offset)| {
            let mut entry = entry(port);
            if let Some(first) = addon.expose.port {
                set(
                    &mut entry,
                    &[],
                    "nodePort",
                    json!(u32::from(first) + offset),
                );
            }
            entry
        })
        .collect();
    if !entries.is_empty() {
        let mut outside = service(&format!("{name}-outside"), kind, &entries);
        for (key, value) in &addon.expose.annotations {
            set(
                &mut outside,
                &["metadata", "annotations"],
                key,
                json!(value),
            );
        }
        all.push(outside);
    }
    all
}
