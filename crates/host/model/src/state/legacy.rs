//! The entries that only version 0.1.0 writes to a state record.

use super::head::Head;
use super::marks::CHAIN;
use serde_json::Value;

/// The name of a state entry that version 0.1.0 sets on a subject when it stops the subject in the spec for a backup. Later versions record
/// this in the journal instead.
const BACKUP: &str = "chain.dev/backup";

/// The name of the state entry in which version 0.1.0 stores the pod name of its latest scheduled job. The lock alone does not show that
/// such a job is running, because that version releases the lock while it copies a node's data.
const SCHEDULED_POD: &str = "chain.dev/scheduled-pod";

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

    /// Returns the pod name of the latest scheduled job. Other jobs wait while that pod is running.
    pub fn scheduled_pod(&self) -> Option<&str> {
        self.mark(CHAIN, SCHEDULED_POD)?.as_str()
    }
}
