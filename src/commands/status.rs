//! `kubectl chain status`: shows the status of chains and their nodes, and why a node is not ready.

mod watch;

use std::collections::BTreeSet;

use anyhow::Context as _;
use chain_diagnostic::Diagnose;
use clap::Args;
use kube::core::Selector;

use super::Context;
use crate::cli::format::{Format, Formats};
use crate::cli::plugin_files::PluginFiles;
use crate::cli::selector;
use crate::ui::plugin_notes::notices;
use crate::ui::{self, Printer};
use chain_cluster::connect::{ConnectFlags, Connection};
use chain_cluster::status::{ChainColumns, ChainStatus};
use chain_engine::Engine;
use chain_engine::finding::Code;
use chain_engine::status::{SeenChains, Selection, Surveys, can_be_probed};
use chain_engine::stored::ChainContext;

use chain_diagnostic::suggestion::{Scope, complete};
use chain_runtime::SharedPlugin;

/// Show the status of chains and their nodes
///
/// Compares the stored state of each chain with the cluster. Exits with 1 if a
/// node is not ready, an object is missing, a change was interrupted, a certificate
/// has expired, or too few nodes run for the chain to commit. With --probe, it also exits with 1
/// if a node does not respond or the network cannot commit transactions.
///
/// The status also shows how many voters may fail, and whether the chain survives
/// the loss of a Kubernetes node or zone. It lists the nodes of other parties, and
/// the changes that wait for those parties.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "Examples:
  # Show all chains in the namespace
  kubectl chain status

  # Show one chain with its addresses
  kubectl chain status test-chain -o wide

  # Watch the chains in all namespaces
  kubectl chain status -A -w")]
pub struct Status {
    /// The chain (default: all chains in the namespace)
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Search all namespaces
    #[arg(short = 'A', long, conflicts_with = "probe")]
    pub all_namespaces: bool,
    /// Only chains with these labels, e.g. env=prod
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector::parse, conflicts_with = "chain")]
    pub selector: Option<Selector>,
    /// Keep running, and print changes
    #[arg(short, long)]
    pub watch: bool,
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_parser = Formats::TABLE)]
    pub output: Option<Format>,
    /// Do not print headers
    #[arg(long)]
    pub no_headers: bool,
    /// Query the nodes for their block heights and volume usage, and check the
    /// health of the network
    #[arg(long)]
    pub probe: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

/// Runs `status`. With `--probe`, adds the columns from the plugins' status hooks.
pub async fn run(command: Status, context: &mut Context) -> anyhow::Result<bool> {
    command.plugins.add_to(&mut context.engine.catalog)?;
    let connection = Connection::open(&context.engine.connect).await?;
    if command.watch {
        return watch::run(&command, context, &connection).await;
    }
    let (chains, extra, surveys) = look(&command, context, &connection).await?;
    command.print_with_surveys(&context.printer, &chains, &extra, &surveys)
}

/// Prints the status of one chain, as `status CHAIN -o FORMAT` does.
pub(super) async fn print_chain(
    context: &mut Context,
    chain: &str,
    format: Format,
) -> anyhow::Result<bool> {
    let command = Status {
        chain: Some(chain.to_owned()),
        output: Some(format),
        ..Status::default()
    };
    run(command, context).await
}

/// Prints the notices that the plugins of these chains have for users, such as caveats about the node software.
pub(super) fn show_notices(chains: &[ChainStatus], context: &Context) {
    let plugins: BTreeSet<&String> = chains.iter().flat_map(|chain| &chain.plugins).collect();
    let known = plugins
        .iter()
        .filter_map(|name| context.engine.catalog.known(name).ok());
    let known: Vec<SharedPlugin> = known.collect();
    notices(
        known.iter().map(|plugin| &plugin.descriptor),
        &context.printer,
    );
}

/// Reads the status of the chains. With `--probe`, also reads the plugins' columns.
async fn look(
    command: &Status,
    context: &mut Context,
    connection: &Connection,
) -> anyhow::Result<(Vec<ChainStatus>, ChainColumns, Surveys)> {
    let selection = command.selection();
    if !command.probe {
        let surveying = context
            .engine
            .survey(connection, &selection, &context.progress);
        let (mut seen, surveys) = Box::pin(surveying).await?;
        for chain in &mut seen.chains {
            let survey = ui::survey::of(&surveys, chain);
            command.show_program(chain, survey.and_then(|survey| survey.program.clone()));
        }
        return Ok((seen.chains, ChainColumns::new(), surveys));
    }
    let reading = context
        .engine
        .status(connection, &selection, &context.progress);
    let SeenChains {
        mut chains, heads, ..
    } = reading.await?;
    let (mut extra, mut surveys) = (ChainColumns::new(), Surveys::new());
    for chain in &mut chains {
        if heads.iter().all(|(_, head)| head.chain != chain.name) {
            let message =
                "the nodes were not probed, because the chain's state cannot be read from here"
                    .to_owned();
            let hint = "run the command with --context and -n for the chain's primary cluster and namespace".to_owned();
            chain
                .faults
                .push(Code::CheckFailed.error(message).hint(hint));
        }
    }
    for (home, head) in heads {
        let chain = chains.iter_mut().find(|chain| chain.name == head.chain);
        let Some(chain) = chain.filter(|_| can_be_probed(&head)) else {
            continue;
        };
        Scope::select_chain(&head.chain, &home.namespace);
        let loading =
            ChainContext::reachable(&mut context.engine, &home, head, chain, &context.progress);
        let stored = Box::pin(loading).await?;
        let (mut probe, survey) = Box::pin(context.engine.probe_and_survey(
            &stored,
            chain,
            &context.progress,
        ))
        .await?;
        chain.fault_tolerance.clone_from(&survey.tolerance);
        command.show_program(chain, survey.program.clone());
        surveys.insert((chain.namespace.clone(), chain.name.clone()), survey);
        // Drop the warnings about other parties, because the status already lists what the chain is waiting for.
        probe
            .warnings
            .retain(|warning| warning.code != Code::WaitingForParty);
        // Add the connection flags to these hints now, because they are printed only after all chains are probed, or as JSON.
        for mut fault in probe.node_faults.into_iter().chain(probe.network_faults) {
            for hint in &mut fault.hints {
                hint.edit_values(|prose| complete(prose).into_owned());
            }
            chain.faults.push(fault);
        }
        for warning in probe.warnings {
            context.printer.warning(warning.diagnose());
        }
        if chain.nodes.iter().any(|node| node.pod.is_some()) {
            extra.insert(chain.name.clone(), probe.columns);
        }
    }
    Ok((chains, extra, surveys))
}

