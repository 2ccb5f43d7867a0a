//! The events of operations and hooks.

use chain_plugin_sdk::test_transaction;
use chain_runtime::Note;
use chain_runtime::contract::Subject;

/// One call of a hook.
#[derive(Debug, Clone)]
pub struct HookCall {
    /// The name of the operation.
    pub operation: String,
    /// The name of the operation's plugin.
    pub plugin: String,
    /// The ID of the subject.
    pub subject: String,
}

/// Something that happened while an operation or a hook ran.
#[derive(Debug)]
#[allow(missing_docs, reason = "each variant documents its fields")]
pub enum OperationEvent<'a> {
    /// A step starts. `text` comes from the plugin.
    Step { subject: &'a Subject, text: &'a str },
    /// A plugin hook starts. `name` is the name of the node or other subject that the hook is called for.
    Hook {
        hook: &'a str,
        call: HookCall,
        name: &'a str,
    },
    /// A plugin asks the engine to restart a node after all other nodes. `name` is the name of that node.
    RestartLast { name: &'a str, reason: &'a str },
    /// The network cannot commit transactions yet.
    NotHealthy(&'a Note),
    /// The network is healthy, and a plugin has a warning.
    HealthWarning(Note),
    /// The network committed a test transaction.
    Committed(&'a test_transaction::Commit),
    /// The operation changed the voters, and the disruption budgets could not be updated.
    BudgetsOutdated(&'a anyhow::Error),
}
