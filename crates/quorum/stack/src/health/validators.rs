//! Finds validators that have no node. Each one counts toward the quorum, but never signs a block.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostics, error, warning};
use quorum_service::probe::{ChainProbe, NodeState};
use quorum_service::validators::idle;
use serde_json::{Value, json};

/// An error for each validator that is not a node of any party and does not take part from outside either. In a
/// network that the chain joins, such a validator belongs to another operator, and causes a warning.
pub async fn without_node(runner: &StepRunner, probe: &ChainProbe, top: &NodeState) -> Diagnostics {
    let mut unknown: Vec<&String> = top.validators.iter().collect();
    unknown.retain(|address| probe.node_of(address).is_none());
    if unknown.is_empty() {
        return Diagnostics::new();
    }
    let is_closed = top.height > 0 && is_closed_network(runner, probe, &top.id).await;
    if !is_closed {
        let idle = idle_validators(runner, probe, top).await;
        unknown.retain(|address| idle.contains(address));
    }
    let code = if is_closed { PERMANENT } else { "no-node" };
    let errors = unknown.into_iter().map(|address| {
        if probe.joins_network {
            let message = format!("validator {address} has proposed no recent block");
            return warning(code, "", message);
        }
        let remedy = format!("run remove-validator validator={address}");
        error(code, "", format!("validator {address} has no node"))
            .hint(probe.nodes.command(&remedy))
    });
    errors.collect()
}

/// Whether the network consists of this party's nodes only, so that no validator can run elsewhere.
async fn is_closed_network(runner: &StepRunner, probe: &ChainProbe, id: &str) -> bool {
    !probe.is_shared() && has_only_known_peers(runner, probe, id).await
}

/// Whether all peers of a node belong to the chain. False if the node does not list its peers.
pub async fn has_only_known_peers(runner: &StepRunner, probe: &ChainProbe, id: &str) -> bool {
    let is_known = |peer: &Value| {
        let url = peer.get("enode").and_then(Value::as_str);
        let key = url.and_then(|url| url.strip_prefix("enode://")?.split('@').next());
        key.is_some_and(|key| probe.node_of(key).is_some())
    };
    match probe.call(runner, id, "admin_peers", &json!([])).await {
        Ok(Value::Array(peers)) => peers.iter().all(is_known),
        _ => false,
    }
}

/// The addresses, in lower case, of the validators that missed all of their recent turns.
async fn idle_validators(runner: &StepRunner, probe: &ChainProbe, top: &NodeState) -> Vec<String> {
    let Some(method) = probe
        .activity_method
        .as_ref()
        .filter(|_| probe.takes_turns())
    else {
        return Vec::new();
    };
    let activity = probe.call(runner, &top.id, method, &json!([])).await;
    let idle = idle(&activity.unwrap_or_default(), top.validators.len());
    let lower_case = idle
        .iter()
        .map(|address| address.to_string().to_ascii_lowercase());
    lower_case.collect()
}
