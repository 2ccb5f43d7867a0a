//! Declares the default quorum check, which third-party consensus plugins inherit from the stack plugin. Also declares the features that
//! are available only if a service's plugin supports them.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::serde_json::json;
use cita_cloud_service::recorded_validators;
use plugin_pods::descriptor::quorum;

/// The name of the default operation for the hook `quorum`.
pub const VOTERS: &str = "voters";

/// Adds the defaults that third-party plugins inherit, such as the quorum check, to the stack plugin's descriptor.
pub fn declare(mut stack: Descriptor) -> Descriptor {
    let summary = "list the validators and the number required for quorum";
    stack.operations.push(quorum(VOTERS, summary, &["node"]));
    stack
        .needs
        .extend(["crypto", "kms"].map(recorded_validators::facts_need));
    let signer = json!([
        {"name": "`run add-validator`", "requires": ["operation:add-validator"]},
        {"name": "test transactions (hook `test`)", "requires": ["hook:test"]},
    ]);
    let consensus = json!([
        {
            "name": "an exact quorum rule, so more than two thirds of the validators must run",
            "hint": "add the node fact `quorum`", "requires": ["fact:quorum", "hook:quorum"],
        },
        {"name": "repair of a node's ledger (hook `repair`)", "requires": ["hook:repair"]},
        {"name": "restarts with the leader last (hook `before-restart`)", "requires": ["hook:before-restart"]},
    ]);
    let executor = json!([{"name": "test transactions (hook `test`)", "requires": ["plugin:executor_evm", "hook:test"]}]);
    let inheritance = json!({
        "operations": {VOTERS: ["consensus"]},
        "features": {"consensus": consensus, "crypto": signer, "executor": executor, "kms": signer},
    });
    if let Some(schema) = stack.options.as_object_mut() {
        schema.insert("x-chain-inheritance".to_owned(), inheritance);
    }
    stack
}
