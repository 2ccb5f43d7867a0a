//! The operation `chaincode-disable`. Fabric cannot delete a committed definition, but an organization can approve it without a
//! package. The organization's peers then refuse to run the chaincode.

use chain_plugin_sdk::{Diagnostics, Report};
use fabric_identity::identity::Identity;
use fabric_proto::peer::QueryApprovedChaincodeDefinitionResult;
use fabric_service::fault::refuse_with;
use fabric_transaction::definition::Definition;
use fabric_transaction::failure::lacks_private_data;
use fabric_transaction::proposal::lifecycle;
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::operations::chaincodes::current_peers::CurrentPeers;
use crate::operations::chaincodes::invoke::committed_definition;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "chaincode-disable";

/// Returns the argument schema of `chaincode-disable`.
pub fn args() -> Value {
    json!({
        "type": "object", "additionalProperties": false, "required": ["name"],
        "properties": {"name": {"type": "string", "minLength": 1, "description": "name of a chaincode that is not in the spec"}},
    })
}

/// Runs the operation.
pub async fn run(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    if context.network.release.system_channel() {
        return Err(crate::operations::chaincodes::legacy::not_in_legacy(NAME));
    }
    let (channel, name) = (
        context.channel(id)?,
        args.get("name").and_then(Value::as_str).unwrap_or_default(),
    );
    if context
        .chaincodes
        .iter()
        .any(|chaincode| chaincode.about.channel == id && chaincode.about.name == name)
    {
        let hint = "remove it from chain.yaml and apply the file, which also disables it";
        return Err(refuse_with(
            "chaincode",
            "/name",
            format!("chaincode {name} is in the spec"),
            hint,
        ));
    }
    disable(context, channel, name).await?;
    Ok(report(
        format!(
            "this party's peers do not run chaincode {name} on channel {}",
            channel.name
        ),
        &json!({"chaincode": name, "disabled": true}),
    ))
}

/// Disables a chaincode for this party's organizations.
pub async fn disable(
    context: &OperationContext,
    channel: &Channel,
    name: &str,
) -> Result<(), Diagnostics> {
    let peers = CurrentPeers::find(context, channel).await?;
    for (org, admin) in context.members(channel) {
        let Some(peer) = peers.of(org) else { continue };
        let enabled =
            async || match committed_definition(context, channel, name, (peer, admin)).await? {
                Some((definition, _))
                    if is_enabled(context, channel, &definition, (peer, admin)).await?
                        == Some(true) =>
                {
                    Ok(Some(definition))
                }
                _ => Ok(None),
            };
        if let Some(definition) = context.retry(&peer.id, enabled).await? {
            let call = lifecycle::approve(&channel.name, &definition.approve_args(None));
            let says = format!("disabling chaincode {name} for {}", org.msp_id);
            context
                .submit_and_wait(channel, &call, admin, &[peer], &says)
                .await?;
        }
    }
    Ok(())
}

/// Returns whether the approval of a peer's organization names a package, or `None` if the peer has no approval.
pub async fn is_enabled(
    context: &OperationContext,
    channel: &Channel,
    committed: &Definition,
    (peer, admin): (&Node, &Identity),
) -> Result<Option<bool>, NodeError> {
    let call = lifecycle::approved(&channel.name, &committed.name, committed.sequence);
    match context
        .find::<QueryApprovedChaincodeDefinitionResult>(peer, &call, admin)
        .await
    {
        Err(error) if lacks_private_data(&error.message) => Ok(None),
        found => Ok(found?.map(|approval| {
            Definition::from_approved(&committed.name, &approval)
                .package_id
                .is_some()
        })),
    }
}
