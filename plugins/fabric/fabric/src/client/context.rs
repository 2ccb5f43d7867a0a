//! The context of an operation: organizations with their admins, peers and orderers, channels, chaincodes, and a source of nonces.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Diagnostics, Host, Ref, Request, Subject, reference};
use fabric_identity::identity::Identity;
use fabric_identity::key::PrivateKey;
use fabric_proto::Message as _;
use fabric_proto::common::Timestamp;
use fabric_service::facts::{Brokers, NodeIdentity, Ordering, OrgIdentity, Package};
use fabric_service::fault::{at as fault_at, refuse};
use fabric_service::{CHAIN, Network, extra, item, kind, port, role};
use fabric_transaction::proposal::{NONCE, Stamp};
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};

use crate::client::journal::Journal;
use crate::config::history::History;
use crate::config::revoked::remembered;
use crate::config::votes::Votes;
use crate::first_block::CREATION;
use crate::imported_channel;

/// An organization, with the admin identity and the nodes that this party manages.
#[derive(Debug)]
pub struct Org {
    /// The subject ID.
    pub id: String,
    /// The MSP ID, which identifies the organization in channels.
    pub msp_id: String,
    /// The TLS root certificates in PEM format.
    pub tls_ca: Vec<u8>,
    /// The admin identity, if this party owns the organization and may read the key.
    pub admin: Option<Identity>,
    /// The peers that this party manages.
    pub peers: Vec<Node>,
    /// The orderers that this party manages.
    pub orderers: Vec<Node>,
}

impl Org {
    /// Returns the organization's name in the chain file.
    pub fn name(&self) -> &str {
        self.id.split_once('/').map_or(&self.id, |(_, name)| name)
    }
}

/// An orderer or a peer.
#[derive(Debug, Clone)]
pub struct Node {
    /// The subject ID.
    pub id: String,
    /// The name used in messages.
    pub name: String,
    /// The name of the node's Service, which is also in its certificate.
    pub host: String,
    /// The host name that channels use for the node. This is its external host, if it has an external address.
    pub known_as: String,
    /// The port that channels use for the node. Several nodes may share a host.
    pub known_port: u16,
    /// The node's TLS certificate in PEM format.
    pub tls_certificate: String,
    /// The certificate of the node's TLS CA in PEM format.
    pub tls_ca: Vec<u8>,
}

/// A channel that this party manages.
#[derive(Debug, Clone)]
pub struct Channel {
    /// The subject ID.
    pub id: String,
    /// The channel name in Fabric.
    pub name: String,
    /// The channel's settings, such as its members and policies, as `expand` derived them from the spec.
    pub about: extra::Channel,
    /// The channel's genesis block.
    /// If the orderers create that block themselves, this field holds the channel creation transaction instead.
    /// For an imported channel, it may hold a later config block.
    pub first: Vec<u8>,
}

impl Channel {
    /// Whether the channel has nodes that other tools manage.
    pub fn is_external(&self) -> bool {
        self.about.block.is_some()
    }
}

/// A chaincode that this party manages.
#[derive(Debug, Clone)]
pub struct Chaincode {
    /// The subject ID.
    pub id: String,
    /// The chaincode's settings, such as its version and endorsement policy, as `expand` derived them from the spec.
    pub about: extra::Chaincode,
    /// The chaincode's package for each of this party's organizations, keyed by the organization's subject ID.
    pub packages: Vec<(String, Package)>,
}

impl Chaincode {
    /// Returns the name used in commands and messages: `NAME`, or `NAME.CHANNEL` if several channels have a chaincode of that name.
    pub fn qualified_name(&self) -> &str {
        self.id.split_once('/').map_or(&self.id, |(_, name)| name)
    }

    /// Whether an entry of [`spec::chaincodes`](crate::operations::spec::chaincodes) describes this chaincode.
    pub fn is_entry(&self, entry: &crate::input::Chaincode) -> bool {
        let channel = self.about.channel.rsplit('/').next();
        entry.name == self.about.name && entry.channel.as_deref() == channel
    }

    /// Returns the package for one of this party's organizations, or `None` if that organization does not run the chaincode.
    pub fn package_of(&self, org: &Org) -> Option<&Package> {
        let found = self.packages.iter().find(|(id, _)| *id == org.id);
        found.map(|(_, package)| package)
    }
}

