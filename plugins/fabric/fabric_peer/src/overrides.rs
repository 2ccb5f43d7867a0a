//! Redirects a peer from former orderers to current ones, with Fabric's `addressOverrides`.
//!
//! A peer joins with block 0, and connects only to the orderers in the last config block that it has committed.
//! Changing the overrides restarts the peers.
//! So an override is added only when all orderers of some past configuration have been removed.

use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, RenderedBuilder, Subject, reference,
};
use fabric_channel::block::decode_config_block;
use fabric_channel::model::Consensus;
use fabric_channel::read::{channel_model, orderer_endpoints};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{self, EndpointHistory, NodeIdentity, OrgIdentity};
use fabric_service::{Network, extra, item, kind, port, role};
use serde_json::{Value, json};

use crate::CONTAINER;

/// The file with the TLS roots of the overridden orderers. For an overridden address, a peer ignores the channel's roots.
const ROOTS: &str = "orderer-roots.pem";
/// The mount path of [`ROOTS`].
const ROOTS_PATH: &str = "/etc/hyperledger/orderers/roots.pem";

/// The orderer address overrides of one peer.
#[derive(Debug, Default)]
pub struct AddressOverrides {
    /// Maps each former address to the current `host:port`.
    addresses: BTreeMap<String, String>,
    roots: BTreeSet<String>,
}

/// Caches the orderer address overrides by channel ID. Block 0 is large in a network with many organizations, so it is decoded only once
/// for all peers.
#[derive(Debug, Default)]
pub struct ChannelOverrides(RefCell<BTreeMap<String, AddressOverrides>>);

impl ChannelOverrides {
    /// Returns the overrides that the peers of an organization need.
    pub fn of(
        &self,
        at: &CallContext<'_>,
        network: &Network,
        org: &str,
    ) -> Result<AddressOverrides, Diagnostics> {
        let mut cache = self.0.borrow_mut();
        let mut all = AddressOverrides::default();
        for channel in network
            .of_kind(kind::CHANNEL)
            .filter(|channel| !channel.foreign)
        {
            let about: extra::Channel = extra::of(channel)?;
            // Skip imported channels that still have external orderers, because moving each of those orderers would restart all peers.
            if about.block.is_some() || !about.orgs.iter().any(|member| member == org) {
                continue;
            }
            let overrides = match cache.entry(channel.id.clone()) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    entry.insert(AddressOverrides::of_channel(at, network, channel)?)
                }
            };
            all.addresses.extend(overrides.addresses.clone());
            all.roots.extend(overrides.roots.clone());
        }
        Ok(all)
    }
}

impl AddressOverrides {
    fn of_channel(
        at: &CallContext<'_>,
        network: &Network,
        channel: &Subject,
    ) -> Result<Self, Diagnostics> {
        let mut all = Self::default();
        let block = at
            .host
            .kept(&reference(role::STACK, &channel.id, item::BLOCK));
        let marker = reference(role::STACK, &channel.id, item::IMPORTED);
        if let (Some(block), Some(_)) = (&block, at.host.kept(&marker)) {
            all.add_imported(at, network, &channel.name, block)?;
        } else {
            let founders = block
                .as_ref()
                .and_then(|block| consenters(&channel.name, block));
            for (address, certificate) in founders.unwrap_or_default() {
                if !is_current(network, &address) {
                    all.add(at, network, &address, &certificate)?;
                }
            }
        }
        let first = block.and_then(|block| decode_config_block(&block).ok());
        let mut history =
            Vec::from_iter(first.map(|block| orderer_endpoints(&channel.name, &block.group)));
        // Also read the channel history from the other parties' bundles, because a party that joined later has no other source for it.
        for copy in network
            .of_kind(kind::CHANNEL)
            .filter(|copy| copy.id.rsplit('/').next() == Some(&channel.name))
        {
            let facts: Option<EndpointHistory> = facts::optional(at, &copy.id, role::STACK)?;
            history.extend(facts.unwrap_or_default().orderer_endpoints);
        }
        for endpoints in history {
            let is_reachable = |address: &String| {
                let parsed = address
                    .rsplit_once(':')
                    .and_then(|(host, port)| Some((host.to_owned(), port.parse().ok()?)));
                all.addresses.contains_key(address)
                    || parsed.is_some_and(|address| is_current(network, &address))
            };
            if !endpoints.iter().any(is_reachable) {
                all.add_replaced(at, network, channel, endpoints)?;
            }
        }
        // Add overrides for organizations that have replaced or renewed their TLS CA.
        // Old config blocks lack the new CA, but an override brings its own TLS root certificates.
        let foreign = network
            .of_kind(kind::ORDERER)
            .filter(|orderer| orderer.foreign);
        let mut ordering: BTreeSet<String> = foreign
            .filter_map(|orderer| orderer.parent.clone())
            .collect();
        ordering.extend(extra::of::<extra::Channel>(channel)?.ordering);
        for org in ordering {
            let identity: Option<OrgIdentity> = facts::optional(at, &org, role::MSP)?;
            let Some(identity) = identity.filter(|identity| identity.trusted_tls_cas.is_some())
            else {
                continue;
            };
            all.roots.insert(identity.tls_roots());
            for orderer in network.children(&org, kind::ORDERER) {
                for (host, number) in network
                    .address(orderer, port::ORDERER)
                    .into_iter()
                    .chain(Network::outside(orderer, port::ORDERER))
                {
                    all.addresses
                        .insert(format!("{host}:{number}"), format!("{host}:{number}"));
                }
            }
        }
        Ok(all)
    }

