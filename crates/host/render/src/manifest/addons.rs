//! The objects that the host creates for add-ons, and the permissions that add-ons need.

mod policies;

use chain_model::addon::owner;
use chain_model::object::{Object, get, push, set};
use chain_plugin_sdk::descriptor::Port;
use serde_json::{Value, json};

use super::allow_list::{self, Origin, Requirement};
use super::input::{AddonLayout, ChainLayout, Subject};
use super::labels;
use super::parsed::parse_workload;
use super::problem::Problem;

/// Adds the Services and network policies of all add-ons, and adapts the stack's objects to them.
pub fn add(
    layout: &ChainLayout,
    origin: &Origin<'_>,
    objects: &mut Vec<Object>,
    problems: &mut Vec<Problem>,
) {
    if layout.addons.is_empty() {
        return;
    }
    let mut added = Vec::new();
    let is_of = |object: &Object, addon: &AddonLayout| {
        let plugins = origin.plugins.get(&object.id());
        plugins.is_some_and(|all| all.contains(addon.plugin.as_str()))
    };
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
            limits_egress |= policies::admit_addons(layout, &mut object.value);
        }
    }
    for addon in &layout.addons {
        check_permissions(layout, addon, problems);
        for subject in &layout.subjects {
            let workload = subject.workload.as_deref().and_then(parse_workload);
            let is_own = owner(&subject.kind, &subject.name) == Some(addon.name.as_str());
            let Some((_, name)) = workload.filter(|_| is_own) else {
                continue;
            };
            let ports = addon.ports_of(&subject.kind);
            let policy = policies::of_pod(layout, addon, name, ports, limits_egress);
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
                // The add-on may render its own version of the object.
                if !is_of(&object, addon) {
                    added.push(object);
                }
            }
        }
    }
    objects.extend(added);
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

/// Narrows a selector that matches every pod of the chain to the pods of the stack.
fn exclude_addon_pods(layout: &ChainLayout, object: &mut Object) {
    let matches_all = |selector: Option<&Value>| {
        let shared = [
            labels::CHAIN,
            labels::MANAGED_BY,
            "app.kubernetes.io/instance",
        ];
        let selector = selector.and_then(Value::as_object);
        selector.is_some_and(|it| it.keys().all(|key| shared.contains(&key.as_str())))
    };
    let field = match object.kind() {
        "NetworkPolicy" => "podSelector",
        "PodDisruptionBudget" => "selector",
        _ => {
            // The selector of a Service cannot exclude a label. The pods of add-ons have another value for this one.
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
    let Some(kind) = addon.expose.kind.as_deref().filter(|it| *it != "ClusterIP") else {
        return all;
    };
    // NodePorts are numbered across all pods of the add-on.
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
