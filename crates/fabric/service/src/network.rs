//! Lookups in a chain's topology, which is the list of its subjects (organizations, nodes, channels and so on). Finds a subject, its
//! parent, its children and its network addresses.

use std::collections::HashMap;

use chain_plugin_sdk::clone::Original;
use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Diagnostics, Subject, Topology};
use serde::Deserialize;
use serde_json::Value;

use crate::fault::{refuse, refuse_with};
use crate::{CHAIN, Release, kind};

/// The chain-wide settings that the host passes to a plugin when it opens a session.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SessionInput {
    /// The plugin that implements each role, with its ports.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    pub options: Value,
    /// The user's settings for exposing the chain outside the cluster.
    pub expose: Value,
}

/// An index of a chain's subjects (organizations, nodes, channels and so on) by ID. It also holds the Fabric release and the chain-wide
/// options.
#[derive(Debug)]
pub struct Network {
    /// The complete topology.
    pub topology: Topology,
    /// The stack's options and the ports of its plugins.
    pub session: SessionInput,
    /// The Fabric release of the chain.
    pub release: Release,
    /// The places of the original, if the chain is a copy.
    original: Option<Original>,
    places: HashMap<String, usize>,
}

impl Network {
    /// Indexes a topology. Fails if its release is unknown.
    pub fn new(mut topology: Topology) -> Result<Self, Diagnostics> {
        // The channels and certificates of a copy name the original's addresses. A proxy in each pod leads them to the copy's nodes.
        let original = Original::of(&topology);
        for subject in &mut topology.subjects {
            if let Some(addresses) = original
                .as_ref()
                .and_then(|original| original.addresses.get(&subject.id))
            {
                for endpoint in &mut subject.endpoints {
                    endpoint.outside = addresses.get(&endpoint.port).cloned();
                }
            }
        }
        let release = Release::of(&topology.release).ok_or_else(|| {
            let known = Release::ALL.map(Release::name).join(", ");
            let message = format!("release {} is not one of {known}", topology.release);
            refuse("release", "/release", message)
        })?;
        let places = topology.subjects.iter().enumerate();
        Ok(Self {
            session: serde_json::from_str(&topology.extra).unwrap_or_default(),
            release,
            original,
            places: places
                .map(|(place, subject)| (subject.id.clone(), place))
                .collect(),
            topology,
        })
    }

    /// Returns the subject with the given ID.
    pub fn subject(&self, id: &str) -> Result<&Subject, Diagnostics> {
        self.places
            .get(id)
            .and_then(|place| self.topology.subjects.get(*place))
            .ok_or_else(|| refuse("subject", "", format!("subject {id} not found")))
    }

    /// Returns the root subject, which represents the whole chain.
    pub fn chain(&self) -> Result<&Subject, Diagnostics> {
        self.subject(CHAIN)
    }

