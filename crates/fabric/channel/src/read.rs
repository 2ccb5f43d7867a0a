//! Converts a config tree back to a [`Channel`].
//!
//! Settings that equal the release's defaults are omitted, so a minimal description round-trips unchanged. Versions and modification
//! policies are dropped, because a [`Channel`] does not represent them.

use std::collections::BTreeMap;

use fabric_proto::Message;
use fabric_proto::configuration::{
    Acls, AnchorPeers, BatchSize, BatchTimeout, Capabilities, ChannelRestrictions, ConfigGroup,
    ConfigPolicy, Consortium, OrdererAddresses,
};
use fabric_proto::msp::{FabricMspConfig, MSP_TYPE_FABRIC, MspConfig};
use fabric_proto::prost::DecodeError;

use crate::model::{
    self, AnchorPeer, Application, Channel, Consensus, Orderer, Organization, OrganizationRole,
    Policies, Release, application_organization_policies, application_policies, channel_policies,
    orderer_organization_policies, orderer_policies,
};
use crate::policy::{self, PolicyError};
use crate::tree::{APPLICATION, CHANNEL, CONSORTIUMS, ORDERER, bft_block_validation, msp_model};

mod consensus;

/// An error from converting a config tree to a [`Channel`].
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ReadError {
    /// A value cannot be decoded.
    #[error("cannot decode value {path} as {kind}")]
    Decode {
        path: String,
        kind: &'static str,
        #[source]
        source: DecodeError,
    },
    /// A required value is missing.
    #[error("value {path} is missing")]
    Missing { path: String },
    /// A value has content that a [`Channel`] cannot represent.
    #[error("value {path}: {found}, expected {expected}")]
    Unknown {
        path: String,
        found: String,
        expected: &'static str,
    },
    /// A policy has no text form.
    #[error("cannot read policy {path}")]
    Policy {
        path: String,
        #[source]
        source: PolicyError,
    },
    /// An organization has different definitions in the `Orderer` and `Application` groups.
    #[error(
        "the {what} of organization `{name}` differs between the Orderer and Application groups"
    )]
    Differs { name: String, what: &'static str },
}

/// Decodes a value in `group`, or returns `None` if it is missing.
pub(crate) fn optional<M: Message + Default>(
    group: &ConfigGroup,
    path: &str,
    name: &str,
    kind: &'static str,
) -> Result<Option<M>, ReadError> {
    let Some(value) = group.values.get(name) else {
        return Ok(None);
    };
    M::decode(value.value.as_slice())
        .map(Some)
        .map_err(|source| ReadError::Decode {
            path: format!("{path}/{name}"),
            kind,
            source,
        })
}

/// Decodes a required value in `group`.
fn required<M: Message + Default>(
    group: &ConfigGroup,
    path: &str,
    name: &str,
    kind: &'static str,
) -> Result<M, ReadError> {
    optional(group, path, name, kind)?.ok_or_else(|| ReadError::Missing {
        path: format!("{path}/{name}"),
    })
}

/// Returns the policies of a config group (`found`) that differ from the defaults. If the group lacks one of the default policies, the
/// result maps that policy's name to an empty string.
fn policies(
    path: &str,
    found: &BTreeMap<String, ConfigPolicy>,
    defaults: &Policies,
) -> Result<Policies, ReadError> {
    let mut own: Policies = defaults
        .keys()
        .filter(|name| !found.contains_key(*name))
        .map(|name| (name.clone(), String::new()))
        .collect();
    for (name, policy) in found {
        let fault = |source| ReadError::Policy {
            path: format!("{path}/{name}"),
            source,
        };
        let encoded = policy.policy.clone().unwrap_or_default();
        let usual = defaults.get(name).and_then(|text| policy::parse(text).ok());
        if usual.as_ref() != Some(&encoded) {
            own.insert(name.clone(), policy::to_text(&encoded).map_err(fault)?);
        }
    }
    Ok(own)
}

/// Returns the X.509 MSP of an organization's group.
pub fn msp_of(organization: &ConfigGroup) -> Option<FabricMspConfig> {
    let config = MspConfig::decode(organization.values.get("MSP")?.value.as_slice()).ok()?;
    FabricMspConfig::decode(config.config.as_slice()).ok()
}

/// Finds a subgroup by its name or MSP ID. In `configtx.yaml`, an organization's `Name` may differ from its `ID`.
pub fn subgroup<'a>(parent: &'a ConfigGroup, name: &str) -> Option<(&'a String, &'a ConfigGroup)> {
    let mut groups = parent.groups.iter();
    groups
        .clone()
        .find(|(key, _)| *key == name)
        .or_else(|| groups.find(|(_, group)| msp_of(group).is_some_and(|msp| msp.name == name)))
}

/// Finds an organization in the section `Application` or `Orderer` by its name or MSP ID.
pub fn organization_group<'a>(
    root: &'a ConfigGroup,
    section: &str,
    name: &str,
) -> Option<&'a ConfigGroup> {
    subgroup(root.groups.get(section)?, name).map(|(_, group)| group)
}