    /// Maps the endpoints of removed orderers evenly to the channel's oldest orderers. Adding an orderer then rarely changes the
    /// overrides.
    fn add_replaced(
        &mut self,
        at: &CallContext<'_>,
        network: &Network,
        channel: &Subject,
        endpoints: BTreeSet<String>,
    ) -> Result<(), Diagnostics> {
        let mut targets = Vec::new();
        for org in extra::of::<extra::Channel>(channel)?.ordering {
            for orderer in network.children(&org, kind::ORDERER) {
                let identity: Option<NodeIdentity> = facts::optional(at, &orderer.id, role::MSP)?;
                let certificate = identity
                    .and_then(|identity| Certificate::parse_pem(&identity.tls_certificate).ok());
                if let (Some(certificate), Ok((host, port))) =
                    (certificate, network.address(orderer, port::ORDERER))
                    && certificate.covers(&host)
                {
                    targets.push((orderer.ordinal, format!("{host}:{port}"), org.clone()));
                }
            }
        }
        targets.sort();
        for (from, (_, to, org)) in endpoints.into_iter().zip(targets.iter().cycle()) {
            self.roots
                .insert(at.fact::<OrgIdentity>(org, role::MSP)?.tls_roots());
            self.addresses.insert(from, to.clone());
        }
        Ok(())
    }

    /// Redirects the orderer endpoints in an imported channel's block to the chain's own orderers, which have replaced them.
    /// Spreads the endpoints evenly over those orderers.
    fn add_imported(
        &mut self,
        at: &CallContext<'_>,
        network: &Network,
        channel: &str,
        block: &[u8],
    ) -> Result<(), Diagnostics> {
        let Some(model) = decode_config_block(block)
            .ok()
            .and_then(|block| channel_model(channel, &block.group).ok())
        else {
            return Ok(());
        };
        let mut old: BTreeSet<String> = model
            .organizations
            .into_iter()
            .flat_map(|org| org.endpoints)
            .collect();
        old.extend(
            model
                .orderer
                .into_iter()
                .flat_map(|orderer| orderer.addresses),
        );
        let orderers: Vec<&Subject> = network
            .of_kind(kind::ORDERER)
            .filter(|orderer| !orderer.foreign)
            .collect();
        for orderer in &orderers {
            let (host, number) = network.published(orderer, port::ORDERER)?;
            old.remove(&format!("{host}:{number}"));
        }
        for (from, orderer) in old.into_iter().zip(orderers.iter().cycle()) {
            let org: OrgIdentity = at.fact(&network.parent(orderer)?.id, role::MSP)?;
            self.roots.insert(org.tls_roots());
            let (host, number) = network.address(orderer, port::ORDERER)?;
            self.addresses.insert(from, format!("{host}:{number}"));
        }
        Ok(())
    }

    /// Redirects an old address to the orderer that has the same public key as `certificate`.
    /// Does nothing until that orderer's certificate covers its new host name.
    fn add(
        &mut self,
        at: &CallContext<'_>,
        network: &Network,
        (old_host, old_port): &Address,
        certificate: &str,
    ) -> Result<(), Diagnostics> {
        let Ok(old) = Certificate::parse_pem(certificate) else {
            return Ok(());
        };
        for orderer in network.of_kind(kind::ORDERER) {
            let identity: Option<NodeIdentity> = facts::optional(at, &orderer.id, role::MSP)?;
            let new = identity.and_then(|node| Certificate::parse_pem(&node.tls_certificate).ok());
            if let (Some(new), Ok((host, number))) = (new, network.address(orderer, port::ORDERER))
                && new.subject_public_key_info() == old.subject_public_key_info()
                && new.covers(&host)
            {
                let org: OrgIdentity = at.fact(&network.parent(orderer)?.id, role::MSP)?;
                self.roots.insert(org.tls_roots());
                let from = format!("{old_host}:{old_port}");
                self.addresses.insert(from, format!("{host}:{number}"));
            }
        }
        Ok(())
    }

