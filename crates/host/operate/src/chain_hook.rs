//! Calls the plugin hooks that report structured data about the whole chain, such as the list of voters or the nodes' block heights.

use chain_diagnostic::diagnostic;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::operate::{
    OperateError, OperationCall, OperationScope, StepExecutor, about, hooks, run_operation,
};
use super::secrets::Secrets;
use crate::service::ResolvedService;
use chain_runtime::Note;
use chain_runtime::{PluginError, Runtime};

/// One plugin's answer to a hook.
#[derive(Debug)]
pub struct HookAnswer<T> {
    /// The plugin's name.
    pub plugin: String,
    /// The structured data that the hook returned, parsed from the `table` field of its report.
    pub table: T,
    /// The plugin's diagnostics.
    pub notes: Vec<Note>,
}

/// Returns a random seed for one call of a plugin hook. Each call needs a new seed, because plugins derive request IDs from it and nodes
/// reject duplicate IDs.
///
/// # Panics
/// Panics if the operating system provides no random bytes.
#[expect(clippy::expect_used, reason = "every HashMap has the same requirement")]
pub fn random_seed() -> [u8; 32] {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).expect("the operating system provides random bytes");
    seed
}

/// Calls `hook` in each plugin that implements it, one plugin at a time. Passes no secrets. Fails if a plugin fails, or if its result
/// cannot be parsed as `T`.
pub async fn call<T: DeserializeOwned, A: StepExecutor>(
    hook: &str,
    args: &Value,
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    executor: &A,
) -> Result<Vec<HookAnswer<T>>, OperateError> {
    call_with_secrets(hook, args, Vec::new(), services, scope, runtime, executor).await
}

/// Like [`call`], but passes secrets to the plugins. `secrets` has one entry per operation, in the order that [`hooks`] returns the
/// operations.
pub async fn call_with_secrets<T: DeserializeOwned, A: StepExecutor>(
    hook: &str,
    args: &Value,
    secrets: Vec<Secrets>,
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    executor: &A,
) -> Result<Vec<HookAnswer<T>>, OperateError> {
    let (mut answers, mut secrets) = (Vec::new(), secrets.into_iter());
    for (service, operation) in hooks(services, hook) {
        let (kind, secrets) = (about(operation), secrets.next().unwrap_or_default());
        let mut subjects = scope.topology.subjects.iter();
        let Some(subject) = subjects.find(|subject| subject.kind == kind) else {
            continue;
        };
        let start = OperationCall {
            service,
            services,
            operation,
            subject: &subject.id,
            args: args.clone(),
            files: Vec::new(),
            seed: random_seed(),
            secrets,
        };
        let report = run_operation(start, scope, runtime, executor).await?;
        let plugin = service.plugin.name().to_owned();
        let table = serde_json::from_str(&report.table).map_err(|fault| PluginError::Refused {
            plugin: plugin.clone(),
            what: format!("a table for operation `{}`", operation.name),
            why: diagnostic!("{fault}"),
        })?;
        answers.push(HookAnswer {
            plugin,
            table,
            notes: report.notes.into_iter().map(Into::into).collect(),
        });
    }
    Ok(answers)
}