impl Status {
    /// Shows the name of the node software instead of the stack and release. JSON and YAML output keep the stack and release.
    fn show_program(&self, chain: &mut ChainStatus, program: Option<String>) {
        if program.is_some() && !self.output.as_ref().is_some_and(Format::is_document) {
            (chain.stack, chain.release) = (program, None);
        }
    }

    fn selection(&self) -> Selection {
        Selection {
            chain: self.chain.clone(),
            all_namespaces: self.all_namespaces,
            selector: self.selector.clone(),
        }
    }

    /// Prints the status without querying any node. Returns `true` if all chains are healthy.
    pub async fn run(
        self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let selection = self.selection();
        let engine = Engine::new(flags.clone(), chain_runtime::Catalog::default());
        let seen = engine
            .status(connection, &selection, &ui::events::to(printer))
            .await?;
        self.print(printer, &seen.chains, &ChainColumns::new())
    }

    /// Prints `chains` with the plugins' `extra` columns. Returns `true` if all chains are healthy.
    pub fn print(
        &self,
        printer: &Printer,
        chains: &[ChainStatus],
        extra: &ChainColumns,
    ) -> anyhow::Result<bool> {
        self.print_with_surveys(printer, chains, extra, &Surveys::new())
    }

    fn print_with_surveys(
        &self,
        printer: &Printer,
        chains: &[ChainStatus],
        extra: &ChainColumns,
        surveys: &Surveys,
    ) -> anyhow::Result<bool> {
        match &self.output {
            Some(Format::Yaml) => {
                let text = serde_saphyr::to_string(&self.document(chains, extra, surveys))
                    .context("cannot write the status as YAML")?;
                printer.data(text.as_bytes())?;
            }
            Some(format) if format.is_document() => {
                format.print(&self.document(chains, extra, surveys), printer)?;
            }
            wide => {
                let (headers, now) = (!self.no_headers, chain_cluster::clock::now());
                let text = ui::status::render_with_surveys(
                    chains,
                    extra,
                    (surveys, self.probe),
                    wide.is_some(),
                    headers,
                    now,
                );
                printer.data(text.as_bytes())?;
            }
        }
        printer.flush()?;
        Ok(chains.iter().all(ChainStatus::is_ready))
    }

    /// Builds the JSON document: a single object for a named chain, or else a list, as in kubectl. Each node has the plugins' columns
    /// under `columns`.
    fn document(
        &self,
        chains: &[ChainStatus],
        extra: &ChainColumns,
        surveys: &Surveys,
    ) -> serde_json::Value {
        let mut documents: Vec<serde_json::Value> = chains
            .iter()
            .map(|chain| {
                let mut value = serde_json::json!(chain);
                if let Some(fields) = value.as_object_mut() {
                    fields.extend(ui::survey::fields(
                        ui::survey::of(surveys, chain),
                        self.probe,
                    ));
                }
                let nodes = value
                    .get_mut("nodes")
                    .and_then(serde_json::Value::as_array_mut);
                for node in nodes.into_iter().flatten() {
                    let name = node
                        .get("name")
                        .and_then(serde_json::Value::as_str)
                        .unwrap_or_default();
                    let columns: serde_json::Map<String, serde_json::Value> = extra
                        .get(&chain.name)
                        .into_iter()
                        .flatten()
                        .filter_map(|(header, values)| {
                            Some((header.clone(), values.get(name)?.clone().into()))
                        })
                        .collect();
                    if let (Some(node), false) = (node.as_object_mut(), columns.is_empty()) {
                        node.insert("columns".to_owned(), columns.into());
                    }
                }
                value
            })
            .collect();
        match (&self.chain, documents.pop()) {
            (Some(_), Some(chain)) if documents.is_empty() => chain,
            (_, last) => {
                documents.extend(last);
                serde_json::json!({"kind": "ChainStatusList", "items": documents})
            }
        }
    }
}