/// An operation's view of the network, and the runner that executes its steps.
#[derive(Debug)]
pub struct OperationContext {
    /// The topology of the network.
    pub network: Network,
    /// The organizations of all parties.
    pub orgs: Vec<Org>,
    /// This party's channels.
    pub channels: Vec<Channel>,
    /// This party's chaincodes.
    pub chaincodes: Vec<Chaincode>,
    /// The consensus type and its settings.
    pub ordering: Ordering,
    /// The `host:port` of each Kafka broker, if the orderers use Kafka.
    pub brokers: Vec<String>,
    /// The stored state of each channel, by channel ID. It records, for example, which orderers are not consenters.
    pub votes: RefCell<BTreeMap<String, Votes>>,
    /// When the operation should end, in milliseconds since 1970. Steps get shorter timeouts as this deadline approaches.
    pub deadline_ms: u64,
    /// The recorded orderer endpoints of past configurations.
    pub history: History,
    /// Whether the user receives the files of the operation. A hook has no way to write them.
    pub writes_files: bool,
    runner: Option<StepRunner>,
    journals: BTreeMap<String, Journal>,
    seed: Vec<u8>,
    counter: Cell<u64>,
    started_ms: u64,
}

/// Returns the data (facts) that the plugin in `role` published about a node, user or organization.
/// Returns `None` if it published nothing.
pub fn fact<T: DeserializeOwned>(
    host: &dyn Host,
    subject: &str,
    role: &str,
) -> Result<Option<T>, Diagnostics> {
    let Some((_, text)) = host.facts(subject, role).into_iter().next() else {
        return Ok(None);
    };
    serde_json::from_str(&text).map(Some).map_err(|fault| {
        refuse(
            "facts",
            "",
            format!("invalid facts from role {role} about {subject}: {fault}"),
        )
    })
}

/// Returns the data (facts) that a plugin published, like [`fact`]. Fails if the plugin published nothing.
pub fn required_fact<T: DeserializeOwned>(
    host: &dyn Host,
    subject: &str,
    role: &str,
) -> Result<T, Diagnostics> {
    fact(host, subject, role)?.ok_or_else(|| {
        let message = format!("role {role} returned no facts about {subject}");
        refuse("facts", "", message)
    })
}

impl OperationContext {
    /// Reads everything that an operation may need up front. Afterwards, the operation calls the host only to run steps. Private keys
    /// are read only if `signs` is set.
    pub fn gather(
        network: Network,
        what: &Request,
        host: &dyn Host,
        signs: bool,
    ) -> Result<Self, Diagnostics> {
        let mut orgs = Vec::new();
        for org in network.of_kind(kind::ORG) {
            orgs.push(read_org(&network, org, host, signs)?);
        }
        let mut channels = Vec::new();
        for channel in network
            .of_kind(kind::CHANNEL)
            .filter(|channel| !channel.foreign)
        {
            let name = if network.release.system_channel() {
                CREATION
            } else {
                item::BLOCK
            };
            let kept = |name: &str| {
                let from: Ref = reference(role::STACK, &channel.id, name);
                host.kept(&from)
            };
            // If no genesis block is stored, use the channel creation transaction. A channel that was created with Fabric 1.4 has only that
            // transaction, even after an upgrade.
            let first = kept(name).or_else(|| kept(CREATION)).ok_or_else(|| {
                refuse(
                    "channel",
                    "",
                    format!("{} has no stored item {name}", channel.id),
                )
            })?;
            let about: extra::Channel = extra::of(channel)?;
            let first = match &about.block {
                Some(block) => imported_channel::parse(&channel.name, block, "")?
                    .block
                    .encode_to_vec(),
                None => first,
            };
            channels.push(Channel {
                id: channel.id.clone(),
                name: channel.name.clone(),
                about,
                first,
            });
        }
        let mut chaincodes = Vec::new();
        for chaincode in network
            .of_kind(kind::CHAINCODE)
            .filter(|chaincode| !chaincode.foreign)
        {
            let mut packages = Vec::new();
            for server in network
                .of_kind(kind::SERVER)
                .filter(|server| !server.foreign)
            {
                let about: extra::Server = extra::of(server)?;
                if about.chaincode == chaincode.id
                    && !about.draining
                    && Network::replica_of(server).is_none()
                    && let Some(org) = &server.parent
                {
                    packages.push((
                        org.clone(),
                        required_fact(host, &server.id, role::CHAINCODE)?,
                    ));
                }
            }
            if packages.is_empty()
                && let Some(package) = fact::<Package>(host, &chaincode.id, role::CHAINCODE)?
            {
                let own = orgs.iter().filter(|org| !org.peers.is_empty());
                packages.extend(own.map(|org| (org.id.clone(), package.clone())));
            }
            chaincodes.push(Chaincode {
                id: chaincode.id.clone(),
                about: extra::of(chaincode)?,
                packages,
            });
        }
        let journals = chaincodes
            .iter()
            .map(|chaincode| (chaincode.id.clone(), Journal::of(host, &chaincode.id)))
            .collect();
        let votes = channels.iter();
        let votes = votes.map(|channel| (channel.id.clone(), remembered(host, &channel.id)));
        Ok(Self {
            votes: RefCell::new(votes.collect()),
            ordering: required_fact(host, CHAIN, role::ORDERER)?,
            brokers: fact::<Brokers>(host, CHAIN, role::KAFKA)?
                .unwrap_or_default()
                .brokers,
            network,
            orgs,
            channels,
            chaincodes,
            deadline_ms: u64::MAX,
            history: remembered(host, CHAIN),
            writes_files: false,
            runner: None,
            journals,
            seed: what.seed.clone(),
            counter: Cell::new(0),
            started_ms: what.now_ms,
        })
    }

