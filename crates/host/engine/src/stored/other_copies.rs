//! Finds out whether a chain runs in another place. After a restore, two copies have the same keys. If both run, their nodes
//! sign conflicting blocks.

use std::collections::BTreeSet;
use std::time::Duration;

use super::StoredError;
use crate::Progress;
use crate::event::stored::StoredEvent;
use crate::origin::Origin;
use anyhow::Result;
use chain_cluster::live::is_of_chain;
use chain_cluster::lost_record::objects_in;
use chain_cluster::preflight::{NamespaceState, cluster_uid, namespace_state};
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterError, ClusterStore, ConnectFlags, Connection, heads};
use chain_diagnostic::{Suggestion, suggest};
use chain_model::state::{Head, Phase, Store as _, StoreError};

/// The timeout for another cluster to respond. That cluster may no longer exist, which is a common reason for a restore.
const TIMEOUT: Duration = Duration::from_secs(15);

/// A copy of a chain in another namespace or cluster.
pub struct OtherCopy {
    /// The connection to the copy's primary namespace.
    pub connection: Connection,
    /// The copy's state record.
    pub head: Head,
    /// The copy's kubeconfig context, or "" for the current context.
    pub context: String,
}

impl OtherCopy {
    /// Returns whether any of the copy's nodes may be running.
    pub fn is_running(&self) -> bool {
        !is_down(self.head.phase)
    }

    /// Adds this copy's context and namespace to a suggested command, so that the command acts on this copy.
    pub fn target(&self, command: Suggestion) -> Suggestion {
        command
            .in_context(&self.context)
            .in_namespace(&self.connection.namespace)
    }
}

/// The result of looking for a chain in one place.
pub enum Lookup {
    /// The chain does not exist in that place.
    Missing,
    /// The chain exists in that place.
    Found(Box<OtherCopy>),
    /// The chain has lost its state in that place, but this workload still runs there.
    Orphaned(Box<StoredError>),
    /// The place cannot be checked, for this reason.
    Unknown(String),
}

/// Whether a chain in this phase has no pods.
pub fn is_down(phase: Phase) -> bool {
    matches!(phase, Phase::Stopped | Phase::Tombstone)
}

/// Describes the connection's namespace so that a later command can find it again.
pub async fn place_of(home: &Connection) -> Result<Origin, ClusterError> {
    let namespace_uid = match namespace_state(home, &home.namespace).await? {
        NamespaceState::Exists { uid, .. } => uid,
        _ => String::new(),
    };
    Ok(Origin {
        context: home.context_name.clone(),
        server: home.server.clone(),
        namespace: home.namespace.clone(),
        namespace_uid,
        cluster_uid: cluster_uid(home).await?,
    })
}

/// Looks for copies of one chain.
pub struct CopySearch<'a> {
    /// The connection flags that the user gave.
    pub flags: &'a ConnectFlags,
    /// The connection to the namespace in which the chain is about to start. The search looks for copies everywhere else.
    pub here: &'a Connection,
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID.
    pub uid: &'a str,
    /// The chain's secondary namespaces in its primary cluster.
    pub namespaces: BTreeSet<String>,
}

impl<'a> CopySearch<'a> {
    /// Prepares the search for the chain with this state record.
    pub fn new(flags: &'a ConnectFlags, here: &'a Connection, head: &'a Head) -> Self {
        let home = head.subjects.get("chain").map(|record| &record.namespace);
        let records = head.subjects.values();
        let others =
            records.filter(|record| record.cluster.is_empty() && Some(&record.namespace) != home);
        Self {
            flags,
            here,
            chain: &head.chain,
            uid: &head.uid,
            namespaces: others.map(|record| record.namespace.clone()).collect(),
        }
    }

    /// Returns the copies in other namespaces of this cluster. The result is empty if the user may not list chains in all namespaces.
    pub async fn in_cluster(&self) -> Result<Vec<OtherCopy>, ClusterError> {
        let found = match heads(self.here, None).await {
            Err(error) if error.is_forbidden() => Vec::new(),
            found => found?,
        };
        let others = found
            .into_iter()
            .filter(|(namespace, head)| head.uid == self.uid && *namespace != self.here.namespace);
        let copies = others.map(|(namespace, head)| OtherCopy {
            connection: self.here.in_namespace(&namespace),
            head,
            context: self.flags.context.clone().unwrap_or_default(),
        });
        Ok(copies.collect())
    }

    /// Looks for a copy of the chain in the given cluster and namespace.
    pub async fn at(&self, place: &Origin) -> Lookup {
        match tokio::time::timeout(TIMEOUT, self.connect_and_read(place)).await {
            Ok(Ok(lookup)) => lookup,
            Ok(Err(error)) => Lookup::Unknown(error.to_string()),
            Err(_) => Lookup::Unknown("its cluster does not respond".to_owned()),
        }
    }

    async fn connect_and_read(&self, place: &Origin) -> Result<Lookup, ClusterError> {
        if is_cluster_of(self.here, place).await? {
            if place.namespace == self.here.namespace {
                return Ok(Lookup::Missing);
            }
            let there = self.here.in_namespace(&place.namespace);
            return self.read(there, self.flags, &BTreeSet::new()).await;
        }
        if place.context.is_empty() {
            return Ok(Lookup::Unknown(
                "no kubeconfig context was recorded for it".to_owned(),
            ));
        }
        let flags = self.flags.for_context(&place.context);
        let there = Connection::open(&flags).await?;
        let there = there.in_namespace(&place.namespace);
        let is_same_namespace = matches!(
            namespace_state(&there, &place.namespace).await?,
            NamespaceState::Exists { uid, .. } if !uid.is_empty() && uid == place.namespace_uid
        );
        if !is_same_namespace && !is_cluster_of(&there, place).await? {
            let reason = format!("context {:?} points to another cluster", place.context);
            return Ok(Lookup::Unknown(reason));
        }
        self.read(there, &flags, &self.namespaces).await
    }

