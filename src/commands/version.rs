//! `kubectl chain version`: prints the versions of this program, its built-in plugins, the plugin contract and the cluster.

use std::collections::BTreeMap;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::Context;
use crate::ui::{Level, Message};
use chain_cluster::Connection;
use chain_cluster::error::ClientError;
use chain_render::manifest::yaml;
use chain_runtime::SharedPlugin;

/// The commit that this program was built from: 40 hex digits, plus `-dirty` if there were uncommitted changes. The build script sets
/// it if the commit is known.
const COMMIT: Option<&str> = option_env!("CHAIN_COMMIT");

/// Print the client, plugin contract and Kubernetes versions
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain version --client

  # Include the digests of the built-in plugins
  kubectl chain version --client -o yaml")]
pub struct Version {
    /// Do not contact the cluster
    #[arg(long)]
    pub client: bool,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<VersionOutput>,
}

/// The values of `-o` for `version`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum VersionOutput {
    /// JSON
    Json,
    /// YAML
    Yaml,
}

impl Version {
    /// Prints the versions.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        print(context, self.client, self.output).await
    }
}

/// Prints the versions.
pub(super) async fn print(
    context: &Context,
    client_only: bool,
    output: Option<VersionOutput>,
) -> anyhow::Result<bool> {
    let (major, minor, patch) = chain_plugin_toolchain::CONTRACT_VERSION;
    let host = env!("CARGO_PKG_VERSION");
    let contract = format!("{major}.{minor}.{patch}");
    let commit = COMMIT.filter(|commit| !commit.is_empty());
    let plugins: Vec<&SharedPlugin> = super::built_in(&context.engine.catalog).collect();
    if plugins.is_empty() {
        let warning = super::without_plugins(Level::Warning);
        context.printer.message(&warning);
    }
    let server = if client_only {
        None
    } else {
        server(context).await
    };
    let document = || {
        json!({
            "clientVersion": host,
            "contractVersion": contract,
            "serverVersion": server,
            "commit": commit,
            "plugins": plugins.iter().map(|plugin| about(plugin)).collect::<Vec<Value>>(),
        })
    };
    match output {
        Some(VersionOutput::Json) => context
            .printer
            .document(&serde_json::to_string_pretty(&document())?)?,
        Some(VersionOutput::Yaml) => {
            context.printer.data(yaml::value(&document())?.as_bytes())?;
        }
        None => {
            // Scripts parse these lines, so add new lines only at the end.
            let mut lines = vec![
                format!("Client Version: v{host}"),
                format!("Contract Version: v{contract}"),
            ];
            lines.extend(server.map(|server| format!("Server Version: {server}")));
            lines.extend(commit.map(|commit| format!("Commit: {}", short(commit))));
            let stacks = plugins
                .iter()
                .map(|plugin| plugin.descriptor.stack.as_str());
            lines.push(format!("Plugins: {}", summary(stacks)));
            context.printer.document(&lines.join("\n"))?;
        }
    }
    Ok(true)
}

/// Returns the server's version. If the cluster does not respond, prints the error but does not fail the command.
async fn server(context: &Context) -> Option<String> {
    let connection = match Connection::open(&context.engine.connect).await {
        Ok(connection) => connection,
        Err(fault) => {
            context.printer.error(&fault);
            return None;
        }
    };
    match connection.client.apiserver_version().await {
        Ok(info) => Some(info.git_version),
        Err(fault) => {
            let reason = ClientError::from(fault);
            let text = format!(
                "cannot get the version of the API server {}: {reason}",
                connection.server
            );
            context.printer.message(&Message::new(Level::Error, text));
            None
        }
    }
}

fn about(plugin: &SharedPlugin) -> Value {
    let descriptor = &plugin.descriptor;
    json!({
        "name": descriptor.name,
        "version": descriptor.version,
        "stack": descriptor.stack,
        "role": descriptor.role,
        "digest": plugin.digest,
    })
}

/// Shortens a commit hash to 12 digits, and keeps any suffix such as `-dirty`.
fn short(commit: &str) -> String {
    let (digits, suffix) = commit.split_at(commit.find('-').unwrap_or(commit.len()));
    format!("{}{suffix}", digits.get(..12).unwrap_or(digits))
}

/// Counts the plugins per stack, such as `3 built in (cita-cloud 1, quorum 2)`.
fn summary<'p>(stacks: impl Iterator<Item = &'p str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for stack in stacks {
        *counts.entry(stack).or_default() += 1;
    }
    let total: usize = counts.values().sum();
    if total == 0 {
        return "none built in".to_owned();
    }
    let each: Vec<String> = counts
        .iter()
        .map(|(stack, count)| format!("{stack} {count}"))
        .collect();
    format!("{total} built in ({})", each.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_short_and_says_that_files_were_changed() {
        let commit = "0123456789abcdef0123456789abcdef01234567";
        assert_eq!(short(commit), "0123456789ab");
        assert_eq!(short(&format!("{commit}-dirty")), "0123456789ab-dirty");
        assert_eq!(short("0123"), "0123");
    }

    #[test]
    fn plugins_are_counted_by_stack() {
        let stacks = ["quorum", "cita-cloud", "quorum"];
        assert_eq!(
            summary(stacks.into_iter()),
            "3 built in (cita-cloud 1, quorum 2)"
        );
        assert_eq!(summary(std::iter::empty()), "none built in");
    }
}
