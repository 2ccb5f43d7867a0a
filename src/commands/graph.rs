//! `kubectl chain graph`: prints a chain's network graph as Mermaid, DOT or SVG.

mod dot;
mod mermaid;
mod svg;

use anyhow::bail;
use chain_diagnostic::{diagnostic, with_causes};
use clap::{Args, ValueEnum};

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use chain_cluster::Connection;
use chain_cluster::status::ChainStatus;
use chain_commands::network_graph::observed_chain::ObservedChain;
use chain_commands::network_graph::{Health, NetworkGraph, Node, Observations};
use chain_engine::status::Selection;
use chain_model::state::Head;

/// Print a diagram of a chain's nodes and connections
///
/// The command queries each node for its connections, block height and leader.
/// With --offline, the diagram shows only the status that Kubernetes reports.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Print a Mermaid diagram to paste into a Markdown file
  kubectl chain graph test-chain

  # Save an SVG image
  kubectl chain graph test-chain -o svg > test-chain.svg

  # Create a PDF with Graphviz
  kubectl chain graph test-chain -o dot | dot -Tpdf > test-chain.pdf")]
pub struct Graph {
    /// Name of the chain; required if the namespace has several chains
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value = "mermaid")]
    pub output: Format,
    /// Do not query the nodes
    #[arg(long)]
    pub offline: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

/// The values of `-o` for `graph`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Mermaid flowchart, for Markdown files
    Mermaid,
    /// Graphviz DOT
    Dot,
    /// SVG image
    Svg,
}

impl Graph {
    /// Prints the graph.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let selection = Selection::named(self.chain.as_deref());
        let reading = context
            .engine
            .status(&connection, &selection, &context.progress);
        let seen = Box::pin(reading).await?;
        let [chain] = seen.chains.as_slice() else {
            let names = seen.chains.iter().map(|chain| chain.name.as_str());
            bail!(
                diagnostic!(
                    "namespace {:?} has several chains: {}",
                    connection.namespace,
                    names.collect::<Vec<_>>().join(", ")
                )
                .hint("pass the name of one chain as an argument")
            );
        };
        let stored = seen.heads.iter().find(|(_, head)| head.chain == chain.name);
        let answering = stored.filter(|_| !self.offline && chain.ready > 0);
        let graph = if let Some((home, head)) = answering {
            Box::pin(asked(context, home, head, chain)).await
        } else {
            let head = stored.map(|(_, head)| head);
            NetworkGraph::new(chain, head, &Observations::default())
        };
        let text = match self.output {
            Format::Mermaid => mermaid::render(&graph),
            Format::Dot => dot::render(&graph),
            Format::Svg => svg::render(&graph),
        };
        context.printer.data(text.as_bytes())?;
        Ok(true)
    }
}

/// Builds the graph with live data from the nodes. If the query fails, the graph still contains the nodes.
async fn asked(
    context: &mut Context,
    home: &Connection,
    head: &Head,
    chain: &ChainStatus,
) -> NetworkGraph {
    let asked = async {
        let mut nodes =
            ObservedChain::open(&mut context.engine, home, head.clone(), &context.progress).await?;
        nodes.ask(nodes.askable(chain), true).await?;
        Ok::<_, anyhow::Error>(nodes.graph(chain))
    };
    match asked.await {
        Ok(graph) => graph,
        Err(fault) => {
            let why = format!(
                "cannot query the nodes of chain {}: {}",
                chain.name,
                with_causes(fault.as_ref())
            );
            context.printer.warning(&why);
            NetworkGraph::new(chain, Some(head), &Observations::default())
        }
    }
}

/// Returns the lines below a node's name: its status if it is not ready, and its block heights.
fn remarks(node: &Node) -> Vec<String> {
    let state = match node.health {
        Health::Ready => None,
        Health::Silent => Some("not responding".to_owned()),
        _ => Some(node.status.clone()),
    };
    let ledgers = node.ledgers.iter().map(|ledger| {
        let leads = if ledger.leads { ", leader" } else { "" };
        format!("{} {}{leads}", ledger.name, ledger.height)
            .trim()
            .to_owned()
    });
    state.into_iter().chain(ledgers).collect()
}

/// Returns a node's fill and text colors, which work on both light and dark backgrounds.
fn colors(health: Health) -> (&'static str, &'static str) {
    match health {
        Health::Ready => ("#0f7a55", "#ffffff"),
        Health::Starting => ("#f0c36d", "#18211d"),
        Health::Silent | Health::Failed => ("#c0362c", "#ffffff"),
        Health::Stopped => ("#d5dbd8", "#18211d"),
    }
}

/// Returns a small chain whose texts need escaping.
#[cfg(test)]
fn sample() -> NetworkGraph {
    use chain_commands::network_graph::{Group, NodeLedger, Place};
    let node = |name: &str, group: usize, health: Health, place: (f64, f64, f64)| Node {
        id: format!("peer/{name}"),
        name: name.to_owned(),
        label: name.split('.').next().unwrap().to_owned(),
        group,
        health,
        status: "Err\"<b>&".to_owned(),
        place: Place {
            x: place.0,
            y: place.1,
            angle: place.2,
        },
        ..Node::default()
    };
    let mut graph = NetworkGraph {
        name: "trade \"x\"".to_owned(),
        stack: "brook v1".to_owned(),
        groups: [("org1", 2), ("org2", 1)]
            .map(|(name, size)| Group {
                name: name.to_owned(),
                size,
            })
            .into(),
        nodes: vec![
            node("p0.org1", 0, Health::Ready, (500.0, 180.0, -90.0)),
            node("p1.org1", 0, Health::Ready, (777.1, 660.0, 30.0)),
            node("p0.org2", 1, Health::Failed, (222.9, 660.0, 150.0)),
        ],
        links: [(0, 1)].into(),
        ..NetworkGraph::default()
    };
    graph.nodes[0].ledgers = vec![NodeLedger {
        name: "a".to_owned(),
        height: 12,
        leads: true,
        ..NodeLedger::default()
    }];
    graph
}
