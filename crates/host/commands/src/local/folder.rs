//! Writes the files, manifests and keys of a chain into a folder.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::Result;
use chain_model::state::{Store, SubjectRecord, Vault};
use chain_process::parallel;
use chain_render::Resolved;
use chain_render::chain_update::ChainUpdateError;
use chain_render::chain_update::{Prepared, Verb};
use chain_render::manifest::{Finished, Object, yaml};
use chain_transaction::Transaction;
use chain_workspace::directory::DirectoryStore;
use chain_workspace::gitops::PreviousFolder;
use chain_workspace::gitops::vault_files;
use chain_workspace::output_dir::{Link, OutputFile, borrowed, files_of_subjects, manifests_of};
use chain_workspace::output_folder::Folder;
use chain_workspace::output_folder::{Changes, OutputFolder, Part};
use serde_json::json;

use super::{FolderError, folder_guards, gitops, key_secret};
use chain_engine::Progress;
use chain_engine::change::{PrepareOptions, ResolvedRequest};

/// The result of [`Folder::write`].
pub struct Written {
    /// The `.gitignore` file that excludes the keys, if it changed.
    pub gitignore: Option<PathBuf>,
    /// The other files that changed.
    pub paths: Vec<PathBuf>,
    /// The obsolete files that were removed.
    pub removed: Vec<PathBuf>,
    /// The obsolete files that remain, because the user has modified them.
    pub modified: Vec<PathBuf>,
    /// Set if the `gitops/` subfolder already belongs to another chain. Holds that chain's name. In that case, `gitops/` is left
    /// unchanged.
    pub gitops_owner: Option<String>,
    /// Keeps the rendered data alive, only so that it is freed later. Freeing this data takes 5% of the run time. A program can save
    /// that time by exiting without dropping this value.
    _rendered: (Prepared, Vec<Object>, Vec<OutputFile>),
}

/// Creates or changes the chain in this folder.
pub async fn write(
    folder: &Folder,
    request: &mut ResolvedRequest,
    progress: &Progress,
) -> Result<Written> {
    let chain = &request.resolved.chain;
    check_keys(folder, chain)?;
    let store = folder.output().store(chain)?;
    let mut transaction = None;
    let result = write_to(folder, request, &store, &mut transaction, progress).await;
    match transaction {
        Some(failed) => failed.end_after(&store, async { result }).await,
        None => result,
    }
}

