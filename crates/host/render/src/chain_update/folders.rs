//! Checks the local folders of a spec, and loads the folders that a chain has stored.

use super::ChainUpdateError;
use crate::manifest::input::ChainLayout;
use crate::resolve::Resolved;
use crate::run::PipelineError;
use chain_model::state::{Head, PublicData, Store, StoreError};
use chain_pack::address;
use chain_pack::embedded_keys::inspect;
use chain_runtime::contract::Severity;
use chain_runtime::{Note, PluginError};

/// Loads folder archives from the store, and adds them to `layout`. Loads each folder that `public` lists, unless this command has already
/// read the folder from the local disk.
pub(crate) async fn load_stored<S: Store>(
    store: &S,
    resolved: &Resolved,
    head: &Head,
    public: &PublicData,
    layout: &mut ChainLayout,
) -> Result<(), ChainUpdateError> {
    for digest in &public.folders {
        if resolved.folders.packed.contains_key(digest) {
            continue;
        }
        let missing = || ChainUpdateError::FolderMissing {
            chain: resolved.chain.clone(),
            digest: digest.clone(),
        };
        // For a new chain, report the folder as missing without querying the store. Nothing is stored yet, and the cluster may not be
        // reachable.
        if head.revision == 0 {
            return Err(missing());
        }
        let archive = store
            .read_folder(digest)
            .await
            .map_err(|error| match error {
                StoreError::Missing { .. } => missing(),
                error => error.into(),
            })?;
        layout.configured.insert(address(digest), archive);
    }
    Ok(())
}

/// Fails if a local folder that the user passes contains a private key. Only warns if the folder is already stored with the chain, or
/// if the user has explicitly allowed the file.
pub(crate) fn check_keys(
    resolved: &Resolved,
    public: &PublicData,
) -> Result<Vec<(String, Note)>, PipelineError> {
    let plugin = resolved.stack.plugin.name();
    let mut warnings = Vec::new();
    for (digest, folder) in &resolved.folders.packed {
        let found = inspect(folder, public.folders.contains(digest)).unwrap_or_else(|error| {
            let message = format!("cannot check {}: {error}", folder.path.display());
            Some(Note::new(Severity::Error, "private-key", message))
        });
        let Some(found) = found else { continue };
        if found.severity == Severity::Error {
            return Err(PipelineError::Plugin(PluginError::Diagnosed {
                plugin: plugin.to_owned(),
                about: "chain".to_owned(),
                diagnostics: vec![found],
            }));
        }
        warnings.push((plugin.to_owned(), found));
    }
    Ok(warnings)
}
