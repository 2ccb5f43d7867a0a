//! One verb, one file: a clap `Args` struct that is data only, and its `run`.

pub mod apply;
pub mod backup;
pub mod completion;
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
pub mod join;
pub mod logs;
pub mod manual;
pub mod metrics;
pub mod options;
pub mod plugin;
pub mod port_forward;
pub mod repair;
pub mod report;
pub mod restart;
pub mod restore;
pub mod rollback;
pub mod run;
pub mod scale;
pub mod schema;
pub mod set;
pub mod shared;
pub mod status;
pub mod stop;
pub mod take_over;
pub mod version;
pub mod wait;

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use chain_engine::{Engine, Progress};
use clap::ArgMatches;
use clap::error::ErrorKind;
use clap::parser::ValueSource;

use crate::cli::{self, Cli, Command};
use crate::logging::{self};
use crate::ui::{self, Level, Message, Printer};
use chain_cluster::{ClusterError, Connection};
use chain_model::state::lock::{self, LockError};
use chain_model::state::{ObjectId, Store, StoreError};
use chain_process::log_target::STEP;
use chain_render::chain_update::{ChainUpdateError, LOCK_MS};
use chain_render::options::prepare_validators;
use chain_runtime::installed::{InstalledError, InstalledPlugins};
use chain_runtime::{Catalog, PluginError, SharedPlugin, is_file_name};

pub use exit::Exit;

/// What every command gets.
pub struct Context {
    /// Prints.
    pub printer: Printer,
    /// Prints the events of the engine.
    pub progress: Progress,
    /// The engine, with the connection flags and the plugins that are built in, installed or named on the command line.
    pub engine: Engine,
    /// The parsed command line, with the flags that plugins add.
    pub matches: ArgMatches,
}

/// The value of `--timeout`, if the user typed one.
fn typed_timeout(matches: &ArgMatches) -> Option<Duration> {
    let commands = std::iter::successors(Some(matches), |parent| Some(parent.subcommand()?.1));
    let command = commands.last()?;
    let timeout = command.try_get_one::<Duration>("timeout").ok()??;
    (command.value_source("timeout") == Some(ValueSource::CommandLine)).then_some(*timeout)
}

/// Runs one command line.
///
/// Not generic: all commands would be compiled once more, in the crate that calls it.
pub fn main(args: Vec<OsString>) -> ExitCode {
    if cli::may_take_plugin_flags(&args) {
        prepare_validators();
    }
    if let Some(name) = args.first() {
        ui::program::init(name);
    }
    let plain = Printer::new(ui::ColorChoice::Auto);
    let failure = exit::of_failure(&args);
    let (catalog, unread) = match catalog(&args) {
        Ok(known) => known,
        Err(fault) => return fail(&plain, &fault.into(), failure),
    };
    if args.get(1).is_some_and(|word| word == "__complete") {
        let words = args.get(2..).unwrap_or_default();
        return completion::answer::main(words, &catalog, &plain);
    }
    let parsed = cli::parse(&args, &catalog).or_else(|error| match error.kind() {
        // The flag may belong to a kept build that the chain uses.
        ErrorKind::UnknownArgument => cli::parse(&args, &catalog.with_kept_builds()).or(Err(error)),
        _ => Err(error),
    });
    let color = parsed.as_ref().map(|(cli, _)| cli.color);
    let printer = Printer::new(color.unwrap_or_default());
    if let Some(fault) = unread.filter(|_| misses_installed(&parsed)) {
        printer.message(&Message::from_error(&fault).as_warning());
    }
    if lacks_plugins(&parsed, &args, &catalog) {
        printer.message(&without_plugins(Level::Error));
        return failure;
    }
    let (cli, matches) = match parsed {
        Ok(parsed) => parsed,
        Err(fault) => return usage(&printer, &fault, &args, &catalog),
    };
    logging::install(cli.verbosity.unwrap_or_default(), &printer);
    tracing::info!(
        target: STEP,
        "running {} with version {}",
        matches.subcommand_name().unwrap_or_default(),
        env!("CARGO_PKG_VERSION")
    );
    cli.connect.scope().install();
    let warnings = printer.clone();
    chain_cluster::silence::report_to(move |text| warnings.warning(text));
    let mut engine = Engine::new(cli.connect.clone(), catalog);
    engine.command = matches.subcommand_name().unwrap_or_default().to_owned();
    engine.hook_timeout = typed_timeout(&matches);
    let context = Context {
        progress: ui::events::to(&printer),
        printer,
        engine,
        matches,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(chain_process::parallel::threads())
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(fault) => return fail(&context.printer, &fault.into(), failure),
    };
    let result = runtime.block_on(dispatch(cli, context, failure));
    // Background tasks, such as a followed log or a watch, are not needed any more.
    runtime.shutdown_background();
    result
}