    /// Returns all subjects of one kind, such as all peers, sorted by their ordinal number. The result includes subjects that other parties
    /// of the network own.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        self.topology
            .subjects
            .iter()
            .filter(move |subject| subject.kind == kind)
    }

    /// Returns the children of a subject that have the given kind, such as the peers of an organization.
    pub fn children<'a>(
        &'a self,
        parent: &'a str,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a Subject> {
        self.of_kind(kind)
            .filter(move |subject| subject.parent.as_deref() == Some(parent))
    }

    /// Returns the parent of a subject, which is usually its organization.
    pub fn parent(&self, of: &Subject) -> Result<&Subject, Diagnostics> {
        let parent = of
            .parent
            .as_deref()
            .ok_or_else(|| refuse("subject", "", format!("{} has no parent", of.id)))?;
        self.subject(parent)
    }

    /// Returns the organization that a subject, such as a peer, belongs to. For an organization, returns that organization itself.
    pub fn org<'a>(&'a self, of: &'a Subject) -> Result<&'a Subject, Diagnostics> {
        let mut at = of;
        // Walk up through the parents, but stop after 8 steps in case the parents form a cycle. A valid topology has fewer levels.
        for _ in 0..8 {
            if at.kind == kind::ORG {
                return Ok(at);
            }
            at = self.parent(at)?;
        }
        let message = format!("{} does not belong to an organization", of.id);
        Err(refuse("subject", "", message))
    }

    /// If the subject is a replica of a chaincode server, returns the ID of that server. A replica shares the server's Service, package
    /// and TLS certificate.
    pub fn replica_of(subject: &Subject) -> Option<&str> {
        let parent = subject.parent.as_deref()?;
        (parent.split_once('/')?.0 == kind::SERVER).then_some(parent)
    }

    /// Returns the plugin that implements a role.
    pub fn service(&self, role: &str) -> Option<&ServiceSpec> {
        self.session
            .services
            .iter()
            .find(|service| service.role == role)
    }

    /// Returns the ports of the plugin that implements a role.
    pub fn ports(&self, role: &str) -> &[Port] {
        self.service(role).map_or(&[], |service| &service.ports)
    }

    /// Returns whether `clone` has made the chain.
    pub fn is_copy(&self) -> bool {
        self.original.is_some()
    }

    /// Returns the namespace by which certificates, channels and the spec know a subject. For a copy, that is the original's namespace.
    pub fn known_namespace<'a>(&'a self, of: &'a Subject) -> &'a String {
        let original = self
            .original
            .as_ref()
            .and_then(|original| original.namespaces.get(&of.namespace));
        original.unwrap_or(&of.namespace)
    }

    /// Like [`address`](Self::address), for programs other than the nodes. They have no proxy, so they need a copy's own namespace.
    pub fn direct_address(&self, to: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        let (host, number) = self.address(to, port)?;
        match host
            .split_once('.')
            .filter(|_| self.is_copy() && !to.foreign)
        {
            Some((service, _)) => Ok((format!("{service}.{}", to.namespace), number)),
            None => Ok((host, number)),
        }
    }

    /// Returns the external host and port for a subject's named port, if it has an external address.
    pub fn outside(to: &Subject, port: &str) -> Option<(String, u16)> {
        let endpoint = to.endpoints.iter().find(|endpoint| endpoint.port == port)?;
        let (host, port) = endpoint.outside.as_deref()?.rsplit_once(':')?;
        Some((host.to_owned(), port.parse().ok()?))
    }

    /// Returns the host and port that a node advertises to all members of a channel, in any cluster. The result is used for orderer
    /// endpoints, consenters, anchor peers and gossip endpoints.
    ///
    /// The result is the node's external address, if it has one. Otherwise it is the in-cluster address from [`address`](Self::address).
    pub fn published(&self, to: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        Self::outside(to, port).map_or_else(|| self.address(to, port), Ok)
    }

    /// Returns the host and port at which pods in this cluster reach a named port of a subject.
    ///
    /// The host is `<service>.<namespace>`, which is also the name in the subject's certificate. For a subject of another party or
    /// cluster, returns the external address.
    pub fn address(&self, to: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        let endpoint = to
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == port)
            .ok_or_else(|| refuse("endpoint", "", format!("{} has no endpoint {port}", to.id)))?;
        let home = self.chain()?;
        if !to.foreign && to.cluster == home.cluster {
            return Ok((
                format!("{}.{}", endpoint.service, self.known_namespace(to)),
                endpoint.number,
            ));
        }
        Self::outside(to, port).ok_or_else(|| {
            let message = format!(
                "{} is in another cluster or belongs to another party, and has no external address for port {port}",
                to.id
            );
            refuse_with(
                "endpoint",
                "",
                message,
                "the party that owns it must set an external address and export the chain again",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{ROLES, Size, topology};
    use crate::port;

    #[test]
    fn a_node_is_known_by_its_external_address_and_reached_by_its_service() {
        let mut all = topology(Release::V2_5, Size::default(), &ROLES);
        for subject in &mut all.subjects {
            if subject.id == "orderer/orderer0.orderer" {
                subject.endpoints[0].outside = Some("[fd00::7]:30100".to_owned());
            }
        }
        let network = Network::new(all).unwrap();
        let known = |id: &str| {
            let node = network.subject(id).unwrap();
            let (host, number) = network.published(node, port::ORDERER).unwrap();
            (
                format!("{host}:{number}"),
                network.address(node, port::ORDERER).unwrap().0,
            )
        };
        let pair = |known: &str, inside: &str| (known.to_owned(), inside.to_owned());
        assert_eq!(
            known("orderer/orderer0.orderer"),
            pair("[fd00::7]:30100", "orderer0.orderer")
        );
        assert_eq!(
            known("orderer/orderer1.orderer"),
            pair("orderer1.orderer:7050", "orderer1.orderer")
        );
    }
}
