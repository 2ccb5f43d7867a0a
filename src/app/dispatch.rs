//! Runs a command line: parses it, builds the [`Context`] and dispatches to the command.

use std::cell::Cell;
use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use chain_cluster::{ConnectFlags, Connection};
use chain_commands::doctor;
use chain_diagnostic::with_causes;
use chain_engine::Engine;
use chain_process::log_target::STEP;
use chain_render::options::prepare_validators;
use chain_runtime::Catalog;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory as _};

use super::failure::{after_halt, fail, failure_code, print_halt, usage};
use super::plugins::{catalog, lacks_plugins, misses_installed};
use super::{Cli, Command, command_for, may_take_plugin_flags, parse, stack_of};
use crate::commands::{Context, completion, options, status, without_plugins};
use crate::logging;
use crate::ui::{self, Level, Printer};

/// Returns the value of `--timeout` if the user passed the flag.
fn typed_timeout(matches: &ArgMatches) -> Option<Duration> {
    let commands = std::iter::successors(Some(matches), |parent| Some(parent.subcommand()?.1));
    let command = commands.last()?;
    let timeout = command.try_get_one::<Duration>("timeout").ok()??;
    (command.value_source("timeout") == Some(ValueSource::CommandLine)).then_some(*timeout)
}

/// Runs one command line.
///
/// This function is deliberately not generic. If it were, the calling crate would compile all commands again.
pub fn main(args: Vec<OsString>) -> ExitCode {
    #[cfg(windows)]
    anstyle_query::windows::enable_ansi_colors();
    #[cfg(windows)]
    let args = completion::install::link::with_request(args);
    if may_take_plugin_flags(&args) && !args.iter().any(|word| word == "--help" || word == "-h") {
        prepare_validators();
    }
    if let Some(name) = args.first() {
        ui::program::init(name);
    }
    let plain = Printer::new(ui::ColorChoice::Auto);
    let failure = failure_code(&args);
    let (catalog, unread) = match catalog(&args) {
        Ok(known) => known,
        Err(error) => return fail(&plain, &error.into(), failure),
    };
    if args.get(1).is_some_and(|word| word == "__complete") {
        let words = args.get(2..).unwrap_or_default();
        return complete(words, &catalog, &plain);
    }
    // Existing chains may use older plugin builds that are stored on this computer. Load these builds if the command line has a flag name
    // that both this program and a plugin may define. Without them, the program's own flag would hide the older plugin's flag.
    let mut flags = args
        .iter()
        .filter_map(|word| word.to_str()?.strip_prefix("--")?.split('=').next());
    let with_kept = flags
        .any(|flag| chain_runtime::flags::SHARED.contains(&flag))
        .then(|| catalog.with_kept_builds());
    let parsed =
        parse(&args, with_kept.as_ref().unwrap_or(&catalog)).or_else(|error| match error.kind() {
            // Parse again with the older plugin builds that are stored on this computer. The chain may use such a build, and the unknown
            // flag may belong to it.
            ErrorKind::UnknownArgument => parse(&args, &catalog.with_kept_builds()).or(Err(error)),
            _ => Err(error),
        });
    let color = parsed.as_ref().map(|(cli, _)| cli.color);
    let printer = Printer::new(color.unwrap_or_default());
    if let Some(error) = unread.filter(|_| misses_installed(&parsed)) {
        printer.warning(with_causes(&error));
    }
    if lacks_plugins(&parsed, &args, &catalog) {
        printer.message(&without_plugins(Level::Error));
        return failure;
    }
    let (cli, matches) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => return usage(&printer, &error, &args, &catalog),
    };
    logging::install(cli.verbosity.unwrap_or_default(), &printer);
    let words = args
        .iter()
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned());
    chain_diagnostic::suggestion::record_arguments(words);
    tracing::info!(
        target: STEP,
        "running {} with version {}",
        matches.subcommand_name().unwrap_or_default(),
        env!("CARGO_PKG_VERSION")
    );
    let mut connect = ConnectFlags::from(cli.connect);
    // In `connect`, `--user` names a blockchain identity, so the kubeconfig user comes from a separate flag.
    if let Command::Connect(command) = &cli.command {
        connect.user.clone_from(&command.kube_user);
    }
    connect.scope().install();
    let warnings = printer.clone();
    chain_cluster::silence::report_to(move |text| warnings.warning(text));
    let mut engine = Engine::new(connect, catalog);
    engine.command = matches.subcommand_name().unwrap_or_default().to_owned();
    engine.when_busy = crate::cli::force_unlock::when_busy(&matches);
    engine.acceptance.names = crate::cli::accept_plugin::names(&matches);
    engine.acceptance.is_temporary = crate::cli::accept_plugin::is_preview(&matches);
    let reviewer = printer.clone();
    engine.acceptance.reviewer = Some(Box::new(move |offer| {
        ui::plugin_review::review(offer, &reviewer)
    }));
    crate::cli::consent::read(&matches, &mut engine);
    engine.consent.confirm = Some(ui::question::confirm_steps(&printer));
    engine.hook_timeout = typed_timeout(&matches);
    let context = Context {
        progress: ui::events::to(&printer),
        printer,
        engine,
        matches,
        halt_risk: Cell::default(),
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(chain_process::parallel::threads())
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => return fail(&context.printer, &error.into(), failure),
    };
    let result = runtime.block_on(dispatch(cli.command, context, failure));
    // Do not wait for background tasks, such as a followed log or a watch.
    runtime.shutdown_background();
    result
}

