//! `kubectl chain delete`: takes a chain down; keys and volumes stay unless they are purged.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::bail;
use clap::Args;

use super::shared::chain_context::connect_clusters;
use super::shared::question;
use super::shared::run_inputs::draw;
use super::{Context, DistinctNotes, cluster_suffix, renew_lock};
use crate::cluster::apply::{Hooks, Outcome};
use crate::cluster::delete::{DeletePlan, delete_objects, purge_records};
use crate::cluster::stop_order::StopOrder;
use crate::cluster::{ClusterError, ClusterStore, Clusters, Connection};
use crate::pipeline::chain_update::acquire;
use crate::state::home_reference::kinds_by_namespace;
use crate::state::store::update_head;
use crate::state::{Head, Inventory, ObjectId, Phase, Store, StoreError, SubjectRecord, lock};
use crate::ui::Printer;

/// Delete a chain
///
/// Workloads and everything else that was applied go; volumes and keys stay,
/// and a tombstone remembers them: creating the chain again revives it. With
/// --purge they go too, and nothing is left.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Take a chain down, and keep its keys and volumes
  kubectl chain delete test-chain

  # Remove everything for ever
  kubectl chain delete test-chain --purge")]
pub struct Delete {
    /// The chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Parts of a chain are refused, with what to type for them
    #[arg(value_name = "NODE", hide = true)]
    pub nodes: Vec<String>,
    /// Delete volumes and keys too
    #[arg(long)]
    pub purge: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
    /// How long to wait until everything is gone
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
    pub timeout: Duration,
}

