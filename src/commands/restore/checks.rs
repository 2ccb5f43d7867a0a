//! What is refused before a chain is restored: a name that is taken, and storage that is not there.

use std::collections::BTreeSet;

use anyhow::bail;

use chain_cluster::object_api::ApiKind;
use chain_cluster::{ClusterError, ClusterStore, Clusters, home_of};
use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::{
    ClusterNamespace, Head, HeadVersion, Phase, Store as _, StoreError, SubjectRecord,
};
use chain_process::suggestion::{Suggestion, suggest};

/// How far an earlier run got with the same backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// There was no earlier run.
    NotBegun,
    /// The volumes may lack data.
    Filling,
    /// The volumes have their data, and some nodes may run.
    Starting,
}

/// Checks that a namespace has no chain of this name, except for an interrupted restore of the same backup.
pub(super) async fn name(
    store: &ClusterStore,
    head: &Head,
    home: &str,
) -> anyhow::Result<Progress> {
    HeadVersion::of("", head).check()?;
    let chain = &head.chain;
    let Some(there) = store.load_head().await?.map(|it| it.head) else {
        return Ok(Progress::NotBegun);
    };
    let is_same = there.uid == head.uid;
    let purge = suggest!("delete", chain, "--purge").in_namespace(home);
    match there.restored_backup() {
        Some(id) if is_same && Some(id) == head.restored_backup() => return Ok(Progress::Filling),
        Some(_) => bail!(
            "chain `{chain}` is being restored in namespace `{home}` from another backup\nhint: finish that \
             restore, or delete the partly restored chain: {purge}"
        ),
        None => {}
    }
    if is_same
        && there.phase != Phase::Tombstone
        && there.starting_backup() == head.restored_backup()
    {
        return Ok(Progress::Starting);
    }
    if is_same && there.phase == Phase::Tombstone {
        bail!(
            "chain `{chain}` was deleted in namespace `{home}`, but its keys and volumes still exist\nhint: to \
             recreate the chain from them, run: {}\nhint: to restore the backup instead, first delete them: \
             {purge}",
            suggest!("create", chain).in_namespace(home)
        );
    }
    bail!(
        "chain `{chain}` already exists in namespace `{home}`\nhint: restore into another namespace with -n, \
         or first delete the existing chain and all of its data: {purge}"
    )
}

/// Checks that no other namespace of the chain is in use by one whose record is elsewhere, as by the original with its
/// organisations. Its keys and volumes there would be written over, and whoever deletes it would take them from this one.
pub(super) async fn other_namespaces(
    clusters: &Clusters,
    head: &Head,
    home: &str,
    original_is_gone: bool,
) -> anyhow::Result<()> {
    let chain = &head.chain;
    let places = head.subjects.values().map(SubjectRecord::location);
    let places: BTreeSet<ClusterNamespace<'_>> = places.collect();
    let is_home = |it: &ClusterNamespace<'_>| *it == ClusterNamespace::home(home);
    for place in places.into_iter().filter(|it| !is_home(it)) {
        let there = clusters.of(place.cluster)?.in_namespace(place.namespace);
        let store = ClusterStore::new(&there, chain, &head.uid, place.namespace);
        let reference = match store.load_head().await {
            Ok(None) => continue,
            Ok(Some(_)) => bail!(
                "chain `{chain}` already exists in {place}, which the restored chain needs\nhint: restore into another \
                 cluster, or first delete the existing chain and all of its data"
            ),
            Err(StoreError::HomeElsewhere { home_reference, .. }) => home_reference,
            Err(fault) => return Err(fault.into()),
        };
        let is_free = match home_of(&there, &reference).await {
            Ok(_) => false,
            Err(ClusterError::HomeMissing { .. }) => true,
            Err(ClusterError::HomeInOtherCluster { .. } | ClusterError::HomeForbidden { .. }) => {
                original_is_gone
            }
            Err(fault) => return Err(fault.into()),
        };
        if !is_free || reference.uid != head.uid {
            let its = &reference.home;
            bail!(
                "the restore would overwrite keys and volumes in {place} that belong to chain `{chain}` in \
                 {its}\nhint: restore into another cluster, or first delete that chain and all of its data: {}",
                suggest!("delete", chain, "--purge")
                    .in_context(its.context.as_deref().unwrap_or_default())
                    .in_namespace(&its.namespace)
            );
        }
    }
    Ok(())
}

/// Checks that the storage classes are there that the chain names.
pub(super) async fn storage_classes(clusters: &Clusters, spec: &ChainSpec) -> anyhow::Result<()> {
    let Some(kind) = ApiKind::known("storage.k8s.io", "StorageClass") else {
        return Ok(());
    };
    let mut all = vec![&spec.storage];
    if let Some(Nodes::List(nodes)) = &spec.nodes {
        // Nodes of other clusters have the classes of those.
        let here = nodes.iter().filter(|it| it.cluster.is_none());
        all.extend(here.map(|it| &it.storage));
    }
    let of_kinds: Vec<_> = all.iter().flat_map(|it| it.by_kind.values()).collect();
    all.extend(of_kinds);
    let names: BTreeSet<&String> = all.iter().filter_map(|it| it.class.as_ref()).collect();
    let home = clusters.of("")?;
    for name in names {
        match home.get(&kind, "", name).await {
            Ok(None) => bail!(
                "the chain's volumes use storage class `{name}`, which does not exist in this cluster\nhint: choose \
                 another class with --storage-class NAME; to list the classes, run: {}",
                Suggestion::kubectl(["get", "storageclass"])
            ),
            Err(fault) if !fault.is_forbidden() => return Err(fault.into()),
            _ => {}
        }
    }
    Ok(())
}
