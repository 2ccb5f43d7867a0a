//! Runs the operations that plugins provide. A user can request an operation, or the engine can call it as a hook.

pub mod cluster_executor;
pub(crate) mod file_names;
pub mod health;
pub mod hooks;
pub mod network_hooks;
pub mod request;
pub mod test_transaction;

use chain_plugin_sdk::descriptor::Operation;

use chain_cluster::status::{Fault, repair_command};
use chain_diagnostic::{Diagnose, suggest};
use chain_operate::inheritance::is_listed;
use chain_render::ResolvedService;

pub use chain_cluster::attach::{Streams, Terminal};

/// A plugin's operation, paired with the chain service that uses the plugin.
pub type ServiceOperation<'a> = (&'a ResolvedService, &'a Operation);

/// Returns the operations that the plugins of these services declare. If a service has its own version of a default operation, the default
/// operation is omitted.
pub fn operations<'a>(
    services: impl IntoIterator<Item = &'a ResolvedService>,
) -> impl Iterator<Item = ServiceOperation<'a>> {
    let services: Vec<_> = services.into_iter().collect();
    let declared = services.clone().into_iter().flat_map(|service| {
        let operations = service.plugin.descriptor.operations.iter();
        operations.map(move |operation| (service, operation))
    });
    declared.filter(move |(service, operation)| is_listed(service, operation, &services))
}

/// Why an operation was refused, or a network is not healthy.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum OperationError {
    #[error("operation `{0}` is part of a key rotation")]
    #[hint("see `{}`", suggest!("rotate", "--help"))]
    PartOfRotation(String),
    #[error("operation `{operation}` is part of a repair")]
    #[hint("to repair the node, run: {}", repair_command(node, chain, home))]
    PartOfRepair {
        operation: String,
        node: String,
        chain: String,
        home: String,
    },
    #[error("chain `{chain}` is not healthy: {}", health::describe(problems))]
    Unhealthy { chain: String, problems: Vec<Fault> },
    #[error("chain `{chain}` is not ready, because no node responds: {cause}")]
    #[hint("to see why, run: {}", suggest!("doctor", chain))]
    #[hint("to wait only for the pods, run: {}", suggest!("wait", chain, "--for=condition=NodesReady"))]
    NoResponse { chain: String, cause: String },
    #[error("no plugin of chain `{0}` has the hook `test`")]
    #[hint("to check the chain without a transaction, run: {}", suggest!("doctor", .0))]
    NoTestHook(String),
    #[error("chain `{0}` is not running")]
    #[hint("to see why, run: {}", suggest!("status", .0))]
    NotRunning(String),
}
