//! Constructors for the entries of a plugin descriptor. Also has constructors for kept items, which are keys, certificates and other data
//! that the host stores for a plugin.

use chain_plugin_sdk::Item;
use chain_plugin_sdk::descriptor::{KeptSpec, Need, Operation, Phase};
use serde_json::{Value, json};

/// Declares that this plugin reads facts that another role publishes. `role` is the publishing role, and `kind` is the kind of subject that
/// the facts describe. The parameter `from` is the publishing phase. The parameter `phase` is the phase in which this plugin reads the
/// facts.
pub fn need(phase: Phase, role: &str, from: Phase, kind: &str, optional: bool) -> Need {
    Need {
        phase,
        role: role.to_owned(),
        from,
        kind: Some(kind.to_owned()),
        optional,
    }
}

/// Creates an item with text content, which the host stores for the plugin.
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

/// Declares an operation for the `connect` hook, which describes how applications connect to the chain.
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

/// Declares an operation for the `health` hook, which checks whether the network can commit transactions.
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

/// Declares an operation for the `test` hook, which commits one transaction on each ledger.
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

/// Declares an operation for the `backup` hook, which describes how to get a consistent backup.
pub fn backup(name: &str, summary: &str) -> Operation {
    Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        hook: "backup".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
        ..Operation::default()
    }
}

/// Declares an operation for the `repair` hook, which repairs a node of the given `kind`. Set `tracks_lost_volumes` if a node cannot
/// recover by itself after it loses a volume. The host then detects that the volume was replaced by an empty one, and reports the node as
/// broken until it is repaired.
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

/// Declares an item, such as a key, that the host stores for each node.
pub fn kept_by_node(name: &str, secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: vec!["node".to_owned()],
        secret,
        ..KeptSpec::default()
    }
}

/// Adds the keyword `x-chain-data-formats` to the options schema of a stack. The keyword lists plugins whose data and key files are
/// incompatible with those of every other plugin.
#[must_use]
pub fn with_data_formats(mut schema: Value, plugins: &[&str]) -> Value {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert("x-chain-data-formats".to_owned(), plugins.into());
    }
    schema
}
