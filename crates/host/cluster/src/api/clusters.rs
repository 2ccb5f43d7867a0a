//! Connects to the clusters of a chain. A chain has a primary cluster. The chain file can list additional clusters under `clusters`, each
//! with its kubeconfig context.
//!
//! Most chains have one cluster. An additional cluster is used only if its namespace still has the UID recorded in the chain's state. This
//! keeps the chain's keys from being sent to a context that now points to a different cluster.

use std::collections::BTreeMap;

use crate::connect::{ConnectFlags, Connection};
use crate::error::ClusterError;
use crate::preflight::{NamespaceState, namespace_state};
use chain_model::state::ClusterRecord;

/// A connection to each cluster of a chain.
#[derive(Debug, Clone)]
pub struct Clusters {
    home: Connection,
    others: BTreeMap<String, Connection>,
}

impl Clusters {
    /// Creates a set that contains only the primary cluster.
    pub fn only(home: Connection) -> Self {
        Self {
            home,
            others: BTreeMap::new(),
        }
    }

    /// Creates a connection to the chain's namespace in each additional cluster, with the same flags. Sends no requests. Fails if a
    /// context is missing from the kubeconfig or is unusable.
    pub async fn open(
        flags: &ConnectFlags,
        home: Connection,
        records: &BTreeMap<String, ClusterRecord>,
    ) -> Result<Self, ClusterError> {
        let mut others = BTreeMap::new();
        for (name, record) in records {
            let connection = Connection::open(&flags.for_context(&record.context))
                .await
                .map_err(|error| error.of_cluster(name))?;
            others.insert(name.clone(), connection.in_namespace(&record.namespace));
        }
        Ok(Self { home, others })
    }

    /// Like [`Self::open`] and [`Self::identify`], but omits each cluster for which either call fails.
    pub async fn reachable(
        flags: &ConnectFlags,
        home: Connection,
        records: &BTreeMap<String, ClusterRecord>,
    ) -> Self {
        let attempts = records.iter().map(|(name, record)| async {
            let mut one = BTreeMap::from([(name.clone(), record.clone())]);
            let clusters = Self::open(flags, home.clone(), &one).await.ok()?;
            clusters.identify(&mut one).await.ok()?;
            Some(clusters.others)
        });
        let reached = futures::future::join_all(attempts).await;
        let others = reached.into_iter().flatten().flatten().collect();
        Self { home, others }
    }

    /// Reads the chain's namespace in each additional cluster and stores its UID in `records`. If the user may not read a namespace, skips
    /// the check of that namespace. If a namespace does not exist yet, call this again after creating it.
    ///
    /// Fails if a context now points to a different cluster, or if two entries refer to the same namespace.
    pub async fn identify(
        &self,
        records: &mut BTreeMap<String, ClusterRecord>,
    ) -> Result<(), ClusterError> {
        if self.others.is_empty() {
            return Ok(());
        }
        let mut known = BTreeMap::new();
        if let NamespaceState::Exists { uid, .. } =
            namespace_state(&self.home, &self.home.namespace).await?
        {
            known.insert(uid, "the chain's primary namespace".to_owned());
        }
        for (name, record) in records {
            let Some(connection) = self.others.get(name) else {
                continue;
            };
            let state = namespace_state(connection, &record.namespace)
                .await
                .map_err(|error| error.of_cluster(name))?;
            let NamespaceState::Exists { uid, .. } = state else {
                continue;
            };
            if !record.uid.is_empty() && record.uid != uid {
                return Err(ClusterError::WrongCluster {
                    cluster: name.clone(),
                    context: record.context.clone(),
                    namespace: record.namespace.clone(),
                    found: uid,
                    recorded: record.uid.clone(),
                });
            }
            record.uid.clone_from(&uid);
            let this = format!("cluster {name:?}");
            if let Some(other) = known.insert(uid, this.clone()) {
                return Err(ClusterError::DuplicateCluster { one: this, other });
            }
        }
        Ok(())
    }

    /// Returns the connection to a cluster, given its name in the spec or "" for the primary cluster. Fails if the name is unknown.
    pub fn of(&self, cluster: &str) -> Result<&Connection, ClusterError> {
        if cluster.is_empty() {
            return Ok(&self.home);
        }
        self.others
            .get(cluster)
            .ok_or_else(|| ClusterError::UnknownCluster {
                cluster: cluster.to_owned(),
            })
    }

    /// Returns all connections with their cluster names, starting with the primary cluster.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Connection)> {
        let others = self
            .others
            .iter()
            .map(|(name, connection)| (name.as_str(), connection));
        std::iter::once(("", &self.home)).chain(others)
    }
}

impl ClusterError {
    /// Adds the cluster's name in the spec to the error. For "", the primary cluster, returns the error unchanged.
    #[must_use]
    pub fn of_cluster(self, cluster: &str) -> Self {
        if cluster.is_empty() {
            return self;
        }
        Self::InCluster {
            cluster: cluster.to_owned(),
            source: Box::new(self),
        }
    }
}
