//! The system channel, from which Fabric 1.4 orderers create all other channels.

use chain_plugin_sdk::Diagnostics;
use fabric_service::{CHAIN, Network, Release, extra, kind};

use crate::client::context::{Channel, OperationContext};
use crate::options::Options;

/// Builds a [`Channel`] for the system channel, so that its configuration can be changed. The spec has no subject for it.
pub fn system_channel(context: &OperationContext) -> Result<Channel, Diagnostics> {
    let orders = context.orgs.iter().filter(|org| !org.orderers.is_empty());
    Ok(Channel {
        id: CHAIN.to_owned(),
        name: Options::of(&context.network.session.options)?.system_channel,
        about: extra::Channel {
            ordering: orders.map(|org| org.id.clone()).collect(),
            ..extra::Channel::default()
        },
        first: Vec::new(),
    })
}

/// Returns the name of the former system channel if the chain runs Fabric 2.5.
/// Orderers leave the system channel in that release, but each orderer reports stale metrics for it until the orderer restarts.
pub fn ended_system_channel(network: &Network) -> Result<Option<String>, Diagnostics> {
    let name = Options::of(&network.session.options)?.system_channel;
    let is_listed = network
        .of_kind(kind::CHANNEL)
        .any(|channel| channel.name == name);
    Ok((network.release == Release::V2_5 && !is_listed).then_some(name))
}
