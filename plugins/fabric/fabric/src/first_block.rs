//! Builds the genesis blocks of channels from the certificates, addresses and settings of all nodes.
//!
//! Since Fabric 2.5, orderers and peers join a channel with its genesis block. In 1.4, orderers start with the genesis block of a
//! system channel, and a transaction creates each application channel.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::{
    Blob, CallContext, Configured, Diagnostic, Diagnostics, Item, Provisioned, Subject, error,
    warning,
};
use fabric_channel::block::{block_header_hash, decode_config_block};
use fabric_channel::genesis::{NONCE_LEN, Seed, genesis_block};
use fabric_channel::lint;
use fabric_channel::model::{
    AnchorPeer, Application, BatchSize, BftConsenter, Channel, Consensus, Msp, NodeOus, Orderer,
    Organization, OrganizationRole, Policies, RaftConsenter, Release as Line,
};
use fabric_channel::tree::{APPLICATION, CHANNEL, channel_group};
use fabric_channel::update::{channel_creation, unsigned, update_file};
use fabric_identity::pem::split_certificates;
use fabric_proto::Message as _;
use fabric_service::facts::{Brokers, NodeIdentity, Ordering, OrgIdentity, optional};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{CHAIN, Network, Release, extra, facts, item, kind, port, role};
use serde::{Deserialize, Serialize};

use crate::config::bft_batches;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::options::Options;
use crate::{hosts, imported_channel, remarks};

/// The name of the file that holds a Fabric 1.4 channel creation transaction.
pub const CREATION: &str = "channel.tx";
/// The name under which the nonce of a channel's genesis block is stored. With the stored nonce, rebuilding the block gives the same bytes.
pub const NONCE: &str = "nonce";

/// The data that this plugin publishes about a channel's genesis block.
/// For a Fabric 1.4 system channel, the data belongs to the whole chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChannelFacts {
    /// The hash of the genesis block in base64, as a peer prints it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub genesis_hash: String,
}

/// Generates the nonce of a genesis block, unless one is already stored.
pub fn provision(at: &CallContext<'_>) -> Provisioned {
    let keep = match at.kept(NONCE) {
        Some(_) => Vec::new(),
        None => vec![Item {
            name: NONCE.to_owned(),
            bytes: at.entropy::<NONCE_LEN>().to_vec(),
            secret: false,
            media: "application/octet-stream".to_owned(),
        }],
    };
    Provisioned {
        keep,
        facts: "{}".to_owned(),
        notes: Vec::new(),
    }
}

/// Builds genesis blocks from the facts about the network.
pub struct FirstBlockBuilder<'a> {
    /// The topology of the network.
    pub network: &'a Network,
    /// The stack's options.
    pub options: &'a Options,
    /// The current plugin call, which provides facts and stored items.
    pub at: &'a CallContext<'a>,
}

