//! The steps of a restore that has passed its checks, in their order. After a kill, the same request continues at the recorded stage.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::Clusters;
use chain_cluster::lost_record::{self, places_of};
use chain_cluster::preflight::ensure_namespace;
use chain_cluster::vaults::KnownSecrets;
use chain_diagnostic::suggestion::Scope;
use chain_model::spec::Stopped;
use chain_model::state::journal::{Journal, Restore};
use chain_model::state::{ClusterNamespace, Head, Phase, SubjectRecord};
use chain_process::log_target::STEP;

use super::checks::{self, Stage};
use super::starting::Starter;
use super::survivors::{self, guard_newer_blocks, stopped_spec, whole_revision};
use super::{
    Outcome, Plan, RestoreError, external_keys, filling, moving, original, parties, renewal, result,
};
use chain_engine::change;
use chain_engine::change::Options;
use chain_engine::event::backup::BackupEvent;
use chain_engine::journal::edit_journal;
use chain_engine::stored::{ChainContext, key_check};
use chain_engine::transaction;
use chain_engine::transaction::edit_head;
use chain_engine::{Engine, Interrupt, Progress};
use chain_render::migrate::node_files;

/// Writes the chain's state, keys and data, and starts its nodes.
pub(super) async fn write(
    engine: &mut Engine,
    mut plan: Plan,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    let (connection, chain) = (plan.clusters.of("")?.clone(), plan.head.chain.clone());
    Scope::select_chain(&chain, &connection.namespace);
    for (plugin, note) in &plan.warnings {
        progress.emit(chain_engine::Event::PluginNote {
            plugin,
            note: note.clone(),
        });
    }
    Box::pin(lock(engine, &plan, progress)).await?;
    interrupt.check()?;
    original::link(&plan.other_copies, &connection, &plan.store, progress).await?;
    let has_new_keys =
        plan.stage != Stage::Starting && Box::pin(write_records(&plan, progress)).await?;
    if plan.is_partial && !Box::pin(plan_lost_nodes(engine, &mut plan, progress)).await? {
        let lost = KnownSecrets::list(&plan.clusters, &plan.head)
            .await?
            .lost(&plan.head);
        if !has_new_keys && lost.is_empty() {
            let home = connection.namespace;
            return Err(checks::nothing_missing(&plan.head, home).into());
        }
        return Box::pin(result::read(engine, plan, false)).await;
    }
    if plan.stage != Stage::Starting {
        Box::pin(fill(engine, &mut plan, interrupt, progress)).await?;
    }
    let mut filled = ChainContext::current(engine, &connection, &chain).await?;
    if !plan.is_partial {
        filled = Box::pin(renewal::renew_expired(
            engine,
            filled,
            plan.command(),
            progress,
        ))
        .await?;
    }
    let starter = Starter {
        engine,
        plan: &plan,
        chain: &filled,
        interrupt,
        progress,
    };
    tracing::info!(target: STEP, "starting the nodes");
    Box::pin(starter.start()).await?;
    Box::pin(result::read(engine, plan, true)).await
}

/// Creates the chain's state record, or locks the existing record.
pub(super) async fn lock(engine: &Engine, plan: &Plan, progress: &Progress) -> Result<()> {
    let (connection, chain) = (plan.clusters.of("")?, plan.head.chain.clone());
    let home = connection.namespace.clone();
    if plan.stage == Stage::NotBegun {
        create_namespaces(&plan.clusters, &plan.head, progress).await?;
        let user = connection.user_name().await;
        if !transaction::create(&plan.store, plan.head.clone(), plan.command(), user).await? {
            return Err(RestoreError::CreatedMeanwhile { chain, home }.into());
        }
        return Ok(());
    }
    if plan.stage == Stage::Exists {
        engine.lock(connection, &chain, progress).await?;
    } else {
        engine
            .take_lock(connection, &chain, "restore", progress)
            .await?;
    }
    let wanted = moving::head(
        &plan.saved_head,
        &plan.saved.contents.origin,
        &home,
        &plan.saved.contents.id,
    );
    if checks::name(&plan.store, &wanted, &home).await?.0 != plan.stage {
        return Err(RestoreError::AlreadyRestored.into());
    }
    Ok(())
}

