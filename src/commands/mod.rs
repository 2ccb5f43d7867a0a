//! The subcommands. Each has its own file with a plain-data clap `Args` struct and its `run` method.

pub mod apply;
pub mod backup;
mod change;
pub mod clone;
pub mod completion;
pub mod connect;
pub mod convert;
pub mod cp;
pub mod create;
pub mod dashboard;
pub mod delete;
pub mod describe;
pub mod diff;
pub mod doctor;
pub mod events;
pub mod exec;
mod exit;
pub mod explain;
pub mod export;
pub mod get;
pub mod graph;

pub mod history;
pub mod images;
pub mod join;
pub mod logs;
pub mod manual;
pub mod metrics;
pub mod node_pod;
pub mod options;
pub mod plugin;
pub mod port_forward;
pub mod repair;
pub mod report;
pub mod reset;
pub mod restart;
pub mod restore;
pub mod rollback;
pub mod rotate;
pub mod run;
pub mod run_schedule;
pub mod scale;
pub mod schema;
pub mod set;
pub mod status;
pub mod stop;
pub mod take_over;
pub mod test;
pub mod version;
pub mod wait;

use std::path::Path;

use chain_cluster::{Connection, records};
use chain_commands::backup::target_file::Stream;
use chain_commands::node_arguments;
use chain_diagnostic::Diagnose;
use chain_engine::stored::{ChainContext, home_connection};
use chain_engine::{Engine, Progress};
use chain_runtime::{Catalog, SharedPlugin};
use clap::ArgMatches;

use crate::cli::output_file;
use crate::ui::{Level, Message, Printer};

pub use exit::Exit;

/// The shared state that every command receives.
pub struct Context {
    /// What the command's change has seen of the chain.
    pub halt_risk: std::cell::Cell<chain_engine::change::HaltRisk>,
    /// Writes to stdout and stderr.
    pub printer: Printer,
    /// Prints the events of the engine.
    pub progress: Progress,
    /// The engine, with the connection flags and the plugins that are built in, installed or named on the command line.
    pub engine: Engine,
    /// The parsed command line, with the flags that plugins add.
    pub matches: ArgMatches,
}

impl Context {
    /// Returns the settings that decide how risky steps are confirmed. `yes` is the value of the command's own `--yes` flag. Confirmation
    /// prompts use the terminal, unless the caller has set another prompt.
    fn consent(&self, yes: bool) -> chain_engine::Consent {
        let mut consent = self.engine.consent.clone();
        consent.yes |= yes;
        let prompt = || crate::ui::question::confirm_steps(&self.printer);
        consent.confirm.get_or_insert_with(prompt);
        consent
    }

    /// Sends all later output to stderr, and returns the printer of stdout. Use this if stdout carries a document or an archive.
    fn reserve_stdout(&mut self) -> Printer {
        let redirected = self.printer.redirected_to_stderr();
        self.progress = crate::ui::events::to(&redirected);
        std::mem::replace(&mut self.printer, redirected)
    }

    /// Opens `path` if it is `-`, a pipe or a device. All other output then goes to stderr, because the stream may be stdout.
    fn output_stream(&mut self, path: &Path, is_binary: bool) -> anyhow::Result<Option<Stream>> {
        let stream = output_file::stream(path, is_binary, &self.printer)?;
        if stream.is_some() {
            self.reserve_stdout();
        }
        Ok(stream)
    }

    /// Warns about each add-on that the command skips because the user has not accepted the build of its plugin.
    fn warn_of_unavailable(&self, chain: &ChainContext, effect: &str) {
        for warning in chain.unavailable_addons(effect) {
            self.printer.warning(warning.diagnose());
        }
    }

    /// Reads the chain called `name`, or the only chain of the namespace.
    async fn read_chain(
        &mut self,
        connection: &Connection,
        name: Option<&str>,
    ) -> anyhow::Result<ChainContext> {
        self.read_chain_for(connection, name, &[]).await
    }

    /// Reads the chain that the user selected. `flag` is the value of `--chain`. If it is not set, the first element of `words` may be the
    /// chain's name, as in `CHAIN NODE...`.
    async fn read_chain_for(
        &mut self,
        connection: &Connection,
        flag: Option<&str>,
        words: &[String],
    ) -> anyhow::Result<ChainContext> {
        let found = records(connection, Some(&connection.namespace)).await?;
        let name = flag.or_else(|| node_arguments::leading_chain(words, &found));
        let home = home_connection::find_in(connection, found, name, &self.progress).await?;
        ChainContext::from_home(&mut self.engine, home, &self.progress).await
    }
}

/// Returns the plugins that are built into this program.
pub(crate) fn built_in(catalog: &Catalog) -> impl Iterator<Item = &SharedPlugin> {
    catalog.all().filter(|plugin| plugin.is_built_in())
}

/// Returns the message for a program that was built without plugins.
pub(crate) fn without_plugins(level: Level) -> Message {
    let hint = if cfg!(debug_assertions) {
        "to build the plugins, run: make plugins"
    } else {
        "to include the plugins, build it with `make build` or `cargo install --locked --git URL kubectl-chain`"
    };
    Message::new(level, "this program was built without plugins").hint(hint)
}

/// Leaks a value just before the process exits. Freeing it would take 5% of a run.
pub(crate) fn leave_to_exit<T>(value: T) {
    std::mem::forget(value);
}
