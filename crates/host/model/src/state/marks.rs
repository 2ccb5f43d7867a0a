//! Marks are entries that `apply`, `backup`, `restore` and `repair` record in a chain's state for later commands. They are stored in the
//! same map as the state of plugin operations, under map keys that no plugin can use.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::head::Head;
use super::store::KEPT_REVISIONS;
use chain_diagnostic::suggest;

/// The name of the state entry that holds a backup's ID while that backup is being restored.
const RESTORE: &str = "chain.dev/restore";
/// The name of the state entry that holds a backup's ID while `restore` starts the nodes in stages.
const RESTORE_START: &str = "chain.dev/restore-start";
/// The name of the state entry that lists the consensus voters, as the nodes reported them. This entry exists only in backups.
const QUORUMS: &str = "chain.dev/quorums";
/// The name of the state entry that lists where other copies of this chain exist. See [`OtherCopies`].
const COPIES: &str = "chain.dev/copies";
/// The name of the state entry that lists a node's lost volumes, which were replaced by empty volumes.
const LOST_VOLUMES: &str = "chain.dev/lost-volumes";
/// The name of the state entry that lists failed revisions. For each failed revision, the entry holds the rollback target.
const FAILURES: &str = "chain.dev/failed-revisions";
/// The name of the state entry that holds the number of a revision that cannot be rolled back safely. That revision failed after it had
/// upgraded a node's data.
const IRREVERSIBLE: &str = "chain.dev/irreversible-revision";
/// The name of the state entry that lists the key Secrets that were already missing when a backup was taken. This entry exists in backups
/// and in restored chains.
const LOST_KEYS: &str = "chain.dev/lost-keys";
/// The name of the state entry that is set while the chain's objects may be newer than its stored spec.
const OUTDATED_SPEC: &str = "chain.dev/outdated-spec";
/// The name of the state entry that holds the user of each connection Secret.
const CONNECT_USERS: &str = "chain.dev/connect-users";
/// The name of the state entry that holds an [`OldDefaultsAnswer`], and the revision that carried it out.
const OLD_DEFAULTS: &str = "chain.dev/old-defaults";
/// The name of the state entry that counts the resets of the chain. Each node whose volumes a reset empties has the same entry.
pub const RESETS: &str = "chain.dev/resets";

/// The subject ID of the chain itself.
pub(super) const CHAIN: &str = "chain";

/// The locations of other copies of a chain. Restoring a backup in another location creates such a copy, with the same private keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OtherCopies<Place: Ord> {
    /// The locations of the older copies that this chain was restored from.
    pub restored_from: BTreeSet<Place>,
    /// The locations of the newer copies that were restored from this chain's backups.
    pub restored_to: BTreeSet<Place>,
}

/// What the user has decided about the values that an earlier release opened by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OldDefaultsAnswer {
    /// The chain was created with closed defaults, so the user has chosen every open value.
    Unneeded,
    /// The values were closed.
    Close,
    /// The values stay open.
    Keep,
}

impl Head {
    /// Returns the answer about old defaults. An answer does not count if its command ended before it stored its revision, which shows
    /// in the number of the `newest` revision.
    pub fn old_defaults_answer(&self, newest: u32) -> Option<OldDefaultsAnswer> {
        let (answer, revision): (_, u32) = self.parsed_mark(CHAIN, OLD_DEFAULTS)?;
        (revision <= newest).then_some(answer)
    }

    /// Records the answer about old defaults, and the revision that carries it out.
    pub fn record_old_defaults_answer(&mut self, answer: OldDefaultsAnswer, revision: u32) {
        self.set_mark(CHAIN, OLD_DEFAULTS, Some(json!((answer, revision))));
    }

    /// Returns the ID of the backup that is being restored. No node may start until all data is restored.
    pub fn restored_backup(&self) -> Option<&str> {
        self.mark(CHAIN, RESTORE)?.as_str()
    }

    /// Records the ID of the backup that is being restored. `None` marks the restore as complete.
    pub(crate) fn mark_restored(&mut self, backup: Option<&str>) {
        self.set_mark(CHAIN, RESTORE, backup.map(Value::from));
    }

    /// Returns the ID of the restored backup while `restore` is still starting the nodes.
    pub fn starting_backup(&self) -> Option<&str> {
        self.mark(CHAIN, RESTORE_START)?.as_str()
    }

    /// Records that `restore` is starting the nodes after restoring this backup. Pass `None` when all nodes have started.
    pub(crate) fn mark_starting(&mut self, backup: Option<&str>) {
        self.set_mark(CHAIN, RESTORE_START, backup.map(Value::from));
    }

    /// Returns the quorums that the nodes reported when this state was backed up.
    pub fn quorums_at_backup<Quorums: DeserializeOwned>(&self) -> Option<Quorums> {
        self.parsed_mark(CHAIN, QUORUMS)
    }

    /// Stores the quorums that the nodes report, for inclusion in a backup. `None` removes them.
    pub fn set_quorums_at_backup(&mut self, quorums: Option<Value>) {
        self.set_mark(CHAIN, QUORUMS, quorums);
    }

    /// Returns the locations of other copies of this chain, which were created by restoring backups.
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

    /// Stores the locations of other copies of this chain.
    pub fn set_other_copies<Place: Ord + Serialize>(&mut self, copies: &OtherCopies<Place>) {
        self.set_mark(CHAIN, COPIES, Some(json!(copies)));
    }

