//! The settings that leave a chain open. `apply` closes the old defaults among them, and `doctor` reports the dangerous ones.

use chain_plugin_sdk::serde_json::{Value, json};

use crate::options::NODE_PORT;

const SETTINGS: &str = "anyone who reaches the published RPC can change the chain's settings";

/// The settings with which the nodes reach each other through published ports. Without `expose.type`, such a chain publishes only its
/// peer ports.
const SPREAD: [&str; 3] = [
    "/clusters",
    "/options/portBlocks",
    "/nodes/*/options/portBlock",
];

/// Returns the value of the keyword `x-chain-access`.
pub(super) fn rules() -> Value {
    let off = json!([null, false]);
    let executor = json!({
        "path": "/options/publishExecutor", "value": false,
        "when": {"/expose/type": [null, "NodePort", "LoadBalancer"], "/options/exposePeersOnly": off, "/options/originalServices": off},
        "reason": "anyone who reaches a published executor can change the state of its node",
    });
    let pods = |condition: &str, value: Value| {
        json!({
            "path": "/options/clientsFrom", "value": "auto",
            "when": {"/options/clientsFrom": ["anywhere"], condition: value},
            "reason": "pods in every namespace can reach the RPC and the executors, which have no authentication",
        })
    };
    let node_port = json!({
        "path": "/expose/type", "value": "ClusterIP", "conflicts": SPREAD,
        "when": {"/expose/type": [null], "/options/publishExecutor": [true], "/options/exposePeersOnly": off, "/options/originalServices": off},
        "reason": "the RPC is open on every Kubernetes node",
    });
    // The controller of v4.0.0 does not check who has signed a change of the settings.
    let implied_port = |path: &str, value: Value| {
        json!({
            "path": path, "value": value, "conflicts": SPREAD, "reason": SETTINGS,
            "when": {"/release": ["v4.0.0"], "/expose/type": [null], "/options/exposePeersOnly": off, "/options/publishExecutor": [false]},
            "hint": "apply `--expose-type ClusterIP`",
        })
    };
    json!({
        "oldDefaults": [
            node_port,
            executor,
            pods("/options/originalServices", off.clone()),
            {
                "path": "/expose/type", "value": "ClusterIP", "checkOnly": true,
                "when": {"/expose/type": ["NodePort", "LoadBalancer"], "/options/exposePeersOnly": off},
                "reason": "the RPC is published without authentication",
            },
        ],
        "errors": [
            executor,
            pods("/options/exposeExecutor", json!([true])),
            pods("/release", json!(["v4.0.0"])),
            {
                "path": "/expose/type", "value": "ClusterIP", "reason": SETTINGS,
                "when": {"/release": ["v4.0.0"], "/expose/type": ["NodePort", "LoadBalancer"], "/options/exposePeersOnly": off},
            },
            implied_port("/expose/port", Value::Null),
            implied_port("/options/nodePort", json!(NODE_PORT)),
        ],
    })
}
