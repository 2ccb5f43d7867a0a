//! The consensus plugin for `pebble`. Members take turns in the order of their seat numbers.
//!
//! If the user grants access, the plugin reads the secret `seed` of the client plugin (`talker`). Its container signs with the seed,
//! and each new node gets a public `pledge` derived from it. A node that is added later gets its seat from an existing node through the
//! `join` operation.

mod invite;
mod join;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::{
    Descriptor, Image, KeptSpec, Need, Operation, Phase, Port, SecretRequest,
};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{
    CallContext, Change, Configured, Delivery, Diagnostics, Host, Item, Operate, Outcome, Plugin,
    Provisioned, Rendered, RenderedBuilder, Request, Subject, Topology, Turn, reference, warning,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

chain_plugin_sdk::export_plugin!(Chorus, operate = RunningOperation);

/// A running operation.
#[derive(Debug)]
pub struct RunningOperation(AsyncOperation);

impl Operate for RunningOperation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            "invite" => invite::start(&topology, request)?,
            _ => join::start(topology, request, host)?,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }

    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        _host: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        Ok(self.0.ended(outcomes))
    }
}

/// A session of the consensus plugin.
pub struct Chorus {
    all: Topology,
}

/// The state that `join` stores about a node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct State {
    seat: u32,
}

#[derive(Deserialize)]
struct Identity {
    id: String,
}

#[derive(Serialize, Deserialize)]
struct Facts {
    order: Vec<String>,
    kind: String,
}

impl Plugin for Chorus {
    fn descriptor() -> Descriptor {
        let node = || vec!["node".to_owned()];
        let need = |phase| Need {
            phase,
            role: "talker".into(),
            from: Phase::Provision,
            kind: Some("node".into()),
            optional: false,
        };
        Descriptor {
            name: "pebble_chorus".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            summary: env!("CARGO_PKG_DESCRIPTION").into(),
            license: "Apache-2.0".into(),
            stack: "pebble".into(),
            role: "chorus".into(),
            series: vec!["first".into()],
            on: BTreeMap::from([
                (Phase::Provision, node()),
                (Phase::Configure, vec!["chain".into()]),
                (Phase::Render, node()),
            ]),
            needs: vec![
                need(Phase::Provision),
                need(Phase::Configure),
                need(Phase::Render),
                need(Phase::Operate),
            ],
            kept: vec![KeptSpec {
                name: "pledge".into(),
                kinds: node(),
                ..KeptSpec::default()
            }],
            takes: vec![SecretRequest {
                role: "talker".into(),
                item: "seed".into(),
                phases: vec![Phase::Provision],
            }],
            container: "chorus".into(),
            images: vec![Image {
                name: "chorus".into(),
                default: "registry.example/pebble/chorus:1.0".into(),
            }],
            ports: vec![Port {
                name: "sing".into(),
                number: 7710,
                reach: "peers".into(),
                purpose: "p2p".into(),
                ..Port::default()
            }],
            operations: vec![
                Operation {
                    name: "invite".into(),
                    summary: "Add one node to the chain for each guest".into(),
                    args: json!({
                        "type": "object",
                        "properties": {"guests": {"type": "integer", "minimum": 1, "default": 1}},
                        "additionalProperties": false,
                    }),
                    ..Operation::default()
                },
                Operation {
                    name: "join".into(),
                    summary: "Request a seat for a new node from a running node".into(),
                    kind: "node".into(),
                    hook: "before-add".into(),
                    exec: vec!["chorus".into()],
                    ..Operation::default()
                },
            ],
            ..Descriptor::default()
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self { all: topology })
    }

    fn provision(&self, context: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let (mut keep, mut notes) = (Vec::new(), Vec::new());
        let seed = reference("talker", &context.call.subject, "seed");
        let mut pledge = context.kept_text("pledge");
        if pledge.is_none() {
            pledge = context.host.kept(&seed).map(|seed| pledge_of(&seed));
            match &pledge {
                Some(pledge) => keep.push(Item {
                    name: "pledge".to_owned(),
                    bytes: pledge.clone().into_bytes(),
                    secret: false,
                    media: "text/plain".to_owned(),
                }),
                None => notes.push(warning(
                    "no-seed",
                    "",
                    format!(
                        "{} makes no pledge: its seed may not be read",
                        context.call.subject
                    ),
                )),
            }
        }
        let facts = pledge.map_or_else(|| json!({}), |pledge| json!({"pledge": pledge}));
        Ok(Provisioned {
            keep,
            facts: facts.to_string(),
            notes,
        })
    }

    fn configure(&self, context: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let mut founders: Vec<&Subject> = self
            .all
            .subjects
            .iter()
            .filter(|subject| subject.kind == "node")
            .collect();
        founders.sort_by_key(|node| node.ordinal);
        let order = founders
            .iter()
            .map(|node| context.fact(&node.id, "talker").map(|Identity { id }| id))
            .collect::<Result<_, _>>()?;
        let facts = json!(Facts {
            order,
            kind: "round-robin".to_owned(),
        });
        Ok(Configured {
            files: Vec::new(),
            facts: facts.to_string(),
            fingerprint: None,
            notes: Vec::new(),
        })
    }

    fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let node = &context.call.subject;
        let seed = reference("talker", node, "seed");
        let mut args = vec!["--key".to_owned(), "/etc/chorus/seed".to_owned()];
        match self.seat(context)? {
            Some(seat) => args.extend(["--seat".to_owned(), seat.to_string()]),
            None => args.push("--wait-for-seat".to_owned()),
        }
        Ok(RenderedBuilder::new()
            .container(&json!({
                "name": "chorus",
                "image": context.image("chorus"),
                "args": args,
                "ports": [{"name": "sing", "containerPort": 7710}],
            }))
            .bind(
                "chorus",
                "/etc/chorus/seed",
                seed,
                Delivery::Mounted,
                Change::Roll,
            )
            .build())
    }
}

impl Chorus {
    /// Returns a node's seat: the seat that `join` stored or, for a founder, its position in the genesis order.
    fn seat(&self, context: &CallContext<'_>) -> Result<Option<u32>, Diagnostics> {
        let node = &context.call.subject;
        if let Some(State { seat }) = stored_state(context.host, node) {
            return Ok(Some(seat));
        }
        let Facts { order, .. } = context.fact("chain", "chorus")?;
        let Identity { id } = context.fact(node, "talker")?;
        let place = order.iter().position(|member| *member == id);
        Ok(place.and_then(|place| u32::try_from(place).ok()))
    }
}

pub(crate) fn stored_state(host: &dyn Host, node: &str) -> Option<State> {
    serde_json::from_str(&host.state(node)?).ok()
}

/// Derives the public pledge by hashing a seed.
pub fn pledge_of(seed: &[u8]) -> String {
    let hash = Sha256::new()
        .chain_update(b"pebble pledge")
        .chain_update(seed)
        .finalize();
    hash.iter()
        .take(16)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

#[cfg(test)]
mod tests;
