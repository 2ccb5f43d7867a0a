//! `kubectl chain plugin info`: shows the details of a plugin.

use clap::Args;
use serde_json::Value;

use super::install::read;
use super::{Format, document, facts, print};
use crate::commands::Context;
use crate::ui::sanitize;
use chain_registry::http::HttpClient;
use chain_registry::index::PluginIndexes;
use chain_registry::source::Source;
use chain_render::options::properties;
use chain_runtime::Plugin;
use chain_runtime::keywords::is_secret;

/// Show a plugin's details, options and permissions
///
/// The output also lists what a plugin must provide for its role, or for each role
/// of a stack. The command installs nothing, and does not verify signatures.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show a built-in plugin
  kubectl chain plugin info kms_sm

  # Inspect a third-party plugin before you use it
  kubectl chain plugin info ./kms_other.wasm -o yaml
  kubectl chain plugin info oci://registry.example/team/storage:1.0")]
pub struct Info {
    /// Plugin name, NAME@sha256:DIGEST, or any source of `plugin install`
    #[arg(value_name = "PLUGIN")]
    pub plugin: String,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<Format>,
}

impl Info {
    /// Shows a plugin, and downloads it if this computer does not have it.
    pub(super) async fn fetch_and_run(self, context: &mut Context) -> anyhow::Result<bool> {
        let catalog = &context.engine.catalog;
        let is_named = |plugin: &Plugin| match self.plugin.split_once('@') {
            Some((name, build)) => {
                name == plugin.name()
                    && (build == plugin.digest || build == plugin.descriptor.version)
            }
            None => self.plugin == plugin.name(),
        };
        let known = catalog.known(&self.plugin).ok().or_else(|| {
            catalog
                .all()
                .chain(catalog.kept_builds())
                .find(|plugin| is_named(plugin))
                .cloned()
        });
        if let Some(plugin) = known {
            return self.show(&plugin, context);
        }
        // A plain name that is not in any index is probably a misspelled local plugin.
        let is_remote = match Source::parse(&self.plugin) {
            Ok(Source::File(_)) => false,
            _ if self.plugin.contains(['/', '@']) => true,
            Ok(Source::Index(entry)) => {
                PluginIndexes::of_user().is_some_and(|indexes| indexes.entry(&entry).is_ok())
            }
            _ => false,
        };
        if !is_remote {
            return self.run(context);
        }
        let fetched = read(
            &Source::parse(&self.plugin)?,
            &HttpClient::new(false)?,
            context,
        )
        .await?;
        self.show(&fetched.plugin, context)
    }

