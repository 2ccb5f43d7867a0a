//! Loads the secrets that plugins read in `render`, such as a password that goes into a configuration file.
//!
//! Most plugins only mount their secrets and never read them, so no secret is loaded in advance. If a plugin tries to read a secret,
//! the host loads the secret and runs the plugins again.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::stream::{self, StreamExt as _};

use super::{ChainUpdateError, MAX_CONCURRENT};
use crate::resolve::{Resolved, split_key};
use crate::run::{Known, Outcome, PipelineError};
use chain_model::state::Store;
use chain_operate::secrets::Secrets;

/// Runs the plugins (`run`), and loads secrets on demand. If a third-party plugin tries to read a secret that is not loaded, loads that
/// plugin's secrets and calls `run` again. It loads them for all subjects at once, because a run stops at its first error and does not
/// report every missing secret.
pub(super) async fn run_with_secrets<S: Store>(
    store: &S,
    resolved: &Resolved,
    known: &mut Known,
    mut secrets: Secrets,
    run: impl Fn(&Known) -> Result<Outcome, PipelineError>,
) -> Result<Outcome, ChainUpdateError> {
    let third_party = resolved
        .all()
        .filter(|service| !service.plugin.is_built_in());
    let mut unloaded: BTreeSet<(String, String)> = third_party
        .map(|service| (service.role.clone(), service.instance.clone()))
        .collect();
    loop {
        known.secrets = Some(Arc::new(secrets.clone()));
        let result = run(known);
        let missed = secrets.take_missed().into_iter();
        let wanted: BTreeSet<(String, String)> = missed
            .map(|address| (address.role, address.instance))
            .filter(|service| unloaded.remove(service))
            .collect();
        if wanted.is_empty() {
            return Ok(result?);
        }
        drop(result);
        let is_wanted = |key: &str| {
            wanted
                .iter()
                .any(|(role, instance)| split_key(key) == (role.as_str(), instance.as_str()))
        };
        let mut reads = Vec::new();
        let subjects = known
            .head
            .iter()
            .flat_map(|head| head.subjects.iter().map(move |entry| (head, entry)));
        for (head, (id, record)) in subjects {
            let services = known.public.sealed.get(id).into_iter().flatten();
            let names: BTreeSet<&String> = services
                .filter(|(key, _)| is_wanted(key))
                .flat_map(|(_, items)| items.values())
                .collect();
            let listed = record
                .vaults
                .iter()
                .filter(|vault| !record.retired && names.contains(&vault.name));
            reads.extend(listed.map(|listed| head.read_vault(store, id, listed)));
        }
        let vaults: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT).collect().await;
        for vault in vaults {
            secrets.add(&vault?);
        }
    }
}
