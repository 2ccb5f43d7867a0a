//! Decides how the chain is exposed outside the cluster, and computes its `NodePorts`.
//!
//! Each chain has one range of consecutive ports, with the same layout as in `runner_k8s`. The RPC port comes first, followed by five ports
//! for each node. The last port of each node is the executor's `call` port. A port stays reserved even if its feature is disabled.
//!
//! If the default ports do not fit in the default `NodePort` range, the Services stay cluster-internal and a note explains why. The plugin
//! does not check ports that the user sets, because only the API server knows the cluster's actual range.

use chain_plugin_sdk::serde_json::{self, Value};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, error, warning};
use cita_cloud_service::{Nodes, RELEASE, raft_numbers};
use serde::{Deserialize, Serialize};

use crate::options::{NODE_PORT, Options};

/// The default `NodePort` range of Kubernetes.
const DEFAULT_NODE_PORT_RANGE: std::ops::RangeInclusive<u32> = 30000..=32767;

/// The number of ports reserved for each node.
const PORTS_PER_NODE: u32 = 5;

/// The type of the externally facing Services.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceType {
    /// Reachable only inside the cluster.
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    /// Reachable at a port on every Kubernetes node.
    NodePort,
    /// Reachable at a dedicated external address.
    LoadBalancer,
}

/// How the chain is exposed outside the cluster. The `expand` function computes this value and stores it in the chain's `extra` field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Exposure {
    /// Type of the Services.
    #[serde(rename = "type")]
    pub kind: ServiceType,
    /// The first port in the chain's range of `NodePorts`.
    pub base: u16,
    /// Whether the peer ports are exposed too, because the nodes run in several clusters.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub peers: bool,
    /// The highest port that the chain would need. It is set only if the chain's ports do not fit in the `NodePort` range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overflow: Option<u32>,
    /// The type of the Services that other nodes connect to. It is set only with the `exposePeersOnly` option, and `kind` is then
    /// `ClusterIP`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_type: Option<ServiceType>,
}

/// Decides how to expose a chain with `nodes` nodes. `expose` is the spec's `{type, port}` object. `is_spread` is true if
/// the nodes reach each other through published ports.
pub fn decide(
    expose: &Value,
    options: &Options,
    nodes: u32,
    is_spread: bool,
) -> Result<Exposure, Diagnostics> {
    let asked = match expose.get("type") {
        None | Some(Value::Null) => None,
        Some(kind) => Some(
            serde_json::from_value::<ServiceType>(kind.clone()).map_err(|_| {
                let message = format!(
                    "invalid expose type {kind}: expected ClusterIP, NodePort or LoadBalancer"
                );
                vec![error("expose", "/expose/type", message)]
            })?,
        ),
    };
    let (base, path) = base(expose, options)?;
    let is_implied = asked.is_none() && !options.publish_executor;
    let peers_only = options.expose_peers_only || (is_implied && is_spread);
    let has_port = base != NODE_PORT || expose.get("port").is_some_and(|port| !port.is_null());
    let default = if is_implied && !peers_only && !has_port {
        ServiceType::ClusterIp
    } else {
        ServiceType::NodePort
    };
    let mut exposure = Exposure {
        kind: asked.unwrap_or(default),
        base,
        peers: false,
        overflow: None,
        peer_type: None,
    };
    if peers_only && exposure.kind != ServiceType::ClusterIp {
        exposure.peer_type = Some(std::mem::replace(
            &mut exposure.kind,
            ServiceType::ClusterIp,
        ));
    }
    if exposure.kind != ServiceType::NodePort {
        return Ok(exposure);
    }
    let last = u32::from(base)
        + if options.expose_executor && options.publish_executor {
            PORTS_PER_NODE.saturating_mul(nodes)
        } else {
            0
        };
    let fits = u16::try_from(last).is_ok();
    let leaves_range = DEFAULT_NODE_PORT_RANGE.contains(&u32::from(base))
        && !DEFAULT_NODE_PORT_RANGE.contains(&last);
    if fits && !(asked.is_none() && leaves_range) {
        return Ok(exposure);
    }
    if asked.is_some() {
        let message =
            format!("{nodes} nodes need NodePorts {base} to {last}, but the highest port is 65535");
        let hint =
            "use a lower port, or set `publishExecutor: false` or `expose: {type: ClusterIP}`";
        return Err(vec![error("node-port", path, message).hint(hint)]);
    }
    exposure.kind = ServiceType::ClusterIp;
    exposure.overflow = Some(last);
    Ok(exposure)
}

