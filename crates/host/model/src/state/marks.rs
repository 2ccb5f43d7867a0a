//! Marks are entries that `apply`, `backup`, `restore` and `repair` record in a chain's state for later commands. They are stored in the
//! same map as the state of plugin operations, under map keys that no plugin can use.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::head::Head;
use super::store::KEPT_REVISIONS;
use chain_process::suggestion::suggest;

/// Marks a subject that a backup by version 0.1.0 stopped in the spec. Later versions use the journal.
const BACKUP: &str = "chain.dev/backup";
/// The key for the ID of the backup that is being restored.
const RESTORE: &str = "chain.dev/restore";
/// The key of the state entry that holds a backup's ID while `restore` starts the nodes in stages.
const RESTORE_START: &str = "chain.dev/restore-start";
/// The key of the state entry that holds the voters, as the nodes reported them. This entry exists only in backups.
const QUORUMS: &str = "chain.dev/quorums";
/// The key for the chain's [`OtherCopies`].
const COPIES: &str = "chain.dev/copies";
/// The key of the state entry that lists a node's lost volumes, which were replaced by empty volumes.
const LOST_VOLUMES: &str = "chain.dev/lost-volumes";
/// The key of the state entry that maps each failed revision to the revision to roll back to.
const FAILURES: &str = "chain.dev/failed-revisions";
/// The key of the state entry that names the last failed revision that upgraded a node's data. A rollback from that revision is unsafe.
const IRREVERSIBLE: &str = "chain.dev/irreversible-revision";
/// The key of the state entry that lists a subject's missing key Secrets, as of the time of a backup. This entry exists in backups and in
/// restored chains.
const LOST_KEYS: &str = "chain.dev/lost-keys";
/// The key of the state entry that names the pod of the latest scheduled run of version 0.1.0. That version holds the lock only between the
/// copies of two nodes.
const SCHEDULED_POD: &str = "chain.dev/scheduled-pod";
/// The subject ID of the chain itself.
pub(super) const CHAIN: &str = "chain";

/// The places of other copies of a chain, which have the same keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OtherCopies<Place: Ord> {
    /// The copies that this chain replaced.
    pub restored_from: BTreeSet<Place>,
    /// The copies that replaced this chain.
    pub restored_to: BTreeSet<Place>,
}

impl Head {
    /// Returns the IDs of the subjects that a backup has stopped and not yet restarted.
    pub fn stopped_for_backup(&self) -> Vec<String> {
        let marked = self.subjects.iter();
        let marked = marked.filter(|(_, subject)| subject.state.contains_key(BACKUP));
        marked.map(|(id, _)| id.clone()).collect()
    }

    /// Records that a backup is stopping a subject, or has restarted it.
    pub fn mark_for_backup(&mut self, subject: &str, is_stopped: bool) {
        self.set_mark(subject, BACKUP, is_stopped.then_some(Value::Bool(true)));
    }

    /// Returns the ID of the backup that is being restored. No node may start until all data is restored.
    pub fn restored_backup(&self) -> Option<&str> {
        self.mark(CHAIN, RESTORE)?.as_str()
    }

    /// Records the ID of the backup that is being restored. `None` marks the restore as complete.
    pub fn mark_restored(&mut self, backup: Option<&str>) {
        self.set_mark(CHAIN, RESTORE, backup.map(Value::from));
    }

    /// Returns the ID of the restored backup if `restore` has not yet started all nodes.
    pub fn starting_backup(&self) -> Option<&str> {
        self.mark(CHAIN, RESTORE_START)?.as_str()
    }

    /// Records that `restore` is starting the nodes of a backup, or has finished.
    pub fn mark_starting(&mut self, backup: Option<&str>) {
        self.set_mark(CHAIN, RESTORE_START, backup.map(Value::from));
    }

    /// Returns the quorums that the nodes reported when this state was backed up.
    pub fn quorums_at_backup<Quorums: DeserializeOwned>(&self) -> Option<Quorums> {
        self.parsed_mark(CHAIN, QUORUMS)
    }

    /// Records or removes the quorums of a backup.
    pub fn set_quorums_at_backup(&mut self, quorums: Option<Value>) {
        self.set_mark(CHAIN, QUORUMS, quorums);
    }

    /// The pod of the latest scheduled run. Other runs wait while that pod is running.
    pub fn scheduled_pod(&self) -> Option<&str> {
        self.mark(CHAIN, SCHEDULED_POD)?.as_str()
    }

    /// Records the pod of a scheduled run that begins.
    pub fn mark_scheduled_pod(&mut self, pod: &str) {
        self.set_mark(CHAIN, SCHEDULED_POD, Some(pod.into()));
    }

    /// The recorded copies of the chain.
    pub fn other_copies<Place: Ord + DeserializeOwned>(&self) -> OtherCopies<Place> {
        self.parsed_mark(CHAIN, COPIES).unwrap_or(OtherCopies {
            restored_from: BTreeSet::new(),
            restored_to: BTreeSet::new(),
        })
    }

