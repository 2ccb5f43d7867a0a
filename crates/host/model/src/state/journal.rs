//! The journal, which lists the unfinished work on a chain. A command writes each entry before it acts. If the command is killed, the next
//! command can clean up or refuse to interfere.
//!
//! The journal is stored as extra entries in the state record. Earlier versions of this program preserve such entries. Key rotations and
//! restores use the same entries as version 0.2.0, so that scheduled jobs and users on that version still see them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::marks::CHAIN;
use super::rotation::{ROTATION, Rotation};
use super::{Head, ObjectId, Revision};

const JOURNAL: &str = "chain.dev/journal";

/// The current stage of a restore. Each variant holds the ID of the backup.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Restore {
    /// Data is being copied into the volumes. No node may start yet.
    Filling(String),
    /// The data is restored, and the nodes are being started in stages.
    Starting(String),
}

/// What a restore does with the nodes of a chain that has partly survived.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartialRestore {
    /// The nodes that have lost all their volumes.
    pub lost: BTreeSet<String>,
    /// The nodes that are stopped when the restore ends.
    pub stopped: BTreeSet<String>,
}

/// An operation that must be called again with the argument `undo` if it does not finish.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Undo {
    /// The role, or `ROLE/INSTANCE`, of the plugin.
    pub service: String,
    /// The name of the operation.
    pub operation: String,
    /// The ID of its subject.
    pub subject: String,
    /// Its arguments.
    pub args: Map<String, Value>,
}

/// The unfinished work on a chain: key rotations, restores and temporary objects. Also lists the IDs of nodes that are down although the
/// spec says that they should run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Journal {
    /// The command that wrote the latest entry, such as `backup by alice`.
    pub command: String,
    /// The nodes that were stopped temporarily, by ID. Any command may start them again. The value is true if the node was ready before it
    /// was stopped.
    pub paused: BTreeMap<String, bool>,
    /// The nodes under repair, whose data may be inconsistent until `repair` ends. Each value is a digest of the configuration before the
    /// repair.
    pub repairing: BTreeMap<String, String>,
    /// The nodes that need a new configuration after a repair or a key rotation. They stay stopped until the next rollout.
    pub awaiting_rollout: BTreeSet<String>,
    /// The pods, PVCs and snapshots to delete.
    pub temporary: BTreeSet<ObjectId>,
    /// The nodes that a rotation keeps stopped while the network replaces their keys.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub rotating: BTreeSet<String>,
    /// The restored nodes that must stay stopped, because starting them could fork the ledger that is shared with other parties. Only the
    /// `restore` command may start them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unconfirmed: BTreeSet<String>,
    /// The nodes to whose volumes an unfinished restore has not written. Any data on these volumes is not from the backup.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub untouched: BTreeSet<String>,
    /// Set if an unfinished restore found a part of the chain, and brings back only the rest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partial: Option<PartialRestore>,
    /// The operations that have started, and have neither succeeded nor been undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undo: Vec<Undo>,
    /// The unfinished rotations, by the IDs of their subjects.
    #[serde(skip)]
    pub rotations: BTreeMap<String, Rotation>,
    /// The unfinished restore.
    #[serde(skip)]
    pub restore: Option<Restore>,
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

impl Journal {
    /// Returns the nodes that a rollout must not start.
    pub fn held_down(&self) -> impl Iterator<Item = &String> {
        self.paused
            .keys()
            .chain(self.repairing.keys())
            .chain(&self.rotating)
            .chain(&self.unconfirmed)
    }

    /// Returns all nodes in the journal.
    pub fn nodes(&self) -> impl Iterator<Item = &String> {
        self.held_down().chain(&self.awaiting_rollout)
    }

    /// Removes these nodes from the journal, so that they may start again. A node that is listed in `unconfirmed` stays in that list.
    pub fn release(&mut self, nodes: &BTreeSet<String>) {
        self.paused.retain(|id, _| !nodes.contains(id));
        self.repairing.retain(|id, _| !nodes.contains(id));
        self.rotating.retain(|id| !nodes.contains(id));
        self.awaiting_rollout.retain(|id| !nodes.contains(id));
    }

    /// Forgets the paused nodes, the nodes that wait for a rollout, and the temporary objects. Call this if the chain's Kubernetes objects
    /// will be created again. Unfinished repairs, key rotations and restores stay in the journal, because they affect stored data.
    pub fn keep_only_repairs(&mut self) {
        self.paused.clear();
        self.awaiting_rollout.clear();
        self.temporary.clear();
        self.undo.clear();
    }

