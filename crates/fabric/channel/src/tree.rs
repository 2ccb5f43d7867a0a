//! Builds the config tree for a [`Channel`].
//!
//! Names, values and modification policies match the output of `configtxgen`. Changing an element usually requires the `Admins` policy of
//! the element's own group. Changing a setting of the ordering service requires the orderer admins instead.

use std::collections::BTreeMap;

use fabric_proto::Message;
use fabric_proto::configuration::{
    Acls, AnchorPeers, ApiResource, BlockDataHashingStructure, Capabilities, Capability,
    ConfigGroup, ConfigPolicy, ConfigValue, Consortium, HashingAlgorithm, OrdererAddresses,
};
use fabric_proto::policies::Policy;

use crate::model::{
    self, Channel, Organization, Policies, Release, application_organization_policies,
    application_policies, channel_policies, orderer_organization_policies,
};
use crate::policy::{self, PolicyError};

mod msp;
mod orderer;

pub use msp::{msp_config, msp_model};
pub use orderer::{bft_block_validation, bft_mapping, bft_quorum, consensus_values, raft_metadata};

/// The name of the root group in paths.
pub const CHANNEL: &str = "Channel";
/// The key of the group that holds the ordering service's config.
pub const ORDERER: &str = "Orderer";
/// The key of the group that holds the peers' config.
pub const APPLICATION: &str = "Application";
/// The key of the group that holds a system channel's consortiums.
pub const CONSORTIUMS: &str = "Consortiums";
/// The default modification policy.
pub const ADMINS: &str = "Admins";
/// The modification policy that requires the orderer admins. It protects the ordering service's settings outside the `Orderer` group.
pub const ORDERER_ADMINS: &str = "/Channel/Orderer/Admins";

/// An error from building a config tree.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum TreeError {
    /// A policy string is invalid.
    #[error("policy {path}/{name} is not valid")]
    Policy {
        path: String,
        name: String,
        #[source]
        source: PolicyError,
    },
    /// Two organizations in a group have the same name.
    #[error("group {path} has two organizations named `{name}`; names must be unique")]
    Duplicate { path: String, name: String },
    /// The channel has no orderer section.
    #[error("channel `{channel}` has no orderer section, which a genesis block requires")]
    NoOrderer { channel: String },
}

/// Encodes `message` as a config value with the given modification policy.
pub fn value<M: Message>(message: &M, mod_policy: &str) -> ConfigValue {
    ConfigValue {
        value: message.encode_to_vec(),
        mod_policy: mod_policy.to_owned(),
        ..ConfigValue::default()
    }
}

/// Wraps `policy` as a config policy whose modification policy is `Admins`.
pub fn guarded(policy: Policy) -> ConfigPolicy {
    ConfigPolicy {
        version: 0,
        policy: Some(policy),
        mod_policy: ADMINS.to_owned(),
    }
}

/// Builds a group's policies from the defaults and the group's overrides (`own`).
fn policies(
    path: &str,
    defaults: Policies,
    own: &Policies,
) -> Result<BTreeMap<String, ConfigPolicy>, TreeError> {
    let mut all = defaults;
    all.extend(own.clone());
    all.into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(name, text)| match policy::parse(&text) {
            Ok(policy) => Ok((name, guarded(policy))),
            Err(source) => Err(TreeError::Policy {
                path: path.to_owned(),
                name,
                source,
            }),
        })
        .collect()
}

/// Builds a `Capabilities` value.
pub fn capabilities<S: AsRef<str>>(names: &[S]) -> ConfigValue {
    let message = Capabilities {
        capabilities: names
            .iter()
            .map(|name| (name.as_ref().to_owned(), Capability {}))
            .collect(),
    };
    value(&message, ADMINS)
}

