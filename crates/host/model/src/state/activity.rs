//! Determines from the state record alone whether a command is changing a chain, or was interrupted.

use super::head::name_of_id;
use super::head::{Head, Lock, Phase};
use crate::finding::{Code, Finding, Remedy};
use crate::reasons::list;
use chain_diagnostic::{Suggestion, Text, suggest};
use std::collections::BTreeSet;

/// The hook that checks the health of a restarted node.
const GATE: &str = "gate";

/// Whether a chain is being changed, or was left in the middle of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity<'a> {
    /// No command is changing the chain, and no work is pending.
    None,
    /// A command is changing the chain and renewing its lock.
    UnderWay(&'a Lock),
    /// A command did not finish. If its expired lock remains, the command was killed. Otherwise, it failed with an error.
    Interrupted(Option<&'a Lock>),
}

impl Head {
    /// Returns the chain's activity at `now_ms`, in milliseconds since 1970.
    pub fn activity(&self, now_ms: u64) -> Activity<'_> {
        match &self.lock {
            Some(lock) if lock.expires_ms > now_ms => Activity::UnderWay(lock),
            Some(lock) => Activity::Interrupted(Some(lock)),
            None if self.is_unfinished() || !self.leftovers("").is_empty() => {
                Activity::Interrupted(None)
            }
            None => Activity::None,
        }
    }

    /// Returns whether the last change to the chain is incomplete. For example, key Secrets may still need to be written, objects applied,
    /// or plugin hooks called.
    pub fn is_unfinished(&self) -> bool {
        match self.phase {
            Phase::Tombstone => false,
            Phase::Forming => true,
            Phase::Formed | Phase::Stopped => {
                let has_pending_work = |subject: &super::SubjectRecord| {
                    subject.pending || subject.due.iter().any(|hook| hook != GATE)
                };
                self.applied < self.revision
                    || self.restored_backup().is_some()
                    || self.is_unfinished_copy()
                    || self.subjects.values().any(has_pending_work)
            }
        }
    }

    /// Describes a change that did not finish.
    pub fn unfinished_change(&self) -> String {
        match &self.lock {
            Some(lock) => format!("{lock} was interrupted"),
            None if self.has_failed(self.revision) => format!("revision {} failed", self.revision),
            None => "the last change did not finish".to_owned(),
        }
    }

    /// Returns a hint with the `rollback` command if the current revision has failed. If a rollback is unsafe, the hint suggests `doctor`
    /// instead. `namespace` is the chain's primary namespace.
    pub fn rollback_hint(&self, namespace: &str) -> Option<String> {
        let command = suggest!("rollback", self.chain, self.rollback_target()?);
        if self.is_irreversible() {
            let doctor = suggest!("doctor", self.chain).in_namespace(namespace);
            return Some(format!(
                "a rollback cannot undo this upgrade; for the remedies, run: {doctor}"
            ));
        }
        let command = command.in_namespace(namespace);
        Some(format!("to undo the change, run: {command}"))
    }

    /// Returns a hint that tells the user how to complete or undo an unfinished change. `namespace` is the chain's primary namespace.
    pub fn resume_command(&self, namespace: &str) -> Vec<Text> {
        self.unfinished_finding(namespace).hints
    }

    /// Returns the error for a change that did not finish. `home` is the chain's primary namespace.
    pub fn unfinished_finding(&self, home: &str) -> Finding {
        let (lead, remedy) = if self.is_being_deleted() {
            (None, Remedy::Delete)
        } else if self.is_unfinished_copy() {
            (
                Some(super::copy::unfinished_hint(&self.chain, home).to_string()),
                Remedy::Manual,
            )
        } else if self.restored_backup().is_some() {
            (
                Some("with the same backup file, run".to_owned()),
                Remedy::Restore,
            )
        } else if self.is_being_rebuilt() {
            let reset =
                Suggestion::kubectl(["delete", "configmap", &format!("chain-{}", self.chain)])
                    .in_namespace(home);
            let lead = format!(
                "run the original `create` command again; to restore a backup instead, first run: {reset}"
            );
            (Some(lead), Remedy::Manual)
        } else if self.revision == 0 {
            let purge = suggest!("delete", self.chain, "--purge").in_namespace(home);
            (
                Some(format!(
                    "run the same `create` command again, or discard the chain: {purge}"
                )),
                Remedy::Manual,
            )
        } else if let revision @ Some(_) = self.rollback_target() {
            (
                Some("to undo the change, run".to_owned()),
                Remedy::Rollback { revision },
            )
        } else {
            (None, Remedy::APPLY)
        };
        let code = if self.has_failed(self.revision) {
            Code::RevisionFailed
        } else {
            Code::RevisionUnfinished
        };
        code.error(self.unfinished_change())
            .hint(lead)
            .resolved_by(remedy, &self.chain, home)
    }

    /// Returns how to recover a chain whose state `ConfigMap` is missing.
    pub fn lost_state_hint(chain: &str, home: &str) -> String {
        format!(
            "to bring back the state and keep the surviving nodes, run `{}`; without a backup, repeat your `{}` command",
            suggest!("restore", "FILE", "-i", "KEY_FILE").in_namespace(home),
            suggest!("create", chain).in_namespace(home)
        )
    }

    /// Returns whether `create` has rebuilt this record from surviving key Secrets, but has stored no spec yet.
    pub fn is_being_rebuilt(&self) -> bool {
        self.revision == 0 && self.has_outdated_spec()
    }

    /// Returns how to store a spec that matches the objects that survived the loss of the state.
    pub fn outdated_spec_hint(&self, home: &str) -> String {
        let [diff, apply] = ["diff", "apply"].map(|verb| suggest!(verb, self.chain));
        format!(
            "to see the differences, run `{}`; then apply your current chain file: {}",
            diff.in_namespace(home),
            apply.with(["-f", "FILE"]).in_namespace(home)
        )
    }

    /// Returns whether `delete` holds the lock, or was killed while it held the lock.
    pub fn is_being_deleted(&self) -> bool {
        self.phase != Phase::Tombstone
            && self
                .lock
                .as_ref()
                .is_some_and(|lock| lock.operation == "delete")
    }

    /// Returns the IDs of the restarted nodes that have not passed their health check.
    pub fn unchecked_nodes(&self) -> impl Iterator<Item = &String> {
        let subjects = self
            .subjects
            .iter()
            .filter(|_| self.phase != Phase::Tombstone);
        subjects
            .filter(|(_, record)| record.due.contains(GATE))
            .map(|(id, _)| id)
    }

    /// Removes the pending health checks of these nodes.
    pub fn cancel_health_checks(&mut self, nodes: &BTreeSet<String>) {
        for (_, record) in self
            .subjects
            .iter_mut()
            .filter(|(id, _)| nodes.contains(*id))
        {
            record.due.remove(GATE);
        }
    }

    /// Returns an error for each task that an earlier command left incomplete, such as a key rotation or a repair. An incompletely applied
    /// revision is not included. Call this only if no command is running.
    pub fn leftovers(&self, home: &str) -> Vec<Finding> {
        let (journal, mut findings) = (self.journal(), Vec::new());
        if self.phase == Phase::Tombstone {
            return findings;
        }
        let mut add = |code: Code, message, remedy| {
            findings.push(code.error(message).resolved_by(remedy, &self.chain, home));
        };
        for (id, rotation) in &journal.rotations {
            let (name, key) = (name_of_id(id).to_owned(), rotation.key.clone());
            add(
                Code::RotationUnfinished,
                format!(
                    "the rotation of key `{key}` of {name} is unfinished, so the old key may still work"
                ),
                Remedy::Rotate { name, key },
            );
        }
        if journal.needs_cleanup() {
            let paused = journal
                .paused
                .keys()
                .map(|id| format!("stopped node {}", name_of_id(id)));
            let left: Vec<String> = paused
                .chain(journal.temporary.iter().map(ToString::to_string))
                .chain(
                    journal
                        .undo
                        .iter()
                        .map(|undo| format!("the effects of {}", undo.operation)),
                )
                .collect();
            let left = list(&left.iter().map(String::as_str).collect::<Vec<_>>());
            add(
                Code::CommandInterrupted,
                format!("{} was interrupted; left over: {left}", journal.command),
                Remedy::CleanUp,
            );
        } else if self.lock.is_some() && !self.is_unfinished() && journal.repairing.is_empty() {
            add(
                Code::CommandInterrupted,
                self.unfinished_change(),
                Remedy::CleanUp,
            );
        }
        for node in journal.repairing.keys().map(|id| name_of_id(id).to_owned()) {
            add(
                Code::RepairUnfinished,
                format!("the repair of {node} was interrupted"),
                Remedy::Repair { node },
            );
        }
        if self.is_unfinished() {
            // Stop here, because applying the unfinished revision also fixes the problems that are checked below.
            return findings;
        }
        for node in journal
            .awaiting_rollout
            .iter()
            .filter(|id| !journal.rotations.contains_key(*id))
            .map(|id| name_of_id(id))
        {
            let remedy = self.unfinished_finding(home).remedy;
            add(
                Code::RepairUnfinished,
                format!("{node} is stopped until it gets the configuration from its repair"),
                remedy,
            );
        }
        // Skip a node under repair, because `repair` checks that node itself.
        let is_intact = |id: &&String| {
            self.lost_volumes(id).is_empty() && journal.nodes().all(|node| node != *id)
        };
        for node in self
            .unchecked_nodes()
            .filter(is_intact)
            .map(|id| name_of_id(id))
        {
            add(
                Code::HealthCheckPending,
                format!("{node} has not passed its health check since its restart"),
                Remedy::CleanUp,
            );
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn head(more: Value) -> Head {
        let mut head = json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 2, "applied": 2
        });
        if let (Value::Object(all), Value::Object(more)) = (&mut head, more) {
            all.extend(more);
        }
        serde_json::from_value(head).unwrap()
    }

    fn word(head: &Head) -> &'static str {
        match head.activity(1000) {
            Activity::None => "none",
            Activity::UnderWay(_) => "under way",
            Activity::Interrupted(Some(_)) => "killed",
            Activity::Interrupted(None) => "failed",
        }
    }

    #[test]
    fn a_lock_that_has_expired_is_no_running_command() {
        let locked = |operation: &str, until: u64| {
            head(
                json!({"lock": {"holder": "h", "by": "a@b", "operation": operation, "expiresMs": until}}),
            )
        };
        assert_eq!(word(&locked("apply", 1001)), "under way");
        assert_eq!(word(&locked("apply", 1000)), "killed");
        assert_eq!(
            locked("apply", 1).resume_command("n")[0].to_string(),
            "kubectl chain apply c -n n"
        );
        assert_eq!(
            locked("delete", 1).resume_command("n")[0].to_string(),
            "kubectl chain delete c -n n"
        );
    }

    #[test]
    fn what_is_left_to_do_is_seen_without_a_lock() {
        assert_eq!(word(&head(json!({}))), "none");
        assert_eq!(word(&head(json!({"applied": 1}))), "failed");
        let forming = head(json!({"phase": "forming", "revision": 0, "applied": 0}));
        assert_eq!(word(&forming), "failed");
        assert!(
            forming.resume_command("n")[0]
                .to_string()
                .contains("--purge"),
            "nothing to apply"
        );
        assert_eq!(
            word(&head(json!({"phase": "tombstone", "applied": 0}))),
            "none"
        );
        let subject = |more: (&str, Value)| {
            let mut subject =
                json!({"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": "n", "pod": true});
            subject[more.0] = more.1;
            head(json!({"subjects": {"node/node0": subject}}))
        };
        assert_eq!(word(&subject(("retired", json!(true)))), "none");
        assert_eq!(word(&subject(("pending", json!(true)))), "failed");
        assert_eq!(word(&subject(("due", json!(["after-ready"])))), "failed");
    }
}