async fn dispatch(cli: Cli, mut context: Context, failure: ExitCode) -> ExitCode {
    let result = match cli.command {
        Command::Create(command) => Box::pin(command.run(&mut context)).await,
        Command::Apply(command) => Box::pin(command.run(&mut context)).await,
        Command::Diff(command) => Box::pin(command.run(&mut context)).await,
        Command::Set(command) => Box::pin(command.run(&mut context)).await,
        Command::Scale(command) => Box::pin(command.run(&mut context)).await,
        Command::Get(command) => Box::pin(command.run(&context)).await,
        Command::Describe(command) => Box::pin(command.run(&context)).await,
        Command::Wait(command) => Box::pin(command.run(&mut context)).await,
        Command::Doctor(command) => Box::pin(command.run(&mut context)).await,
        Command::Report(command) => Box::pin(command.run(&mut context)).await,
        Command::Events(command) => command.run(&context).await,
        Command::History(command) => command.run(&context).await,
        Command::Rollback(command) => Box::pin(command.run(&mut context)).await,
        Command::Restart(command) => Box::pin(command.run(&mut context)).await,
        Command::Repair(command) => Box::pin(command.run(&mut context)).await,
        Command::Exec(command) => command.run(&context).await,
        Command::PortForward(command) => command.run(&context).await,
        Command::Cp(command) => command.run(&context).await,
        Command::Status(command) => status::run(command, &mut context).await,
        Command::Dashboard(command) => Box::pin(command.run(&mut context)).await,
        Command::Graph(command) => Box::pin(command.run(&mut context)).await,
        Command::Metrics(command) => Box::pin(command.run(&mut context)).await,
        Command::Logs(command) => match Connection::open(&context.engine.connect).await {
            Ok(connection) => {
                command
                    .run(&context.engine.connect, &connection, &context.printer)
                    .await
            }
            Err(fault) => Err(fault.into()),
        },
        Command::Run(command) => command.run(&mut context).await,
        Command::Stop(command) => command.run(&mut context).await,
        Command::Start(command) => command.run(&mut context).await,
        Command::TakeOver(command) => Box::pin(command.run(&mut context)).await,
        Command::Delete(command) => command.run(&context).await,
        Command::Plugin(command) => Box::pin(command.run(&mut context)).await,
        Command::Export(command) => command.run(&mut context).await,
        Command::Join(command) => Box::pin(command.run(&mut context)).await,
        Command::Convert(command) => command.run(&context),
        Command::Backup(command) => Box::pin(command.run(&mut context)).await,
        Command::Restore(command) => Box::pin(command.run(&mut context)).await,
        Command::Schema(command) => command.run(&mut context),
        Command::Completion(command) => command.run(&context),
        Command::Explain(command) => command.run(&mut context),
        Command::Options(_) => options::Options::run(&context),
        Command::Manual(command) => command.run(&context),
        Command::Version(command) => command.run(&context).await,
    };
    if let Some(note) = context.engine.cache_note() {
        shared::notes::show("plugin cache", &note, &context.printer);
    }
    let flushed = context.printer.flush().map_err(anyhow::Error::from);
    leave_to_exit((
        std::mem::take(&mut context.engine.catalog),
        std::mem::take(&mut context.matches),
    ));
    match result.and_then(|is_ok| flushed.map(|()| is_ok)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(fault) => fail(&context.printer, &fault, failure),
    }
}

/// Leaves memory to the end of the process, which is near: to free it piece by piece takes a twentieth of a run.
fn leave_to_exit<T>(value: T) {
    std::mem::forget(value);
}

/// Notes that are printed once, however often they come: whoever waits polls again and again.
#[derive(Debug, Default)]
struct DistinctNotes(std::sync::Mutex<std::collections::BTreeSet<String>>);

impl DistinctNotes {
    /// Prints what is waited for, and why.
    fn waiting(&self, printer: &Printer, what: &str, id: &ObjectId, why: &str) {
        let text = format!("waiting for {what}{}: {why}", cluster_suffix(&id.cluster));
        self.once(printer, text);
    }

    /// Prints a note unless it was printed before.
    fn once(&self, printer: &Printer, text: String) {
        let mut told_before = self
            .0
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner);
        if told_before.insert(text.clone()) {
            printer.note(&text);
        }
    }
}

