//! The `pebble` stack, a fictional blockchain whose nodes are grouped into circles.
//!
//! Its subjects are the chain, the circles, and the nodes of each circle. Each circle has a secret root key, from which each of its
//! nodes gets a badge. The containers come from the plugins in the `talker` (client) and `chorus` (consensus) roles.

mod convert;
mod expand;
mod session;

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Kind, Phase, Release, Role, Rollout};
use chain_plugin_sdk::serde_json::json;

pub use convert::BeachReader;
pub use expand::PebbleStack;
pub use session::Pebble;

chain_plugin_sdk::export_plugin!(Pebble, stack = PebbleStack, convert = BeachReader);

/// Returns the stack's descriptor.
pub fn descriptor() -> Descriptor {
    // `kubectl chain plugin info` shows the description to plugin authors.
    let fact = |kind: &str, key: &str, description: &str| {
        let schema = json!({
            "type": "object",
            "required": [key],
            "properties": {key: {"type": "string", "description": description}},
        });
        BTreeMap::from([(kind.to_owned(), schema)])
    };
    Descriptor {
        name: "pebble".into(),
        version: env!("CARGO_PKG_VERSION").into(),
        summary: env!("CARGO_PKG_DESCRIPTION").into(),
        license: "Apache-2.0".into(),
        stack: "pebble".into(),
        series: vec!["first".into()],
        default_release: "first".into(),
        releases: BTreeMap::from([(
            "first".into(),
            Release {
                roles: vec![
                    Role {
                        name: "talker".into(),
                        default: "pebble_talker".into(),
                        facts: fact("node", "id", "Name that other nodes use for this node"),
                        ..Role::default()
                    },
                    Role {
                        name: "chorus".into(),
                        default: "pebble_chorus".into(),
                        facts: fact("chain", "kind", "Order in which members take turns"),
                        ..Role::default()
                    },
                ],
            },
        )]),
        kinds: vec![Kind {
            name: "circle".into(),
            key: "circles".into(),
            flag: "circles".into(),
            summary: "Number of circles to spread the nodes over, or their names".into(),
            ..Kind::default()
        }],
        rollout: vec![Rollout {
            name: "members".into(),
            kinds: vec!["node".into()],
            max_unavailable: "third".into(),
        }],
        formats: vec![convert::format()],
        on: BTreeMap::from([
            (Phase::Provision, vec!["circle".into(), "node".into()]),
            (Phase::Render, vec!["circle".into(), "node".into()]),
        ]),
        kept: vec![
            KeptSpec {
                name: "root".into(),
                kinds: vec!["circle".into()],
                secret: true,
                ..KeptSpec::default()
            },
            KeptSpec {
                name: "motto".into(),
                kinds: vec!["circle".into()],
                ..KeptSpec::default()
            },
            KeptSpec {
                name: "badge".into(),
                kinds: vec!["node".into()],
                ..KeptSpec::default()
            },
        ],
        ..Descriptor::default()
    }
}
