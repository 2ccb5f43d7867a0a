//! Creates subjects with their ordinals, creation times and endpoints.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::spec::{ExpandSpec, ServiceSpec};
use chain_plugin_sdk::{Endpoint, Subject};
use fabric_service::{CHAIN, kind, port, role};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::exposure::Outside;

/// Creates subjects. Existing subjects keep their ordinal and creation time.
#[derive(Debug)]
pub struct NewSubjects<'a> {
    /// The user's spec.
    pub spec: &'a ExpandSpec,
    existing: BTreeMap<&'a str, &'a Subject>,
    next: BTreeMap<String, u32>,
    now_ms: u64,
}

impl<'a> NewSubjects<'a> {
    /// Creates the builder. `next` holds the next free ordinal of each kind.
    pub fn new(
        spec: &'a ExpandSpec,
        existing: &'a [Subject],
        next: &BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Self {
        Self {
            spec,
            existing: existing
                .iter()
                .map(|subject| (subject.id.as_str(), subject))
                .collect(),
            next: next.clone(),
            now_ms,
        }
    }

    /// Returns whether the subject with this ID is new. Only new subjects are validated, because existing subjects must keep the values
    /// that an earlier release accepted.
    pub fn is_new(&self, id: &str) -> bool {
        !self.existing.contains_key(id)
    }

    /// Returns the stack-specific data (`extra`) that is stored for an existing subject.
    /// Returns default values if the subject has no stored data.
    pub fn recorded<T: DeserializeOwned>(&self, id: &str) -> Option<T> {
        serde_json::from_str(&self.existing.get(id)?.extra).ok()
    }

    /// Creates a subject without a pod.
    pub fn subject(
        &mut self,
        kind: &str,
        name: &str,
        parent: Option<&str>,
        namespace: &str,
    ) -> Subject {
        let id = if kind == CHAIN {
            CHAIN.to_owned()
        } else {
            format!("{kind}/{name}")
        };
        let chain = &self.spec.chain;
        let of_org = parent.and_then(|parent_id| {
            parent_id
                .strip_prefix("org/")
                .or_else(|| parent_id.strip_prefix("user/Admin@"))
        });
        let folder = match of_org {
            Some(org) => format!("fabric/{chain}/{org}/{name}"),
            None if kind == CHAIN => format!("fabric/{chain}"),
            None => format!("fabric/{chain}/{name}"),
        };
        let old = self.existing.get(id.as_str());
        let ordinal = old.map_or_else(
            || {
                let next = self.next.entry(kind.to_owned()).or_default();
                let ordinal = *next;
                *next = next.saturating_add(1);
                ordinal
            },
            |subject| subject.ordinal,
        );
        Subject {
            id,
            kind: kind.to_owned(),
            name: name.to_owned(),
            parent: parent.map(ToOwned::to_owned),
            ordinal,
            born_ms: old.map_or(self.now_ms, |subject| subject.born_ms),
            foreign: false,
            cluster: String::new(),
            namespace: namespace.to_owned(),
            workload: None,
            endpoints: Vec::new(),
            folder,
            extra: "{}".to_owned(),
        }
    }

    /// Adds a workload and endpoints to a subject. `service` is the name of its Service, and `outside` is its external address.
    pub fn pod(
        &self,
        mut subject: Subject,
        workload: &str,
        service: &str,
        outside: Option<&Outside>,
    ) -> Subject {
        // Run a chaincode server as a Deployment, because it has no identity and no volume.
        // Its image also often lacks a shell, which the host's volume check would need.
        let controller = if subject.kind == kind::SERVER {
            "deployment"
        } else {
            "statefulset"
        };
        subject.workload = Some(format!("{controller}/{workload}"));
        subject.endpoints = ports(&self.spec.services, &subject.kind)
            .map(|port| Endpoint {
                port: port.name.clone(),
                service: service.to_owned(),
                number: port.number,
                outside: outside.and_then(|external| match external.port {
                    // If the user set an external port, use it for gRPC only. The metrics port then has no external address.
                    Some(number) if port.purpose != "metrics" => {
                        Some(format!("{}:{number}", external.host))
                    }
                    Some(_) => None,
                    None => Some(format!("{}:{}", external.host, port.number)),
                }),
            })
            .collect();
        subject
    }
}

/// Returns the ports that pods of a kind expose to other pods.
pub fn ports<'a>(
    services: &'a [ServiceSpec],
    of_kind: &str,
) -> impl Iterator<Item = &'a Port> + use<'a> {
    // Some plugins run several kinds of pods, such as Kafka and ZooKeeper. Such a plugin starts each port name with the kind of the pod.
    let (role, prefix) = match of_kind {
        kind::ORDERER => (role::ORDERER, None),
        kind::PEER => (role::PEER, None),
        kind::CA => (role::CA, None),
        kind::SERVER => (role::CHAINCODE, Some("chaincode")),
        kind::DOCKER => (role::CHAINCODE, Some("docker")),
        kind::KAFKA => (role::KAFKA, Some("kafka")),
        kind::ZOOKEEPER => (role::KAFKA, Some("zookeeper")),
        _ => ("", None),
    };
    services
        .iter()
        .filter(move |service| service.role == role && !role.is_empty())
        .flat_map(|service| &service.ports)
        .filter(move |port| port.reach != "pod")
        .filter(move |port| prefix.is_none_or(|prefix| port.name.starts_with(prefix)))
        .filter(move |port| port.name != port::PEER_CHAINCODE || peers_are_dialed(services))
}

/// Returns whether chaincode connects to peers. This is the case if a Docker daemon or a builder starts the chaincode, but not if it
/// runs as a server.
pub fn peers_are_dialed(services: &[ServiceSpec]) -> bool {
    let serves = |service: &ServiceSpec| {
        service
            .ports
            .iter()
            .any(|port| port.name == port::CHAINCODE)
    };
    services
        .iter()
        .any(|service| service.role == role::CHAINCODE && !serves(service))
}

/// Sets a subject's `extra`, which all plugins of the stack can read.
pub fn with_extra<T: Serialize>(mut subject: Subject, extra: &T) -> Subject {
    subject.extra = serde_json::to_string(extra).unwrap_or_else(|_| "{}".to_owned());
    subject
}
