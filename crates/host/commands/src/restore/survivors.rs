//! Restores a chain of which a workload or a PVC has survived. Such a chain exists, whatever happened to its state, and its ledgers are
//! newer than the backup. The restore brings back only the missing state, keys, objects and volumes.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_cluster::labels::{UID, label};
use chain_cluster::lost_record::{self, FoundVault, find_objects, places_of};
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterStore, Clusters, records};
use chain_model::spec::Stopped;
use chain_model::state::journal::PartialRestore;
use chain_model::state::{Head, ObjectId, Phase, Revision, Store as _};
use chain_operate::observe::is_observed;
use serde_json::Value;

use super::RestoreError;
use super::opening::Saved;
use super::parties::{can_commit, possible_voters};
use chain_engine::consent::Step;
use chain_engine::network_view::Nodes;
use chain_engine::operate::network_hooks::{Heights, NetworkHooks, lag, raise};
use chain_engine::stored::ChainContext;
use chain_engine::stored::lost_volumes::{claims_of_nodes, needs_repair};
use chain_engine::workloads::workload_id;
use chain_engine::{Engine, Progress};

/// What remains of a chain without a state record.
pub(super) struct Survivors {
    objects: BTreeMap<ObjectId, Value>,
    vaults: Vec<FoundVault>,
}

impl Survivors {
    /// Searches the chain's namespaces, including any that it got after the backup if the user may list them. Returns `None` if no workload
    /// or PVC has survived. Fails if they belong to another chain with the same name.
    pub async fn find(clusters: &Clusters, head: &Head) -> Result<Option<Self>> {
        let mut places = places_of(head);
        for (cluster, connection) in clusters.all() {
            let references = match records(connection, None).await {
                Err(error) if error.is_forbidden() => Vec::new(),
                found => found?.home_references,
            };
            let own = references
                .into_iter()
                .filter(|(_, reference)| reference.uid == head.uid);
            places.extend(own.map(|(namespace, _)| (cluster.to_owned(), namespace)));
        }
        let objects = find_objects(clusters, &head.chain, &places).await?;
        if let Some((id, _)) = objects
            .iter()
            .find(|(_, object)| label(object, UID) != head.uid)
        {
            let (chain, object) = (head.chain.clone(), id.clone());
            return Err(RestoreError::OtherChainSurvives { chain, object }.into());
        }
        if objects.is_empty() {
            return Ok(None);
        }
        let vaults = lost_record::find(clusters, &head.chain, &places).await?;
        Ok(Some(Self { objects, vaults }))
    }

    /// Adapts the state record from the backup to a chain that exists. If only the state ConfigMap was lost, the record refers to the
    /// newest surviving revision instead of `saved`.
    pub async fn adapt(
        &self,
        head: &mut Head,
        saved: &Revision,
        store: &ClusterStore,
    ) -> Result<()> {
        if let Some(number) = store.list_revisions().await?.pop_last()
            && let Some(newest) = whole_revision(store, number).await
            && newest.created_ms > saved.created_ms
        {
            head.revision = number;
        }
        (head.phase, head.applied) = (Phase::Formed, head.revision);
        lost_record::adopt(head, &self.vaults);
        let mut workloads = self.objects.iter().filter(|(id, _)| id.group == "apps");
        if workloads.all(|(_, workload)| readiness(workload).wanted == 0) {
            // The chain then checks for other copies before it starts.
            head.phase = Phase::Stopped;
        }
        head.mark_outdated_spec(true);
        head.edit_journal(|journal| journal.partial = Some(PartialRestore::default()));
        Ok(())
    }
}

/// Returns a stored revision if it can be read with its public data.
pub(super) async fn whole_revision(store: &ClusterStore, number: u32) -> Option<Revision> {
    let revision = store.read_revision(number).await.ok()?;
    store.read_public(&revision.public).await.ok()?;
    Some(revision)
}