/// Returns the chain's first `NodePort`, and the path of the spec field that sets it.
fn base(expose: &Value, options: &Options) -> Result<(u16, &'static str), Diagnostics> {
    let Some(port) = expose.get("port").filter(|port| !port.is_null()) else {
        return Ok((options.node_port, "/options/nodePort"));
    };
    let path = "/expose/port";
    let number = port.as_u64().and_then(|port| u16::try_from(port).ok());
    let Some(port) = number.filter(|port| *port > 0) else {
        return Err(vec![error(
            "expose",
            path,
            format!("invalid port {port}: expected 1 to 65535"),
        )]);
    };
    if options.node_port != NODE_PORT && options.node_port != port {
        let message = format!(
            "expose.port is {port}, but the nodePort option is {}",
            options.node_port
        );
        return Err(vec![
            error("expose", path, message).hint("set only one of the two"),
        ]);
    }
    Ok((port, path))
}

/// Reads the exposure settings, such as the Service type, from the chain's `extra` field. The `expand` function stores them there.
pub fn of(chain: &Subject) -> Result<Exposure, Diagnostics> {
    #[derive(Deserialize)]
    struct Extra {
        expose: Exposure,
    }
    serde_json::from_str::<Extra>(&chain.extra)
        .map(|extra| extra.expose)
        .map_err(|fault| {
            vec![error(
                "topology",
                "",
                format!("invalid `extra` data in the topology: {fault}"),
            )]
        })
}

/// Returns a node's zero-based position in the chain's range of `NodePorts`.
///
/// The position never changes, and no other node may take it. The reason is that a removed node's Services are deleted last, and use the
/// ports until then.
pub fn slot(nodes: &Nodes, node: &Subject) -> Result<u32, Diagnostics> {
    if nodes.topology.release != RELEASE {
        return Ok(node.ordinal);
    }
    if !raft_numbers::is_joined(node) {
        return nodes.number(&node.id);
    }
    let counted = nodes.own().filter(|other| !raft_numbers::is_joined(other));
    let counted = u32::try_from(counted.count()).unwrap_or(u32::MAX);
    Ok(counted.saturating_add(raft_numbers::place_in_block(node)))
}

impl Exposure {
    /// Returns the exposure settings, such as the Service type, for the Services that other nodes connect to.
    pub fn for_peers(&self) -> Self {
        Self {
            kind: self.peer_type.unwrap_or(self.kind),
            ..self.clone()
        }
    }

    /// Returns the exposure settings for a node's individual Services, such as its executor Service. These Services become cluster-internal
    /// if the node has a fixed port range (`has_block`) and uses a single load balancer. The load balancer for the port range already
    /// exposes their ports.
    pub fn beside_block(&self, options: &Options, has_block: bool) -> Self {
        let mut exposure = self.clone();
        if has_block && options.one_load_balancer && self.kind == ServiceType::LoadBalancer {
            exposure.kind = ServiceType::ClusterIp;
        }
        exposure
    }

    /// Returns the exposure settings for the executors' Services.
    pub fn for_executors(&self, options: &Options) -> Self {
        let mut exposure = self.clone();
        if !options.publish_executor {
            exposure.kind = ServiceType::ClusterIp;
        }
        exposure
    }

    /// Returns the `NodePort` of the chain's single RPC Service.
    pub fn rpc(&self) -> Option<u16> {
        (self.kind == ServiceType::NodePort).then_some(self.base)
    }

    /// Returns the first and last `NodePort` of a chain with `nodes` nodes.
    pub fn range(&self, nodes: u32) -> Option<(u32, u32)> {
        let first = u32::from(self.rpc()?);
        Some((
            first,
            first.saturating_add(PORTS_PER_NODE.saturating_mul(nodes)),
        ))
    }

    /// Returns the `NodePort` for the named port of the node at position `number`.
    pub fn of_node(&self, number: u32, port: &str) -> Option<u16> {
        let slot = match port {
            "process" => 0,
            "exporter" => 1,
            "chaincode" => 2,
            "eventhub" => 3,
            "call" => 4,
            _ => return None,
        };
        let port = u32::from(self.base) + 1 + PORTS_PER_NODE.checked_mul(number)? + slot;
        u16::try_from(port)
            .ok()
            .filter(|_| self.kind == ServiceType::NodePort)
    }