fn insert_capabilities(group: &mut ConfigGroup, given: Option<&Vec<String>>, default: &str) {
    let names = match given {
        Some(names) => names.clone(),
        None => vec![default.to_owned()],
    };
    // A group without capabilities omits the value entirely.
    if !names.is_empty() {
        group
            .values
            .insert("Capabilities".to_owned(), capabilities(&names));
    }
}

/// Builds an `Endpoints` or `OrdererAddresses` value.
pub fn addresses(all: &[String], mod_policy: &str) -> ConfigValue {
    let message = OrdererAddresses {
        addresses: all.to_vec(),
    };
    value(&message, mod_policy)
}

/// Builds an `AnchorPeers` value.
pub fn anchor_peers(all: &[model::AnchorPeer]) -> ConfigValue {
    let message = AnchorPeers {
        anchor_peers: all
            .iter()
            .map(|peer| fabric_proto::configuration::AnchorPeer {
                host: peer.host.clone(),
                port: i32::from(peer.port),
            })
            .collect(),
    };
    value(&message, ADMINS)
}

fn empty_group() -> ConfigGroup {
    ConfigGroup {
        mod_policy: ADMINS.to_owned(),
        ..ConfigGroup::default()
    }
}

/// Builds an organization's group under `Orderer`.
pub fn orderer_organization(organization: &Organization) -> Result<ConfigGroup, TreeError> {
    let path = format!("/{CHANNEL}/{ORDERER}/{}", organization.name);
    let mut own = organization.policies.clone();
    // Omit the Endorsement policy from an orderer organization, because that policy applies only to peers.
    own.remove("Endorsement");
    let mut group = empty_group();
    group.policies = policies(&path, orderer_organization_policies(organization), &own)?;
    group
        .values
        .insert("MSP".to_owned(), value(&msp_config(organization), ADMINS));
    if !organization.endpoints.is_empty() {
        group.values.insert(
            "Endpoints".to_owned(),
            addresses(&organization.endpoints, ADMINS),
        );
    }
    Ok(group)
}

/// Builds an organization's group under `Application`.
pub fn application_organization(
    release: Release,
    organization: &Organization,
) -> Result<ConfigGroup, TreeError> {
    let path = format!("/{CHANNEL}/{APPLICATION}/{}", organization.name);
    let mut group = consortium_organization(release, organization, &path)?;
    if !organization.anchor_peers.is_empty() {
        group.values.insert(
            "AnchorPeers".to_owned(),
            anchor_peers(&organization.anchor_peers),
        );
    }
    Ok(group)
}

/// Builds an organization's group in a consortium. It matches the group under `Application`, but has no anchor peers.
fn consortium_organization(
    release: Release,
    organization: &Organization,
    path: &str,
) -> Result<ConfigGroup, TreeError> {
    let mut group = empty_group();
    group.policies = policies(
        path,
        application_organization_policies(release, organization),
        &organization.policies,
    )?;
    group
        .values
        .insert("MSP".to_owned(), value(&msp_config(organization), ADMINS));
    Ok(group)
}

fn insert(
    group: &mut ConfigGroup,
    path: &str,
    name: &str,
    below: ConfigGroup,
) -> Result<(), TreeError> {
    match group.groups.insert(name.to_owned(), below) {
        None => Ok(()),
        Some(_) => Err(TreeError::Duplicate {
            path: path.to_owned(),
            name: name.to_owned(),
        }),
    }
}

/// Builds the `Application` group of a channel.
pub fn application_group(channel: &Channel) -> Result<ConfigGroup, TreeError> {
    let path = format!("/{CHANNEL}/{APPLICATION}");
    let application = &channel.application;
    let mut group = empty_group();
    group.policies = policies(
        &path,
        application_policies(channel.release),
        &application.policies,
    )?;
    insert_capabilities(
        &mut group,
        application.capabilities.as_ref(),
        channel.release.application_capability(),
    );
    if !application.acls.is_empty() {
        let acls = Acls {
            acls: application
                .acls
                .iter()
                .map(|(call, policy)| {
                    let resource = ApiResource {
                        policy_ref: policy.clone(),
                    };
                    (call.clone(), resource)
                })
                .collect(),
        };
        group.values.insert("ACLs".to_owned(), value(&acls, ADMINS));
    }
    for organization in channel.application_organizations() {
        let below = application_organization(channel.release, organization)?;
        insert(&mut group, &path, &organization.name, below)?;
    }
    Ok(group)
}

