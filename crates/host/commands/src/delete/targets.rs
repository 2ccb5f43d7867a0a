//! Finds where a chain has objects, and which of them a deletion would remove.

use std::collections::BTreeSet;

use super::{DeleteError, Request};
use anyhow::Result;
use chain_cluster::apply::Outcome;
use chain_cluster::delete::{self, DeletePlan};
use chain_cluster::stop_order::StopOrder;
use chain_cluster::{ClusterError, ClusterStore, Clusters, Connection};
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::{Head, Inventory, ObjectId, Store as _, SubjectRecord};

/// Where a chain has objects.
pub(super) struct Targets {
    pub request: Request,
    pub clusters: Clusters,
    pub store: ClusterStore,
    pub uid: String,
    stop_order: StopOrder,
    inventory: Inventory,
    /// The namespaces of each cluster, in the order of `clusters`.
    namespaces: Vec<BTreeSet<String>>,
}

impl Targets {
    pub async fn find(
        request: Request,
        clusters: Clusters,
        store: ClusterStore,
        head: &Head,
        stop_order: StopOrder,
    ) -> Result<Self> {
        let mut targets = Self {
            request,
            clusters,
            store,
            uid: head.uid.clone(),
            stop_order,
            inventory: Inventory::new(),
            namespaces: Vec::new(),
        };
        targets.read_inventory(head).await?;
        Ok(targets)
    }

    /// Reads which objects the stored revisions have applied.
    pub(crate) async fn read_inventory(&mut self, head: &Head) -> Result<()> {
        let mut inventory = Inventory::new();
        for number in self.store.list_revisions().await? {
            inventory.extend(self.store.read_revision(number).await?.inventory);
        }
        let namespaces = self.clusters.all().map(|(name, connection)| {
            let wanted = kinds_by_namespace(head, &inventory).into_keys();
            // Also include the namespaces of removed nodes and organizations. These namespaces still hold keys and volumes.
            let locations = wanted.chain(head.subjects.values().map(SubjectRecord::location));
            let here = locations.filter(|location| location.cluster == name);
            let names = here.map(|location| location.namespace.to_owned());
            names.chain([connection.namespace.clone()]).collect()
        });
        self.namespaces = namespaces.collect();
        self.inventory = inventory;
        Ok(())
    }

    /// The plan for each cluster. The primary cluster is first.
    pub(crate) fn plans(&self) -> Vec<(&Connection, DeletePlan<'_>)> {
        let mut plans = Vec::new();
        for ((cluster, connection), namespaces) in self.clusters.all().zip(&self.namespaces) {
            let plan = DeletePlan {
                cluster,
                chain: &self.request.chain,
                uid: &self.uid,
                namespaces,
                inventory: &self.inventory,
                stop_order: &self.stop_order,
                purge: self.request.purge,
                timeout: self.request.timeout,
            };
            plans.push((connection, plan));
        }
        plans
    }

    /// Returns each namespace of the chain, together with its cluster's name and connection. The primary namespace comes last, because its
    /// records are needed to find the other namespaces.
    pub(crate) fn record_namespaces(&self) -> Vec<(&str, &Connection, &str)> {
        let mut places = Vec::new();
        for (connection, plan) in self.plans().into_iter().rev() {
            for namespace in plan.namespaces {
                places.push((plan.cluster, connection, namespace.as_str()));
            }
        }
        places.sort_by_key(|(cluster, connection, namespace)| {
            cluster.is_empty() && *namespace == connection.namespace
        });
        places
    }

    /// Whether each object would be deleted or kept. The chain's records are not included.
    pub async fn outcomes(&self) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
        let mut outcomes = Vec::new();
        for (connection, plan) in self.plans() {
            let planned = delete::planned_outcomes(connection, &plan).await;
            outcomes.extend(planned.map_err(|error| error.of_cluster(plan.cluster))?);
        }
        Ok(outcomes)
    }

    /// Checks that the deletion is safe. Fails if a Git sync would recreate the workloads. Also fails if a purge would delete keys and
    /// volumes that a remaining workload still uses.
    pub fn check(
        &self,
        head: &Head,
        outcomes: &[(ObjectId, Outcome)],
        from_git: bool,
    ) -> Result<()> {
        let chain = self.request.chain.clone();
        let mut workloads = outcomes.iter().filter(|(id, _)| delete::is_workload(id));
        if from_git && workloads.clone().next().is_some() {
            let namespace = self.clusters.of("")?.namespace.clone();
            return Err(DeleteError::FromGit { chain, namespace }.into());
        }
        let kept = workloads.find(|(_, outcome)| *outcome == Outcome::Kept);
        if let Some((id, _)) = kept.filter(|_| self.request.purge) {
            let record = head.clusters.get(&id.cluster);
            let context = record.map_or("", |record| &record.context).to_owned();
            let id = Box::new(id.clone());
            return Err(DeleteError::KeptWorkload { chain, id, context }.into());
        }
        Ok(())
    }
}