/// Writes the records and the key Secrets that are missing. Returns whether a surviving chain has got a key Secret back.
pub(super) async fn write_records(plan: &Plan, progress: &Progress) -> Result<bool> {
    tracing::info!(target: STEP, "writing the state and keys");
    let (records, store, transaction) = (&plan.saved.records, &plan.store, transaction::current()?);
    let head = transaction.read(store).await?.head;
    if !plan.is_partial || whole_revision(store, head.revision).await.is_none() {
        records.restore_revisions(&transaction, store).await?;
    }
    let mut names: BTreeSet<String> = records.vaults.keys().cloned().collect();
    if plan.is_partial {
        create_namespaces(&plan.clusters, &head, progress).await?;
        let existing = lost_record::find(&plan.clusters, &head.chain, &places_of(&head)).await?;
        let listed = head.subjects.values().flat_map(|record| &record.vaults);
        let missing = listed.filter(|listed| {
            existing
                .iter()
                .all(|found| found.secret.name != listed.name)
                && records
                    .vaults
                    .get(&listed.name)
                    .is_some_and(|vault| vault.digest() == listed.digest)
        });
        names = missing.map(|listed| listed.name.clone()).collect();
    }
    records
        .restore_keys(&transaction, store, &head, &names)
        .await?;
    for name in names.iter().filter(|_| plan.is_partial) {
        progress.emit(BackupEvent::KeysRestored(name));
    }
    // A key Secret that the backup lacks may have survived.
    let mut lost = KnownSecrets::list(&plan.clusters, &head).await?.lost(&head);
    lost.retain(|lost| head.unsaved_keys(&lost.subject).contains(&lost.name));
    let marking = edit_head(store, |head| {
        head.set_unsaved_keys(lost.iter().map(|lost| (&lost.subject, &lost.name)));
    });
    marking.await?;
    Ok(plan.is_partial && !names.is_empty())
}

/// Records in the journal which nodes of a surviving chain get their data from the backup, and switches the plan to the chain's own spec.
/// Returns false if an existing chain needs nothing but its keys.
async fn plan_lost_nodes(
    engine: &mut Engine,
    plan: &mut Plan,
    progress: &Progress,
) -> Result<bool> {
    let state = transaction::current()?.read(&plan.store).await?;
    if state.head.phase == Phase::Tombstone || state.version.is_from_git() {
        return Ok(false);
    }
    let connection = plan.clusters.of("")?;
    let chain = ChainContext::of(engine, connection, state.head, progress).await?;
    let mut partial = chain.head.journal().partial.unwrap_or_default();
    if partial.lost.is_empty() && plan.stage != Stage::Starting {
        let lacks_objects;
        (partial, lacks_objects) = Box::pin(survivors::lost_nodes(
            &chain,
            engine.consent.allow_data_loss,
        ))
        .await?;
        if plan.stage == Stage::Exists && !lacks_objects {
            return Ok(false);
        }
        if plan.stage == Stage::Exists {
            let secrets = KnownSecrets::list(&chain.clusters, &chain.head).await?;
            key_check::check(&secrets, &chain.head, false, &Progress::default())?;
        }
        let nodes = (&partial.lost, &partial.stopped);
        let guarding = guard_newer_blocks(engine, (&chain, &plan.saved), nodes, progress);
        if let Err(error) = Box::pin(guarding).await {
            // The state and keys are back, and the user may now choose another backup.
            edit_journal(&plan.store, Journal::end_restore).await?;
            return Err(error);
        }
        let recording = edit_head(&plan.store, |head| {
            head.edit_journal(|journal| {
                journal.restore = Some(Restore::Filling(plan.saved.contents.id.clone()));
                journal.untouched = chain.nodes().map(|node| node.id.clone()).collect();
                journal.unconfirmed.clone_from(&partial.lost);
                journal.partial = Some(partial.clone());
            });
        });
        recording.await?;
    }
    plan.file = chain.file().await?;
    node_files::omit_paths(&mut plan.file.spec, &chain.revision, &engine.catalog);
    plan.file.spec.stopped = Some(stopped_spec(&chain, &partial.stopped));
    if let Some(class) = &plan.request.storage_class {
        moving::set_storage_class(&mut plan.file.spec, class);
    }
    Ok(true)
}

