//! Expands the user's spec into subjects: the chain, its nodes, and the explorer and monitor pods.
//!
//! Existing subjects keep their ID, ordinal and creation time. Any node may be removed, because the genesis block and Raft's list of
//! founders do not change.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::spec::{ExpandSpec, ServiceSpec};
use chain_plugin_sdk::{Diagnostics, Endpoint, Subject, error};
use plugin_pods::{PlannedNode, places};
use quorum_service::fault::refuse_with;
use quorum_service::{CHAIN, EXPLORER, MONITOR, api_keys};
use serde_json::{Value, json};

use crate::exposure::{Exposure, ServiceType};
use crate::options::{self, Options};
use crate::{names, rpc_nodes};

/// The auxiliary components that run in their own pod: the explorer and the monitor. Each string serves as the component's kind, its name,
/// and the role of the plugin that renders its pod.
pub const AUXILIARY_KINDS: [&str; 2] = [EXPLORER, MONITOR];

/// The client of a chain that publishes JSON-RPC, if the user names none.
const DEFAULT_CLIENT: &str = "app";

struct NewSubjects<'a> {
    /// The parent directory of all chains of the stack.
    root: &'a str,
    spec: &'a ExpandSpec,
    existing: &'a [Subject],
    next: &'a BTreeMap<String, u32>,
    now_ms: u64,
    exposure: Exposure,
    options: Options,
}

/// Lists everything that the spec defines (the subjects): the chain itself, its nodes, and the explorer and monitor pods. Their files go
/// under the directory `root`, which is named after the stack.
pub fn expand(
    root: &str,
    spec: &ExpandSpec,
    existing: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
) -> Result<Vec<Subject>, Diagnostics> {
    let options = Options::of(&spec.options)?;
    let new_subjects = NewSubjects {
        root,
        spec,
        existing,
        next,
        now_ms,
        exposure: Exposure::of(&spec.expose)?,
        options,
    };
    for (index, entry) in spec.nodes.iter().enumerate() {
        options::check_node(&entry.options, index)?;
    }
    let (with_rpc_nodes, matching) = rpc_nodes::add(spec, &new_subjects.options, existing);
    let places = places(&with_rpc_nodes, &matching, next, now_ms)?;
    check_node_count(spec, &places)?;
    new_subjects
        .exposure
        .check(places.last().map_or(0, |place| place.ordinal))?;
    check_names(spec, &places)?;
    let mut subjects = vec![Subject {
        extra: json!({"disposableKinds": [api_keys::KIND]}).to_string(),
        ..new_subjects.single(CHAIN, CHAIN, &spec.chain, None)
    }];
    let has_rpc_nodes = with_rpc_nodes.nodes.iter().any(rpc_nodes::is_declared);
    for place in &places {
        let serves_applications = !has_rpc_nodes || rpc_nodes::is_declared(place.entry);
        subjects.push(new_subjects.node(place, serves_applications)?);
    }
    for role in AUXILIARY_KINDS {
        let filled = spec.services.iter().find(|service| service.role == role);
        if let Some(service) = filled {
            subjects.push(new_subjects.auxiliary(role, service));
        }
    }
    subjects.extend(new_subjects.clients());
    subjects.extend(
        existing
            .iter()
            .filter(|subject| subject.foreign && subject.kind == "node")
            .cloned(),
    );
    Ok(subjects)
}