    /// Reads the chain's state. If it is missing, looks for running workloads in its namespace, and in the namespaces `others`.
    async fn read(
        &self,
        there: Connection,
        flags: &ConnectFlags,
        others: &BTreeSet<String>,
    ) -> Result<Lookup, ClusterError> {
        let store = ClusterStore::new(&there, self.chain, self.uid, &there.namespace);
        match store.load_head().await {
            Ok(Some(stored)) if stored.head.uid == self.uid => {
                Ok(Lookup::Found(Box::new(OtherCopy {
                    context: flags.context.clone().unwrap_or_default(),
                    connection: there,
                    head: stored.head,
                })))
            }
            Ok(_) | Err(StoreError::HomeElsewhere { .. }) => {
                let namespaces = others.iter().chain([&there.namespace]);
                let mut objects = objects_in(&there, "", self.chain, namespaces)
                    .await?
                    .into_iter();
                let running = objects.find(|(id, object)| {
                    id.group == "apps"
                        && is_of_chain(object, self.uid)
                        && readiness(object).wanted > 0
                });
                let restore = suggest!("restore", "FILE", "-i", "KEY_FILE")
                    .in_context(flags.context.as_deref().unwrap_or_default());
                Ok(running.map_or(Lookup::Missing, |(workload, _)| {
                    Lookup::Orphaned(Box::new(StoredError::CopyWithoutState {
                        chain: self.chain.to_owned(),
                        workload,
                        restore: Box::new(restore.in_namespace(&there.namespace)),
                    }))
                }))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Updates the chain's list of the places where its backups were restored. Removes each place in which the restored copy can no longer
    /// be found.
    pub async fn forget_missing(
        &self,
        head: &Head,
        store: &ClusterStore,
    ) -> Result<(), StoreError> {
        let mut recorded = head.other_copies::<Origin>();
        for place in std::mem::take(&mut recorded.restored_to) {
            if matches!(
                self.at(&place).await,
                Lookup::Found(_) | Lookup::Orphaned(_)
            ) {
                recorded.restored_to.insert(place);
            }
        }
        crate::transaction::edit_head(store, |head| head.set_other_copies(&recorded)).await
    }

    /// Checks that a stopped or deleted chain can start safely, because no other copy of it is running. Searches this cluster for copies.
    /// Also checks the copies that are listed in the chain's state (`head`). These may be in other clusters, or in namespaces that the user
    /// cannot list.
    ///
    /// Fails if another copy is running. Also fails if a backup of this chain was restored elsewhere and that copy cannot be checked.
    pub(crate) async fn check_start(&self, head: &Head, progress: &Progress) -> Result<()> {
        let chain = self.chain;
        let mut copies = self.in_cluster().await?;
        let recorded = head.other_copies::<Origin>();
        let replacements = recorded.restored_to.iter().map(|place| (place, true));
        let originals = recorded.restored_from.iter().map(|place| (place, false));
        for (place, is_replacement) in replacements.chain(originals) {
            match self.at(place).await {
                Lookup::Found(copy) => copies.push(*copy),
                Lookup::Missing => {}
                Lookup::Orphaned(error) => return Err((*error).into()),
                Lookup::Unknown(reason) if is_replacement => {
                    let (chain, home) = (chain.to_owned(), self.here.namespace.clone());
                    let place = Box::new(place.clone());
                    return Err(StoredError::ReplacementUnchecked {
                        chain,
                        home,
                        place,
                        reason,
                    }
                    .into());
                }
                // The original chain, from which this chain was restored, cannot be checked. Only warn, because users often shut down the
                // old cluster after moving a chain.
                Lookup::Unknown(ref reason) => progress.emit(StoredEvent::OriginalUnchecked {
                    chain,
                    place,
                    reason,
                }),
            }
        }
        if let Some(copy) = copies.into_iter().find(OtherCopy::is_running) {
            return Err(StoredError::CopyRunning {
                chain: chain.to_owned(),
                status: Box::new(copy.target(suggest!("status", chain))),
                namespace: copy.connection.namespace,
                server: copy.connection.server,
            }
            .into());
        }
        Ok(())
    }
}

async fn is_cluster_of(connection: &Connection, place: &Origin) -> Result<bool, ClusterError> {
    // If the location was recorded from inside a pod, identify the cluster by the namespace's UID. A pod cannot read the cluster's UID, and
    // it sees the same API server URL in many clusters.
    if place.context.is_empty() && place.cluster_uid.is_empty() && !place.namespace_uid.is_empty() {
        let state = namespace_state(connection, &place.namespace).await?;
        return Ok(
            matches!(state, NamespaceState::Exists { uid, .. } if uid == place.namespace_uid),
        );
    }
    let uid = cluster_uid(connection).await?;
    // Many clusters share a URL such as `https://127.0.0.1:6443`. Without the UID of the cluster, that of the namespace is better evidence.
    if (uid.is_empty() || place.cluster_uid.is_empty())
        && !place.namespace_uid.is_empty()
        && let NamespaceState::Exists { uid, .. } =
            namespace_state(connection, &place.namespace).await?
    {
        return Ok(uid == place.namespace_uid);
    }
    Ok(place.is_in(&connection.server, &uid))
}
