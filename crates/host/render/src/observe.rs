//! What the nodes of a chain say about their blocks and about each other: the hook `observe` of plugins. The host knows neither a
//! protocol nor a consensus; it merges what the plugins found out.

use chain_plugin_sdk::observe::{Answer, Arguments};
use serde_json::json;

use super::chain_hook::call;
use super::operate::{OBSERVE, OperateError, OperationScope, StepExecutor, hooks, serves};
use super::resolve::ResolvedService;
use chain_runtime::Runtime;

/// Whether a plugin can ask subjects of this kind.
pub fn is_observed(services: &[ResolvedService], kind: &str) -> bool {
    hooks(services, OBSERVE).any(|(_, operation)| serves(operation, kind))
}

/// Calls all `observe` hooks. Empty when the chain has none.
///
/// # Errors
/// A plugin failed, or its answer is none.
pub async fn observe<A: StepExecutor>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    asked: &Arguments,
    runtime: &Runtime,
    executor: &A,
) -> Result<Answer, OperateError> {
    let asked = json!(asked);
    let answers = call::<Answer, A>(OBSERVE, &asked, services, scope, runtime, executor);
    let mut all = Answer::default();
    for answer in answers.await? {
        let Answer { called, nodes } = answer.table;
        if all.called.is_empty() {
            all.called = called;
        }
        for (id, more) in nodes {
            let node = all.nodes.entry(id).or_default();
            node.ledgers.extend(more.ledgers);
            if let Some(peers) = more.peers {
                node.peers.get_or_insert_default().extend(peers);
            }
            if node.fault.is_empty() {
                node.fault = more.fault;
            }
        }
    }
    Ok(all)
}
