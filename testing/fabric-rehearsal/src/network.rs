//! The spec of a Fabric network.

use std::collections::BTreeMap;

use chain_rehearsal::Definition;
use fabric_service::{Release, STACK, role};
use serde_json::{Value, json};

pub use chain_rehearsal::Chain as Network;

/// Selects the plugin that runs the orderers of a test network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orderers {
    /// `orderer_raft`.
    Raft,
    /// `orderer_bft`.
    Bft,
    /// `orderer_solo`.
    Solo,
    /// `orderer_kafka`, with `kafka_zookeeper`.
    Kafka,
}

/// The settings that a user would write in `chain.yaml`.
#[derive(Debug, Clone)]
pub struct Spec {
    /// The Fabric release.
    pub release: Release,
    /// The orderer plugin.
    pub orderers: Orderers,
    /// The part of the spec that lists channels, peers and similar resources, such as `{"channels": [{"name": "mychannel"}], "peers": 2}`.
    pub kinds: Value,
    /// The options of each plugin, by the plugin's role. The options of the stack plugin itself are under the name `stack`.
    pub options: BTreeMap<String, Value>,
    /// The Unix time at which the spec is applied, in milliseconds.
    pub now_ms: u64,
    /// The seed for all random values.
    pub seed: u8,
}

/// Returns spec entries for two organizations with `peers` peers each, the channel `mychannel` and the chaincode `basic`.
pub fn kinds(orderers: u32, peers: u32) -> Value {
    json!({
        "orderers": orderers, "orgs": 2, "peers": peers,
        "channels": [{"name": "mychannel"}],
        "chaincodes": [{"name": "basic", "image": "registry.example/basic:1.0"}],
    })
}

impl Spec {
    /// Creates a spec without options, dated June 2025.
    pub fn new(release: Release, orderers: Orderers, kinds: &Value) -> Self {
        Self {
            release,
            orderers,
            kinds: kinds.clone(),
            options: BTreeMap::new(),
            now_ms: 1_750_000_000_000,
            seed: 1,
        }
    }
}

impl From<Spec> for Definition {
    fn from(settings: Spec) -> Self {
        let orderer = match settings.orderers {
            Orderers::Raft => "orderer_raft",
            Orderers::Bft => "orderer_bft",
            Orderers::Solo => "orderer_solo",
            Orderers::Kafka => "orderer_kafka",
        };
        let mut spec = settings.kinds;
        let uses_dind = settings.release == Release::V1_4 && spec.get("chaincodes").is_some();
        let mut add = |patch: Value| json_patch::merge(&mut spec, &patch);
        add(json!({"stack": STACK, "release": settings.release.name()}));
        for (role, plugin, is_used) in [
            (role::ORDERER, orderer, true),
            (
                role::KAFKA,
                "kafka_zookeeper",
                settings.orderers == Orderers::Kafka,
            ),
            (role::CHAINCODE, "dind", uses_dind),
            (
                role::CA,
                "fabric_ca",
                settings.options.contains_key(role::CA),
            ),
        ] {
            if is_used {
                add(json!({"services": {role: {"plugin": plugin}}}));
            }
        }
        for (role, options) in settings.options {
            add(match role.as_str() {
                role::STACK => json!({"options": options}),
                _ => json!({"services": {role: {"options": options}}}),
            });
        }
        Self {
            namespace: "home",
            spec,
            now_ms: settings.now_ms,
            seed: settings.seed,
        }
    }
}
