//! Reads and edits a channel's consenters, the orderers that take part in consensus.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::block::decode_config_block;
use fabric_channel::edit::{self, Endpoint};
use fabric_channel::model::Release;
use fabric_channel::read::{organization_group, release_of, subgroup};
use fabric_channel::tree::ORDERER;
use fabric_identity::certificate::Certificate;
use fabric_proto::Message as _;
use fabric_proto::configuration::{
    ConfigGroup, ConsensusState, ConsensusType, OrdererAddresses, Orderers, etcdraft,
};
use fabric_service::fault::{at as fault_at, refuse_with};

use crate::client::context::{Channel, Node};
use crate::config::roster::Consenter;

/// The Raft consensus type. Its consenters are listed in the channel's configuration.
pub const RAFT: &str = "etcdraft";
/// The BFT consensus type. Its consenters are listed in the channel's configuration.
pub const BFT: &str = "BFT";

/// The minimum number of BFT consenters. With fewer, one faulty consenter halts the channel.
const MIN_BFT_CONSENTERS: usize = 4;

/// A consenter in a channel's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The host that the other consenters connect to.
    pub host: String,
    /// The port that the other consenters connect to.
    pub port: u32,
    /// The TLS server certificate in PEM format.
    pub certificate: Vec<u8>,
}

impl Listed {
    /// Returns whether this entry has the same public key as a TLS certificate. An orderer identifies its own entry by key, because its
    /// address may change and its certificate may be renewed.
    pub fn has_key_of(&self, certificate: &str) -> bool {
        if certificate.is_empty() {
            return false;
        }
        if self.certificate == certificate.as_bytes() {
            return true;
        }
        let key = |text: &str| {
            let certificate = Certificate::parse_pem(text).ok()?;
            Some(certificate.subject_public_key_info().to_vec())
        };
        let own = key(&String::from_utf8_lossy(&self.certificate));
        own.is_some() && own == key(certificate)
    }

    /// Returns whether this entry refers to `orderer`, by TLS key or by host. The host still matches after the orderer's key is
    /// replaced.
    pub fn is(&self, orderer: &Node) -> bool {
        self.host == orderer.host
            || (self.host == orderer.known_as && self.port == u32::from(orderer.known_port))
            || self.has_key_of(&orderer.tls_certificate)
    }

    /// Returns the address as `host:port`.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Returns whether this consenter belongs to any of the given organizations.
    /// This is true if one of the organizations lists the consenter's address as an endpoint.
    /// It is also true if the channel has no other ordering organization.
    pub fn belongs_to<'a>(
        &self,
        group: &ConfigGroup,
        organizations: impl Iterator<Item = &'a str>,
    ) -> bool {
        let organizations: Vec<&str> = organizations
            .filter_map(|id| Some(subgroup(group.groups.get(ORDERER)?, id)?.0.as_str()))
            .collect();
        let (own, others): (Vec<String>, Vec<String>) = ordering_organizations(group)
            .into_iter()
            .partition(|name| organizations.contains(&name.as_str()));
        let address = self.address();
        others.is_empty() || own.iter().any(|name| has_endpoint(group, name, &address))
    }
}

fn ordering_organizations(group: &ConfigGroup) -> Vec<String> {
    let orderer = group.groups.get(ORDERER).into_iter();
    orderer
        .flat_map(|orderer| orderer.groups.keys().cloned())
        .collect()
}

/// The consensus type of a channel, with its settings and state.
pub fn consensus_type(group: &ConfigGroup) -> Option<ConsensusType> {
    let value = group.groups.get(ORDERER)?.values.get("ConsensusType")?;
    ConsensusType::decode(value.value.as_slice()).ok()
}

/// Whether a channel is in maintenance mode.
pub fn is_in_maintenance(group: &ConfigGroup) -> bool {
    consensus_type(group)
        .is_some_and(|consensus| consensus.state == ConsensusState::Maintenance as i32)
}

