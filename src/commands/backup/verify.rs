//! `kubectl chain backup verify`: checks a backup without restoring it.

use std::path::PathBuf;

use chain_engine::restore::{Verified, verify};
use clap::Args;
use jiff::Timestamp;

use crate::cli::unlock::UnlockArgs;
use crate::ui::events::backup::size;
use crate::ui::{Printer, sanitize};

/// Check a backup without restoring it
///
/// Decrypts and decompresses the whole backup, and checks that it has the chain's
/// state and all keys. The command needs no cluster and writes nothing.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Check a backup in S3
  kubectl chain backup verify s3://backups/test-chain.age -i key.txt")]
pub struct Verify {
    /// The backup file, or `s3://BUCKET/KEY`
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub unlock: UnlockArgs,
}

impl Verify {
    /// Checks the backup and prints what it contains.
    pub fn run(self, printer: &Printer) -> anyhow::Result<bool> {
        let unlock = self.unlock.read(&self.file, printer)?;
        let Verified {
            contents,
            volume_bytes,
        } = verify(&self.file, &unlock)?;
        let created = Timestamp::from_millisecond(contents.created_ms.try_into()?)?;
        for line in [
            format!("{} is valid", self.file.display()),
            format!(
                "Chain:    {} in namespace {}",
                contents.chain, contents.origin.namespace
            ),
            format!("Created:  {created:.0}"),
            format!(
                "Volumes:  {} ({})",
                contents.volumes.len(),
                size(volume_bytes)
            ),
        ] {
            printer.line(&sanitize::one_line(&line))?;
        }
        Ok(true)
    }
}
