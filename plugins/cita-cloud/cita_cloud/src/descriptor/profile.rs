//! The settings that `--profile production` applies to a chain spec. The host applies them in order, and the `doctor` command checks a
//! chain against them.

use chain_plugin_sdk::serde_json::{Value, json};

/// Returns a schema with the option `profile`.
pub(super) fn schema() -> Value {
    let production = [
        json!({
            "path": "/release", "value": "6.7",
            "hint": "a chain cannot change its release; create a new chain with `--profile production`",
            "reason": "older releases lack its fixes",
        }),
        json!({
            "path": "/nodes", "value": 4, "compare": "at-least", "count": "node",
            "when": {"/services/consensus/plugin": ["consensus_bft", "consensus_overlord"]},
            "reason": "fewer voters tolerate no Byzantine fault",
        }),
        json!({
            "path": "/nodes", "value": 3, "compare": "at-least", "count": "node",
            "when": {"/services/consensus/plugin": ["consensus_raft"]},
            "reason": "fewer voters tolerate no crash",
        }),
        json!({
            "path": "/placement/spread", "value": "strict",
            "when": {"/placement/spread": [null, "preferred"], "/placement/topologySpreadConstraints": [null]},
            "reason": "the scheduler may put a whole quorum on one Kubernetes node",
        }),
        json!({
            "path": "/storage/size", "value": "100Gi", "compare": "at-least",
            "when": {"/storage/claim": [null]},
            "reason": "a node stops when its volume is full",
        }),
        json!({
            "path": "/options/exposePeersOnly", "value": true, "createOnly": true,
            "when": {"/release": ["v4.0.0", "v5.0.0"], "/expose/type": ["NodePort", "LoadBalancer"]},
            "reason": "the RPC is published without authentication",
        }),
        json!({
            "path": "/expose/type", "value": "ClusterIP",
            "when": {"/expose/type": [null, "NodePort"], "/options/exposePeersOnly": [null, false]},
            "conflicts": ["/expose/port", "/options/nodePort", "/options/portBlocks", "/clusters", "/nodes/*/host"],
            "reason": "a NodePort is open on every Kubernetes node",
        }),
        json!({
            "path": "/options/needDebug", "value": false, "checkOnly": true,
            "when": {"/options/needDebug": [true]},
            "reason": "the debug container has a shell and an open port",
        }),
    ];
    json!({"properties": {"profile": {
        "type": "string",
        "enum": ["production"],
        "description": "preset for the settings that you omit; `production` enables fault tolerance and closes access",
        "x-chain-profiles": {"production": production},
    }}})
}