/// Returns a channel's consenters in order, or `None` if its consensus type does not list consenters.
pub fn listed(group: &ConfigGroup) -> Option<Vec<Listed>> {
    let orderer = group.groups.get(ORDERER)?;
    let consensus = consensus_type(group)?;
    match consensus.r#type.as_str() {
        RAFT => {
            let metadata = etcdraft::ConfigMetadata::decode(consensus.metadata.as_slice()).ok()?;
            let all = metadata.consenters.into_iter().map(|consenter| Listed {
                host: consenter.host,
                port: consenter.port,
                certificate: consenter.server_tls_cert,
            });
            Some(all.collect())
        }
        BFT => {
            let value = orderer.values.get("Orderers")?;
            let orderers = Orderers::decode(value.value.as_slice()).ok()?;
            let all = orderers
                .consenter_mapping
                .into_iter()
                .map(|consenter| Listed {
                    host: consenter.host,
                    port: consenter.port,
                    certificate: consenter.server_tls_cert,
                });
            Some(all.collect())
        }
        _ => None,
    }
}

/// Returns the host and port of each consenter, or `None` if the consensus type does not list consenters.
pub fn consenters(group: &ConfigGroup) -> Option<Vec<(String, u32)>> {
    let all = listed(group)?.into_iter();
    Some(all.map(|entry| (entry.host, entry.port)).collect())
}

/// Finds the channel's entry for an orderer, which may still have an earlier address.
pub fn listed_as(group: &ConfigGroup, consenter: &Consenter) -> Option<Listed> {
    let all = listed(group)?;
    let here = |entry: &&Listed| {
        entry.host == consenter.raft.host && entry.port == u32::from(consenter.raft.port)
    };
    let found = all.iter().find(here);
    let by_key = || {
        all.iter()
            .find(|entry| entry.has_key_of(&consenter.raft.server_tls_cert))
    };
    found.or_else(by_key).cloned()
}

/// Returns whether `address` is one of an organization's orderer endpoints.
pub fn has_endpoint(group: &ConfigGroup, organization: &str, address: &str) -> bool {
    let value = organization_group(group, ORDERER, organization)
        .and_then(|org| org.values.get("Endpoints"));
    let Some(value) = value else { return false };
    OrdererAddresses::decode(value.value.as_slice())
        .is_ok_and(|all| all.addresses.iter().any(|endpoint| endpoint == address))
}

/// Adds an orderer to the channel's consenters, but not to the endpoints that clients connect to. Returns the address that the channel
/// lists for the orderer.
pub fn add_vote(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
) -> Result<String, Diagnostics> {
    // If the orderer is already a consenter, keep its listed address, even if that address is outdated. Only `address-update` changes it.
    if let Some(entry) = listed_as(group, consenter) {
        return Ok(entry.address());
    }
    let added = if kind == BFT {
        edit::add_bft_consenter(group, &consenter.bft, None)
    } else {
        edit::add_raft_consenter(group, &consenter.raft, None)
    };
    added.map_err(fault_at("orderer", ""))?;
    Ok(consenter.address.clone())
}

/// Makes an orderer a consenter, and adds its address to the endpoints of its organization.
pub fn add_consenter(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
) -> Result<(), Diagnostics> {
    let address = add_vote(kind, group, consenter)?;
    if has_endpoint(group, &consenter.organization, &address) {
        return Ok(());
    }
    let endpoint = Endpoint {
        organization: &consenter.organization,
        address: &address,
    };
    edit::add_endpoint(group, endpoint).map_err(fault_at("orderer", ""))
}

/// Removes an orderer from the consenters, and its address from its organization's endpoints.
pub fn remove_consenter(
    kind: &str,
    group: &mut ConfigGroup,
    consenter: &Consenter,
) -> Result<(), Diagnostics> {
    if let Some(entry) = listed_as(group, consenter) {
        remove_listed(kind, group, &entry)?;
    }
    remove_address(group, &consenter.address)
}

