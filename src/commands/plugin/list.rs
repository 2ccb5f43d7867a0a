//! `kubectl chain plugin list`: lists the available plugins.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Descriptor;
use clap::Args;
use serde_json::{Value, json};

use super::{Format, document, print};
use crate::cli::spec_flags::stack_name;
use crate::commands::Context;
use crate::ui::Table;
use chain_runtime::installed::InstalledPlugins;
use chain_runtime::{Plugin, fits_release, is_made_for};

/// List built-in and installed plugins
///
/// The last column shows whether a plugin is built in or installed. A built-in
/// plugin is marked as overridden if an installed plugin replaces it.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List all plugins
  kubectl chain plugin list

  # List the plugin names of one stack
  kubectl chain plugin list --stack fabric -o name")]
pub struct List {
    /// List only the plugins of this stack
    #[arg(long, value_name = "STACK")]
    pub stack: Option<String>,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<Format>,
    /// Rebuild the list of installed plugins from their files first
    #[arg(long)]
    pub rebuild: bool,
    /// List the builds that are kept for existing chains instead
    #[arg(long)]
    pub kept: bool,
}

impl List {
    /// Prints the plugins.
    pub fn run(mut self, context: &mut Context) -> anyhow::Result<bool> {
        self.stack = self
            .stack
            .map(|typed| stack_name(&typed, &context.engine.catalog));
        if self.rebuild {
            let installed = InstalledPlugins::of_user()?;
            installed.rebuild()?;
            context.engine.catalog.add_installed(&installed)?;
        }
        let candidates: Vec<_> = if self.kept {
            // The catalog ignores an unreadable folder, but this command must report it.
            InstalledPlugins::of_user()?.kept().all()?;
            context.engine.catalog.kept_builds().iter().collect()
        } else {
            context.engine.catalog.all().collect()
        };
        let plugins: Vec<_> = candidates
            .into_iter()
            .filter(|plugin| {
                self.stack.as_ref().is_none_or(|stack| {
                    context
                        .engine
                        .catalog
                        .is_of_stack(&plugin.descriptor, stack)
                })
            })
            .collect();
        match self.output {
            Some(Format::Name) => {
                for plugin in &plugins {
                    context.printer.line(plugin.name())?;
                }
            }
            Some(format) => {
                let all: Vec<Value> = plugins.iter().map(|plugin| document(plugin)).collect();
                print(
                    &context.printer,
                    format,
                    &json!({"kind": "PluginList", "items": all}),
                )?;
            }
            None if self.kept && plugins.is_empty() => context.printer.note("no kept builds"),
            None if self.kept => {
                let mut table = Table::new(["NAME", "VERSION", "DIGEST"]);
                for plugin in plugins {
                    let (version, digest) = (&plugin.descriptor.version, &plugin.digest);
                    table.row([plugin.name(), version.as_str(), digest.as_str()]);
                }
                context.printer.data(table.render(false, true).as_bytes())?;
            }
            None if plugins.is_empty() => {
                context.printer.note(
                    "this build has no built-in plugins; pass .wasm files on the command line",
                );
            }
            None => {
                let mut table = Table::new([
                    "NAME", "STACK", "ROLE", "VERSION", "SERIES", "IMAGE", "ORIGIN",
                ]);
                let stacks = context.engine.catalog.stacks();
                let stacks: Vec<_> = stacks.map(|stack| &stack.descriptor).collect();
                for plugin in plugins {
                    add_row(&mut table, &stacks, plugin, origin(plugin));
                    if let Some(built_in) = &plugin.replaces {
                        add_row(&mut table, &stacks, built_in, "overridden");
                    }
                }
                context.printer.data(table.render(false, true).as_bytes())?;
            }
        }
        Ok(true)
    }
}

fn origin(plugin: &Plugin) -> &str {
    if plugin.is_built_in() {
        "built in"
    } else {
        // The origin is `installed` or a file path.
        &plugin.origin
    }
}

fn add_row(table: &mut Table, stacks: &[&Descriptor], plugin: &Plugin, origin: &str) {
    let Descriptor {
        name,
        stack,
        role,
        version,
        series,
        releases,
        images,
        container,
        ..
    } = &plugin.descriptor;
    let role = if role.is_empty() { "(stack)" } else { role };
    let series: Vec<&str> = if releases.is_empty() {
        series.iter().map(String::as_str).collect()
    } else {
        releases.keys().map(String::as_str).collect()
    };
    let stacks: Vec<_> = stacks
        .iter()
        .copied()
        .filter(|stack| is_made_for(&plugin.descriptor, stack))
        .collect();
    // Show `all` if the plugin supports every release of its stack. If the stack has only one release, its name could be mistaken for the
    // version of the software that the plugin runs.
    let fits_all = |stack: &&Descriptor| {
        stack
            .releases
            .keys()
            .all(|release| fits_release(&plugin.descriptor, stack, release))
    };
    let series = if releases.is_empty() && !stacks.is_empty() && stacks.iter().all(fits_all) {
        "all".to_owned()
    } else {
        series.join(",")
    };
    let names: BTreeSet<&str> = stacks
        .iter()
        .map(|stack| stack.stack.as_str())
        .chain([stack.as_str()])
        .collect();
    let stack = &Vec::from_iter(names).join(",");
    let find = |name: &str| images.iter().find(|image| image.name == name);
    let image = find(&format!("{container}-{series}")).or_else(|| find(container));
    let image = image
        .and_then(|image| image.default.rsplit('/').next())
        .unwrap_or_default();
    table.row([name.as_str(), stack, role, version, &series, image, origin]);
}
