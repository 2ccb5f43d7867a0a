//! Handles the leftovers of Fabric 1.4: Kafka brokers, the system channel, and chaincode that peers built. Each is either migrated or
//! reported as an error before an upgrade to a release that does not support it.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Report, warning};
use fabric_service::fault::refuse_with;

use crate::client::context::OperationContext;
use crate::config::consenters::{BFT, RAFT};
use crate::config::roster::Roster;
use crate::names::comma_separated;
use crate::operations::channels::channel::create_and_join;
use crate::operations::ordering::orderers::make_consenters;
use crate::operations::{
    channels::inherited, ordering::migrate, ordering::system_channel, upgrade,
};

/// The instructions for moving a chaincode to the 2.0 lifecycle.
const NEW_LIFECYCLE: &str = "give each chaincode an `image` that runs as a server, set `services: {chaincode: ccaas}`, and run `kubectl \
 chain apply`; the chaincode keeps its data under a new definition that the organizations approve";

/// Fails if a Fabric 1.4 chain has a consensus type that cannot be upgraded to 2.5.
pub fn check_ordering(context: &OperationContext) -> Result<(), Diagnostics> {
    let kind = context.ordering.kind.as_str();
    if [RAFT, BFT].contains(&kind) {
        return Ok(());
    }
    let (message, hint) = if kind == migrate::KAFKA {
        (
            "cannot upgrade Kafka orderers to 2.5: only Raft orderers can leave the system channel"
                .to_owned(),
            format!(
                "migrate to Raft in 1.4 first: kubectl chain run {}",
                migrate::NAME
            ),
        )
    } else {
        (
            format!(
                "cannot upgrade an orderer of type {kind} to 2.5: Fabric supports consensus migration only from Kafka and Raft"
            ),
            "create a separate 2.5 chain, and move the clients to it".to_owned(),
        )
    };
    Err(refuse_with("orderer", "", message, hint))
}

/// Fails if the chain still uses a 1.4 feature that Fabric 3.x peers or orderers do not support.
pub async fn check_remains(context: &OperationContext) -> Result<(), Diagnostics> {
    let holders = system_channel::holders(context).await?;
    if let Some((orderer, name)) = holders.first() {
        let message = format!(
            "{} is still in the system channel {name}, which prevents a Fabric 3.x orderer from starting",
            orderer.name
        );
        let hint = format!(
            "to remove the system channel, run: kubectl chain run {} 2.5",
            upgrade::NAME
        );
        return Err(refuse_with("system-channel", "", message, hint));
    }
    for channel in &context.channels {
        let old = inherited::without_definition(context, channel).await?;
        if !old.is_empty() {
            let message = format!(
                "channel {}: the 1.4 lifecycle is still used by {}, and Fabric 3.x peers cannot run such chaincode",
                channel.name,
                comma_separated(&old)
            );
            return Err(refuse_with("lifecycle", "", message, NEW_LIFECYCLE));
        }
    }
    Ok(())
}

/// Rejoins orderers that lost a channel when they left the system channel, and reports the chaincodes that still use the 1.4 lifecycle.
///
/// `left` lists the orderers that left the system channel in this run.
pub async fn complete(
    context: &OperationContext,
    roster: &Roster,
    left: &[String],
    report: &mut Report,
) -> Result<(), Diagnostics> {
    if !left.is_empty() {
        let line = format!(
            "\n{} left the system channel, which is now removed",
            comma_separated(left)
        );
        report.text.push_str(&line);
    }
    for channel in &context.channels {
        if !inherited::is_inherited(channel) {
            continue;
        }
        create_and_join(context, channel).await?;
        let outcome = make_consenters(context, roster, channel).await?;
        for name in &outcome.added {
            let line = format!("\n{name} is a consenter of channel {}", channel.name);
            report.text.push_str(&line);
        }
        if let Some(open) = outcome.pending {
            report.text.push('\n');
            report.text.push_str(&open.text);
            report.notes.extend(open.notes);
            report.files.extend(open.files);
        }
        let old = inherited::without_definition(context, channel).await?;
        report.notes.extend(runs_as_before(&channel.name, &old));
    }
    Ok(())
}

fn runs_as_before(channel: &str, chaincodes: &[String]) -> Option<Diagnostic> {
    let message = format!(
        "channel {channel}: the 1.4 lifecycle is still used by {}; peers run such chaincode in Docker as before, and \
         you can call it but not change it; Fabric 3 does not support it",
        comma_separated(chaincodes)
    );
    (!chaincodes.is_empty()).then(|| warning("lifecycle", "", message).hint(NEW_LIFECYCLE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chaincodes_of_1_4_are_told_with_what_they_need() {
        assert!(runs_as_before("mychannel", &[]).is_none());
        let note = runs_as_before("mychannel", &["basic".to_owned()]).unwrap();
        assert!(
            note.message
                .contains("mychannel: the 1.4 lifecycle is still used by basic")
        );
        assert!(note.hint.unwrap().contains("ccaas"));
    }
}
