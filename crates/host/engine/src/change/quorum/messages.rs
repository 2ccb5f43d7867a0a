//! The text of the errors about quorum.

use std::fmt;

use chain_plugin_sdk::quorum::Group;
use chain_process::suggestion::suggest;
use chain_render::quorum::{NodeChanges, Running, Shortfall, amount, max_new_nodes, shortfall};
use chain_runtime::contract::Subject;

use super::OVERRIDE_FLAG as FLAG;
use crate::network_view::{ASK_PARTY, NetworkView, absences};

/// A node that a change removes although it still has a vote.
#[derive(Debug)]
pub struct RemovedVoter {
    /// The name of the chain.
    pub chain: String,
    /// The name of the node.
    pub node: String,
    /// The number of voters.
    pub voters: usize,
    /// The plugin's term for the voters, such as `validators`.
    pub called: String,
}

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

/// Messages about a quorum that would be lost.
pub(super) struct QuorumMessages<'a> {
    pub chain: &'a str,
    pub subjects: Vec<&'a Subject>,
    pub changes: &'a NodeChanges,
    pub view: &'a NetworkView,
}

impl QuorumMessages<'_> {
    fn name<'b>(&'b self, id: &'b str) -> &'b str {
        let found = self.subjects.iter().find(|node| node.id == id);
        found.map_or(id, |node| node.name.as_str())
    }

    fn names(&self, ids: &[&str]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id)).collect();
        names.join(", ")
    }

    /// Why a change is refused, if it would lose the quorum.
    pub fn refusal(&self, quorum: &Group, running: &Running<'_>) -> Option<String> {
        let mut changes = self.changes.clone();
        let mut leaving = self
            .changes
            .stopping
            .iter()
            .chain(self.changes.removed.iter().map(|node| &node.id));
        // An unobserved voter may be running now, but the change must not depend on it.
        if leaving.any(|id| {
            running.up.contains(id.as_str())
                && quorum.voters.contains(id)
                && !quorum.away.contains(id)
        }) {
            let unobserved = self
                .view
                .voters(quorum)
                .filter(|member| member.is_unobserved());
            changes
                .stopping
                .extend(unobserved.map(|member| member.id.clone()));
        }
        if let Some(short) = shortfall(quorum, &changes, running) {
            return Some(self.too_few(quorum, &short));
        }
        let most = max_new_nodes(quorum, self.changes, running)?;
        Some(self.too_many(quorum, most))
    }

    fn too_few(&self, quorum: &Group, short: &Shortfall<'_>) -> String {
        let left = if short.left.is_empty() {
            "none".to_owned()
        } else {
            let votes = amount(quorum, quorum.weight(&short.left));
            format!("{votes}: {}", self.names(&short.left))
        };
        let down = match short.down.as_slice() {
            [] => String::new(),
            [one] => format!("; {} is already down", self.name(one)),
            many => format!("; {} are already down", self.names(many)),
        };
        let absent = absences(&self.view.absent(quorum));
        let advice = match (short.removed.last(), short.down.first()) {
            (Some(id), _) if !quorum.hint.is_empty() => {
                quorum.hint.replace("{name}", self.name(id))
            }
            (_, Some(id)) => self.recovery(id),
            _ if !absent.is_empty() => ASK_PARTY.to_owned(),
            _ if self.changes.stopping.len() > 1 => "stop fewer nodes at a time".to_owned(),
            _ => format!(
                "to see which nodes are running, run: {}",
                suggest!("status", self.chain)
            ),
        };
        format!(
            "chain `{}` would lose quorum: {}; this leaves {left}{down}{absent}\nhint: {advice}\nhint: to continue \
             anyway and halt the chain, pass {FLAG}",
            self.chain,
            must_run(quorum, &short.voters),
        )
    }

    fn too_many(&self, quorum: &Group, most: usize) -> String {
        let now = amount(quorum, quorum.total());
        let then: Vec<&String> = quorum.voters.iter().chain(&self.changes.added).collect();
        let advice = if most == 0 {
            let status = suggest!("status", self.chain);
            format!("first start the nodes that are down; to list them, run: {status}")
        } else {
            format!("add at most {most} at a time")
        };
        format!(
            "chain `{}` would lose quorum because new nodes count as voters before they start: {}, but the \
             chain has only {now} now\nhint: {advice}\nhint: to continue anyway, pass {FLAG}",
            self.chain,
            must_run(quorum, &then),
        )
    }

    /// Explains that no voter may restart, because the voters that are down leave no margin.
    pub fn no_restart(&self, quorum: &Group, idle: &[&str]) -> String {
        let voters = quorum.voters.iter().map(String::as_str);
        let off: Vec<&str> = voters
            .filter(|id| self.changes.stopped.contains(*id) || idle.contains(id))
            .collect();
        let state = if idle.is_empty() { "stopped" } else { "down" };
        let advice = off.first().map_or_else(String::new, |id| self.recovery(id));
        format!(
            "{}, and {} is {state}; {advice}, or pass {FLAG} to restart other nodes anyway",
            must_run(quorum, &quorum.voters),
            self.names(&off),
        )
    }

    /// What to do about a node that is down.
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

/// `of 4 validators, 3 must run`, or `of 4 validators with weight 13, weight 9 must run`.
fn must_run<T: AsRef<str>>(quorum: &Group, voters: &[T]) -> String {
    let (all, total) = (counted(voters.len(), &quorum.called), quorum.weight(voters));
    let needed = amount(quorum, quorum.needed.of(total));
    if quorum.is_weighted() {
        format!("of {all} with weight {total}, {needed} must run")
    } else {
        format!("of {all}, {needed} must run")
    }
}

/// `4 validators`, `1 validator`.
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
