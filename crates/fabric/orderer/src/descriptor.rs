//! The descriptor of an orderer.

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

/// Builds the descriptor of an orderer plugin. Such a plugin publishes facts about the chain, and renders one pod per orderer. `options`
/// is the schema of the options that are specific to the plugin.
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
        // All orderer plugins use the same image name, so a chain can change its consensus and keep the user's image overrides.
        images: image::images(CONTAINER, REPOSITORY),
        ports: listeners(series),
        volumes: vec![disk(LEDGER, "10Gi", kind::ORDERER)],
        resources: requests("50m", "128Mi"),
        ..plugin(name, role::ORDERER, summary, series)
    }
}

/// Returns an orderer's ports. Releases without a system channel add the channel participation API, which listens only on loopback.
pub fn listeners(series: &[Release]) -> Vec<Port> {
    let mut all = vec![
        port(ports::ORDERER, 7050, "peers", "rpc"),
        port(ports::ORDERER_OPS, 8443, "peers", "metrics"),
    ];
    if series.iter().any(|release| !release.system_channel()) {
        all.push(port(ports::ADMIN, 9443, "pod", "admin"));
    }
    for port in &mut all {
        // The stack plugin connects to these ports to join orderers to channels and to check their health.
        port.operators = vec![role::STACK.to_owned()];
    }
    all
}
