//! Spreads the volumes of nodes across failure domains before the nodes first start.
//!
//! Temporary placeholder pods with strict spread rules cause the volumes to be bound. The nodes' own pods have no such rules. They are
//! scheduled wherever their volumes are, even if the cluster changes later.

use std::collections::BTreeSet;
use std::time::Duration;

use chain_cluster::rights::Right;
use chain_cluster::spread::{check_domains, required_key};
use chain_cluster::volume_pod::{self, VolumePod};
use chain_cluster::{ClusterError, ClusterStore, Clusters, Connection};
use chain_model::finding::Code;
use chain_model::state::ObjectId;
use futures::future::{join_all, try_join_all};
use serde_json::Value;

use crate::event::change::ChangeEvent;
use crate::journal::{add_temporary, delete_temporary, forget_temporary};
use crate::{Interrupt, Progress};

type Workload<'a> = (&'a ObjectId, &'a Value);

/// Places the volumes of one chain.
pub struct FirstPlacement<'a> {
    /// The clusters of the chain.
    pub clusters: &'a Clusters,
    /// The state, whose journal lists the temporary pods.
    pub store: &'a ClusterStore,
    /// The chain's UID.
    pub uid: &'a str,
    /// The image of the placeholder pods, instead of each node's image.
    pub image: Option<&'a str>,
    /// The timeout of each wait.
    pub timeout: Duration,
    /// The interrupt signal, such as Ctrl-C. An interrupt ends the placement early, without an error.
    pub interrupt: &'a Interrupt,
    /// Receives the warnings.
    pub progress: &'a Progress,
}

impl FirstPlacement<'_> {
    /// Binds the volumes of new nodes in different failure domains. Handles only the workloads for which spreading is required, and fails
    /// if they cannot be spread. If the user may not create the placeholder pods, only warns.
    pub(crate) async fn of_new_nodes(
        &self,
        workloads: &[Workload<'_>],
    ) -> Result<(), ClusterError> {
        let mut strict = workloads.to_vec();
        strict.retain(|(_, workload)| required_key(workload).is_some());
        let places: BTreeSet<_> = strict
            .iter()
            .map(|(id, _)| (&id.cluster, &id.namespace))
            .collect();
        for (cluster, namespace) in places {
            let needed = Right::each("", "pods", &["get", "create", "delete"])
                .into_iter()
                .collect();
            if let Some(denied) = self
                .clusters
                .of(cluster)?
                .check_permissions(namespace, &needed)
                .await?
            {
                self.warn(&denied.message);
                return Ok(());
            }
        }
        match self.place(&strict, true).await {
            Err(error @ ClusterError::Refused { .. }) => self.warn(error.to_string()),
            result => result?,
        }
        Ok(())
    }

    /// Binds the volumes of all restored nodes, in different failure domains if possible. If the volumes cannot be spread, only warns,
    /// because the user may be restoring the chain after losing a zone.
    pub async fn of_restored_nodes(&self, workloads: &[Workload<'_>]) -> Result<(), ClusterError> {
        let mut is_strict = workloads
            .iter()
            .any(|(_, workload)| required_key(workload).is_some());
        for (cluster, connection) in self.clusters.all() {
            let here = workloads.iter().filter(|(id, _)| id.cluster == cluster);
            if let Some(finding) =
                check_domains(connection, here.map(|(_, workload)| *workload)).await?
            {
                self.warn(&finding.message);
                is_strict = false;
            }
        }
        match self.place(workloads, is_strict).await {
            Err(ClusterError::NotReady { what, .. }) if is_strict => {
                self.warn(format!("the scheduler found no place for {what}"));
                self.place(workloads, false).await
            }
            result => result,
        }
    }

    fn warn(&self, cause: impl std::fmt::Display) {
        let hint = format!(
            "when the nodes run, check what the chain survives: {}",
            chain_diagnostic::suggest!("status")
        );
        let warning = Code::Placement
            .warning(format!("the nodes may not spread evenly: {cause}"))
            .hint(hint);
        self.progress.emit(ChangeEvent::PreflightWarning(&warning));
    }

    fn connection(&self, id: &ObjectId) -> Result<Connection, ClusterError> {
        Ok(self.clusters.of(&id.cluster)?.in_namespace(&id.namespace))
    }

    async fn place(&self, workloads: &[Workload<'_>], is_strict: bool) -> Result<(), ClusterError> {
        let placed = try_join_all(workloads.iter().map(async |(id, workload)| {
            volume_pod::is_placed(&self.connection(id)?, workload).await
        }))
        .await?;
        let pods = workloads.iter().map(|(id, workload)| ObjectId {
            group: String::new(),
            kind: "Pod".to_owned(),
            name: volume_pod::placeholder_name(workload),
            ..(*id).clone()
        });
        let pods: BTreeSet<ObjectId> = pods.collect();
        if pods.is_empty() {
            return Ok(());
        }
        add_temporary(self.store, &pods).await?;
        // Delete the placement pods that an interrupted command may have left.
        delete_temporary(self.clusters, self.uid, &pods, self.timeout).await?;
        let placing = async {
            // Create the placeholder pods in two batches. The first batch is for the nodes whose volumes an earlier attempt has already
            // bound. The scheduler then counts these pods when it spreads the second batch.
            for is_placed in [true, false]
                .into_iter()
                .filter(|_| placed.contains(&false))
            {
                let batch = workloads
                    .iter()
                    .zip(&placed)
                    .filter(|(_, placed)| **placed == is_placed);
                let results = join_all(
                    batch.map(|(workload, _)| self.place_one(*workload, is_strict && !is_placed)),
                )
                .await;
                results.into_iter().collect::<Result<(), _>>()?;
            }
            Ok(())
        };
        let result = self
            .interrupt
            .during(async { anyhow::Result::<_>::Ok(Box::pin(placing).await) })
            .await;
        delete_temporary(self.clusters, self.uid, &pods, self.timeout).await?;
        forget_temporary(self.store, &pods).await?;
        result.unwrap_or(Ok(()))
    }

    async fn place_one(
        &self,
        (id, workload): Workload<'_>,
        is_strict: bool,
    ) -> Result<(), ClusterError> {
        let claims = BTreeSet::from_iter(volume_pod::claims(workload));
        let mounts: Vec<_> = claims
            .into_iter()
            .map(|claim| (claim.clone(), claim))
            .collect();
        let pod = VolumePod {
            workload,
            uid: self.uid,
            claims: &mounts,
            image: self.image,
        };
        let waiting = |reason: &str| {
            self.progress
                .emit(ChangeEvent::WaitingForObject { id, reason });
        };
        let across = required_key(workload).filter(|_| is_strict);
        volume_pod::place(&self.connection(id)?, pod, across, self.timeout, waiting).await
    }
}
