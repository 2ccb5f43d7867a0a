//! Rebuilds the chain file from a chain's stored state. `get` prints this file. Commands that are run without a file use it as the starting
//! point for their changes.

use anyhow::{Context as _, Result};
use chain_cluster::live::common_metadata;
use chain_cluster::{ClusterError, Connection};
use chain_model::spec::{ChainFile, Metadata};
use chain_model::state::{Head, ObjectMetadata, Revision};

/// Returns the chain file for one revision of a chain that is stored in a cluster. `connection` must use the chain's primary namespace.
/// Fails if this version of the program cannot parse the stored spec.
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

/// Returns the labels and annotations that the chain file sets on every object. Older versions of this program did not store them in the
/// revision. In that case, reads them from the objects in the cluster.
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

/// Returns the chain file of a chain that is stored in a folder. Fails if this version of the program cannot parse the stored spec.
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
