//! `kubectl chain plugin check`: validates a plugin before its author publishes it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::commands::Context;
use crate::ui::{Level, Message, Printer, sanitize};
use chain_authoring::check::{self, CheckedPlugin, Finding, FindingSeverity};
use chain_model::spec::RawFile;
use chain_runtime::{Catalog, Plugin, PluginError, SharedPlugin, is_file_name};

/// Check a plugin before you publish it
///
/// Checks the contract version, descriptor, options, flags, kept items and
/// permissions. Then renders a small chain several times, in different orders,
/// to verify that the output is deterministic. Prints one line per check. If a
/// check fails, the errors go to stderr and the exit code is 1.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Check a plugin for a built-in stack
  kubectl chain plugin check ./storage_example.wasm

  # For a custom stack, also pass the other plugins of the stack
  kubectl chain plugin check ./talker.wasm ./pebble.wasm ./chorus.wasm

  # Check that the kept items of the previous version are preserved
  kubectl chain plugin check ./storage.wasm --against ./storage-1.0.wasm")]
pub struct Check {
    /// Path of a .wasm file, or name of a built-in or installed plugin
    #[arg(value_name = "FILE.wasm")]
    pub plugin: String,
    /// Other plugins that the test chain needs
    #[arg(value_name = "OTHER.wasm")]
    pub others: Vec<PathBuf>,
    /// Check compatibility with this earlier version of the plugin
    #[arg(long, value_name = "OLD.wasm")]
    pub against: Option<String>,
    /// Chain file to test with (default: three nodes with default options)
    #[arg(short, long, value_name = "FILE")]
    pub filename: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<CheckOutput>,
}

/// The values of `-o` for `plugin check`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum CheckOutput {
    /// JSON
    Json,
}

impl Check {
    /// Runs all checks and prints the results.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let mut catalog = Catalog::built_in()?;
        for path in &self.others {
            add(&mut catalog, path)?;
        }
        let loaded = if is_file_name(&self.plugin) {
            add(&mut catalog, Path::new(&self.plugin))
        } else {
            catalog.known(&self.plugin)
        };
        let plugin = match loaded {
            Ok(plugin) => plugin,
            Err(PluginError::Foreign { plugin, cause }) => {
                let failed = check::Check::failed("contract", cause);
                return self.show(&plugin, None, &[failed], &context.printer);
            }
            Err(fault) => return Err(fault.into()),
        };
        let against = match &self.against {
            Some(name) if is_file_name(name) => Some(Arc::new(Plugin::from_file(Path::new(name))?)),
            Some(name) => Some(Catalog::built_in()?.known(name)?),
            None => None,
        };
        let chain = self.filename.as_deref().map(RawFile::read).transpose()?;
        let runtime = context.engine.runtime()?;
        let subject = CheckedPlugin {
            plugin: &plugin,
            catalog: &catalog,
            against: against.as_ref(),
            chain: chain.as_ref(),
        };
        let checks = check::check(&subject, &runtime).await;
        self.show(
            plugin.name(),
            Some(&plugin.digest),
            &checks,
            &context.printer,
        )
    }

    fn show(
        &self,
        plugin: &str,
        digest: Option<&str>,
        checks: &[check::Check],
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let passed = checks.iter().all(check::Check::passed);
        if self.output == Some(CheckOutput::Json) {
            let checks: Vec<Value> = checks.iter().map(document).collect();
            let all = json!({
                "kind": "PluginCheck",
                "plugin": plugin,
                "digest": digest,
                "passed": passed,
                "checks": checks,
            });
            printer.document(&serde_json::to_string_pretty(&all)?)?;
            return Ok(passed);
        }
        let plugin = sanitize::one_line(plugin);
        for check in checks {
            let detail = sanitize::one_line(&check.detail);
            let detail = if detail.is_empty() || !check.passed() {
                String::new()
            } else {
                format!(" ({detail})")
            };
            printer.line(format!(
                "plugin/{plugin} {} {}{detail}",
                check.name,
                result(check)
            ))?;
            for finding in &check.findings {
                print_finding(&plugin, finding, printer);
            }
        }
        Ok(passed)
    }
}

/// Adds a file to the catalog. It replaces a built-in plugin of the same name.
fn add(catalog: &mut Catalog, path: &Path) -> Result<SharedPlugin, PluginError> {
    Ok(catalog.add(Plugin::from_file(path)?))
}

fn result(check: &check::Check) -> &'static str {
    match (check.skipped, check.passed()) {
        (true, _) => "skipped",
        (false, true) => "passed",
        (false, false) => "failed",
    }
}

fn print_finding(plugin: &str, finding: &Finding, printer: &Printer) {
    let level = match finding.severity {
        FindingSeverity::Fault => Level::Error,
        FindingSeverity::Warning => Level::Warning,
    };
    let place = if finding.path.is_empty() {
        String::new()
    } else {
        format!("{}: ", finding.path)
    };
    let text = format!("{plugin}: {place}{}", finding.message);
    printer.message(&Message::new(level, text).hint(&finding.hints));
}

fn document(check: &check::Check) -> Value {
    let findings: Vec<Value> = check
        .findings
        .iter()
        .map(|finding| {
            json!({
                "severity": match finding.severity { FindingSeverity::Fault => "error", FindingSeverity::Warning => "warning" },
                "path": finding.path,
                "message": finding.message,
                "hint": chain_diagnostic::joined_hints(&finding.hints),
            })
        })
        .collect();
    json!({
        "name": check.name,
        "result": result(check),
        "detail": check.detail,
        "findings": findings,
    })
}
