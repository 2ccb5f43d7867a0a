//! `kubectl chain events`: lists the Kubernetes events of a chain's objects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::{Args, ValueEnum};
use futures::future::try_join_all;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::Context;
use crate::cli::format::{Format, Formats};
use crate::ui::{Table, age};
use chain_cluster::events::{ChainEvent, NamespaceEvents};
use chain_cluster::logs::find_nodes;
use chain_cluster::status::ChainStatus;
use chain_cluster::{
    ClusterError, ClusterStore, Clusters, Connection, list_other_namespaces, records,
};
use chain_commands::node_arguments;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::stored::chain_context::connect_clusters;
use chain_engine::stored::home_connection;
use chain_model::state::{Head, Inventory, Store as _};

/// The polling interval of `--watch`.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// List the events of a chain
///
/// Lists the events of the chain's pods, volumes, Services and other objects in
/// all its namespaces, oldest first. By default, Kubernetes deletes events after
/// one hour.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the events of the only chain in the namespace
  kubectl chain events

  # Watch the warnings of two nodes
  kubectl chain events node0 node1 --types Warning -w")]
pub struct Events {
    /// Nodes, or groups of nodes such as organizations, optionally after the chain's name
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// The chain, if the namespace has several
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Only events of these types, separated by commas
    #[arg(long, value_enum, value_name = "TYPE", value_delimiter = ',')]
    pub types: Vec<EventType>,
    /// Keep running, and print new events
    #[arg(short, long)]
    pub watch: bool,
    /// Output format; with --watch, each event is a separate document
    #[arg(short, long, value_name = "FORMAT", value_parser = Formats::DOCUMENT)]
    pub output: Option<Format>,
    /// Do not print headers
    #[arg(long)]
    pub no_headers: bool,
}

/// The values of `--types`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EventType {
    /// Informational events
    #[value(name = "Normal")]
    Normal,
    /// Events that report a problem
    #[value(name = "Warning")]
    Warning,
}

/// The events that are already listed, by kubeconfig context and namespace.
pub(super) type Listed = BTreeMap<(String, String), NamespaceEvents>;

/// The clusters and objects whose events are listed.
struct Watched {
    clusters: Clusters,
    inventory: Inventory,
    /// Node names, keyed by cluster, namespace and workload.
    nodes: BTreeMap<(String, String, String), String>,
    /// The requested nodes. Empty means all nodes.
    wanted: BTreeSet<String>,
}

