//! `kubectl chain restore`: makes a chain again of what `kubectl chain backup` saved, here or in another place.

mod checks;
mod filling;
mod moving;
mod opening;
mod original;
mod starting;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Args;

use self::checks::Progress;
use self::opening::Saved;
use self::starting::Starter;
use super::Context;
use super::shared::chain_context::{ChainContext, connect_clusters};
use super::shared::change::{Change, run_stored};
use super::shared::interrupt::Interrupt;
use super::shared::network_hooks::NetworkHooks;
use super::shared::stored_spec::file_of;
use chain_cluster::preflight::ensure_namespace;
use chain_cluster::{ClusterStore, Clusters, Connection};
use chain_engine::backup::Records;
use chain_model::spec::{ChainFile, Stopped};
use chain_model::state::store::update_head;
use chain_model::state::{ClusterNamespace, Head, HeadCreation, Store as _, StoreError};
use chain_process::suggestion::suggest;
use chain_render::stopped::stopped;

/// Restore a chain from a backup
///
/// Restores the keys, genesis block and data of a chain in any cluster. The chain
/// returns to its original namespace unless you pass -n. The command verifies the
/// whole backup before it writes anything. The node with the newest data starts
/// first, so that no block of the backup is replaced. To resume an interrupted
/// restore, run the command again.
///
/// Stop the original chain first. The command refuses to restore a chain that is
/// still running, because the same keys must not sign in two places.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Restore to the original namespace
  kubectl chain restore test-chain.age

  # Restore to another cluster, using a private key from age-keygen
  kubectl chain restore test-chain.age -i key.txt --context west -n blocks")]
pub struct Restore {
    /// The backup file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Fail unless the file is a backup of this chain
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// An age identity file or SSH private key that decrypts the backup; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,
    /// Read the passphrase from the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "identity")]
    pub passphrase_file: Option<PathBuf>,
    /// StorageClass for all volumes (default: their original classes)
    #[arg(long, value_name = "NAME")]
    pub storage_class: Option<String>,
    /// Confirm that the original chain will never run again, if the command cannot check this
    #[arg(long)]
    pub original_is_gone: bool,
    /// Image with sh and tar for copying data to volumes (default: each node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each step, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
    pub timeout: Duration,
    /// Switch the chain to the installed or given build of a plugin; may be repeated
    #[arg(long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

impl Restore {
    /// Restores it.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        for path in &self.plugins {
            context.engine.catalog.add_file(path)?;
        }
        let unlock = opening::unlock(&self, &context.printer)?;
        tracing::info!(target: chain_process::log_target::STEP, "verifying the backup");
        let Saved {
            contents,
            records,
            copied,
            heights,
        } = opening::read(&self.file, &unlock)?;
        if let Some(name) = self.chain.as_ref().filter(|name| **name != contents.chain) {
            bail!(
                "{} is a backup of chain `{}`, not of `{name}`",
                self.file.display(),
                contents.chain
            );
        }
        let saved = records.check()?.clone();
        let origin = &contents.origin;
        let connection = Connection::open(&context.engine.connect).await?;
        let namespace = context.engine.connect.namespace.as_ref();
        let connection = connection.in_namespace(namespace.unwrap_or(&origin.namespace));
        let (chain, home) = (&contents.chain, &connection.namespace);
        let head = moving::head(&saved, origin, home, &contents.id);
        moving::check_address(&records, &saved, origin, home)?;
        let store = ClusterStore::new(&connection, chain, &head.uid, home);
        let progress = checks::name(&store, &head, home).await?;
        let is_begun = progress != Progress::NotBegun;
        let others = original::find(&self, context, &connection, &contents).await?;
        let clusters = connect_clusters(context, &connection, &head).await?;
        if !is_begun {
            checks::other_namespaces(&clusters, &head, home, self.original_is_gone).await?;
        }
        let store = store.reaching(&clusters).with_births(&head);
        let records = moving::records(records);
        let mut revisions = records.revisions.iter();
        let Some(revision) = revisions.find(|it| it.number == head.revision) else {
            bail!("revision {} is not in the backup", head.revision);
        };
        let mut file = file_of(&connection, &head, revision).await?;
        if let Some(class) = &self.storage_class {
            moving::set_storage_class(&mut file.spec, class);
        }
        checks::storage_classes(&clusters, &file.spec).await?;

