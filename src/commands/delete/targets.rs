//! Finds what `delete` would remove, before it writes anything: for its safety checks and for `--dry-run`.

use std::collections::BTreeSet;

use anyhow::bail;

use super::Delete;
use crate::commands::cluster_suffix;
use crate::commands::shared::change::DryRun;
use crate::ui::Printer;
use chain_cluster::apply::Outcome;
use chain_cluster::delete::{self, DeletePlan};
use chain_cluster::labels::{GITOPS, KEEP, head_name};
use chain_cluster::stop_order::StopOrder;
use chain_cluster::{ClusterError, Clusters, Connection};
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::{Head, Inventory, ObjectId, Store, SubjectRecord};
use chain_process::suggestion::Suggestion;

/// Where a chain has objects.
pub(super) struct Targets<'a> {
    command: &'a Delete,
    clusters: &'a Clusters,
    pub head: &'a Head,
    inventory: Inventory,
    pub stop_order: StopOrder,
    /// Each cluster's name, connection and namespaces. The primary cluster is first.
    places: Vec<(&'a str, &'a Connection, BTreeSet<String>)>,
}

impl<'a> Targets<'a> {
    pub async fn find<S: Store>(
        command: &'a Delete,
        clusters: &'a Clusters,
        store: &S,
        head: &'a Head,
        stop_order: StopOrder,
    ) -> anyhow::Result<Self> {
        let mut inventory = Inventory::new();
        for number in store.list_revisions().await? {
            inventory.extend(store.read_revision(number).await?.inventory);
        }
        let places = clusters
            .all()
            .map(|(name, connection)| {
                let wanted = kinds_by_namespace(head, &inventory).into_keys();
                // Subjects that were removed earlier have keys and volumes there, too.
                let locations = wanted.chain(head.subjects.values().map(SubjectRecord::location));
                let here = locations.filter(|location| location.cluster == name);
                let mut namespaces: BTreeSet<String> =
                    here.map(|location| location.namespace.to_owned()).collect();
                namespaces.insert(connection.namespace.clone());
                (name, connection, namespaces)
            })
            .collect();
        Ok(Self {
            command,
            clusters,
            head,
            inventory,
            stop_order,
            places,
        })
    }

    /// The plan for each cluster.
    pub fn plans(&self) -> Vec<(&Connection, DeletePlan<'_>)> {
        let mut plans = Vec::new();
        for (cluster, connection, namespaces) in &self.places {
            let plan = DeletePlan {
                cluster,
                chain: &self.command.name,
                uid: &self.head.uid,
                namespaces,
                inventory: &self.inventory,
                stop_order: &self.stop_order,
                purge: self.command.purge,
                timeout: self.command.timeout,
            };
            plans.push((*connection, plan));
        }
        plans
    }

    /// Each cluster's name and connection with one of its namespaces. The primary namespace is last, because its records say
    /// where everything else is.
    pub fn record_namespaces(&self) -> Vec<(&str, &Connection, &str)> {
        let mut all = Vec::new();
        for (cluster, connection, namespaces) in self.places.iter().rev() {
            all.extend(
                namespaces
                    .iter()
                    .map(|it| (*cluster, *connection, it.as_str())),
            );
        }
        all.sort_by_key(|(cluster, connection, namespace)| {
            cluster.is_empty() && *namespace == connection.namespace
        });
        all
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

    /// Refuses to delete workloads that Git would recreate, and to purge keys and volumes that a kept workload uses.
    pub fn check(&self, outcomes: &[(ObjectId, Outcome)], from_git: bool) -> anyhow::Result<()> {
        let chain = &self.command.name;
        let mut workloads = outcomes.iter().filter(|(id, _)| delete::is_workload(id));
        if from_git && workloads.clone().next().is_some() {
            let leave = [
                "annotate",
                "configmap",
                &head_name(chain),
                &format!("{GITOPS}-"),
            ];
            bail!(
                "chain `{chain}` is applied from Git, which would recreate its workloads\nhint: delete the Argo CD Application or the Flux Kustomization, wait until its workloads are deleted, and try again\nhint: if no tool applies the chain any more, first run: {}",
                Suggestion::kubectl(leave).in_namespace(&self.clusters.of("")?.namespace)
            );
        }
        let kept = workloads.find(|(_, outcome)| *outcome == Outcome::Kept);
        if let Some((id, _)) = kept.filter(|_| self.command.purge) {
            let context = self.head.clusters.get(&id.cluster);
            let command = Suggestion::kubectl(["delete".to_owned(), id.to_string()])
                .in_context(context.map_or("", |record| &record.context))
                .in_namespace(&id.namespace);
            bail!(
                "cannot purge chain `{chain}`: {id} would keep running without its keys and volumes, because it has the annotation {KEEP} or another tool created it\nhint: to delete it first, run: {command}"
            );
        }
        Ok(())
    }

    /// Prints what `delete` would do. With `--dry-run=server`, the server also checks each deletion.
    pub async fn preview(
        &self,
        mut outcomes: Vec<(ObjectId, Outcome)>,
        printer: &Printer,
    ) -> anyhow::Result<()> {
        let (command, uid) = (self.command, &self.head.uid);
        if command.purge {
            for (cluster, connection, namespace) in self.record_namespaces() {
                let ids = delete::record_ids(connection, cluster, &command.name, uid, namespace);
                let ids = ids.await.map_err(|error| error.of_cluster(cluster))?;
                outcomes.extend(ids.into_iter().map(|id| (id, Outcome::Deleted)));
            }
        }
        let on_server = command.dry_run == DryRun::Server;
        let mode = if on_server {
            "server dry run"
        } else {
            "dry run"
        };
        for (id, outcome) in &outcomes {
            if on_server && *outcome == Outcome::Deleted {
                let checked = delete::check_deletion(self.clusters.of(&id.cluster)?, id).await;
                checked.map_err(|error| error.of_cluster(&id.cluster))?;
            }
            let suffix = cluster_suffix(&id.cluster);
            printer.line(&format!("{id} {outcome}{suffix} ({mode})"))?;
        }
        printer.line(&format!("{} ({mode})", command.summary(&outcomes)))?;
        Ok(())
    }
}
