//! Compares a chain before and after a step.

use std::collections::BTreeSet;

use super::chains::Stack;
use super::command::{Command, Scope};
use super::process::Outcome;
use super::snapshot::{BAD_IMAGE, Snapshot, entries, has_image, is_ready, items, text};

/// A violated invariant. When a failing scenario is shrunk, the shorter scenario must violate the same `rule`.
#[derive(Debug)]
pub struct Violation {
    pub rule: &'static str,
    pub message: String,
}

pub type Checked<T = ()> = Result<T, Violation>;

/// Returns a [`Violation`] of the rule unless the condition holds.
macro_rules! require {
    ($rule:literal, $condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err($crate::scenarios::invariants::Violation { rule: $rule, message: format!($($message)+) });
        }
    };
}
pub(super) use require;

pub struct Transition<'a> {
    pub stack: Stack,
    pub before: &'a Snapshot,
    pub after: &'a Snapshot,
    /// The commands of the step, in the order in which they ended.
    pub outcomes: &'a [Outcome],
    /// Earlier commands that did not finish. A later command may complete or undo them.
    pub unfinished: &'a [Command],
    /// Whether the current binary would render different pods than those that are running. The user has not requested that rollout.
    pub is_outdated: bool,
}

impl Transition<'_> {
    pub fn check(&self) -> Checked {
        self.keys()?;
        self.scope()?;
        self.settings()?;
        self.effects()
    }

    /// Returns whether any command of this step meets the condition. Ignores commands that wrote nothing.
    fn any(&self, condition: impl Fn(&Command) -> bool) -> bool {
        let mut outcomes = self.outcomes.iter();
        outcomes.any(|outcome| !outcome.points.is_empty() && condition(&outcome.command))
    }

    fn any_unfinished(&self, condition: impl Fn(&Command) -> bool) -> bool {
        self.any(&condition) || self.unfinished.iter().any(condition)
    }

    /// Checks two rules: key Secrets never change, and an existing subject gets an additional key Secret only through a renewal.
    fn keys(&self) -> Checked {
        let may_add =
            self.any_unfinished(|command| command.has("cert-renew") || command.has("rotate"));
        let subjects = entries(&self.before.head["subjects"]);
        for (id, subject) in subjects.filter(|(_, subject)| subject["pending"] != true) {
            let [old, new] = [subject, &self.after.head["subjects"][id]]
                .map(|subject| items(&subject["vaults"]).collect::<Vec<_>>());
            require!(
                "keys",
                new.starts_with(&old),
                "{id} had the keys {old:?}, and has {new:?}"
            );
            require!(
                "keys",
                may_add || old.is_empty() || new == old,
                "{id} has new keys"
            );
            for secret in old {
                let name = &format!("{}/{}", text(&subject["namespace"]), text(&secret["name"]));
                let data = self.after.secrets.get(name).map(|secret| &secret["data"]);
                require!(
                    "keys",
                    data == Some(&self.before.secrets[name]["data"]),
                    "Secret {name} changed"
                );
            }
        }
        Ok(())
    }

    /// Checks the value of each setting. It must come from the last successful command that set it, or from a command that did not finish.
    fn settings(&self) -> Checked {
        let (old, new) = (self.before.settings(), self.after.settings());
        let named = self
            .outcomes
            .iter()
            .flat_map(|outcome| outcome.command.sets(self.after));
        let keys: BTreeSet<String> = named
            .map(|(key, _)| key)
            .chain(old.keys().chain(new.keys()).cloned())
            .collect();
        for key in keys {
            let value_of = |command: &Command| {
                let found = command
                    .sets(self.after)
                    .into_iter()
                    .find(|(own, _)| *own == key);
                found.map(|(_, value)| value.to_owned())
            };
            let [was, is] =
                [&old, &new].map(|settings| settings.get(&key).cloned().unwrap_or_default());
            let mut allowed = vec![was];
            if let Some(node) = key.strip_prefix("stopped ") {
                if [self.before, self.after]
                    .iter()
                    .any(|chain| chain.nodes().all(|known| known != node))
                {
                    continue;
                }
                let starts = self
                    .unfinished
                    .iter()
                    .filter(|command| command.verb() != "stop");
                allowed.extend(starts.filter_map(value_of));
            } else if self.any(|command| command.verb() == "rollback") {
                continue;
            }
            for outcome in self.outcomes {
                let value = value_of(&outcome.command);
                // After a successful command, the earlier values of the setting are no longer acceptable. `repair` and `rotate` are
                // exceptions, because they do not always start a stopped node. `repair` starts the node only if it needs a repair, and
                // `rotate` only if its plan includes a start.
                if value.is_some()
                    && outcome.succeeded()
                    && !["repair", "rotate"].contains(&outcome.command.verb())
                {
                    allowed.clear();
                }
                allowed.extend(value);
            }
            require!(
                "changes",
                allowed.contains(&is),
                "the spec has `{key}` = {is:?}; expected one of {allowed:?}"
            );
        }
        Ok(())
    }

    /// If the last command of a step succeeded, checks that its change has also reached the workloads.
    fn effects(&self) -> Checked {
        let Some(Outcome { command, .. }) =
            self.outcomes.last().filter(|outcome| outcome.succeeded())
        else {
            return Ok(());
        };
        let (before, after) = (self.before, self.after);
        for node in after.nodes().filter(|_| command.scope() != Scope::Query) {
            let is_done = match command.verb() {
                "stop" if command.names(node) => !after.has_replica(node),
                "start" if command.names(node) => {
                    after.has_replica(node)
                        || !before.workloads.contains_key(node)
                        || (!command.has(node)
                            && ["rotating", "awaitingRollout"].iter().any(|list| {
                                items(&after.journal()[list]).any(|id| text(id).ends_with(node))
                            }))
                }
                "restart" if command.names(node) => {
                    !after.has_replica(node) || before.pod_uid(node) != after.pod_uid(node)
                }
                "set" if command.configures(node) => {
                    has_image(&after.template(node), command.sets(after)[0].1)
                }
                "apply" | "scale" | "rollback" | "create" | "restore" => {
                    after.workloads.contains_key(node)
                }
                "backup" | "run-schedule" => {
                    after.has_replica(node) || after.is_stopped(node) || !before.has_replica(node)
                }
                _ => true,
            };
            require!(
                "changes",
                is_done,
                "`{}` succeeded, but left {node} in the wrong state",
                command.0
            );
        }
        Ok(())
    }

    /// Checks that each command stayed within its allowed scope. It must not have changed other pods or volumes, or the plugin builds that
    /// the chain uses.
    fn scope(&self) -> Checked {
        let (before, after) = (self.before, self.after);
        if self.any(|command| command.verb() == "delete") {
            return Ok(());
        }
        let rolls_out = self.any(|command| command.scope() == Scope::Rollout);
        let renders = rolls_out
            || (!self.is_outdated && self.any(|command| command.scope() == Scope::Amendment));
        // `doctor --fix` finishes an interrupted revision, unless that revision is known to have failed.
        let failures = &before.head["subjects"]["chain"]["state"]["chain.dev/failed-revisions"];
        let finishes = failures[before.head["revision"].to_string()].is_null()
            && self.any(|command| command.has("--fix"));
        let nodes: BTreeSet<&String> = before
            .workloads
            .keys()
            .chain(after.workloads.keys())
            .collect();
        for node in nodes {
            let (old, new) = (before.template(node), after.template(node));
            if old == new {
                let was_ready = before.pods.get(node).is_some_and(is_ready);
                let is_kept = !was_ready || before.pod_uid(node) == after.pod_uid(node);
                require!(
                    "scope",
                    is_kept || self.any_unfinished(|command| command.interrupts(node)),
                    "the pod of {node} was deleted"
                );
                continue;
            }
            let gets_raft_id = self.stack == Stack::Raft
                && self.any_unfinished(|command| command.verb() == "repair" && command.names(node));
            let is_in_scope = gets_raft_id
                || (renders && self.any_unfinished(|command| command.configures(node)));
            // A new node may get the broken image if the existing nodes already use that image.
            let inherits = !before.workloads.contains_key(node)
                && before.head["applied"] == before.head["revision"];
            let spreads = has_image(&new, BAD_IMAGE) && !has_image(&old, BAD_IMAGE) && !inherits;
            require!(
                "scope",
                !spreads
                    || rolls_out
                    || finishes
                    || self.any(|command| command.0.contains(BAD_IMAGE)),
                "{node} got the bad image"
            );
            require!("scope", is_in_scope, "the pod template of {node} changed");
        }
        for (name, claim) in &before.claims {
            let uid = after
                .claims
                .get(name)
                .map(|claim| &claim["metadata"]["uid"]);
            require!(
                "scope",
                uid == Some(&claim["metadata"]["uid"]),
                "PVC {name} was deleted"
            );
        }
        let versions = |chain: &Snapshot| {
            [
                &chain.revision["lock"],
                &chain.revision["tool"],
                &chain.head["minimumHost"],
            ]
            .map(Clone::clone)
        };
        require!(
            "scope",
            renders || versions(before) == versions(after),
            "a plugin pin, `tool` or `minimumHost` changed"
        );
        Ok(())
    }
}
