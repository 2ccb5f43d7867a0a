//! Creates a set of identical nodes and their Services for a stack plugin, so that the plugin's author needs no templates for them.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::quorum::Rule;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    Diagnostics, Endpoint, Fragment, Host, Place, Rendered, Stack, Subject, error,
};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::bundle::Bundle;
use crate::operations::Requests;
use crate::{TemplatePlugin, diagnostics};

/// The subject that represents the whole chain uses this string as both its ID and its kind.
pub const CHAIN: &str = "chain";
/// The name of the stored value (a fact) that lists the IDs of the chain's initial nodes.
pub const VALIDATORS: &str = "validators";

/// The annotation that names the default container for `kubectl logs` and `kubectl exec`.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// The fields of `plugin.yaml` that only a stack has. The host has applied the defaults.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Settings {
    min_nodes: usize,
    max_nodes: Option<usize>,
    /// The subject kinds for which `templates/` is rendered.
    pub rendered_kinds: Vec<String>,
    pub quorum: Option<Rule>,
    /// The longest time between two blocks of a healthy chain, in seconds. It may be a template.
    pub block_timeout: Option<Json>,
    pub requests: Requests,
}

/// Returns the JSON data (facts) that the stack plugin has published about a subject, such as a node.
pub fn facts(host: &dyn Host, subject: &str) -> Json {
    let (_, text) = host.facts(subject, "stack").pop().unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_default()
}

/// Returns the IDs of the chain's initial nodes, or `None` if the IDs are not stored yet.
pub fn validators(host: &dyn Host) -> Option<Vec<String>> {
    Vec::deserialize(facts(host, CHAIN).get(VALIDATORS)?).ok()
}

pub fn is_for_clients(port: &Port) -> bool {
    port.reach == "clients"
}

/// Returns the name of the Service that balances clients over the ready nodes.
pub fn client_service(chain: &str) -> String {
    format!("{chain}-rpc")
}

impl Stack for TemplatePlugin {
    fn expand(
        spec: ExpandSpec,
        born: Vec<Subject>,
        mut next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        let Bundle {
            descriptor, stack, ..
        } = Bundle::load().map_err(diagnostics)?;
        let settings = stack.ok_or_else(|| diagnostics("the plugin is not a stack".to_owned()))?;
        settings.check_count(spec.nodes.len())?;
        let born: BTreeMap<&str, &Subject> = born.iter().map(|old| (&*old.id, old)).collect();
        let mut subject = |kind: &str, id: String, name: &str| {
            let (ordinal, born_ms) = if let Some(old) = born.get(id.as_str()) {
                (old.ordinal, old.born_ms)
            } else {
                let free = next.entry(kind.to_owned()).or_default();
                (std::mem::replace(free, free.saturating_add(1)), now_ms)
            };
            Subject {
                id,
                kind: kind.to_owned(),
                name: name.to_owned(),
                parent: None,
                ordinal,
                born_ms,
                foreign: false,
                cluster: String::new(),
                namespace: spec.namespace.clone(),
                workload: None,
                endpoints: Vec::new(),
                folder: spec.chain.clone(),
                extra: "{}".to_owned(),
            }
        };
        let mut subjects = vec![subject(CHAIN, CHAIN.to_owned(), &spec.chain)];
        for (index, node) in spec.nodes.iter().enumerate() {
            let name = node.name.clone().unwrap_or_else(|| format!("node{index}"));
            let (workload, pointer) = (format!("{}-{name}", spec.chain), format!("/nodes/{index}"));
            if workload == client_service(&spec.chain) {
                let message = format!("the name `{name}` is reserved for the clients' Service");
                return Err(vec![error("name", &pointer, message)]);
            }
            let ports = descriptor.ports.iter().filter(|port| port.reach != "pod");
            let endpoints = ports.map(|port| Endpoint {
                port: port.name.clone(),
                service: workload.clone(),
                number: port.number,
                outside: None,
            });
            subjects.push(Subject {
                parent: Some(CHAIN.to_owned()),
                endpoints: endpoints.collect(),
                workload: Some(format!("statefulset/{workload}")),
                folder: format!("{}/{name}", spec.chain),
                // Set `from` to the node's location in the spec. The host then applies the node's own image, resources and placement.
                extra: json!({"from": pointer}).to_string(),
                ..subject("node", format!("node/{name}"), &name)
            });
        }
        Ok(subjects)
    }
}

