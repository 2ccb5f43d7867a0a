//! `kubectl chain run`: runs a plugin operation.

mod files;
pub(crate) mod help;
mod offline;
mod output;
mod table;

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use chain_plugin_sdk::descriptor::Operation;
use chain_runtime::keywords::OperationKeywords;
use clap::Args;

use self::output::Output;
use super::Context;
use crate::cli::arguments::{arguments, positional};
use crate::cli::format::{Format, Formats};
use crate::cli::plugin_files::PluginFiles;
use crate::cli::signal;
use crate::cli::spec_flags::stack_name;
use crate::ui::terminal::Stdio;
use crate::ui::{Printer, Table, program, sanitize};
use chain_cluster::Connection;
use chain_commands::node_arguments;
use chain_diagnostic::{Diagnostic, Suggestion, Text, diagnostic, suggest, text};
use chain_engine::Interrupt;
use chain_engine::operate::request::Request;
use chain_engine::operate::{ServiceOperation, operations};
use chain_engine::operation::undo::is_undoable;
use chain_engine::stored::ChainContext;
use chain_operate::operate::{QUORUM, about};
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
  kubectl chain run console node0 --chain test-chain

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
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Run an offline operation of this stack, without a chain or cluster
    #[arg(long, value_name = "NAME", conflicts_with = "chain")]
    pub stack: Option<String>,
    /// Release of the stack (default: the stack's default release)
    #[arg(long, value_name = "NAME", requires = "stack")]
    pub release: Option<String>,
}

impl Run {
    /// Runs the operation, or lists the operations if none is given.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let output = Output::new(self.output.clone(), context);
        if let Some(stack) = &self.stack {
            let stack = stack_name(stack, &context.engine.catalog);
            return offline::run(&self, &stack, &output, context).await;
        }
        let connection = Connection::open(&context.engine.connect).await?;
        let typed: Vec<String> = self.operation.iter().chain(&self.args).cloned().collect();
        let chain = context
            .read_chain_for(&connection, self.chain.as_deref(), &typed)
            .await?;
        context.warn_of_unavailable(&chain, "its operations are omitted");
        let (printer, chain_name) = (&context.printer, &chain.head.chain);
        let known: Vec<ServiceOperation<'_>> = operations(&chain.services).collect();
        // The first word is ambiguous if a chain's name equals an operation's name, or the first word of an operation's name. In that case,
        // treat the word as the operation.
        let is_operation = |word: &String| {
            let begins = |name: &str, with: char| {
                let rest = name.strip_prefix(word.as_str());
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(with))
            };
            known
                .iter()
                .any(|(_, known)| begins(&known.name, '-') || begins(&known.alias, ' '))
        };
        let typed = match typed.first() {
            Some(first) if !is_operation(first) => {
                node_arguments::without_chain(&typed, &chain.head)
            }
            _ => &typed,
        };
        let Some((name, args)) = typed.split_first() else {
            if output.operations(&known)? {
                return Ok(true);
            }
            let mut table = Table::new(["OPERATION", "PLUGIN", "ABOUT", "SUMMARY"]);
            for (service, operation) in known.iter().filter(|(_, known)| !is_internal(known)) {
                table.row([
                    operation.name.as_str(),
                    service.plugin.name(),
                    about(operation),
                    &operation.summary,
                ]);
            }
            if table.is_empty() {
                printer.note(format!(
                    "the plugins of chain {chain_name} have no operations"
                ));
            } else {
                printer
                    .data(crate::ui::wrap::table(&table.render(false, true), printer).as_bytes())?;
            }
            return Ok(true);
        };
        let Some(((service, operation), words)) = find(&known, name, args, true) else {
            let hint = unknown_hint(&known, name, &suggest!("run", "--chain", chain_name));
            bail!(diagnostic!("chain `{chain_name}` has no operation `{name}`").hint(&hint));
        };
        let (subject, words) = target(&chain, operation, name, words)?;
        let terminal = Stdio::interactive(printer);
        let request = Request {
            operation: (service, operation),
            subject,
            files: input_files(&self.files)?,
            args: arguments(&operation.args, words)?,
            terminal: Some(&terminal),
            interrupt: if is_undoable(operation) {
                signal::listen(
                    printer,
                    "undoing the operation before exiting",
                    "the operation can still take effect; `doctor --fix` or the next change undoes it",
                )
            } else {
                Interrupt::default()
            },
        };
        let running = context.engine.operate(&chain, request, &context.progress);
        output.report(operation, subject, Box::pin(running).await?)
    }
}

