//! The values of `--profile production`. The host applies the rules in order, and `doctor` checks them.

use serde_json::{Value, json};

/// Returns a schema with the option `profile`.
pub(super) fn schema() -> Value {
    let production = [
        json!({
            "path": "/release", "value": "2.5", "checkOnly": true,
            "when": {"/release": ["1.4"]},
            "hint": "upgrade the network; see docs/guides/migrate-fabric.md",
            "reason": "Fabric 1.4 is no longer maintained",
        }),
        json!({
            "path": "/services/orderer/plugin", "value": "orderer_raft", "checkOnly": true,
            "when": {"/services/orderer/plugin": ["orderer_solo", "orderer_kafka"]},
            "hint": "move the network to Raft; see docs/guides/migrate-fabric.md",
            "reason": "solo and Kafka ordering are deprecated",
        }),
        json!({
            "path": "/orderers", "value": 3, "compare": "at-least", "checkOnly": true, "count": "orderer",
            "when": {"/services/orderer/plugin": ["orderer_raft"]},
            "reason": "fewer voters tolerate no crash",
        }),
        json!({
            "path": "/orderers", "value": 4, "compare": "at-least", "checkOnly": true, "count": "orderer",
            "when": {"/services/orderer/plugin": ["orderer_bft"]},
            "reason": "fewer voters tolerate no Byzantine fault",
        }),
        json!({
            "path": "/peers", "value": 2, "compare": "at-least", "checkOnly": true, "count": "peer", "perParent": true,
            "reason": "an organization cannot endorse while its only peer restarts",
        }),
        json!({
            "path": "/placement/spread", "value": "strict",
            "when": {"/placement/spread": [null, "preferred"], "/placement/topologySpreadConstraints": [null]},
            "reason": "the scheduler may put a whole quorum on one Kubernetes node",
        }),
        json!({
            "path": "/storage/size", "value": "50Gi", "compare": "at-least",
            "when": {"/storage/claim": [null]},
            "reason": "a node stops when its volume is full",
        }),
        json!({
            "path": "/services/orderer/resources", "value": {"requests": {"cpu": "250m", "memory": "512Mi"}}, "compare": "at-least",
            "when": {"/services/orderer/plugin": ["orderer_raft", "orderer_bft"]},
            "reason": "a node needs spare capacity under load",
        }),
        json!({
            "path": "/services/peer/resources", "value": {"requests": {"cpu": "500m", "memory": "1Gi"}}, "compare": "at-least",
            "when": {"/services/peer/plugin": ["fabric_peer"]},
            "reason": "a node needs spare capacity under load",
        }),
        json!({
            "path": "/expose/type", "value": "ClusterIP",
            "when": {"/expose/type": ["NodePort"]},
            "reason": "a NodePort is open on every Kubernetes node",
        }),
        json!({
            "path": "/options/minimalBackups", "value": true,
            "reason": "a backup copies the same ledger from every node",
        }),
        json!({
            "path": "/options/networkPolicy", "value": true,
            "reason": "any pod can connect to the nodes",
        }),
        json!({
            "path": "/options/openInternalPorts", "value": false,
            "reason": "other pods can reach internal ports",
        }),
        json!({
            "path": "/chaincodes/*/tls", "value": true,
            "when": {"/services/chaincode/plugin": ["ccaas"]},
            "reason": "peers send transactions to the chaincode server unencrypted",
        }),
        json!({
            "path": "/services/msp/options/days", "value": 365, "compare": "at-most",
            "when": {"/services/msp/options/validity": [null]},
            "reason": "certificates must expire before their CA",
        }),
    ];
    json!({"properties": {"profile": {
        "type": "string",
        "enum": ["production"],
        "description": "preset for the settings that you omit; `production` enables fault tolerance and closes access",
        "x-chain-profiles": {"production": production},
    }}})
}
