//! Checks and runs one step of an operation.

use std::time::Duration;

use chain_runtime::contract::operate::{Act, Failure, Outcome, Response, Step};
use serde_json::Value;
use tokio::sync::Mutex;

use super::access::{AllowedTargets, settings};
use super::{LONGEST_STEP, OperationScope, StepExecutor, addon_steps, done, failure};
use crate::run_state::ServiceView;
use crate::service::ResolvedService;

/// Runs a step, and records when the step ended. If the step changes the chain, it holds the mutex (`changing`) while it runs, so that no
/// other step can start.
pub(super) async fn run_step<A: StepExecutor>(
    step: Step,
    scope: &OperationScope<'_>,
    allowed: &AllowedTargets,
    view: &ServiceView,
    service: &ResolvedService,
    executor: &A,
    changing: &Mutex<()>,
) -> Outcome {
    let changes_chain = matches!(step.act, Act::Amend(_) | Act::Renew(_) | Act::Other(_));
    let _guard = changes_chain.then_some(changing.lock().await);
    let answer = carry_out(step, scope, allowed, view, service, executor).await;
    Outcome {
        at_ms: executor.now_ms(),
        answer,
    }
}

/// Checks that the plugin may perform a step, and executes it.
async fn carry_out<A: StepExecutor>(
    step: Step,
    scope: &OperationScope<'_>,
    allowed: &AllowedTargets,
    view: &ServiceView,
    service: &ResolvedService,
    executor: &A,
) -> Result<Response, Failure> {
    let on = scope
        .topology
        .subjects
        .iter()
        .find(|subject| subject.id == step.on)
        .ok_or_else(|| failure("not-found", format!("no subject `{}`", step.on)))?;
    if on.foreign {
        return Err(failure(
            "forbidden",
            format!("`{}` is of another party", step.on),
        ));
    }
    let is_granted = |permission: &str| {
        scope
            .granted
            .get(service.plugin.name())
            .is_some_and(|granted| granted.contains(permission))
    };
    if service.is_addon()
        && !addon_steps::is_allowed(
            &service.instance,
            chain_runtime::addon::addon_of(on),
            &step.act,
            is_granted,
        )
    {
        return Err(failure(
            "forbidden",
            format!(
                "add-on {} may not run this step on `{}`",
                service.instance, step.on
            ),
        ));
    }
    if !step.says.is_empty() {
        executor.says(on, &step.says);
    }
    let timeout = match step.timeout_ms {
        0 => Duration::from_secs(30),
        given => Duration::from_millis(u64::from(given)).min(LONGEST_STEP),
    };
    let json = |text: &str| {
        serde_json::from_str::<Value>(text).map_err(|fault| failure("invalid", fault.to_string()))
    };
    let contained = |container: &str| {
        if allowed.containers.contains(container) {
            return Ok(());
        }
        let plugin = service.plugin.name();
        Err(failure(
            "forbidden",
            format!("plugin {plugin} may not reach container `{container}`"),
        ))
    };
    match step.act {
        Act::Exec(exec) => {
            contained(&exec.container)?;
            executor
                .exec(
                    on,
                    &exec.container,
                    &exec.command,
                    &exec.stdin,
                    exec.tty,
                    timeout,
                )
                .await
        }
        Act::Http(http) => {
            let port = allowed.ports.get(&http.port).copied().ok_or_else(|| {
                failure(
                    "forbidden",
                    format!(
                        "plugin {} may not reach port `{}`",
                        service.plugin.name(),
                        http.port
                    ),
                )
            })?;
            let tls = http
                .tls
                .as_ref()
                .map(|tls| settings(tls, view))
                .transpose()?;
            executor.http(on, port, &http, tls, timeout).await
        }
        Act::Logs(logs) => {
            contained(&logs.container)?;
            executor
                .logs(on, &logs.container, logs.since_ms, logs.limit, timeout)
                .await
        }
        Act::Sleep(ms) => {
            executor
                .sleep(Duration::from_millis(u64::from(ms)).min(LONGEST_STEP))
                .await;
            Ok(done())
        }
        Act::Wait(condition) => executor.wait(on, &json(&condition)?, timeout).await,
        Act::Remember(state) => executor.remember(on, &service.key(), json(&state)?).await,
        Act::Amend(patch) => executor.amend(json(&patch)?).await,
        Act::Renew(items) => executor.renew(on, &items).await,
        Act::Other((kind, argument)) => {
            let argument = json(&argument).unwrap_or_default();
            executor.other(on, &kind, argument).await
        }
    }
}
