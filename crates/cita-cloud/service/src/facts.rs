//! Defines the data (facts) that the plugins of a node's services publish to each other, and the JSON schemas of that data.
//!
//! Facts describe a service's interface, so they do not depend on one implementation. For example, the controller plugin reads the storage
//! service's port from the facts. Another storage plugin can therefore use a different port.

use chain_plugin_sdk::{CallContext, Diagnostics, Provisioned};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// A service's gRPC port inside the pod.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Grpc {
    /// The port number.
    pub grpc_port: u16,
}

/// The data (facts) that the network plugin publishes about a node for other plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkFacts {
    /// gRPC port inside the pod.
    pub grpc_port: u16,
    /// The port on which other nodes connect to this node.
    pub p2p_port: u16,
    /// The node's public session key in hex, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_key: Option<String>,
}

/// The data (facts) that the KMS plugin publishes about a node or an account for other plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KmsFacts {
    /// The address, as `0x` and 40 hex digits.
    pub address: String,
    /// The ID of the key in the KMS.
    pub key_id: u64,
    /// The gRPC port inside the pod, or `None` for an account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grpc_port: Option<u16>,
}

/// The data (facts) that the controller plugin publishes about the chain for other plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ChainFacts {
    /// The chain ID, as `0x` and 64 hex digits.
    pub chain_id: String,
    /// Seconds between blocks.
    pub block_interval: u32,
    /// Hash of block 0: `0x` and 64 hex digits.
    pub genesis_hash: String,
    /// The number of genesis validators. It is absent if an earlier version of the plugin created the chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validators: Option<usize>,
    /// The release that created the chain's private keys, genesis and blocks. No other release can use this data. `None` means v4.0.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
}

/// The data (facts) that the stack plugin publishes about a node's Syncthing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SyncFacts {
    /// The node's Syncthing device ID.
    pub device_id: String,
}

/// Returns a `provision` result that only publishes `facts` for other plugins. The result contains no keys or certificates to store.
pub fn provisioned<T: Serialize>(facts: &T) -> Provisioned {
    Provisioned {
        keep: Vec::new(),
        facts: text(facts),
        notes: Vec::new(),
    }
}

/// Serializes facts as JSON with sorted keys.
pub fn text<T: Serialize>(facts: &T) -> String {
    // Convert to a `Value` first, because its maps are sorted.
    serde_json::to_value(facts).unwrap_or_default().to_string()
}

/// Returns the gRPC port of the `role` service on the current node.
pub fn grpc_port(at: &CallContext<'_>, role: &str) -> Result<u16, Diagnostics> {
    of::<Grpc>(at, role).map(|facts| facts.grpc_port)
}

/// Returns the facts that a service has published about the current node. `role` selects the service.
pub fn of<T: DeserializeOwned>(at: &CallContext<'_>, role: &str) -> Result<T, Diagnostics> {
    at.fact(&at.call.subject, role)
}

fn port(description: &str) -> Value {
    json!({"type": "integer", "minimum": 1, "maximum": 65535, "description": description})
}

fn count(description: &str) -> Value {
    json!({"type": "integer", "minimum": 1, "description": description})
}

/// Returns the schema of the consensus service's `quorum` fact.
pub(crate) fn quorum() -> Value {
    json!({
        "enum": ["majority", "two-thirds", "more-than-two-thirds"],
        "description": "how many validators must run (default: more-than-two-thirds)",
    })
}

/// Returns the schema of a string that consists of `0x` and `digits` hex digits.
fn hex(digits: u8, description: &str) -> Value {
    let pattern = format!("^0x[0-9a-f]{{{digits}}}$");
    json!({"type": "string", "pattern": pattern, "description": description})
}

/// Returns the JSON schema of the data (facts) that a plugin publishes. `role` is the plugin's role, such as `kms`. `kind` is what the
/// facts describe, such as `node`. Returns null if the role publishes no such facts. The schema allows extra properties.
pub fn schema(role: &str, kind: &str) -> Value {
    let grpc_port = || port("gRPC port inside the pod");
    let address = || hex(40, "account address: 0x followed by 40 hex digits");
    let key_id = || count("ID of the account's key in the KMS");
    let (properties, required) = match (role, kind) {
        ("network", "node") => (
            json!({
                "grpcPort": grpc_port(),
                "p2pPort": port("peer-to-peer port"),
                "publicKey": {"type": "string", "description": "public network key, in hex"},
            }),
            json!(["grpcPort", "p2pPort"]),
        ),
        ("consensus", "node") => (
            json!({"grpcPort": grpc_port(), "quorum": quorum()}),
            json!(["grpcPort"]),
        ),
        ("executor" | "storage" | "controller", "node") => {
            (json!({"grpcPort": grpc_port()}), json!(["grpcPort"]))
        }
        ("controller", "chain") => (
            json!({
                "chainId": hex(64, "chain ID: 0x followed by 64 hex digits"),
                "genesisHash": hex(64, "hash of the genesis block: 0x followed by 64 hex digits"),
                "blockInterval": count("seconds between blocks"),
                "validators": count("number of validators in the genesis block"),
                "release": {"type": "string", "description": "release that created the genesis block"},
            }),
            json!(["blockInterval", "chainId", "genesisHash"]),
        ),
        ("kms", "node") => (
            json!({"address": address(), "keyId": key_id(), "grpcPort": grpc_port()}),
            json!(["address", "grpcPort", "keyId"]),
        ),
        ("kms", "account") => (
            json!({"address": address(), "keyId": key_id()}),
            json!(["address", "keyId"]),
        ),
        _ => return Value::Null,
    };
    json!({"type": "object", "properties": properties, "required": required})
}

/// Returns whether the block interval is at most a minute. Only then can a node's readiness probe wait for the next block.
#[must_use]
pub fn has_blocks_often(at: &CallContext<'_>) -> bool {
    let chain: Option<ChainFacts> = at.fact(crate::CHAIN, "controller").ok();
    chain.is_none_or(|chain| chain.block_interval <= 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_written_with_sorted_keys() {
        let facts = KmsFacts {
            address: "0x01".to_owned(),
            key_id: 1,
            grpc_port: Some(50005),
        };
        assert_eq!(
            text(&facts),
            r#"{"address":"0x01","grpcPort":50005,"keyId":1}"#
        );
    }

    #[test]
    fn every_role_has_facts_about_a_node() {
        for role in [
            "network",
            "consensus",
            "executor",
            "storage",
            "controller",
            "kms",
        ] {
            let schema = schema(role, "node");
            assert_eq!(schema["type"], "object", "{role}");
            for (name, property) in schema["properties"].as_object().unwrap() {
                assert!(property["description"].is_string(), "{role} {name}");
            }
        }
        assert!(schema("network", "account").is_null());
    }
}
