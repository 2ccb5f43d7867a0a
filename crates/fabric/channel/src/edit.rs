//! Common edits to a channel's config tree.
//!
//! Apply the edits to a copy of the tree, and then create the config update with [`compute_update`](crate::update::compute_update).
//! Edits do not change versions or modification policies. An edit fails if it refers to a missing element, or adds an organization or
//! consenter that already exists.
//!
//! Raft and BFT allow only one consenter to be added or removed at a time, so use a separate update for each.

use chain_plugin_sdk::duration;
use fabric_proto::Message;
use fabric_proto::configuration::{
    BatchTimeout, ConfigGroup, ConfigValue, ConsensusState, ConsensusType, OrdererAddresses,
};
use fabric_proto::prost::DecodeError;

use crate::model::{AnchorPeer, BatchSize, Organization, Release};
use crate::read::subgroup;
use crate::tree::{
    ADMINS, APPLICATION, CHANNEL, ORDERER, TreeError, addresses, anchor_peers,
    application_organization, capabilities, orderer_organization, value,
};

mod bft;
mod migration;
mod raft;

pub use bft::{
    add_bft_consenter, change_bft_options, move_bft_consenter, remove_bft_consenter,
    set_bft_identity,
};
pub use migration::{migrate_to_bft, migrate_to_raft};
pub use raft::{add_raft_consenter, remove_raft_consenter, replace_raft_consenter};

/// An error from editing a config tree.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum EditError {
    /// The element to edit is missing.
    #[error("{path} is not in the configuration")]
    Absent {
        /// The path or a description of the element.
        path: String,
    },
    /// The element to add already exists.
    #[error("{path} is already in the configuration")]
    Present {
        /// The path or a description of the element.
        path: String,
    },
    /// A value cannot be decoded.
    #[error("cannot decode value {path} as {kind}")]
    Decode {
        path: String,
        kind: &'static str,
        #[source]
        source: DecodeError,
    },
    /// The channel has the wrong consensus type for this edit.
    #[error("channel has consensus type `{found}`, expected `{expected}`")]
    Consensus {
        found: String,
        /// The consensus type that the edit requires.
        expected: &'static str,
    },
    /// A value is invalid.
    #[error("{field} is `{found}`, expected {expected}")]
    Value {
        /// The name of the setting.
        field: &'static str,
        /// The invalid value.
        found: String,
        expected: &'static str,
    },
    /// An organization's group cannot be built.
    #[error(transparent)]
    Tree(#[from] TreeError),
}

/// Returns the key of the subgroup with this name or MSP ID.
fn key_of(parent: &ConfigGroup, name: &str) -> String {
    subgroup(parent, name)
        .map_or(name, |(key, _)| key)
        .to_owned()
}

fn group<'a>(root: &'a mut ConfigGroup, path: &[&str]) -> Result<&'a mut ConfigGroup, EditError> {
    let mut here = root;
    let mut place = format!("/{CHANNEL}");
    for name in path {
        place = format!("{place}/{name}");
        let key = key_of(here, name);
        here = here.groups.get_mut(&key).ok_or_else(|| EditError::Absent {
            path: place.clone(),
        })?;
    }
    Ok(here)
}

/// Sets a value. An existing value keeps its version and modification policy.
fn set(group: &mut ConfigGroup, name: &str, new: ConfigValue) {
    let slot = group.values.entry(name.to_owned()).or_insert(ConfigValue {
        value: Vec::new(),
        ..new.clone()
    });
    slot.value = new.value;
}

fn decode<M: Message + Default>(
    group: &ConfigGroup,
    path: &str,
    name: &str,
    kind: &'static str,
) -> Result<M, EditError> {
    let path = format!("{path}/{name}");
    let value = group
        .values
        .get(name)
        .ok_or_else(|| EditError::Absent { path: path.clone() })?;
    M::decode(value.value.as_slice()).map_err(|source| EditError::Decode { path, kind, source })
}