    /// Attaches the step runner, which is available only once the operation starts.
    pub fn with_runner(self, runner: StepRunner) -> Self {
        Self {
            runner: Some(runner),
            ..self
        }
    }

    /// Returns the step runner. Fails if the operation has not started.
    pub fn runner(&self) -> Result<&StepRunner, Diagnostics> {
        self.runner
            .as_ref()
            .ok_or_else(|| refuse("operation", "", "the operation has not started"))
    }

    /// Returns the record of a chaincode's unfinished calls (the journal), as it was when the operation started.
    pub fn journal(&self, chaincode: &str) -> Journal {
        self.journals.get(chaincode).cloned().unwrap_or_default()
    }

    /// Returns the current time in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.runner
            .as_ref()
            .map_or(self.started_ms, StepRunner::now_ms)
    }

    /// Returns a fresh nonce with the current time.
    pub fn stamp(&self) -> Stamp {
        let now = self.now_ms();
        let hash = self.unique_bytes();
        let mut nonce = [0; NONCE];
        for (to, from) in nonce.iter_mut().zip(hash) {
            *to = from;
        }
        Stamp {
            nonce,
            time: Timestamp {
                seconds: i64::try_from(now / 1000).unwrap_or(i64::MAX),
                nanos: i32::try_from(now % 1000).unwrap_or(0) * 1_000_000,
            },
            tls_cert_hash: None,
        }
    }

    /// Returns different bytes on every call. The bytes are a hash of this run's random seed and a counter.
    pub fn unique_bytes(&self) -> [u8; 32] {
        let number = self.counter.get();
        self.counter.set(number + 1);
        Sha256::new()
            .chain_update(&self.seed)
            .chain_update(number.to_be_bytes())
            .finalize()
            .into()
    }

    /// Removes an orderer from the context, so that later calls do not use it.
    pub fn remove_orderer(&mut self, orderer: &str) -> Option<Node> {
        self.orgs.iter_mut().find_map(|org| {
            let place = org.orderers.iter().position(|node| node.id == orderer)?;
            Some(org.orderers.remove(place))
        })
    }

    /// Whether the channel may have members that this chain does not manage.
    pub fn has_other_parties(&self, channel: &Channel) -> bool {
        channel.is_external() || self.network.of_kind(kind::ORG).any(|org| org.foreign)
    }

    /// Looks up a channel by subject ID.
    pub fn channel(&self, id: &str) -> Result<&Channel, Diagnostics> {
        self.channels
            .iter()
            .find(|channel| channel.id == id)
            .ok_or_else(|| refuse("channel", "", format!("{id} not found")))
    }

    /// Looks up a chaincode by subject ID.
    pub fn chaincode(&self, id: &str) -> Result<&Chaincode, Diagnostics> {
        self.chaincodes
            .iter()
            .find(|chaincode| chaincode.id == id)
            .ok_or_else(|| refuse("chaincode", "", format!("{id} not found")))
    }

    /// Returns the [qualified name](Chaincode::qualified_name) of a chaincode, given its channel and its name on that channel.
    pub fn qualified_name<'a>(&'a self, channel: &Channel, name: &'a str) -> &'a str {
        let mut all = self.chaincodes.iter();
        let found = all.find(|chaincode| {
            chaincode.about.channel == channel.id && chaincode.about.name == name
        });
        found.map_or(name, Chaincode::qualified_name)
    }

    /// Returns this party's peer organizations in a channel, each with its admin identity.
    /// Skips an organization whose admin key is not available.
    pub fn members<'a>(
        &'a self,
        channel: &'a Channel,
    ) -> impl Iterator<Item = (&'a Org, &'a Identity)> {
        self.orgs
            .iter()
            .filter(|org| channel.about.orgs.contains(&org.id) && !org.peers.is_empty())
            .filter_map(|org| Some((org, org.admin.as_ref()?)))
    }

    /// Returns this party's orderers in a channel, each with its organization.
    pub fn orderers<'a>(
        &'a self,
        channel: &'a Channel,
    ) -> impl Iterator<Item = (&'a Org, &'a Node)> {
        self.orgs
            .iter()
            .filter(|org| channel.about.ordering.contains(&org.id))
            .flat_map(|org| org.orderers.iter().map(move |node| (org, node)))
    }

    /// Returns an admin identity that can read from and write to a channel. Prefers a peer organization over an ordering organization.
    pub fn signer<'a>(&'a self, channel: &'a Channel) -> Result<&'a Identity, Diagnostics> {
        let ordering = self
            .orgs
            .iter()
            .filter(|org| channel.about.ordering.contains(&org.id))
            .filter_map(|org| org.admin.as_ref());
        self.members(channel)
            .map(|(_, admin)| admin)
            .chain(ordering)
            .next()
            .ok_or_else(|| {
                let message = format!(
                    "this party has no administrator in channel {}",
                    channel.name
                );
                refuse("channel", "", message)
            })
    }
}

