//! Tells the user which other parties must still vote, and which command they must run.

use std::cmp::Reverse;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::{Liveness, Wait};
use chain_plugin_sdk::{Diagnostics, Report, warning};
use serde_json::json;

use super::Vote;
use crate::fault::refuse_with;
use crate::network::{Member, parties};
use crate::nodes::party_of;
use crate::operation::report;
use crate::voting::OpenVote;

impl Vote {
    pub(super) fn no_voters(&self, voters: &[&Member]) -> Diagnostics {
        let message = "cannot vote: none of your nodes is a validator";
        let wait = self.wait_for(voters, voters.len() / 2 + 1);
        refuse_with("vote", "", message, instruction(&wait))
    }

    /// Describes which parties must still vote. The parameter `lacking` is the number of missing votes. Names as few parties as possible,
    /// and prefers validators that are alive.
    fn wait_for(&self, missing: &[&Member], lacking: usize) -> Wait {
        let size = |member: &Member| {
            missing
                .iter()
                .filter(|other| party_of(&other.id) == party_of(&member.id))
                .count()
        };
        let mut voters = missing.to_vec();
        voters.sort_by_cached_key(|member| {
            (
                member.state != Liveness::Alive,
                party_of(&member.id).is_none(),
                Reverse(size(member)),
                member.id.clone(),
            )
        });
        voters.truncate(lacking);
        let are_known = voters.iter().all(|member| party_of(&member.id).is_some());
        let who = parties(voters.iter().map(|member| member.id.as_str())).filter(|_| are_known);
        let (verb, target) = (if self.join { "add" } else { "remove" }, self.target);
        let mut nodes = voters
            .iter()
            .filter_map(|member| self.probe.nodes.subject(&member.id).ok());
        if (who.is_none() && self.probe.joins_network)
            || nodes.any(crate::bootnodes::is_from_node_list)
        {
            let call = format!("call {}(\"{target}\", {})", self.methods.propose, self.join);
            let who = who.unwrap_or_else(|| "the operators of the other validators".to_owned());
            return Wait::new(who, call, "");
        }
        // Identify the validator by its address (`target`) instead of its name. Another party may know the node under a different name, or
        // may still have its old key.
        let command = format!(
            "kubectl chain run {verb}-validator validator={target} --chain {} -n NAMESPACE",
            self.probe.nodes.topology.chain
        );
        let action = format!(
            "vote to {verb} validator {}",
            self.probe.nodes.name(&self.target_id())
        );
        Wait::new(
            who.unwrap_or_else(|| "the other parties".to_owned()),
            action,
            command,
        )
    }

    /// Stores and reports what the other parties must do to decide the vote.
    pub(super) async fn await_others(
        &self,
        runner: &StepRunner,
        missing: &[&Member],
        cast: usize,
        needed: usize,
    ) -> Result<Report, Diagnostics> {
        let waits: Vec<Wait> = self
            .preparation
            .clone()
            .into_iter()
            .chain([self.wait_for(missing, needed - cast)])
            .collect();
        let notes = waits.iter().map(|wait| {
            warning(
                "vote",
                "",
                format!("waiting for {} to {}", wait.party, wait.action),
            )
            .hint(instruction(wait))
        });
        let notes = notes.collect();
        let mut stored = self.stored.clone();
        stored.open_votes.insert(
            self.lowercase_target(),
            OpenVote {
                join: self.join,
                waits,
            },
        );
        stored.store(runner).await?;
        let text = format!(
            "{cast} of {needed} required votes are cast; run this command again after the other parties have voted"
        );
        let table = json!({"validator": self.target.to_string(), "cast": cast, "needed": needed});
        Ok(report(text, &table, notes))
    }
}

/// Returns the hint that tells the user what the other parties must do.
fn instruction(wait: &Wait) -> String {
    if wait.command.is_empty() {
        format!("ask {} to {}", wait.party, wait.action)
    } else {
        format!("ask {} to run: {}", wait.party, wait.command)
    }
}