fn add_group(
    root: &mut ConfigGroup,
    parent: &str,
    name: &str,
    new: ConfigGroup,
) -> Result<(), EditError> {
    let parent_group = group(root, &[parent])?;
    if parent_group.groups.contains_key(name) {
        return Err(EditError::Present {
            path: format!("/{CHANNEL}/{parent}/{name}"),
        });
    }
    parent_group.groups.insert(name.to_owned(), new);
    Ok(())
}

fn remove_group(root: &mut ConfigGroup, parent: &str, name: &str) -> Result<(), EditError> {
    let section = group(root, &[parent])?;
    let key = key_of(section, name);
    match section.groups.remove(&key) {
        Some(_) => Ok(()),
        None => Err(EditError::Absent {
            path: format!("/{CHANNEL}/{parent}/{name}"),
        }),
    }
}

/// Adds a peer organization to the `Application` group.
pub fn add_application_organization(
    root: &mut ConfigGroup,
    release: Release,
    organization: &Organization,
) -> Result<(), EditError> {
    let new = application_organization(release, organization)?;
    add_group(root, APPLICATION, &organization.name, new)
}

/// Removes a peer organization from the `Application` group.
pub fn remove_application_organization(
    root: &mut ConfigGroup,
    name: &str,
) -> Result<(), EditError> {
    remove_group(root, APPLICATION, name)
}

/// Adds an organization to the `Orderer` group. Add its consenters afterward, one at a time.
pub fn add_orderer_organization(
    root: &mut ConfigGroup,
    organization: &Organization,
) -> Result<(), EditError> {
    let new = orderer_organization(organization)?;
    add_group(root, ORDERER, &organization.name, new)
}

/// Removes an organization from the `Orderer` group. Remove its consenters first.
pub fn remove_orderer_organization(root: &mut ConfigGroup, name: &str) -> Result<(), EditError> {
    remove_group(root, ORDERER, name)
}

/// Sets the anchor peers of an organization. An empty list removes the value.
pub fn set_anchor_peers(
    root: &mut ConfigGroup,
    organization: &str,
    peers: &[AnchorPeer],
) -> Result<(), EditError> {
    let group = group(root, &[APPLICATION, organization])?;
    if peers.is_empty() {
        group.values.remove("AnchorPeers");
    } else {
        set(group, "AnchorPeers", anchor_peers(peers));
    }
    Ok(())
}

/// An orderer's address, and the organization that has this address among its endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endpoint<'a> {
    /// The name of the organization's group.
    pub organization: &'a str,
    /// The address, as `host:port`.
    pub address: &'a str,
}

/// A dummy orderer address for an ordering organization that has no consenter. Capability `V3_0` requires every ordering organization to
/// list an address.
///
/// The dummy host name does not resolve, so a Fabric Gateway skips it. Listing a real orderer instead would break clients. The Gateway
/// would send transactions to that orderer, and they would fail because the orderer is not a consenter.
pub const PLACEHOLDER_ENDPOINT: &str = "no-orderer.invalid:7050";

/// Adds an address to an orderer organization if the address is missing. Also removes [`PLACEHOLDER_ENDPOINT`] from the organization.
pub fn add_endpoint(root: &mut ConfigGroup, endpoint: Endpoint) -> Result<(), EditError> {
    change_endpoints(root, endpoint.organization, |all| {
        all.retain(|address| address != PLACEHOLDER_ENDPOINT);
        if !all.iter().any(|one| one == endpoint.address) {
            all.push(endpoint.address.to_owned());
        }
        true
    })
}

/// Removes an address from an orderer organization.
pub fn remove_endpoint(root: &mut ConfigGroup, endpoint: Endpoint) -> Result<(), EditError> {
    change_endpoints(root, endpoint.organization, |all| {
        let before = all.len();
        all.retain(|one| one != endpoint.address);
        all.len() < before
    })
    .map_err(|error| match error {
        EditError::Absent { path } if path.ends_with("/Endpoints") => EditError::Absent {
            path: format!("{path} {}", endpoint.address),
        },
        other => other,
    })
}