/// Removes an entry from the consenters, and its address from the orderer endpoints.
pub fn remove_listed(
    kind: &str,
    group: &mut ConfigGroup,
    entry: &Listed,
) -> Result<(), Diagnostics> {
    let port = u16::try_from(entry.port).unwrap_or_default();
    let removed = if kind == BFT {
        let left = consenters(group).map_or(0, |all| all.len().saturating_sub(1));
        if left < MIN_BFT_CONSENTERS {
            return Err(too_few(left));
        }
        edit::remove_bft_consenter(group, &entry.host, port, None)
    } else {
        edit::remove_raft_consenter(group, &entry.host, port, None)
    };
    removed.map_err(fault_at("orderer", ""))?;
    remove_address(group, &entry.address())
}

fn remove_address(group: &mut ConfigGroup, address: &str) -> Result<(), Diagnostics> {
    for organization in &ordering_organizations(group) {
        if has_endpoint(group, organization, address) {
            let endpoint = Endpoint {
                organization,
                address,
            };
            edit::remove_endpoint(group, endpoint).map_err(fault_at("orderer", ""))?;
            add_placeholder(group, organization)?;
        }
    }
    Ok(())
}

/// Adds a dummy address (the placeholder endpoint) to an ordering organization that has no endpoints. Does so only if the channel requires
/// an endpoint for each ordering organization.
pub fn add_placeholder(group: &mut ConfigGroup, organization: &str) -> Result<(), Diagnostics> {
    if release_of(group) < Release::V3_1
        || organization_group(group, ORDERER, organization)
            .is_none_or(|org| org.values.contains_key("Endpoints"))
    {
        return Ok(());
    }
    let endpoint = Endpoint {
        organization,
        address: edit::PLACEHOLDER_ENDPOINT,
    };
    edit::add_endpoint(group, endpoint).map_err(fault_at("orderer", ""))
}

fn too_few(left: usize) -> Diagnostics {
    let message = format!(
        "the channel would have {left} consenters, but BFT needs {MIN_BFT_CONSENTERS} to tolerate one faulty consenter"
    );
    let hint = "add another orderer before you remove this one: kubectl chain run orderer-add";
    refuse_with("orderer", "", message, hint)
}

/// Returns whether block 0 lists an orderer as a consenter. Any other orderer is a follower until a config update adds it.
pub fn is_founding_consenter(channel: &Channel, orderer: &Node) -> bool {
    is_consenter_in_block(&channel.first, |entry| entry.is(orderer))
}

/// Returns whether the encoded block (`first`) lists a consenter for which `is_wanted` returns true.
pub fn is_consenter_in_block(first: &[u8], is_wanted: impl Fn(&Listed) -> bool) -> bool {
    // If the orderers created block 0, `first` holds a creation transaction instead of a block. The consenters cannot be read from it.
    let Ok(block) = decode_config_block(first) else {
        return false;
    };
    listed(&block.group).is_none_or(|all| all.iter().any(is_wanted))
}

#[cfg(test)]
mod tests {
    use fabric_channel::model::{BftConsenter, RaftConsenter};
    use fabric_service::extra;

    use super::*;
    use crate::config::describe::differences;
    use crate::config::fixture::channel;

    fn fourth() -> Consenter {
        Consenter {
            organization: "OrdererMSP".to_owned(),
            address: "orderer9.orderer:7050".to_owned(),
            raft: RaftConsenter {
                host: "orderer9.orderer".to_owned(),
                port: 7050,
                client_tls_cert: "c".to_owned(),
                server_tls_cert: "c".to_owned(),
            },
            bft: BftConsenter {
                id: 9,
                host: "orderer9.orderer".to_owned(),
                port: 7050,
                msp_id: "OrdererMSP".to_owned(),
                identity: "i".to_owned(),
                client_tls_cert: "c".to_owned(),
                server_tls_cert: "c".to_owned(),
            },
        }
    }