    /// Shows a plugin of the catalog, or a file.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let plugin = context.engine.catalog.find(&self.plugin)?;
        self.show(&plugin, context)
    }

    fn show(&self, plugin: &Plugin, context: &Context) -> anyhow::Result<bool> {
        if let Some(format) = self.output {
            print(&context.printer, format, &document(plugin))?;
            return Ok(true);
        }
        let descriptor = &plugin.descriptor;
        let line = |name: &str, value: &str| {
            let value = sanitize::one_line(value);
            if value.is_empty() {
                Ok(())
            } else {
                context.printer.document(&wrapped(name, &value))
            }
        };
        line("name:", &descriptor.name)?;
        line("summary:", &descriptor.summary)?;
        line("version:", &descriptor.version)?;
        line("license:", &descriptor.license)?;
        line("stack:", &descriptor.stack)?;
        line(
            "role:",
            if descriptor.role.is_empty() {
                "(the stack itself)"
            } else {
                &descriptor.role
            },
        )?;
        line("series:", &descriptor.series.join(", "))?;
        line("base:", plugin.base().map_or("", Plugin::name))?;
        line("origin:", &plugin.origin)?;
        line("digest:", &plugin.digest)?;
        line("signed by:", &plugin.signed_by)?;
        let permissions: Vec<String> = descriptor
            .permissions
            .iter()
            .chain(&chain_render::connect::variables::of_template(plugin))
            .map(|name| chain_engine::grants::describe(name))
            .collect();
        for permission in &permissions {
            line("permissions:", permission)?;
        }
        let secrets: Vec<&str> = descriptor
            .kept
            .iter()
            .filter(|kept| kept.secret)
            .map(|kept| kept.name.as_str())
            .collect();
        line("secrets:", &secrets.join(", "))?;
        let takes: Vec<String> = descriptor
            .takes
            .iter()
            .map(|take| format!("{} of {}", take.item, take.role))
            .collect();
        line("takes:", &takes.join(", "))?;
        for (name, release) in &descriptor.releases {
            let roles: Vec<String> = release
                .roles
                .iter()
                .map(|role| format!("{}={}", role.name, role.default))
                .collect();
            line(&format!("{name}:"), &roles.join(" "))?;
        }
        for image in &descriptor.images {
            line("image:", &format!("{} {}", image.name, image.default))?;
        }
        for port in &descriptor.ports {
            line(
                "port:",
                &format!(
                    "{} {}/{} (for {})",
                    port.name,
                    port.number,
                    protocol(&port.protocol),
                    port.reach
                ),
            )?;
        }
        for (name, schema) in properties(&descriptor.options) {
            let text = |key: &str| {
                schema
                    .get(key)
                    .and_then(Value::as_str)
                    .unwrap_or_default()
                    .to_owned()
            };
            let default = schema
                .get("default")
                .map(|value| format!(" (default {value})"))
                .unwrap_or_default();
            let secret = if is_secret(schema) { ", secret" } else { "" };
            line(
                "option:",
                &format!(
                    "{name}: {}{secret}{default} {}",
                    text("type"),
                    text("description")
                ),
            )?;
        }
        for operation in &descriptor.operations {
            let hook = if operation.hook.is_empty() {
                String::new()
            } else {
                format!(" (hook {})", operation.hook)
            };
            line(
                "operation:",
                &format!("{}{hook} {}", operation.name, operation.summary),
            )?;
        }
        context.printer.data(roles(plugin, context)?.as_bytes())?;
        Ok(true)
    }
}

/// Describes the roles of a stack, or the role of a service.
fn roles(plugin: &Plugin, context: &Context) -> anyhow::Result<String> {
    let (own, catalog) = (&plugin.descriptor, &context.engine.catalog);
    let mut stack = own.clone();
    if let Some(known) = catalog
        .stack(&own.stack)
        .ok()
        .filter(|_| !own.role.is_empty())
    {
        stack.clone_from(&known.descriptor);
        stack.releases.retain(|name, release| {
            release.roles.retain(|role| role.name == own.role);
            own.series.contains(name)
        });
    }
    Ok(facts::list(&stack) + &facts::requirements(&stack, catalog, &context.engine.runtime()?))
}

/// Formats one field, wrapped at 80 columns with a hanging indent. Never splits a word.
fn wrapped(name: &str, value: &str) -> String {
    const WIDTH: usize = 80;
    let mut text = format!("{name:<12}");
    let mut column = text.len();
    for word in value.split(' ') {
        let length = word.chars().count();
        if column > 15 && column.saturating_add(1).saturating_add(length) > WIDTH {
            text.push_str("\n              ");
            column = 14;
        }
        text.push(' ');
        text.push_str(word);
        column = column.saturating_add(1).saturating_add(length);
    }
    text
}

fn protocol(name: &str) -> &str {
    if name.is_empty() { "TCP" } else { name }
}

#[cfg(test)]
mod tests {
    use super::wrapped;

    #[test]
    fn long_lines_go_on_below_and_words_stay_whole() {
        let value = "many words that say what an option is for and what it is not for, at length";
        let text = wrapped("option:", value);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 2);
        assert!(lines.iter().all(|line| line.len() <= 80));
        assert!(lines[1].starts_with("               "));
        let digest = format!("sha256:{}", "0".repeat(80));
        assert_eq!(
            wrapped("digest:", &digest),
            format!("digest:      {digest}")
        );
    }
}
