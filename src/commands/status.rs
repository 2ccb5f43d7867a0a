//! `kubectl chain status`: how chains and their nodes are, and why a node is not ready.

mod everywhere;
mod network;
pub(super) mod probe;
mod watch;

use std::collections::BTreeSet;

use anyhow::Context as _;
use clap::Args;
use futures::future::join;
use jiff::Timestamp;
use kube::core::Selector;

use self::probe::probe;
use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::format::{Format, Formats};
use super::shared::notes::notices;
use super::shared::run_inputs::now_ms;
use super::shared::{home_connection, selector};
use crate::ui::{self, Level, Message, Printer};
use chain_cluster::connect::{ConnectFlags, Connection};
use chain_cluster::error::one_line;
use chain_cluster::status::{ChainColumns, ChainStatus, Fault, NamespaceObjects, StatusReader};
use chain_cluster::{ClusterError, home_of, list_other_namespaces, records};
use chain_model::state::{Head, HomeReference, Phase};
use chain_process::suggestion::{Scope, complete, suggest};
use chain_render::holder::expire;
use chain_runtime::SharedPlugin;

/// Show the status of chains and their nodes
///
/// Compares the stored state of each chain with the cluster. Exits with 1 if a
/// node is not ready, an object is missing, or a change was interrupted. With
/// --probe, it also exits with 1 if a node does not respond or the network cannot
/// commit transactions.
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
    /// Query the nodes for their block heights, and check the health of the network
    #[arg(long)]
    pub probe: bool,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<std::path::PathBuf>,
}

/// Runs `status`, with the columns of the plugins' status hooks when it is to probe.
pub async fn run(command: Status, context: &mut Context) -> anyhow::Result<bool> {
    for path in &command.plugins {
        context.engine.catalog.add_file(path)?;
    }
    let connection = Connection::open(&context.engine.connect).await?;
    if command.watch {
        return watch::run(&command, context, &connection).await;
    }
    let (chains, extra) = look(&command, context, &connection).await?;
    command.print(&context.printer, &chains, &extra)
}

/// Shows what the plugins of these chains have to say to whoever looks at one.
pub(super) fn show_notices(chains: &[ChainStatus], context: &Context) {
    let plugins: BTreeSet<&String> = chains.iter().flat_map(|it| &it.plugins).collect();
    let known = plugins
        .iter()
        .filter_map(|name| context.engine.catalog.known(name).ok());
    let known: Vec<SharedPlugin> = known.collect();
    notices(known.iter().map(|it| &it.descriptor), &context.printer);
}

/// Reads the status of the chains, with the columns of plugins when they are asked for.
pub(super) async fn look(
    command: &Status,
    context: &mut Context,
    connection: &Connection,
) -> anyhow::Result<(Vec<ChainStatus>, ChainColumns)> {
    let reading = command.read_chains(&context.engine.connect, connection, &context.printer);
    let SeenChains {
        mut chains, heads, ..
    } = reading.await?;
    let mut extra = ChainColumns::new();
    if command.probe {
        for (home, head) in heads {
            let chain = chains.iter_mut().find(|it| it.name == head.chain);
            let Some(chain) = chain.filter(|_| can_be_probed(&head)) else {
                continue;
            };
            Scope::select_chain(&head.chain, &home.namespace);
            let stored = ChainContext::of(context, &home, head).await?;
            let probe = probe(&stored, chain, &context.printer).await?;
            // These hints are printed after all chains are probed, or as JSON, so they get their flags now.
            for mut fault in probe.node_faults.into_iter().chain(probe.network_faults) {
                fault.hint = fault.hint.map(|hint| complete(&hint).into_owned());
                chain.faults.push(fault);
            }
            for Fault { message, hint } in probe.warnings {
                let warning = Message::new(Level::Warning, message).hint(hint);
                context.printer.message(&warning);
            }
            if chain.nodes.iter().any(|node| node.pod.is_some()) {
                extra.insert(chain.name.clone(), probe.columns);
            }
        }
    }
    Ok((chains, extra))
}

/// Whether a chain was created completely and is not deleted.
pub(super) fn can_be_probed(head: &Head) -> bool {
    head.revision > 0 && head.phase != Phase::Tombstone
}

/// The chains that were read.
pub(super) struct SeenChains {
    /// By name.
    pub(super) chains: Vec<ChainStatus>,
    /// The heads that were read, each with a connection to its home.
    pub(super) heads: Vec<(Connection, Head)>,
    /// The names of deleted chains that were left out.
    pub(super) deleted: Vec<String>,
}