/// Creates the chain's objects without the pods of the restored nodes, and fills the volumes of these nodes.
pub(super) async fn fill(
    engine: &mut Engine,
    plan: &mut Plan,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<()> {
    let (connection, name) = (plan.clusters.of("")?.clone(), plan.head.chain.clone());
    let (mut file, mut options) = (plan.file.clone(), plan.options());
    let partial = transaction::current()?
        .read(&plan.store)
        .await?
        .head
        .journal()
        .partial;
    if let Some(partial) = &partial {
        let chain = ChainContext::current(engine, &connection, &name).await?;
        let stopped = stopped_spec(&chain, &(&partial.lost | &partial.stopped));
        file.spec.stopped = Some(stopped.clone());
        // A pod that waits for its PVC would start on the empty volume.
        if !partial.lost.is_empty() && plan.stage == Stage::Exists {
            let options = Options {
                only_stops: true,
                only_missing: false,
                ..plan.options()
            };
            Box::pin(engine.set_stopped(&chain, &partial.lost, stopped, options, progress)).await?;
        }
    } else {
        file.spec.stopped = Some(Stopped::All(true));
        options.only_stops = true;
    }
    engine
        .change(change::Request::new(file, options), progress)
        .await?;
    let created = ChainContext::read(engine, &connection, Some(&name), progress).await?;
    if created.head.copy().is_some() && partial.is_none() {
        let proving = super::clone::prove_isolation(&created, plan.request.timeout, progress);
        Box::pin(interrupt.during(proving)).await?;
    } else if created.head.copy().is_none() {
        Box::pin(crate::take_over::leftovers::restore_services(
            &created, progress,
        ))
        .await?;
    }
    let all = || created.nodes().map(|node| node.id.clone()).collect();
    let restored = partial
        .as_ref()
        .map_or_else(all, |partial| partial.lost.clone());
    let checking =
        external_keys::check(engine, &created, &restored, plan.request.timeout, progress);
    plan.without_keys = Box::pin(checking).await?;
    let filling = filling::fill(
        engine,
        (&plan.request, &mut plan.saved),
        (&created, &restored),
        interrupt,
        progress,
    );
    let kept = Box::pin(filling).await?;
    let restored = &restored - &kept;
    if !kept.is_empty() {
        let stopped = partial
            .as_ref()
            .map(|partial| partial.stopped.clone())
            .unwrap_or_default();
        Box::pin(guard_newer_blocks(
            engine,
            (&created, &plan.saved),
            (&restored, &stopped),
            progress,
        ))
        .await?;
    }
    let mut held = &parties::nodes_to_hold(&created).await? & &restored;
    // A copy cannot reach the other parties, so it cannot fork their ledger.
    held.retain(|_| created.head.copy().is_none());
    let marking = edit_head(&plan.store, |head| {
        // A node that stays stopped may need the steps of `repair`, although it has data again.
        if let Some(partial) = &partial {
            let with_data = plan
                .saved
                .restored_nodes()
                .filter(|id| partial.lost.contains(*id));
            with_data
                .filter(|id| !partial.stopped.contains(*id))
                .for_each(|id| head.mark_repaired(id));
        }
        head.edit_journal(|journal| {
            journal.untouched.retain(|id| !restored.contains(id));
            journal.unconfirmed.clone_from(&held);
            journal.restore = Some(Restore::Starting(plan.saved.contents.id.clone()));
        });
    });
    Ok(marking.await?)
}

/// Creates the missing namespaces of the chain.
async fn create_namespaces(clusters: &Clusters, head: &Head, progress: &Progress) -> Result<()> {
    let home = &clusters.of("")?.namespace;
    let mut places: BTreeSet<_> = head
        .subjects
        .values()
        .map(SubjectRecord::location)
        .collect();
    places.insert(ClusterNamespace::home(home));
    let owner = change::created_for(head, home);
    for place in places {
        let ensured = ensure_namespace(clusters.of(place.cluster)?, place.namespace, &owner).await;
        let (_, is_new) = ensured.map_err(|error| error.of_cluster(place.cluster))?;
        if is_new {
            progress.emit(BackupEvent::NamespaceCreated(place));
        }
    }
    Ok(())
}
