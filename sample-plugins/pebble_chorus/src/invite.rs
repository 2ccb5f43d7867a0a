//! The `invite` operation, which adds nodes to the chain by amending the user's spec.
//!
//! The operation only gives the host a patch. The host merges it into the spec and applies the chain, which runs `join` for
//! each new node.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{Act, Diagnostics, Report, Request, Step, Topology, error};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(default)]
struct Args {
    guests: usize,
}

impl Default for Args {
    fn default() -> Self {
        Self { guests: 1 }
    }
}

/// Starts `invite`.
pub fn start(topology: &Topology, request: Request) -> Result<AsyncOperation, Diagnostics> {
    let Args { guests } = serde_json::from_str(&request.args)
        .map_err(|cause| vec![error("args", "", cause.to_string())])?;
    let subjects = topology.subjects.iter();
    let nodes = subjects.filter(|subject| subject.kind == "node").count() + guests;
    let patch = json!({"nodes": nodes}).to_string();
    let step = Step {
        on: request.subject,
        says: format!("growing to {nodes} nodes"),
        sensitive: false,
        timeout_ms: 0,
        act: Act::Amend(patch.clone()),
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let answer = runner.act(step).await.answer;
        answer.map_err(|failure| vec![error("amend", "", failure.message)])?;
        Ok(Report {
            text: format!("the chain has {nodes} nodes"),
            table: patch,
            files: Vec::new(),
            notes: Vec::new(),
        })
    }))
}