/// Writes the chain's state and files to the folder. If this function fails, `transaction` may still hold the chain's lock, and
/// the caller must release it.
async fn write_to(
    folder: &Folder,
    request: &mut ResolvedRequest,
    store: &DirectoryStore,
    transaction: &mut Option<Transaction>,
    progress: &Progress,
) -> Result<Written> {
    let output = folder.output();
    // If the chain already exists in the folder, treat `create` like `apply`. That is safe, because only one user works on a
    // folder.
    let verb = match (store.load_head().await?, request.options.verb) {
        (Some(_), Verb::Create) => Verb::Apply,
        (_, verb) => verb,
    };
    let clusters = request.resolved.clusters();
    let options = PrepareOptions {
        keep_files: true,
        ..request.prepare_options(&clusters)
    };
    let mut prepared = request.prepare(store, verb, &options).await?;
    if Box::pin(folder_guards::choose_options(
        request,
        &prepared,
        (store, verb),
        progress,
    ))
    .await?
    {
        let options = PrepareOptions {
            keep_files: true,
            ..request.prepare_options(&clusters)
        };
        prepared = request.prepare(store, verb, &options).await?;
    }
    let (request, resolved) = (&*request, &request.resolved);
    let chain = &resolved.chain;
    request.report_notes(&prepared, progress);
    Box::pin(folder_guards::check(request, &prepared, store, progress)).await?;
    let lock_request = request.entropy.lock_request("create");
    // Write `.gitignore` before any private key is written, so that Git never sees the keys.
    let gitignore = output.ignore_secrets(&[])?;
    let head = &prepared.head;
    if prepared.writes() || head.applied < head.revision || head.lock.is_some() {
        let records = prepared.records(resolved)?;
        transaction
            .insert(
                records
                    .begin(store, lock_request)
                    .await
                    .map_err(ChainUpdateError::from)?,
            )
            .commit(store, &records)
            .await
            .map_err(ChainUpdateError::from)?;
    }
    // Read all stored keys, not only the new keys. An earlier run may have been interrupted after it stored keys, but before it
    // wrote their files.
    let vaults = all_vaults(store).await?;
    let mut secrets = vaults
        .iter()
        .map(|(record, name, vault)| key_secret(resolved, record.location(), name, vault))
        .collect::<Result<Vec<_>>>()?;
    let objects = std::mem::take(&mut prepared.objects);
    let objects = parallel::map(objects, 64, Finished::into_object);
    let is_secret = |object: &Object| object.kind() == "Secret";
    let (rendered_secrets, objects): (Vec<_>, Vec<_>) = objects.into_iter().partition(is_secret);
    secrets.extend(rendered_secrets);
    secrets.sort_by(|a, b| a.cluster.cmp(&b.cluster));
    let mut files = manifests(resolved, "", &objects, false)?;
    files.extend(manifests(resolved, "-secrets", &secrets, true)?);
    files.extend(vault_files(&secrets)?);
    let namespaces = namespaces(resolved, objects.iter().chain(&secrets));
    files.extend(namespace_files(resolved, &namespaces)?);
    let keys: Vec<&Vault> = vaults.iter().map(|(_, _, vault)| vault).collect();
    let mut all_files = files_of_subjects(&prepared, &prepared.outcome.files, &keys);
    all_files.extend(borrowed(&files));
    let main = output.write(chain, Part::Main, &all_files)?;
    if let Some(transaction) = transaction {
        transaction.mark_applied(store, &prepared.revision).await?;
        transaction.end(store).await?;
    }
    *transaction = None;
    // Write the GitOps files last, because they contain a copy of the chain's final state.
    let applied = namespaces.iter().chain(&objects).collect();
    let gitops_owner = gitops_owner(folder, chain);
    let gitops = match gitops_owner {
        Some(_) => Changes::default(),
        None => gitops::write(folder, store, resolved, &prepared, applied, &secrets).await?,
    };
    Ok(Written {
        gitignore: main.gitignore.or(gitignore),
        paths: [main.written, gitops.written].concat(),
        removed: [main.removed, gitops.removed].concat(),
        modified: [main.modified, gitops.modified].concat(),
        gitops_owner,
        _rendered: (prepared, objects, files),
    })
}

/// Returns the name of another chain if the `gitops/` subfolder contains that chain's objects. These objects must not be
/// overwritten, because Argo CD or Flux would then prune that chain.
fn gitops_owner(folder: &Folder, chain: &str) -> Option<String> {
    let mut others = [false, true]
        .into_iter()
        .flat_map(|is_separate| OutputFolder::new(&folder.path, is_separate).chains())
        .filter(|other| other != chain)
        .peekable();
    others.peek()?;
    let previous = PreviousFolder::read(&folder.path, &[""].into()).ok()?;
    others.find(|other| previous.describes(other))
}

/// Fails if the chain's keys are stored in a different folder than this run expects.
fn check_keys(folder: &Folder, chain: &str) -> Result<(), FolderError> {
    let state = folder.output().state(chain);
    if state.join("head.json").exists() {
        return Ok(());
    }
    let were_separate = !folder.separate_secrets;
    let other = OutputFolder::new(&folder.path, were_separate).state(chain);
    let (chain, folder) = (chain.to_owned(), folder.path.clone());
    if other.join("head.json").exists() {
        return Err(FolderError::KeysElsewhere {
            chain,
            folder,
            keys: other,
            were_separate,
        });
    }
    if folder.join(format!("{chain}.yaml")).exists() {
        return Err(FolderError::KeysMissing {
            chain,
            folder,
            keys: state,
        });
    }
    Ok(())
}

