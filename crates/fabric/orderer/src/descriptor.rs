//! The descriptor of an orderer plugin, which declares the plugin's options, images, ports and volumes.

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_plugin_sdk::schema;
use fabric_service::container::{requests, with_variable_rules};
use fabric_service::descriptor::{disk, kinds, need, plugin, port, takes_identity};
use fabric_service::{CHAIN, Release, image, kind, port as ports, role};
use serde_json::Value;

use crate::options::PodOptions;
use crate::{CONTAINER, LEDGER, REPOSITORY};

/// The pod's environment variables that the user may override with the `env` setting.
const PRESETS: [&str; 3] = [
    "GENERAL_BACKOFF_MAXDELAY",
    "GENERAL_CLUSTER_RPCTIMEOUT",
    "GENERAL_KEEPALIVE_SERVERMININTERVAL",
];

/// Builds the descriptor of an orderer plugin. Such a plugin publishes the chain's consensus settings, and generates one pod per orderer.
/// `options` is the JSON schema of the plugin's own options.
pub fn descriptor(name: &str, summary: &str, series: &[Release], options: Value) -> Descriptor {
    let options = schema::merge([schema::of::<PodOptions>(), options]);
    Descriptor {
        options: with_variable_rules(image::by_release(options, REPOSITORY), "ORDERER", &PRESETS),
        on: [
            (Phase::Provision, kinds(&[CHAIN])),
            (Phase::Render, kinds(&[kind::ORDERER])),
        ]
        .into(),
        needs: vec![need(
            Phase::Render,
            role::MSP,
            Phase::Provision,
            kind::ORG,
            false,
        )],
        takes: takes_identity(),
        container: CONTAINER.to_owned(),
        // Declare the image under the same name in all orderer plugins. The user's image overrides then still apply after the chain
        // switches to another consensus plugin.
        images: image::images(CONTAINER, REPOSITORY),
        ports: listeners(series),
        volumes: vec![disk(LEDGER, "10Gi", kind::ORDERER)],
        resources: requests("50m", "128Mi"),
        ..plugin(name, role::ORDERER, summary, series)
    }
}

/// Returns the ports that an orderer listens on. For Fabric releases without a system channel, the list includes the port of the channel
/// participation API. That API listens only on the loopback interface.
pub fn listeners(series: &[Release]) -> Vec<Port> {
    let mut all = vec![
        port(ports::ORDERER, 7050, "peers", "rpc"),
        port(ports::ORDERER_OPS, 8443, "peers", "metrics"),
    ];
    if series.iter().any(|release| !release.system_channel()) {
        all.push(port(ports::ADMIN, 9443, "pod", "admin"));
    }
    for port in &mut all {
        // Allow the stack plugin to connect to this port. That plugin joins orderers to channels and checks their health.
        port.operators = vec![role::STACK.to_owned()];
    }
    all
}
