//! The organisations and orderers that can be added to a channel, as its configuration describes them.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Call, CallContext, Diagnostics, Host, Request};
use fabric_channel::model::{BftConsenter, Organization, OrganizationRole, RaftConsenter};
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::refuse;
use fabric_service::{Network, extra, kind, port, role};

use crate::first_block::FirstBlockBuilder;
use crate::options::Options;

/// An organisation as a member and as one with orderers. Either can be an error, since addresses of another party may
/// be unknown; it is returned only when that part is used.
#[derive(Debug)]
struct OrgParts {
    peers: Result<Organization, Diagnostics>,
    orderers: Result<Organization, Diagnostics>,
}

/// An orderer as a consenter.
#[derive(Debug, Clone)]
pub struct Consenter {
    /// MSP id of its organisation.
    pub organization: String,
    /// `host:port`.
    pub address: String,
    /// Its entry in a Raft channel.
    pub raft: RaftConsenter,
    /// Its entry in a BFT channel.
    pub bft: BftConsenter,
}

/// All organisations and orderers, by id.
#[derive(Debug)]
pub struct Roster {
    orgs: BTreeMap<String, OrgParts>,
    consenters: BTreeMap<String, Result<Consenter, Diagnostics>>,
}

impl Roster {
    /// Reads certificates and addresses of all of them, once.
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
                        // As in block 0: ordinals are used once.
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

    /// An organisation as one with peers.
    pub fn member(&self, org: &str) -> Result<&Organization, Diagnostics> {
        self.parts(org)?.peers.as_ref().map_err(Clone::clone)
    }

    /// An organisation as one that orders.
    pub fn ordering(&self, org: &str) -> Result<&Organization, Diagnostics> {
        self.parts(org)?.orderers.as_ref().map_err(Clone::clone)
    }

    /// An orderer as a consenter.
    pub fn consenter(&self, orderer: &str) -> Result<&Consenter, Diagnostics> {
        match self.consenters.get(orderer) {
            Some(Ok(consenter)) => Ok(consenter),
            Some(Err(fault)) => Err(fault.clone()),
            None => Err(refuse("orderer", "", format!("{orderer} not found"))),
        }
    }
}