impl FirstBlockBuilder<'_> {
    /// Builds the genesis block of the system channel, if the release has one.
    pub fn of_chain(&self) -> Result<Configured, Diagnostics> {
        if !self.network.release.system_channel() {
            return Ok(nothing_configured());
        }
        let chain = self.network.chain()?;
        let ordering: Vec<&Subject> = self.orgs(|org| org.ordering)?;
        let mut organizations = Vec::new();
        for org in &ordering {
            organizations.push(self.organization(org, OrganizationRole::Orderer)?);
        }
        let mut members = Vec::new();
        for org in self.orgs(|org| org.application)? {
            members.push(self.organization(org, OrganizationRole::Application)?);
        }
        let channel = Channel {
            id: self.options.system_channel.clone(),
            release: channel_release(self.network.release),
            organizations,
            orderer: Some(self.orderer(&ordering)?),
            application: Application::default(),
            capabilities: None,
            policies: Policies::new(),
            consortium: None,
            consortiums: [(self.options.consortium.clone(), members)].into(),
        };
        self.block(chain, &channel, item::GENESIS)
    }

    /// Builds a channel's genesis block or, in Fabric 1.4, its creation transaction.
    pub fn of_channel(&self, subject: &Subject) -> Result<Configured, Diagnostics> {
        if let Some(block) = extra::of::<extra::Channel>(subject)?.block {
            return imported_channel::configure(self.at, self.network, subject, &block);
        }
        let channel = self.channel(subject)?;
        if !self.network.release.system_channel() {
            return self.block(subject, &channel, item::BLOCK);
        }
        let update = channel_creation(&channel).map_err(fault_at("channel", ""))?;
        let file = update_file(&channel.id, &unsigned(&update), None);
        Ok(Configured {
            files: vec![Blob {
                name: CREATION.to_owned(),
                bytes: file.encode_to_vec(),
            }],
            notes: self.of_members(subject, channel)?,
            ..nothing_configured()
        })
    }

    /// Lints the `Application` group of a new Fabric 1.4 channel. The orderers build that group, so there is no block to lint yet.
    fn of_members(
        &self,
        subject: &Subject,
        mut channel: Channel,
    ) -> Result<Vec<Diagnostic>, Diagnostics> {
        let about: extra::Channel = extra::of(subject)?;
        let ordering = about.ordering.iter().map(|id| self.network.subject(id));
        let ordering = ordering.collect::<Result<Vec<_>, _>>()?;
        channel.orderer = Some(self.orderer(&ordering)?);
        let group = channel_group(&channel).map_err(fault_at("channel", ""))?;
        let target = lint::Target::new(channel.release);
        let mut found = lint::lint_config(&channel.id, &group, target);
        found.retain(|finding| {
            finding
                .path
                .starts_with(&format!("/{CHANNEL}/{APPLICATION}"))
        });
        as_diagnostics(&channel.id, &found)
    }

    /// Builds the model of a channel with all its organizations.
    pub fn channel(&self, subject: &Subject) -> Result<Channel, Diagnostics> {
        let about: extra::Channel = extra::of(subject)?;
        let mut organizations = Vec::new();
        let mut ordering = Vec::new();
        for id in &about.ordering {
            let org = self.network.subject(id)?;
            let role = if about.orgs.contains(id) {
                OrganizationRole::Both
            } else {
                OrganizationRole::Orderer
            };
            organizations.push(self.organization(org, role)?);
            ordering.push(org);
        }
        for id in about.orgs.iter().filter(|id| !about.ordering.contains(id)) {
            let org = self.network.subject(id)?;
            organizations.push(self.organization(org, OrganizationRole::Application)?);
        }
        let release = self.network.release;
        let system = release.system_channel();
        let mut policies = about.policies;
        policies.retain(|_, rule| !remarks::needs_later_release(release, rule));
        Ok(Channel {
            id: subject.name.clone(),
            release: channel_release(release),
            organizations,
            orderer: if system {
                None
            } else {
                Some(self.orderer(&ordering)?)
            },
            application: Application {
                policies,
                ..Application::default()
            },
            capabilities: None,
            policies: Policies::new(),
            consortium: system.then(|| self.options.consortium.clone()),
            consortiums: std::collections::BTreeMap::new(),
        })
    }

    fn orgs(&self, wanted: impl Fn(&extra::Org) -> bool) -> Result<Vec<&Subject>, Diagnostics> {
        let mut found = Vec::new();
        for org in self.network.of_kind(kind::ORG).filter(|org| !org.foreign) {
            if wanted(&extra::of(org)?) {
                found.push(org);
            }
        }
        Ok(found)
    }

    /// Builds an organization's channel definition, named after its MSP ID.
    pub fn organization(
        &self,
        org: &Subject,
        role: OrganizationRole,
    ) -> Result<Organization, Diagnostics> {
        let identity: OrgIdentity = self.at.fact(&org.id, role::MSP)?;
        let mut endpoints = Vec::new();
        if role.has_orderer() {
            for orderer in self.network.children(&org.id, kind::ORDERER) {
                let (host, port) = self.known_address(orderer, port::ORDERER)?;
                endpoints.push(format!("{host}:{port}"));
            }
        }
        // In Fabric 1.4, the orderers create block 0, and a later transaction sets the anchor peers.
        let mut anchor_peers = Vec::new();
        if role.has_application() && !self.network.release.system_channel() {
            anchor_peers = self.anchors(org)?;
        }
        Ok(Organization {
            name: identity.msp_id.clone(),
            msp: self.msp(org, &identity)?,
            msp_id: identity.msp_id,
            role,
            endpoints,
            anchor_peers,
            policies: Policies::new(),
        })
    }

    /// Returns the anchor peers of an organization.
    pub fn anchors(&self, org: &Subject) -> Result<Vec<AnchorPeer>, Diagnostics> {
        let mut anchors = Vec::new();
        for peer in self.network.children(&org.id, kind::PEER) {
            if extra::of::<extra::Node>(peer)?.anchor {
                let (host, port) = self.known_address(peer, port::PEER)?;
                anchors.push(AnchorPeer { host, port });
            }
        }
        Ok(anchors)
    }

    /// Returns the host and port that channels list for a node. Fails if the node's certificate does not cover that host.
    fn known_address(&self, node: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
        let (host, number) = self.network.published(node, port)?;
        let identity: Option<NodeIdentity> = optional(self.at, &node.id, role::MSP)?;
        if let Some(identity) = identity {
            let org: OrgIdentity = self.at.fact(&self.network.org(node)?.id, role::MSP)?;
            if org.is_signed_externally(item::CERT) {
                hosts::check_signed(&node.name, &identity.certificate, None)?;
            }
            if org.is_signed_externally(item::TLS_CERT) {
                hosts::check_signed(&node.name, &identity.tls_certificate, Some(&host))?;
            }
            hosts::check_certificate_host(self.network, node, &host, &identity.tls_certificate)?;
        }
        Ok((host, number))
    }

    fn msp(&self, org: &Subject, identity: &OrgIdentity) -> Result<Msp, Diagnostics> {
        let mut admins = identity.administrators.clone();
        if !identity.node_ous && admins.is_empty() {
            for user in extra::administrators(self.network, &org.id)? {
                let facts: NodeIdentity = self.at.fact(user, role::MSP)?;
                hosts::check_signed(user, &facts.certificate, None)?;
                admins.push(facts.certificate);
            }
        }
        let revoked: RevokedIdentities = remembered(self.at.host, &org.id);
        let mut tls_authorities =
            split_certificates(&identity.tls_ca_certificate).map(str::to_owned);
        let has_one_ca = identity.trusted_cas.is_empty();
        let tls_root = Vec::from_iter(tls_authorities.next());
        Ok(Msp {
            root_certs: if has_one_ca {
                vec![identity.ca_certificate.clone()]
            } else {
                identity.trusted_cas.clone()
            },
            intermediate_certs: identity.intermediates.clone(),
            tls_root_certs: identity
                .changing_tls_cas()
                .map_or(tls_root, <[String]>::to_vec),
            tls_intermediate_certs: tls_authorities.collect(),
            revocation_list: Some(revoked.list)
                .filter(|list| !list.is_empty())
                .into_iter()
                .chain(identity.revocation_lists.clone())
                .collect(),
            admins,
            node_ous: identity
                .node_ous
                .then(|| NodeOus::usual(has_one_ca.then(|| identity.issuing_ca()))),
            ..Msp::default()
        })
    }

    fn orderer(&self, ordering: &[&Subject]) -> Result<Orderer, Diagnostics> {
        let said: Ordering = self.at.fact(CHAIN, role::ORDERER)?;
        let mut addresses = Vec::new();
        let mut nodes = Vec::new();
        for org in ordering {
            for node in self.network.children(&org.id, kind::ORDERER) {
                let (host, port) = self.known_address(node, port::ORDERER)?;
                addresses.push(format!("{host}:{port}"));
                let identity: NodeIdentity = self.at.fact(&node.id, role::MSP)?;
                nodes.push((*org, node, host, port, identity));
            }
        }
        let settings = serde_json::to_value(&said.settings).unwrap_or_default();
        let consensus = match said.kind.as_str() {
            "etcdraft" => Consensus::Etcdraft {
                consenters: nodes
                    .into_iter()
                    .map(|(_, _, host, port, identity)| RaftConsenter {
                        host,
                        port,
                        client_tls_cert: identity.tls_certificate.clone(),
                        server_tls_cert: identity.tls_certificate,
                    })
                    .collect(),
                options: serde_json::from_value(settings).map_err(fault_at("orderer", ""))?,
            },
            "BFT" => Consensus::Bft {
                consenters: nodes
                    .into_iter()
                    .map(|(org, node, host, port, identity)| {
                        let about: extra::Org = extra::of(org)?;
                        Ok(BftConsenter {
                            id: node.ordinal.saturating_add(1),
                            host,
                            port,
                            msp_id: about.msp_id,
                            identity: identity.certificate,
                            client_tls_cert: identity.tls_certificate.clone(),
                            server_tls_cert: identity.tls_certificate,
                        })
                    })
                    .collect::<Result<_, Diagnostics>>()?,
                options: Box::new(bft_batches::options(settings, self.options)?),
            },
            "solo" => Consensus::Solo,
            "kafka" => {
                let brokers: Option<Brokers> = optional(self.at, CHAIN, role::KAFKA)?;
                let brokers = brokers.ok_or_else(|| {
                    let message = "Kafka orderers need brokers, but no plugin provides them";
                    refuse_with(
                        "kafka",
                        "/services/kafka",
                        message,
                        "add `--kafka kafka_zookeeper`",
                    )
                })?;
                Consensus::Kafka {
                    brokers: brokers.brokers,
                }
            }
            other => {
                let message = format!("unknown orderer type {other}");
                return Err(refuse("orderer", "/services/orderer", message));
            }
        };
        let mut orderer = Orderer::new(consensus);
        orderer
            .batch_timeout
            .clone_from(&self.options.batch_timeout);
        orderer.batch_size = BatchSize {
            max_message_count: self.options.max_message_count,
            absolute_max_bytes: self.options.absolute_max_bytes,
            preferred_max_bytes: self.options.preferred_max_bytes,
        };
        if self.network.release == Release::V1_4 {
            orderer.addresses = addresses;
        }
        Ok(orderer)
    }

    fn block(
        &self,
        subject: &Subject,
        channel: &Channel,
        name: &str,
    ) -> Result<Configured, Diagnostics> {
        let block =
            genesis_block(channel, &self.seed(subject)?).map_err(fault_at("channel", ""))?;
        let bytes = block.encode_to_vec();
        let notes = self.check_block(subject, channel, &bytes)?;
        let hash = block.header.as_ref().map(block_header_hash);
        let facts = ChannelFacts {
            genesis_hash: hash.map(|digest| BASE64.encode(digest)).unwrap_or_default(),
        };
        Ok(Configured {
            files: vec![Blob {
                name: name.to_owned(),
                bytes,
            }],
            facts: facts::text(&facts),
            fingerprint: Some(facts.genesis_hash),
            notes,
        })
    }

    fn seed(&self, subject: &Subject) -> Result<Seed, Diagnostics> {
        let nonce = self.at.kept(NONCE).unwrap_or_default();
        let nonce = nonce.as_slice().try_into().map_err(|_| {
            let message = format!(
                "the stored {NONCE} of {} is not {NONCE_LEN} bytes long",
                subject.id
            );
            refuse("kept", "", message)
        })?;
        Ok(Seed {
            nonce,
            timestamp: created_seconds(subject),
        })
    }

    /// Checks a block for settings that would make a node reject the block, or fail after accepting it.
    fn check_block(
        &self,
        subject: &Subject,
        channel: &Channel,
        bytes: &[u8],
    ) -> Result<Vec<Diagnostic>, Diagnostics> {
        let block = decode_config_block(bytes).map_err(fault_at("channel", ""))?;
        let target = lint::Target::new(channel.release).at(created_seconds(subject));
        let found = lint::lint_block(&block, target);
        as_diagnostics(&channel.id, &found)
    }
}

