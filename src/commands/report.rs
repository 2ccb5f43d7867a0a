//! `kubectl chain report`: collects the state of a chain in one archive for a bug report.

mod archive;
mod namespace;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use chain_diagnostic::{diagnostic, with_causes};
use clap::Args;
use futures::future::join_all;

use self::archive::Archive;
use self::namespace::Namespace;
use super::history::{self, HistoryOutput};
use super::version::{self, VersionOutput};
use super::{Context, doctor, status};
use crate::cli::format::Format;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::{number, output_file};
use crate::ui::{self, Printer};
use chain_cluster::{ClusterStore, Connection, list_other_namespaces};
use chain_commands::backup::target_file::TargetFile;
use chain_engine::stored::{home_connection, stored_spec};
use chain_model::redact::Redactor;
use chain_model::state::{Head, Inventory, Store as _};

/// The number of problems that are printed. The archive lists all problems.
const MAX_WARNINGS: usize = 10;

/// Collect the state of a chain in an archive for a bug report
///
/// Writes a .tar.gz file with versions, spec, status, doctor findings, history,
/// Kubernetes objects, events and logs from all namespaces and clusters of the
/// chain. The file has no Secret data. If you can read the chain's key Secrets,
/// their values are also removed from the logs.
///
/// The command changes nothing in the cluster. It continues if it cannot read
/// something, and lists the missing parts in problems.txt.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Collect a report
  kubectl chain report test-chain -o report.tar.gz")]
pub struct Report {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// The archive to write, or - for standard output
    #[arg(short, long, value_name = "FILE")]
    pub output: PathBuf,
    /// Replace the file if it exists
    #[arg(long)]
    pub force: bool,
    /// Lines to collect from the end of each log, up to 1 MiB
    #[arg(long, value_name = "LINES", default_value = "2000", value_parser = number::count)]
    pub tail: u64,
    /// How long to wait for each part of the report, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = number::duration)]
    pub timeout: Duration,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Report {
    /// Writes the archive. Fails only if nothing of the chain can be read, or if the file cannot be written.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        self.check_output()?;
        let file = TargetFile::open(&self.output, context.output_stream(&self.output, true)?)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let finding = home_connection::find(&connection, self.chain.as_deref(), &context.progress);
        // Without a readable state ConfigMap, the chain's objects are still found by their label.
        let (name, home, head) = match (within(self.timeout, finding).await, &self.chain) {
            (Ok(found), _) => (found.head.chain.clone(), found.connection, Ok(found.head)),
            (Err(error), Some(name)) => (name.clone(), connection, Err(error)),
            (Err(error), None) => return Err(error),
        };
        let mut problems = Vec::new();
        let reading =
            self.read_namespaces(context, &name, &home, head.as_ref().ok(), &mut problems);
        let namespaces = Box::pin(reading).await;
        let head = match head {
            Ok(head) => Some(head),
            Err(error) if namespaces.iter().all(Namespace::is_empty) => return Err(error),
            Err(error) => {
                problems.push(format!("state.yaml: {}", with_causes(error.as_ref())));
                None
            }
        };

        // Collect all secrets before the first file is written, so that they can be redacted.
        let mut secrets = Redactor::default();
        for namespace in &namespaces {
            problems.extend(namespace.add_secrets(head.as_ref(), &mut secrets).await);
        }
        let mut archive = Archive::new(file, &name, secrets, problems);
        let mut inventory = Inventory::new();
        if let Some(head) = &head {
            inventory = Box::pin(self.add_state(&home, head, &mut archive)).await?;
        }
        Box::pin(self.add_command_output(context, &name, &mut archive)).await?;
        for namespace in &namespaces {
            namespace.add_objects(&mut archive)?;
            Box::pin(namespace.add_events(&inventory, &mut archive)).await?;
            Box::pin(namespace.add_logs(self.tail, &mut archive)).await?;
        }
        let (file, problems) = archive.finish()?;
        self.check_output()?;
        file.commit()?;
        self.print_result(&name, &problems, &context.printer)
    }

    fn check_output(&self) -> anyhow::Result<()> {
        if !self.force && !output_file::is_streamed(&self.output) && self.output.exists() {
            bail!(
                diagnostic!("{} already exists", self.output.display())
                    .hint("choose another file, or pass --force to replace it")
            );
        }
        Ok(())
    }

