//! The operation `consenter-remove`: removes a consenter whose orderer no longer exists from all channels.

use chain_plugin_sdk::{Diagnostics, Report};
use fabric_service::fault::refuse_with;
use serde_json::{Value, json};

use crate::client::context::OperationContext;
use crate::client::hint;
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::consenters::{listed, remove_listed};
use crate::config::quorum::{ALLOW_QUORUM_LOSS, RemovalCheck, override_schema};
use crate::operations::ordering::orderers::check_consensus_type;
use crate::report::report;

/// Returns the argument schema of `consenter-remove`.
pub fn args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "required": ["address"],
        "properties": {"address": {
            "type": "string", "minLength": 1,
            "description": "HOST:PORT of the consenter in the channel's configuration",
        }, ALLOW_QUORUM_LOSS: override_schema()},
    })
}

/// Removes the consenter. Refuses an orderer of this party, because `orderer-remove` removes such a consenter together with its node.
pub async fn remove(context: &OperationContext, args: &Value) -> Result<Report, Diagnostics> {
    check_consensus_type(context)?;
    let address = args.get("address").and_then(Value::as_str);
    let address = address.unwrap_or_default();
    let quorum = RemovalCheck::new(context, args).await?;
    let mut changed = Vec::new();
    for channel in &context.channels {
        // In an imported channel, skip this party's orderers that have not joined yet.
        // Such an orderer has the same TLS key as the consenter that it replaces, and it joins only after that consenter is removed.
        let mut orderers = Vec::new();
        for orderer in context.orgs.iter().flat_map(|org| &org.orderers) {
            if !channel.is_external()
                || !matches!(
                    context.orderer_channel(orderer, &channel.name).await,
                    Ok(None)
                )
            {
                orderers.push(orderer);
            }
        }
        let outcome = change::apply(context, channel, |group| {
            let mut consenters = listed(group).unwrap_or_default().into_iter();
            let Some(consenter) = consenters.find(|entry| entry.address() == address) else {
                return Ok(());
            };
            if let Some(orderer) = orderers.iter().find(|orderer| consenter.is(orderer)) {
                let message = format!("consenter {address} is the orderer {}", orderer.name);
                let command = format!("run orderer-remove {}", orderer.name);
                let hint = hint::command(&context.network, &command);
                return Err(refuse_with("orderer", "/address", message, hint));
            }
            let before = group.clone();
            remove_listed(&context.ordering.kind, group, &consenter)?;
            quorum.check(context, channel, &before, group)
        });
        match outcome.await? {
            ChangeOutcome::Unchanged => {}
            ChangeOutcome::Applied(_) => changed.push(channel.name.as_str()),
            pending @ ChangeOutcome::Pending(_) => return Ok(change_report(channel, pending)),
        }
    }
    let text = if changed.is_empty() {
        format!("no channel has the consenter {address}")
    } else {
        format!("removed consenter {address} from {}", changed.join(", "))
    };
    Ok(report(
        text,
        &json!({"address": address, "channels": changed}),
    ))
}