/// Renews the operation lock of a run; an error if another run has taken it.
async fn renew_lock<S: Store>(store: &S, holder: &str) -> Result<(), ClusterError> {
    let now_ms = shared::run_inputs::now_ms().unwrap_or_default();
    lock::renew(store, holder, now_ms, LOCK_MS).await?;
    Ok(())
}

/// What follows the name of an object in a line of output: ` in west` in the cluster `west`, nothing in the chain's
/// home.
fn cluster_suffix(cluster: &str) -> String {
    if cluster.is_empty() {
        String::new()
    } else {
        format!(" in {cluster}")
    }
}

/// The built-in and installed plugins, and every `.wasm` file that the command line names, so that their flags are known. Where
/// the installed ones cannot be used, the error says why.
fn catalog(args: &[OsString]) -> Result<(Catalog, Option<InstalledError>), PluginError> {
    let mut catalog = Catalog::built_in()?;
    // A user without a home has none.
    let installed = InstalledPlugins::of_user().ok();
    let unread = installed.and_then(|it| catalog.add_installed(&it).err());
    for arg in args.iter().skip(1) {
        let Some(text) = arg.to_str() else { continue };
        let value = text
            .strip_prefix("--")
            .and_then(|flag| flag.split_once('='))
            .map_or(text, |(_, value)| value);
        let path = std::path::Path::new(value);
        if path.extension().is_some_and(|it| it == "wasm")
            && !value.starts_with('-')
            && path.is_file()
        {
            // The command that uses the file reports that it is no plugin.
            if let Err(fault) = catalog.add_file(path)
                && !matches!(fault, PluginError::Foreign { .. })
            {
                return Err(fault);
            }
        }
    }
    Ok((catalog, unread))
}

/// Whether a command may need installed plugins that could not be read, and does not say so itself.
fn misses_installed(parsed: &Result<(Cli, ArgMatches), clap::Error>) -> bool {
    match parsed {
        Ok((cli, _)) => match &cli.command {
            Command::Plugin(command) => !command.reads_installed(),
            _ => true,
        },
        Err(fault) => !matches!(
            fault.kind(),
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
        ),
    }
}

/// The plugins that this program was built with.
fn built_in(catalog: &Catalog) -> impl Iterator<Item = &SharedPlugin> {
    catalog.all().filter(|plugin| plugin.is_built_in())
}

/// What a program that was built without plugins says.
fn without_plugins(level: Level) -> Message {
    let hint = "to include the plugins, build it with `make build` or `cargo install --locked --git URL kubectl-chain`";
    Message::new(level, "this program was built without plugins").hint(Some(hint))
}

/// Whether a command cannot do its work because the program was built without plugins, and the command line names no file with
/// a stack either.
fn lacks_plugins(
    parsed: &Result<(Cli, ArgMatches), clap::Error>,
    args: &[OsString],
    catalog: &Catalog,
) -> bool {
    let has_stack = catalog.stacks().next().is_some();
    if has_stack || built_in(catalog).next().is_some() {
        return false;
    }
    match parsed {
        // One installed service can be listed and shown.
        Ok((cli, _)) if matches!(cli.command, Command::Plugin(_)) => {
            catalog.all().next().is_none() && needs_plugins(&cli.command)
        }
        Ok((cli, _)) => needs_plugins(&cli.command),
        // What is unknown may be the flag of a plugin.
        Err(fault) => fault.kind() == ErrorKind::UnknownArgument && cli::takes_plugin_flags(args),
    }
}

fn needs_plugins(command: &Command) -> bool {
    use plugin::PluginCommand::{Check, Grant, Info, List, New};
    match command {
        Command::Create(_)
        | Command::Apply(_)
        | Command::Diff(_)
        | Command::Set(_)
        | Command::Scale(_)
        | Command::Doctor(_)
        | Command::Rollback(_)
        | Command::Restart(_)
        | Command::Repair(_)
        | Command::Run(_)
        | Command::Stop(_)
        | Command::Start(_)
        | Command::TakeOver(_)
        | Command::Export(_)
        | Command::Join(_)
        | Command::Convert(_)
        | Command::Backup(_)
        | Command::Restore(_)
        | Command::Plugin(List(_) | New(_)) => true,
        Command::Status(command) => command.probe,
        Command::Wait(command) => command.condition == wait::Condition::Ready,
        Command::Plugin(Info(command)) => !is_file_name(&command.plugin),
        Command::Plugin(Check(command)) => !is_file_name(&command.plugin),
        Command::Plugin(Grant(command)) => !is_file_name(&command.plugin),
        Command::Plugin(_)
        | Command::Get(_)
        | Command::Describe(_)
        | Command::Dashboard(_)
        | Command::Graph(_)
        | Command::Metrics(_)
        | Command::Report(_)
        | Command::Logs(_)
        | Command::Events(_)
        | Command::History(_)
        | Command::Exec(_)
        | Command::PortForward(_)
        | Command::Cp(_)
        | Command::Delete(_)
        | Command::Schema(_)
        | Command::Completion(_)
        | Command::Explain(_)
        | Command::Options(_)
        | Command::Manual(_)
        | Command::Version(_) => false,
    }
}

