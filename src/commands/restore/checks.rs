//! What is refused before a chain is restored: a name that is taken, and storage that is not there.

use std::collections::BTreeSet;

use anyhow::bail;

use crate::cluster::object_api::ApiKind;
use crate::cluster::{ClusterError, ClusterStore, Clusters, home_of};
use crate::spec::{ChainSpec, Nodes};
use crate::state::{
    ClusterNamespace, Head, HeadVersion, Phase, Store as _, StoreError, SubjectRecord,
};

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
    match there.restored_backup() {
        Some(id) if is_same && Some(id) == head.restored_backup() => return Ok(Progress::Filling),
        Some(_) => bail!(
            "chain `{chain}` is being restored in namespace `{home}` from another backup\nhint: go on with that one, or remove what there is of it: kubectl chain delete {chain} --purge -n {home}"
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
            "chain `{chain}` was deleted in namespace `{home}`, and its keys and volumes are there\nhint: kubectl chain create {chain} -n {home} revives it; to have the data of the backup instead, first kubectl chain delete {chain} --purge -n {home}"
        );
    }
    bail!(
        "there is a chain `{chain}` in namespace `{home}`\nhint: restore into another namespace with -n, or first remove that one with all of its data: kubectl chain delete {chain} --purge -n {home}"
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
                "there is a chain `{chain}` in {place}, which the one in the backup needs\nhint: restore into another cluster, or first remove that one with all of its data"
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
                "{place} has keys and volumes of the chain `{chain}` whose home is {its}, and they would be written over\nhint: restore into another cluster, or first remove that chain with all of its data: kubectl chain delete {chain} --purge {}",
                its.flags()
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
                "this cluster has no storage class `{name}`, which volumes of the chain have\nhint: --storage-class NAME gives them another; kubectl get storageclass lists them"
            ),
            Err(fault) if !fault.is_forbidden() => return Err(fault.into()),
            _ => {}
        }
    }
    Ok(())
}
