//! The hook `before-restart`: the leader is restarted last, so that a rolling restart causes only one election.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::{Request, Topology};
use quorum_service::operation::{report, step};
use quorum_service::rpc;
use serde_json::json;

/// The name of the operation.
pub const NAME: &str = "raft-role";

/// The timeout for a node's answer. If the node does not answer, it restarts in the normal order.
const REQUEST_TIMEOUT_MS: u32 = 3000;

/// Starts the hook, which asks the node in `request` for its Raft role.
pub fn start(topology: &Topology, request: Request) -> AsyncOperation {
    let ask = rpc::request(&rpc::port(topology), "raft_role", &json!([]));
    AsyncOperation::new(request.now_ms, |runner| async move {
        let outcome = runner.act(step(&request.subject, "", REQUEST_TIMEOUT_MS, ask));
        let role = rpc::result(Some(&outcome.await)).unwrap_or_default();
        let role = role.as_str().filter(|role| !role.is_empty());
        let table = match role {
            Some("minter") => json!({"later": "it is the Raft leader"}),
            _ => json!({}),
        };
        Ok(report(role.unwrap_or("unknown"), &table, Vec::new()))
    })
}