impl SeenChains {
    /// The stored state of a chain, with the connection to its primary namespace.
    pub(super) fn head_of(&self, chain: &ChainStatus) -> Option<&(Connection, Head)> {
        let mut heads = self.heads.iter();
        heads.find(|(home, head)| head.chain == chain.name && home.namespace == chain.namespace)
    }

    /// Removes the chains whose labels do not match or are unknown.
    async fn retain_matching(&mut self, selector: &Selector) -> anyhow::Result<()> {
        for (home, head) in std::mem::take(&mut self.heads) {
            if selector::matches(selector, &home, &head).await? {
                self.heads.push((home, head));
            }
        }
        let mut chains = std::mem::take(&mut self.chains);
        chains.retain(|chain| self.head_of(chain).is_some());
        self.chains = chains;
        Ok(())
    }
}

/// The status of all of a chain of which the connection's namespace has only a part, read from its home. None, with a
/// note why, if the home cannot be read: then only the part is shown.
async fn read_from_home(
    flags: &ConnectFlags,
    connection: &Connection,
    home_reference: &HomeReference,
    printer: &Printer,
) -> anyhow::Result<Option<(Connection, Head, Vec<ChainStatus>)>> {
    let seen = async {
        let (home, mut head) = home_of(connection, home_reference).await?;
        expire(&mut head);
        let shown = read_status(
            flags,
            &home,
            std::slice::from_ref(&head),
            Some(&head.chain),
            None,
        );
        let shown = shown.await?;
        Ok::<_, ClusterError>((home, head, shown))
    };
    match seen.await {
        Ok(seen) => {
            home_connection::note_home(home_reference, printer);
            Ok(Some(seen))
        }
        Err(fault) if fault.is_home_unavailable() || fault.is_forbidden() => {
            home_connection::note_partial_view(connection, &one_line(&fault), printer);
            Ok(None)
        }
        Err(fault) => Err(fault.into()),
    }
}

/// The status of the chains with a head or with workloads in the connection's namespace. `here` are the objects there,
/// if they were read already.
async fn read_status(
    flags: &ConnectFlags,
    connection: &Connection,
    heads: &[Head],
    chain: Option<&str>,
    here: Option<NamespaceObjects>,
) -> Result<Vec<ChainStatus>, ClusterError> {
    let at_home = |it: &Head| (connection.namespace.clone(), it.clone());
    let known: Vec<(String, Head)> = heads.iter().map(at_home).collect();
    let other_namespaces = list_other_namespaces(flags, connection, &known, chain).await;
    let view = StatusReader {
        connection,
        chain,
        heads,
        other_namespaces: &other_namespaces,
        now_ms: now_ms().unwrap_or_default(),
    };
    view.read(here).await
}

impl Status {
    /// Prints the status, without asking any node. True when everything is as it should be.
    pub async fn run(
        self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let seen = self.read_chains(flags, connection, printer).await?;
        self.print(printer, &seen.chains, &ChainColumns::new())
    }