        let interrupt = Interrupt::listen(
            &context.printer,
            "deleting temporary objects before exiting",
            "run the same command again to resume",
        );
        if !is_begun {
            create_namespaces(context, &clusters, &head).await?;
            if let HeadCreation::Exists(_) = store.create_head(&head).await? {
                bail!(
                    "chain `{chain}` was created in namespace `{home}` by another command during the restore"
                );
            }
        }
        interrupt.check()?;
        original::link(&others, &connection, &store, &context.printer).await?;
        if progress != Progress::Starting {
            tracing::info!(target: chain_process::log_target::STEP, "writing the state and keys");
            self.make(context, &store, &records, &head, &file).await?;
            let made = ChainContext::read(context, &connection, Some(chain.as_str())).await?;
            filling::fill(
                &self,
                &contents,
                &unlock,
                &made,
                &context.printer,
                &interrupt,
            )
            .await?;
            let marking = update_head(&store, |head: &mut Head| {
                head.mark_restored(None);
                head.mark_starting(Some(&contents.id));
                Ok::<(), StoreError>(())
            });
            marking.await?;
        }
        let restored = ChainContext::current(context, &connection, chain).await?;
        let no_heights = BTreeMap::new();
        let starter = Starter {
            restore: &self,
            context,
            chain: &restored,
            file: &file,
            recorded: heights.as_ref().unwrap_or(&no_heights),
            interrupt: &interrupt,
        };
        tracing::info!(target: chain_process::log_target::STEP, "starting the nodes");
        Box::pin(self.start(&starter, &saved, &copied, heights.is_some())).await?;
        context
            .printer
            .line(&format!("chain/{chain} restored in namespace {home}"))?;
        for other in others {
            let delete = other.target(suggest!("delete", chain, "--purge"));
            context.printer.note(&format!(
                "the other copy must not start again; to delete it and its data, run: {delete}"
            ));
        }
        Ok(true)
    }

    /// Writes the records, and makes all objects of the chain; no pod of it runs yet.
    async fn make(
        &self,
        context: &Context,
        store: &ClusterStore,
        records: &Records,
        head: &Head,
        file: &ChainFile,
    ) -> anyhow::Result<()> {
        records.write(store, head).await?;
        let mut file = file.clone();
        file.spec.stopped = Some(Stopped::All(true));
        let change = Change {
            stops: true,
            ..self.change()
        };
        Box::pin(run_stored(context, file, &change)).await?;
        Ok(())
    }

    /// Starts the nodes that ran when the chain was saved. `copied` has the nodes in the order of the backup, and `is_ordered`
    /// says whether the backup followed the order that the stack requires.
    async fn start(
        &self,
        starter: &Starter<'_>,
        saved: &Head,
        copied: &[String],
        is_ordered: bool,
    ) -> anyhow::Result<()> {
        let (context, chain) = (starter.context, starter.chain);
        let mut file = starter.file.clone();
        let named = file.spec.stopped.take().unwrap_or_default();
        let left_stopped = stopped(&named, &chain.topology.subjects)?;
        starter.start_quorum(copied, &left_stopped).await?;
        let resuming = update_head(&chain.store, |head: &mut Head| {
            // Hooks that were due when the chain was saved are called once the nodes run.
            for (id, record) in &mut head.subjects {
                if let Some(then) = saved.subjects.get(id) {
                    record.due.extend(then.due.iter().cloned());
                }
            }
            Ok::<(), StoreError>(())
        });
        resuming.await?;
        let (name, namespace) = (&saved.chain, &chain.resolved.namespace);
        let start = suggest!("start", name, "--all").in_namespace(namespace);
        let doctor = suggest!("doctor", name).in_namespace(namespace);
        let is_stopped = named == Stopped::All(true);
        file.spec.stopped = Some(named);
        if is_stopped {
            context.printer.note(&format!(
                "the chain was stopped when it was backed up, and stays stopped; to start it, run: {start}"
            ));
        } else {
            Box::pin(run_stored(context, file.clone(), &self.change())).await?;
        }
        let finishing = update_head(&chain.store, |head: &mut Head| {
            head.mark_starting(None);
            Ok::<(), StoreError>(())
        });
        finishing.await?;
        let was_live = copied.iter().any(|id| !left_stopped.contains(id));
        let is_suspect = was_live && !is_ordered && warn_if_inconsistent(context, chain).await?;
        if is_suspect || (self.wait && !is_stopped) {
            let change = Change {
                wait: true,
                ..self.change()
            };
            let checked = Box::pin(run_stored(context, file, &change)).await;
            if checked.is_err() {
                context.printer.note(&format!(
                    "the data is restored; to find the nodes that need a repair, run: {doctor}"
                ));
            }
            checked?;
        }
        Ok(())
    }

    fn change(&self) -> Change {
        Change {
            timeout: self.timeout,
            accept_plugin: self.accept_plugin.clone(),
            command: "restore".to_owned(),
            ..Change::plain()
        }
    }
}

/// For a backup of a running chain that ignored the plugins' rules: warns and returns true if the chain has such rules.
async fn warn_if_inconsistent(context: &Context, chain: &ChainContext) -> anyhow::Result<bool> {
    let rules = NetworkHooks::new(chain)?.backup_rules().await?;
    let risk = match (rules.requires_stop.as_str(), rules.order.as_slice()) {
        ("", []) => return Ok(false),
        ("", _) => "some nodes may have blocks that the voters lack",
        (reason, _) => reason,
    };
    context.printer.warning(&format!(
        "an older release created this backup while the chain was running: {risk}; checking the network"
    ));
    Ok(true)
}

/// Creates the namespaces of the chain that are not there.
async fn create_namespaces(
    context: &Context,
    clusters: &Clusters,
    head: &Head,
) -> anyhow::Result<()> {
    let home = clusters.of("")?;
    let mut places: Vec<ClusterNamespace<'_>> = vec![ClusterNamespace::home(&home.namespace)];
    places.extend(
        head.subjects
            .values()
            .map(chain_model::state::SubjectRecord::location),
    );
    places.sort_unstable();
    places.dedup();
    for place in places {
        let connection = clusters.of(place.cluster)?;
        let ensured = ensure_namespace(connection, place.namespace).await;
        let (_, is_new) = ensured.map_err(|fault| fault.of_cluster(place.cluster))?;
        if is_new {
            let suffix = super::cluster_suffix(place.cluster);
            let line = format!("namespace/{} created{suffix}", place.namespace);
            context.printer.line(&line)?;
        }
    }
    Ok(())
}