    /// Returns a BFT channel with four consenters.
    fn bft() -> ConfigGroup {
        let bytes = include_bytes!("../../../../../tests/fixtures/fabric/31-bft-app-genesis.block");
        decode_config_block(bytes).unwrap().group
    }

    /// Returns the consenter entry of a fourth orderer. The entry uses the organization name from the test channel for the consensus type
    /// `kind`.
    fn of(kind: &str) -> Consenter {
        let mut fourth = fourth();
        if kind == BFT {
            "OrdererOrg".clone_into(&mut fourth.organization);
        }
        fourth
    }

    #[test]
    fn who_comes_goes_again_and_twice_is_once() {
        for (kind, before) in [(RAFT, channel()), (BFT, bft())] {
            let (fourth, count) = (of(kind), consenters(&before).unwrap().len());
            let mut group = before.clone();
            add_consenter(kind, &mut group, &fourth).unwrap();
            assert_eq!(consenters(&group).unwrap().len(), count + 1);
            let org = fourth.organization.as_str();
            assert!(has_endpoint(&group, org, "orderer9.orderer:7050"));
            let once = group.clone();
            add_consenter(kind, &mut group, &fourth).unwrap();
            assert_eq!(group, once);
            // Adding an existing consenter restores its missing endpoint.
            let endpoint = Endpoint {
                organization: org,
                address: "orderer9.orderer:7050",
            };
            edit::remove_endpoint(&mut group, endpoint).unwrap();
            add_consenter(kind, &mut group, &fourth).unwrap();
            assert_eq!(group, once);
            for _ in 0..2 {
                remove_consenter(kind, &mut group, &fourth).unwrap();
                assert!(differences(&before, &group).is_empty());
            }
        }
    }

    #[test]
    fn bft_keeps_four() {
        let mut group = bft();
        let (host, port) = consenters(&group).unwrap().remove(0);
        let mut first = of(BFT);
        first.raft.host = host;
        first.raft.port = u16::try_from(port).unwrap();
        let before = group.clone();
        let fault = remove_consenter(BFT, &mut group, &first).unwrap_err();
        assert!(fault[0].message.contains("3 consenters"), "{fault:?}");
        assert_eq!(group, before);
        add_consenter(BFT, &mut group, &of(BFT)).unwrap();
        remove_consenter(BFT, &mut group, &first).unwrap();
        assert_eq!(consenters(&group).unwrap().len(), 4);
    }

    #[test]
    fn founders_stand_in_block_0() {
        let mut channel = Channel {
            id: String::new(),
            name: String::new(),
            about: extra::Channel::default(),
            first: include_bytes!(
                "../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block"
            )
            .to_vec(),
        };
        let hosts = consenters(&decode_config_block(&channel.first).unwrap().group).unwrap();
        let node = |host: &str, certificate: &str| Node {
            id: String::new(),
            name: String::new(),
            host: host.to_owned(),
            known_as: host.to_owned(),
            known_port: 7050,
            tls_certificate: certificate.to_owned(),
            tls_ca: Vec::new(),
        };
        let stranger = node("orderer9.orderer", "c");
        assert!(is_founding_consenter(&channel, &node(&hosts[0].0, "")));
        assert!(!is_founding_consenter(&channel, &stranger));
        // An orderer that has moved is recognized by its key.
        let first = listed(&decode_config_block(&channel.first).unwrap().group)
            .unwrap()
            .remove(0);
        let certificate = String::from_utf8(first.certificate).unwrap();
        let moved = node("orderer.example", &certificate);
        assert!(is_founding_consenter(&channel, &moved));
        channel.first =
            include_bytes!("../../../../../tests/fixtures/fabric/14-solo-genesis.block").to_vec();
        assert!(
            is_founding_consenter(&channel, &stranger),
            "who is no consenter is none from the beginning on"
        );
    }
}