    /// Reads the chain's objects in each of its namespaces that is reachable.
    async fn read_namespaces(
        &self,
        context: &Context,
        name: &str,
        home: &Connection,
        head: Option<&Head>,
        problems: &mut Vec<String>,
    ) -> Vec<Namespace> {
        let mut connections = vec![(String::new(), home.clone())];
        let subjects = head.iter().flat_map(|head| head.subjects.values());
        let clusters: BTreeSet<&String> = subjects.map(|subject| &subject.cluster).collect();
        // Read one cluster at a time, so that a timeout affects only that cluster.
        for (head, cluster) in head.into_iter().cycle().zip(clusters) {
            let mut part = head.clone();
            part.subjects
                .retain(|_, subject| subject.cluster == *cluster);
            let heads = [(home.namespace.clone(), part)];
            let listing = list_other_namespaces(&context.engine.connect, home, &heads, None);
            let Ok(others) = tokio::time::timeout(self.timeout, listing).await else {
                problems.push(format!("cluster {cluster}: timed out"));
                continue;
            };
            for other in others {
                match other.reach {
                    Ok(connection) => connections.push((other.cluster, connection)),
                    Err(error) => {
                        problems.push(format!("cluster {cluster}: {}", with_causes(&error)));
                    }
                }
            }
        }
        let readings = connections.into_iter().map(|(cluster, connection)| {
            Namespace::read(cluster, connection, name, head, self.timeout)
        });
        join_all(readings).await
    }

    /// Adds the stored state and the spec. Returns the objects that the chain should have.
    async fn add_state(
        &self,
        home: &Connection,
        head: &Head,
        archive: &mut Archive,
    ) -> anyhow::Result<Inventory> {
        archive.add_yaml("state.yaml", "", serde_json::to_value(head)?)?;
        let store = ClusterStore::new(home, &head.chain, &head.uid, &home.namespace);
        let reading = within(self.timeout, store.read_revision(head.revision)).await;
        let Some(revision) = archive.check("revision.yaml", reading) else {
            return Ok(Inventory::new());
        };
        archive.add_yaml("revision.yaml", "", serde_json::to_value(&revision)?)?;
        let reading = within(self.timeout, stored_spec::file_of(home, head, &revision)).await;
        if let Some(file) = archive.check("chain.yaml", reading) {
            archive.add_yaml("chain.yaml", "", serde_json::to_value(file)?)?;
        }
        Ok(revision.inventory)
    }

    /// Runs the read-only commands, and adds their output.
    async fn add_command_output(
        &self,
        context: &mut Context,
        name: &str,
        archive: &mut Archive,
    ) -> anyhow::Result<()> {
        let run = async |context: &mut Context| {
            version::print(context, false, Some(VersionOutput::Yaml)).await
        };
        self.capture("version.yaml", context, archive, run).await?;
        let run = async |context: &mut Context| {
            Box::pin(status::print_chain(context, name, Format::Yaml)).await
        };
        self.capture("status.yaml", context, archive, run).await?;
        let run = async |context: &mut Context| {
            history::print_revisions(context, Some(name), Some(HistoryOutput::Yaml), false).await
        };
        self.capture("history.yaml", context, archive, run).await?;
        let run =
            async |context: &mut Context| Box::pin(doctor::print_findings(context, name)).await;
        self.capture("doctor.txt", context, archive, run).await
    }

    /// Adds the stdout of a command as `path`, preceded by its stderr as comments.
    async fn capture(
        &self,
        path: &str,
        context: &mut Context,
        archive: &mut Archive,
        command: impl AsyncFnOnce(&mut Context) -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let (printer, output) = Printer::capture(false);
        let progress = std::mem::replace(&mut context.progress, ui::events::to(&printer));
        let original = std::mem::replace(&mut context.printer, printer);
        let result = within(self.timeout, command(context)).await;
        context.progress = progress;
        std::mem::replace(&mut context.printer, original).flush()?;
        if archive.check(path, result).is_some() {
            let notes: String = output
                .err()
                .lines()
                .map(|line| format!("# {line}\n"))
                .collect();
            archive.add(path, format!("{notes}{}", output.out()).as_bytes())?;
        }
        Ok(())
    }

    fn print_result(
        &self,
        name: &str,
        problems: &[String],
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        for problem in problems.iter().take(MAX_WARNINGS) {
            let summary = problem.lines().next().unwrap_or_default();
            printer.warning(format!("cannot collect {summary}"));
        }
        if problems.len() > MAX_WARNINGS {
            let count = problems.len();
            printer.warning(format!(
                "problems.txt in the archive lists all {count} problems"
            ));
        }
        printer.line(format!(
            "chain/{name} report saved in {}",
            output_file::name(&self.output)
        ))?;
        printer.note("review the archive before you share it: it has names, addresses and logs");
        Ok(true)
    }
}

/// Awaits one part of the report, for at most `timeout`.
async fn within<T, E: Into<anyhow::Error>>(
    timeout: Duration,
    part: impl Future<Output = Result<T, E>>,
) -> anyhow::Result<T> {
    match tokio::time::timeout(timeout, Box::pin(part)).await {
        Ok(result) => result.map_err(Into::into),
        Err(_) => bail!("timed out after {timeout:?}"),
    }
}
