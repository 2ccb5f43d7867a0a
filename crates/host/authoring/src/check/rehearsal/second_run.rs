//! Checks that applying a chain is idempotent. Creates and stores a test chain, and then applies it again with a later time and a different
//! random seed. The second run must change nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::objects::{self, SeenParts};
use super::outputs::{all_outputs, changed_outputs};
use super::{
    CREATED_MS, NAMESPACE, RehearsalError, all_permissions, plugin_of, predictable, report,
    report_with_hint, run_inputs,
};
use crate::check::{Check, CheckedPlugin};
use chain_model::state::lock::LockRequest;
use chain_model::state::memory::MemoryStore;
use chain_model::state::{ClusterRecord, Vault};
use chain_render::Resolved;
use chain_render::chain_update::{RunSettings, Verb, prepare};
use chain_render::manifest::Finished;
use chain_render::resolve::service_key;
use chain_render::run::{CallOrder, Outcome, RunInputs};
use chain_runtime::Runtime;

/// Two random seeds: one for the run that creates the chain, and one for the second run. Both differ from the seed that the earlier checks
/// used.
const SEEDS: [u8; 2] = [8, 9];

/// Builds the `RunSettings` for creating or applying the in-memory test chain.
pub fn settings<'a>(
    runtime: &'a Runtime,
    run_inputs: &'a RunInputs,
    granted: &'a BTreeMap<String, BTreeSet<String>>,
    clusters: &'a BTreeMap<String, ClusterRecord>,
) -> RunSettings<'a> {
    RunSettings {
        runtime,
        run_inputs,
        granted,
        fresh_uid: "00000000-0000-4000-8000-000000000000".to_owned(),
        by: NAMESPACE.to_owned(),
        keep_files: false,
        party: None,
        clusters,
        placeholder_addresses: false,
        old_defaults: chain_render::chain_update::OldDefaults::Ignore,
    }
}

/// Creates and stores the test chain, and then applies it again. Checks that no key is regenerated and no object changes.
///
/// `vaults` holds the keys from an earlier run with a different random seed, and is used to detect predictable secrets. `parts` is the
/// result of checking the plugins' output in that earlier run.
pub async fn check(
    subject: &CheckedPlugin<'_>,
    runtime: &Runtime,
    resolved: &Resolved,
    vaults: &[Vault],
    parts: &SeenParts,
    check: &mut Check,
) -> Result<(), RehearsalError> {
    let store = MemoryStore::new(&resolved.chain);
    let granted = all_permissions(resolved);
    let clusters = resolved.clusters();
    let setting = |run_inputs| settings(runtime, run_inputs, &granted, &clusters);
    let [seed, later_seed] = SEEDS;
    let first = run_inputs(resolved, seed, CREATED_MS, 1, CallOrder::BySubject);
    let before = prepare(&store, resolved, Verb::Create, &setting(&first)).await?;
    objects::check_merged(parts, &before.objects, check);
    for (service, message) in predictable::find(resolved, vaults, &before.outcome.vaults) {
        let plugin = plugin_of(resolved, &service);
        report_with_hint(subject, check, &plugin, &message, predictable::HINT);
    }
    let claim = LockRequest {
        holder: NAMESPACE.to_owned(),
        by: NAMESPACE.to_owned(),
        operation: "check".to_owned(),
    };
    let stored = before.records(resolved)?.store(&store, claim).await;
    stored.map_err(chain_render::chain_update::ChainUpdateError::from)?;
    let an_hour_later = CREATED_MS + 3_600_000;
    let later = run_inputs(resolved, later_seed, an_hour_later, 1, CallOrder::BySubject);
    let after = prepare(&store, resolved, Verb::Apply, &setting(&later)).await?;
    let stored = (&store, &after);
    super::connect::check(subject, runtime, resolved, stored, &later.consents, check).await;
    let hooks = super::hooks::check(subject, runtime, resolved, stored, &later.consents, check);
    Box::pin(hooks).await?;
    for vault in &after.outcome.vaults {
        for (role, instance, name) in vault.items.keys() {
            let plugin = plugin_of(resolved, &service_key(role, instance));
            let message = format!(
                "the item `{name}` for {} was created again on the second run",
                vault.subject
            );
            report(subject, check, &plugin, &message);
        }
    }
    let again = |outcome: &Outcome| {
        let mut all = all_outputs(outcome);
        all.retain(|made, _| !made.what.starts_with("the kept item"));
        all
    };
    let changed = changed_outputs(resolved, &again(&before.outcome), &again(&after.outcome));
    for (plugin, what) in &changed {
        let message = format!("{what} changed on the second run, which used the stored state");
        report(subject, check, plugin, &message);
    }
    // Compare the final objects of both runs, and report each difference against the checked plugin. Several plugins contribute to one
    // object, so another plugin may be the real cause. To find out, the author can run the chain without the checked plugin.
    let values = |objects: &[Finished]| -> BTreeMap<String, String> {
        let values = objects
            .iter()
            .map(|finished| (finished.display(), finished.object().value.to_string()));
        values.collect()
    };
    let (first, second) = (values(&before.objects), values(&after.objects));
    let names: BTreeSet<&String> = first.keys().chain(second.keys()).collect();
    for name in names
        .into_iter()
        .filter(|name| first.get(*name) != second.get(*name))
    {
        report(
            subject,
            check,
            &subject.descriptor().name,
            &format!("{name} changed on the second run"),
        );
    }
    Ok(())
}