    /// Returns the environment variable that passes the overrides to the peer, which parses it as YAML.
    pub fn variable(&self) -> Option<(String, String)> {
        let entry = |(from, to)| json!({"from": from, "to": to, "caCertsFile": ROOTS_PATH});
        let all: Value = self.addresses.iter().map(entry).collect();
        let name = "CORE_PEER_DELIVERYCLIENT_ADDRESSOVERRIDES";
        (!self.addresses.is_empty()).then(|| (name.to_owned(), all.to_string()))
    }

    /// Mounts the TLS roots file that the overrides refer to.
    pub fn mount(self, at: &CallContext<'_>, builder: RenderedBuilder) -> RenderedBuilder {
        if self.roots.is_empty() {
            return builder;
        }
        builder
            .file(ROOTS, Vec::from_iter(self.roots).join("\n"))
            .bind(
                CONTAINER,
                ROOTS_PATH,
                at.own(ROOTS),
                Delivery::Mounted,
                Change::Roll,
            )
    }
}

/// A host and a port.
type Address = (String, u16);

/// Returns whether an address still belongs to an orderer.
/// Also matches the long form of a Service name (`HOST.svc...`), which another party in the same cluster publishes.
fn is_current(network: &Network, (host, number): &Address) -> bool {
    let mut all = network.of_kind(kind::ORDERER).flat_map(|orderer| {
        network
            .address(orderer, port::ORDERER)
            .into_iter()
            .chain(Network::outside(orderer, port::ORDERER))
    });
    all.any(|known| {
        known.1 == *number && (known.0 == *host || known.0.starts_with(&format!("{host}.svc")))
    })
}

/// Returns the address and TLS certificate of each consenter in a block.
fn consenters(channel: &str, block: &[u8]) -> Option<Vec<(Address, String)>> {
    let group = decode_config_block(block).ok()?.group;
    Some(
        match channel_model(channel, &group).ok()?.orderer?.consensus {
            Consensus::Etcdraft { consenters, .. } => consenters
                .into_iter()
                .map(|consenter| ((consenter.host, consenter.port), consenter.server_tls_cert))
                .collect(),
            Consensus::Bft { consenters, .. } => consenters
                .into_iter()
                .map(|consenter| ((consenter.host, consenter.port), consenter.server_tls_cert))
                .collect(),
            _ => Vec::new(),
        },
    )
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Item, TestHost};
    use fabric_service::Release;
    use fabric_service::fixture::{self, ROLES, Size};

    use super::*;

    /// A genesis block whose only consenter is at 127.0.0.1:17050.
    const BLOCK: &[u8] =
        include_bytes!("../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");

    /// Returns the overrides for a network in which another party runs the consenter of the test block, and publishes it at `address`.
    fn overrides(address: &str) -> AddressOverrides {
        let mut all = fixture::topology(Release::V2_5, Size::default(), &ROLES);
        let mut subjects = all.subjects.iter_mut();
        let orderer = subjects
            .find(|subject| subject.kind == kind::ORDERER)
            .unwrap();
        orderer.foreign = true;
        orderer.endpoints[0].outside = Some(address.to_owned());
        let node = NodeIdentity {
            tls_certificate: consenters("mychannel", BLOCK).unwrap().remove(0).1,
            ..NodeIdentity::default()
        };
        let org = OrgIdentity {
            tls_ca_certificate: "root".to_owned(),
            ..OrgIdentity::default()
        };
        let block = Item {
            name: item::BLOCK.to_owned(),
            bytes: BLOCK.to_vec(),
            secret: false,
            media: String::new(),
        };
        let host = TestHost::new()
            .kept("channel/mychannel", role::STACK, &[block])
            .fact(&orderer.id, role::MSP, &json!(node))
            .fact(orderer.parent.as_ref().unwrap(), role::MSP, &json!(org));
        let call = TestHost::call("peer/peer0.org1", role::PEER, &json!({}), &[]);
        ChannelOverrides::default()
            .of(&host.at(&call), &Network::new(all).unwrap(), "org/org1")
            .unwrap()
    }

    #[test]
    fn the_address_of_block_0_leads_to_where_the_orderer_is() {
        let moved = overrides("localhost:443");
        let told: Value = serde_json::from_str(&moved.variable().unwrap().1).unwrap();
        let entry =
            json!({"from": "127.0.0.1:17050", "to": "localhost:443", "caCertsFile": ROOTS_PATH});
        assert_eq!(told, json!([entry]));
        assert_eq!(Vec::from_iter(moved.roots), ["root"]);
    }

    #[test]
    fn there_is_none_for_one_that_stayed_or_lacks_the_name_in_its_certificate() {
        for address in ["127.0.0.1:17050", "elsewhere.example:443"] {
            assert_eq!(overrides(address).variable(), None, "{address}");
        }
    }
}
