//! Refuses to change a chain whose key Secrets are missing, before anything is written.

use std::fmt;

use super::{StoredError, StoredEvent};
use crate::{Progress, Result};
use chain_cluster::vaults::{KnownSecrets, LostVault, restore_hint};
use chain_model::state::Head;

/// The key Secrets that a chain has lost.
#[derive(Debug)]
pub struct MissingKeys {
    chain: String,
    lost: Vec<LostVault>,
}

impl MissingKeys {
    /// Explains how to restore the Secrets from a backup.
    pub fn restore_hint(&self) -> String {
        restore_hint(&self.lost)
    }
}

impl fmt::Display for MissingKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "keys of chain `{}` are missing:", self.chain)?;
        self.lost
            .iter()
            .try_for_each(|lost| write!(f, "\n  {lost}"))
    }
}

/// Fails if a key Secret is missing. If the change only `stops` pods, reports an event instead. Reads no key.
pub fn check(secrets: &KnownSecrets, head: &Head, stops: bool, progress: &Progress) -> Result<()> {
    let chain = &head.chain;
    for place in &secrets.forbidden_namespaces() {
        progress.emit(StoredEvent::KeysUnchecked { chain, place });
    }
    let (chain, lost) = (chain.clone(), secrets.lost(head));
    if lost.is_empty() {
        return Ok(());
    }
    let keys = MissingKeys { chain, lost };
    if !stops {
        return Err(StoredError::KeysMissing { keys }.into());
    }
    progress.emit(StoredEvent::KeysMissing(&keys));
    Ok(())
}