fn usage(printer: &Printer, fault: &clap::Error, args: &[OsString], catalog: &Catalog) -> ExitCode {
    let text = match fault.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            cli::help::render(args, catalog)
        }
        _ => fault.render(),
    };
    if matches!(
        fault.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    ) {
        let shown = if printer.out_color() {
            text.ansi().to_string()
        } else {
            text.to_string()
        };
        let _ = printer.data(shown.as_bytes());
        let _ = printer.flush();
        return ExitCode::SUCCESS;
    }
    let shown = if printer.err_color() {
        text.ansi().to_string()
    } else {
        text.to_string()
    };
    printer.note(shown.trim_end());
    ExitCode::from(2)
}

fn fail(printer: &Printer, fault: &anyhow::Error, code: ExitCode) -> ExitCode {
    if ui::is_broken_pipe(fault.as_ref()) {
        return ExitCode::SUCCESS;
    }
    if let Some(Exit { code, message }) = fault.downcast_ref::<Exit>() {
        printer.note(message);
        return ExitCode::from(*code);
    }
    let message = Message::from_error(fault.as_ref());
    let message = match fault.downcast_ref::<shared::change::FailedRevision>() {
        Some(failed) => message
            .add_hint(&format!(
                "to undo the change, run: {}",
                failed.rollback_command()
            ))
            .add_hint("to continue once the cause is fixed, run the same command again"),
        None => message.hint(hint(fault)),
    };
    printer.message(&message);
    code
}

/// The hint of the first cause that has one.
fn hint(fault: &anyhow::Error) -> Option<String> {
    fault.chain().find_map(|cause| {
        if let Some(cluster) = cause.downcast_ref::<ClusterError>() {
            return cluster.hint();
        }
        if let Some(store) = cause.downcast_ref::<StoreError>() {
            return store.hint();
        }
        if let Some(lock) = cause.downcast_ref::<LockError>() {
            return lock.hint();
        }
        match cause.downcast_ref::<ChainUpdateError>() {
            Some(ChainUpdateError::Store(store)) => store.hint(),
            Some(ChainUpdateError::Lock(lock)) => lock.hint(),
            _ => None,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::{Plugin, builtin::Code};

    fn lacks(line: &str, catalog: &Catalog) -> bool {
        let words = std::iter::once("kubectl-chain").chain(line.split_whitespace());
        let args: Vec<OsString> = words.map(OsString::from).collect();
        lacks_plugins(&cli::parse(&args, catalog), &args, catalog)
    }

    #[test]
    fn without_plugins_every_command_that_needs_them_says_so() {
        let none = Catalog::default();
        for line in [
            "create",
            "-n here create --kms kms_sm",
            "apply demo --orgs 2",
            "plugin list",
            "plugin info kms_sm",
            "plugin new mine --stack quorum --role monitor",
            "run",
            "status --probe",
        ] {
            assert!(lacks(line, &none), "{line}");
        }
        for line in [
            "",
            "version",
            "--version",
            "completion bash",
            "create --help",
            "create --nodes",
            "get --unknown",
            "status",
            "plugin info ./kms_sm.wasm",
            "plugin build",
        ] {
            assert!(!lacks(line, &none), "{line}");
        }
    }

    #[test]
    fn one_stack_from_a_file_is_enough_and_one_service_is_not() {
        let of_file = |descriptor: &str| {
            let mut plugin = Plugin::built_in(descriptor, "sha256:0", Code::Ready(&[])).unwrap();
            plugin.origin = "./plugin.wasm".to_owned();
            let mut catalog = Catalog::default();
            catalog.add(plugin);
            catalog
        };
        let stack = of_file(r#"{"name": "brook", "stack": "brook"}"#);
        assert!(!lacks("create", &stack));
        let service = of_file(r#"{"name": "pebble", "stack": "brook", "role": "talker"}"#);
        assert!(lacks("create", &service));
    }
}
