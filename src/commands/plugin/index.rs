//! `kubectl chain plugin index`: manages plugin indexes.

mod add_entry;

use clap::{Args, Subcommand, ValueHint};

use super::signer::trusted_keys;
use crate::commands::Context;
use crate::ui::Table;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_registry::index::{PluginIndex, PluginIndexes};

/// Add, list, update and remove plugin indexes
///
/// An index is a Git repository or a directory with one TOML file per plugin.
#[derive(Debug, Clone, Subcommand)]
#[command(after_help = "Examples:
  kubectl chain plugin index add acme https://git.example/acme/plugins
  kubectl chain plugin search")]
#[allow(missing_docs)]
pub enum Index {
    Add(Add),
    List(List),
    Update(Update),
    Remove(Remove),
    AddEntry(add_entry::AddEntry),
}

/// Add an index
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Add a Git repository
  kubectl chain plugin index add acme https://git.example/acme/plugins

  # Add a local directory, which is read in place
  kubectl chain plugin index add local ./plugins

  # Require every plugin in the index to be signed by a key
  kubectl chain plugin index add local ./plugins --key minisign.pub")]
pub struct Add {
    /// Name for the index
    #[arg(value_name = "NAME")]
    pub name: String,
    /// URL of a Git repository, or a local directory
    #[arg(value_name = "URL|DIR")]
    pub place: String,
    /// Accept only plugins signed by this minisign or cosign key
    #[arg(long, value_name = "FILE|KEY", value_hint = ValueHint::AnyPath)]
    pub key: Option<String>,
}

/// List the indexes
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain plugin index list")]
pub struct List {}

/// Fetch the latest contents of indexes
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Update all indexes
  kubectl chain plugin index update

  # Update one index
  kubectl chain plugin index update acme")]
pub struct Update {
    /// Index to update (default: all)
    #[arg(value_name = "NAME")]
    pub index: Option<String>,
}

/// Remove an index; its plugins remain installed
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain plugin index remove acme")]
pub struct Remove {
    /// Index to remove
    #[arg(value_name = "NAME")]
    pub index: String,
}

impl Index {
    /// Runs the subcommand.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let indexes = PluginIndexes::of_user().ok_or_else(|| {
            diagnostic!("cannot determine the directory for indexes")
                .hint("set HOME or XDG_DATA_HOME")
        });
        let printer = &context.printer;
        match self {
            Self::AddEntry(command) => return command.run(context).await,
            Self::Add(command) => {
                let indexes = indexes?;
                let key = command
                    .key
                    .as_deref()
                    .map(crate::cli::input_file::signer)
                    .transpose()?;
                let index = indexes.add(&command.name, &command.place)?;
                // If the key cannot be saved, remove the index, because it would allow unsigned plugins.
                let stored = trusted_keys()?.set(&index.publisher(), key.as_ref());
                if let Err(fault) = stored {
                    indexes.remove(&index.name)?;
                    return Err(fault.into());
                }
                printer.line(format!("index/{} added", index.name))?;
                let count = index.plugins().len();
                printer.note(format!("plugins in the index: {count}"));
                if let Some(key) = key {
                    printer.note(format!("every plugin in the index must be signed by {key}"));
                }
            }
            Self::List(_) => {
                let all = indexes?.all();
                if all.is_empty() {
                    let text = diagnostic!("no indexes are configured").hint(text!(
                        "to add one, run: {}",
                        suggest!("plugin", "index", "add", "NAME", "URL")
                    ));
                    printer.note(&text);
                    return Ok(true);
                }
                let mut table = Table::new(["NAME", "PLUGINS", "FROM", "SIGNED BY"]);
                let keys = trusted_keys()?;
                for index in all {
                    let count = index.plugins().len().to_string();
                    let key = keys.find(&[index.publisher()])?;
                    let key = key.as_ref().map(ToString::to_string).unwrap_or_default();
                    table.row([&index.name, &count, &index.place(), &key]);
                }
                printer.data(table.render(false, true).as_bytes())?;
            }
            Self::Update(command) => {
                let all: Vec<PluginIndex> = match &command.index {
                    Some(name) => vec![indexes?.find(name)?],
                    None => indexes?.all(),
                };
                for index in all {
                    let done = if index.update()? {
                        "updated"
                    } else {
                        "unchanged"
                    };
                    printer.line(format!("index/{} {done}", index.name))?;
                }
            }
            Self::Remove(command) => {
                let indexes = indexes?;
                let publisher = indexes.find(&command.index)?.publisher();
                indexes.remove(&command.index)?;
                trusted_keys()?.set(&publisher, None)?;
                printer.line(format!("index/{} removed", command.index))?;
            }
        }
        Ok(true)
    }
}
