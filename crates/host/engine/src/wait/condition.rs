//! The conditions of `wait --for`, and whether a chain meets them.

use std::str::FromStr;

use crate::jsonpath::Template;
use chain_cluster::status::{ChainStatus, NodeStatus};

/// A state of a chain that a command can wait for.
#[derive(Debug, Clone, PartialEq)]
pub enum Condition {
    /// Like [`Condition::NodesReady`], and the network can also commit transactions.
    Ready,
    /// All nodes that are not stopped are ready, and no change is in progress.
    NodesReady,
    /// All nodes are stopped, and their pods have terminated.
    Stopped,
    /// The pods of the stopped nodes have terminated. Other nodes may run.
    Terminated,
    /// The chain exists.
    Created,
    /// The chain was deleted or purged, and its pods have terminated.
    Deleted,
    /// A field in the output of `status -o json` has the given value. If no value is given, any non-empty value matches.
    Field(Template, Option<String>),
}

impl FromStr for Condition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(field) = text.strip_prefix("jsonpath=") {
            let split = field.rsplit_once("}=");
            let (path, value) = split.map_or((field.to_owned(), None), |(path, value)| {
                (format!("{path}}}"), Some(value.to_owned()))
            });
            if !(path.starts_with('{') && path.ends_with('}')) {
                return Err("expected a path in braces, such as jsonpath='{.ready}'=3".to_owned());
            }
            let template = path
                .parse::<Template>()
                .map_err(|error| error.to_string())?;
            return Ok(Self::Field(template, value));
        }
        let text = text.to_ascii_lowercase();
        match text.strip_suffix("=true").unwrap_or(&text) {
            "condition=ready" => Ok(Self::Ready),
            "condition=nodesready" => Ok(Self::NodesReady),
            "condition=stopped" => Ok(Self::Stopped),
            "create" => Ok(Self::Created),
            "delete" => Ok(Self::Deleted),
            _ => Err("expected condition=Ready, condition=NodesReady, condition=Stopped, create, delete or jsonpath={PATH}=VALUE".to_owned()),
        }
    }
}

impl Condition {
    /// Returns why the chain does not meet the condition, or `None` if it does. Does not check the network's health.
    pub(super) fn unmet(&self, chain: &ChainStatus) -> Option<String> {
        let phase = chain.phase.as_deref().unwrap_or_default();
        let unreached = || chain.unreached.first().cloned();
        let with_pod = |node: &NodeStatus| node.pod.is_some();
        match self {
            Self::Deleted if phase != "tombstone" => Some("the chain exists".to_owned()),
            Self::Deleted => nodes("still running", chain, with_pod).or_else(unreached),
            Self::Field(template, expected) => {
                let actual = template.render(&serde_json::json!(chain));
                match expected {
                    Some(expected) if *expected == actual => None,
                    _ if actual.is_empty() => Some("the field has no value".to_owned()),
                    Some(expected) => Some(format!("the field is {actual}, not {expected}")),
                    None => None,
                }
            }
            _ if phase == "tombstone" => Some("the chain is deleted".to_owned()),
            Self::Created => None,
            Self::Stopped => nodes("not stopped", chain, |node| !node.is_stopped)
                .or_else(|| Self::Terminated.unmet(chain)),
            Self::Terminated => {
                let is_terminating = |node: &NodeStatus| node.is_stopped && with_pod(node);
                nodes("terminating", chain, is_terminating).or_else(unreached)
            }
            Self::Ready | Self::NodesReady if phase == "stopped" => {
                Some("the chain is stopped".to_owned())
            }
            Self::Ready | Self::NodesReady => {
                let activity = chain.activity.as_ref();
                nodes("not ready", chain, |node| {
                    !node.is_ready && !node.is_stopped
                })
                .or_else(|| activity.map(|activity| format!("{activity} is in progress")))
                .or_else(|| chain.faults.first().map(|fault| fault.message.to_string()))
                .or_else(unreached)
            }
        }
    }
}

/// Formats a message that lists the nodes for which `filter` returns true, such as `not ready: node0, node1`. Returns `None` if no node
/// matches.
fn nodes(state: &str, chain: &ChainStatus, filter: impl Fn(&NodeStatus) -> bool) -> Option<String> {
    const MAX_NAMED: usize = 5;
    let matching = chain.nodes.iter().filter(|node| filter(node));
    let names: Vec<&str> = matching.map(|node| node.name.as_str()).collect();
    match names.len() {
        0 => None,
        1..=MAX_NAMED => Some(format!("{state}: {}", names.join(", "))),
        count => Some(format!("{state}: {count} nodes")),
    }
}
