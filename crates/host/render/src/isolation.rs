//! Turns the objects of a chain into those of an isolated copy.
//!
//! This runs after the plugins and the user's patches, so neither can connect the copy to its original.

use std::collections::BTreeSet;

use chain_model::object::{self, map_mut, pod_spec_pointer, text};
use chain_model::spec::ChainSpec;
use chain_model::state::copy::CopyRecord;
use serde_json::{Value, json};

use crate::manifest::labels::{KIND, OwnershipLabels};
use crate::manifest::{ChainLayout, Finished, Object, Problem};

/// The label of a pod that counts as outside the copy. `clone` uses such a pod to test the policies.
pub const OUTSIDE_LABEL: &str = "isolation.chain.dev/outside";

const PROXY: &str = pod_script::include!("isolation/proxy.sh");

const PROXY_PORT: u16 = 29_128;

/// The default range of node ports.
const NODE_PORTS: std::ops::RangeInclusive<u16> = 30_000..=32_767;

/// The kinds that let traffic into a chain. Policies add up, so a chain's own policies would open the copy.
const ENTRANCES: [&str; 7] = [
    "NetworkPolicy",
    "Ingress",
    "HTTPRoute",
    "GRPCRoute",
    "TLSRoute",
    "TCPRoute",
    "Route",
];

/// Returns the image that tests the policies and routes the original's addresses.
pub fn image(spec: &ChainSpec) -> String {
    format!(
        "{}busybox:1.37",
        spec.images.prefix.as_deref().unwrap_or_default()
    )
}

/// Removes every external address from `objects`, and adds the policies that keep all traffic within the copy's namespaces.
pub(crate) fn isolate(
    objects: Vec<Finished>,
    copy: &CopyRecord,
    layout: &ChainLayout,
    image: &str,
) -> Result<Vec<Finished>, Vec<Problem>> {
    let mut objects: Vec<Object> = objects.into_iter().map(Finished::into_object).collect();
    objects.retain(|object| !ENTRANCES.contains(&object.kind()));
    for object in &mut objects {
        if object.kind() == "Service" {
            unpublish(&mut object.value);
        }
        let (name, kind) = (
            object.display(),
            text(
                &object.value,
                &["spec", "template", "metadata", "labels", KIND],
            ),
        );
        let is_routed = copy.routed_kinds.contains(kind);
        let Some(pod) =
            pod_spec_pointer(object.kind()).and_then(|pointer| object.value.pointer_mut(pointer))
        else {
            continue;
        };
        if pod.get("hostNetwork") == Some(&json!(true)) {
            let why = "a copy cannot use `hostNetwork`, because NetworkPolicies do not apply to it"
                .to_owned();
            return Err(vec![Problem::Name { object: name, why }]);
        }
        for container in entries(pod, "containers") {
            remove_from_ports(container, &["hostPort", "hostIP"]);
        }
        if is_routed {
            add_proxy(pod, copy, &layout.home_namespace, image);
        }
    }
    let own = layout.subjects.iter().filter(|subject| !subject.foreign);
    let namespaces: BTreeSet<&str> = own.map(|subject| subject.namespace.as_str()).collect();
    let policies = namespaces
        .iter()
        .flat_map(|namespace| policies(&layout.chain, namespace, &namespaces, copy));
    let policies: Vec<Object> = policies
        .map(|value| Object {
            cluster: String::new(),
            value,
        })
        .collect();
    let ids: Vec<_> = policies.iter().map(Object::id).collect();
    let ownership = OwnershipLabels::new(layout, &ids);
    for mut policy in policies {
        ownership.apply(&mut policy);
        objects.push(policy);
    }
    objects.sort_by_cached_key(object::apply_order);
    Ok(objects.into_iter().map(Finished::from).collect())
}

fn entries<'a>(value: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    value
        .get_mut(key)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn remove_from_ports(owner: &mut Value, keys: &[&str]) {
    for port in entries(owner, "ports").filter_map(Value::as_object_mut) {
        port.retain(|key, _| !keys.contains(&key.as_str()));
    }
}

/// Makes a Service internal. Its annotations could otherwise take over the original's DNS records.
fn unpublish(service: &mut Value) {
    if let Some(annotations) = service
        .pointer_mut("/metadata/annotations")
        .and_then(Value::as_object_mut)
    {
        annotations.retain(|key, _| !key.contains("external-dns"));
    }
    if let Some(spec) = service.get_mut("spec") {
        remove_from_ports(spec, &["nodePort"]);
    }
    let Some(spec) = map_mut(service, &["spec"]) else {
        return;
    };
    if spec
        .get("type")
        .is_some_and(|kind| kind == "NodePort" || kind == "LoadBalancer")
    {
        spec.insert("type".to_owned(), json!("ClusterIP"));
    }
    let external = [
        "externalIPs",
        "externalTrafficPolicy",
        "healthCheckNodePort",
        "allocateLoadBalancerNodePorts",
    ];
    spec.retain(|key, _| !key.starts_with("loadBalancer") && !external.contains(&key.as_str()));
}

