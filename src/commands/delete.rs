//! `kubectl chain delete`: takes a chain down; keys and volumes stay unless they are purged.

mod targets;

use std::time::Duration;

use anyhow::bail;
use clap::Args;

use self::targets::Targets;
use super::shared::chain_context::connect_clusters;
use super::shared::change::DryRun;
use super::shared::question;
use super::shared::run_inputs::draw;
use super::{Context, DistinctNotes, cluster_suffix, renew_lock};
use crate::ui::Printer;
use chain_cluster::apply::{Hooks, Outcome};
use chain_cluster::delete::{delete_objects, purge_records};
use chain_cluster::stop_order::StopOrder;
use chain_cluster::{ClusterError, ClusterStore, Connection};
use chain_model::state::store::update_head;
use chain_model::state::{Head, ObjectId, Phase, Store, StoreError, StoredHead, lock};
use chain_process::suggestion::suggest;
use chain_render::chain_update::acquire;

/// Delete a chain
///
/// Deletes the chain's workloads and other applied objects, but keeps its keys,
/// volumes and state. If you create the chain again, it reuses them. Use --purge
/// to delete them permanently.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Delete a chain, but keep its keys and volumes
  kubectl chain delete test-chain

  # List what --purge would delete
  kubectl chain delete test-chain --purge --dry-run

  # Permanently delete a chain with its keys and volumes
  kubectl chain delete test-chain --purge")]
pub struct Delete {
    /// Name of the chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Accepted only to explain how to stop or remove a node
    #[arg(value_name = "NODE", hide = true)]
    pub nodes: Vec<String>,
    /// Also delete keys and volumes, permanently
    #[arg(long)]
    pub purge: bool,
    /// Only show what would be deleted
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub dry_run: DryRun,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// How long to wait for all objects to be deleted
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
    pub timeout: Duration,
}