/// Returns a Namespace object for each namespace that `objects` use, sorted by cluster. Primary namespaces are left out.
fn namespaces<'a>(resolved: &Resolved, objects: impl Iterator<Item = &'a Object>) -> Vec<Object> {
    let mut by_cluster: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let clusters = resolved.clusters();
    for object in objects {
        let primary = clusters
            .get(&object.cluster)
            .map(|record| &record.namespace);
        let namespace = object.namespace();
        if !namespace.is_empty() && *namespace != **primary.unwrap_or(&resolved.namespace) {
            by_cluster
                .entry(&object.cluster)
                .or_default()
                .insert(namespace);
        }
    }
    let mut objects = Vec::new();
    for (cluster, names) in by_cluster {
        objects.extend(names.into_iter().map(|name| Object {
            cluster: cluster.to_owned(),
            value: json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
        }));
    }
    objects
}

/// Returns one file of Namespace objects for each cluster that needs such a file. The file name sorts before the other manifests,
/// because `kubectl apply` must create the namespaces first.
fn namespace_files(resolved: &Resolved, namespaces: &[Object]) -> Result<Vec<OutputFile>> {
    let clusters = namespaces.chunk_by(|a, b| a.cluster == b.cluster);
    let file = |objects: &[Object]| {
        let folder = manifests_of(objects.first().map_or("", |object| object.cluster.as_str()));
        Ok(OutputFile {
            path: format!("{folder}/{}-namespaces.yaml", resolved.chain),
            bytes: Some(yaml::documents(objects)?),
            ..OutputFile::default()
        })
    };
    clusters.map(file).collect()
}

/// Returns one manifest per cluster: `CHAIN.yaml` for the primary cluster, and `CHAIN.CLUSTER.yaml` for the others. Each manifest
/// also gets a link in its cluster's `manifests` folder.
fn manifests(
    resolved: &Resolved,
    suffix: &str,
    objects: &[Object],
    secret: bool,
) -> Result<Vec<OutputFile>> {
    // The objects are sorted by cluster, and the primary cluster comes first.
    let (primary, others) =
        objects.split_at(objects.partition_point(|object| object.cluster.is_empty()));
    let others = others.chunk_by(|a, b| a.cluster == b.cluster);
    let parts = std::iter::once(("", primary))
        .chain(others.filter_map(|part| Some((part.first()?.cluster.as_str(), part))));
    let mut files = Vec::new();
    for (cluster, objects) in parts {
        let dot = if cluster.is_empty() { "" } else { "." };
        let name = format!("{}{dot}{cluster}{suffix}.yaml", resolved.chain);
        files.push(OutputFile {
            path: format!("{}/{name}", manifests_of(cluster)),
            secret,
            link: Some(Link::Symbolic(name.clone())),
            ..OutputFile::default()
        });
        files.push(OutputFile {
            path: name,
            bytes: Some(yaml::documents(objects)?),
            secret,
            ..OutputFile::default()
        });
    }
    Ok(files)
}

/// Reads all private keys of the chain from the folder's store. Returns each set of keys with its owner's record and the name of its
/// Secret. Keys are never read back from a cluster.
async fn all_vaults<S: Store>(store: &S) -> Result<Vec<(SubjectRecord, String, Vault)>> {
    let mut vaults = Vec::new();
    if let Some(stored) = store.load_head().await? {
        for (id, record) in stored
            .head
            .subjects
            .iter()
            .filter(|(_, record)| !record.retired)
        {
            for listed in &record.vaults {
                let vault = stored.head.read_vault(store, id, listed).await?;
                vaults.push((record.clone(), listed.name.clone(), vault));
            }
        }
    }
    Ok(vaults)
}
