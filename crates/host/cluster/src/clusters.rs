//! The clusters of one chain: that of its home, and those that its file lists under `clusters`, each by a context of
//! the kubeconfig.
//!
//! Most chains have one cluster. Another one is used only if its namespace still has the UID in the head: a context
//! that was changed to lead to another cluster must not get the chain's keys.

use std::collections::BTreeMap;

use super::connect::{ConnectFlags, Connection};
use super::error::ClusterError;
use super::preflight::{NamespaceState, namespace_state};
use chain_model::state::ClusterRecord;

/// A connection to each cluster of a chain.
#[derive(Debug, Clone)]
pub struct Clusters {
    home: Connection,
    others: BTreeMap<String, Connection>,
}

impl Clusters {
    /// The cluster of the home alone.
    pub fn only(home: Connection) -> Self {
        Self {
            home,
            others: BTreeMap::new(),
        }
    }

    /// Connects to the others with the same flags, each in the chain's namespace there. Sends nothing yet.
    ///
    /// # Errors
    /// A context that is not in the kubeconfig, or that cannot be used.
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

    /// Like [`Self::open`] and [`Self::identify`], but omits each cluster for which they fail.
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

    /// Reads the namespace of each of the others and writes its UID into the records. A namespace that may not be read
    /// is accepted as it is. For one that does not exist yet, call this again once it has been created.
    ///
    /// # Errors
    /// A context leads to another cluster than before, two names mean the same namespace, or a server does not answer.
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

    /// A cluster by its name in the spec, "" for home.
    ///
    /// # Errors
    /// [`ClusterError::UnknownCluster`].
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

    /// All of them with their names, the home first.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Connection)> {
        let others = self.others.iter().map(|(name, it)| (name.as_str(), it));
        std::iter::once(("", &self.home)).chain(others)
    }
}

impl ClusterError {
    /// Adds the cluster's name in the spec to the error. With "", the home, the error stays as it is.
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