fn change_endpoints(
    root: &mut ConfigGroup,
    organization: &str,
    change: impl FnOnce(&mut Vec<String>) -> bool,
) -> Result<(), EditError> {
    let path = format!("/{CHANNEL}/{ORDERER}/{organization}");
    let group = group(root, &[ORDERER, organization])?;
    let mut all = if group.values.contains_key("Endpoints") {
        decode::<OrdererAddresses>(group, &path, "Endpoints", "OrdererAddresses")?.addresses
    } else {
        Vec::new()
    };
    if !change(&mut all) {
        return Err(EditError::Absent {
            path: format!("{path}/Endpoints"),
        });
    }
    if all.is_empty() {
        group.values.remove("Endpoints");
    } else {
        set(group, "Endpoints", addresses(&all, ADMINS));
    }
    Ok(())
}

/// Sets the maximum time to wait for a block to fill.
pub fn set_batch_timeout(root: &mut ConfigGroup, timeout: &str) -> Result<(), EditError> {
    if duration::parse(timeout).is_none_or(|length| length.is_zero()) {
        return Err(EditError::Value {
            field: "batch timeout",
            found: timeout.to_owned(),
            expected: "a positive Go duration such as `2s`",
        });
    }
    let message = BatchTimeout {
        timeout: timeout.to_owned(),
    };
    let group = group(root, &[ORDERER])?;
    set(group, "BatchTimeout", value(&message, ADMINS));
    Ok(())
}

/// Sets the size limits of blocks.
pub fn set_batch_size(root: &mut ConfigGroup, size: BatchSize) -> Result<(), EditError> {
    let positive = size.max_message_count > 0
        && size.absolute_max_bytes > 0
        && size.preferred_max_bytes > 0
        && size.preferred_max_bytes <= size.absolute_max_bytes;
    if !positive {
        return Err(EditError::Value {
            field: "batch size",
            found: format!(
                "{}, {}, {}",
                size.max_message_count, size.absolute_max_bytes, size.preferred_max_bytes
            ),
            expected: "positive numbers, with the preferred size no larger than the absolute maximum",
        });
    }
    let message = fabric_proto::configuration::BatchSize {
        max_message_count: size.max_message_count,
        absolute_max_bytes: size.absolute_max_bytes,
        preferred_max_bytes: size.preferred_max_bytes,
    };
    set(
        group(root, &[ORDERER])?,
        "BatchSize",
        value(&message, ADMINS),
    );
    Ok(())
}

/// A level of the channel config at which capabilities can be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// The root group.
    Channel,
    /// The `Orderer` group.
    Orderer,
    /// The `Application` group.
    Application,
}

/// Sets the capabilities of a group. Upgrade all nodes first. A node that does not support a new capability halts at the block that
/// enables the capability.
pub fn set_capabilities(
    root: &mut ConfigGroup,
    level: Level,
    names: &[&str],
) -> Result<(), EditError> {
    let path: &[&str] = match level {
        Level::Channel => &[],
        Level::Orderer => &[ORDERER],
        Level::Application => &[APPLICATION],
    };
    set(group(root, path)?, "Capabilities", capabilities(names));
    Ok(())
}

/// Turns maintenance mode on or off. In maintenance mode, orderers accept only config updates.
pub fn set_maintenance(root: &mut ConfigGroup, on: bool) -> Result<(), EditError> {
    let path = format!("/{CHANNEL}/{ORDERER}");
    let group = group(root, &[ORDERER])?;
    let mut consensus: ConsensusType = decode(group, &path, "ConsensusType", "ConsensusType")?;
    let state = if on {
        ConsensusState::Maintenance
    } else {
        ConsensusState::Normal
    };
    consensus.state = state as i32;
    set(group, "ConsensusType", value(&consensus, ADMINS));
    Ok(())
}

#[cfg(test)]
mod tests;