    /// Returns a warning if the chain is not published because its ports do not fit.
    pub fn note(&self) -> Option<Diagnostic> {
        let message = format!(
            "the chain is reachable only inside the cluster: it needs NodePorts {} to {}, but the NodePort range ends at 32767",
            self.base, self.overflow?
        );
        let hint = "set `publishExecutor: false` and `expose: {type: NodePort}` to use a single NodePort, for the RPC";
        Some(warning("expose", "/expose", message).hint(hint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::json;

    const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

    fn published() -> Options {
        Options {
            publish_executor: true,
            ..Options::default()
        }
    }

    fn decide(expose: &Value, options: &Options, nodes: u32) -> Result<Exposure, Diagnostics> {
        super::decide(expose, options, nodes, false)
    }

    #[test]
    fn only_requested_ports_are_published() {
        let kinds = |expose: Value, is_spread: bool| {
            let options = Options::default();
            let exposure = super::decide(&expose, &options, 3, is_spread).unwrap();
            [
                exposure.kind,
                exposure.for_peers().kind,
                exposure.for_executors(&options).kind,
            ]
        };
        let (inside, outside) = (ServiceType::ClusterIp, ServiceType::NodePort);
        assert_eq!(kinds(Value::Null, false), [inside, inside, inside]);
        assert_eq!(kinds(Value::Null, true), [inside, outside, inside]);
        assert_eq!(
            kinds(json!({"port": 31000}), false),
            [outside, outside, inside]
        );
        assert_eq!(
            kinds(json!({"type": "NodePort"}), true),
            [outside, outside, inside]
        );
    }

    #[test]
    fn vector_node_port_arithmetic() {
        let vectors: Value = serde_json::from_str(VECTORS).unwrap();
        let nodes = vectors["node_port_arithmetic"]["local_base_30004"]
            .as_array()
            .unwrap()
            .clone();
        let exposure = decide(&json!({}), &published(), 3).unwrap();
        for (number, ports) in nodes.iter().enumerate() {
            let number = u32::try_from(number).unwrap();
            for name in ["process", "exporter", "chaincode", "eventhub", "call"] {
                let port = exposure.of_node(number, name).map(u64::from);
                assert_eq!(port, ports[name].as_u64(), "node {number}, {name}");
            }
            if number == 0 {
                assert_eq!(exposure.rpc().map(u64::from), ports["rpc"].as_u64());
            }
        }
    }

    #[test]
    fn a_block_that_does_not_fit_is_not_exposed_and_a_note_says_so() {
        let fits = decide(&Value::Null, &published(), 552).unwrap();
        assert_eq!(
            (fits.kind, fits.of_node(551, "call")),
            (ServiceType::NodePort, Some(32764))
        );
        let too_many = decide(&Value::Null, &published(), 553).unwrap();
        assert_eq!(too_many.kind, ServiceType::ClusterIp);
        assert_eq!((too_many.rpc(), too_many.of_node(0, "call")), (None, None));
        assert!(too_many.note().unwrap().message.contains("30004 to 32769"));
        let options = Options {
            expose_executor: false,
            ..published()
        };
        assert_eq!(
            decide(&Value::Null, &options, 10_000).unwrap().kind,
            ServiceType::NodePort
        );
    }

    #[test]
    fn what_was_asked_for_in_words_is_refused_rather_than_changed() {
        let asked = |port: u64| decide(&json!({"type": "NodePort", "port": port}), &published(), 3);
        for (port, said) in [
            (0, "invalid port"),
            (65_530, "65530 to 65545"),
            (70_000, "invalid port"),
        ] {
            let refused = asked(port).unwrap_err();
            assert!(refused[0].message.contains(said), "{}", refused[0].message);
            assert_eq!(refused[0].path, "/expose/port");
        }
        // Only the cluster knows its range, so the plugin accepts ports outside the default range.
        assert_eq!(asked(20_004).unwrap().of_node(2, "call"), Some(20_019));
        assert_eq!(asked(32_760).unwrap().of_node(2, "call"), Some(32_775));
    }

    #[test]
    fn the_port_is_said_in_one_place() {
        let options = Options {
            node_port: 31000,
            ..published()
        };
        assert_eq!(decide(&json!({}), &options, 1).unwrap().base, 31000);
        assert_eq!(
            decide(&json!({"port": 31000}), &options, 1).unwrap().base,
            31000
        );
        assert!(decide(&json!({"port": 31001}), &options, 1).is_err());
    }

    #[test]
    fn a_cluster_ip_needs_no_ports() {
        let inside = decide(&json!({"type": "ClusterIP", "port": 1}), &published(), 3).unwrap();
        assert_eq!((inside.rpc(), inside.of_node(1, "call")), (None, None));
        assert!(decide(&json!({"type": "Ingress"}), &published(), 3).is_err());
    }
}
