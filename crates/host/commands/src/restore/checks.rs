//! Checks before a restore: the name and the namespaces are free, and the storage classes exist.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::object_api::ApiKind;
use chain_cluster::{ClusterError, ClusterStore, Clusters, home_of};
use chain_diagnostic::suggest;
use chain_model::finding::Finding;
use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::{
    ClusterNamespace, Head, HeadVersion, Phase, Store as _, StoreError, SubjectRecord,
};

use super::RestoreError;
use chain_engine::acceptance::Builds;
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_model::state::Revision;
use chain_render::{Inputs, resolve_pinned, settings};

/// The progress that an earlier, interrupted restore of the same backup has made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// There was no earlier run.
    NotBegun,
    /// The earlier restore did not finish writing the data to the volumes.
    Filling,
    /// The earlier restore has written all data to the volumes, and may have started some nodes.
    Starting,
    /// There was no earlier run, and the chain still has its state.
    Exists,
}

/// Checks that no other chain has the name in the target namespace. Returns how far an interrupted restore of the same backup got, and the
/// existing state record.
pub(super) async fn name(
    store: &ClusterStore,
    head: &Head,
    home: &str,
) -> Result<(Stage, Option<Head>)> {
    HeadVersion::of("", head).check()?;
    let Some(existing) = store.load_head().await?.map(|stored| stored.head) else {
        return Ok((Stage::NotBegun, None));
    };
    let (chain, home) = (head.chain.clone(), home.to_owned());
    let (is_same, backup) = (existing.uid == head.uid, head.restored_backup());
    let journal = existing.journal();
    let stage = match existing.restored_backup() {
        Some(id) if is_same && Some(id) == backup => Ok(Stage::Filling),
        Some(_) if journal.partial.is_some() => {
            Err(RestoreError::OtherPartialRestore { chain, home })
        }
        Some(_) => Err(RestoreError::OtherRestore { chain, home }),
        None if !is_same || existing.is_being_deleted() => {
            Err(RestoreError::Exists { chain, home })
        }
        None if existing.is_being_rebuilt() => Err(RestoreError::Rebuilding(
            existing.unfinished_finding(&home).hints,
        )),
        None if existing.phase == Phase::Tombstone => Ok(Stage::Exists),
        None if existing.starting_backup() == backup => Ok(Stage::Starting),
        None if !journal.unconfirmed.is_empty() => Err(RestoreError::OtherRestore { chain, home }),
        None => Ok(Stage::Exists),
    };
    Ok((stage?, Some(existing)))
}

/// Returns the refusal for a chain that has all its keys and volumes.
pub(super) fn nothing_missing(head: &Head, home: String) -> RestoreError {
    let chain = head.chain.clone();
    if head.phase == Phase::Tombstone {
        return RestoreError::Deleted { chain, home };
    }
    if !Finding::of_lost_volumes(head, &home).is_empty() {
        return RestoreError::VolumesReplaced { chain, home };
    }
    RestoreError::Intact { chain, home }
}

/// Checks that no other chain, such as the original chain, uses the secondary namespaces of this chain.
///
/// If two chains shared a namespace, the restore would overwrite the other chain's keys and volumes. Deleting the other chain later would
/// also delete the keys and volumes of the restored chain.
pub(super) async fn other_namespaces(
    clusters: &Clusters,
    head: &Head,
    home: &str,
    original_is_gone: bool,
) -> Result<()> {
    let chain = &head.chain;
    let places = head.subjects.values().map(SubjectRecord::location);
    let others = places.filter(|place| *place != ClusterNamespace::home(home));
    for place in others.collect::<BTreeSet<_>>() {
        let there = clusters.of(place.cluster)?.in_namespace(place.namespace);
        let store = ClusterStore::new(&there, chain, &head.uid, place.namespace);
        let reference = match store.load_head().await {
            Ok(None) => continue,
            Ok(Some(_)) => {
                let (chain, place) = (chain.clone(), place.to_string());
                return Err(RestoreError::ExistsElsewhere { chain, place }.into());
            }
            Err(StoreError::HomeElsewhere { home_reference, .. }) => home_reference,
            Err(error) => return Err(error.into()),
        };
        let is_free = match home_of(&there, &reference).await {
            Ok(_) => false,
            Err(ClusterError::HomeMissing { .. }) => true,
            Err(ClusterError::HomeInOtherCluster { .. } | ClusterError::HomeForbidden { .. }) => {
                original_is_gone
            }
            Err(error) => return Err(error.into()),
        };
        if !is_free || reference.uid != head.uid {
            let owner = &reference.home;
            return Err(RestoreError::WouldOverwrite {
                place: place.to_string(),
                chain: chain.clone(),
                owner: owner.to_string(),
                purge: suggest!("delete", chain, "--purge")
                    .in_context(owner.context.as_deref().unwrap_or_default())
                    .in_namespace(&owner.namespace),
            }
            .into());
        }
    }
    Ok(())
}

/// Checks that the storage classes in the spec exist.
pub(super) async fn storage_classes(clusters: &Clusters, spec: &ChainSpec) -> Result<()> {
    let Some(kind) = ApiKind::known("storage.k8s.io", "StorageClass") else {
        return Ok(());
    };
    let mut settings = vec![&spec.storage];
    if let Some(Nodes::List(nodes)) = &spec.nodes {
        // Check only nodes in this cluster. Nodes in other clusters use the StorageClasses of those clusters.
        let here = nodes.iter().filter(|node| node.cluster.is_none());
        settings.extend(here.map(|node| &node.storage));
    }
    let of_kinds: Vec<_> = settings
        .iter()
        .flat_map(|storage| storage.by_kind.values())
        .collect();
    settings.extend(of_kinds);
    let names: BTreeSet<&String> = settings
        .iter()
        .filter_map(|storage| storage.class.as_ref())
        .collect();
    let home = clusters.of("")?;
    for name in names {
        match home.get(&kind, "", name).await {
            Ok(None) => return Err(RestoreError::StorageClassMissing(name.clone()).into()),
            Err(error) if !error.is_forbidden() => return Err(error.into()),
            _ => {}
        }
    }
    Ok(())
}

/// Asks the user to accept the plugin builds in the backup, and checks that the spec is valid for the available plugins. If the request
/// upgrades a plugin, removes the old default values of that plugin from the spec.
pub(super) async fn plugins(
    engine: &chain_engine::Engine,
    accepted: &[String],
    file: &mut ChainFile,
    revision: &Revision,
    archives: &BTreeMap<String, Vec<u8>>,
) -> anyhow::Result<chain_render::Resolved> {
    let (mut catalog, mut loaded) = (engine.catalog.clone(), LoadedSpec::default());
    loaded
        .accepted_plugins
        .extend(catalog.accepted_names(accepted));
    let is_needed = |name: &str| !loaded.accepted_plugins.contains(name);
    let declined = engine
        .acceptance
        .review(
            &catalog,
            &Builds::Backup(archives),
            &file.spec.plugins,
            &is_needed,
        )
        .await?;
    settings::remove_defaults(&mut file.spec, revision, &loaded.accepted_plugins, &catalog);
    loaded.file = file.clone();
    let namespace = file.metadata.namespace.clone().unwrap_or_default();
    declined.check(
        resolve_pinned(Inputs { loaded, namespace }, &mut catalog).map_err(anyhow::Error::from),
    )
}
