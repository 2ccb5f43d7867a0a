//! `create` and `apply` without a cluster: the objects are printed, or written into a folder.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use serde_json::json;

use super::gitops_output::write_gitops;
use super::{
    Change, DryRun, Output, PrepareOptions, ResolvedRequest, print_objects, print_plugin_notes,
};
use crate::commands::leave_to_exit;
use crate::ui::{Level, Message, Printer};
use chain_model::state::directory::DirectoryStore;
use chain_model::state::memory::MemoryStore;
use chain_model::state::{ClusterNamespace, Store, SubjectRecord, Vault};
use chain_process::parallel;
use chain_render::Resolved;
use chain_render::chain_update::{self, Prepared, Verb};
use chain_render::gitops::vault_files;
use chain_render::manifest::{Finished, Object, yaml};
use chain_render::output_dir::{OutputDir, OutputFile, manifests_of, subject_files};
use chain_render::quorum::broken_quorums;
use chain_render::shape::vault_name;

impl Change {
    async fn prepare_without_cluster<S: Store>(
        &self,
        store: &S,
        verb: Verb,
        request: &ResolvedRequest,
    ) -> anyhow::Result<Prepared> {
        let prepare_options = PrepareOptions {
            keep_files: self.output_dir.is_some(),
            renew: &request.renew,
            clusters: &request.resolved.clusters(),
            placeholder_addresses: false,
        };
        Ok(request.prepare(store, verb, &prepare_options).await?)
    }

    /// Computes the chain's objects in memory, so that `-o spec` prints no file that `create` would refuse. The spec of
    /// an existing chain needs no such check.
    pub(super) async fn validate_in_memory(
        &self,
        verb: Verb,
        request: &ResolvedRequest,
    ) -> anyhow::Result<()> {
        if verb == Verb::Apply && request.resolved.source.path.is_none() {
            return Ok(());
        }
        let prepare_options = PrepareOptions {
            keep_files: false,
            renew: &request.renew,
            clusters: &request.resolved.clusters(),
            placeholder_addresses: true,
        };
        let store = MemoryStore::new(&request.resolved.chain);
        request.prepare(&store, verb, &prepare_options).await?;
        Ok(())
    }

    /// Prints the objects of a new chain, or what would be created.
    pub(super) async fn preview_new_chain(
        &self,
        verb: Verb,
        request: &ResolvedRequest,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let store = MemoryStore::new(&request.resolved.chain);
        let prepared = self.prepare_without_cluster(&store, verb, request).await?;
        print_plugin_notes(&prepared, &request.resolved, printer);
        match self.output {
            Some(format) => Self::print_with_keys(format, &prepared, &request.resolved, printer)?,
            None => {
                for object in &prepared.objects {
                    printer.line(&format!("{} created (dry run)", object.display()))?;
                }
            }
        }
        leave_to_exit(prepared);
        Ok(true)
    }

    /// Prints all objects, and the Secrets with the keys that were made in this run.
    pub(super) fn print_with_keys(
        format: Output,
        prepared: &Prepared,
        resolved: &Resolved,
        printer: &Printer,
    ) -> anyhow::Result<()> {
        let vaults = new_vault_objects(prepared, resolved)?;
        if printer.out_is_terminal() && format != Output::Name && !vaults.is_empty() {
            printer.warning(
                "the output contains private keys; use -o name to omit them, or --output-dir to write them to files",
            );
        }
        print_objects(format, vaults.iter().chain(&prepared.objects), printer)
    }