/// Decides which nodes get their data from the backup. Also returns whether the chain lacks any workload or PVC. With
/// `refills`, a PVC that has replaced a lost volume counts as missing.
pub(super) async fn lost_nodes(
    chain: &ChainContext,
    refills: bool,
) -> Result<(PartialRestore, bool)> {
    let head = &chain.head;
    let live = find_objects(&chain.clusters, &head.chain, &places_of(head)).await?;
    let (mut lost, mut intact) = (Nodes::new(), Nodes::new());
    let inventory = chain.revision.inventory.iter();
    for (claim, node, volume) in claims_of_nodes(&chain.topology.subjects, inventory) {
        let is_replacement = refills && head.lost_volumes(&node.id).contains(volume);
        let nodes = if live.contains_key(claim) && !is_replacement {
            &mut intact
        } else {
            &mut lost
        };
        nodes.insert(node.id.clone());
    }
    let named = chain.resolved.spec.stopped.clone().unwrap_or_default();
    let named = chain_render::stopped::stopped(&named, &chain.topology.subjects)?;
    let (mut stopped, mut lacks_objects) = (Nodes::new(), !lost.is_empty());
    for node in chain.nodes() {
        let workload = workload_id(node).and_then(|id| live.get(&id));
        lacks_objects |= workload.is_none();
        if workload.map_or(named.contains(&node.id), |live| readiness(live).wanted == 0) {
            stopped.insert(node.id.clone());
        }
    }
    let lost = &lost - &intact;
    // A voter must not rejoin a working Raft cluster with an older log, so it waits for `repair`.
    let voters = possible_voters(chain);
    let quorums = NetworkHooks::new(chain)?.quorums(&[]).await?;
    let others = &(&voters - &lost) - &stopped;
    if !others.is_empty() && can_commit(&quorums, &others) {
        let waiting = chain.nodes().filter(|node| {
            lost.contains(&node.id)
                && voters.contains(&node.id)
                && needs_repair(&chain.services, &node.kind)
        });
        stopped.extend(waiting.map(|node| node.id.clone()));
    }
    Ok((PartialRestore { lost, stopped }, lacks_objects))
}

/// Returns the value of `stopped` in the spec for these nodes.
pub(super) fn stopped_spec(chain: &ChainContext, nodes: &BTreeSet<String>) -> Stopped {
    if chain.nodes().all(|node| nodes.contains(&node.id)) {
        return Stopped::All(true);
    }
    Stopped::Some(nodes.clone())
}

/// Passes the guard if the voters among the `restored` nodes would commit without any surviving voter, and so replace the newer blocks of
/// the other nodes. `stopped` lists the nodes that will not run.
pub(super) async fn guard_newer_blocks(
    engine: &Engine,
    (chain, saved): (&ChainContext, &Saved),
    (restored, stopped): (&Nodes, &Nodes),
    progress: &Progress,
) -> Result<()> {
    let (hooks, voters) = (NetworkHooks::new(chain)?, possible_voters(chain));
    let (quorums, running) = (hooks.quorums(&[]).await?, &voters - stopped);
    let starting = &running & restored;
    // A surviving voter starts first, so that the others catch up with it.
    let alone = quorums.iter().filter(|quorum| {
        let mut own = quorum.voters.iter().filter(|id| running.contains(*id));
        own.all(|id| restored.contains(id))
    });
    let alone: Vec<_> = alone.cloned().collect();
    let is_led = if quorums.is_empty() {
        running != starting
    } else {
        alone.is_empty()
    };
    if starting.is_empty() || is_led || !can_commit(&alone, &starting) {
        return Ok(());
    }
    let mut reached = Heights::new();
    let recorded = saved.heights.iter().flatten();
    for (_, heights) in recorded.filter(|(id, _)| starting.contains(*id)) {
        raise(&mut reached, heights);
    }
    let survivors = chain.nodes().filter(|node| {
        !restored.contains(&node.id)
            && (voters.contains(&node.id) || is_observed(&chain.services, &node.kind))
    });
    let survivors: Vec<_> = survivors.collect();
    let answers = hooks
        .heights(survivors.iter().map(|node| node.id.clone()).collect())
        .await?;
    let effects = survivors
        .iter()
        .filter_map(|node| match answers.get(&node.id) {
            Some(heights) => lag(&reached, heights)
                .map(|lag| format!("{} is ahead, and the backup is at {lag}", node.name)),
            None => Some(format!(
                "{} may be ahead, and does not report its height",
                node.name
            )),
        });
    let mut step = Step::deletion("starting the restored voters", effects.collect())
        .with_remedy("restore a newer backup, or start a voter that still has its ledger");
    if step.effects.is_empty() {
        return Ok(());
    }
    step.copies
        .add_last("the blocks that were committed after the backup".to_owned());
    engine.consent.guard(step, progress).await
}
