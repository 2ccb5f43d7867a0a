//! Edits the BFT consenter set, and keeps the block validation policy in sync with it.

use fabric_proto::Message;
use fabric_proto::configuration::{
    ConfigGroup, ConfigPolicy, ConsensusType, Consenter, Orderers, smartbft,
};

use super::{EditError, Endpoint, add_endpoint, decode, group, remove_endpoint, set};
use crate::model::BftConsenter;
use crate::tree::{ADMINS, CHANNEL, ORDERER, bft_block_validation, bft_mapping, guarded, value};

/// The name of the policy that defines who must sign a block. With BFT, this policy must list exactly the consenters, in the same order as
/// the consenter set.
const VALIDATION: &str = "BlockValidation";

fn model(one: &Consenter) -> BftConsenter {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    BftConsenter {
        id: one.id,
        host: one.host.clone(),
        port: u16::try_from(one.port).unwrap_or(0),
        msp_id: one.msp_id.clone(),
        identity: text(&one.identity),
        client_tls_cert: text(&one.client_tls_cert),
        server_tls_cert: text(&one.server_tls_cert),
    }
}

/// Applies `change` to the consenters, and regenerates the block validation policy.
fn change_bft(
    root: &mut ConfigGroup,
    change: impl FnOnce(&mut Vec<Consenter>) -> Result<(), EditError>,
) -> Result<(), EditError> {
    let path = format!("/{CHANNEL}/{ORDERER}");
    let group = group(root, &[ORDERER])?;
    let consensus: ConsensusType = decode(group, &path, "ConsensusType", "ConsensusType")?;
    if consensus.r#type != "BFT" {
        return Err(EditError::Consensus {
            found: consensus.r#type,
            expected: "BFT",
        });
    }
    let mut orderers: Orderers = decode(group, &path, "Orderers", "Orderers")?;
    change(&mut orderers.consenter_mapping)?;
    let all: Vec<BftConsenter> = orderers.consenter_mapping.iter().map(model).collect();
    set(group, "Orderers", value(&orderers, ADMINS));
    let made = guarded(bft_block_validation(&all));
    let policy = group
        .policies
        .entry(VALIDATION.to_owned())
        .or_insert(ConfigPolicy {
            policy: None,
            ..made.clone()
        });
    policy.policy = made.policy;
    Ok(())
}

/// Changes a BFT consenter's address and TLS certificates. Its ID and signing identity stay the same.
pub fn move_bft_consenter(
    root: &mut ConfigGroup,
    host: &str,
    port: u16,
    new: &BftConsenter,
) -> Result<(), EditError> {
    change_bft(root, |all| {
        let taken = (new.host != host || new.port != port)
            && all.iter().any(|one| is_at(one, &new.host, new.port));
        if taken {
            return Err(EditError::Present {
                path: format!("consenter {}:{}", new.host, new.port),
            });
        }
        let slot = all
            .iter_mut()
            .find(|one| is_at(one, host, port))
            .ok_or_else(|| EditError::Absent {
                path: format!("consenter {host}:{port}"),
            })?;
        let moved = bft_mapping(new);
        slot.host = moved.host;
        slot.port = moved.port;
        slot.client_tls_cert = moved.client_tls_cert;
        slot.server_tls_cert = moved.server_tls_cert;
        Ok(())
    })
}

/// Applies `change` to the BFT options.
pub fn change_bft_options(
    root: &mut ConfigGroup,
    change: impl FnOnce(&mut smartbft::Options),
) -> Result<(), EditError> {
    let path = format!("/{CHANNEL}/{ORDERER}");
    let group = group(root, &[ORDERER])?;
    let mut consensus: ConsensusType = decode(group, &path, "ConsensusType", "ConsensusType")?;
    if consensus.r#type != "BFT" {
        return Err(EditError::Consensus {
            found: consensus.r#type,
            expected: "BFT",
        });
    }
    let mut options =
        smartbft::Options::decode(consensus.metadata.as_slice()).map_err(|source| {
            EditError::Decode {
                path: format!("{path}/ConsensusType"),
                kind: "BFT Options",
                source,
            }
        })?;
    change(&mut options);
    consensus.metadata = options.encode_to_vec();
    set(group, "ConsensusType", value(&consensus, ADMINS));
    Ok(())
}

fn is_at(consenter: &Consenter, host: &str, port: u16) -> bool {
    consenter.host == host && consenter.port == u32::from(port)
}

/// Adds a BFT consenter, and its endpoint if one is given. If the ID is 0 or already in use, the consenter gets the highest ID plus
/// one.
///
/// Add one consenter at a time, and wait until it has caught up. Adding a second consenter too early can break quorum.
pub fn add_bft_consenter(
    root: &mut ConfigGroup,
    consenter: &BftConsenter,
    endpoint: Option<Endpoint>,
) -> Result<(), EditError> {
    change_bft(root, |all| {
        let (host, port) = (&consenter.host, consenter.port);
        if all.iter().any(|one| is_at(one, host, port)) {
            return Err(EditError::Present {
                path: format!("consenter {host}:{port}"),
            });
        }
        let mut new = consenter.clone();
        if new.id == 0 || all.iter().any(|one| one.id == new.id) {
            let last = all.iter().map(|one| one.id).max();
            new.id = last.unwrap_or(0).saturating_add(1);
        }
        all.push(bft_mapping(&new));
        Ok(())
    })?;
    endpoint.map_or(Ok(()), |endpoint| add_endpoint(root, endpoint))
}

/// Removes a BFT consenter, and its endpoint if one is given.
pub fn remove_bft_consenter(
    root: &mut ConfigGroup,
    host: &str,
    port: u16,
    endpoint: Option<Endpoint>,
) -> Result<(), EditError> {
    change_bft(root, |all| {
        let before = all.len();
        all.retain(|one| !is_at(one, host, port));
        if all.len() == before {
            return Err(EditError::Absent {
                path: format!("consenter {host}:{port}"),
            });
        }
        Ok(())
    })?;
    endpoint.map_or(Ok(()), |endpoint| remove_endpoint(root, endpoint))
}

/// Replaces the certificate with which a BFT consenter signs blocks. Fails if the channel has no consenter at that address.
pub fn set_bft_identity(
    root: &mut ConfigGroup,
    host: &str,
    port: u16,
    certificate: &str,
) -> Result<(), EditError> {
    change_bft(root, |consenters| {
        let consenter = consenters
            .iter_mut()
            .find(|consenter| is_at(consenter, host, port));
        consenter
            .ok_or_else(|| EditError::Absent {
                path: format!("consenter {host}:{port}"),
            })?
            .identity = certificate.into();
        Ok(())
    })
}
