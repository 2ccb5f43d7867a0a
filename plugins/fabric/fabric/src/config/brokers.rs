//! Adds new Kafka brokers, and the orderers that use them, to the configuration of channels.
//!
//! An orderer connects to the brokers that the configuration lists when it starts, and a peer pulls blocks from the listed orderers.
//! Fabric does not add new nodes to these lists, so this module does, before the original nodes can go down.

use chain_plugin_sdk::{Diagnostics, warning};
use fabric_channel::edit::{self, Endpoint};
use fabric_channel::tree::ORDERER;
use fabric_proto::Message as _;
use fabric_proto::configuration::{ConfigGroup, KafkaBrokers, OrdererAddresses};
use fabric_service::fault::at as fault_at;
use fabric_service::{Network, extra, kind, port};

use crate::client::context::OperationContext;
use crate::config::change::{self, ChangeOutcome};
use crate::config::consenters::has_endpoint;
use crate::config::system_channel::system_channel;

/// The key of the config value that lists the brokers.
const BROKERS: &str = "KafkaBrokers";
/// The key of the channel-level config value that lists all orderers.
const ADDRESSES: &str = "OrdererAddresses";

/// An orderer's address, with the MSP ID of its organization.
#[derive(Debug, Clone, PartialEq, Eq)]
struct OrdererAddress {
    organization: String,
    address: String,
    /// The address of the orderer's Service. A channel may still list this address if the orderer got its external `host` later.
    service: String,
}

/// Returns whether any node of this `kind` was added after the chain was created. Channels may not list such a node yet.
fn has_later(network: &Network, kind: &str) -> bool {
    let created = || network.of_kind(kind).map(|subject| subject.born_ms);
    created().min() != created().max()
}

/// Returns the addresses of orderers that were added later. The initial orderers are already listed, and their entries stay unchanged.
fn later_orderers(network: &Network) -> Result<Vec<OrdererAddress>, Diagnostics> {
    let first = network
        .of_kind(kind::ORDERER)
        .map(|orderer| orderer.born_ms)
        .min();
    let later = network.of_kind(kind::ORDERER);
    let later = later.filter(|orderer| !orderer.foreign && Some(orderer.born_ms) != first);
    let mut all = Vec::new();
    for orderer in later {
        let about: extra::Org = extra::of(network.parent(orderer)?)?;
        let (host, port) = network.published(orderer, port::ORDERER)?;
        let (service, number) = network.address(orderer, port::ORDERER)?;
        all.push(OrdererAddress {
            organization: about.msp_id,
            address: format!("{host}:{port}"),
            service: format!("{service}:{number}"),
        });
    }
    Ok(all)
}

/// Writes all brokers and orderers to the system channel and to every application channel.
pub async fn name_later_nodes(
    context: &OperationContext,
    notes: &mut Diagnostics,
) -> Result<Vec<String>, Diagnostics> {
    let network = &context.network;
    let kinds = [kind::KAFKA, kind::ORDERER];
    if context.brokers.is_empty() || !kinds.iter().any(|kind| has_later(network, kind)) {
        return Ok(Vec::new());
    }
    let orderers = later_orderers(network)?;
    let system = system_channel(context)?;
    let mut lines = Vec::new();
    for channel in std::iter::once(&system).chain(&context.channels) {
        let name = &channel.name;
        let edit = |group: &mut ConfigGroup| {
            set_brokers(group, &context.brokers);
            add_orderers(group, &orderers)
        };
        match change::apply(context, channel, edit).await? {
            ChangeOutcome::Unchanged => {}
            ChangeOutcome::Applied(_) => {
                lines.push(format!("channel {name} now lists all brokers and orderers"));
            }
            ChangeOutcome::Pending(_) => {
                let message = format!(
                    "channel {name} lists only the original brokers and orderers, and other organizations must sign the update; \
                     until then, an orderer cannot start while those brokers are down, and peers receive no blocks while those \
                     orderers are down"
                );
                notes.push(warning("brokers", "", message));
            }
        }
    }
    Ok(lines)
}

/// Replaces the broker list, if the configuration has one.
fn set_brokers(group: &mut ConfigGroup, brokers: &[String]) {
    let value = group
        .groups
        .get_mut(ORDERER)
        .and_then(|orderer| orderer.values.get_mut(BROKERS));
    if let Some(value) = value {
        let brokers = brokers.to_vec();
        value.value = KafkaBrokers { brokers }.encode_to_vec();
    }
}

/// Adds orderer addresses to each list that the configuration already has, at the channel level and per organization. Keeps the
/// addresses of other parties.
fn add_orderers(group: &mut ConfigGroup, orderers: &[OrdererAddress]) -> Result<(), Diagnostics> {
    let fault = fault_at("orderer", "");
    if let Some(value) = group.values.get_mut(ADDRESSES) {
        let mut all = OrdererAddresses::decode(value.value.as_slice())
            .map_err(|error| fault_at("orderer", "")(error))?;
        for orderer in orderers {
            let known = [&orderer.address, &orderer.service];
            if !known
                .into_iter()
                .any(|address| all.addresses.contains(address))
            {
                all.addresses.push(orderer.address.clone());
            }
        }
        value.value = all.encode_to_vec();
    }
    for orderer in orderers {
        let lists_own = group
            .groups
            .get(ORDERER)
            .and_then(|section| section.groups.get(&orderer.organization))
            .is_some_and(|org| org.values.contains_key("Endpoints"));
        if lists_own && !has_endpoint(group, &orderer.organization, &orderer.service) {
            let endpoint = Endpoint {
                organization: &orderer.organization,
                address: &orderer.address,
            };
            edit::add_endpoint(group, endpoint).map_err(&fault)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use fabric_channel::block::decode_config_block;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    fn addresses(group: &ConfigGroup) -> Vec<String> {
        let value = &group.values[ADDRESSES];
        OrdererAddresses::decode(value.value.as_slice())
            .unwrap()
            .addresses
    }

    #[test]
    fn an_orderer_that_came_later_is_listed_once() {
        let bytes =
            include_bytes!("../../../../../tests/fixtures/fabric/14-solo-genesis.block").as_slice();
        let mut group = decode_config_block(bytes).unwrap().group;
        let first = addresses(&group);
        let later = [OrdererAddress {
            organization: "OrdererMSP".to_owned(),
            address: "orderer3.orderer:7050".to_owned(),
            service: "orderer3.orderer:7050".to_owned(),
        }];
        for _ in 0..2 {
            add_orderers(&mut group, &later).unwrap();
            let mut expected = first.clone();
            expected.push("orderer3.orderer:7050".to_owned());
            assert_eq!(addresses(&group), expected);
        }
        // If an orderer that is already listed gets an external `host` later, the channel's configuration does not change.
        let [mut moved] = later;
        "o.example:443".clone_into(&mut moved.address);
        let before = group.clone();
        add_orderers(&mut group, &[moved]).unwrap();
        assert_eq!(group, before);
    }

    #[test]
    fn the_first_orderers_keep_the_addresses_that_channels_were_made_with() {
        let mut all = topology(Release::V1_4, Size::default(), &ROLES);
        for subject in &mut all.subjects {
            if subject.kind == kind::ORDERER {
                subject.endpoints[0].outside = Some("o.example:443".to_owned());
            }
            if subject.id == "orderer/orderer2.orderer" {
                subject.born_ms += 1;
            }
        }
        let later = later_orderers(&Network::new(all).unwrap()).unwrap();
        assert_eq!(later.len(), 1);
        assert_eq!(later[0].service, "orderer2.orderer:7050");
        assert_eq!(later[0].address, "o.example:443");
    }
}