    /// Returns a hint if this chain was replaced by a restored copy. Show this hint instead of suggesting any command that would start this
    /// chain.
    pub fn replaced_hint(&self, home: &str) -> Option<String> {
        let copies = self.mark(CHAIN, COPIES)?;
        let place = copies.pointer("/restoredTo/0/namespace")?.as_str()?;
        Some(format!(
            "a copy of this chain was restored in namespace `{place}`; to delete this chain and its data, run: {}",
            suggest!("delete", self.chain, "--purge").in_namespace(home)
        ))
    }

    /// Records the copies of the chain.
    pub fn set_other_copies<Place: Ord + Serialize>(&mut self, copies: &OtherCopies<Place>) {
        self.set_mark(CHAIN, COPIES, Some(json!(copies)));
    }

    /// Removes the record of all copies.
    pub fn forget_other_copies(&mut self) {
        self.set_mark(CHAIN, COPIES, None);
    }

    /// The volumes of a node that were replaced by empty ones since its last `repair`.
    pub fn lost_volumes(&self, node: &str) -> BTreeSet<String> {
        self.parsed_mark(node, LOST_VOLUMES).unwrap_or_default()
    }

    /// Adds to the lost volumes of a node.
    pub fn mark_lost_volumes(&mut self, node: &str, mut volumes: BTreeSet<String>) {
        volumes.extend(self.lost_volumes(node));
        self.set_mark(node, LOST_VOLUMES, Some(json!(volumes)));
    }

    /// Records that a node was repaired.
    pub fn mark_repaired(&mut self, node: &str) {
        self.set_mark(node, LOST_VOLUMES, None);
    }

    /// Whether nodes failed after the configuration of a revision was applied.
    pub fn has_failed(&self, revision: u32) -> bool {
        self.failures().contains_key(&revision)
    }

    /// The revision to return to, if the current one has failed.
    pub fn rollback_target(&self) -> Option<u32> {
        self.failures().get(&self.revision).copied()
    }

    /// Records that a revision has failed.
    pub fn mark_failure(&mut self, revision: u32, rollback_to: u32) {
        let mut failures = self.failures();
        failures.insert(revision, rollback_to);
        // Keep only the newest failures, because the history has no more revisions than this.
        let newest = failures.into_iter().rev().take(2 * KEPT_REVISIONS as usize);
        let newest: BTreeMap<u32, u32> = newest.collect();
        self.set_mark(CHAIN, FAILURES, Some(json!(newest)));
    }

    /// Returns the key Secrets of a subject that its backup lacks.
    #[doc(hidden)]
    pub fn unsaved_keys(&self, subject: &str) -> BTreeSet<String> {
        self.parsed_mark(subject, LOST_KEYS).unwrap_or_default()
    }

    /// Adds to [`Self::unsaved_keys`].
    #[doc(hidden)]
    pub fn mark_unsaved_keys(&mut self, subject: &str, secret: &str) {
        let mut secrets = self.unsaved_keys(subject);
        secrets.insert(secret.to_owned());
        self.set_mark(subject, LOST_KEYS, Some(json!(secrets)));
    }

    /// Records that no rollback can undo a failed revision.
    #[doc(hidden)]
    pub fn mark_irreversible(&mut self, revision: u32) {
        self.set_mark(CHAIN, IRREVERSIBLE, Some(json!(revision)));
    }

    /// Returns whether no rollback can undo the current revision.
    pub(super) fn is_irreversible(&self) -> bool {
        self.parsed_mark(CHAIN, IRREVERSIBLE) == Some(self.revision)
    }

    /// Records that a revision that had failed now works.
    pub fn clear_failure(&mut self, revision: u32) {
        let mut failures = self.failures();
        failures.remove(&revision);
        let mark = (!failures.is_empty()).then(|| json!(failures));
        self.set_mark(CHAIN, FAILURES, mark);
    }

    fn failures(&self) -> BTreeMap<u32, u32> {
        self.parsed_mark(CHAIN, FAILURES).unwrap_or_default()
    }

    fn mark(&self, subject: &str, key: &str) -> Option<&Value> {
        self.subjects.get(subject)?.state.get(key)
    }

    /// Returns one entry in the state of a subject, unless it is missing or has another type.
    pub fn parsed_mark<T: DeserializeOwned>(&self, subject: &str, key: &str) -> Option<T> {
        T::deserialize(self.mark(subject, key)?).ok()
    }

    /// Sets or removes one entry in the state of a subject. Does nothing for an unknown subject.
    pub fn set_mark(&mut self, subject: &str, key: &str, value: Option<Value>) {
        if let Some(record) = self.subjects.get_mut(subject) {
            match value {
                Some(value) => record.state.insert(key.to_owned(), value),
                None => record.state.remove(key),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_under_way_is_noted_and_forgotten() {
        let subject =
            serde_json::json!({"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": "n"});
        let mut head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "next": {}, "bornMs": 1, "revision": 1, "applied": 1,
            "subjects": {"chain": subject, "node/a": subject},
        }))
        .unwrap();
        let before = head.clone();
        head.mark_for_backup("node/a", true);
        head.mark_restored(Some("x"));
        assert_eq!(head.stopped_for_backup(), ["node/a"]);
        assert_eq!(head.restored_backup(), Some("x"));
        assert!(
            head.resume_command("n")
                .ends_with("kubectl chain restore FILE -n n")
        );
        head.mark_for_backup("node/a", false);
        head.mark_restored(None);
        assert_eq!(head, before);
    }
}
