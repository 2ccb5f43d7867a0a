//! Calls every hook of the plugin against simulated nodes. A hook may return an error, because the nodes give no real answers. However, it
//! must not panic, and a successful result must have the documented format.

mod nodes;
mod shape;

use chain_model::state::memory::MemoryStore;
use chain_operate::operate::{
    BACKUP, BEFORE_CHANGE, CHOOSE_OPTIONS, CONNECT, GATE, HEALTH, METRICS, OBSERVE, OperateError,
    OperationCall, OperationScope, QUORUM, REPAIR, TEST, about, run_operation, serves,
};
use chain_operate::secrets::{Consents, Secrets, SecretsUser};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{change, health, quorum, repair};
use chain_render::chain_update::Prepared;
use chain_render::expand::topology;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::contract::Subject;
use chain_runtime::{PluginError, Runtime};
use serde_json::json;

use self::nodes::{Behavior, SimulatedNodes};
use super::{RehearsalError, all_permissions};
use crate::check::{Check, CheckedPlugin};

/// The hooks that the host calls without access to a cluster. These hooks must succeed even if no node responds.
const WITHOUT_STEPS: [&str; 2] = [BACKUP, METRICS];

/// Tests all hooks of the checked plugin, except for `connect`, which has its own check. `prepared` is the rendered test chain, and `store`
/// holds its stored state.
pub async fn check(
    subject: &CheckedPlugin<'_>,
    runtime: &Runtime,
    resolved: &Resolved,
    (store, prepared): (&MemoryStore, &Prepared),
    consents: &Consents,
    check: &mut Check,
) -> Result<(), RehearsalError> {
    let (head, outcome) = (&prepared.head, &prepared.outcome);
    let (public, subjects, services) = (&outcome.public, &outcome.subjects, &outcome.services);
    let mut own = services.iter();
    let Some(service) = own.find(|service| service.plugin.name() == subject.descriptor().name)
    else {
        return Ok(());
    };
    let scope = OperationScope {
        topology: &topology(resolved, subjects.clone()),
        public,
        head: Some(head),
        granted: &all_permissions(resolved),
        consents,
    };
    let operations = service.plugin.descriptor.operations.iter().enumerate();
    for (index, operation) in
        operations.filter(|(_, operation)| !["", CONNECT].contains(&&*operation.hook))
    {
        let mut candidates = subjects.iter();
        let Some(target) =
            candidates.find(|candidate| !candidate.foreign && candidate.kind == about(operation))
        else {
            continue;
        };
        let (hook, path) = (operation.hook.as_str(), format!("/operations/{index}"));
        let hint = format!("see the hook `{hook}` in docs/reference/plugin-operations.md");
        let user = SecretsUser {
            service,
            operation,
            subject: &target.id,
            consents,
        };
        for behavior in [Behavior::Unreachable, Behavior::Empty] {
            let call = OperationCall {
                service,
                services,
                operation,
                subject: &target.id,
                args: arguments(service, operation, subjects),
                files: Vec::new(),
                seed: [7; 32],
                secrets: Secrets::of_operation(store, head, public, subjects, &user).await?,
            };
            let nodes = SimulatedNodes::new(behavior);
            let problem = match run_operation(call, &scope, runtime, &nodes).await {
                Ok(report) => shape::check(operation, &report.table, subjects).err(),
                Err(
                    OperateError::Failed { .. }
                    | OperateError::Plugin(PluginError::Diagnosed { .. }),
                ) if !WITHOUT_STEPS.contains(&hook) => None,
                // A hook that never finishes gets only a warning, because users can stop it with `--timeout`. For the `gate` hook (the
                // health check between restarts), this is an error: that hook must time out by itself.
                Err(OperateError::Endless { .. }) if hook != GATE => {
                    let message = format!("hook `{hook}` never times out when {behavior}");
                    check.warn(&path, message, Some(&hint));
                    break;
                }
                Err(error) => Some(error.to_string().replace('\n', "; ")),
            };
            if let Some(problem) = problem {
                let message = format!("hook `{hook}`, when {behavior}: {problem}");
                check.fault(&path, message, Some(&hint));
                break;
            }
        }
    }
    Ok(())
}

/// Returns the arguments that the host passes to a hook while all nodes run.
fn arguments(
    service: &ResolvedService,
    operation: &Operation,
    subjects: &[Subject],
) -> serde_json::Value {
    let pods = || subjects.iter().filter(|subject| subject.workload.is_some());
    let ready: Vec<String> = pods().map(|subject| subject.id.clone()).collect();
    let options = json!(service.options.public);
    match operation.hook.as_str() {
        BEFORE_CHANGE => json!(change::Arguments {
            before: options,
            ready,
            allow_quorum_loss: false,
            offline: false,
        }),
        CHOOSE_OPTIONS => json!(change::ChooseArguments {
            before: options.clone(),
            applied: options,
            ..change::ChooseArguments::default()
        }),
        HEALTH => json!(health::Arguments {
            running: Some(ready),
        }),
        OBSERVE => {
            let covered = pods().filter(|subject| serves(operation, &subject.kind));
            let ready: Vec<&str> = covered.map(|subject| subject.id.as_str()).collect();
            json!({"ready": ready, "peers": true, "cursors": {}})
        }
        TEST => json!(chain_plugin_sdk::test_transaction::Arguments {
            ready: Some(ready),
            timeout_ms: 10_000
        }),
        QUORUM => json!(quorum::Arguments { ready: Some(ready) }),
        chain_plugin_sdk::rotate::HOOK => json!({"subject": ready.first(), "key": "node"}),
        REPAIR => json!(repair::Arguments {
            plan: true,
            ready,
            lost_volumes: Vec::new(),
        }),
        _ => json!({}),
    }
}