impl Settings {
    fn check_count(&self, count: usize) -> Result<(), Diagnostics> {
        let (bound, limit) = match self.max_nodes {
            Some(max) if count > max => ("at most", max),
            _ if count < self.min_nodes => ("at least", self.min_nodes),
            _ => return Ok(()),
        };
        let noun = if limit == 1 { "node" } else { "nodes" };
        let message = format!("this stack runs {bound} {limit} {noun}, but the chain has {count}");
        let hint = format!("use --nodes {limit}");
        Err(vec![error("nodes", "/nodes", message).hint(hint)])
    }
}

/// Adds a Service to the rendered output. A node gets its own Service and its container ports. The chain gets the Service that clients
/// connect to, and the `NetworkPolicy`. The host adds the selectors.
pub fn add_services(plugin: &TemplatePlugin, subject: &str, rendered: &mut Rendered) {
    let (descriptor, chain) = (&plugin.bundle.descriptor, plugin.variables.chain());
    let Some((subject, _)) = plugin.variables.get(subject) else {
        return;
    };
    let is_node = subject.workload.is_some();
    if let Some(policy) = plugin.policy.as_ref().filter(|_| !is_node) {
        rendered.fragments.push(policy.render(&descriptor.ports));
    }
    let is_served = |port: &&Port| is_for_clients(port) || (is_node && port.reach != "pod");
    let served: Vec<&Port> = descriptor.ports.iter().filter(is_served).collect();
    let ports = served.iter().map(|port| {
        let fields = json!({"name": port.name, "port": port.number, "targetPort": port.name});
        with_protocol(fields, port)
    });
    let ports: Vec<Json> = ports.collect();
    let (metadata, spec) = match served.first() {
        None => return,
        // Publish the node's address even if the pod is not ready, because other nodes must connect before it is ready.
        Some(_) if is_node => (
            json!({"name": format!("{chain}-{}", subject.name)}),
            json!({"ports": ports, "publishNotReadyAddresses": true}),
        ),
        // With this annotation, the host applies --expose-type.
        Some(first) => (
            json!({"name": client_service(chain), "annotations": {"chain.dev/expose": first.name}}),
            json!({"ports": ports}),
        ),
    };
    if is_node {
        let missing = missing_ports(&served, rendered);
        let container = json!({"name": descriptor.container, "ports": missing});
        let metadata = json!({"annotations": {DEFAULT_CONTAINER: descriptor.container}});
        rendered.fragments.push(Fragment {
            place: Place::Pod,
            body: json!({"metadata": metadata, "spec": {"containers": [container]}}).to_string(),
        });
    }
    let service =
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec});
    rendered.fragments.push(Fragment {
        place: Place::Object(None),
        body: service.to_string(),
    });
}

/// Returns the entries of `ports` that are not yet declared by any container in the rendered pod.
fn missing_ports(ports: &[&Port], rendered: &Rendered) -> Vec<Json> {
    fn items<'a>(value: &'a Json, pointer: &str) -> &'a [Json] {
        let list = value.pointer(pointer).and_then(Json::as_array);
        list.map_or(&[], Vec::as_slice)
    }
    let pods = rendered.fragments.iter();
    let pods: Vec<Json> = pods
        .filter(|fragment| matches!(fragment.place, Place::Pod))
        .filter_map(|fragment| serde_json::from_str(&fragment.body).ok())
        .collect();
    let listed: Vec<&str> = pods
        .iter()
        .flat_map(|pod| ["/spec/containers", "/spec/initContainers"].map(|list| items(pod, list)))
        .flatten()
        .flat_map(|container| items(container, "/ports"))
        .filter_map(|port| port.get("name")?.as_str())
        .collect();
    let missing = ports.iter().filter(|port| !listed.contains(&&*port.name));
    missing
        .map(|port| {
            with_protocol(
                json!({"name": port.name, "containerPort": port.number}),
                port,
            )
        })
        .collect()
}

fn with_protocol(mut fields: Json, port: &Port) -> Json {
    if let Some(fields) = fields.as_object_mut().filter(|_| !port.protocol.is_empty()) {
        fields.insert("protocol".to_owned(), json!(port.protocol));
    }
    fields
}
