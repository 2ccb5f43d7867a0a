//! Describes what an incomplete backup lacks. External keys and `--volumes none` are the user's choice, and leave no gap.

use std::path::{Path, PathBuf};

use chain_diagnostic::{Diagnose, Diagnostic, indented, text};
use chain_model::state::Head;
use chain_model::state::head::name_of_id;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The text that the name of an incomplete backup has before its time.
pub(crate) const INCOMPLETE: &str = ".incomplete-";

/// A volume that a backup lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsavedVolume {
    /// The ID of the volume's node.
    pub subject: String,
    /// Why the volume was not copied.
    pub reason: String,
}

/// The keys and volumes that a backup lacks.
#[derive(Debug, Clone, Default)]
pub struct Gaps {
    /// The key Secrets by name, each after the ID of its owner.
    pub keys: Vec<(String, String)>,
    /// The volumes.
    pub volumes: Vec<UnsavedVolume>,
}

impl Gaps {
    /// Returns the gaps of a backup with this state record and these unsaved volumes.
    pub(crate) fn new(head: &Head, volumes: Vec<UnsavedVolume>) -> Self {
        let keys = head.subjects.keys().flat_map(|id| {
            let secrets = head.unsaved_keys(id).into_iter();
            secrets.map(|secret| (id.clone(), secret))
        });
        Self {
            keys: keys.collect(),
            volumes,
        }
    }

    /// Returns whether the backup is complete.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.volumes.is_empty()
    }
}

impl Diagnose for Gaps {
    fn diagnose(&self) -> Diagnostic {
        let keys = self
            .keys
            .iter()
            .map(|(owner, secret)| text!("the keys of {owner} (secret/{secret})"));
        let volumes = self.volumes.iter().map(|volume| {
            text!(
                "the data of {}: {}",
                name_of_id(&volume.subject),
                volume.reason
            )
        });
        indented(keys.chain(volumes))
    }
}

/// Returns the name of an incomplete backup. It has the time, because an earlier incomplete backup may hold other keys.
pub(crate) fn incomplete_path(requested: &Path, time: Timestamp) -> PathBuf {
    let text = requested.to_string_lossy();
    let stem = text.strip_suffix(".age").unwrap_or(&text);
    format!("{stem}{INCOMPLETE}{}.age", time.strftime("%Y%m%dT%H%M%SZ")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_backup_has_another_name() {
        for (requested, expected) in [
            ("demo.age", "demo.incomplete-19700101T000000Z.age"),
            ("s3://b/v1.2", "s3://b/v1.2.incomplete-19700101T000000Z.age"),
        ] {
            let path = incomplete_path(Path::new(requested), Timestamp::UNIX_EPOCH);
            assert_eq!(path, Path::new(expected));
        }
    }
}
