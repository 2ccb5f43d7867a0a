//! The topology with lookups that plugins need: parents and children of a subject, and the addresses of nodes.

use std::collections::HashMap;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Diagnostics, Subject, Topology};
use serde::Deserialize;
use serde_json::Value;

use crate::fault::{refuse, refuse_with};
use crate::{CHAIN, Release, kind};

/// The part of a session's input that is not about a subject.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SessionInput {
    /// Filled roles with the ports of their plugins.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    pub options: Value,
    /// How the user wants the chain to be reached.
    pub expose: Value,
}

/// A topology with an index by id, its release and the session's options.
#[derive(Debug)]
pub struct Network {
    /// All of it.
    pub topology: Topology,
    /// The stack's options and the ports of its plugins.
    pub session: SessionInput,
    /// The release.
    pub release: Release,
    places: HashMap<String, usize>,
}

impl Network {
    /// Reads the topology.
    pub fn new(topology: Topology) -> Result<Self, Diagnostics> {
        let release = Release::of(&topology.release).ok_or_else(|| {
            let known = Release::ALL.map(Release::name).join(", ");
            let message = format!("release {} is not one of {known}", topology.release);
            refuse("release", "/release", message)
        })?;
        let places = topology.subjects.iter().enumerate();
        Ok(Self {
            session: serde_json::from_str(&topology.extra).unwrap_or_default(),
            release,
            places: places.map(|(place, it)| (it.id.clone(), place)).collect(),
            topology,
        })
    }

    /// A subject by its id.
    pub fn subject(&self, id: &str) -> Result<&Subject, Diagnostics> {
        self.places
            .get(id)
            .and_then(|place| self.topology.subjects.get(*place))
            .ok_or_else(|| refuse("subject", "", format!("subject {id} not found")))
    }

    /// The chain itself.
    pub fn chain(&self) -> Result<&Subject, Diagnostics> {
        self.subject(CHAIN)
    }

    /// Subjects of a kind, in the order of the topology, which is that of their ordinals; foreign ones too.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        self.topology
            .subjects
            .iter()
            .filter(move |subject| subject.kind == kind)
    }

    /// Subjects of a kind with this parent.
    pub fn children<'a>(
        &'a self,
        parent: &'a str,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a Subject> {
        self.of_kind(kind)
            .filter(move |subject| subject.parent.as_deref() == Some(parent))
    }

    /// The organisation (or other parent) of a subject.
    pub fn parent(&self, of: &Subject) -> Result<&Subject, Diagnostics> {
        let parent = of
            .parent
            .as_deref()
            .ok_or_else(|| refuse("subject", "", format!("{} has no parent", of.id)))?;
        self.subject(parent)
    }

    /// The organisation to which a subject belongs: itself, or the nearest above it.
    pub fn org<'a>(&'a self, of: &'a Subject) -> Result<&'a Subject, Diagnostics> {
        let mut at = of;
        // More levels than the stack has, so that a cycle of parents ends too.
        for _ in 0..8 {
            if at.kind == kind::ORG {
                return Ok(at);
            }
            at = self.parent(at)?;
        }
        let message = format!("{} does not belong to an organization", of.id);
        Err(refuse("subject", "", message))
    }

    /// If the subject is the replica of a chaincode server, returns the ID of that server. The two share a Service, a package
    /// and a TLS certificate.
    pub fn replica_of(subject: &Subject) -> Option<&str> {
        let parent = subject.parent.as_deref()?;
        (parent.split_once('/')?.0 == kind::SERVER).then_some(parent)
    }

    /// The plugin that fills a role.
    pub fn service(&self, role: &str) -> Option<&ServiceSpec> {
        self.session.services.iter().find(|it| it.role == role)
    }

    /// Ports of the plugin that fills a role.
    pub fn ports(&self, role: &str) -> &[Port] {
        self.service(role).map_or(&[], |service| &service.ports)
    }

    /// Host and port at which a named port of a subject is reached from outside of its cluster, where that is said.
    pub fn outside(to: &Subject, port: &str) -> Option<(String, u16)> {
        let endpoint = to.endpoints.iter().find(|endpoint| endpoint.port == port)?;
        let (host, port) = endpoint.outside.as_deref()?.rsplit_once(':')?;
        Some((host.to_owned(), port.parse().ok()?))
    }

    /// Host and port by which all members of a channel know a port of a subject, whatever cluster they are in: the external
    /// address where there is one, else that of [`address`](Self::address). Orderer endpoints, consenters, anchor peers and
    /// what peers say of themselves by gossip are these.
    pub fn published(&self, to: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        Self::outside(to, port).map_or_else(|| self.address(to, port), Ok)
    }

    /// Host and port at which a named port of a subject is reached from anywhere in its cluster: Service and namespace,
    /// which is also the name in its certificate. For a subject of another party or cluster it is the external address.
    pub fn address(&self, to: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        let endpoint = to
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == port)
            .ok_or_else(|| refuse("endpoint", "", format!("{} has no endpoint {port}", to.id)))?;
        let home = self.chain()?;
        if !to.foreign && to.cluster == home.cluster {
            return Ok((
                format!("{}.{}", endpoint.service, to.namespace),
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
