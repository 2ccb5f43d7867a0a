//! The organizations and orderers that can be added to a channel, in the form that its configuration needs.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Call, CallContext, Diagnostics, Host, Request};
use fabric_channel::model::{BftConsenter, Organization, OrganizationRole, RaftConsenter};
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::refuse;
use fabric_service::{Network, extra, kind, port, role};

use crate::first_block::FirstBlockBuilder;
use crate::options::Options;

/// An organization's two channel definitions: as a peer organization and as an ordering organization.
/// Building either definition can fail, because another party's addresses may be unknown.
/// The error is stored, and is returned only when a caller needs that definition.
#[derive(Debug)]
struct OrgParts {
    peers: Result<Organization, Diagnostics>,
    orderers: Result<Organization, Diagnostics>,
}

/// The entries that make an orderer a consenter.
#[derive(Debug, Clone)]
pub struct Consenter {
    /// The MSP ID of the orderer's organization.
    pub organization: String,
    /// The orderer's address as `host:port`.
    pub address: String,
    /// The entry for a Raft channel.
    pub raft: RaftConsenter,
    /// The entry for a BFT channel.
    pub bft: BftConsenter,
}

/// All organizations and orderers, by subject ID.
#[derive(Debug)]
pub struct Roster {
    orgs: BTreeMap<String, OrgParts>,
    consenters: BTreeMap<String, Result<Consenter, Diagnostics>>,
}

impl Roster {
    /// Reads the certificates and addresses of all organizations and orderers.
    pub fn gather(network: &Network, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let options = Options::of(&network.session.options)?;
        let call = Call {
            subject: what.subject.clone(),
            role: what.role.clone(),
            instance: what.instance.clone(),
            options: what.options.clone(),
            images: Vec::new(),
            now_ms: 0,
            renew: Vec::new(),
        };
        let at = CallContext { call: &call, host };
        let blocks = FirstBlockBuilder {
            network,
            options: &options,
            at: &at,
        };
        let orgs = network.of_kind(kind::ORG).map(|org| {
            let parts = OrgParts {
                peers: blocks.organization(org, OrganizationRole::Application),
                orderers: blocks.organization(org, OrganizationRole::Orderer),
            };
            (org.id.clone(), parts)
        });
        let consenters = network.of_kind(kind::ORDERER).map(|orderer| {
            let about = || {
                let org: extra::Org = extra::of(network.parent(orderer)?)?;
                let (host, port) = network.published(orderer, port::ORDERER)?;
                let identity: NodeIdentity = at.fact(&orderer.id, role::MSP)?;
                Ok(Consenter {
                    address: format!("{host}:{port}"),
                    bft: BftConsenter {
                        // The genesis block computes consenter IDs in the same way.
                        // IDs stay unique, because an orderer's ordinal is never reused.
                        id: orderer.ordinal.saturating_add(1),
                        host: host.clone(),
                        port,
                        msp_id: org.msp_id.clone(),
                        identity: identity.certificate,
                        client_tls_cert: identity.tls_certificate.clone(),
                        server_tls_cert: identity.tls_certificate.clone(),
                    },
                    organization: org.msp_id,
                    raft: RaftConsenter {
                        host,
                        port,
                        client_tls_cert: identity.tls_certificate.clone(),
                        server_tls_cert: identity.tls_certificate,
                    },
                })
            };
            (orderer.id.clone(), about())
        });
        Ok(Self {
            orgs: orgs.collect(),
            consenters: consenters.collect(),
        })
    }

    fn parts(&self, org: &str) -> Result<&OrgParts, Diagnostics> {
        self.orgs
            .get(org)
            .ok_or_else(|| refuse("org", "/org", format!("{org} not found")))
    }

    /// Returns an organization's definition as a peer organization.
    pub fn member(&self, org: &str) -> Result<&Organization, Diagnostics> {
        self.parts(org)?.peers.as_ref().map_err(Clone::clone)
    }

    /// Returns an organization's definition as an ordering organization.
    pub fn ordering(&self, org: &str) -> Result<&Organization, Diagnostics> {
        self.parts(org)?.orderers.as_ref().map_err(Clone::clone)
    }

    /// Returns the consenter entries of an orderer.
    pub fn consenter(&self, orderer: &str) -> Result<&Consenter, Diagnostics> {
        match self.consenters.get(orderer) {
            Some(Ok(consenter)) => Ok(consenter),
            Some(Err(fault)) => Err(fault.clone()),
            None => Err(refuse("orderer", "", format!("{orderer} not found"))),
        }
    }
}
