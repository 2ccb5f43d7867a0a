//! Determines how many of a channel's consenters must run, and whether a consenter can be removed safely.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::quorum::{Group, Liveness, Needed};
use chain_verdict::{Change, View, judge};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::hint;
use crate::config::consenters::{BFT, Listed, RAFT, listed};
use crate::hooks::health::survey::{ChannelState, snapshot};
use crate::hooks::health::view::Remote;

/// The argument that skips the [`RemovalCheck`].
pub const ALLOW_QUORUM_LOSS: &str = "allowQuorumLoss";

/// The schema of [`ALLOW_QUORUM_LOSS`].
pub fn override_schema() -> Value {
    json!({
        "type": "boolean", "default": false,
        "description": "remove the consenter even if a channel loses quorum",
    })
}

/// The arguments of an operation that takes only [`ALLOW_QUORUM_LOSS`].
pub fn args() -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": {ALLOW_QUORUM_LOSS: override_schema()}})
}

/// Returns the quorum rule of a consensus type, or `None` if the type has no consenters.
pub fn quorum_rule(kind: &str) -> Option<Needed> {
    match kind {
        RAFT => Some(Needed::Majority),
        BFT => Some(Needed::TwoThirds),
        _ => None,
    }
}

/// Refuses to remove a consenter if too few other consenters run.
#[derive(Debug, Default)]
pub struct RemovalCheck {
    by_channel: BTreeMap<String, Absent>,
}

impl RemovalCheck {
    /// Prepares the check by finding out which nodes are running. Skips that query if `args` allow the loss of quorum. Fails if no node
    /// responds.
    pub async fn new(context: &OperationContext, args: &Value) -> Result<Self, Diagnostics> {
        if args.get(ALLOW_QUORUM_LOSS) == Some(&Value::Bool(true)) {
            return Ok(Self::default());
        }
        let states = Box::pin(snapshot(context, |_| true)).await.channels;
        if states.len() < context.channels.len() {
            return Err(refusal(
                context,
                "cannot check the quorum, because no orderer or peer responds",
            ));
        }
        let absent = states
            .iter()
            .map(|state| (state.channel.id.clone(), Absent::of(state)));
        Ok(Self {
            by_channel: absent.collect(),
        })
    }

    /// Fails if a config update could break the channel's quorum.
    /// Compares the current configuration (`before`) with the updated one (`after`).
    pub fn check(
        &self,
        context: &OperationContext,
        channel: &Channel,
        before: &ConfigGroup,
        after: &ConfigGroup,
    ) -> Result<(), Diagnostics> {
        let shortage = self.by_channel.get(&channel.id).and_then(|absent| {
            absent.shortage(
                quorum_rule(&context.ordering.kind)?,
                &listed(before)?,
                &listed(after)?,
            )
        });
        shortage.map_or(Ok(()), |shortage| {
            let message = format!(
                "the removal would break the quorum of channel {}: {shortage}",
                channel.name
            );
            Err(refusal(context, &message))
        })
    }
}

fn refusal(context: &OperationContext, message: &str) -> Diagnostics {
    let hint = format!(
        "try again when the orderers run, or pass {ALLOW_QUORUM_LOSS}=true to risk a halt; to check them, run: {}",
        hint::command(&context.network, "doctor")
    );
    refuse_with("quorum", "", message, hint)
}

/// The orderers of a channel that do not count toward its quorum.
#[derive(Debug)]
struct Absent {
    /// This party's orderers, which may include followers.
    own: Vec<Node>,
    /// The other consenters that are down or unknown.
    others: Vec<Remote>,
}

impl Absent {
    fn of(state: &ChannelState<'_>) -> Self {
        let own = state.orderers.iter().filter(|own| !own.is_voting());
        let foreign = state
            .others
            .orderers
            .iter()
            .filter(|orderer| orderer.state != Liveness::Alive);
        let orphans = state.orphans.iter().map(|orphan| Remote {
            name: orphan.address(),
            address: orphan.address(),
            state: Liveness::Down,
            ..Remote::default()
        });
        Self {
            own: own.map(|own| own.node.clone()).collect(),
            others: foreign.cloned().chain(orphans).collect(),
        }
    }

    /// Returns the name and state of each consenter that is unavailable and is not being removed.
    fn remaining(&self, before: &[Listed], after: &[Listed]) -> Vec<(&str, Liveness)> {
        let own = self
            .own
            .iter()
            .filter(|node| after.iter().any(|entry| entry.is(node)));
        let others = self.others.iter().filter(|other| {
            before
                .iter()
                .all(|entry| entry.address() != other.address || after.contains(entry))
        });
        own.map(|node| (node.name.as_str(), Liveness::Down))
            .chain(others.map(|other| (other.name.as_str(), other.state)))
            .collect()
    }

    fn shortage(&self, needed: Needed, before: &[Listed], after: &[Listed]) -> Option<String> {
        let (size, absent) = (after.len(), self.remaining(before, after));
        // The consenter entries in the configuration have no names.
        // So identify the entries by number, and give each unavailable consenter one of the numbers.
        let mut states = self.remaining(before, before);
        states.sort_by_key(|consenter| !absent.contains(consenter));
        let leaving_absent = states.len().saturating_sub(absent.len());
        let places = |count: usize| (0..count).map(|place| place.to_string());
        let mut change = Change::default();
        change
            .leaving
            .extend(places(states.len()).skip(absent.len()));
        change
            .leaving
            .extend(places(before.len()).skip(size + leaving_absent));
        let quorum = Group {
            voters: places(before.len()).collect(),
            needed: needed.into(),
            ..Group::default()
        };
        let view = View {
            quorums: &[quorum],
            requirements: &[],
            state: &|place| Some(states.get(place.parse::<usize>().ok()?)?.1),
        };
        let refusal = judge(&view, &change)
            .refusal()
            .filter(|_| size < before.len());
        let left = refusal?.left.len();
        let reasons = absent.iter().map(|(name, state)| match state {
            Liveness::Down => format!("{name} is down"),
            _ => format!("{name} cannot be observed"),
        });
        Some(format!(
            "it would have {size} consenters and need {}, with only {left} running ({})",
            needed.of(size),
            reasons.collect::<Vec<_>>().join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_needs_a_quorum_of_observed_consenters() {
        let before = ["a", "b", "c"].map(|host| Listed {
            host: host.to_owned(),
            port: 7050,
            certificate: Vec::new(),
        });
        let node = |host: char| Node {
            id: host.into(),
            name: host.into(),
            host: host.into(),
            known_as: host.into(),
            known_port: 7050,
            tls_certificate: String::new(),
            tls_ca: Vec::new(),
        };
        let remote = |host: char| Remote {
            name: host.into(),
            address: format!("{host}:7050"),
            ..Remote::default()
        };
        // Each letter stands for an orderer. Orderer `a` is the consenter that is removed, and orderer `x` is a follower.
        for (own_down, unknown, expected) in [
            ("", "", None),
            ("ax", "", None),
            ("", "a", None),
            ("ab", "", None),
            ("b", "", Some("1 running (b is down)")),
            (
                "b",
                "c",
                Some("0 running (b is down, c cannot be observed)"),
            ),
        ] {
            let absent = Absent {
                own: own_down.chars().map(node).collect(),
                others: unknown.chars().map(remote).collect(),
            };
            assert_eq!(
                absent.shortage(Needed::Majority, &before, &before[1..]),
                expected
                    .map(|end| format!("it would have 2 consenters and need 2, with only {end}"))
            );
            assert_eq!(absent.shortage(Needed::Majority, &before, &before), None);
        }
    }
}