/// Converts lint findings to diagnostics. Fails if nodes would reject the channel, or if it could never work.
fn as_diagnostics(
    channel: &str,
    found: &[lint::Diagnostic],
) -> Result<Vec<Diagnostic>, Diagnostics> {
    let diagnostics: Diagnostics = found
        .iter()
        .filter(|finding| finding.severity > lint::Severity::Note)
        .map(|finding| {
            let text = format!("channel {channel}: {}: {}", finding.path, finding.message);
            let fault = if finding.severity >= lint::Severity::Broken {
                error(finding.code, "/channels", text)
            } else {
                warning(finding.code, "/channels", text)
            };
            fault.hint(finding.hint.clone())
        })
        .collect();
    if lint::is_faulty(found) {
        Err(diagnostics)
    } else {
        Ok(diagnostics)
    }
}

/// Returns a subject's creation time in Unix seconds. This is the timestamp of its genesis block, and the time at which its
/// certificates must be valid.
fn created_seconds(subject: &Subject) -> i64 {
    i64::try_from(subject.born_ms / 1000).unwrap_or(i64::MAX)
}

fn nothing_configured() -> Configured {
    Configured {
        files: Vec::new(),
        facts: "{}".to_owned(),
        fingerprint: None,
        notes: Vec::new(),
    }
}

/// Converts a release to the corresponding type of the `fabric-channel` crate.
pub fn channel_release(release: Release) -> Line {
    match release {
        Release::V1_4 => Line::V1_4,
        Release::V2_5 => Line::V2_5,
        Release::V3_1 => Line::V3_1,
    }
}
