//! Tests a plugin's `connect` hook, which tells applications how to reach the chain. Calls the hook for a local application and for an
//! application in the cluster. Validates the results in the same way as `kubectl chain connect`.

use chain_plugin_sdk::connect::{Arguments, Location};

use super::{all_permissions, report_with_hint};
use crate::check::{Check, CheckedPlugin};
use chain_model::state::memory::MemoryStore;
use chain_operate::operate::OperationScope;
use chain_operate::secrets::Consents;
use chain_render::Resolved;
use chain_render::chain_update::Prepared;
use chain_render::connect::{KeySource, describe_with, is_provided};
use chain_render::expand::topology;
use chain_runtime::Runtime;

const HINT: &str = "see the hook `connect` in docs/reference/plugin-operations.md";

/// Tests the `connect` hook of the checked plugin, if the plugin has that hook. `prepared` is the rendered test chain, and `store` holds
/// its stored state.
pub async fn check(
    subject: &CheckedPlugin<'_>,
    runtime: &Runtime,
    resolved: &Resolved,
    (store, prepared): (&MemoryStore, &Prepared),
    consents: &Consents,
    check: &mut Check,
) {
    let plugin = &subject.descriptor().name;
    let own = resolved
        .all()
        .filter(|service| service.plugin.name() == plugin);
    let services: Vec<_> = own.cloned().collect();
    if !is_provided(&services) {
        return;
    }
    let scope = OperationScope {
        topology: &topology(resolved, prepared.outcome.subjects.clone()),
        public: &prepared.outcome.public,
        head: Some(&prepared.head),
        granted: &all_permissions(resolved),
        consents,
    };
    let keys = KeySource {
        store,
        head: &prepared.head,
        unlisted: Vec::new(),
    };
    let mut first = None;
    for (location, credentials) in [(Location::Cluster, false), (Location::Local, true)] {
        let arguments = Arguments {
            location,
            credentials,
            ..Arguments::default()
        };
        let described = describe_with(&services, &scope, runtime, &arguments, Some(&keys));
        let endpoints = described.await.map(|described| {
            super::permissions::check_effects(subject, described.notes, check);
            described.answer.endpoints
        });
        let problem = match endpoints {
            Ok(endpoints) if endpoints == *first.get_or_insert_with(|| endpoints.clone()) => {
                continue;
            }
            Ok(_) => "the endpoints changed between calls".to_owned(),
            Err(error) => error.to_string().replace('\n', "; "),
        };
        report_with_hint(
            subject,
            check,
            plugin,
            &format!("hook `connect`: {problem}"),
            HINT,
        );
        return;
    }
}