impl Delete {
    /// Deletes the chain.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (name, printer) = (&self.name, &context.printer);
        if let Some(node) = self.nodes.first() {
            bail!(
                "cannot delete only `{node}` of chain `{name}`: this command deletes a whole chain\nhint: to stop the node, \
                 run `{}`; to remove it permanently, apply a chain file without it, or lower the node count: {}",
                suggest!("stop", name, node),
                suggest!("apply", name, "--nodes", "N")
            );
        }
        let connection = Connection::open(&context.engine.connect).await?;
        let namespace = &connection.namespace;
        let store = ClusterStore::new(&connection, name, "", namespace);
        let StoredHead { head, version } = self.load_head(&store, namespace).await?;
        if head.phase == Phase::Tombstone && !self.purge {
            printer.line(&format!(
                "chain/{name} unchanged (already deleted; keys and volumes kept)"
            ))?;
            printer.note(&next_steps(&head, namespace, version.is_from_git()));
            return Ok(true);
        }
        let clusters = connect_clusters(context, &connection, &head).await?;
        let store = store.with_uid(&head.uid);
        // All pods of a stack that is not known here stop together.
        let stack = context.engine.catalog.stack(&head.stack);
        let stop_order = stack.map_or_else(
            |_| StopOrder::default(),
            |it| StopOrder::new(it.descriptor.rollout.iter().map(|it| it.kinds.as_slice())),
        );
        let targets = Targets::find(&self, &clusters, &store, &head, stop_order).await?;
        let outcomes = targets.outcomes().await?;
        targets.check(&outcomes, version.is_from_git())?;
        if self.dry_run != DryRun::None {
            Box::pin(targets.preview(outcomes, printer)).await?;
            return Ok(true);
        }
        self.confirm(&connection, &head, printer)?;
        let entropy = draw()?;
        let lock_request = entropy.lock_request("delete");
        let locked = acquire(&store, &lock_request, entropy.now_ms).await?;
        let from_git = locked.version.is_from_git();
        let hooks = DeleteReporter {
            store: &store,
            printer,
            holder: lock_request.holder.clone(),
            wait_notes: DistinctNotes::default(),
        };
        // Another command may have changed the chain while this one waited for the confirmation.
        let deleting = async {
            let stop_order = targets.stop_order.clone();
            let targets = Targets::find(&self, &clusters, &store, &head, stop_order).await?;
            self.delete(&targets, from_git, &hooks).await
        };
        let result = Box::pin(deleting).await;
        if result.is_err() {
            lock::release(&store, &lock_request.holder).await.ok();
        }
        result?;
        printer.line(&self.summary(&outcomes))?;
        if !self.purge {
            printer.note(&next_steps(&head, namespace, from_git));
        }
        Ok(true)
    }

    /// Reads the chain's state. Fails unless `namespace` is the chain's primary namespace.
    async fn load_head(&self, store: &ClusterStore, namespace: &str) -> anyhow::Result<StoredHead> {
        let chain = &self.name;
        match store.load_head().await {
            Ok(Some(stored)) => Ok(stored),
            Ok(None) => bail!(
                "chain `{chain}` not found in namespace `{namespace}`\nhint: to list the chains in all namespaces, run: {}",
                suggest!("get", "-A")
            ),
            Err(StoreError::HomeElsewhere { home_reference, .. }) => {
                let home = &home_reference.home;
                let context = match home.context.as_deref() {
                    // The primary namespace is in another cluster, whose context is unknown.
                    Some("") => "CONTEXT",
                    known => known.unwrap_or_default(),
                };
                let command = suggest!("delete", chain)
                    .with(self.purge.then_some("--purge"))
                    .with(match self.dry_run {
                        DryRun::None => None,
                        DryRun::Client => Some("--dry-run"),
                        DryRun::Server => Some("--dry-run=server"),
                    })
                    .in_context(context)
                    .in_namespace(&home.namespace);
                bail!(
                    "cannot delete chain `{chain}` from namespace `{namespace}`, which is not its primary namespace; its state is \
                     stored in {home}\nhint: to delete the whole chain, run: {command}"
                )
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Deletes the objects, and with `--purge` volumes, keys and records too.
    async fn delete<S: Store>(
        &self,
        targets: &Targets<'_>,
        from_git: bool,
        hooks: &DeleteReporter<'_, S>,
    ) -> anyhow::Result<()> {
        let store = hooks.store;
        for (connection, plan) in targets.plans() {
            delete_objects(connection, &plan, hooks)
                .await
                .map_err(|error| error.of_cluster(plan.cluster))?;
        }
        if !self.purge {
            update_head(store, |head: &mut Head| {
                // A sync brings a chain in Git back, and would not remove the tombstone.
                if !from_git {
                    head.phase = Phase::Tombstone;
                    head.applied = 0;
                }
                head.lock = None;
                Ok::<(), StoreError>(())
            })
            .await?;
            return Ok(());
        }
        let uid = &targets.head.uid;
        for (cluster, connection, namespace) in targets.record_namespaces() {
            purge_records(connection, cluster, &self.name, uid, namespace, hooks)
                .await
                .map_err(|error| error.of_cluster(cluster))?;
        }
        if let Some(stored) = store.load_head().await? {
            let _ = store.delete_head(&stored.version).await?;
        }
        Ok(())
    }

    /// The last line of the output. It names the objects that a purge leaves behind.
    fn summary(&self, outcomes: &[(ObjectId, Outcome)]) -> String {
        let name = &self.name;
        let kept = outcomes.iter().filter(|(_, it)| *it == Outcome::Kept);
        let kept: Vec<String> = kept.map(|(id, _)| id.to_string()).collect();
        if !self.purge {
            format!("chain/{name} deleted (keys and volumes kept)")
        } else if kept.is_empty() {
            format!("chain/{name} purged")
        } else {
            format!("chain/{name} purged, except for {}", kept.join(", "))
        }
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
            "and PERMANENTLY delete its keys and volumes"
        } else {
            "and keep its keys and volumes"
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
                "Delete chain {} ({nodes} nodes) {what}? Type its name to confirm:",
                self.name
            ),
            "cannot ask for confirmation: standard input is not a terminal\nhint: pass -y to delete without confirmation",
        )?;
        if answer == self.name {
            Ok(())
        } else {
            bail!(
                "the chain was not deleted: you must type its name, `{}`",
                self.name
            )
        }
    }
}

/// Says how to recreate or purge a deleted chain.
fn next_steps(head: &Head, home: &str, from_git: bool) -> String {
    if let Some(hint) = head.replaced_hint(home) {
        return hint;
    }
    let chain = &head.chain;
    let recreate = if from_git {
        "sync it with Argo CD or Flux".to_owned()
    } else {
        format!("run: {}", suggest!("create", chain).in_namespace(home))
    };
    let purge = suggest!("delete", chain, "--purge").in_namespace(home);
    format!(
        "to recreate the chain with its keys and volumes, {recreate}\nto delete its keys and volumes permanently, run: {purge}"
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
