//! Lists the state and reference `ConfigMap`s of all visible chains in one request.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::ClusterError;
use crate::labels::{HEAD, HOME_REFERENCE, RECORD, label, meta};
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use crate::{Clusters, ConnectFlags, Connection, state::head_object, state::home_reference_object};
use chain_model::state::{ClusterNamespace, Head, HomeReference};

/// Lists the chain states in `namespace`, or in all namespaces, sorted by namespace and name. Skips damaged states.
pub async fn heads(
    connection: &Connection,
    namespace: Option<&str>,
) -> Result<Vec<(String, Head)>, ClusterError> {
    let labels = format!("{RECORD}={HEAD}");
    Ok(list(connection, namespace, &labels).await?.heads)
}

/// The state and reference records of the chains in one namespace or in all namespaces.
#[derive(Debug, Default)]
pub struct Records {
    /// Each chain state with its primary namespace, sorted by namespace and name.
    pub heads: Vec<(String, Head)>,
    /// Each reference `ConfigMap` with the namespace in which it was found, sorted by namespace and name.
    pub home_references: Vec<(String, HomeReference)>,
}

impl Records {
    /// Keeps only the records of `chain`. Does nothing if `chain` is `None`.
    pub fn only(&mut self, chain: Option<&str>) {
        self.heads
            .retain(|(_, head)| chain.is_none_or(|name| head.chain == name));
        self.home_references
            .retain(|(_, reference)| chain.is_none_or(|name| reference.chain == name));
    }
}

/// Lists the chain states and references in `namespace`, or in all namespaces. Skips damaged records.
pub async fn records(
    connection: &Connection,
    namespace: Option<&str>,
) -> Result<Records, ClusterError> {
    let labels = format!("{RECORD} in ({HEAD},{HOME_REFERENCE})");
    list(connection, namespace, &labels).await
}

async fn list(
    connection: &Connection,
    namespace: Option<&str>,
    labels: &str,
) -> Result<Records, ClusterError> {
    let mut found = Records::default();
    let Some(kind) = ApiKind::known("", "ConfigMap") else {
        return Ok(found);
    };
    let query = ListQuery {
        labels,
        ..ListQuery::default()
    };
    let objects = connection
        .list(&kind, namespace.unwrap_or_default(), query)
        .await?;
    for object in &objects {
        let namespace = meta(object, "namespace").to_owned();
        if label(object, RECORD) == HOME_REFERENCE {
            let reference = home_reference_object::from_object(object).ok();
            found
                .home_references
                .extend(reference.map(|reference| (namespace, reference)));
        } else {
            let stored = head_object::from_object(object).ok();
            found
                .heads
                .extend(stored.map(|stored| (namespace, stored.head)));
        }
    }
    found
        .heads
        .sort_by(|a, b| (&a.0, &a.1.chain).cmp(&(&b.0, &b.1.chain)));
    found
        .home_references
        .sort_by(|a, b| (&a.0, &a.1.chain).cmp(&(&b.0, &b.1.chain)));
    Ok(found)
}

/// A namespace that holds nodes or organizations of a chain, but is not that chain's primary namespace.
#[derive(Debug)]
pub struct OtherNamespace {
    /// The cluster's name in the chain's spec, or "" for the primary cluster.
    pub cluster: String,
    /// The namespace's name.
    pub namespace: String,
    /// The chains that have nodes or organizations in this namespace.
    pub chains: BTreeSet<String>,
    /// The connection to this namespace, or the error from connecting.
    pub reach: Result<Connection, ClusterError>,
}

/// A list of non-primary namespaces.
pub type OtherNamespaces = Vec<OtherNamespace>;

/// Lists the namespaces that the given chains use in addition to their primary namespace. If `chain` is set, considers only that chain. If
/// a cluster is unreachable, its entries hold the error.
pub async fn list_other_namespaces(
    flags: &ConnectFlags,
    connection: &Connection,
    heads: &[(String, Head)],
    chain: Option<&str>,
) -> OtherNamespaces {
    let mut same_cluster: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut all = OtherNamespaces::new();
    for (home, head) in heads {
        if chain.is_some_and(|name| head.chain != name) {
            continue;
        }
        let mut other_clusters = BTreeSet::new();
        for subject in head.subjects.values().filter(|record| !record.retired) {
            let location = subject.location();
            if !location.cluster.is_empty() {
                other_clusters.insert(location);
            } else if location.namespace != home {
                let chains = same_cluster.entry(location.namespace).or_default();
                chains.insert(head.chain.clone());
            }
        }
        for location in other_clusters {
            all.push(OtherNamespace {
                cluster: location.cluster.to_owned(),
                namespace: location.namespace.to_owned(),
                chains: BTreeSet::from([head.chain.clone()]),
                reach: reach(flags, connection, head, location).await,
            });
        }
    }
    let same_cluster = same_cluster
        .into_iter()
        .map(|(namespace, chains)| OtherNamespace {
            cluster: String::new(),
            namespace: namespace.to_owned(),
            chains,
            reach: Ok(connection.in_namespace(namespace)),
        });
    same_cluster.chain(all).collect()
}

/// Connects to an additional cluster of a chain, and checks that it is the cluster recorded in the chain's state.
async fn reach(
    flags: &ConnectFlags,
    home: &Connection,
    head: &Head,
    location: ClusterNamespace<'_>,
) -> Result<Connection, ClusterError> {
    let known = head.clusters.get_key_value(location.cluster);
    let mut records = known
        .map(|(name, record)| BTreeMap::from([(name.clone(), record.clone())]))
        .unwrap_or_default();
    let clusters = Clusters::open(flags, home.clone(), &records).await?;
    clusters.identify(&mut records).await?;
    Ok(clusters
        .of(location.cluster)?
        .in_namespace(location.namespace))
}
