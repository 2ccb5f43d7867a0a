//! `kubectl chain run`: an operation of a plugin.

pub(crate) mod help;
mod offline;
mod output;
mod table;

use std::borrow::Cow;
use std::path::PathBuf;

use anyhow::{Context as _, bail};
use chain_plugin_sdk::descriptor::Operation;
use clap::Args;

use self::output::Output;
use super::Context;
use super::shared::address_finder::AddressFinder;
use super::shared::arguments::{arguments, positional};
use super::shared::chain_context::ChainContext;
use super::shared::format::{Format, Formats};
use super::shared::network_hooks::NetworkHooks;
use super::shared::run_inputs::draw;
use super::shared::{change, node_arguments};
use crate::commands::shared::cluster_executor::{Amendment, blocking_amend};
use crate::ui::{Printer, Table, program, sanitize};
use chain_cluster::Connection;
use chain_cluster::status::repair_command;
use chain_model::state::Store as _;
use chain_process::suggestion::suggest;
use chain_render::operate::{
    HEALTH, OperationCall, OperationScope, QUORUM, REPAIR, STATUS, about, run_operation,
};
use chain_render::secrets::Secrets;
use chain_runtime::contract::Blob;
use chain_runtime::contract::operate::Report;
use chain_runtime::nearest;

/// Run an operation of a plugin
///
/// Without an operation, lists the operations of the chain's plugins. Add --help
/// after an operation to see its arguments.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the operations of the only chain in the namespace
  kubectl chain run

  # Run an operation on one node
  kubectl chain run status node0 --chain test-chain

  # Show the arguments of an operation, then run it
  kubectl chain run add-validator --help
  kubectl chain run add-validator node4

  # List the operations that need no chain or cluster
  kubectl chain run --stack STACK")]
pub struct Run {
    /// The operation to run
    #[arg(value_name = "OPERATION")]
    pub operation: Option<String>,
    /// The target, such as a node, if the operation needs one; then NAME=VALUE arguments
    #[arg(value_name = "ARGS")]
    pub args: Vec<String>,
    /// The chain, if the namespace has several
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Output format; progress then goes to stderr
    #[arg(short, long, value_name = "FORMAT", value_parser = Formats::DOCUMENT)]
    pub output: Option<Format>,
    /// An input file for the operation; may be repeated
    #[arg(long = "file", value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
    /// Run an offline operation of this stack, without a chain or cluster
    #[arg(long, value_name = "NAME", conflicts_with = "chain")]
    pub stack: Option<String>,
    /// Release of the stack (default: the stack's default release)
    #[arg(long, value_name = "NAME", requires = "stack")]
    pub release: Option<String>,
}

impl Run {
    /// Runs it.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        for path in &self.plugins {
            context.engine.catalog.add_file(path)?;
        }
        let output = Output::new(self.output.clone(), context);
        if let Some(stack) = &self.stack {
            return offline::run(&self, stack, &output, context).await;
        }
        let connection = Connection::open(&context.engine.connect).await?;
        let typed: Vec<String> = self.operation.iter().chain(&self.args).cloned().collect();
        let chain =
            ChainContext::read_for_arguments(context, &connection, self.chain.as_deref(), &typed)
                .await?;
        let printer = &context.printer;
        let all = || {
            chain.services.iter().flat_map(|service| {
                service
                    .plugin
                    .descriptor
                    .operations
                    .iter()
                    .map(move |it| (service, it))
            })
        };
        // An operation may have the name of the chain, or begin with it: then the word is the operation.
        let is_operation = |word: &String| {
            let begins = |it: &str, with: char| {
                let rest = it.strip_prefix(word.as_str());
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(with))
            };
            all().any(|(_, it)| begins(&it.name, '-') || begins(&it.alias, ' '))
        };
        let typed = match typed.first() {
            Some(first) if !is_operation(first) => {
                node_arguments::without_chain(&typed, &chain.head)
            }
            _ => &typed,
        };
        let Some((name, args)) = typed.split_first() else {
            if output.operations(all())? {
                return Ok(true);
            }
            let mut table = Table::new(["OPERATION", "PLUGIN", "ABOUT", "SUMMARY"]);
            for (service, operation) in all().filter(|(_, it)| !is_internal(it)) {
                table.row([
                    operation.name.as_str(),
                    service.plugin.name(),
                    about(operation),
                    &operation.summary,
                ]);
            }
            if table.is_empty() {
                printer.note(&format!(
                    "the plugins of chain {} have no operations",
                    chain.head.chain
                ));
            } else {
                printer.data(table.render(false, true).as_bytes())?;
            }
            return Ok(true);
        };
        // A name of two words may be typed as such: `channel join` is `channel-join`.
        let first = args.first().map_or("", String::as_str);
        let (dashed, spaced) = (format!("{name}-{first}"), format!("{name} {first}"));
        let one = all().find(|(_, it)| it.name == *name || it.alias == *name);
        let two = || all().find(|(_, it)| it.name == dashed || it.alias == spaced);
        let (found, words) = match (one, args.split_first()) {
            (None, Some((_, rest))) => (two(), rest),
            (one, _) => (one, args),
        };
        let Some((service, operation)) = found else {
            let near = nearest(name, all().map(|(_, operation)| operation.name.as_str()));
            let list = suggest!("run", "--chain", chain.head.chain);
            let hint = near.map_or_else(
                || format!("to list the operations, run: {list}"),
                |near| format!("did you mean `{near}`?"),
            );
            bail!(
                "chain `{}` has no operation `{name}`\nhint: {hint}",
                chain.head.chain
            );
        };
        let kind = about(operation);
        let (subject, words) = if kind == "chain" {
            let words = match positional(&operation.args) {
                Some(_) => words,
                None => node_arguments::without_chain(words, &chain.head),
            };
            (chain.of_kind("chain").next(), words)
        } else {
            let (first, rest) = words.split_first().with_context(|| {
                format!(
                    "operation `{name}` needs a target {kind}\nhint: run: {}",
                    suggest!(
                        "run",
                        operation.name,
                        kind.to_uppercase(),
                        "--chain",
                        chain.head.chain
                    )
                )
            })?;
            let found = chain.subject(kind, first).with_context(|| {
                let known: Vec<&str> = chain.of_kind(kind).map(|it| it.name.as_str()).collect();
                format!(
                    "chain `{}` has no {kind} `{first}`; known: {}",
                    chain.head.chain,
                    known.join(", ")
                )
            })?;
            (Some(found), rest)
        };
        let subject =
            subject.with_context(|| format!("chain `{}` has no {kind}", chain.head.chain))?;
        let files = input_files(&self.files)?;
        let start = OperationCall {
            service,
            services: &chain.services,
            operation,
            subject: &subject.id,
            args: arguments(&operation.args, words)?,
            files,
            seed: draw()?.seed,
            secrets: Secrets::default(),
        };
        if operation.hook == REPAIR {
            let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
            bail!(
                "operation `{}` is part of a repair\nhint: to repair the node, run: {}",
                operation.name,
                repair_command(&subject.name, name, home)
            );
        }
        let network = NetworkHooks::new(&chain)?;
        let secrets = network.secrets((service, operation), &subject.id).await?;
        let start = OperationCall { secrets, ..start };
        let mut topology = Cow::Borrowed(&chain.topology);
        if wants_addresses(operation) {
            topology.to_mut().subjects = AddressFinder::of(&chain).await?.subjects_for_clients();
        }
        let scope = OperationScope {
            topology: &topology,
            ..network.scope()
        };
        let allow_quorum_loss = start.args.get("allowQuorumLoss") == Some(&true.into());
        let (context, stored) = (&*context, &chain);
        let command = &format!("run {}", operation.name);
        let amend = blocking_amend(move |amendment| async move {
            change::amend(context, stored, &amendment, command, allow_quorum_loss).await
        });
        let executor = network.executor(printer, Some(amend));
        let report = run_operation(start, &scope, &chain.runtime, &executor).await?;
        if let Err(error) = Box::pin(update_budgets(context, &chain, command)).await {
            printer.warning(&format!(
                "the voters changed, and the disruption budgets could not be updated: {error:#}"
            ));
        }
        output.report(operation, &subject.id, report)
    }
}

