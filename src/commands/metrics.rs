//! `kubectl chain metrics`: prints Prometheus and Grafana manifests for a chain. The user applies these manifests separately from the
//! chain. Applying them therefore restarts no pods, and the chain itself does not need the Prometheus Operator's CRDs.

mod alerts;
mod matchers;
mod panels;
mod policies;
mod scraping;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::plugin_notes;
use chain_cluster::{ClusterError, Connection};
use chain_model::state::{Inventory, labels};
use chain_operate::metrics::metrics;
use chain_operate::operate::OperationScope;
use chain_operate::secrets::Consents;
use chain_render::manifest::yaml;
use chain_render::profile::access::Access;

/// The API group and version of the Prometheus Operator.
const OPERATOR: &str = "monitoring.coreos.com/v1";

/// Print Prometheus and Grafana manifests for a chain
///
/// The manifests contain scrape targets, alerting rules, and a dashboard in a
/// ConfigMap that the Grafana sidecar loads. Applying them does not restart any
/// node, and they also cover nodes that `scale` adds later. Generate them again
/// after you restore the chain, or change its settings or certificates.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Set up monitoring for a chain
  kubectl chain metrics test-chain | kubectl apply -f -

  # Add the label that a kube-prometheus-stack release named `watch` selects
  kubectl chain metrics test-chain --label release=watch | kubectl apply -f -")]
pub struct Metrics {
    /// Name of the chain; required if the namespace has several chains
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// How Prometheus discovers the pods; defaults to operator if the Prometheus Operator is installed
    #[arg(long, value_enum, value_name = "HOW")]
    pub scrape: Option<Scrape>,
    /// Add a label to all objects; may be repeated
    #[arg(long = "label", value_name = "KEY=VALUE")]
    pub labels: Vec<String>,
    /// Open the metrics ports only to this namespace; may be repeated. For
    /// Fabric, the default is the namespaces in which Prometheus runs
    #[arg(long = "from-namespace", value_name = "NAMESPACE")]
    pub from_namespaces: Vec<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

/// How Prometheus discovers pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Scrape {
    /// Use the `PodMonitor` and `PrometheusRule` resources of the Prometheus Operator
    Operator,
    /// Use Services with prometheus.io/scrape annotations
    Annotations,
}

/// Identifies the monitored chain in the generated manifests and queries.
struct Watched<'a> {
    name: &'a str,
    uid: &'a str,
    /// The namespaces of the chain's pods in its primary cluster.
    namespaces: BTreeSet<&'a str>,
    /// The objects of the chain.
    inventory: Inventory,
    /// The labels to set on every generated object.
    labels: BTreeMap<String, String>,
    /// The namespaces that may reach the metrics ports. If the set is empty, all namespaces may.
    scrapers: BTreeSet<String>,
}

impl Watched<'_> {
    /// Returns the skeleton of a manifest, with the common labels.
    fn object(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
        json!({
            "apiVersion": api_version,
            "kind": kind,
            "metadata": {"name": name, "namespace": namespace, "labels": self.labels},
        })
    }

    /// Returns a regular expression that matches the chain's namespaces. Namespace names need no escaping.
    fn namespaces(&self) -> String {
        let all: Vec<&str> = self.namespaces.iter().copied().collect();
        all.join("|")
    }

    /// Replaces `$chain` in a plugin's query with this chain's label matchers.
    fn query(&self, query: &str) -> String {
        let own = format!(
            "chain_dev_chain=\"{}\",namespace=~\"{}\"",
            self.name,
            self.namespaces()
        );
        query.replace("$chain", &own)
    }
}

