//! The values of `--profile production`. The host applies the rules in order, and `doctor` checks them.

use serde_json::{Value, json};

use super::access::{UNKNOWN_PEERS, UNLOCKED};

const PUBLISHED: &str = "JSON-RPC is published without authentication";

/// Returns a schema with the option `profile`.
pub(super) fn schema() -> Value {
    let production = [availability(), access()].concat();
    json!({"properties": {"profile": {
        "type": "string",
        "enum": ["production"],
        "description": "preset for the settings that you omit; `production` enables fault tolerance and closes access",
        "x-chain-profiles": {"production": production},
    }}})
}

/// Returns the rules that keep the chain running.
fn availability() -> Vec<Value> {
    vec![
        json!({
            "path": "/services/client/plugin", "value": "besu", "checkOnly": true,
            "when": {"/services/client/plugin": ["goquorum"]},
            "hint": "move the chain to Besu; see docs/guides/migrate-qubernetes.md",
            "reason": "GoQuorum is no longer maintained",
        }),
        // Default to six nodes, but do not require six. Four validators are enough if they run in four zones. `doctor` checks the actual
        // placement.
        json!({
            "path": "/nodes", "value": 6, "compare": "at-least",
            "when": {"/nodes": [null], "/services/consensus/plugin": ["qbft", "istanbul", "ibft2"], "/services/client/options/bootnodes": [null, []]},
            "reason": "four or five voters in three zones do not survive the loss of a zone",
        }),
        json!({
            "path": "/nodes", "value": 4, "compare": "at-least", "count": "node",
            "when": {"/services/consensus/plugin": ["qbft", "istanbul", "ibft2"], "/services/client/options/bootnodes": [null, []]},
            "reason": "fewer voters tolerate no Byzantine fault",
        }),
        json!({
            "path": "/nodes", "value": 3, "compare": "at-least", "count": "node",
            "when": {"/services/consensus/plugin": ["raft", "clique"], "/services/client/options/bootnodes": [null, []]},
            "reason": "fewer voters tolerate no crash",
        }),
        json!({
            "path": "/options/rpcNodes", "value": 2, "createOnly": true,
            "when": {
                "/services/client/plugin": ["besu", "goquorum"], "/services/consensus/plugin": ["qbft", "istanbul", "ibft2", "clique"],
                "/services/privacy/plugin": [null], "/options/rpcProxy": [true], "/services/client/options/bootnodes": [null, []],
            },
            "reason": "an application's query can stop a validator",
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
            "path": "/services/client/resources", "value": {"requests": {"cpu": "1", "memory": "2Gi"}, "limits": {"memory": "2Gi"}}, "compare": "at-least",
            "when": {"/services/client/plugin": ["besu"]},
            "reason": "a node needs spare capacity under load",
        }),
        json!({
            "path": "/services/client/resources", "value": {"requests": {"cpu": "1", "memory": "4Gi"}}, "compare": "at-least",
            "when": {"/services/client/plugin": ["goquorum"]},
            "reason": "a node needs spare capacity under load",
        }),
    ]
}

/// Returns the rules that restrict who can use the nodes.
fn access() -> Vec<Value> {
    vec![
        json!({
            "path": "/options/rpcAuth", "value": true, "checkOnly": true,
            "when": {"/options/publishRpc": [true], "/expose/type": ["NodePort", "LoadBalancer"]},
            "reason": PUBLISHED,
        }),
        json!({
            "path": "/options/rpcAuth", "value": true, "checkOnly": true,
            "when": {"/options/ingress": ["one-to-one", "one-to-many"]},
            "reason": PUBLISHED,
        }),
        json!({
            "path": "/options/exposePeersOnly", "value": true, "checkOnly": true,
            "when": {"/expose/type": ["NodePort", "LoadBalancer"]},
            "reason": "every client port is published",
        }),
        json!({
            "path": "/expose/type", "value": "ClusterIP",
            "when": {"/expose/type": ["NodePort"], "/options/exposePeersOnly": [null, false]},
            "conflicts": ["/expose/port"],
            "reason": "a NodePort is open on every Kubernetes node",
        }),
        json!({
            "path": "/options/minimalBackups", "value": true,
            "when": {"/services/consensus/plugin": ["qbft", "istanbul", "ibft2", "clique"]},
            "reason": "a backup copies the same ledger from every node",
        }),
        json!({
            "path": "/options/networkPolicy", "value": true,
            "reason": "any pod can connect to the nodes",
        }),
        json!({
            "path": "/options/rpcProxy", "value": true,
            "reason": "clients can call every JSON-RPC method",
        }),
        json!({
            "path": "/options/rpcAdmin", "value": false,
            "when": {"/options/rpcProxy": [true]},
            "reason": "other pods can administer the nodes and vote for validators",
        }),
        json!({
            "path": "/services/client/options/permissioned", "value": true, "checkOnly": true,
            "when": {"/expose/type": ["NodePort", "LoadBalancer"]},
            "reason": UNKNOWN_PEERS,
        }),
        json!({"path": "/services/client/options/unlock", "value": false, "reason": UNLOCKED}),
    ]
}