impl<'a> NewSubjects<'a> {
    fn find(&self, id: &str) -> Option<&'a Subject> {
        self.existing.iter().find(|subject| subject.id == id)
    }

    fn next(&self, kind: &str) -> u32 {
        self.next.get(kind).copied().unwrap_or(0)
    }

    /// Builds a component (subject) of which each chain has at most one, such as the explorer or the monitor.
    fn single(&self, id: &str, kind: &str, name: &str, workload: Option<String>) -> Subject {
        let old = self.find(id);
        let folder = format!("{}/{}", self.root, self.spec.chain);
        Subject {
            id: id.to_owned(),
            kind: kind.to_owned(),
            name: name.to_owned(),
            parent: (kind != CHAIN).then(|| CHAIN.to_owned()),
            ordinal: old.map_or_else(|| self.next(kind), |subject| subject.ordinal),
            born_ms: old.map_or(self.now_ms, |subject| subject.born_ms),
            foreign: false,
            cluster: String::new(),
            namespace: self.spec.namespace.clone(),
            folder: if workload.is_some() {
                format!("{folder}/{name}")
            } else {
                folder
            },
            workload,
            endpoints: Vec::new(),
            extra: "{}".to_owned(),
        }
    }

    /// Returns the holders of API keys. Their IDs contain the ordinal, so a name that is added again does not get its revoked key back.
    fn clients(&self) -> Vec<Subject> {
        let is_published = self.options.rpc_proxy && self.options.publishes_rpc(&self.exposure);
        let default = Vec::from_iter(is_published.then(|| DEFAULT_CLIENT.to_owned()));
        let names: BTreeSet<&String> = self
            .options
            .rpc_clients
            .as_ref()
            .unwrap_or(&default)
            .iter()
            .collect();
        // The host passes a removed subject without its parent. After a `delete` or the loss of the state, that applies to all subjects.
        // The host has deleted the revoked keys by then.
        let is_active = |subject: &Subject| subject.parent.is_some();
        let is_rebuilt = !self.existing.iter().any(is_active);
        let mut ordinals = self.next(api_keys::KIND)..;
        let client = |name: &String| {
            let id = |ordinal| format!("{}/{name}-{ordinal}", api_keys::KIND);
            let known = self
                .existing
                .iter()
                .filter(|old| old.id == id(old.ordinal) && (is_rebuilt || is_active(old)));
            let ordinal = known
                .map(|old| old.ordinal)
                .max()
                .or_else(|| ordinals.next())
                .unwrap_or_default();
            let subject = self.single(&id(ordinal), api_keys::KIND, name, None);
            Subject {
                ordinal,
                folder: format!("{}/rpc-clients/{name}", subject.folder),
                extra: json!({"private": true}).to_string(),
                ..subject
            }
        };
        names.into_iter().map(client).collect()
    }

    fn auxiliary(&self, role: &str, service: &ServiceSpec) -> Subject {
        let workload = names::workload(&self.spec.chain, role);
        let mut subject = self.single(
            &format!("{role}/{role}"),
            role,
            role,
            Some(format!("statefulset/{workload}")),
        );
        subject.endpoints = service
            .ports
            .iter()
            .filter(|port| port.reach != "pod")
            .map(|port| Endpoint {
                port: port.name.clone(),
                service: workload.clone(),
                number: port.number,
                outside: None,
            })
            .collect();
        subject
    }

    fn node(
        &self,
        place: &PlannedNode<'_>,
        serves_applications: bool,
    ) -> Result<Subject, Diagnostics> {
        let cluster = place.entry.cluster.clone().unwrap_or_default();
        let settings = self.spec.clusters.get(&cluster);
        if !cluster.is_empty() && settings.is_none() {
            let path = format!("/nodes/{}/cluster", place.index);
            let known: Vec<&str> = self.spec.clusters.keys().map(String::as_str).collect();
            let hint = format!("clusters: {}", known.join(", "));
            return Err(refuse_with(
                "cluster",
                &path,
                format!("cluster {cluster} is not defined"),
                hint,
            ));
        }
        let setting = |key: &str| {
            settings
                .and_then(|values| values.get(key))
                .and_then(Value::as_str)
        };
        let host = place.entry.host.as_deref().or_else(|| setting("host"));
        let service = names::workload(&self.spec.chain, &place.name);
        let ports = self
            .spec
            .services
            .iter()
            .filter(|spec| !AUXILIARY_KINDS.contains(&spec.role.as_str()))
            .flat_map(|spec| &spec.ports)
            .filter(|port| port.reach != "pod");
        let endpoints = ports.map(|port| {
            let assigned = self.exposure.node_port(place.ordinal, &port.name);
            let outside = match (self.exposure.kind, assigned) {
                _ if !self.options.publishes(port)
                    || (port.reach == "clients" && !serves_applications) =>
                {
                    None
                }
                (ServiceType::NodePort, assigned) => assigned,
                _ => Some(port.number),
            };
            Endpoint {
                port: port.name.clone(),
                service: service.clone(),
                number: port.number,
                outside: host
                    .zip(outside)
                    .map(|(host, number)| host_port(host, number)),
            }
        });
        let mut extra = if place.index < self.spec.nodes.len() {
            json!({"from": format!("/nodes/{}", place.index)})
        } else {
            json!({"from": rpc_nodes::OPTION})
        };
        if let (Some(map), false) = (extra.as_object_mut(), place.entry.options.is_null()) {
            map.insert(
                "options".to_owned(),
                options::unquoted(&place.entry.options),
            );
        }
        Ok(Subject {
            id: format!("node/{}", place.name),
            kind: "node".to_owned(),
            name: place.name.clone(),
            parent: Some(CHAIN.to_owned()),
            ordinal: place.ordinal,
            born_ms: place.born_ms,
            foreign: false,
            namespace: setting("namespace")
                .unwrap_or(&self.spec.namespace)
                .to_owned(),
            cluster,
            workload: Some(format!("statefulset/{service}")),
            endpoints: endpoints.collect(),
            folder: format!("{}/{}/{}", self.root, self.spec.chain, place.name),
            extra: extra.to_string(),
        })
    }
}

