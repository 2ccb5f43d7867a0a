//! Writes the part of an output folder that Argo CD and Flux apply.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::record_manifests;
use chain_model::state::Store;
use chain_render::Resolved;
use chain_render::chain_update::Prepared;
use chain_render::manifest::Object;
use chain_workspace::gitops::{GitOpsSource, PreviousFolder};
use chain_workspace::output_dir::borrowed;
use chain_workspace::output_folder::{Changes, Part};

use chain_workspace::output_folder::Folder;

/// Writes the folders that Argo CD and Flux apply. The chain's state and revision are read from `store` instead of from `prepared`.
/// That way, a run without changes produces identical files.
pub(super) async fn write<S: Store>(
    folder: &Folder,
    store: &S,
    resolved: &Resolved,
    prepared: &Prepared,
    objects: Vec<&Object>,
    secrets: &[Object],
) -> Result<Changes> {
    let Some(stored) = store.load_head().await? else {
        return Ok(Changes::default());
    };
    let mut head = stored.head;
    head.lock = None;
    let revision = store.read_revision(head.revision).await?;
    let public = store.read_public(&revision.public).await?;
    let mut folders = Vec::new();
    for digest in &public.folders {
        folders.push(store.read_folder(digest).await?);
    }
    let records = record_manifests(&head, &resolved.namespace, &revision, &public, &folders)?;
    let records: Vec<Object> = records
        .into_iter()
        .map(|(cluster, value)| Object { cluster, value })
        .collect();
    let mut objects: Vec<&Object> = objects.into_iter().chain(&records).collect();
    let clusters: BTreeSet<&str> = objects
        .iter()
        .map(|object| object.cluster.as_str())
        .collect();
    let previous = PreviousFolder::read(&folder.path, &clusters)?;
    let is_running = head.revision > 1 || previous.needs_rollout(&objects);
    let retained = previous.retained(&objects, head.revision);
    objects.extend(&retained);
    let source = GitOpsSource {
        chain: &resolved.chain,
        namespace: &resolved.namespace,
        objects,
        secrets,
        rollout: &resolved.stack.plugin.descriptor.rollout,
        subjects: &prepared.outcome.subjects,
        is_running,
    };
    let (files, first_start) = (source.files()?, previous.first_start_files()?);
    let unrecorded = &borrowed(&first_start);
    let (output, part) = (folder.output(), Part::GitOps { unrecorded });
    Ok(output.write(&resolved.chain, part, &borrowed(&files))?)
}
