//! `kubectl chain plugin`: lists, installs and builds plugins.

mod build;
mod check;
mod facts;
mod grant;
mod index;
mod info;
mod install;
mod installer;
mod list;
mod load;
mod new;
mod prune;
mod push;
mod remove;
mod run;
mod save;
mod search;
mod signer;
mod test;
mod update;

use clap::{Subcommand, ValueEnum};
use serde_json::{Value, json};

use super::Context;
use crate::ui::Printer;
use chain_render::manifest::yaml;
use chain_runtime::Plugin;

/// List, install, build and check plugins
#[derive(Debug, Clone, Subcommand)]
#[command(after_help = "Examples:
  # List the plugins of a stack, and show the details of one
  kubectl chain plugin list --stack quorum
  kubectl chain plugin info qbft

  # Install a third-party plugin
  kubectl chain plugin install ./storage_example.wasm")]
#[allow(missing_docs)]
pub enum PluginCommand {
    List(list::List),
    Info(info::Info),
    Install(install::Install),
    Update(update::Update),
    Remove(remove::Remove),
    Prune(prune::Prune),
    Search(search::Search),
    #[command(subcommand)]
    Index(index::Index),
    Save(save::Save),
    Load(load::Load),
    New(new::New),
    Build(build::Build),
    Run(run::Run),
    Test(test::Test),
    Check(check::Check),
    Push(push::Push),
    Grant(grant::Grant),
}

/// The values of `-o` for `plugin list` and `plugin info`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// JSON
    Json,
    /// YAML
    Yaml,
    /// One name per line
    Name,
}

impl PluginCommand {
    /// Runs the subcommand.
    pub async fn run(self, context: &mut Context, parse: test::Parser) -> anyhow::Result<bool> {
        match self {
            Self::List(command) => command.run(context),
            Self::Info(command) => command.fetch_and_run(context).await,
            Self::Install(command) => command.run(context).await,
            Self::Update(command) => command.run(context).await,
            Self::Remove(command) => command.run(context),
            Self::Prune(command) => command.run(context).await,
            Self::Search(command) => command.run(context),
            Self::Index(command) => command.run(context).await,
            Self::Save(command) => command.run(context),
            Self::Load(command) => command.run(context),
            Self::New(command) => command.run(context),
            Self::Build(command) => command.run(context),
            Self::Run(command) => command.run(context),
            Self::Test(command) => command.run(context, parse).await,
            Self::Check(command) => command.run(context).await,
            Self::Push(command) => command.run(context).await,
            Self::Grant(command) => command.run(context),
        }
    }

    /// Returns whether the command itself reports problems with the list of installed plugins.
    pub(crate) fn reads_installed(&self) -> bool {
        match self {
            Self::List(command) => command.rebuild,
            Self::Install(_)
            | Self::Update(_)
            | Self::Remove(_)
            | Self::Save(_)
            | Self::Load(_) => true,
            _ => false,
        }
    }
}

fn document(plugin: &Plugin) -> Value {
    let mut value = json!(plugin.descriptor);
    if let Some(map) = value.as_object_mut() {
        map.insert("digest".to_owned(), json!(plugin.digest));
        map.insert("origin".to_owned(), json!(plugin.origin));
        if !plugin.signed_by.is_empty() {
            map.insert("signedBy".to_owned(), json!(plugin.signed_by));
        }
    }
    value
}

fn print(printer: &Printer, format: Format, value: &Value) -> anyhow::Result<()> {
    match format {
        Format::Json => printer.document(&serde_json::to_string_pretty(value)?)?,
        Format::Yaml | Format::Name => printer.data(yaml::value(value)?.as_bytes())?,
    }
    Ok(())
}