impl Delete {
    /// Deletes it.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let printer = &context.printer;
        if let Some(node) = self.nodes.first() {
            let name = &self.name;
            bail!(
                "delete takes down a whole chain: it cannot delete only `{node}` of `{name}`\nhint: kubectl chain stop {name} {node} stops a node; to remove it for good, apply a file without it, or a smaller number: kubectl chain apply {name} --nodes N"
            );
        }
        let connection = Connection::open(&context.connect).await?;
        let namespace = connection.namespace.clone();
        let store = ClusterStore::new(&connection, &self.name, "", &namespace);
        let stored = store.load_head().await;
        if let Err(StoreError::HomeElsewhere { home_reference, .. }) = &stored {
            let (chain, home) = (&self.name, &home_reference.home);
            let purge = if self.purge { " --purge" } else { "" };
            bail!(
                "chain `{chain}` has only a part of its objects in namespace `{namespace}`: it can be deleted only from its home, {home}\nhint: kubectl chain delete {chain}{purge} {}",
                home.flags()
            );
        }
        let Some(stored) = stored? else {
            bail!(
                "no chain `{}` in namespace `{namespace}`\nhint: kubectl chain get -A lists those of all namespaces",
                self.name
            );
        };
        let head = stored.head;
        if head.phase == Phase::Tombstone && !self.purge {
            printer.line(&format!(
                "chain/{} unchanged (deleted before; keys and volumes are kept)",
                self.name
            ))?;
            printer.note(&revival_hint(&head, &namespace));
            return Ok(true);
        }
        self.confirm(&connection, &head, printer)?;
        let clusters = connect_clusters(context, &connection, &head).await?;
        let store = store.with_uid(&head.uid);
        let entropy = draw()?;
        let lock_request = entropy.lock_request("delete");
        acquire(&store, &lock_request, entropy.now_ms).await?;
        let hooks = DeleteReporter {
            store: &store,
            printer,
            holder: lock_request.holder.clone(),
            wait_notes: DistinctNotes::default(),
        };
        // All pods of a stack that is not known here stop together.
        let stack = context.catalog.stack(&head.stack);
        let stop_order = stack.map_or_else(
            |_| StopOrder::default(),
            |it| StopOrder::new(it.descriptor.rollout.iter().map(|it| it.kinds.as_slice())),
        );
        let result = self.delete(&clusters, &store, &head, &stop_order, &hooks);
        let result = result.await;
        if result.is_err() {
            lock::release(&store, &lock_request.holder).await.ok();
        }
        result?;
        Ok(true)
    }

    /// Deletes the objects, and with `--purge` volumes, keys and records too.
    async fn delete<S: Store>(
        &self,
        clusters: &Clusters,
        store: &S,
        head: &Head,
        stop_order: &StopOrder,
        hooks: &DeleteReporter<'_, S>,
    ) -> anyhow::Result<()> {
        let mut inventory = Inventory::new();
        for number in store.list_revisions().await? {
            inventory.extend(store.read_revision(number).await?.inventory);
        }
        let all: Vec<_> = clusters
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
        for (name, connection, namespaces) in &all {
            let plan = DeletePlan {
                cluster: name,
                chain: &self.name,
                uid: &head.uid,
                namespaces,
                inventory: &inventory,
                stop_order,
                purge: self.purge,
                timeout: self.timeout,
            };
            delete_objects(connection, &plan, hooks)
                .await
                .map_err(|error| error.of_cluster(name))?;
        }
        if !self.purge {
            update_head(store, |head: &mut Head| {
                head.phase = Phase::Tombstone;
                head.applied = 0;
                head.lock = None;
                Ok::<(), crate::state::StoreError>(())
            })
            .await?;
            hooks.printer.line(&format!(
                "chain/{} deleted (keys and volumes kept)",
                self.name
            ))?;
            hooks
                .printer
                .note(&revival_hint(head, &clusters.of("")?.namespace));
            return Ok(());
        }
        // The home last: its records say where everything else is.
        for (name, connection, namespaces) in all.iter().rev() {
            let is_home = |it: &&String| name.is_empty() && **it == connection.namespace;
            let others = namespaces.iter().filter(|it| !is_home(it));
            for namespace in others.chain(namespaces.iter().filter(is_home)) {
                purge_records(connection, name, &self.name, &head.uid, namespace, hooks)
                    .await
                    .map_err(|error| error.of_cluster(name))?;
            }
        }
        if let Some(stored) = store.load_head().await? {
            let _ = store.delete_head(&stored.version).await?;
        }
        hooks.printer.line(&format!("chain/{} purged", self.name))?;
        Ok(())
    }

    /// Asks the user to type the chain's name, unless `--yes` is set.
    fn confirm(
        &self,
        connection: &Connection,
        head: &Head,
        printer: &Printer,
    ) -> anyhow::Result<()> {
        if self.yes {
            return Ok(());
        }
        let what = if self.purge {
            "with its keys and volumes, FOR EVER"
        } else {
            "(keys and volumes are kept)"
        };
        let nodes = head
            .subjects
            .values()
            .filter(|it| it.pod && !it.retired)
            .count();
        printer.note(&format!("context:   {}", connection.context_name));
        printer.note(&format!("namespace: {}", connection.namespace));
        for (name, record) in &head.clusters {
            printer.note(&format!(
                "cluster:   {name} (context {}, namespace {})",
                record.context, record.namespace
            ));
        }
        let answer = question::ask(
            printer,
            &format!(
                "Delete chain {} of {nodes} nodes {what}? Type its name to go on:",
                self.name
            ),
            "cannot ask for confirmation: standard input is not a terminal\nhint: pass -y to delete without being asked",
        )?;
        if answer == self.name {
            Ok(())
        } else {
            bail!("not deleted")
        }
    }
}

/// What can be done with a deleted chain.
fn revival_hint(head: &Head, home: &str) -> String {
    if let Some(hint) = head.replaced_hint(home) {
        return hint;
    }
    let chain = &head.chain;
    format!(
        "kubectl chain create {chain} revives it as it was; kubectl chain delete {chain} --purge removes keys and volumes for ever"
    )
}

/// Prints a line for each deleted object, and renews the lock.
struct DeleteReporter<'a, S> {
    store: &'a S,
    printer: &'a Printer,
    holder: String,
    wait_notes: DistinctNotes,
}

impl<S: Store> Hooks for DeleteReporter<'_, S> {
    fn done(&self, id: &ObjectId, outcome: Outcome) {
        let suffix = cluster_suffix(&id.cluster);
        let _ = self.printer.line(&format!("{id} {outcome}{suffix}"));
    }

    fn waiting(&self, id: &ObjectId, why: &str) {
        self.wait_notes
            .waiting(self.printer, &id.to_string(), id, why);
    }

    async fn fence(&self) -> Result<(), ClusterError> {
        renew_lock(self.store, &self.holder).await
    }
}
