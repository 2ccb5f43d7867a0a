//! The file of a stored chain: `get` shows it, and commands without a file change it.

use crate::{ErrorContext as _, Result};
use chain_cluster::live::common_metadata;
use chain_cluster::{ClusterError, Connection};
use chain_model::spec::{ChainFile, Metadata};
use chain_model::state::{Head, ObjectMetadata, Revision};

/// The file of a chain in a cluster, as its current revision has it. The connection is that of its primary namespace.
///
/// # Errors
/// The spec does not fit this host, or the server does not answer.
pub async fn file_of(
    connection: &Connection,
    head: &Head,
    revision: &Revision,
) -> Result<ChainFile> {
    let metadata = metadata_of(connection, head, revision).await?;
    let mut file = with_metadata(&head.chain, revision, metadata)?;
    file.metadata.namespace = Some(connection.namespace.clone());
    Ok(file)
}

/// Labels and annotations that the user's file has for every object. A revision from an older host lacks them: then
/// they are read from the objects.
///
/// # Errors
/// The server does not answer.
pub async fn metadata_of(
    connection: &Connection,
    head: &Head,
    revision: &Revision,
) -> Result<ObjectMetadata, ClusterError> {
    Ok(match &revision.metadata {
        Some(metadata) => metadata.clone(),
        None => common_metadata(connection, head).await?,
    })
}

/// The file of a chain whose state is in a folder.
///
/// # Errors
/// The spec does not fit this host.
pub fn file_in_folder(chain: &str, revision: &Revision) -> Result<ChainFile> {
    let metadata = revision.metadata.clone().unwrap_or_default();
    with_metadata(chain, revision, metadata)
}

pub(super) fn with_metadata(
    chain: &str,
    revision: &Revision,
    metadata: ObjectMetadata,
) -> Result<ChainFile> {
    let ObjectMetadata {
        labels,
        annotations,
    } = metadata;
    Ok(ChainFile {
        metadata: Metadata {
            name: Some(chain.to_owned()),
            namespace: None,
            labels,
            annotations,
        },
        spec: chain_model::spec::ChainSpec::from_json(revision.spec.clone())
            .context(format!("cannot read the spec of chain `{chain}`"))?,
        ..ChainFile::default()
    })
}