impl Metrics {
    /// Prints the manifests.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let scrape = match self.scrape {
            Some(scrape) => scrape,
            None => scrape_of(&connection).await?,
        };
        let stored = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        let scope = OperationScope {
            topology: &stored.topology,
            public: &stored.public,
            head: Some(&stored.head),
            granted: &BTreeMap::new(),
            consents: &Consents::new(),
        };
        let telling = metrics(&stored.services, &scope, &stored.runtime);
        let (told, remarks) = Box::pin(telling).await?;
        for (plugin, note) in &remarks {
            plugin_notes::show(plugin, note, &context.printer);
        }
        let pods = stored.head.subjects.values();
        let pods =
            pods.filter(|subject| subject.pod && !subject.retired && subject.cluster.is_empty());
        let mut scrapers = BTreeSet::from_iter(self.from_namespaces.clone());
        if scrapers.is_empty()
            && Access::of(&stored.resolved.stack.plugin.descriptor)?.writable_metrics
        {
            scrapers = policies::prometheus_namespaces(&connection).await?;
            let names = Vec::from_iter(scrapers.clone()).join(", ");
            context.printer.note(format!(
                "the metrics ports also accept changes, so they open only to {names}; if Prometheus runs in another namespace, add --from-namespace"
            ));
        }
        let watched = Watched {
            scrapers,
            name: &stored.head.chain,
            uid: &stored.head.uid,
            namespaces: pods.map(|subject| subject.namespace.as_str()).collect(),
            inventory: stored.revision.inventory.clone(),
            labels: self.labels(&stored.head.chain)?,
        };
        let home = &stored.resolved.namespace;
        let mut objects = scraping::objects(&watched, scrape, &told.endpoints);
        for namespace in watched
            .namespaces
            .iter()
            .filter(|_| !told.endpoints.is_empty())
        {
            match policies::read(stored.clusters.of("")?, &watched, namespace, &told.endpoints).await? {
                Some(policies) => objects.extend(policies),
                None => context.printer.warning(format!(
                    "the manifests open no metrics port in namespace {namespace}; that needs the permission to list networkpolicies, statefulsets and deployments"
                )),
            }
        }
        objects.push(alerts::object(
            &watched,
            scrape,
            home,
            &told.alerts,
            &stored.resolved.spec.schedules,
        ));
        objects.push(panels::object(&watched, home, &told.panels));
        let texts: Result<Vec<String>, _> = objects.iter().map(yaml::value).collect();
        let texts = texts.context("cannot write the manifests as YAML")?;
        context.printer.data(texts.join("---\n").as_bytes())?;
        if told.endpoints.is_empty() {
            let why = "the nodes expose no metrics, so the manifests use only Kubernetes metrics";
            context
                .printer
                .note(format!("chain {}: {why}", watched.name));
        }
        Ok(true)
    }

    fn labels(&self, chain: &str) -> anyhow::Result<BTreeMap<String, String>> {
        let mut all = BTreeMap::from([(labels::CHAIN.to_owned(), chain.to_owned())]);
        for label in &self.labels {
            let (key, value) = label
                .split_once('=')
                .with_context(|| format!("invalid --label {label}: expected KEY=VALUE"))?;
            all.insert(key.to_owned(), value.to_owned());
        }
        Ok(all)
    }
}

/// Chooses how Prometheus discovers the pods. Uses the Prometheus Operator if the cluster has its CRDs. Falls back to scrape annotations.
async fn scrape_of(connection: &Connection) -> Result<Scrape, ClusterError> {
    match connection.kind_of(OPERATOR, "PodMonitor").await {
        Ok(_) => Ok(Scrape::Operator),
        Err(ClusterError::UnknownKind { .. }) => Ok(Scrape::Annotations),
        Err(fault) => Err(fault),
    }
}

/// Returns a sample chain with two organizations.
#[cfg(test)]
fn sample() -> Watched<'static> {
    let objects = [
        ("StatefulSet", "demo-node0"),
        ("StatefulSet", "demo-0"),
        ("StatefulSet", "kafka0"),
        ("Deployment", "demo-kv"),
        ("PersistentVolumeClaim", "demo-0-data"),
        ("PodDisruptionBudget", "demo-validators"),
    ];
    let inventory = objects.map(|(kind, name)| chain_model::state::ObjectId {
        group: String::new(),
        kind: kind.to_owned(),
        namespace: "org1".to_owned(),
        name: name.to_owned(),
        cluster: String::new(),
    });
    Watched {
        inventory: inventory.into(),
        scrapers: BTreeSet::new(),
        name: "demo",
        uid: "0a1b2c3d-0a1b-4a1b-8a1b-0a1b2c3d4e5f",
        namespaces: BTreeSet::from(["org1", "org2"]),
        labels: BTreeMap::from([(labels::CHAIN.to_owned(), "demo".to_owned())]),
    }
}
