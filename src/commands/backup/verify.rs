//! `kubectl chain backup verify`: checks a backup without restoring it.

use std::path::PathBuf;

use chain_commands::restore::{Verified, verify};
use chain_diagnostic::{diagnostic, text};
use clap::Args;
use jiff::Timestamp;

use crate::cli::unlock::UnlockArgs;
use crate::ui::events::backup::size;
use crate::ui::{Level, Message, Printer, sanitize};
use chain_runtime::Catalog;
use chain_runtime::installed::InstalledPlugins;
use chain_runtime::recorded::{describe, first_word, install_command};

/// Check a backup without restoring it
///
/// Decrypts and decompresses the whole backup, and checks that it has the chain's
/// state, keys and plugins. An incomplete backup fails the check. The command needs
/// no cluster and writes nothing.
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
            plugins,
            contents,
            volume_bytes,
            gaps,
            truncated,
            expiries,
        } = verify(&self.file, &unlock)?;
        for expiry in &expiries {
            let hint = "`restore` renews expired certificates if the backup has the CA's key; an external CA must renew its own";
            printer.message(&Message::new(Level::Warning, sanitize::one_line(expiry)).hint(hint));
        }
        for node in &truncated {
            printer.warning(sanitize::one_line(&format!(
                "the copy of {node} is truncated, so that node must get its data from the other nodes; take a new backup"
            )));
        }
        let mut catalog = Catalog::default();
        let mut lines = Vec::new();
        for (build, is_included) in &plugins {
            let title = format!("{} {}", first_word(&build.name), describe(build));
            if !is_included && let Ok(installed) = InstalledPlugins::of_user() {
                catalog.add_installed(&installed)?;
            }
            let place = match &build.source {
                _ if *is_included => "included".to_owned(),
                Some(source) => format!("not included; download it from {}", first_word(source)),
                None if catalog.build(build).is_some() => {
                    "not included; keep the copy on this computer".to_owned()
                }
                None => anyhow::bail!(
                    diagnostic!(
                        "{} is undamaged, but cannot be restored without plugin {title}",
                        self.file.display()
                    )
                    .hint(text!(
                        "get the build from its author, and run: {}",
                        install_command(build)
                    ))
                ),
            };
            lines.push(format!("Plugin:   {title}, {place}"));
        }
        let verdict = if gaps.is_empty() {
            "valid"
        } else {
            "incomplete"
        };
        let created = Timestamp::from_millisecond(contents.created_ms.try_into()?)?;
        for line in [
            format!("{} is {verdict}", self.file.display()),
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
        ]
        .into_iter()
        .chain(lines)
        {
            printer.line(sanitize::one_line(&line))?;
        }
        if !gaps.is_empty() {
            anyhow::bail!(diagnostic!("the backup lacks:{gaps}").hint(
                "`restore` can still bring back everything else; keep your last complete backup"
            ));
        }
        Ok(true)
    }
}
