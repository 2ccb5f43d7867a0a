//! Updates the addresses of this party's nodes in a channel's configuration, and finds the address that was last written.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, Host, Subject, reference};
use fabric_channel::block::decode_config_block;
use fabric_channel::edit::{self, Endpoint};
use fabric_channel::model::RaftConsenter;
use fabric_channel::read::organization_group;
use fabric_channel::tree::ORDERER;
use fabric_identity::certificate::Certificate;
use fabric_proto::Message as _;
use fabric_proto::configuration::{ConfigGroup, OrdererAddresses};
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{Network, item, kind, port, role};

use crate::client::context::fact;
use crate::config::consenters::{BFT, Listed, RAFT, listed, listed_as};
use crate::config::revoked::{IdentityState, remembered};
use crate::config::roster::Consenter;

/// Moves a consenter and its endpoint to the address in the spec. Returns the previous entry, or `None` if nothing changed.
///
/// Fails if the channel has exactly two consenters: if the other consenter could not reach the new address, the channel would lack the
/// quorum to revert the change.
pub fn move_consenter(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
) -> Result<Option<Listed>, Diagnostics> {
    let Some(there) = listed_as(group, consenter) else {
        return Ok(None);
    };
    if there.address() == consenter.address {
        return Ok(None);
    }
    if listed(group).is_some_and(|all| all.len() == 2) {
        let message = format!(
            "the channel has only two consenters: if {} is unreachable at {}, the channel loses quorum and the change cannot be reverted",
            there.address(),
            consenter.address
        );
        let hint = "add a third orderer first: kubectl chain run orderer-add";
        return Err(refuse_with("orderers", "/orgs", message, hint));
    }
    place_consenter(kind, group, consenter, &there, &consenter.raft)?;
    Ok(Some(there))
}

/// Returns whether the other consenters connect to a consenter's new address immediately.
/// Raft consenters do so only if the update also changes that consenter's certificate. BFT consenters never do.
/// Consenters that do not reconnect keep their existing connections until they restart.
pub fn is_dialed_at_once(kind: &str, before: &Listed, consenter: &Consenter) -> bool {
    kind == RAFT && before.certificate != consenter.raft.server_tls_cert.as_bytes()
}

/// Restores a consenter's previous address.
pub fn move_back(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
    before: &Listed,
) -> Result<(), Diagnostics> {
    let Some(there) =
        listed_as(group, consenter).filter(|entry| entry.address() != before.address())
    else {
        return Ok(());
    };
    let certificate = String::from_utf8_lossy(&before.certificate).into_owned();
    let place = RaftConsenter {
        host: before.host.clone(),
        port: u16::try_from(before.port).unwrap_or_default(),
        client_tls_cert: certificate.clone(),
        server_tls_cert: certificate,
    };
    place_consenter(kind, group, consenter, &there, &place)
}

fn place_consenter(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
    there: &Listed,
    place: &RaftConsenter,
) -> Result<(), Diagnostics> {
    let fault = fault_at("orderer", "");
    let port = u16::try_from(there.port).unwrap_or_default();
    let moved = if kind == BFT {
        let new = fabric_channel::model::BftConsenter {
            host: place.host.clone(),
            port: place.port,
            client_tls_cert: place.client_tls_cert.clone(),
            server_tls_cert: place.server_tls_cert.clone(),
            ..consenter.bft.clone()
        };
        edit::move_bft_consenter(group, &there.host, port, &new)
    } else {
        edit::replace_raft_consenter(group, &there.host, port, place)
    };
    moved.map_err(&fault)?;
    let organization = consenter.organization.as_str();
    let new = format!("{}:{}", place.host, place.port);
    edit::add_endpoint(
        group,
        Endpoint {
            organization,
            address: &new,
        },
    )
    .map_err(&fault)?;
    let old = there.address();
    if endpoints(group, organization).contains(&old) && old != new {
        let endpoint = Endpoint {
            organization,
            address: &old,
        };
        edit::remove_endpoint(group, endpoint).map_err(&fault)?;
    }
    Ok(())
}

/// Returns the orderer endpoints that a channel lists for an organization.
fn endpoints(group: &ConfigGroup, organization: &str) -> BTreeSet<String> {
    let value = organization_group(group, ORDERER, organization)
        .and_then(|org| org.values.get("Endpoints"));
    let all = value.and_then(|value| OrdererAddresses::decode(value.value.as_slice()).ok());
    all.unwrap_or_default().addresses.into_iter().collect()
}

