//! Records which members of a channel are run by other parties.
//! Most quorum checks need this record, because they run without a private key and therefore cannot read the channel's configuration.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_channel::block::decode_config_block;
use fabric_channel::policy;
use fabric_channel::read::{orderer_endpoints, organization_group};
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::{Network, extra, kind, port};
use serde::{Deserialize, Serialize};

use crate::client::context::{Channel, OperationContext, Org};
use crate::config::consenters::{Listed, has_endpoint, listed};
use crate::config::votes::{self, Votes};
use crate::exposure::main_port;

/// The other parties of one channel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Parties {
    /// The MSP IDs of the other parties' peer organizations.
    pub orgs: BTreeSet<String>,
    /// The address of each consenter of the other parties, with its MSP ID if that is known.
    pub orderers: BTreeMap<String, String>,
}

impl Parties {
    /// Reads a channel's configuration.
    pub fn of(context: &OperationContext, channel: &Channel, root: &ConfigGroup) -> Self {
        let members = |section: &str| {
            root.groups
                .get(section)
                .map(policy::members)
                .unwrap_or_default()
        };
        let mut orgs = members(APPLICATION);
        orgs.retain(|msp_id| own_msp_ids(context).all(|own| own != msp_id));
        let Some(consenters) = listed(root) else {
            return Self {
                orgs,
                ..Self::of_bundles(&context.network, &channel.about)
            };
        };
        let mut orderers = BTreeMap::new();
        for consenter in consenters
            .iter()
            .filter(|entry| is_foreign(context, channel, root, entry))
        {
            // Look for the orderer's client endpoint by host name.
            // Its client port may differ from the port that the other consenters connect to.
            let mut endpoints = orderer_endpoints(&channel.name, root);
            endpoints.retain(|endpoint| {
                host_of(endpoint) == consenter.host
                    && consenters.iter().all(|other| other.address() != *endpoint)
            });
            let address = endpoints
                .into_iter()
                .find(|endpoint| !orderers.contains_key(endpoint));
            let address = address.unwrap_or_else(|| consenter.address());
            let msp_id = members(ORDERER)
                .into_iter()
                .find(|org| has_endpoint(root, org, &address));
            orderers.insert(address, msp_id.unwrap_or_default());
        }
        Self { orgs, orderers }
    }

    /// Returns the stored record of the other parties. If there is no record, derives it from the bundles that those parties exported.
    pub fn stored(network: &Network, about: &extra::Channel, votes: Option<&Votes>) -> Self {
        let record = votes.and_then(|votes| votes.parties.clone());
        record.unwrap_or_else(|| Self::of_bundles(network, about))
    }

    fn of_bundles(network: &Network, about: &extra::Channel) -> Self {
        let orgs = network
            .of_kind(kind::ORG)
            .filter(|org| org.foreign)
            .flat_map(extra::of::<extra::Org>);
        let orderers = about
            .ordering
            .iter()
            .flat_map(|org| network.children(org, kind::ORDERER));
        let orderers = orderers
            .filter(|orderer| orderer.foreign)
            .flat_map(|orderer| network.published(orderer, port::ORDERER));
        Self {
            orgs: orgs
                .filter(|org| org.application)
                .map(|org| org.msp_id)
                .collect(),
            orderers: orderers
                .map(|(host, port)| (format!("{host}:{port}"), String::new()))
                .collect(),
        }
    }
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

fn own_msp_ids(context: &OperationContext) -> impl Iterator<Item = &str> {
    let is_own = |org: &&Org| {
        context
            .network
            .subject(&org.id)
            .is_ok_and(|org| !org.foreign)
    };
    context
        .orgs
        .iter()
        .filter(is_own)
        .map(|org| org.msp_id.as_str())
}

/// Whether another party, or another tool, runs a consenter.
pub fn is_foreign(
    context: &OperationContext,
    channel: &Channel,
    root: &ConfigGroup,
    consenter: &Listed,
) -> bool {
    (channel.is_external() || !consenter.belongs_to(root, own_msp_ids(context)))
        && !context.orderers(channel).any(|(_, own)| consenter.is(own))
        && node_at(&context.network, kind::ORDERER, &consenter.address())
            .is_none_or(|node| node.foreign)
}

/// Finds the orderer or peer of any party by its external or internal address.
pub fn node_at<'a>(network: &'a Network, kind: &'a str, address: &str) -> Option<&'a Subject> {
    let port = main_port(kind)?;
    network.of_kind(kind).find(|node| {
        network
            .published(node, port)
            .is_ok_and(|(host, port)| format!("{host}:{port}") == address)
            || extra::of::<extra::Node>(node).is_ok_and(|about| about.host == host_of(address))
    })
}

/// Returns whether any other party has orderers, according to the files (bundles) that the other parties exported.
pub fn has_foreign_orderers(network: &Network) -> bool {
    network
        .of_kind(kind::ORDERER)
        .any(|orderer| orderer.foreign)
}

/// Whether this ordering organization joins the channel late.
/// This is true if other parties run orderers, and the channel's first block does not list this organization.
pub fn is_newcomer(context: &OperationContext, channel: &Channel, org: &Org) -> bool {
    has_foreign_orderers(&context.network)
        && decode_config_block(&channel.first).is_ok_and(|first| !orders(&first.group, org))
}

/// Whether a configuration lists an organization as an ordering organization.
pub fn orders(root: &ConfigGroup, org: &Org) -> bool {
    organization_group(root, ORDERER, &org.msp_id).is_some()
}

/// Whether a channel is known to have nodes outside this chain.
pub fn is_shared(context: &OperationContext, channel: &Channel) -> bool {
    channel.is_external()
        || is_recorded(context, channel)
        || context.network.of_kind(kind::ORG).any(|org| org.foreign)
}

/// Whether the chain's state has a record of the other parties in a channel.
/// A record also shows that this party has been a member, because only members can write it. That does not apply to an imported channel.
pub fn is_recorded(context: &OperationContext, channel: &Channel) -> bool {
    context
        .votes
        .borrow()
        .get(&channel.id)
        .is_some_and(|votes| votes.parties.is_some())
}

/// Reads the other parties from a channel's newest configuration, and stores them. Stores nothing if the channel has only one party.
pub async fn record(
    context: &OperationContext,
    channel: &Channel,
    root: &ConfigGroup,
) -> Result<(), Diagnostics> {
    let parties = Parties::of(context, channel, root);
    let is_needed = channel.is_external() || parties != Parties::default();
    votes::update(context, channel, |votes| {
        votes.parties = is_needed.then_some(parties);
        votes
            .left_after
            .take_if(|last| super::veto::version(root) > *last);
    })
    .await
}
