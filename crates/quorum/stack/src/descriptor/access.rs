//! The settings that leave a chain open. `apply` closes the old defaults among them, and `doctor` reports the dangerous ones.

use quorum_service::rpc_policy;
use serde_json::{Value, json};

pub(super) const UNKNOWN_PEERS: &str =
    "any node that reaches a peer port can read the ledger and send transactions";
pub(super) const UNLOCKED: &str = "any client can send transactions from a node's account";
const ADMIN: &str = "other pods can administer the nodes and vote on validators";
const UNFILTERED: &str = "any client can administer the nodes and vote on validators";
const NO_POLICY: &str = "pods in every namespace can reach all ports";

const TAKEN_OVER: &str = "/services/client/options/dataAtRoot";
const PERMISSIONED: &str = "/services/client/options/permissioned";
const AUTH: &str = "/options/rpcAuth";
const UNLOCK: &str = "/services/client/options/unlock";

/// Returns the value of the keyword `x-chain-access`.
pub(super) fn rules() -> Value {
    let mut open = old_defaults();
    if let Some(rules) = open.as_array_mut() {
        rules.extend(requested_ports());
    }
    json!({"oldDefaults": open, "errors": errors()})
}

/// Returns the rules for the ports that only the user publishes. Nothing closes them, but `rollback` names each port that it publishes.
fn requested_ports() -> Vec<Value> {
    let exposed = ["publishRpc", "publishPrivacy", "publishExplorer", "publishMonitor"].map(|option| {
        let path = format!("/options/{option}");
        let keys = if option == "publishRpc" { json!([false]) } else { json!([false, true]) };
        let when = json!({&path: [true], AUTH: keys, "/expose/type": ["NodePort", "LoadBalancer"]});
        json!({"path": path, "value": false, "checkOnly": true, "when": when, "reason": "the port is published without authentication"})
    });
    let routed = json!({
        "path": "/options/ingress", "value": "none", "checkOnly": true, "when": {AUTH: [false]},
        "reason": "JSON-RPC is published without authentication",
    });
    exposed.into_iter().chain([routed]).collect()
}

fn old_defaults() -> Value {
    let exposed = json!(["NodePort", "LoadBalancer"]);
    json!([
        {
            "path": "/options/clientsFrom", "value": "auto",
            "when": {"/options/clientsFrom": ["anywhere"]},
            "reason": "pods in every namespace can use JSON-RPC",
        },
        {
            "path": "/options/exposePeersOnly", "value": true, "when": {"/expose/type": exposed},
            "reason": "JSON-RPC and all other client ports are published without authentication",
        },
        {"path": "/options/rpcProxy", "value": true, "when": {"/services/client/plugin": ["besu", "goquorum"]}, "reason": UNFILTERED},
        {"path": "/options/rpcAdmin", "value": false, "when": {"/services/client/plugin": ["besu", "goquorum"]}, "reason": ADMIN},
        // Applications that use a published address need their keys first, so only the user turns on the keys of such a chain.
        {
            "path": AUTH, "value": true, "reason": "JSON-RPC needs no API key if you publish it",
            "when": {"/options/ingress": ["none"], "/expose/type": [null, "ClusterIP"]},
        },
        {
            "path": AUTH, "value": true, "reason": "JSON-RPC needs no API key if you publish it",
            "when": {"/options/ingress": ["none"], "/options/exposePeersOnly": [true], "/options/publishRpc": [null, false]},
        },
        {"path": UNLOCK, "value": false, "reason": UNLOCKED},
        {
            "path": "/services/client/options/personalApi", "value": false,
            "reason": "a client that knows or guesses a node's password can send transactions from its account",
        },
        // A chain that joins a running network may have peers that are not in its node list.
        {
            "path": PERMISSIONED, "value": true, "createOnly": true, "reason": UNKNOWN_PEERS,
            "when": {"/services/client/plugin": ["besu"], "/services/client/options/genesis": [null], "/services/client/options/bootnodes": [null, []]},
        },
        {
            "path": PERMISSIONED, "value": true, "createOnly": true, "reason": UNKNOWN_PEERS,
            "when": {"/services/client/plugin": ["besu"], "/services/client/options/generateExtraData": [true], "/services/client/options/bootnodes": [null, []]},
        },
        // Closing the peer list of a running chain could disconnect a peer, so the client looks at the peers first.
        {
            "path": PERMISSIONED, "value": true, "byHook": true,
            "reason": "the nodes accept any peer, and have no NetworkPolicy against pods in other namespaces",
            "when": {TAKEN_OVER: [true], "/options/networkPolicy": [false], "/services/client/options/bootnodes": [null, []]},
        },
        {
            "path": PERMISSIONED, "value": true, "byHook": true, "reason": UNKNOWN_PEERS,
            "when": {"/services/client/plugin": ["besu"], "/services/client/options/bootnodes": [null, []]},
        },
        // With a closed peer list, the policy disconnects no peer.
        {
            "path": "/options/networkPolicy", "value": true, "reason": NO_POLICY,
            "when": {TAKEN_OVER: [true], PERMISSIONED: [true], "/stopped": [null, false]},
        },
        {
            "path": "/options/networkPolicy", "value": true, "checkOnly": true, "reason": NO_POLICY,
            "hint": "if every peer is in the node list, apply `--network-policy`",
        },
    ])
}

fn errors() -> Vec<Value> {
    let exposed = json!(["NodePort", "LoadBalancer"]);
    // Each entry is one way in which a stranger reaches the nodes.
    let inside = [
        json!({"/options/clientsFrom": ["anywhere"]}),
        json!({"/options/networkPolicy": [false]}),
    ];
    let outside = [
        json!({"/expose/type": exposed, "/options/exposePeersOnly": [false]}),
        json!({"/expose/type": exposed, "/options/publishRpc": [true], AUTH: [false]}),
        json!({"/expose/type": exposed, "/options/publishExplorer": [true]}),
        json!({"/options/ingress": ["one-to-one", "one-to-many"], AUTH: [false]}),
    ];
    let rule = |path: &str, value: bool, reason: &str, when: &Value| json!({"path": path, "value": value, "reason": reason, "when": when});
    let mut rules = Vec::new();
    for when in inside.iter().chain(&outside) {
        rules.push(rule("/options/rpcProxy", true, UNFILTERED, when));
        rules.push(rule(UNLOCK, false, UNLOCKED, when));
        rules.extend(["/options/rpcApis", "/nodes/*/options/rpcApis"].map(|path| {
            json!({
                "path": path, "value": rpc_policy::ADMIN_APIS, "compare": "excludes", "when": when,
                "reason": "any client can administer a node", "hint": "remove the administrative namespaces from `rpcApis`",
            })
        }));
    }
    rules.extend((inside.iter()).map(|when| rule("/options/rpcAdmin", false, ADMIN, when)));
    rules
}
