//! The flags that decrypt a backup.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use chain_commands::restore;
use chain_engine::encryption::Unlock;
use chain_engine::encryption::parse_identities;
use clap::Args;

use super::passphrase::{self, KeyPrompts};
use crate::ui::Printer;

/// The private keys or the passphrase of a backup.
#[derive(Debug, Clone, Args)]
pub struct UnlockArgs {
    /// An age identity file or SSH private key that decrypts the backup; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,
    /// Read the passphrase from the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "identity")]
    pub passphrase_file: Option<PathBuf>,
}

impl UnlockArgs {
    /// Returns the credentials that decrypt a backup: the age identities from `-i`, or a passphrase if `-i` is not set. Prompts only if the
    /// backup is encrypted with a passphrase.
    pub fn read(&self, backup: &Path, printer: &Printer) -> anyhow::Result<Unlock> {
        let prompts = KeyPrompts(printer.clone());
        let mut keys = Vec::new();
        for path in &self.identity {
            let name = path.display().to_string();
            let content = super::input_file::text_or_binary(path)?;
            keys.extend(parse_identities(&content, &name, &prompts).context(name)?);
        }
        if let Some(unlock) = restore::unlock(backup, keys)? {
            return Ok(unlock);
        }
        let hint = "read the passphrase from a file with --passphrase-file FILE";
        passphrase::read(self.passphrase_file.as_deref(), false, hint).map(Unlock::passphrase)
    }
}
