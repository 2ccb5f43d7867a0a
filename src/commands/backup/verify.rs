//! `kubectl chain backup verify`: checks a backup without restoring it.

use std::path::PathBuf;

use chain_commands::restore::clone::rehearse;
use chain_commands::restore::{Verified, verify};
use chain_diagnostic::{diagnostic, text};
use chain_engine::encryption::Unlock;
use clap::Args;
use jiff::Timestamp;

use crate::cli::signal;
use crate::cli::unlock::UnlockArgs;
use crate::commands::Context;
use crate::commands::clone::{CopyArgs, print_ledgers};
use crate::ui::events::backup::size;
use crate::ui::{Level, Message, Printer, sanitize};
use chain_runtime::Catalog;
use chain_runtime::installed::InstalledPlugins;
use chain_runtime::recorded::{describe, first_word, install_command};

/// Check a backup without restoring it
///
/// Decrypts and decompresses the whole backup, and checks that it has the chain's
/// state, keys and plugins. An incomplete backup fails the check. This needs no
/// cluster, and writes nothing.
///
/// With --rehearse, the command also restores the backup as an isolated copy in
/// temporary namespaces, and commits a test transaction there. It prints the height
/// and the last hash of each ledger, and removes the copy. The original keeps running.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Check a backup in S3
  kubectl chain backup verify s3://backups/test-chain.age -i key.txt

  # Prove that a backup can be restored, for example in a monthly CI job
  kubectl chain backup verify test-chain.age -i key.txt --rehearse")]
pub struct Verify {
    /// The backup file, or `s3://BUCKET/KEY`
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub unlock: UnlockArgs,
    /// Also restore the backup as a temporary copy, and test it
    #[arg(long)]
    rehearse: bool,
    /// Namespace of the temporary copy (default: rehearsal-CHAIN)
    #[arg(long, value_name = "NAMESPACE", requires = "rehearse")]
    to: Option<String>,
    #[command(flatten)]
    copy: CopyArgs,
}

impl Verify {
    /// Checks the backup, and rehearses its restore if the user has asked for that.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let unlock = self.unlock.read(&self.file, &context.printer)?;
        self.check(&unlock, &context.printer)?;
        if !self.rehearse {
            return Ok(true);
        }
        let request = self.copy.request(self.to, context)?;
        let printer = &context.printer;
        let interrupt = signal::listen(
            printer,
            "removing the copy before exiting",
            "the next rehearsal removes the copy",
        );
        let (copy, test) = Box::pin(rehearse(
            &mut context.engine,
            (self.file, unlock),
            request,
            &interrupt,
            &context.progress,
        ))
        .await?;
        print_ledgers(&copy, printer)?;
        crate::commands::test::print(&copy.chain, &test, printer)?;
        if !test.errors.is_empty() {
            anyhow::bail!(
                "the restored copy of chain `{}` does not commit",
                copy.chain
            );
        }
        if test.commits.is_empty() {
            printer.warning(
                "the restored copy is healthy, but it could not be tested with a transaction",
            );
        }
        printer.line(format!("chain/{} rehearsed", copy.chain))?;
        Ok(true)
    }

    /// Checks the backup and prints what it contains.
    fn check(&self, unlock: &Unlock, printer: &Printer) -> anyhow::Result<()> {
        let Verified {
            plugins,
            contents,
            volume_bytes,
            gaps,
            truncated,
            expiries,
        } = verify(&self.file, unlock)?;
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
        Ok(())
    }
}
