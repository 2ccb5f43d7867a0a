//! `kubectl chain apply`: creates or changes a chain, and sends only the objects that differ.

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::{Args, ValueEnum};

use super::Context;
use super::change::{self, Input};
use super::rollback::roll_back;
use crate::cli::change::{Change, DryRun, Settings};
use crate::cli::spec_flags::Overlay;
use crate::ui::{Printer, question, sanitize};
use chain_engine::change::{FailedRevision, Options};
use chain_engine::transaction::exclusive;
use chain_render::chain_update::{ChainUpdateError, OldDefaults, Verb};

/// Create or update a chain
///
/// The command makes the chain match the file, or applies the flags to the current
/// configuration. It updates the objects that differ and prunes unused objects. It
/// never regenerates keys. Rolling restarts stay within the limits of the stack.
///
/// A missing chain is created. Without --stack or a file, the command first
/// checks that you did not mistype the name or forget -n.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Create or update a chain from a file
  kubectl chain apply -f chain.yaml

  # Change the node count and keep all other settings
  kubectl chain apply test-chain --nodes 4

  # Preview the changes
  kubectl chain apply -f chain.yaml --dry-run=server")]
pub struct Apply {
    /// Name of the chain, if the file does not set it
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// A chain.yaml, a file of another tool that a plugin supports, a directory, or
    /// - for standard input; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    /// Return to the previous configuration if nodes fail; implies --wait
    #[arg(help_heading = "Options", long, conflicts_with = "output_dir")]
    pub rollback_on_failure: bool,
    /// Close or keep the settings that a new chain has closed
    #[arg(help_heading = "Options", long, value_enum, value_name = "ANSWER")]
    pub old_defaults: Option<Answer>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

/// The values of `--old-defaults`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Answer {
    /// Change them to today's defaults
    Close,
    /// Leave them open
    Keep,
}

impl From<Answer> for OldDefaults {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::Close => Self::Close,
            Answer::Keep => Self::Keep,
        }
    }
}

/// Asks the user about the old defaults that `error` lists. Returns `None` for any other error, or if no answer is given.
fn ask(error: &anyhow::Error, printer: &Printer) -> anyhow::Result<Option<Answer>> {
    let cause = error.chain().find_map(|cause| cause.downcast_ref());
    let Some(ChainUpdateError::OldDefaults { chain, values }) =
        cause.filter(|_| question::is_interactive(printer))
    else {
        return Ok(None);
    };
    printer.note(format!(
        "chain `{chain}` has old defaults that leave it open:"
    ));
    for value in values {
        printer.note(format!("  {}", sanitize::one_line(value)));
    }
    let text = "Closing them can restart nodes and lock out applications. Type `close` or `keep`:";
    loop {
        let typed = question::ask(printer, text, "")?;
        let answer = Answer::from_str(&typed, true).ok();
        if answer.is_some() || typed.is_empty() {
            return Ok(answer);
        }
    }
}

impl Apply {
    /// Creates or updates the chain, and rolls back a failed change if requested.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.apply_or_roll_back(context)).await
    }

    async fn apply_or_roll_back(self, context: &mut Context) -> anyhow::Result<bool> {
        let (flags, mut settings) = self.change.into_settings(Verb::Apply);
        settings.options.wait |= self.rollback_on_failure;
        settings.options.old_defaults = self.old_defaults.map_or(OldDefaults::Ask, Into::into);
        let input = |context: &Context| Input {
            name: self.name.clone(),
            files: self.filename.clone(),
            flags: Overlay::new(flags.clone(), &context.matches),
        };
        let result = loop {
            let result = change::run(input(context), &settings, context).await;
            let Err(error) = &result else { break result };
            let Some(answer) = ask(error, &context.printer)? else {
                break result;
            };
            settings.options.old_defaults = answer.into();
        };
        let error = match result {
            Err(error) if self.rollback_on_failure => error,
            result => return result,
        };
        let Some(failed) = FailedRevision::of(error.as_ref()).cloned() else {
            return Err(error);
        };
        let target = failed.rollback_to;
        context.printer.error(error.as_ref());
        context
            .printer
            .note(format!("rolling back to revision {target}"));
        // Roll back in the namespace of the failed change. That namespace may have come from the chain file instead of a flag.
        context.engine.connect.namespace = Some(failed.namespace.clone());
        // If the failed change upgraded a plugin, roll back to the plugin's previous build too. This works only if that build is stored on
        // this computer.
        let catalog = &context.engine.catalog;
        let earlier = chain_engine::revision::earlier(
            &context.engine,
            Some(&failed.chain),
            Some(target),
            &context.progress,
        )
        .await;
        let pins = earlier
            .map(|revision| revision.file.spec.plugins)
            .unwrap_or_default();
        settings.options.accept_plugins.retain(|name| {
            !pins.iter().any(|pin| {
                name.split('@').next() == Some(pin.name.as_str()) && catalog.build(pin).is_some()
            })
        });
        let options = Options {
            wait: true,
            skip_probe: true,
            timeout: settings.options.timeout,
            accept_plugins: settings.options.accept_plugins,
            // The closed values may have caused the failure.
            old_defaults: match settings.options.old_defaults {
                OldDefaults::Close => OldDefaults::Keep,
                _ => OldDefaults::Follow,
            },
            ..Options::default()
        };
        let settings = Settings::new(options, DryRun::None);
        let undoing = roll_back(&failed.chain, Some(target), settings, context).await;
        undoing.with_context(|| format!("{failed}, and the rollback also failed"))?;
        bail!("{failed} and was rolled back to revision {target}")
    }
}