/// Adds the sidecar that leads the original's addresses to the copy's Services.
fn add_proxy(pod: &mut Value, copy: &CopyRecord, home: &str, image: &str) {
    let variable = |name: &str, value: &str| json!({"name": name, "value": value});
    for container in entries(pod, "containers") {
        let own = object::list(container, &["env"]).iter();
        let own = own.filter(|variable| {
            !text(variable, &["name"])
                .to_ascii_lowercase()
                .ends_with("_proxy")
        });
        let proxy = variable("HTTPS_PROXY", &format!("http://127.0.0.1:{PROXY_PORT}"));
        let variables = own.cloned().chain([proxy]).collect();
        object::set(container, &[], "env", variables);
    }
    let routes: Vec<String> = copy
        .routes
        .iter()
        .map(|(address, service)| format!("{address} {service}"))
        .collect();
    let security = ["initContainers", "containers"]
        .into_iter()
        .find_map(|key| object::list(pod, &[key]).first()?.get("securityContext"));
    // The first process of a container ignores SIGTERM unless it has a trap.
    let server = format!(r#"trap exit TERM; nc -ll -p {PROXY_PORT} -e sh -c "$PROXY" & wait"#);
    let mut sidecar = json!({
        "name": "chain-routes", "image": image, "restartPolicy": "Always",
        "command": ["sh", "-c", server],
        "env": [
            // Kubernetes expands `$(NAME)` and `$$` in values.
            variable("PROXY", &PROXY.replace('$', "$$")),
            variable("ROUTES", &routes.join("\n")),
            variable("ORIGINAL", &copy.original),
            variable("OWN", home),
            variable("PREFIX", &copy.prefix),
        ],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "256Mi"}},
    });
    if let Some(security) = security {
        object::set(&mut sidecar, &[], "securityContext", security.clone());
    }
    object::push(pod, &[], "initContainers", sidecar);
}

/// Returns the policies of one namespace.
fn policies(chain: &str, namespace: &str, all: &BTreeSet<&str>, copy: &CopyRecord) -> Vec<Value> {
    let policy = |name: &str, spec: Value| {
        json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"name": format!("{chain}-{name}"), "namespace": namespace}, "spec": spec,
        })
    };
    let inside = json!({"matchExpressions": [{"key": OUTSIDE_LABEL, "operator": "DoesNotExist"}]});
    let peers = json!([{
        "namespaceSelector": {"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "In", "values": all}]},
        "podSelector": inside,
    }]);
    // OpenShift's DNS pods listen on port 5353.
    let dns = [("UDP", 53), ("TCP", 53), ("UDP", 5353), ("TCP", 5353)]
        .map(|(protocol, port)| json!({"protocol": protocol, "port": port}));
    let mut policies = vec![policy(
        "isolation",
        json!({
            "podSelector": inside, "policyTypes": ["Ingress", "Egress"],
            "ingress": [{"from": peers}], "egress": [{"to": peers}, {"ports": dns}],
        }),
    )];
    if !copy.downloading_kinds.is_empty() {
        policies.push(policy("downloads", json!({
            "podSelector": {"matchExpressions": [{"key": KIND, "operator": "In", "values": copy.downloading_kinds}]},
            "policyTypes": ["Egress"], "egress": [{"ports": other_ports(&copy.ports)}],
        })));
    }
    policies
}

/// Returns all TCP ports except the `used` ports and the node ports. Addresses cannot tell the original from a package registry,
/// because a load balancer can have any address.
fn other_ports(used: &BTreeSet<u16>) -> Vec<Value> {
    let open: Vec<u16> = (1..=u16::MAX)
        .filter(|port| !used.contains(port) && !NODE_PORTS.contains(port))
        .collect();
    let ranges = open.chunk_by(|port, next| next - port == 1);
    ranges
        .map(|range| json!({"protocol": "TCP", "port": range.first(), "endPort": range.last()}))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn downloads_reach_no_port_of_the_original() {
        let ranges = other_ports(&[443, 7050, 7051].into());
        let ranges: Vec<Value> = ranges
            .iter()
            .map(|range| json!([range["port"], range["endPort"]]))
            .collect();
        assert_eq!(
            json!(ranges),
            json!([[1, 442], [444, 7049], [7052, 29_999], [32_768, 65_535]])
        );
    }

    #[test]
    fn a_service_loses_every_external_address() {
        let mut service = json!({
            "metadata": {"annotations": {"external-dns.alpha.kubernetes.io/hostname": "rpc.example", "team": "a"}},
            "spec": {"type": "LoadBalancer", "loadBalancerIP": "192.0.2.7", "externalIPs": ["192.0.2.8"], "ports": [{"port": 1, "nodePort": 30_001}]},
        });
        unpublish(&mut service);
        assert_eq!(
            service,
            json!({"metadata": {"annotations": {"team": "a"}}, "spec": {"type": "ClusterIP", "ports": [{"port": 1}]}})
        );
    }

    #[test]
    #[cfg(unix)]
    fn the_proxy_leads_only_to_the_copy() {
        for (target, dialed) in [
            ("192.0.2.7:30100", "orderer0.try-ordering 7050\n"),
            ("peer0.org1:7051", "peer0.try-org1 7051\n"),
            ("peer0.prod.svc.cluster.local:7051", "peer0.try 7051\n"),
            ("peer0:7051", "peer0 7051\n"),
            ("peer0.partner.example:443", ""),
            ("192.0.2.9:7051", ""),
        ] {
            let script = format!(
                "printf 'CONNECT {target} HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n' | {{\n{}\n}}",
                PROXY.replace("exec nc", "echo")
            );
            let variables = [
                ("ROUTES", "192.0.2.7:30100 orderer0.ordering:7050"),
                ("ORIGINAL", "prod"),
                ("OWN", "try"),
                ("PREFIX", "try-"),
            ];
            let output = pod_shell::inline(&script).envs(variables).output().unwrap();
            assert_eq!(
                String::from_utf8(output.stdout)
                    .unwrap()
                    .trim_start_matches("HTTP/1.1 200 OK\r\n\r\n"),
                dialed,
                "{target}"
            );
        }
    }
}