/// Applies the chain again if an operation changed its voters, so that the disruption budgets match the new quorum. `before` is
/// the chain as it was before the operation.
async fn update_budgets(
    context: &Context,
    before: &ChainContext,
    command: &str,
) -> anyhow::Result<()> {
    let stored = before.store.load_head().await?;
    if stored.is_none_or(|stored| stored.head.subjects == before.head.subjects) {
        return Ok(());
    }
    let after = before.reload(context).await?;
    let old = NetworkHooks::new(before)?.quorums(&[]).await?;
    if old == NetworkHooks::new(&after)?.quorums(&[]).await? {
        return Ok(());
    }
    let unchanged = Amendment::Spec(serde_json::json!({}));
    change::amend(context, &after, &unchanged, command, false).await
}

/// Reads the files that the user names for an operation.
fn input_files(paths: &[PathBuf]) -> anyhow::Result<Vec<Blob>> {
    let read = |path: &PathBuf| {
        let bytes =
            std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
        let name = path
            .file_name()
            .map(|it| it.to_string_lossy().into_owned())
            .unwrap_or_default();
        Ok(Blob { name, bytes })
    };
    paths.iter().map(read).collect()
}

/// Whether an operation is a hook that reports nothing to users. Such a hook can be run by name, but is not listed.
pub(crate) fn is_internal(operation: &Operation) -> bool {
    !["", STATUS, HEALTH, QUORUM].contains(&operation.hook.as_str())
}

/// Whether an operation asks for the addresses at which clients outside the cluster reach the chain.
fn wants_addresses(operation: &Operation) -> bool {
    operation
        .args
        .get("x-chain-addresses")
        .and_then(serde_json::Value::as_bool)
        .unwrap_or(false)
}

/// Prints a report: its text, else its table as JSON; its files into this folder.
pub(super) fn show(report: &Report, printer: &Printer) -> anyhow::Result<bool> {
    for note in &report.notes {
        printer.note(&sanitize::one_line(&note.message));
        if let Some(hint) = &note.hint {
            printer.note(&format!("hint: {}", sanitize::one_line(hint)));
        }
    }
    if report.text.is_empty() {
        if !matches!(report.table.as_str(), "" | "null") {
            printer.line(&report.table)?;
        }
    } else {
        let text = sanitize::text(report.text.trim_end());
        printer.line(&program::localized(&text))?;
    }
    for file in &report.files {
        let name = std::path::Path::new(&file.name)
            .file_name()
            .context("the operation returned a file without a name")?;
        std::fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(name)
            .and_then(|mut handle| std::io::Write::write_all(&mut handle, &file.bytes))
            .with_context(|| format!("cannot write {}", name.display()))?;
        printer.line(&format!("{} written", name.display()))?;
    }
    Ok(true)
}
