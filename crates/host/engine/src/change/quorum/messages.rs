//! The text of the errors about quorum.

use std::fmt;

use chain_diagnostic::{AsHints, Diagnostic, Text, diagnostic, suggest, text};
use chain_plugin_sdk::quorum::Group;
use chain_render::quorum::NodeChanges;
use chain_verdict::{Change, Need, Shortage, amount};

use super::OVERRIDE_FLAG as FLAG;
use crate::event::plan::RemovedVoter;
use crate::network_view::{ASK_PARTY, NetworkView};

impl fmt::Display for RemovedVoter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { chain, node, .. } = self;
        let voters = counted(self.voters, &self.called);
        write!(
            f,
            "chain `{chain}`: {node} is one of {voters}; if its node is removed, it counts as permanently down"
        )
    }
}

/// Builds the messages for a change that would lose quorum.
pub(super) struct QuorumMessages<'a> {
    pub chain: &'a str,
    pub changes: &'a NodeChanges,
    pub view: &'a NetworkView,
    /// Whether the whole chain is stopped.
    pub is_stopped: bool,
}

/// Returns advice on how to remove a node from the set of voters. Returns `None` if the consensus plugin offers no way to do that.
pub(super) fn removal_advice(
    chain: &str,
    quorum: &Group,
    name: &str,
    is_stopped: bool,
) -> Vec<Text> {
    if quorum.hint.is_empty() {
        return Vec::new();
    }
    let start = is_stopped.then(|| text!("start the chain: {}", suggest!("start", chain, "--all")));
    start
        .into_iter()
        .chain([quorum.hint.replace("{name}", name).into()])
        .collect()
}

