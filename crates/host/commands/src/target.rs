//! Finds the stored chain to change when the user runs a command without a chain file.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::labels::meta;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterError, ClusterStore, Connection, heads, records};
use chain_model::spec::ChainFile;
use chain_model::state::{Phase, Store};
use chain_render::Resolved;
use chain_render::chain_update::ChainUpdateError;
use chain_render::resolve::DEFAULT_NAME;
use futures::future::join_all;

use chain_engine::plugin_builds::LOOKUP_TIMEOUT;
use chain_engine::stored::home_connection::follow_reference;
use chain_engine::stored::stored_spec::{file_in_folder, file_of};
use chain_engine::{Engine, Progress};
use chain_workspace::output_folder::Folder;

/// The result of looking for a chain.
#[derive(Debug, Default)]
pub struct Target {
    /// The stored chain file, or an empty file if the chain does not exist. The list of stopped nodes is omitted, so applying this file
    /// leaves those nodes stopped.
    pub file: ChainFile,
    /// The primary namespace.
    pub namespace: Option<String>,
    /// The chain's UID, if a cluster stores it.
    pub uid: Option<String>,
    /// Whether a cluster stores the chain. `None` if no cluster was asked.
    pub is_stored: Option<bool>,
    /// If the requested chain does not exist, the names of the other chains in the same namespace or folder.
    pub others: Vec<String>,
}

/// Finds the chain called `name` in a folder. If `name` is `None`, looks for the chain with the default name. That chain is selected only
/// if the folder contains no other chain.
pub async fn in_folder(folder: &Folder, name: Option<&str>) -> Result<Target> {
    let (output, mut target) = (folder.output(), Target::default());
    let chains = output.chains();
    let name = name.or(default_if_only(&chains));
    let Some(name) = name.filter(|name| chains.iter().any(|chain| chain == name)) else {
        target.others = chains;
        return Ok(target);
    };
    target.file.metadata.name = Some(name.to_owned());
    let store = output.store(name)?;
    if let Some(head) = store.load_head().await?.map(|stored| stored.head)
        && head.revision > 0
    {
        let revision = store.read_revision(head.revision).await?;
        target.file = file_in_folder(name, &revision)?;
        target.file.spec.stopped = None;
        target.namespace = head
            .subjects
            .get("chain")
            .map(|chain| chain.namespace.clone());
    }
    Ok(target)
}

/// Like [`in_folder`], but searches the namespace that the engine is connected to. If the chain does not exist and `list_others` is true,
/// lists the existing chains in [`Target::others`]. Fails if the chain was deleted.
pub async fn in_cluster(
    engine: &Engine,
    name: Option<&str>,
    list_others: bool,
    progress: &Progress,
) -> Result<Target> {
    find(engine, name, list_others, false, progress).await
}

/// Like [`in_cluster`], but calls [`Engine::lock`] before it reads the spec.
pub async fn locked_in_cluster(
    engine: &Engine,
    name: Option<&str>,
    list_others: bool,
    progress: &Progress,
) -> Result<Target> {
    find(engine, name, list_others, true, progress).await
}

async fn find(
    engine: &Engine,
    name: Option<&str>,
    list_others: bool,
    locks: bool,
    progress: &Progress,
) -> Result<Target> {
    let connection = Connection::open(&engine.connect).await?;
    let mut target = Target {
        namespace: Some(connection.namespace.clone()),
        ..Target::default()
    };
    if name.is_none() {
        target.others = chain_names(&connection).await?;
    }
    let Some(name) = name.or(default_if_only(&target.others)) else {
        return Ok(target);
    };
    let (connection, mut head) = follow_reference(connection, name, progress).await?;
    let store = ClusterStore::new(&connection, name, "", &connection.namespace);
    if locks && head.is_some() {
        Box::pin(engine.lock(&connection, name, progress)).await?;
        head = store.load_head().await?.map(|stored| stored.head);
    }
    target.is_stored = Some(head.is_some());
    let Some(head) = head else {
        if list_others {
            target.others = chain_names(&connection).await?;
        }
        return Ok(target);
    };
    if head.phase == Phase::Tombstone {
        let chain = name.to_owned();
        return Err(ChainUpdateError::Deleted { chain }.into());
    }
    target.namespace = Some(connection.namespace.clone());
    if head.revision == 0 {
        // The creation was interrupted before it stored a revision.
        target.file.metadata.name = Some(name.to_owned());
        return Ok(target);
    }
    let revision = store.read_revision(head.revision).await?;
    target.file = file_of(&connection, &head, &revision).await?;
    target.uid = Some(head.uid);
    target.file.spec.stopped = None;
    Ok(target)
}

