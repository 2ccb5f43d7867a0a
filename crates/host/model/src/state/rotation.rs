//! Stores the progress of key rotations (the `rotate` command) in a chain's state.

use chain_plugin_sdk::rotate::{Action, Step};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Head;

/// The name of the state entry that holds a subject's unfinished [`Rotation`].
pub(super) const ROTATION: &str = "chain.dev/rotation";
/// The name of a state entry that marks a removed subject's cryptographic keys as outdated. The entry is set when an ancestor gets a new
/// key, such as a new CA key. Its value is the number of key Secrets that the removed subject had at that time.
const OUTDATED: &str = "chain.dev/outdated-keys";

/// The plan and progress of a key rotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    /// The name of the key.
    pub key: String,
    /// The service whose `rotate` plugin hook planned the steps. Empty if the key can be rotated without a plugin hook.
    pub service: String,
    /// All planned steps of the rotation, in order.
    pub steps: Vec<Step>,
    /// The number of finished steps.
    pub done: usize,
}

impl Rotation {
    fn finished(&self) -> impl DoubleEndedIterator<Item = &Action> {
        self.steps.iter().take(self.done).map(|step| &step.action)
    }

    /// Returns whether the chain uses the new key.
    pub fn is_active(&self) -> bool {
        self.finished().any(|action| *action == Action::Activate)
    }

    /// Returns whether the rotation is halfway done: the network has begun to replace the old key, but other commands would still use the
    /// old key.
    pub fn is_switching(&self) -> bool {
        !self.is_active()
            && self.finished().any(|action| *action != Action::Generate)
            && self
                .steps
                .iter()
                .any(|step| step.action == Action::Activate)
    }

    /// Returns whether the subject must stay stopped. That is the case after the rotation's stop step and before its start step.
    pub fn keeps_stopped(&self) -> bool {
        let last = self
            .finished()
            .rfind(|action| matches!(action, Action::Stop | Action::Start));
        last == Some(&Action::Stop)
            && self
                .steps
                .get(self.done)
                .is_none_or(|step| step.action != Action::Start)
    }
}

impl Head {
    /// Returns the unfinished rotations, each with the ID of its subject.
    pub fn rotations(&self) -> impl Iterator<Item = (&str, Rotation)> {
        let current = self.subjects.iter().filter(|(_, record)| !record.retired);
        current.filter_map(|(id, _)| Some((id.as_str(), self.parsed_mark(id, ROTATION)?)))
    }

    /// Stores the progress of a key rotation. Once all steps are done, removes the rotation from the state.
    pub fn record_rotation(&mut self, subject: &str, rotation: &Rotation) {
        self.set_mark(
            subject,
            ROTATION,
            (rotation.done < rotation.steps.len()).then(|| json!(rotation)),
        );
    }

    /// Returns whether `subject` is `ancestor` or one of its descendants.
    pub fn is_within(&self, subject: &str, ancestor: &str) -> bool {
        let mut line = std::iter::successors(Some(subject), |id| {
            self.subjects.get(*id)?.parent.as_deref()
        })
        .take(16);
        line.any(|id| id == ancestor)
    }

    /// Marks the keys of a subject's removed descendants as outdated. Call this when the subject (`ancestor`) gets a new key, such as a new
    /// CA key.
    pub fn outdate_removed(&mut self, ancestor: &str) {
        let removed = self
            .subjects
            .iter()
            .filter(|(id, record)| record.retired && self.is_within(id, ancestor));
        let removed: Vec<_> = removed
            .map(|(id, record)| (id.clone(), record.vaults.len()))
            .collect();
        for (id, count) in removed {
            self.set_mark(&id, OUTDATED, Some(count.into()));
        }
    }

    /// Returns whether a removed subject needs new cryptographic keys when it is added to the chain again. The result becomes false once
    /// the state lists a new key Secret for the subject.
    pub fn has_outdated_keys(&self, subject: &str) -> bool {
        self.subjects
            .get(subject)
            .is_some_and(|record| self.parsed_mark(subject, OUTDATED) == Some(record.vaults.len()))
    }
}