impl Events {
    /// Prints the events.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let watched = self.find(context).await?;
        let printer = &context.printer;
        let mut seen = BTreeSet::new();
        let mut headers = !self.no_headers;
        loop {
            let mut events = watched.read(&mut Listed::new()).await?;
            events.retain(|(node, event)| {
                let is_wanted = watched.wanted.is_empty()
                    || node
                        .as_ref()
                        .is_some_and(|name| watched.wanted.contains(name));
                is_wanted && self.has_type(event) && seen.insert(event.version.clone())
            });
            if let Some(format) = &self.output {
                let items: Vec<Value> = events.iter().map(document).collect();
                if self.watch {
                    for item in &items {
                        format.print_streamed(item, printer)?;
                    }
                } else {
                    format.print(&json!({"kind": "ChainEventList", "items": items}), printer)?;
                }
            } else if !events.is_empty() {
                let table = table(&events, chain_cluster::clock::now());
                printer.data(table.render(false, headers).as_bytes())?;
                printer.flush()?;
                headers = false;
            } else if !self.watch {
                printer.note("no events");
            }
            if !self.watch {
                return Ok(true);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn has_type(&self, event: &ChainEvent) -> bool {
        let kind = if event.kind == "Warning" {
            EventType::Warning
        } else {
            EventType::Normal
        };
        self.types.is_empty() || self.types.contains(&kind)
    }

    async fn find(&self, context: &Context) -> anyhow::Result<Watched> {
        let connection = Connection::open(&context.engine.connect).await?;
        let found = records(&connection, Some(&connection.namespace)).await?;
        let leading = node_arguments::leading_chain(&self.nodes, &found);
        let name = self.chain.as_deref().or(leading).map(ToOwned::to_owned);
        let home = home_connection::find_in(&connection, found, name.as_deref(), &context.progress)
            .await?;
        let words = node_arguments::without_chain(&self.nodes, &home.head);
        let watched = Watched::new(context, &home.connection, &home.head).await?;
        watched
            .with_nodes(context, &home.connection, &home.head, words)
            .await
    }
}

/// Returns a table of the last `limit` events of a chain. `home` is a connection to the chain's primary namespace.
pub(super) async fn recent(
    context: &Context,
    home: &Connection,
    head: &Head,
    status: &ChainStatus,
    limit: usize,
    listed: &mut Listed,
) -> anyhow::Result<Table> {
    let mut watched = Watched::new(context, home, head).await?;
    let names: BTreeMap<_, _> = status
        .nodes
        .iter()
        .map(|node| ((&node.cluster, &node.workload), &node.name))
        .collect();
    let nodes = watched.inventory.iter().filter_map(|id| {
        let name = names.get(&(&id.cluster, &id.name))?;
        Some((
            (id.cluster.clone(), id.namespace.clone(), id.name.clone()),
            (*name).clone(),
        ))
    });
    watched.nodes = nodes.collect();
    let mut events = watched.read(listed).await?;
    let events = events.split_off(events.len().saturating_sub(limit));
    Ok(table(&events, chain_cluster::clock::now()))
}

impl Watched {
    /// Finds the objects of a chain.
    async fn new(context: &Context, home: &Connection, head: &Head) -> anyhow::Result<Self> {
        let clusters = connect_clusters(&context.engine, home, head).await?;
        let store = ClusterStore::new(home, &head.chain, &head.uid, &home.namespace);
        let mut inventory = Inventory::new();
        if head.revision > 0 {
            inventory = store.read_revision(head.revision).await?.inventory;
        }
        Ok(Self {
            clusters,
            inventory,
            nodes: BTreeMap::new(),
            wanted: BTreeSet::new(),
        })
    }

    /// Finds the nodes. `words` holds the command-line arguments, which select nodes or groups of nodes.
    async fn with_nodes(
        self,
        context: &Context,
        home: &Connection,
        head: &Head,
        words: &[String],
    ) -> anyhow::Result<Self> {
        let mut names = Vec::new();
        for word in words {
            let below = head.pods_below(word);
            if below.is_empty() {
                let name = word.rsplit('/').next().unwrap_or(word);
                names.push(name.to_owned());
            } else {
                names.extend(below.into_iter().map(ToOwned::to_owned));
            }
        }
        let chain = head.chain.clone();
        let heads: Vec<(String, Head)> = vec![(home.namespace.clone(), head.clone())];
        let away = list_other_namespaces(&context.engine.connect, home, &heads, Some(&chain)).await;
        let (client, namespace) = (&home.client, &home.namespace);
        let all = find_nodes(client, namespace, &away, Some(&chain), &[]).await;
        // A chain without pods still has events, which often explain why the pods are missing.
        let all = match all {
            Err(fault) if !names.is_empty() => return Err(fault.into()),
            all => all.unwrap_or_default(),
        };
        let nodes = all.into_iter().map(|pod| {
            let place = (pod.cluster, pod.namespace, pod.workload);
            (place, pod.node)
        });
        let nodes: BTreeMap<_, _> = nodes.collect();
        if let Some(unknown) = names
            .iter()
            .find(|name| !nodes.values().any(|node| node == *name))
        {
            anyhow::bail!(
                diagnostic!("chain `{chain}` has no node `{unknown}`").hint(text!(
                    "to list the nodes, run: {}",
                    suggest!("status", chain)
                ))
            );
        }
        Ok(Self {
            nodes,
            wanted: names.into_iter().collect(),
            ..self
        })
    }

    /// Reads the events from all of the chain's namespaces, oldest first, each with its node.
    async fn read(
        &self,
        listed: &mut Listed,
    ) -> Result<Vec<(Option<String>, ChainEvent)>, ClusterError> {
        let places: BTreeSet<(&str, &str)> = self
            .inventory
            .iter()
            .filter(|id| !id.namespace.is_empty())
            .map(|id| (id.cluster.as_str(), id.namespace.as_str()))
            .collect();
        let known = &*listed;
        let lists = places.into_iter().map(|(cluster, namespace)| async move {
            let connection = self.clusters.of(cluster)?;
            let key = (connection.context_name.clone(), namespace.to_owned());
            let mut events = None;
            if !known.contains_key(&key) {
                events = Some(
                    NamespaceEvents::list(connection, namespace)
                        .await
                        .map_err(|error| error.of_cluster(cluster))?,
                );
            }
            Ok::<_, ClusterError>((cluster, key, events))
        });
        let events = try_join_all(lists)
            .await?
            .into_iter()
            .flat_map(|(cluster, key, events)| {
                let namespace = key.1.clone();
                let all = listed
                    .entry(key)
                    .or_insert_with(|| events.unwrap_or_default());
                all.about(cluster, &namespace, &self.inventory)
            });
        let mut all: Vec<(Option<String>, ChainEvent)> = events
            .map(|event| {
                let node = event.workload.as_ref().and_then(|id| {
                    let place = (id.cluster.clone(), id.namespace.clone(), id.name.clone());
                    self.nodes.get(&place).cloned()
                });
                (node, event)
            })
            .collect();
        all.sort_by_key(|(_, event)| event.last_seen);
        Ok(all)
    }
}

fn document((node, event): &(Option<String>, ChainEvent)) -> Value {
    json!({
        "lastSeen": event.last_seen.map(|time| time.to_string()),
        "count": event.count.max(1),
        "type": event.kind,
        "reason": event.reason,
        "node": node,
        "object": event.object,
        "message": event.message,
    })
}

fn table(events: &[(Option<String>, ChainEvent)], now: Timestamp) -> Table {
    let mut table = Table::new(["last seen", "type", "reason", "node", "object", "message"]);
    for (node, event) in events {
        let seen = event.last_seen.map_or_else(
            || "<unknown>".to_owned(),
            |time| age(Duration::try_from(now.duration_since(time)).unwrap_or_default()),
        );
        let often = match event.count {
            0 | 1 => seen,
            count => format!("{seen} (x{count})"),
        };
        table.row([
            often.as_str(),
            &event.kind,
            &event.reason,
            node.as_deref().unwrap_or("-"),
            &event.object,
            &event.message,
        ]);
    }
    table
}
