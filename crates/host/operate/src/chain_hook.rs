//! Calls hooks that are about the chain as a whole and answer with a table: who votes, and what the nodes say.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::operate::{
    OperateError, OperationCall, OperationScope, StepExecutor, about, hooks, run_operation,
};
use super::secrets::Secrets;
use crate::service::ResolvedService;
use chain_runtime::contract::Diagnostic;
use chain_runtime::{PluginError, Runtime};

/// What one plugin answered.
#[derive(Debug)]
pub struct HookAnswer<T> {
    /// Name of the plugin.
    pub plugin: String,
    /// The table of its report.
    pub table: T,
    /// Its remarks.
    pub notes: Vec<Diagnostic>,
}

/// Returns a new seed for one call of a hook. Plugins derive request IDs from the seed, and nodes reject duplicate IDs.
///
/// # Panics
/// The operating system provides no random bytes.
#[expect(clippy::expect_used, reason = "every HashMap has the same requirement")]
pub fn random_seed() -> [u8; 32] {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).expect("the operating system provides random bytes");
    seed
}

/// Calls `hook` of all plugins that have it, one after the other. They get no secret.
///
/// # Errors
/// A plugin failed, or its table has another form.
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

/// Like [`call`], with the secrets of each operation in the order of [`hooks`].
///
/// # Errors
/// A plugin failed, or its table has another form.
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
        let Some(subject) = subjects.find(|it| it.kind == kind) else {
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
            why: fault.to_string(),
        })?;
        answers.push(HookAnswer {
            plugin,
            table,
            notes: report.notes,
        });
    }
    Ok(answers)
}
