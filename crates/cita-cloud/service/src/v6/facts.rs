//! The facts that the 6.7 plugins publish to each other, and their JSON schemas.

use chain_plugin_sdk::{CallContext, Diagnostics, Provisioned};
use cita_cloud_formats::log4rs::LogLevel;
use cita_cloud_formats::service::Service;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::facts;

/// The data (facts) that a service's plugin publishes about a node for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceFacts {
    /// gRPC port inside the pod.
    pub grpc_port: u16,
    /// The service's sections of `config.toml`, by name. The stack replaces an empty `domain` with the node's name.
    pub config: Map<String, Value>,
    /// The port on which other nodes connect to this node. Only the network service sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p2p_port: Option<u16>,
    /// The address with which the node votes. Only the consensus service sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validator_address: Option<String>,
}

/// The data (facts) that the crypto plugin publishes about a node or an account for other plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CryptoFacts {
    /// The address, as 40 hex digits.
    pub address: String,
    /// The crypto family: `sm` or `eth`.
    pub family: String,
}

impl ServiceFacts {
    /// Creates the facts of a service that has one configuration section.
    pub fn new(service: Service, section: &str, table: Value) -> Self {
        Self {
            grpc_port: service.grpc_port(),
            config: Map::from_iter([(section.to_owned(), table)]),
            ..Self::default()
        }
    }

    /// Returns a `provision` result that only publishes this data for other plugins. The result contains no keys or certificates to store.
    pub fn provisioned(&self) -> Provisioned {
        facts::provisioned(self)
    }
}

/// Returns the name of the container port for a service's metrics.
#[must_use]
pub fn metrics_port_name(service: Service) -> String {
    format!("{}-m", service.name())
}

/// Returns a service's metrics port, which is its gRPC port plus 10000.
#[must_use]
pub const fn metrics_port(service: Service) -> u16 {
    service.grpc_port() + 10_000
}

/// Returns the value of the `logLevel` option, or the default level.
pub fn log_level(at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let options: crate::log::LogOptions = at.options()?;
    Ok(options
        .level
        .unwrap_or_else(|| LogLevel::default().name().to_owned()))
}

/// Returns the `log_config` table, which every service except `consensus_raft` has.
pub fn log_config(at: &CallContext<'_>, service: Service) -> Result<Value, Diagnostics> {
    let level = log_level(at)?;
    Ok(json!({"filter": level, "max_level": level, "service_name": service.name()}))
}

fn hex(least: u8, most: u8, description: &str) -> Value {
    let pattern = format!("^([0-9a-f]{{{least}}}|[0-9a-f]{{{most}}})$");
    json!({"type": "string", "pattern": pattern, "description": description})
}

/// Returns the JSON schema of the data (facts) that a plugin publishes. `role` is the plugin's role, such as `crypto`. `kind` is what the
/// facts describe, such as `node`. Returns null if the role publishes no such facts. The schema allows extra properties.
pub fn schema(role: &str, kind: &str) -> Value {
    let port = |description: &str| json!({"type": "integer", "minimum": 1, "maximum": 65535, "description": description});
    let mut properties = json!({
        "grpcPort": port("gRPC port inside the pod"),
        "config": {
            "type": "object", "additionalProperties": {"type": "object"},
            "description": "release 6.7: the service's sections of `config.toml`, without secrets; an empty `domain` is replaced with the node's name",
        },
    });
    let mut required = vec!["config", "grpcPort"];
    let more = match (role, kind) {
        ("network", "node") => Some(("p2pPort", port("peer-to-peer port"))),
        ("consensus", "node") => Some((
            "validatorAddress",
            hex(
                40,
                96,
                "release 6.7: the node's validator address, 40 or 96 hex digits",
            ),
        )),
        ("executor" | "storage" | "controller", "node") => None,
        ("controller", "chain") => return facts::schema(role, kind),
        ("crypto", "node" | "account") => {
            return json!({
                "type": "object",
                "properties": {
                    "address": hex(40, 40, "account address: 40 hex digits"),
                    "family": {"type": "string", "enum": ["sm", "eth"], "description": "crypto family (curve and hash) of the chain"},
                },
                "required": ["address", "family"],
            });
        }
        _ => return Value::Null,
    };
    if let (Some((name, schema)), Some(all)) = (more, properties.as_object_mut()) {
        all.insert(name.to_owned(), schema);
        required.push(name);
        if role == "consensus" {
            all.insert("quorum".to_owned(), facts::quorum());
        }
    }
    json!({"type": "object", "properties": properties, "required": required})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_ten_thousand_above() {
        let ports: Vec<u16> = Service::ALL.into_iter().map(metrics_port).collect();
        assert_eq!(ports[..5], [60000, 60001, 60002, 60003, 60004]);
    }

    #[test]
    fn every_role_has_facts_about_a_node() {
        for role in crate::v6::CONFIGURED_ROLES.into_iter().chain(["crypto"]) {
            let schema = schema(role, "node");
            assert_eq!(schema["type"], "object", "{role}");
            for (name, property) in schema["properties"].as_object().unwrap() {
                assert!(property["description"].is_string(), "{role} {name}");
            }
        }
        assert!(schema("kms", "node").is_null());
    }

    #[test]
    fn facts_have_what_the_schema_wants_and_nothing_that_is_absent() {
        let facts = ServiceFacts::new(Service::Executor, "executor_evm", json!({"domain": ""}));
        assert_eq!(
            facts.provisioned().facts,
            r#"{"config":{"executor_evm":{"domain":""}},"grpcPort":50002}"#
        );
    }
}