/// Returns the names of a group's capabilities.
pub fn capability_names(group: &ConfigGroup) -> Vec<String> {
    group
        .values
        .get("Capabilities")
        .and_then(|value| Capabilities::decode(value.value.as_slice()).ok())
        .map(|value| value.capabilities.into_keys().collect())
        .unwrap_or_default()
}

fn own_capabilities(group: &ConfigGroup, default: &str) -> Option<Vec<String>> {
    let names = capability_names(group);
    (names != [default]).then_some(names)
}

/// Returns the oldest release that supports all of a channel's capabilities.
pub fn release_of(root: &ConfigGroup) -> Release {
    let names = |group: Option<&ConfigGroup>| group.map(capability_names).unwrap_or_default();
    let channel = names(Some(root));
    let orderer = names(root.groups.get(ORDERER));
    let application = names(root.groups.get(APPLICATION));
    let has = |all: &[String], name: &str| all.iter().any(|one| one == name);
    if has(&channel, "V3_0") {
        Release::V3_1
    } else if has(&application, "V2_5") {
        Release::V2_5
    } else if [&channel, &orderer, &application]
        .iter()
        .any(|all| has(all, "V2_0"))
    {
        Release::V2_2
    } else {
        Release::V1_4
    }
}

/// Converts a config tree to a channel description.
///
/// A tree that is built from the description equals the original tree, except for versions, modification policies, and values that Fabric
/// does not define.
pub fn channel_model(id: &str, root: &ConfigGroup) -> Result<Channel, ReadError> {
    let path = format!("/{CHANNEL}");
    let release = release_of(root);
    let mut organizations: Vec<Organization> = Vec::new();
    let orderer = match root.groups.get(ORDERER) {
        None => None,
        Some(group) => {
            let path = format!("{path}/{ORDERER}");
            for (name, group) in &group.groups {
                let path = format!("{path}/{name}");
                let mut found = organization(&path, name, group, OrganizationRole::Orderer)?;
                let defaults = orderer_organization_policies(&found);
                found.policies = policies(&path, &group.policies, &defaults)?;
                organizations.push(found);
            }
            Some(orderer(root, group, &path, release)?)
        }
    };
    let mut application = Application::default();
    if let Some(group) = root.groups.get(APPLICATION) {
        let path = format!("{path}/{APPLICATION}");
        application.capabilities = own_capabilities(group, release.application_capability());
        application.policies = policies(&path, &group.policies, &application_policies(release))?;
        if let Some(acls) = optional::<Acls>(group, &path, "ACLs", "ACLs")? {
            application.acls = acls
                .acls
                .into_iter()
                .map(|(call, resource)| (call, resource.policy_ref))
                .collect();
        }
        for (name, group) in &group.groups {
            let found = peer_organization(&format!("{path}/{name}"), name, group, release)?;
            join(&mut organizations, found, release, group, root)?;
        }
    }
    let mut consortiums = BTreeMap::new();
    if let Some(group) = root.groups.get(CONSORTIUMS) {
        for (name, group) in &group.groups {
            let path = format!("{path}/{CONSORTIUMS}/{name}");
            let members = group
                .groups
                .iter()
                .map(|(name, group)| {
                    peer_organization(&format!("{path}/{name}"), name, group, release)
                })
                .collect::<Result<Vec<_>, _>>()?;
            consortiums.insert(name.clone(), members);
        }
    }
    Ok(Channel {
        id: id.to_owned(),
        release,
        organizations,
        orderer,
        application,
        capabilities: own_capabilities(root, release.channel_capability()),
        policies: policies(&path, &root.policies, &channel_policies())?,
        consortium: optional::<Consortium>(root, &path, "Consortium", "Consortium")?
            .map(|consortium| consortium.name),
        consortiums,
    })
}

fn peer_organization(
    path: &str,
    name: &str,
    group: &ConfigGroup,
    release: Release,
) -> Result<Organization, ReadError> {
    let mut found = organization(path, name, group, OrganizationRole::Application)?;
    let defaults = application_organization_policies(release, &found);
    found.policies = policies(path, &group.policies, &defaults)?;
    Ok(found)
}

/// Adds a peer organization to `organizations`. If it is already listed as an orderer organization, merges the two entries.
fn join(
    organizations: &mut Vec<Organization>,
    found: Organization,
    release: Release,
    group: &ConfigGroup,
    root: &ConfigGroup,
) -> Result<(), ReadError> {
    let Some(known) = organizations
        .iter_mut()
        .find(|organization| organization.name == found.name)
    else {
        organizations.push(found);
        return Ok(());
    };
    let differs = |what| ReadError::Differs {
        name: found.name.clone(),
        what,
    };
    if known.msp_id != found.msp_id || known.msp != found.msp {
        return Err(differs("MSP"));
    }
    // Compare the organization's policies in the `Application` group with its policies in the `Orderer` group. The `Organization` type
    // stores only one set of policies, so that set must describe both groups.
    let other = root
        .groups
        .get(ORDERER)
        .and_then(|orderer| orderer.groups.get(&found.name));
    for (name, policy) in &group.policies {
        let there = other.and_then(|group| group.policies.get(name));
        let usual = policy::parse(
            application_organization_policies(release, &found)
                .get(name)
                .map_or("", String::as_str),
        )
        .ok();
        if there.is_some_and(|there| there.policy != policy.policy) && usual != policy.policy {
            return Err(differs("policy"));
        }
    }
    let mut own = found.policies;
    own.extend(known.policies.clone());
    known.policies = own;
    known.role = OrganizationRole::Both;
    known.anchor_peers = found.anchor_peers;
    Ok(())
}