/// Answers a completion request from kubectl.
pub(crate) fn complete(words: &[OsString], catalog: &Catalog, printer: &Printer) -> ExitCode {
    let stack = stack_of(words, catalog);
    let is_typed = |verb: &str| words.iter().any(|word| word == verb);
    let root = command_for(catalog, stack.as_deref(), is_typed);
    completion::answer::main(&root, words, catalog, stack.as_deref(), printer)
}

async fn dispatch(command: Command, mut context: Context, failure: ExitCode) -> ExitCode {
    let result = match command {
        Command::Create(command) => Box::pin(command.run(&mut context)).await,
        Command::Apply(command) => Box::pin(command.run(&mut context)).await,
        Command::Images(command) => Box::pin(command.run(&mut context)).await,
        Command::Diff(command) => Box::pin(command.run(&mut context)).await,
        Command::Set(command) => Box::pin(command.run(&mut context)).await,
        Command::Scale(command) => Box::pin(command.run(&mut context)).await,
        Command::Get(command) => Box::pin(command.run(&context)).await,
        Command::Describe(command) => Box::pin(command.run(&context)).await,
        Command::Wait(command) => Box::pin(command.run(&mut context)).await,
        Command::Test(command) => Box::pin(command.run(&mut context)).await,
        Command::Doctor(command) => Box::pin(command.run(&mut context)).await,
        Command::Report(command) => Box::pin(command.run(&mut context)).await,
        Command::Events(command) => command.run(&context).await,
        Command::History(command) => command.run(&context).await,
        Command::Rollback(command) => Box::pin(command.run(&mut context)).await,
        Command::Restart(command) => Box::pin(command.run(&mut context)).await,
        Command::Rotate(command) => Box::pin(command.run(&mut context)).await,
        Command::Repair(command) => Box::pin(command.run(&mut context)).await,
        Command::Connect(command) => Box::pin(command.run(&mut context)).await,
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
            Err(error) => Err(error.into()),
        },
        Command::Run(command) => command.run(&mut context).await,
        Command::RunSchedule(command) => Box::pin(command.run(&mut context)).await,
        Command::Stop(command) => command.run(&mut context).await,
        Command::Start(command) => command.run(&mut context).await,
        Command::TakeOver(command) => Box::pin(command.run(&mut context)).await,
        Command::Delete(command) => command.run(&context).await,
        Command::Plugin(command) => {
            let matches = |words: &[&str], catalog: &Catalog| Ok(parse(words, catalog)?.1);
            Box::pin(command.run(&mut context, matches)).await
        }
        Command::Export(command) => command.run(&mut context).await,
        Command::Join(command) => Box::pin(command.run(&mut context)).await,
        Command::Convert(command) => command.run(&context),
        Command::Backup(command) => Box::pin(command.run(&mut context)).await,
        Command::Restore(command) => Box::pin(command.run(&mut context)).await,
        Command::Clone(command) => Box::pin(command.run(&mut context)).await,
        Command::Reset(command) => Box::pin(command.run(&mut context)).await,
        Command::Schema(command) => command.run(&mut context),
        Command::Completion(command) => command.run(&context, super::command),
        Command::Explain(command) => command.run(&mut context),
        Command::Options(_) => options::Options::run(&context, &Cli::command()),
        Command::Manual(command) => command.run(&context, super::command(&context.engine.catalog)),
        Command::Version(command) => command.run(&context).await,
    };
    if let Some(note) = context.engine.cache_note() {
        ui::plugin_notes::show("plugin cache", &note, &context.printer);
    }
    let flushed = context.printer.flush().map_err(anyhow::Error::from);
    let seen = result.as_ref().map(|_| context.halt_risk.get());
    let halt = Box::pin(doctor::explain_halt(&mut context.engine, seen)).await;
    if let Some(halt) = &halt {
        print_halt(&context.printer, halt, result.is_ok());
    }
    crate::commands::leave_to_exit((
        std::mem::take(&mut context.engine.catalog),
        std::mem::take(&mut context.matches),
    ));
    match result.and_then(|is_ok| flushed.map(|()| is_ok)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) if halt.is_some_and(|halt| halt.replaces_hints) => {
            context.printer.message(&after_halt(&error));
            failure
        }
        Err(error) => fail(&context.printer, &error, failure),
    }
}