/// Returns the stored file of a chain in the engine's namespace, or `None` if the chain does not exist or was deleted.
pub async fn stored_file(engine: &Engine, chain: &str) -> Result<Option<ChainFile>> {
    let connection = Connection::open(&engine.connect).await?;
    let store = ClusterStore::new(&connection, chain, "", &connection.namespace);
    let head = store.load_head().await?.map(|stored| stored.head);
    let Some(head) = head.filter(|head| head.revision > 0 && head.phase != Phase::Tombstone) else {
        return Ok(None);
    };
    let revision = store.read_revision(head.revision).await?;
    Ok(Some(file_of(&connection, &head, &revision).await?))
}

/// Whether the cluster stores this chain. False if the cluster does not respond within [`LOOKUP_TIMEOUT`].
pub async fn is_stored(engine: &Engine, resolved: &Resolved) -> bool {
    let lookup = async {
        let connection = Connection::open(&engine.connect).await?;
        let store = ClusterStore::new(&connection, &resolved.chain, "", &resolved.namespace);
        Ok::<_, ClusterError>(store.load_head().await?.is_some())
    };
    matches!(
        tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await,
        Ok(Ok(true))
    )
}

/// Returns the default chain name if the only existing chain has that name.
fn default_if_only(others: &[String]) -> Option<&'static str> {
    matches!(others, [one] if one == DEFAULT_NAME).then_some(DEFAULT_NAME)
}

/// The names of all chains that have objects in the connection's namespace.
async fn chain_names(connection: &Connection) -> Result<Vec<String>, ClusterError> {
    let found = records(connection, Some(&connection.namespace)).await?;
    let heads = found.heads.into_iter().map(|(_, head)| head.chain);
    let elsewhere = found
        .home_references
        .into_iter()
        .map(|(_, reference)| reference.chain);
    let names: BTreeSet<String> = heads.chain(elsewhere).collect();
    Ok(names.into_iter().collect())
}

/// Returns the namespaces that have a chain called `name`. If the user may not list `ConfigMaps` across the cluster, searches each
/// namespace that the user can list and read.
pub async fn namespaces_with(
    connection: &Connection,
    name: &str,
) -> Result<Vec<String>, ClusterError> {
    let found = match heads(connection, None).await {
        Err(error) if error.is_forbidden() => {
            let Some(kind) = ApiKind::known("", "Namespace") else {
                return Ok(Vec::new());
            };
            let listed = connection.list(&kind, "", ListQuery::default()).await;
            let namespaces = listed.unwrap_or_default();
            let reads = namespaces
                .iter()
                .map(|namespace| heads(connection, Some(meta(namespace, "name"))));
            join_all(reads)
                .await
                .into_iter()
                .flatten()
                .flatten()
                .collect()
        }
        found => found?,
    };
    let named = found
        .into_iter()
        .filter(|(_, head)| head.chain == name && head.phase != Phase::Tombstone);
    Ok(named.map(|(namespace, _)| namespace).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_name_is_assumed_only_for_the_only_chain() {
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(default_if_only(&names(&[DEFAULT_NAME])), Some(DEFAULT_NAME));
        assert_eq!(default_if_only(&names(&["shop"])), None);
        assert_eq!(default_if_only(&names(&["shop", DEFAULT_NAME])), None);
    }
}