fn consortiums_group(channel: &Channel) -> Result<ConfigGroup, TreeError> {
    let by_orderers = |group: &mut ConfigGroup| ORDERER_ADMINS.clone_into(&mut group.mod_policy);
    let mut group = empty_group();
    by_orderers(&mut group);
    // Give this group an Admins policy that needs no signatures. An implicit meta policy would not work here, because the child groups have
    // no Admins policy.
    let anyone = ConfigPolicy {
        mod_policy: ORDERER_ADMINS.to_owned(),
        ..guarded(parse_own(CONSORTIUMS, "Admins", "OutOf(0)")?)
    };
    group.policies.insert(ADMINS.to_owned(), anyone);
    for (name, organizations) in &channel.consortiums {
        let path = format!("/{CHANNEL}/{CONSORTIUMS}/{name}");
        let mut consortium = empty_group();
        by_orderers(&mut consortium);
        let creation = parse_own(&path, "ChannelCreationPolicy", "ANY Admins")?;
        consortium.values.insert(
            "ChannelCreationPolicy".to_owned(),
            value(&creation, ORDERER_ADMINS),
        );
        for organization in organizations {
            let below = consortium_organization(
                channel.release,
                organization,
                &format!("{path}/{}", organization.name),
            )?;
            insert(&mut consortium, &path, &organization.name, below)?;
        }
        group.groups.insert(name.clone(), consortium);
    }
    Ok(group)
}

fn parse_own(path: &str, name: &str, text: &str) -> Result<Policy, TreeError> {
    policy::parse(text).map_err(|source| TreeError::Policy {
        path: path.to_owned(),
        name: name.to_owned(),
        source,
    })
}

/// Builds the complete config tree of a channel.
///
/// Omits the `Orderer` group if the channel has no orderer section. Omits the `Application` group from a system channel that has no
/// peer organizations.
pub fn channel_group(channel: &Channel) -> Result<ConfigGroup, TreeError> {
    let mut root = empty_group();
    root.policies = policies(
        &format!("/{CHANNEL}"),
        channel_policies(),
        &channel.policies,
    )?;
    let hashing = HashingAlgorithm {
        name: "SHA256".to_owned(),
    };
    let structure = BlockDataHashingStructure { width: u32::MAX };
    root.values
        .insert("HashingAlgorithm".to_owned(), value(&hashing, ADMINS));
    root.values.insert(
        "BlockDataHashingStructure".to_owned(),
        value(&structure, ADMINS),
    );
    insert_capabilities(
        &mut root,
        channel.capabilities.as_ref(),
        channel.release.channel_capability(),
    );
    if let Some(name) = &channel.consortium {
        let consortium = Consortium { name: name.clone() };
        root.values
            .insert("Consortium".to_owned(), value(&consortium, ADMINS));
    }
    if let Some(orderer) = &channel.orderer {
        if !orderer.addresses.is_empty() {
            root.values.insert(
                "OrdererAddresses".to_owned(),
                addresses(&orderer.addresses, ORDERER_ADMINS),
            );
        }
        let group = orderer::orderer_group(channel, orderer)?;
        root.groups.insert(ORDERER.to_owned(), group);
    }
    if !channel.is_system() || channel.application_organizations().next().is_some() {
        root.groups
            .insert(APPLICATION.to_owned(), application_group(channel)?);
    }
    if channel.is_system() {
        root.groups
            .insert(CONSORTIUMS.to_owned(), consortiums_group(channel)?);
    }
    Ok(root)
}