/// Reads an organization's group, except for its policies. The caller fills those in.
fn organization(
    path: &str,
    name: &str,
    group: &ConfigGroup,
    role: OrganizationRole,
) -> Result<Organization, ReadError> {
    let config: MspConfig = required(group, path, "MSP", "MSPConfig")?;
    if config.r#type != MSP_TYPE_FABRIC {
        return Err(ReadError::Unknown {
            path: format!("{path}/MSP"),
            found: format!("type {}", config.r#type),
            expected: "type 0 (X.509)",
        });
    }
    let msp =
        FabricMspConfig::decode(config.config.as_slice()).map_err(|source| ReadError::Decode {
            path: format!("{path}/MSP"),
            kind: "FabricMSPConfig",
            source,
        })?;
    let anchors: AnchorPeers =
        optional(group, path, "AnchorPeers", "AnchorPeers")?.unwrap_or_default();
    let anchor_peers = anchors
        .anchor_peers
        .into_iter()
        .map(|peer| {
            Ok(AnchorPeer {
                port: port(peer.port, &format!("{path}/AnchorPeers"))?,
                host: peer.host,
            })
        })
        .collect::<Result<_, ReadError>>()?;
    let endpoints: OrdererAddresses =
        optional(group, path, "Endpoints", "OrdererAddresses")?.unwrap_or_default();
    Ok(Organization {
        name: name.to_owned(),
        msp_id: msp.name.clone(),
        role,
        msp: msp_model(&msp),
        endpoints: endpoints.addresses,
        anchor_peers,
        policies: Policies::new(),
    })
}

/// Narrows a protobuf integer to a port number, and fails if it is out of range.
fn port<T>(number: T, path: &str) -> Result<u16, ReadError>
where
    T: Copy + std::fmt::Display + TryInto<u16>,
{
    number.try_into().map_err(|_| ReadError::Unknown {
        path: path.to_owned(),
        found: format!("port {number}"),
        expected: "a port from 0 to 65535",
    })
}

fn orderer(
    root: &ConfigGroup,
    group: &ConfigGroup,
    path: &str,
    release: Release,
) -> Result<Orderer, ReadError> {
    let (consensus, maintenance) = consensus::read(group, path)?;
    let size: BatchSize = required(group, path, "BatchSize", "BatchSize")?;
    let timeout: BatchTimeout = required(group, path, "BatchTimeout", "BatchTimeout")?;
    let restrictions: ChannelRestrictions =
        optional(group, path, "ChannelRestrictions", "ChannelRestrictions")?.unwrap_or_default();
    let stated = group
        .values
        .get("ChannelRestrictions")
        .is_some_and(|value| value.explicit);
    let addresses: OrdererAddresses = optional(
        root,
        &format!("/{CHANNEL}"),
        "OrdererAddresses",
        "OrdererAddresses",
    )?
    .unwrap_or_default();
    let mut found = group.policies.clone();
    let mut defaults = orderer_policies();
    if let Consensus::Bft { consenters, .. } = &consensus {
        let usual = bft_block_validation(consenters);
        let own = found
            .get("BlockValidation")
            .and_then(|one| one.policy.as_ref());
        if own == Some(&usual) {
            found.remove("BlockValidation");
            defaults.remove("BlockValidation");
        }
    }
    Ok(Orderer {
        consensus,
        maintenance,
        batch_timeout: timeout.timeout,
        batch_size: model::BatchSize {
            max_message_count: size.max_message_count,
            absolute_max_bytes: size.absolute_max_bytes,
            preferred_max_bytes: size.preferred_max_bytes,
        },
        max_channels: stated.then_some(restrictions.max_count),
        addresses: addresses.addresses,
        capabilities: own_capabilities(group, release.orderer_capability()),
        policies: policies(path, &found, &defaults)?,
    })
}

/// Returns the orderer addresses (`host:port`) from which peers fetch blocks under this channel config. If any organization has its own
/// endpoints, peers ignore the global addresses.
pub fn orderer_endpoints(channel: &str, root: &ConfigGroup) -> std::collections::BTreeSet<String> {
    let Ok(model) = channel_model(channel, root) else {
        return [].into();
    };
    let mut endpoints: Vec<String> = model
        .organizations
        .into_iter()
        .flat_map(|org| org.endpoints)
        .collect();
    if endpoints.is_empty() {
        endpoints.extend(
            model
                .orderer
                .into_iter()
                .flat_map(|orderer| orderer.addresses),
        );
    }
    endpoints.into_iter().collect()
}