    /// Writes the chain's files, manifests and keys into a folder.
    pub(super) async fn write_folder(
        &self,
        folder: &std::path::Path,
        verb: Verb,
        request: &ResolvedRequest,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let resolved = &request.resolved;
        let output = OutputDir::new(folder, self.no_secrets);
        if self.dry_run != DryRun::None {
            bail!(
                "--output-dir cannot be combined with --dry-run: it writes files and does not contact a cluster"
            );
        }
        if self.output.is_some() {
            bail!(
                "--output-dir cannot be combined with -o: it writes files and prints their names"
            );
        }
        self.check_key_folder(folder, &output, resolved)?;
        let store = DirectoryStore::open(&output.state(&resolved.chain), &resolved.chain)?;
        // Nobody else works on a folder: a chain that exists there is changed, as `apply` would.
        let verb = if store.load_head().await?.is_some() && verb == Verb::Create {
            Verb::Apply
        } else {
            verb
        };
        let mut prepared = self.prepare_without_cluster(&store, verb, request).await?;
        print_plugin_notes(&prepared, resolved, printer);
        if !self.allow_quorum_loss {
            warn_of_quorum_loss(request, &prepared, printer).await?;
        }
        let lock_request = request.entropy.lock_request("create");
        // `.gitignore` comes before the first key.
        let ignored = output.ignore_secrets(&[])?;
        if prepared.writes() {
            prepared.commit(&store, resolved, &lock_request).await?;
        }
        // An earlier run may have stopped after its vaults: they are read, so that no file is missing.
        let vaults = all_vaults(&store).await?;
        let kept = vaults.iter().map(|(_, _, vault)| vault);
        let mut files = subject_files(&prepared, &prepared.outcome.files, kept);
        let mut secrets = vaults
            .iter()
            .map(|(it, name, vault)| vault_object(resolved, it.location(), name, vault))
            .collect::<anyhow::Result<Vec<_>>>()?;
        secrets.sort_by(|a, b| a.cluster.cmp(&b.cluster));
        let objects = std::mem::take(&mut prepared.objects);
        let objects = parallel::map(objects, 64, Finished::into_object);
        files.extend(manifests(resolved, "", &objects, false)?);
        files.extend(manifests(resolved, "-secrets", &secrets, true)?);
        let is_secret = |it: &&Object| it.kind() == "Secret";
        secrets.extend(objects.iter().filter(is_secret).cloned());
        secrets.sort_by(|a, b| a.cluster.cmp(&b.cluster));
        files.extend(vault_files(&secrets)?);
        let namespaces = namespaces(resolved, objects.iter().chain(&secrets));
        files.extend(namespace_files(resolved, &namespaces)?);
        let ignored = output.ignore_secrets(&files)?.or(ignored);
        let mut written = output.write(&files)?;
        chain_update::finish(&store, &prepared.revision, &lock_request.holder, None).await?;
        // These hold the records, as they are in the end.
        let gitops = write_gitops(
            folder,
            &store,
            resolved,
            &prepared,
            &namespaces,
            &objects,
            &secrets,
        );
        written.extend(gitops.await?);
        if let Some(path) = &ignored {
            printer.line(&format!("{} written", path.display()))?;
            printer.note(&format!(
                "{} excludes the private keys in its directory from Git",
                path.display()
            ));
        }
        for path in &written {
            printer.line(&format!("{} written", path.display()))?;
        }
        if written.is_empty() {
            printer.line(&format!("{} unchanged", folder.display()))?;
        }
        leave_to_exit((prepared, objects, files));
        Ok(true)
    }
}

impl Change {
    /// Refuses a folder whose chain has its keys elsewhere: with new keys it would be another chain of the same name.
    fn check_key_folder(
        &self,
        folder: &std::path::Path,
        output: &OutputDir,
        resolved: &Resolved,
    ) -> anyhow::Result<()> {
        let (chain, shown) = (&resolved.chain, folder.display());
        let state = output.state(chain);
        if state.join("head.json").exists() {
            return Ok(());
        }
        let other = OutputDir::new(folder, !self.no_secrets).state(chain);
        if other.join("head.json").exists() {
            let (was, hint) = if self.no_secrets {
                ("without", "remove --no-secrets")
            } else {
                ("with", "add --no-secrets")
            };
            bail!(
                "chain `{chain}` in {shown} was created {was} --no-secrets, and its keys are in {}\nhint: {hint}, or use another directory",
                other.display()
            );
        }
        if folder.join(format!("{chain}.yaml")).exists() {
            bail!(
                "{shown} contains chain `{chain}`, but its keys are missing from {}\nhint: restore the keys, or use another \
                 directory to create a chain with new keys",
                state.display()
            );
        }
        Ok(())
    }
}

/// Warns if the chain would halt when the folder is applied. This is no error, because the folder may never have been applied, and
/// the voters may have changed in the cluster.
async fn warn_of_quorum_loss(
    request: &ResolvedRequest,
    prepared: &Prepared,
    printer: &Printer,
) -> anyhow::Result<()> {
    let chain = &request.resolved.chain;
    for problem in broken_quorums(&request.resolved, prepared, &request.runtime).await? {
        let text = format!(
            "chain `{chain}` loses quorum and halts if you apply these manifests: {problem}"
        );
        let hint = "restore the nodes, or remove their votes from the running chain first; --allow-quorum-loss turns this warning off";
        printer.message(&Message::new(Level::Warning, text).hint(Some(hint)));
    }
    Ok(())
}

