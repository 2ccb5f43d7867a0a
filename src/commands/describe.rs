//! `kubectl chain describe`: the configuration, nodes, endpoints and recent events of chains.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use chain_diagnostic::with_causes;
use clap::Args;
use kube::core::Selector;

use super::status::show_notices;
use super::{Context, events, get};
use crate::cli::selector;
use crate::ui::{self, Table, age, sanitize};
use chain_cluster::status::{ChainColumns, ChainStatus};
use chain_cluster::{ClusterStore, Connection};
use chain_engine::run_inputs::now_ms;
use chain_engine::status::Selection;
use chain_engine::stored::stored_spec::metadata_of;
use chain_model::state::{Head, Revision, Store as _};
use chain_render::manifest::yaml;

/// The number of recent events that are shown.
const MAX_EVENTS: usize = 20;

/// The width of the column with the field names.
const NAME_WIDTH: usize = 14;

/// Show the details of a chain
///
/// Prints the metadata, plugins, spec, nodes, endpoints and recent events of each
/// chain. Unlike status, it exits with 0 if a node is not ready.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Describe one chain
  kubectl chain describe test-chain

  # Describe the chains with a label
  kubectl chain describe -l env=prod")]
pub struct Describe {
    /// The chain (default: all chains in the namespace)
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Search all namespaces
    #[arg(short = 'A', long)]
    pub all_namespaces: bool,
    /// Only chains with these labels, e.g. env=prod
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector::parse, conflicts_with = "chain")]
    pub selector: Option<Selector>,
}

impl Describe {
    /// Prints each chain.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let printer = &context.printer;
        let connection = Connection::open(&context.engine.connect).await?;
        let selection = Selection {
            chain: self.chain,
            all_namespaces: self.all_namespaces,
            selector: self.selector,
        };
        let seen = Box::pin(
            context
                .engine
                .status(&connection, &selection, &context.progress),
        )
        .await?;
        let mut listed = events::Listed::new();
        for (index, chain) in seen.chains.iter().enumerate() {
            let mut text = Description(if index == 0 { "" } else { "\n\n" }.to_owned());
            text.field("Name", &chain.name);
            text.field("Namespace", &chain.namespace);
            let stored = seen.head_of(chain);
            if let Some((home, head)) = stored {
                text.stored_state(home, head).await?;
            }
            text.nodes(chain);
            if let Some((home, head)) = stored {
                // A user who may not list events still gets the other sections.
                let recent = Box::pin(events::recent(
                    context,
                    home,
                    head,
                    chain,
                    MAX_EVENTS,
                    &mut listed,
                ))
                .await;
                match recent {
                    Ok(table) => text.table("Events", &table),
                    Err(error) => text.field("Events", &with_causes(error.as_ref()).to_string()),
                }
            }
            printer.data(sanitize::text(&text.0).as_bytes())?;
        }
        show_notices(&seen.chains, context);
        Ok(true)
    }
}

/// Text in the layout of `kubectl describe`.
struct Description(String);

impl Description {
    async fn stored_state(&mut self, home: &Connection, head: &Head) -> anyhow::Result<()> {
        let now_ms = now_ms()?;
        self.field("UID", &head.uid);
        self.field("Stack", &head.stack);
        self.field("Release", &head.release);
        self.field("State", &get::state(head, now_ms));
        let elapsed = Duration::from_millis(now_ms.saturating_sub(head.born_ms));
        self.field("Age", &age(elapsed));
        if head.revision == 0 {
            return Ok(());
        }
        let store = ClusterStore::new(home, &head.chain, &head.uid, &home.namespace);
        let revision = store.read_revision(head.revision).await?;
        self.field("Revision", &head.revision.to_string());
        let metadata = metadata_of(home, head, &revision).await?;
        self.pairs("Labels", &metadata.labels);
        self.pairs("Annotations", &metadata.annotations);
        self.table("Plugins", &plugins(&revision));
        self.section("Spec", &yaml::value(&revision.spec)?);
        Ok(())
    }

    fn nodes(&mut self, chain: &ChainStatus) {
        let chains = std::slice::from_ref(chain);
        let status = ui::status::render(
            chains,
            &ChainColumns::new(),
            false,
            true,
            chain_cluster::clock::now(),
        );
        self.section("Status", &status);
        let mut table = Table::new(["node", "port", "service", "inside", "outside"]);
        for node in &chain.nodes {
            for endpoint in &node.endpoints {
                table.row([
                    node.name.as_str(),
                    &endpoint.port,
                    &endpoint.service,
                    &endpoint.inside,
                    endpoint.outside.as_deref().unwrap_or_default(),
                ]);
            }
        }
        self.table("Endpoints", &table);
    }

    /// Adds a field. Further lines of the value are aligned with the first.
    fn field(&mut self, name: &str, value: &str) {
        let mut label = format!("{name}:");
        for line in if value.is_empty() { "<none>" } else { value }.lines() {
            let _ = writeln!(self.0, "{:NAME_WIDTH$}{line}", std::mem::take(&mut label));
        }
    }

    fn pairs(&mut self, name: &str, pairs: &BTreeMap<String, String>) {
        let lines = pairs.iter().map(|(key, value)| format!("{key}={value}\n"));
        self.field(name, &lines.collect::<String>());
    }

    fn table(&mut self, name: &str, table: &Table) {
        if table.is_empty() {
            self.field(name, "");
        } else {
            self.section(name, &table.render(false, true));
        }
    }

    fn section(&mut self, name: &str, body: &str) {
        let _ = writeln!(self.0, "{name}:");
        for line in body.lines() {
            let _ = writeln!(self.0, "  {line}");
        }
    }
}

fn plugins(revision: &Revision) -> Table {
    let mut table = Table::new(["role", "plugin", "version"]);
    for (role, pin) in &revision.lock {
        let role = if role.is_empty() { "stack" } else { role };
        table.row([role, &pin.plugin, &pin.version]);
    }
    table
}
