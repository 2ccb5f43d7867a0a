//! Adapts objects to OpenShift, regardless of which plugin rendered them.

use chain_model::object::{Object, pod_spec_pointer};
use serde_json::{Value, json};

use super::allow_list;

/// The port of OpenShift's DNS pods. A network policy matches this port, not port 53 of their Service.
const DNS_POD_PORT: u16 = 5353;
/// The permissions that exempt a pod from the removal of its user and group IDs. On OpenShift, such a pod needs a security context
/// constraint that does not assign IDs.
const UNRESTRICTED: [&str; 3] = ["root", "privileged", "hostPath"];

/// Adapts an object to OpenShift. In a workload, removes the user and group IDs, because OpenShift assigns them. In a network policy,
/// allows traffic to OpenShift's DNS pods.
pub fn adapt(object: &mut Object) {
    if object.kind() == "NetworkPolicy" {
        entries(&mut object.value, "/spec/egress").for_each(allow_dns_pods);
    } else if let Some(pointer) = pod_spec_pointer(object.kind())
        && is_restricted(object)
        && let Some(pod) = object.value.pointer_mut(pointer)
    {
        remove_ids(pod);
        entries(pod, "/initContainers").for_each(remove_ids);
        entries(pod, "/containers").for_each(remove_ids);
    }
}

fn entries<'a>(value: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> {
    let list = value.pointer_mut(pointer).and_then(Value::as_array_mut);
    list.into_iter().flatten()
}

fn is_restricted(workload: &Object) -> bool {
    let mut required = Vec::new();
    allow_list::requirements(workload.kind(), &workload.value, &mut required);
    let mut permissions = required.into_iter().filter_map(|entry| entry.permission);
    !permissions.any(|permission| UNRESTRICTED.contains(&permission.as_str()))
}

fn remove_ids(pod_or_container: &mut Value) {
    if let Some(Value::Object(context)) = pod_or_container.get_mut("securityContext") {
        for field in ["runAsUser", "runAsGroup", "fsGroup"] {
            context.remove(field);
        }
    }
}

fn allow_dns_pods(rule: &mut Value) {
    let Some(Value::Array(ports)) = rule.get_mut("ports") else {
        return;
    };
    let has = |number: u16| {
        ports
            .iter()
            .any(|port| port.get("port") == Some(&json!(number)))
    };
    if has(53) && !has(DNS_POD_PORT) {
        ports.extend(
            ["UDP", "TCP"].map(|protocol| json!({"port": DNS_POD_PORT, "protocol": protocol})),
        );
    }
}