    /// Reads the selected chains. Fails if there are none.
    pub(super) async fn read_chains(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<SeenChains> {
        let seen = Box::pin(self.read_matching(flags, connection, printer)).await?;
        if seen.chains.is_empty() {
            return Err(self.no_chain(connection, &seen.deleted));
        }
        Ok(seen)
    }

    /// Reads the chains that the name, the label selector and `-A` select.
    pub(super) async fn read_matching(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<SeenChains> {
        let mut seen = if self.all_namespaces {
            self.read_everywhere(flags, connection, printer).await?
        } else {
            self.read_namespace(flags, connection, printer).await?
        };
        if let Some(selector) = &self.selector {
            seen.retain_matching(selector).await?;
        }
        seen.deleted = self.leave_deleted_out(&mut seen.chains);
        note_not_listed(&seen.chains, printer);
        Ok(seen)
    }

    /// Reads the heads and the objects of the chains, both at once.
    async fn read_namespace(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<SeenChains> {
        let (name, namespace) = (self.chain.as_deref(), connection.namespace.as_str());
        let here = NamespaceObjects::look(connection, "", namespace, name);
        let (found, here) = join(records(connection, Some(namespace)), here).await;
        let (mut found, here) = (found?, here?);
        found.only(name);
        let (mut chains, mut heads) = (Vec::new(), Vec::new());
        let mut seen = BTreeSet::new();
        for (_, home_reference) in &found.home_references {
            let there = read_from_home(flags, connection, home_reference, printer).await?;
            if let Some((home, head, shown)) = there {
                seen.insert(head.chain.clone());
                heads.push((home, head));
                chains.extend(shown);
            }
        }
        let mut own: Vec<Head> = found.heads.into_iter().map(|(_, head)| head).collect();
        own.iter_mut().for_each(expire);
        if name.is_none_or(|name| !seen.contains(name)) {
            let mut here = read_status(flags, connection, &own, name, Some(here)).await?;
            here.retain(|it| !seen.contains(&it.name));
            chains.extend(here);
        }
        heads.extend(own.into_iter().map(|head| (connection.clone(), head)));
        chains.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(SeenChains {
            chains,
            heads,
            deleted: Vec::new(),
        })
    }

    /// Takes out chains that were deleted and of which nothing runs, unless one was named. Returns their names.
    fn leave_deleted_out(&self, chains: &mut Vec<ChainStatus>) -> Vec<String> {
        let is_deleted = |it: &ChainStatus| {
            let phase = it.phase.as_deref();
            self.chain.is_none() && phase == Some("tombstone") && it.nodes.is_empty()
        };
        let deleted = chains.iter().filter(|it| is_deleted(it));
        let deleted = deleted.map(|it| it.name.clone()).collect();
        chains.retain(|it| !is_deleted(it));
        deleted
    }

    /// The error when there is no chain to show.
    pub(super) fn no_chain(&self, connection: &Connection, deleted: &[String]) -> anyhow::Error {
        let namespace = &connection.namespace;
        let names = deleted.join(", ");
        match (&self.chain, deleted) {
            (_, []) if self.selector.is_some() => {
                anyhow::anyhow!("no chain matches the label selector")
            }
            (_, []) if self.all_namespaces => anyhow::anyhow!("no chain in any namespace"),
            _ if self.all_namespaces => {
                anyhow::anyhow!("no chain in any namespace (deleted: {names})")
            }
            (Some(chain), _) => anyhow::anyhow!(
                "no chain {chain:?} in namespace {namespace:?}\nhint: to list the chains in all namespaces, run: {}",
                suggest!("get", "-A")
            ),
            (None, []) => anyhow::anyhow!(
                "no chain in namespace {namespace:?}\nhint: pass -n NAMESPACE, or create a chain with: {}",
                suggest!("create")
            ),
            (None, [one, ..]) => anyhow::anyhow!(
                "no chain in namespace {namespace:?} (deleted, with keys and volumes kept: {names})\nhint: to recreate it, run: {}",
                suggest!("create", one).in_namespace(namespace)
            ),
        }
    }

    /// Prints what was read, with columns that plugins added. True when everything is as it should be.
    pub fn print(
        &self,
        printer: &Printer,
        chains: &[ChainStatus],
        extra: &ChainColumns,
    ) -> anyhow::Result<bool> {
        match &self.output {
            Some(Format::Yaml) => {
                let text = serde_saphyr::to_string(&self.document(chains, extra))
                    .context("cannot write the status as YAML")?;
                printer.data(text.as_bytes())?;
            }
            Some(format) if format.is_document() => {
                format.print(&self.document(chains, extra), printer)?;
            }
            wide => {
                let (headers, now) = (!self.no_headers, Timestamp::now());
                let text = ui::status::render(chains, extra, wide.is_some(), headers, now);
                printer.data(text.as_bytes())?;
            }
        }
        printer.flush()?;
        Ok(chains.iter().all(ChainStatus::is_ready))
    }

    /// One chain by its name is an object, as in kubectl; without a name there is a list. Plugins' columns stand in
    /// each node under `columns`.
    fn document(&self, chains: &[ChainStatus], extra: &ChainColumns) -> serde_json::Value {
        let mut documents: Vec<serde_json::Value> = chains
            .iter()
            .map(|chain| {
                let mut value = serde_json::json!(chain);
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

/// Prints which kinds of objects are missing from the status because the user may not list them.
fn note_not_listed(chains: &[ChainStatus], printer: &Printer) {
    let kinds: BTreeSet<&str> = chains
        .iter()
        .flat_map(|it| it.not_listed.iter().map(String::as_str))
        .collect();
    if !kinds.is_empty() {
        let kinds: Vec<&str> = kinds.into_iter().collect();
        printer.note(&format!(
            "skipped resources that you have no permission to list: {}",
            kinds.join(", ")
        ));
    }
}