/// Returns the address that channels list for a node, without querying the channels. Returns `None` if the node has no address.
///
/// For an orderer, uses the first of these that is available: the address that was last written to the
/// channels, the address in block 0, and the address in the spec.
pub fn known_address(network: &Network, host: &dyn Host, node: &Subject) -> Option<String> {
    let is_orderer = node.kind == kind::ORDERER;
    let port = if is_orderer {
        port::ORDERER
    } else {
        port::PEER
    };
    let (name, number) = network.published(node, port).ok()?;
    let wanted = format!("{name}:{number}");
    let identity: Option<NodeIdentity> = fact(host, &node.id, role::MSP).ok()?;
    let certificate = identity
        .map(|identity| identity.tls_certificate)
        .unwrap_or_default();
    if !is_orderer {
        // Check that the peer's certificate covers its host name. A peer announces its own address to other peers, but only after the
        // certificate covers that name.
        if Certificate::parse_pem(&certificate).is_ok_and(|parsed| !parsed.covers(&name)) {
            let (name, number) = network.address(node, port).ok()?;
            return Some(format!("{name}:{number}"));
        }
        return Some(wanted);
    }
    let state: IdentityState = remembered(host, &node.id);
    if !state.known_as.is_empty() {
        return Some(state.known_as);
    }
    let channels = network
        .of_kind(kind::CHANNEL)
        .filter(|channel| !channel.foreign);
    // Skip imported channels, whose block has the addresses from before the import.
    let channels = channels.filter(|channel| {
        host.kept(&reference(role::STACK, &channel.id, item::IMPORTED))
            .is_none()
    });
    let founded = channels.filter_map(|channel| {
        let block = host.kept(&reference(role::STACK, &channel.id, item::BLOCK))?;
        let group = decode_config_block(&block).ok()?.group;
        let all = listed(&group)?;
        let found = all
            .into_iter()
            .find(|entry| entry.has_key_of(&certificate))?;
        Some(found.address())
    });
    let mut founded: Vec<String> = founded.collect();
    founded.retain(|address| *address != wanted);
    Some(founded.pop().unwrap_or(wanted))
}

#[cfg(test)]
mod tests {
    use fabric_channel::model::BftConsenter;

    use super::*;
    use crate::config::describe::differences;
    use crate::config::fixture::channel;

    fn first(group: &ConfigGroup, organization: &str) -> Consenter {
        let there = listed(group).unwrap().remove(0);
        let certificate = String::from_utf8(there.certificate).unwrap();
        let raft = RaftConsenter {
            host: "o.example".to_owned(),
            port: 443,
            client_tls_cert: certificate.clone(),
            server_tls_cert: certificate.clone(),
        };
        Consenter {
            organization: organization.to_owned(),
            address: "o.example:443".to_owned(),
            bft: BftConsenter {
                id: 9,
                host: raft.host.clone(),
                port: 443,
                msp_id: organization.to_owned(),
                identity: "i".to_owned(),
                client_tls_cert: certificate.clone(),
                server_tls_cert: certificate,
            },
            raft,
        }
    }

    /// A moved consenter keeps its position, the consenter count stays the same, and the move can be reverted.
    #[test]
    fn a_consenter_moves_with_its_endpoint_and_back() {
        let bft = include_bytes!("../../../../../tests/fixtures/fabric/31-bft-app-genesis.block");
        let bft = decode_config_block(bft).unwrap().group;
        for (kind, before, org) in [(RAFT, channel(), "OrdererMSP"), (BFT, bft, "OrdererOrg")] {
            let consenter = first(&before, org);
            let mut group = before.clone();
            let old = move_consenter(kind, &mut group, &consenter)
                .unwrap()
                .unwrap();
            let all = listed(&group).unwrap();
            assert_eq!(all.len(), listed(&before).unwrap().len());
            assert_eq!(all[0].address(), "o.example:443");
            assert!(endpoints(&group, org).contains("o.example:443"), "{kind}");
            assert!(!endpoints(&group, org).contains(&old.address()), "{kind}");
            assert!(!is_dialed_at_once(kind, &old, &consenter));
            let renewed = Listed {
                certificate: b"the one before".to_vec(),
                ..old.clone()
            };
            assert_eq!(is_dialed_at_once(kind, &renewed, &consenter), kind == RAFT);
            let once = group.clone();
            assert!(
                move_consenter(kind, &mut group, &consenter)
                    .unwrap()
                    .is_none()
            );
            assert_eq!(group, once);
            move_back(kind, &mut group, &consenter, &old).unwrap();
            assert_eq!(listed(&group), listed(&before));
            let left = differences(&before, &group);
            assert!(left.len() <= 1, "only the order of endpoints: {left:?}");
        }
    }

    #[test]
    fn one_of_two_consenters_stays_where_it_is() {
        let mut group = channel();
        let consenter = first(&group, "OrdererMSP");
        let second = RaftConsenter {
            host: "orderer1.orderer".to_owned(),
            port: 7050,
            client_tls_cert: "c".to_owned(),
            server_tls_cert: "c".to_owned(),
        };
        edit::add_raft_consenter(&mut group, &second, None).unwrap();
        let fault = move_consenter(RAFT, &mut group, &consenter).unwrap_err();
        assert!(fault[0].message.contains("two consenters"), "{fault:?}");
        let third = RaftConsenter {
            host: "orderer2.orderer".to_owned(),
            ..second
        };
        edit::add_raft_consenter(&mut group, &third, None).unwrap();
        assert!(move_consenter(RAFT, &mut group, &consenter).is_ok());
    }
}
