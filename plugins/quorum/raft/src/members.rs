//! Changes the membership of the Raft cluster through its members.
//!
//! A request may have been executed even if its response was lost, so the member list is read after every request. A new Raft ID is trusted
//! only after `raft_cluster` lists it. If two nodes are added at the same time, both responses can contain the same ID.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::StepRunner;
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::operation::step;
use quorum_service::raft_cluster::{self, Member};
use quorum_service::rpc::{self, RpcError};
use serde_json::{Value, json};

use crate::goal::{Goal, Progress};

/// The pause between a request and the next check of the member list.
const POLL_INTERVAL_MS: u32 = 1000;

/// The maximum number of times that a change is requested before the operation fails.
const MAX_ATTEMPTS: u32 = 60;

/// The members that requests are sent to.
#[derive(Debug)]
pub struct Members {
    /// The name of the JSON-RPC port.
    pub port: String,
    /// The IDs of the nodes to send requests to, in order. If a node does not return a member list, it is removed from these candidates.
    pub candidates: Vec<String>,
}

impl Members {
    /// Sends membership change requests until the cluster is in the target state (`goal`). Returns the member's Raft ID, if it has one. If
    /// `keep_quorum` is true, refuses to remove a member that is needed for quorum.
    pub async fn reach(
        &mut self,
        runner: &StepRunner,
        goal: &Goal,
        keep_quorum: bool,
    ) -> Result<Option<u16>, Diagnostics> {
        let mut last_error = "the change was not applied".to_owned();
        for _ in 0..MAX_ATTEMPTS {
            let (node, members) = self.list(runner).await?;
            let (method, params) = match goal.progress(&members) {
                Progress::Reached(number) => return Ok(number),
                Progress::Impossible(reason) => return Err(refuse("raft", "", reason)),
                Progress::Requires(method, params) => (method, params),
            };
            if keep_quorum && goal.loses_quorum(&members) {
                let count = members.len().saturating_sub(1);
                let message = format!("too few of the {count} remaining members are running");
                let hint = "start the members that are down, or add allowQuorumLoss=true, which halts the chain";
                return Err(refuse_with("quorum", "", message, hint));
            }
            let says = format!("requesting {method}");
            if let Err(error) = self.call(runner, &node, &says, method, &params).await {
                last_error = error.message().to_owned();
            }
            runner.sleep(&node, "", POLL_INTERVAL_MS).await;
        }
        let message =
            format!("the members did not agree within {MAX_ATTEMPTS} attempts: {last_error}");
        let hint =
            "make sure that a majority of the members is running, and run the same command again";
        Err(refuse_with("raft", "", message, hint))
    }

    /// Adds a node to the Raft cluster unless it is already a member. Returns the node's Raft ID.
    pub async fn add(&mut self, runner: &StepRunner, goal: &Goal) -> Result<u16, Diagnostics> {
        let number = self.reach(runner, goal, false).await?;
        number.ok_or_else(|| refuse("raft", "", "the new member has no Raft ID"))
    }

    /// Asks the candidate nodes in order for the member list. Returns the ID of the first node that provides a list, together with that
    /// list.
    async fn list(&mut self, runner: &StepRunner) -> Result<(String, Vec<Member>), Diagnostics> {
        let mut last_error = "no other member is available".to_owned();
        while let Some(node) = self.candidates.first() {
            let answer = self
                .call(runner, node, "", "raft_cluster", &json!([]))
                .await;
            last_error = match answer.as_ref().map(raft_cluster::read) {
                Ok(Some(members)) => return Ok((node.clone(), members)),
                Ok(None) => format!("{node}: the response lists no members"),
                Err(error) => format!("{node}: {}", error.message()),
            };
            self.candidates.remove(0);
        }
        let message = format!("no member responds: {last_error}");
        let hint = "make sure that the other members are running, and run the same command again";
        Err(refuse_with("raft", "", message, hint))
    }

    async fn call(
        &self,
        runner: &StepRunner,
        node: &str,
        says: &str,
        method: &str,
        params: &Value,
    ) -> Result<Value, RpcError> {
        let request = rpc::request(&self.port, method, params);
        let outcome = runner.act(step(node, says, rpc::REQUEST_TIMEOUT_MS, request));
        rpc::result(Some(&outcome.await))
    }
}