/// Returns the identity of the first user whose key is readable.
pub fn first_signer(
    host: &dyn Host,
    msp_id: &str,
    users: &[&str],
) -> Result<Option<Identity>, Diagnostics> {
    let Some((user, key)) = users
        .iter()
        .find_map(|user| Some((user, host.kept(&reference(role::MSP, user, item::KEY))?)))
    else {
        return Ok(None);
    };
    let facts: NodeIdentity = required_fact(host, user, role::MSP)?;
    let key = String::from_utf8(key)
        .map_err(|_| refuse("key", "", format!("invalid key of {user}: expected PEM")))?;
    let key = PrivateKey::parse_pem(&key).map_err(fault_at("key", ""))?;
    Identity::new(msp_id, &facts.certificate, key)
        .map(Some)
        .map_err(fault_at("key", ""))
}

fn read_org(
    network: &Network,
    org: &Subject,
    host: &dyn Host,
    signs: bool,
) -> Result<Org, Diagnostics> {
    let identity: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
    let tls_ca = identity.tls_roots().into_bytes();
    let admin = if signs && !org.foreign {
        first_signer(
            host,
            &identity.msp_id,
            &crate::config::revoked::administrators(network, host, &org.id)?,
        )?
    } else {
        None
    };
    let nodes = |of_kind: &str, port: &str| -> Result<Vec<Node>, Diagnostics> {
        let own = network
            .children(&org.id, of_kind)
            .filter(|node| !node.foreign);
        own.map(|node| {
            let facts: Option<NodeIdentity> = fact(host, &node.id, role::MSP)?;
            let (known_as, known_port) = network.published(node, port)?;
            Ok(Node {
                id: node.id.clone(),
                name: node.name.clone(),
                host: network.address(node, port)?.0,
                known_as,
                known_port,
                tls_certificate: facts
                    .map(|identity| identity.tls_certificate)
                    .unwrap_or_default(),
                tls_ca: tls_ca.clone(),
            })
        })
        .collect()
    };
    Ok(Org {
        peers: nodes(kind::PEER, port::PEER)?,
        orderers: nodes(kind::ORDERER, port::ORDERER)?,
        id: org.id.clone(),
        msp_id: identity.msp_id,
        tls_ca,
        admin,
    })
}
