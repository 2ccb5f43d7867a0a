//! The operation `genesis`, which prints the genesis file. Other operators need this file for their nodes.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Call, CallContext, Diagnostics, Host, Report, Request};
use serde_json::json;

use crate::CHAIN;
use crate::fault::refuse;

/// The name of the operation.
pub const NAME: &str = "genesis";

/// The entry for the descriptor of a client.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "print the genesis file that the nodes use, with all forks and transitions"
            .to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
        ..Operation::default()
    }
}

/// Prints the genesis file. If the callback `extended` returns an extended copy of the file, prints that copy instead of the original.
pub fn start(
    request: Request,
    host: &dyn Host,
    extended: fn(&CallContext<'_>) -> Result<Option<String>, Diagnostics>,
) -> Result<AsyncOperation, Diagnostics> {
    let call = &Call {
        subject: CHAIN.to_owned(),
        role: request.role,
        instance: request.instance,
        options: request.options,
        images: Vec::new(),
        now_ms: request.now_ms,
        renew: Vec::new(),
    };
    let at = CallContext { call, host };
    let text = extended(&at)?
        .or_else(|| at.kept_text("genesis.json"))
        .ok_or_else(|| refuse(NAME, "", "the chain has no genesis file"))?;
    Ok(AsyncOperation::ready(Report::from_text(text.trim_end())))
}
