//! Kafka brokers, and the orderers that use them, in the configuration of channels.
//!
//! An orderer finds Kafka by the brokers that are listed there when it starts, and a peer gets blocks from the orderers that
//! are. No consensus adds later ones: so that is done here, before the first ones may be down.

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

/// The configuration value with the addresses of brokers.
const BROKERS: &str = "KafkaBrokers";
/// The configuration value with the addresses of all orderers, at the root.
const ADDRESSES: &str = "OrdererAddresses";

/// An orderer's address, with the name of its organisation in channels.
#[derive(Debug, Clone, PartialEq, Eq)]
struct OrdererAddress {
    organization: String,
    address: String,
    /// The address of its Service, by which it may be listed since before it had a `host`.
    service: String,
}

/// Whether subjects of a kind were added after the first ones, so that a channel may lack them.
fn has_later(network: &Network, kind: &str) -> bool {
    let created = || network.of_kind(kind).map(|it| it.born_ms);
    created().min() != created().max()
}

/// The addresses of orderers that came after the first ones. Those are listed from the beginning on, and stay as they are.
fn later_orderers(network: &Network) -> Result<Vec<OrdererAddress>, Diagnostics> {
    let first = network.of_kind(kind::ORDERER).map(|it| it.born_ms).min();
    let later = network.of_kind(kind::ORDERER);
    let later = later.filter(|it| !it.foreign && Some(it.born_ms) != first);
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

/// Writes all brokers and orderers into the system channel and all other channels.
pub async fn name_later_nodes(
    context: &OperationContext,
    notes: &mut Diagnostics,
) -> Result<Vec<String>, Diagnostics> {
    let network = &context.network;
    let kinds = [kind::KAFKA, kind::ORDERER];
    if context.brokers.is_empty() || !kinds.iter().any(|it| has_later(network, it)) {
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

/// Replaces the brokers of a configuration that has some.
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

/// Adds the addresses of orderers wherever a configuration lists some: at its root, and at their organisations. Those of
/// other parties stay.
fn add_orderers(group: &mut ConfigGroup, orderers: &[OrdererAddress]) -> Result<(), Diagnostics> {
    let fault = fault_at("orderer", "");
    if let Some(value) = group.values.get_mut(ADDRESSES) {
        let mut all = OrdererAddresses::decode(value.value.as_slice())
            .map_err(|it| fault_at("orderer", "")(it))?;
        for orderer in orderers {
            let known = [&orderer.address, &orderer.service];
            if !known.into_iter().any(|it| all.addresses.contains(it)) {
                all.addresses.push(orderer.address.clone());
            }
        }
        value.value = all.encode_to_vec();
    }
    for orderer in orderers {
        let lists_own = group
            .groups
            .get(ORDERER)
            .and_then(|it| it.groups.get(&orderer.organization))
            .is_some_and(|it| it.values.contains_key("Endpoints"));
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
        // A `host` that it got since changes nothing.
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
