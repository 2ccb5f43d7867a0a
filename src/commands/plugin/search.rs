//! `kubectl chain plugin search`: searches the plugin indexes.

use clap::Args;

use crate::commands::Context;
use crate::ui::Table;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_registry::index::PluginIndexes;

/// Search the indexes for plugins
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List all plugins in all indexes
  kubectl chain plugin search

  # Search the name, stack, role and summary for a word
  kubectl chain plugin search storage")]
pub struct Search {
    /// Word to search for
    #[arg(value_name = "WORD")]
    pub word: Option<String>,
}

impl Search {
    /// Prints the matching plugins.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let printer = &context.printer;
        let indexes = PluginIndexes::of_user().map(|indexes| indexes.all());
        let indexes = indexes.unwrap_or_default();
        if indexes.is_empty() {
            printer.note(diagnostic!("no indexes are configured").hint(text!(
                "to add one, run: {}",
                suggest!("plugin", "index", "add", "NAME", "URL")
            )));
            return Ok(true);
        }
        let word = self.word.unwrap_or_default().to_lowercase();
        let mut table = Table::new(["NAME", "VERSION", "STACK", "ROLE", "SUMMARY"]);
        for index in &indexes {
            for name in index.plugins() {
                let entry = match index.entry(&name) {
                    Ok(Some(entry)) => entry,
                    Ok(None) => continue,
                    // Skip an unreadable entry, so that the others are still listed.
                    Err(fault) => {
                        printer.warning(diagnostic!("{fault}"));
                        continue;
                    }
                };
                let texts = [&name, &entry.stack, &entry.role, &entry.summary];
                if !texts.iter().any(|text| text.to_lowercase().contains(&word)) {
                    continue;
                }
                let version = entry.version(None)?.version.clone();
                let role = if entry.role.is_empty() {
                    "(stack)"
                } else {
                    &entry.role
                };
                let whole = format!("{}/{name}", index.name);
                table.row([whole.as_str(), &version, &entry.stack, role, &entry.summary]);
            }
        }
        if table.is_empty() {
            printer.note("no plugins found");
        } else {
            printer.data(table.render(false, true).as_bytes())?;
        }
        Ok(true)
    }
}