/// The Secrets with the keys that were made in this run. With them the other objects make a complete manifest.
fn new_vault_objects(prepared: &Prepared, resolved: &Resolved) -> anyhow::Result<Vec<Finished>> {
    let locations = prepared.locations();
    let made = parallel::map(&prepared.outcome.vaults, 32, |vault| {
        let location = locations
            .get(vault.subject.as_str())
            .copied()
            .unwrap_or(ClusterNamespace::home(&resolved.namespace));
        let name = vault_name(&resolved.chain, &vault.subject, vault.version);
        vault_object(resolved, location, &name, vault).map(Finished::from)
    });
    made.into_iter().collect()
}

/// The namespaces of the objects, without the home, sorted by cluster.
fn namespaces<'a>(resolved: &Resolved, objects: impl Iterator<Item = &'a Object>) -> Vec<Object> {
    let mut all: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let clusters = resolved.clusters();
    for object in objects {
        let home = clusters.get(&object.cluster).map(|it| &it.namespace);
        let namespace = object.namespace();
        if !namespace.is_empty() && *namespace != **home.unwrap_or(&resolved.namespace) {
            all.entry(&object.cluster).or_default().insert(namespace);
        }
    }
    let mut objects = Vec::new();
    for (cluster, names) in all {
        objects.extend(names.into_iter().map(|name| Object {
            cluster: cluster.to_owned(),
            value: json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
        }));
    }
    objects
}

/// Namespaces in one file for each cluster that has some. `kubectl apply` needs them first: the names of the files sort
/// that way.
fn namespace_files(resolved: &Resolved, namespaces: &[Object]) -> anyhow::Result<Vec<OutputFile>> {
    let clusters = namespaces.chunk_by(|a, b| a.cluster == b.cluster);
    let file = |objects: &[Object]| {
        let folder = manifests_of(objects.first().map_or("", |it| it.cluster.as_str()));
        Ok(OutputFile {
            path: format!("{folder}/{}-namespaces.yaml", resolved.chain),
            bytes: Some(yaml::documents(objects)?),
            ..OutputFile::default()
        })
    };
    clusters.map(file).collect()
}

/// Objects as files, one for each cluster: `CHAIN.yaml` for the home, `CHAIN.CLUSTER.yaml` for others. Each is linked
/// from the folder that has the manifests of that cluster alone.
fn manifests(
    resolved: &Resolved,
    suffix: &str,
    objects: &[Object],
    secret: bool,
) -> anyhow::Result<Vec<OutputFile>> {
    // Objects are sorted by their clusters, the home first.
    let (home, others) = objects.split_at(objects.partition_point(|it| it.cluster.is_empty()));
    let others = others.chunk_by(|a, b| a.cluster == b.cluster);
    let parts = std::iter::once(("", home))
        .chain(others.filter_map(|part| Some((part.first()?.cluster.as_str(), part))));
    let mut files = Vec::new();
    for (cluster, objects) in parts {
        let dot = if cluster.is_empty() { "" } else { "." };
        let name = format!("{}{dot}{cluster}{suffix}.yaml", resolved.chain);
        files.push(OutputFile {
            path: format!("{}/{name}", manifests_of(cluster)),
            secret,
            link: Some(name.clone()),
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

/// Every vault that the head lists, each with the record of its subject and the name of its Secret. For folders only:
/// from a cluster no key is read again.
async fn all_vaults<S: Store>(store: &S) -> anyhow::Result<Vec<(SubjectRecord, String, Vault)>> {
    let mut vaults = Vec::new();
    if let Some(stored) = store.load_head().await? {
        for (id, record) in stored.head.subjects.iter().filter(|(_, it)| !it.retired) {
            for listed in &record.vaults {
                let vault = store.read_vault(record.location(), id, listed).await?;
                vaults.push((record.clone(), listed.name.clone(), vault));
            }
        }
    }
    Ok(vaults)
}

/// A vault as the Secret that `create` writes.
fn vault_object(
    resolved: &Resolved,
    location: ClusterNamespace<'_>,
    name: &str,
    vault: &Vault,
) -> anyhow::Result<Object> {
    let value = chain_cluster::vault_manifest(&resolved.chain, location.namespace, name, vault)?;
    Ok(Object {
        cluster: location.cluster.to_owned(),
        value,
    })
}
