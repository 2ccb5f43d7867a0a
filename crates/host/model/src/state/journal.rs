//! What a command must undo before it ends. The command writes each entry before it acts, so the next command can clean up after
//! a kill. The journal is a mark, which earlier versions preserve.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::marks::CHAIN;
use super::{Head, ObjectId};

const JOURNAL: &str = "chain.dev/journal";

/// The nodes that are down although the spec does not stop them, by their IDs, and the temporary objects.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Journal {
    /// The command that wrote the latest entry, such as `backup by alice`.
    pub command: String,
    /// The nodes that any command may start, each with whether it was ready before its pause.
    pub paused: BTreeMap<String, bool>,
    /// The nodes whose data may be inconsistent until `repair` ends, each with a digest of the configuration before the repair.
    pub repairing: BTreeMap<String, String>,
    /// The repaired nodes that need a new configuration. The next rollout starts them.
    pub awaiting_rollout: BTreeSet<String>,
    /// The pods, PVCs and snapshots to delete.
    pub temporary: BTreeSet<ObjectId>,
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

impl Journal {
    /// Returns the nodes that a rollout must not start.
    pub fn held_down(&self) -> impl Iterator<Item = &String> {
        self.paused.keys().chain(self.repairing.keys())
    }

    /// Returns all nodes in the journal.
    pub fn nodes(&self) -> impl Iterator<Item = &String> {
        self.held_down().chain(&self.awaiting_rollout)
    }

    /// Removes the entries of these nodes.
    pub fn release(&mut self, nodes: &BTreeSet<String>) {
        self.paused.retain(|id, _| !nodes.contains(id));
        self.repairing.retain(|id, _| !nodes.contains(id));
        self.awaiting_rollout.retain(|id| !nodes.contains(id));
    }

    /// Removes the entries about objects, for a chain whose objects will be created again. A repair is about data, so it stays.
    pub fn keep_only_repairs(&mut self) {
        self.paused.clear();
        self.awaiting_rollout.clear();
        self.temporary.clear();
    }

    /// Returns whether there are entries that any command can clean up.
    pub fn needs_cleanup(&self) -> bool {
        !self.paused.is_empty() || !self.temporary.is_empty()
    }
}

impl Head {
    /// Returns the journal.
    pub fn journal(&self) -> Journal {
        self.parsed_mark(CHAIN, JOURNAL).unwrap_or_default()
    }

    /// Changes the journal on behalf of the holder of the lock. An empty journal is not stored.
    pub fn edit_journal(&mut self, edit: impl FnOnce(&mut Journal)) {
        let mut journal = self.journal();
        let entries = |journal: &Journal| {
            journal.nodes().count() + journal.temporary.len() + journal.unknown.len()
        };
        let before = entries(&journal);
        edit(&mut journal);
        if let Some(lock) = self.lock.as_ref().filter(|_| entries(&journal) > before) {
            journal.command = lock.to_string();
        }
        self.set_mark(
            CHAIN,
            JOURNAL,
            (entries(&journal) > 0).then(|| json!(journal)),
        );
    }
}