impl QuorumMessages<'_> {
    fn name<'b>(&'b self, id: &'b str) -> &'b str {
        let members = self.view.parties.members.iter();
        let mut members = self.view.own.get(id).into_iter().chain(members);
        members
            .find(|member| member.id == id)
            .map_or(id, |member| &member.name)
    }

    fn names<T: AsRef<str>>(&self, ids: &[T]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id.as_ref())).collect();
        names.join(", ")
    }

    /// Returns the reason to refuse a change, if it would lose quorum.
    pub fn refusal(&self, quorum: &Group, change: &Change) -> Option<Diagnostic> {
        let shortage = self.view.judge_group(quorum, change).refusal()?;
        let mut added = Vec::from_iter(&change.joining);
        added.retain(|id| !quorum.voters.contains(id));
        let mut smaller = Change {
            joining: chain_verdict::Ids::new(),
            ..change.clone()
        };
        if let Some(shortage) = self.view.judge_group(quorum, &smaller).refusal() {
            return Some(self.too_few(quorum, &shortage, change));
        }
        // Count how many new voters can be added at once without losing quorum. Assume the worst case, in which the user adds the
        // nodes with the highest voting weight first.
        added.sort_by_key(|id| std::cmp::Reverse(quorum.weight([id])));
        let allowed = added.into_iter().take_while(|id| {
            smaller.joining.insert((*id).clone());
            self.view.judge_group(quorum, &smaller).refusal().is_none()
        });
        Some(self.too_many(quorum, &shortage, allowed.count()))
    }

    fn too_few(&self, quorum: &Group, shortage: &Shortage<'_>, change: &Change) -> Diagnostic {
        let left = if shortage.left.is_empty() {
            "none".to_owned()
        } else {
            let votes = amount(quorum, quorum.weight(&shortage.left));
            format!("{votes}: {}", self.names(&shortage.left))
        };
        let mut down = self.own_absent(shortage);
        down.retain(|id| !self.view.is_broken(id));
        let down = match down.as_slice() {
            [] => String::new(),
            [one] => format!("; {} is already down", self.name(one)),
            many => format!("; {} are already down", self.names(many)),
        };
        let mut voters = shortage.members.iter();
        let advice = voters
            .rfind(|id| change.removing.contains(*id))
            .map(|id| removal_advice(self.chain, quorum, self.name(id), self.is_stopped))
            .filter(|advice| !advice.is_empty())
            .unwrap_or_else(|| self.advice(shortage).to_hints());
        self.error(
            &format!(
                "{}; this leaves {left}{down}{}",
                must_run(quorum, &shortage.members),
                self.view.absences(&shortage.absent)
            ),
            &advice,
        )
    }

    /// Explains why a restart is refused.
    pub(crate) fn no_restart(&self, shortage: &Shortage<'_>) -> Diagnostic {
        self.error(&self.view.describe(shortage), self.advice(shortage))
    }

    fn error(&self, reason: &str, advice: impl AsHints) -> Diagnostic {
        diagnostic!("chain `{}` would lose quorum: {reason}", self.chain)
            .hint(&advice)
            .hint(text!("to continue anyway and halt the chain, pass {FLAG}"))
    }

    fn own_absent<'b>(&self, shortage: &'b Shortage<'_>) -> Vec<&'b String> {
        let absent = shortage.absent.iter();
        absent
            .filter(|id| self.view.own.contains_key(*id))
            .collect()
    }

    fn advice(&self, shortage: &Shortage<'_>) -> String {
        if let Some(id) = self.own_absent(shortage).first() {
            self.recovery(id)
        } else if !self.view.absences(&shortage.absent).is_empty() {
            ASK_PARTY.to_owned()
        } else if self.changes.stopping.len() > 1 {
            "stop fewer nodes at a time".to_owned()
        } else {
            let status = suggest!("status", self.chain);
            format!("to see which nodes are running, run: {status}")
        }
    }

    fn too_many(&self, quorum: &Group, shortage: &Shortage<'_>, most: usize) -> Diagnostic {
        let now = amount(quorum, quorum.total());
        let advice = if most == 0 {
            let status = suggest!("status", self.chain);
            format!("first start the nodes that are down; to list them, run: {status}")
        } else {
            format!("add at most {most} at a time")
        };
        diagnostic!("chain `{}` would lose quorum because new nodes count as voters before they start: {}, but the \
             chain has only {now} now", self.chain, must_run(quorum, &shortage.members)).hint(&advice).hint(text!("to continue anyway, pass {FLAG}"))
    }

    /// Explains that no voter may restart until the user starts or repairs other voters.
    pub(crate) fn no_margin(&self, shortage: &Shortage<'_>) -> String {
        let off = self.own_absent(shortage);
        let are_stopped = off.iter().all(|id| self.changes.stopped.contains(*id));
        let state = if are_stopped { "stopped" } else { "down" };
        let needed = match shortage.need {
            Need::Quorum(quorum) => must_run(quorum, &quorum.voters),
            Need::Requirement(_) => shortage.to_string(),
        };
        format!(
            "{needed}, and {} is {state}; {}, or pass {FLAG} to restart other nodes anyway",
            self.names(&off),
            self.advice(shortage),
        )
    }

    /// Returns advice on how to recover a node that is down.
    fn recovery(&self, id: &str) -> String {
        let (name, chain) = (self.name(id), self.chain);
        if self.changes.stopped.contains(id) || self.changes.starting.contains(id) {
            let start = suggest!("start", name, "--chain", chain);
            format!("first run `{start}`")
        } else {
            let status = suggest!("status", chain, "--probe");
            format!("first find out why {name} is down with `{status}`")
        }
    }
}

/// Formats the quorum rule, such as `of 4 validators, 3 must run` or `of 4 validators with weight 13, weight 9 must run`.
fn must_run<T: AsRef<str>>(quorum: &Group, voters: &[T]) -> String {
    let (all, total) = (counted(voters.len(), &quorum.called), quorum.weight(voters));
    let needed = amount(quorum, quorum.needed.of(total));
    if quorum.is_weighted() {
        format!("of {all} with weight {total}, {needed} must run")
    } else {
        format!("of {all}, {needed} must run")
    }
}

/// Formats a count with its noun: `4 validators`, `1 validator`.
fn counted(count: usize, called: &str) -> String {
    let called = if called.is_empty() { "voters" } else { called };
    let (first, rest) = called
        .split_once(' ')
        .map_or((called, ""), |(first, rest)| (first, rest));
    let first = if count == 1 {
        first.strip_suffix('s').unwrap_or(first)
    } else {
        first
    };
    format!("{count} {first} {rest}").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_are_counted_in_their_own_words() {
        assert_eq!(counted(4, "validators"), "4 validators");
        assert_eq!(counted(1, "validators"), "1 validator");
        assert_eq!(
            counted(1, "consenters of channel trade"),
            "1 consenter of channel trade"
        );
        assert_eq!(counted(2, ""), "2 voters");
    }
}
