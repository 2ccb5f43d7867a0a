//! Constructors for entries of descriptors, and for kept items.

use chain_plugin_sdk::Item;
use chain_plugin_sdk::descriptor::{KeptSpec, Need, Operation, Phase};
use serde_json::{Value, json};

/// Declares that in `phase`, the plugin reads the facts about subjects of `kind` that `role` provides in the phase `from`.
pub fn need(phase: Phase, role: &str, from: Phase, kind: &str, optional: bool) -> Need {
    Need {
        phase,
        role: role.to_owned(),
        from,
        kind: Some(kind.to_owned()),
        optional,
    }
}

/// Creates a kept item with text content.
pub fn text_item(name: &str, text: &str, secret: bool) -> Item {
    Item {
        name: name.to_owned(),
        bytes: text.as_bytes().to_vec(),
        secret,
        media: "text/plain".to_owned(),
    }
}

/// Declares an operation for the `quorum` hook, which reports the voting subjects. `covers` lists the kinds of subject that can vote.
pub fn quorum(name: &str, summary: &str, covers: &[&str]) -> Operation {
    Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        hook: "quorum".to_owned(),
        covers: covers.iter().map(|kind| (*kind).to_owned()).collect(),
        args: json!({
            "type": "object", "additionalProperties": false,
            "properties": {"ready": {
                "type": "array", "items": {"type": "string"},
                "description": "IDs of the nodes that can be queried (default: all)",
            }},
        }),
        ..Operation::default()
    }
}

/// Declares an operation for the `metrics` hook, which describes the metrics and their endpoints.
pub fn metrics(summary: &str) -> Operation {
    Operation {
        name: "metrics".to_owned(),
        summary: summary.to_owned(),
        hook: "metrics".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
        ..Operation::default()
    }
}

/// An operation with the hook `connect`, which describes how applications connect.
pub fn connect(summary: &str) -> Operation {
    Operation {
        name: "connect".to_owned(),
        summary: summary.to_owned(),
        hook: "connect".to_owned(),
        ..Operation::default()
    }
}

/// Declares an operation for the `observe` hook, which reports heights, leaders and connections. `covers` lists the kinds of subject
/// that it queries.
pub fn observe(summary: &str, covers: &[&str]) -> Operation {
    Operation {
        name: "observe".to_owned(),
        summary: summary.to_owned(),
        hook: "observe".to_owned(),
        covers: covers.iter().map(|kind| (*kind).to_owned()).collect(),
        args: json!({
            "type": "object", "additionalProperties": false,
            "properties": {
                "ready": {
                    "type": "array", "items": {"type": "string"},
                    "description": "IDs of the nodes to query (default: all)",
                },
                "peers": {
                    "type": "boolean",
                    "description": "also report the peer connections of each node",
                },
            },
        }),
        ..Operation::default()
    }
}

/// An operation with the hook `health`, which checks whether the network can commit transactions.
pub fn health(summary: &str) -> Operation {
    Operation {
        name: "health".to_owned(),
        summary: summary.to_owned(),
        hook: "health".to_owned(),
        args: json!({
            "type": "object", "additionalProperties": false,
            "properties": {"running": {
                "type": "array", "items": {"type": "string"},
                "description": "IDs of the nodes to query (default: all)",
            }},
        }),
        ..Operation::default()
    }
}

/// An operation with the hook `test`, which commits one transaction on each ledger.
pub fn test(summary: &str) -> Operation {
    Operation {
        name: "test".to_owned(),
        summary: summary.to_owned(),
        hook: "test".to_owned(),
        args: json!({
            "type": "object", "additionalProperties": false,
            "properties": {
                "ready": {
                    "type": "array", "items": {"type": "string"},
                    "description": "IDs of the nodes to use (default: all)",
                },
                "timeoutMs": {"type": "integer", "minimum": 0, "description": "Timeout in milliseconds (default: 60000)"},
            },
        }),
        ..Operation::default()
    }
}

/// An operation with the hook `backup`, which says how to get a consistent backup.
pub fn backup(name: &str, summary: &str) -> Operation {
    Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        hook: "backup".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
        ..Operation::default()
    }
}

/// An operation with the hook `repair` for nodes of `kind`. With `tracks_lost_volumes`, a node whose volume was replaced by an empty
/// one is reported as broken until it is repaired; pass `false` if the node recovers by itself.
pub fn repair(name: &str, summary: &str, kind: &str, tracks_lost_volumes: bool) -> Operation {
    let names = json!({"type": "array", "items": {"type": "string"}});
    let mut properties = serde_json::Map::new();
    properties.insert("plan".to_owned(), json!({"type": "boolean"}));
    properties.insert("ready".to_owned(), names.clone());
    if tracks_lost_volumes {
        properties.insert("lostVolumes".to_owned(), names);
    }
    Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        kind: kind.to_owned(),
        hook: "repair".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": properties}),
        ..Operation::default()
    }
}

/// An item that each node keeps.
pub fn kept_by_node(name: &str, secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: vec!["node".to_owned()],
        secret,
        ..KeptSpec::default()
    }
}

/// Adds the plugins whose data and keys have a unique format to the option schema of a stack.
#[must_use]
pub fn with_data_formats(mut schema: Value, plugins: &[&str]) -> Value {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert("x-chain-data-formats".to_owned(), plugins.into());
    }
    schema
}
