//! The keys for which scheduled backups are encrypted.

use super::{KeyError, Recipient, parse_recipient};
use anyhow::Result;
use chain_diagnostic::Diagnose;
use chain_model::spec::ChainSpec;

/// A schedule's recipient is not a usable key.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("schedules.{name}.backup.recipients: {error}")]
pub struct RecipientError {
    name: String,
    error: KeyError,
}

/// Parses a recipient of the schedule `name`.
pub fn recipient(name: &str, key: &str) -> Result<Recipient, RecipientError> {
    let name = name.to_owned();
    parse_recipient(key.trim(), &age::NoCallbacks).map_err(|error| RecipientError { name, error })
}

/// Validates the age public keys to which scheduled backups are encrypted. Rejects invalid keys, and also private keys. This check runs
/// before the spec is stored in a revision.
pub(crate) fn check_recipients(spec: &ChainSpec) -> Result<(), RecipientError> {
    for (name, schedule) in &spec.schedules {
        for key in schedule.backup.iter().flat_map(|task| &task.recipients) {
            match recipient(name, key) {
                // Accept a key whose age plugin is not installed here, if the schedule has a custom image. That image may contain the
                // plugin.
                Err(RecipientError {
                    error: KeyError::MissingPlugin(_),
                    ..
                }) if schedule.image.is_some() => {}
                // Rendering refuses this key, unless it is already stored.
                Err(RecipientError {
                    error: KeyError::Published,
                    ..
                }) => {}
                parsed => drop(parsed?),
            }
        }
    }
    Ok(())
}
