//! The part of an output folder that Argo CD and Flux apply.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::Dir;
use chain_cluster::record_manifests;
use chain_model::state::Store;
use chain_render::Resolved;
use chain_render::chain_update::Prepared;
use chain_render::gitops::{FIRST_START, GitOpsSource, PreviousFolder, folder_of};
use chain_render::manifest::Object;
use chain_render::output_dir::OutputDir;

use crate::{ErrorContext as _, Result};

/// Writes `gitops/` below `folder`, and returns the paths that changed. The records are read from `store`, so that a run which
/// changes nothing gives the same bytes.
pub(super) async fn write<S: Store>(
    folder: &Path,
    store: &S,
    resolved: &Resolved,
    prepared: &Prepared,
    objects: Vec<&Object>,
    secrets: &[Object],
) -> Result<Vec<PathBuf>> {
    let Some(stored) = store.load_head().await? else {
        return Ok(Vec::new());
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
    let previous = PreviousFolder::read(folder, &clusters)?;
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
    let written = OutputDir::new(folder, false).write(&source.files()?)?;
    if is_running {
        for cluster in clusters {
            remove_first_start(folder, cluster)?;
        }
    }
    Ok(written)
}

fn remove_first_start(folder: &Path, cluster: &str) -> Result<()> {
    let path = Path::new(&folder_of(cluster)).join(FIRST_START);
    let root = Dir::open_ambient_dir(folder, ambient_authority());
    match root.and_then(|root| root.remove_dir_all(&path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result.context(format!("cannot remove {}", folder.join(&path).display())),
    }
}
