//! Handles a call to a chaincode that is not defined on its channel. Reports what is missing immediately, and keeps waiting only if a
//! deployment is in progress.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::Retry;
use fabric_identity::identity::Identity;
use fabric_proto::peer::ChaincodeData;
use fabric_service::fault::refuse_with;
use fabric_transaction::definition::target;
use fabric_transaction::proposal::legacy;

use crate::client::context::{Chaincode, Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::operations::chaincodes::chaincode::{approvals, spec_definition};
use crate::operations::chaincodes::invoke::committed_definition;

/// How long to wait for a definition that at least one organization has approved, in milliseconds.
const WHILE_DEPLOYING_MS: u64 = 30_000;
/// How long to wait if no organization has approved, in milliseconds. This only covers a peer that is slightly behind.
const FOR_A_BLOCK_MS: u64 = 5_000;
/// The polling interval, in milliseconds.
const PAUSE_MS: u32 = 500;

/// The MSP IDs of the organizations that have and have not approved an undefined chaincode.
#[derive(Debug, Default, PartialEq, Eq)]
struct Undefined {
    approved: Vec<String>,
    missing: Vec<String>,
}

impl Undefined {
    fn patience_ms(&self) -> u64 {
        if self.approved.is_empty() {
            FOR_A_BLOCK_MS
        } else {
            WHILE_DEPLOYING_MS
        }
    }

    /// Describes the state for the user.
    fn text(&self, channel: &str, chaincode: &str, is_legacy: bool) -> String {
        let word = if is_legacy { "instantiated" } else { "defined" };
        let approvals = match (self.approved.as_slice(), self.missing.as_slice()) {
            ([], _) => String::new(),
            (approved, []) => format!(": approved by {}", approved.join(", ")),
            (approved, missing) => format!(
                ": approved by {}, but not yet by {}",
                approved.join(", "),
                missing.join(", ")
            ),
        };
        format!("chaincode {chaincode} is not {word} on channel {channel}{approvals}")
    }
}

/// Queries a peer for the approvals of an undefined chaincode. Returns `None` if the chaincode is defined.
async fn query(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &Chaincode,
    (peer, signer): (&Node, &Identity),
) -> Result<Option<Undefined>, NodeError> {
    let name = &chaincode.about.name;
    if context.network.release.system_channel() {
        let call = legacy::chaincode_data(&channel.name, name);
        let found: Option<ChaincodeData> = context.find(peer, &call, signer).await?;
        return Ok(found.is_none().then(Undefined::default));
    }
    let found = committed_definition(context, channel, name, (peer, signer)).await?;
    if found.is_some() {
        return Ok(None);
    }
    // If the spec's definition is invalid, its approvals cannot be queried, so do not wait for it.
    let wanted = spec_definition(chaincode).ok();
    let Some(wanted) = wanted.and_then(|definition| target(&definition, None).ok()) else {
        return Ok(Some(Undefined::default()));
    };
    let all = approvals(context, channel, &wanted, peer, signer).await?;
    let of = |wanted: bool| {
        let found = all.iter().filter(|(_, approved)| **approved == wanted);
        found.map(|(org, _)| org.clone()).collect()
    };
    Ok(Some(Undefined {
        approved: of(true),
        missing: of(false),
    }))
}

/// Waits until a chaincode has a committed definition on its channel. Waits longer if a deployment seems to be in progress.
/// On timeout, fails with instructions for the user.
pub async fn wait_until_defined(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &Chaincode,
    place: (&Node, &Identity),
) -> Result<(), Diagnostics> {
    let name = &chaincode.about.name;
    let is_legacy = context.network.release.system_channel();
    let mut retry = NodeRetry::new(context);
    // Set no timeout here. The loop checks the timeout, which depends on the state.
    let mut poll = Retry::new(context.runner()?, PAUSE_MS, u64::MAX).report_changes();
    loop {
        let state = match query(context, channel, chaincode, place).await {
            Ok(None) => return Ok(()),
            Ok(Some(state)) => state,
            Err(err) => {
                retry.wait_or_fail(&channel.id, err).await?;
                continue;
            }
        };
        let text = state.text(&channel.name, name, is_legacy);
        if poll.elapsed_ms() >= state.patience_ms() {
            let name = chaincode.qualified_name();
            let hint = if is_legacy {
                format!("to deploy it, run: kubectl chain run chaincode-deploy {name} --file CODE")
            } else {
                format!(
                    "the party of each organization that has not approved it must run: kubectl chain run chaincode-deploy {name} -n NAMESPACE"
                )
            };
            return Err(refuse_with("chaincode", "", text, hint));
        }
        let says = format!("{text}; waiting up to {} s", state.patience_ms() / 1000);
        poll.pause(&chaincode.id, &says).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_waited_for_is_said_with_who_has_not_approved() {
        let names = |all: &[&str]| all.iter().map(|name| (*name).to_owned()).collect();
        let nobody = Undefined {
            approved: Vec::new(),
            missing: names(&["Org1MSP", "Org2MSP"]),
        };
        let text = nobody.text("mychannel", "basic", false);
        assert_eq!(text, "chaincode basic is not defined on channel mychannel");
        let one = Undefined {
            approved: names(&["Org1MSP"]),
            missing: names(&["Org2MSP"]),
        };
        assert!(one.patience_ms() > nobody.patience_ms());
        let text = one.text("mychannel", "basic", false);
        assert!(
            text.ends_with(": approved by Org1MSP, but not yet by Org2MSP"),
            "{text}"
        );
        let old = Undefined::default().text("mychannel", "basic", true);
        assert!(old.contains("is not instantiated"), "{old}");
    }
}