    /// Forgets the locations of all other copies of this chain.
    pub fn forget_other_copies(&mut self) {
        self.set_mark(CHAIN, COPIES, None);
    }

    /// Returns the node's volumes that were lost and replaced by empty volumes since the node's last `repair`.
    pub fn lost_volumes(&self, node: &str) -> BTreeSet<String> {
        self.parsed_mark(node, LOST_VOLUMES).unwrap_or_default()
    }

    /// Records that these volumes of a node were lost. Previously recorded volumes stay in the list.
    pub fn mark_lost_volumes(&mut self, node: &str, mut volumes: BTreeSet<String>) {
        volumes.extend(self.lost_volumes(node));
        self.set_mark(node, LOST_VOLUMES, Some(json!(volumes)));
    }

    /// Records that a node was repaired.
    pub fn mark_repaired(&mut self, node: &str) {
        self.set_mark(node, LOST_VOLUMES, None);
    }

    /// Returns whether this revision is recorded as failed, which means that nodes failed after it was applied.
    pub fn has_failed(&self, revision: u32) -> bool {
        self.failures().contains_key(&revision)
    }

    /// Returns the revision to roll back to. Returns `None` unless the current revision has failed.
    pub fn rollback_target(&self) -> Option<u32> {
        self.failures().get(&self.revision).copied()
    }

    /// Records that a revision has failed.
    pub fn mark_failure(&mut self, revision: u32, rollback_to: u32) {
        let mut failures = self.failures();
        failures.insert(revision, rollback_to);
        // Keep only the newest failures. The limit is the maximum number of stored revisions, so older entries would be useless.
        let newest = failures.into_iter().rev().take(2 * KEPT_REVISIONS as usize);
        let newest: BTreeMap<u32, u32> = newest.collect();
        self.set_mark(CHAIN, FAILURES, Some(json!(newest)));
    }

    /// Returns the names of a subject's key Secrets that are not in the backup, because they were already missing when it was taken.
    pub fn unsaved_keys(&self, subject: &str) -> BTreeSet<String> {
        self.parsed_mark(subject, LOST_KEYS).unwrap_or_default()
    }

    /// Replaces the list of the key Secrets that are missing from the backup. Each entry is the ID of a subject and the name of a Secret.
    pub fn set_unsaved_keys<'a>(
        &mut self,
        secrets: impl Iterator<Item = (&'a String, &'a String)>,
    ) {
        for record in self.subjects.values_mut() {
            record.state.remove(LOST_KEYS);
        }
        for (subject, secret) in secrets {
            let mut names = self.unsaved_keys(subject);
            names.insert(secret.clone());
            self.set_mark(subject, LOST_KEYS, Some(json!(names)));
        }
    }

    /// Returns the number of the last `reset` that applies to a subject, or 0.
    pub fn resets(&self, subject: &str) -> u32 {
        self.parsed_mark(subject, RESETS).unwrap_or_default()
    }

    /// Returns whether the state was rebuilt beside surviving objects, which may be newer than the stored spec.
    pub fn has_outdated_spec(&self) -> bool {
        self.mark(CHAIN, OUTDATED_SPEC).is_some()
    }

    /// Records whether the chain's objects may be newer than its stored spec. Older versions would revert them, and are locked out.
    pub fn mark_outdated_spec(&mut self, is_outdated: bool) {
        self.set_mark(CHAIN, OUTDATED_SPEC, is_outdated.then_some(true.into()));
        if is_outdated {
            self.require_this_host();
        }
    }

    /// Returns the user whose credentials each entry of `spec.connectSecrets` holds.
    pub fn connect_users(&self) -> BTreeMap<String, String> {
        self.parsed_mark(CHAIN, CONNECT_USERS).unwrap_or_default()
    }

    /// Replaces the result of [`Self::connect_users`].
    pub fn set_connect_users(&mut self, users: &BTreeMap<String, String>) {
        self.set_mark(
            CHAIN,
            CONNECT_USERS,
            (!users.is_empty()).then(|| json!(users)),
        );
    }

    /// Records that a failed revision cannot be rolled back.
    pub fn mark_irreversible(&mut self, revision: u32) {
        self.set_mark(CHAIN, IRREVERSIBLE, Some(json!(revision)));
    }

    /// Returns whether the current revision is recorded as impossible to roll back.
    pub(super) fn is_irreversible(&self) -> bool {
        self.parsed_mark(CHAIN, IRREVERSIBLE) == Some(self.revision)
    }

    /// Removes a revision from the list of failed revisions, because it now works.
    pub fn clear_failure(&mut self, revision: u32) {
        let mut failures = self.failures();
        failures.remove(&revision);
        let mark = (!failures.is_empty()).then(|| json!(failures));
        self.set_mark(CHAIN, FAILURES, mark);
    }

    fn failures(&self) -> BTreeMap<u32, u32> {
        self.parsed_mark(CHAIN, FAILURES).unwrap_or_default()
    }

    pub(crate) fn mark(&self, subject: &str, key: &str) -> Option<&Value> {
        self.subjects.get(subject)?.state.get(key)
    }

    /// Parses the entry named `key` in a subject's stored state. Returns `None` if the entry is missing or cannot be parsed as `T`.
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
            head.resume_command("n")[0]
                .to_string()
                .ends_with("kubectl chain restore FILE -n n")
        );
        head.mark_for_backup("node/a", false);
        head.mark_restored(None);
        assert_eq!(head, before);
    }
}