/// Formats `host:port`, with brackets around an IPv6 address.
fn host_port(host: &str, number: u16) -> String {
    if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{number}")
    } else {
        format!("{host}:{number}")
    }
}

/// Fails if the chain has too many nodes for the client's node list. That list must fit into one `ConfigMap` entry.
fn check_node_count(spec: &ExpandSpec, places: &[PlannedNode<'_>]) -> Result<(), Diagnostics> {
    /// Maximum size of a `ConfigMap`.
    const MAX_BYTES: usize = 1 << 20;
    /// Size of the shortest entry of the list, without its host name.
    const ENTRY_BYTES: usize = 160;
    let mut bytes = 0;
    let fitting = places.iter().take_while(|place| {
        let service = names::workload(&spec.chain, &place.name).len();
        let host = place.entry.host.as_ref().map_or(service, String::len);
        bytes += ENTRY_BYTES + service.min(host);
        bytes <= MAX_BYTES
    });
    let (max, count) = (fitting.count(), places.len());
    if max == count {
        return Ok(());
    }
    let message = format!(
        "too many nodes: {count}; the node list must fit into a ConfigMap (1 MiB), which holds at most {max}"
    );
    Err(vec![error("limit", "/nodes", message)])
}

/// Refuses names that Kubernetes does not accept, and names that would give two objects the same name.
fn check_names(spec: &ExpandSpec, places: &[PlannedNode<'_>]) -> Result<(), Diagnostics> {
    let mut faults = Vec::new();
    let mut taken: BTreeSet<String> = AUXILIARY_KINDS
        .iter()
        .map(|role| (*role).to_owned())
        .collect();
    for place in places {
        let workload = names::workload(&spec.chain, &place.name);
        let why = names::node_name_error(&place.name, &workload).or_else(|| {
            [place.name.clone(), names::outside(&place.name)]
                .into_iter()
                .find(|name| !taken.insert(name.clone()))
                .map(|name| {
                    format!(
                        "node name {} conflicts with another object named {name}",
                        place.name
                    )
                })
        });
        faults.extend(why.map(|why| error("name", &place.name_pointer(), why)));
    }
    if faults.is_empty() {
        Ok(())
    } else {
        Err(faults)
    }
}
