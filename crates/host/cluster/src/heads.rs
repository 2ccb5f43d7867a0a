//! The heads and home references of all chains that the user may list, by one request.

use std::collections::{BTreeMap, BTreeSet};

use super::error::ClusterError;
use super::labels::{HEAD, HOME_REFERENCE, RECORD, label, meta};
use super::object_api::ApiKind;
use super::request::ListQuery;
use super::{Clusters, ConnectFlags, Connection, head_object, home_reference_object};
use chain_model::state::{ClusterNamespace, Head, HomeReference};

/// The heads in a namespace, or in all, each with its namespace, by namespace and name. A damaged one is left out.
///
/// # Errors
/// `ConfigMaps` may not be listed there, or the server does not answer.
pub async fn heads(
    connection: &Connection,
    namespace: Option<&str>,
) -> Result<Vec<(String, Head)>, ClusterError> {
    let labels = format!("{RECORD}={HEAD}");
    Ok(list(connection, namespace, &labels).await?.heads)
}

/// The records of chains in a namespace, or in all.
#[derive(Debug, Default)]
pub struct Records {
    /// The heads of chains whose home is there, each with its namespace, sorted by namespace and name.
    pub heads: Vec<(String, Head)>,
    /// The home references of all other chains with objects there, in the same way.
    pub home_references: Vec<(String, HomeReference)>,
}

impl Records {
    /// Keeps only those of one chain, when it is named.
    pub fn only(&mut self, chain: Option<&str>) {
        self.heads
            .retain(|(_, it)| chain.is_none_or(|name| it.chain == name));
        self.home_references
            .retain(|(_, it)| chain.is_none_or(|name| it.chain == name));
    }
}

/// The heads and home references in a namespace, or in all. Damaged ones are left out.
///
/// # Errors
/// As [`heads`].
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
                .extend(reference.map(|it| (namespace, it)));
        } else {
            let stored = head_object::from_object(object).ok();
            found.heads.extend(stored.map(|it| (namespace, it.head)));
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

/// A namespace in which chains have subjects, and which is not their home.
#[derive(Debug)]
pub struct OtherNamespace {
    /// Cluster by its name in the chain's spec, "" for that of the home.
    pub cluster: String,
    /// The namespace.
    pub namespace: String,
    /// The chains that have subjects there.
    pub chains: BTreeSet<String>,
    /// The connection to it, or why there is none.
    pub reach: Result<Connection, ClusterError>,
}

/// All such namespaces.
pub type OtherNamespaces = Vec<OtherNamespace>;

/// The other namespaces and clusters in which chains have subjects; those of one chain, when it is named. A cluster
/// that cannot be reached is listed with its error.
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
        for subject in head.subjects.values().filter(|it| !it.retired) {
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

/// Connects to another cluster of a chain, and checks that it is the one that the head has recorded.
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