/// Finds the operation called `name`, and returns it with its arguments. A hyphenated name may be typed as two words: `channel join`
/// means `channel-join`.
fn find<'a, 'w>(
    known: &[ServiceOperation<'a>],
    name: &str,
    args: &'w [String],
    with_aliases: bool,
) -> Option<(ServiceOperation<'a>, &'w [String])> {
    let called = |name: &str, alias: &str| {
        let mut known = known.iter().copied();
        known.find(|(_, known)| known.name == name || (with_aliases && known.alias == alias))
    };
    called(name, name).map(|found| (found, args)).or_else(|| {
        let (second, rest) = args.split_first()?;
        let found = called(&format!("{name}-{second}"), &format!("{name} {second}"))?;
        Some((found, rest))
    })
}

/// Returns the hint for an unknown operation: a similar name, or else the command that lists the operations.
fn unknown_hint(known: &[ServiceOperation<'_>], name: &str, list: &Suggestion) -> String {
    // Suggest operations with the same verb (`add` or `remove`). Different stacks use different nouns for the same task, but the same verb.
    let same_task = || {
        let verb = name
            .split('-')
            .find(|word| ["add", "remove"].contains(word))?;
        let names = known.iter().map(|(_, known)| known.name.as_str());
        let same: Vec<&str> = names
            .filter(|known| {
                known
                    .split_once('-')
                    .is_some_and(|(first, rest)| first == verb || rest == verb)
            })
            .collect();
        (!same.is_empty()).then(|| same.join("` or `"))
    };
    match nearest(name, known.iter().map(|(_, known)| known.name.as_str())).or_else(same_task) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("to list the operations, run: {list}"),
    }
}

/// Takes the target of an operation from its arguments. Returns the target's ID and the remaining arguments. `typed` is the
/// operation's name as the user typed it.
fn target<'a>(
    chain: &'a ChainContext,
    operation: &'a Operation,
    typed: &str,
    words: &'a [String],
) -> anyhow::Result<(&'a str, &'a [String])> {
    let (kind, name) = (about(operation), &chain.head.chain);
    if kind == "chain" {
        let words = match positional(&operation.args) {
            Some(_) => words,
            None => node_arguments::without_chain(words, &chain.head),
        };
        let subject = chain.of_kind(kind).next();
        let subject = subject.with_context(|| format!("chain `{name}` has no chain"))?;
        return Ok((&subject.id, words));
    }
    let Some((first, rest)) = words.split_first() else {
        let command = suggest!("run", operation.name, kind.to_uppercase(), "--chain", name);
        bail!(
            diagnostic!("operation `{typed}` needs a target {kind}").hint(text!("run: {command}"))
        );
    };
    let Some(subject) = chain.subject(kind, first) else {
        let known: Vec<&str> = chain.of_kind(kind).map(|known| &*known.name).collect();
        if known.is_empty() {
            let command = suggest!("apply", "-f", "chain.yaml", "--wait");
            bail!(
                diagnostic!("chain `{name}` has no {kind} `{first}`")
                    .hint(text!("add it to chain.yaml, then run: {command}"))
            );
        }
        bail!(
            "chain `{name}` has no {kind} `{first}`; known: {}",
            known.join(", ")
        );
    };
    Ok((&subject.id, rest))
}

/// Reads the files that the user names for an operation.
fn input_files(paths: &[PathBuf]) -> anyhow::Result<Vec<Blob>> {
    let read = |path: &PathBuf| {
        let bytes = crate::cli::input_file::text_or_binary(path)?;
        let name = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned())
            .unwrap_or_default();
        Ok(Blob { name, bytes })
    };
    paths.iter().map(read).collect()
}

/// Returns whether another command wraps this operation. Such an operation can be run by name, but is not listed.
pub(crate) fn is_internal(operation: &Operation) -> bool {
    !["", QUORUM].contains(&operation.hook.as_str()) || OperationKeywords::of(operation).is_hidden
}

/// Prints a report's text, or else its table as JSON, and writes its files to the current folder.
pub(super) fn show(report: &Report, printer: &Printer) -> anyhow::Result<bool> {
    show_and_list_files(report, printer).map(|_| true)
}

fn show_notes(report: &Report, printer: &Printer) {
    for note in &report.notes {
        let hint = note
            .hint
            .as_deref()
            .map(|hint| Text::from(sanitize::one_line(hint)));
        printer.note(Diagnostic::from(sanitize::one_line(&note.message)).hint(hint));
    }
}

/// Like [`show`], but returns the names of the written files.
fn show_and_list_files(report: &Report, printer: &Printer) -> anyhow::Result<Vec<String>> {
    show_notes(report, printer);
    if report.text.is_empty() {
        if !matches!(report.table.as_str(), "" | "null") {
            printer.document(&report.table)?;
        }
    } else {
        let text = sanitize::text(report.text.trim_end());
        printer.document(&program::localized(&text))?;
    }
    files::write(&report.files, printer)
}
