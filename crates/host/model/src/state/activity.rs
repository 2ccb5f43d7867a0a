//! Whether a command is changing a chain right now, or ended before it was done. Both are read from the head alone.

use super::head::{Head, Lock, Phase};
use chain_process::suggestion::suggest;

/// Whether a chain is being changed, or was left in the middle of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity<'a> {
    /// No command is changing it, and nothing is left to do.
    None,
    /// A command is changing it, and renews its lock.
    UnderWay(&'a Lock),
    /// A command ended before it was done. If its lock is still there, which has expired, the command was killed; else
    /// it failed with an error.
    Interrupted(Option<&'a Lock>),
}

impl Head {
    /// What happens to the chain at `now_ms`, in milliseconds since 1970.
    pub fn activity(&self, now_ms: u64) -> Activity<'_> {
        match &self.lock {
            Some(lock) if lock.expires_ms > now_ms => Activity::UnderWay(lock),
            Some(lock) => Activity::Interrupted(Some(lock)),
            None if self.is_unfinished() => Activity::Interrupted(None),
            None => Activity::None,
        }
    }

    /// Whether something of the current revision is still to be written, applied or called.
    fn is_unfinished(&self) -> bool {
        match self.phase {
            Phase::Tombstone => false,
            Phase::Forming => true,
            Phase::Formed | Phase::Stopped => {
                let has_pending_work = |it: &super::SubjectRecord| it.pending || !it.due.is_empty();
                self.applied < self.revision || self.subjects.values().any(has_pending_work)
            }
        }
    }

    /// Describes a change that did not finish.
    pub fn unfinished_change(&self) -> String {
        match &self.lock {
            Some(lock) => format!("{} by {} was interrupted", lock.operation, lock.by),
            None if self.has_failed(self.revision) => format!("revision {} failed", self.revision),
            None => "the last change did not finish".to_owned(),
        }
    }

    /// The hint that undoes the current revision, if it has failed. `namespace` is the chain's primary namespace.
    pub fn rollback_hint(&self, namespace: &str) -> Option<String> {
        let command = suggest!("rollback", self.chain, self.rollback_target()?);
        let command = command.in_namespace(namespace);
        Some(format!("to undo the change, run: {command}"))
    }

    /// The hint that completes or undoes an unfinished change. `namespace` is the chain's primary namespace.
    pub fn resume_command(&self, namespace: &str) -> String {
        let chain = &self.chain;
        let operation = self.lock.as_ref().map(|lock| lock.operation.as_str());
        if self.restored_backup().is_some() {
            let restore = suggest!("restore", "FILE").in_namespace(namespace);
            format!("with the same backup file, run: {restore}")
        } else if operation == Some("delete") {
            suggest!("delete", chain)
                .in_namespace(namespace)
                .to_string()
        } else if self.revision == 0 {
            let purge = suggest!("delete", chain, "--purge").in_namespace(namespace);
            format!("run the same `create` command again, or discard the chain: {purge}")
        } else {
            let apply = || suggest!("apply", chain).in_namespace(namespace).to_string();
            self.rollback_hint(namespace).unwrap_or_else(apply)
        }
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
        assert!(locked("apply", 1).resume_command("n") == "kubectl chain apply c -n n");
        assert!(locked("delete", 1).resume_command("n") == "kubectl chain delete c -n n");
    }

    #[test]
    fn what_is_left_to_do_is_seen_without_a_lock() {
        assert_eq!(word(&head(json!({}))), "none");
        assert_eq!(word(&head(json!({"applied": 1}))), "failed");
        let forming = head(json!({"phase": "forming", "revision": 0, "applied": 0}));
        assert_eq!(word(&forming), "failed");
        assert!(
            forming.resume_command("n").contains("--purge"),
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
