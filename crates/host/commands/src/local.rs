//! Renders a chain without a cluster: in memory, or into a folder.

mod folder;
mod folder_guards;
mod gitops;

use std::path::PathBuf;

use anyhow::Result;
use chain_diagnostic::{Diagnose, Diagnostic};
use chain_model::state::memory::MemoryStore;
use chain_model::state::{ClusterNamespace, Vault};
use chain_process::parallel;
use chain_render::Resolved;
use chain_render::chain_update::{Prepared, Verb};
use chain_render::manifest::names::vault_name;
use chain_render::manifest::{Finished, Object};

pub use self::folder::{Written, write};
use chain_engine::Progress;
use chain_engine::change::{PrepareOptions, ResolvedRequest};

/// An error about an output folder that contains a chain whose keys cannot be found. The command must fail, because generating new
/// keys would create a different chain with the same name.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum FolderError {
    #[error("chain `{chain}` in {folder} was created {} --no-secrets, and its keys are in {keys}", if *.were_separate { "with" } else { "without" })]
    #[hint("{} --no-secrets, or use another directory", if *.were_separate { "add" } else { "remove" })]
    KeysElsewhere {
        chain: String,
        folder: PathBuf,
        keys: PathBuf,
        were_separate: bool,
    },
    #[error("{folder} contains chain `{chain}`, but its keys are missing from {keys}")]
    #[hint(
        "restore the keys, or use another \
         directory to create a chain with new keys"
    )]
    KeysMissing {
        chain: String,
        folder: PathBuf,
        keys: PathBuf,
    },
    #[error("{0}")]
    #[hint(
        "if this directory was never applied, or you have checked the running chain, use --allow-quorum-loss"
    )]
    Unsafe(Diagnostic),
}

/// Checks that the spec can be rendered, so that the caller does not save a spec that `create` would refuse. Does nothing for the
/// stored spec of an existing chain.
pub async fn validate(request: &ResolvedRequest) -> Result<()> {
    let (resolved, verb) = (&request.resolved, request.options.verb);
    if verb == Verb::Apply && resolved.source.path.is_none() {
        return Ok(());
    }
    render_without_addresses(request).await.map(drop)
}

/// Renders a new chain in memory, with placeholders for the addresses between clusters.
pub async fn render_without_addresses(request: &ResolvedRequest) -> Result<Prepared> {
    let (resolved, verb) = (&request.resolved, request.options.verb);
    let clusters = resolved.clusters();
    let options = PrepareOptions {
        placeholder_addresses: true,
        ..request.prepare_options(&clusters)
    };
    let store = MemoryStore::new(&resolved.chain);
    Ok(request.prepare(&store, verb, &options).await?)
}

/// Renders a new chain in memory.
pub async fn render(request: &ResolvedRequest, progress: &Progress) -> Result<Prepared> {
    let store = MemoryStore::new(&request.resolved.chain);
    let clusters = request.resolved.clusters();
    let options = request.prepare_options(&clusters);
    let prepared = request
        .prepare(&store, request.options.verb, &options)
        .await?;
    request.report_notes(&prepared, progress);
    Ok(prepared)
}

/// Returns the Secrets for the keys that this run has generated. `prepared.objects` does not include these Secrets, so a complete
/// manifest needs both.
pub fn new_key_secrets(prepared: &Prepared, resolved: &Resolved) -> Result<Vec<Finished>> {
    let locations = prepared.locations();
    let secrets = parallel::map(&prepared.outcome.vaults, 32, |vault| {
        let location = locations
            .get(vault.subject.as_str())
            .copied()
            .unwrap_or(ClusterNamespace::home(&resolved.namespace));
        let name = vault_name(&resolved.chain, &vault.subject, vault.version);
        key_secret(resolved, location, &name, vault).map(Finished::from)
    });
    secrets.into_iter().collect()
}

/// Returns the Secret that `create` writes for these keys.
fn key_secret(
    resolved: &Resolved,
    location: ClusterNamespace<'_>,
    name: &str,
    vault: &Vault,
) -> Result<Object> {
    let value = chain_cluster::vault_manifest(&resolved.chain, location.namespace, name, vault)?;
    Ok(Object {
        cluster: location.cluster.to_owned(),
        value,
    })
}
