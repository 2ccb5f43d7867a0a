//! Exposes nodes outside the cluster. Each node gets an external Service in addition to its internal Service.
//!
//! If the user sets no base port, the cluster assigns the `NodePorts`. Otherwise each node gets a range of eight ports, at an offset that
//! depends on its ordinal. Each named port has a fixed position in that range, so adding a node never changes another node's ports. The API
//! server checks that the numbers are in the cluster's `NodePort` range.

use chain_plugin_sdk::Diagnostics;
use quorum_service::fault::{refuse, refuse_with};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// How many `NodePorts` are reserved for one node.
const PORTS_PER_NODE: u32 = 8;

/// The names of the ports, in their order within a node's range of `NodePorts`.
const PORT_ORDER: [&str; 6] = ["rpc", "ws", "p2p", "raft", "tm", "tm-third-party"];

/// The type of the external Services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceType {
    /// No external Services are created.
    #[default]
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    /// Each port is exposed on every Kubernetes node.
    NodePort,
    /// Each Service gets its own external address.
    LoadBalancer,
}

/// The section `expose` of the user's file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Exposure {
    /// The type of the external Services.
    #[serde(rename = "type", deserialize_with = "or_default")]
    pub kind: ServiceType,
    /// The base port, from which the `NodePort` range of each node is computed.
    pub port: Option<u16>,
}

fn or_default<'de, D: serde::Deserializer<'de>>(from: D) -> Result<ServiceType, D::Error> {
    Option::<ServiceType>::deserialize(from).map(Option::unwrap_or_default)
}

impl Exposure {
    /// Parses the `expose` section of the user's file.
    pub fn of(expose: &Value) -> Result<Self, Diagnostics> {
        if expose.is_null() {
            return Ok(Self::default());
        }
        let exposure: Self = serde_json::from_value(expose.clone()).map_err(|_| {
            let message = format!("invalid value for `expose`: {expose}");
            let hint =
                "set `--expose-type` to ClusterIP, NodePort or LoadBalancer, and `--expose-port` to a number";
            refuse_with("expose", "/expose", message, hint)
        })?;
        match exposure.port {
            Some(port) if exposure.kind != ServiceType::NodePort => Err(refuse_with(
                "expose",
                "/expose/port",
                format!("port {port} applies only to type NodePort"),
                "use `--expose-type NodePort`",
            )),
            _ => Ok(exposure),
        }
    }

    /// Returns the `NodePort` for `port` of the node with this ordinal, or `None` if the cluster assigns it.
    pub fn node_port(&self, ordinal: u32, port: &str) -> Option<u16> {
        let base = u32::from(self.port?);
        let place = PORT_ORDER.iter().position(|name| *name == port)?;
        let place = u32::try_from(place).ok()?;
        let number = base
            .checked_add(PORTS_PER_NODE.checked_mul(ordinal)?)?
            .checked_add(place)?;
        u16::try_from(number).ok()
    }

    /// Checks that all `NodePort` numbers stay below 65536. The parameter `last` is the highest ordinal of any node.
    pub fn check(&self, last: u32) -> Result<(), Diagnostics> {
        let Some(port) = self.port else {
            return Ok(());
        };
        let first = u32::from(port);
        let end = first.saturating_add(PORTS_PER_NODE.saturating_mul(last.saturating_add(1)));
        if first > 0 && end <= u32::from(u16::MAX).saturating_add(1) {
            return Ok(());
        }
        let message = format!(
            "NodePorts {first} to {} are outside the range 1 to 65535",
            end.saturating_sub(1)
        );
        Err(refuse("node-port", "/expose/port", message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn nothing_said_is_nothing_exposed() {
        for nothing in [Value::Null, json!({}), json!({"type": null})] {
            assert_eq!(Exposure::of(&nothing).unwrap(), Exposure::default());
        }
    }

    #[test]
    fn blocks_do_not_overlap_and_stay_where_they_are() {
        let exposure = Exposure::of(&json!({"type": "NodePort", "port": 31000})).unwrap();
        assert_eq!(exposure.node_port(0, "rpc"), Some(31000));
        assert_eq!(exposure.node_port(1, "tm"), Some(31012));
        assert_eq!(exposure.node_port(1, "metrics"), None);
        let assigned = Exposure::of(&json!({"type": "NodePort"})).unwrap();
        assert_eq!(assigned.node_port(0, "rpc"), None);
    }

    #[test]
    fn what_cannot_be_is_told_where_it_stands() {
        let path = |expose: Value| Exposure::of(&expose).unwrap_err()[0].path.clone();
        assert_eq!(path(json!({"type": "Tunnel"})), "/expose");
        assert_eq!(path(json!({"port": 31000})), "/expose/port");
        let late = Exposure::of(&json!({"type": "NodePort", "port": 65528})).unwrap();
        assert!(late.check(0).is_ok());
        assert!(late.check(1).is_err());
    }
}
