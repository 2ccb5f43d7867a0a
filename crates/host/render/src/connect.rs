//! Collects the settings that applications need to connect to a chain, such as endpoints and credentials. The settings come from the
//! plugins' `connect` hooks, without querying any node.

pub mod addons;
mod keys;
mod prefix;
mod validate;
pub mod variables;

use std::path::Path;

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::connect::{Answer, Arguments};
use serde_json::json;

pub use self::keys::KeySource;
use self::keys::LoadedKeys;
use self::prefix::Prefix;
pub use self::validate::{ENV_FILE, InvalidAnswer};
pub use self::variables::Receiver;
use super::resolve::ResolvedService;
use chain_model::state::memory::MemoryStore;
use chain_model::state::{Store, StoreError};
use chain_operate::metrics::Notes;
use chain_operate::operate::{
    CONNECT, OperateError, OperationCall, OperationScope, hooks, run_operation,
};
use chain_operate::refusing::NOT_ASKED;
use chain_operate::secrets::SecretsUser;
use chain_runtime::Runtime;

/// The ID of the subject that represents the whole chain.
const CHAIN: &str = "chain";

/// The combined connection settings from the `connect` hooks of all plugins.
#[derive(Debug, Default)]
pub struct Described {
    /// The connection settings. Variables that hold a file path have absolute values. Such variables are omitted if the caller gave no
    /// folder for the files.
    pub answer: Answer,
    /// The notes of the plugins.
    pub notes: Notes,
}

/// Why a chain's connection settings are not available.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum ConnectError {
    #[error(
        "stack `{0}` does not provide connection settings: none of its plugins has the hook `connect`"
    )]
    NoHook(String),
    #[error(transparent)]
    Hook(#[from] OperateError),
    #[error(transparent)]
    Keys(#[from] StoreError),
    #[error("plugin {plugin} returned invalid connection settings: {reason}")]
    Invalid {
        plugin: String,
        reason: InvalidAnswer,
    },
    #[error("plugin {plugin} requested the secret `{item}` of node {node}, which requires --user")]
    NodeKey {
        plugin: String,
        item: String,
        node: String,
    },
}

/// Returns whether any of these plugins has a `connect` hook.
pub fn is_provided<'a>(services: impl IntoIterator<Item = &'a ResolvedService>) -> bool {
    let services = services.into_iter();
    let mut operations = services.flat_map(|service| &service.plugin.descriptor.operations);
    operations.any(|operation| operation.hook == CONNECT)
}

/// Calls all `connect` hooks without reading a key Secret. The answer is empty if no plugin has the hook.
pub async fn describe(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    arguments: &Arguments,
) -> Result<Described, ConnectError> {
    let no_keys: Option<&KeySource<'_, MemoryStore>> = None;
    describe_with(services, scope, runtime, arguments, no_keys).await
}

/// Calls all `connect` hooks. If the arguments ask for credentials, the hooks can read their secrets from `keys`.
pub async fn describe_with<S: Store>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    arguments: &Arguments,
    keys: Option<&KeySource<'_, S>>,
) -> Result<Described, ConnectError> {
    describe_for(services, scope, runtime, arguments, keys, Receiver::Pod).await
}

/// Like [`describe_with`], but `receiver` specifies whether the settings are for a pod or for the user's computer.
pub async fn describe_for<S: Store>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    arguments: &Arguments,
    keys: Option<&KeySource<'_, S>>,
    receiver: Receiver,
) -> Result<Described, ConnectError> {
    let keys = keys.filter(|_| arguments.credentials);
    let mut all = Described::default();
    for (service, operation) in hooks(services, CONNECT) {
        let reader = SecretsUser {
            service,
            operation,
            subject: CHAIN,
            consents: scope.consents,
        };
        let prefix = Prefix::of(service, services);
        let own_arguments = json!(prefix.arguments(arguments));
        let mut loaded = LoadedKeys::default();
        // Load secrets on demand: call the hook, load the secrets that it failed to read, and call it again. This is safe because the
        // hook has no side effects. Only the Secrets of the requested identity are then read, not the Secrets of the whole chain.
        let report = loop {
            let call = OperationCall {
                service,
                services,
                operation,
                subject: CHAIN,
                args: own_arguments.clone(),
                files: Vec::new(),
                seed: [0; 32],
                secrets: loaded.secrets.clone(),
            };
            let result = run_operation(call, scope, runtime, &NOT_ASKED).await;
            let Some(keys) = keys else { break result? };
            if !loaded.load_missed(keys, scope, &reader, arguments).await? {
                break result?;
            }
        };
        let plugin = service.plugin.name();
        let invalid = |reason| ConnectError::Invalid {
            plugin: plugin.to_owned(),
            reason,
        };
        let mut answer = validate::parse(&report.table).map_err(invalid)?;
        validate::protect(&mut answer, loaded.secrets.values()).map_err(invalid)?;
        prefix.apply(&mut answer);
        let built_in = service.plugin.built_in_for_operation(&operation.name);
        if built_in.is_none() {
            // Validate the names before any prefix is added. An invalid or reserved name is an error, even if a prefix would make it
            // valid.
            validate::check(&answer, &scope.topology.subjects).map_err(invalid)?;
            let granted = scope.granted.get(plugin);
            all.notes.extend(variables::restrict(
                &mut answer,
                &service.plugin,
                granted,
                receiver,
            ));
        }
        all.answer.endpoints.extend(answer.endpoints);
        all.answer.variables.extend(answer.variables);
        all.answer.files.extend(answer.files);
        all.answer.snippets.extend(answer.snippets);
        all.answer.users.extend(answer.users);
        validate::check(&all.answer, &scope.topology.subjects).map_err(invalid)?;
        let notes = report.notes.into_iter();
        all.notes
            .extend(notes.map(|note| (plugin.to_owned(), note.into())));
    }
    resolve_paths(&mut all.answer, &arguments.dir);
    Ok(all)
}

/// Prepends the folder `dir` to each variable that holds a file path. If `dir` is empty, removes those variables instead.
fn resolve_paths(answer: &mut Answer, dir: &str) {
    let variables = &mut answer.variables;
    variables.retain(|variable| !variable.path || !dir.is_empty());
    for variable in variables.iter_mut().filter(|variable| variable.path) {
        variable.value = if dir.starts_with('/') {
            // Always use `/`, because the folder may be in a pod, regardless of the host's operating system.
            format!("{}/{}", dir.trim_end_matches('/'), variable.value)
        } else {
            Path::new(dir).join(&variable.value).display().to_string()
        };
    }
}