    /// Returns whether a restore is unfinished.
    ///
    /// There is a special case while the restore starts the nodes. If another command, such as `start`, has stored the latest revision, the
    /// user has taken over starting the nodes. The restore then counts as finished, unless some nodes are still `unconfirmed`.
    pub fn is_restoring(&self, latest: Option<&Revision>) -> bool {
        let command = latest.and_then(|revision| revision.command.as_ref());
        match self.restore {
            Some(Restore::Filling(_)) => true,
            Some(Restore::Starting(_)) => {
                !self.unconfirmed.is_empty()
                    || command.is_some_and(|command| command.name == "restore")
            }
            None => false,
        }
    }

    /// Forgets the unfinished restore.
    pub fn end_restore(&mut self) {
        (self.restore, self.partial) = (None, None);
        self.unconfirmed.clear();
        self.untouched.clear();
    }

    /// Returns whether there are paused nodes to start, temporary objects to delete or operations to undo. Any command may do this cleanup.
    pub fn needs_cleanup(&self) -> bool {
        !self.paused.is_empty() || !self.temporary.is_empty() || !self.undo.is_empty()
    }
}

impl Head {
    /// Returns the journal.
    pub fn journal(&self) -> Journal {
        let mut journal: Journal = self.parsed_mark(CHAIN, JOURNAL).unwrap_or_default();
        journal.rotations = self
            .rotations()
            .map(|(id, rotation)| (id.to_owned(), rotation))
            .collect();
        // Drop the nodes whose key rotation no longer exists. An earlier version of this program may have finished the rotation.
        journal
            .rotating
            .retain(|node| journal.rotations.keys().any(|id| self.is_within(node, id)));
        let filling = self
            .restored_backup()
            .map(|id| Restore::Filling(id.to_owned()));
        journal.restore =
            filling.or_else(|| Some(Restore::Starting(self.starting_backup()?.to_owned())));
        // If no restore is in progress, forget the unconfirmed nodes. An earlier version of this program may have finished the restore
        // without clearing them.
        if journal.restore.is_none() {
            journal.unconfirmed.clear();
            journal.untouched.clear();
            journal.partial = None;
        }
        journal
    }

    /// Calls `edit` on the journal and stores the result. If entries were added, records the command that holds the lock as their author.
    /// An empty journal is not stored.
    pub fn edit_journal(&mut self, edit: impl FnOnce(&mut Journal)) {
        let mut journal = self.journal();
        let entries = |journal: &Journal| {
            let of_restore = journal.untouched.len() + usize::from(journal.partial.is_some());
            journal.nodes().count()
                + journal.temporary.len()
                + journal.undo.len()
                + journal.unknown.len()
                + of_restore
        };
        let before = entries(&journal);
        let rotated: Vec<String> = journal.rotations.keys().cloned().collect();
        edit(&mut journal);
        for id in rotated {
            self.set_mark(&id, ROTATION, None);
        }
        for (id, rotation) in &journal.rotations {
            self.record_rotation(id, rotation);
        }
        let (filling, starting) = match &journal.restore {
            Some(Restore::Filling(id)) => (Some(id.as_str()), None),
            Some(Restore::Starting(id)) => (None, Some(id.as_str())),
            None => (None, None),
        };
        self.mark_restored(filling);
        self.mark_starting(starting);
        // Lock out older versions of this program, which would start the unconfirmed nodes or overwrite surviving volumes.
        if !journal.unconfirmed.is_empty() || !journal.untouched.is_empty() {
            self.require_this_host();
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marks_of_version_0_2_are_journal_entries() {
        let subject = |state| json!({"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": "n", "state": state});
        let steps = ["generate", "stop", "activate", "start"]
            .map(|action| json!({"says": "", "action": action}));
        let rotation = json!({"key": "node", "service": "consensus", "steps": steps, "done": 2});
        for (mark, restore) in [
            ("chain.dev/restore", Restore::Filling("b".into())),
            ("chain.dev/restore-start", Restore::Starting("b".into())),
        ] {
            let stored: Head = serde_json::from_value(json!({
                "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
                "phase": "formed", "next": {}, "bornMs": 1, "revision": 1,
                "subjects": {"chain": subject(json!({mark: "b"})), "node/a": subject(json!({"chain.dev/rotation": rotation}))},
            })).unwrap();
            let (mut head, journal) = (stored.clone(), stored.journal());
            assert_eq!(journal.restore, Some(restore));
            assert!(
                journal.rotations["node/a"].keeps_stopped()
                    && journal.rotations["node/a"].is_switching()
            );
            head.edit_journal(Journal::keep_only_repairs);
            assert_eq!(head, stored);
            head.edit_journal(|journal| journal.unconfirmed = ["node/a".into()].into());
            assert_eq!(head.minimum_host, env!("CARGO_PKG_VERSION"));
            head.edit_journal(|journal| *journal = Journal::default());
            assert!(head.subjects.values().all(|record| record.state.is_empty()));
        }
    }
}
