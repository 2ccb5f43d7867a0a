//! The `consensus-migrate` operation. It migrates Fabric 3.1 orderers from Raft to BFT, following Fabric's documentation. For the
//! migration from Kafka to Raft in 1.4, see `kafka`.
//!
//! All channels enter maintenance mode and change their consensus type in one update each. Then the orderers restart, and the channels
//! leave maintenance mode. Each channel's configuration shows its progress, so the same command resumes after an interruption. The
//! migration cannot be undone once a BFT channel accepts transactions.

mod kafka;

use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::edit;
use fabric_channel::model::{BftConsenter, Consensus, Orderer, RaftConsenter};
use fabric_channel::read::{capability_names, channel_model};
use fabric_identity::certificate::Certificate;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{Release, kind};
use serde_json::{Value, json};

use crate::client::blocks;
use crate::client::context::{Channel, OperationContext};
use crate::config::bft_batches;
use crate::config::change::{self, ChangeOutcome};
use crate::config::consenters::{BFT, RAFT};
use crate::config::roster::Roster;
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::ordering::orderers::wait_until_active;
use crate::options::Options;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "consensus-migrate";
/// The consensus type of orderers that use Kafka.
pub const KAFKA: &str = "kafka";
/// The argument that stops a run before the consensus type changes.
const PAUSE: &str = "pause";
/// The minimum number of BFT consenters that tolerates one faulty consenter.
const LEAST: usize = 4;

/// Returns the argument schema of `consensus-migrate`.
pub fn args() -> Value {
    json!({
        "x-chain-irreversible": "changes the consensus of all channels, which Fabric cannot change back",
        "type": "object",
        "additionalProperties": false,
        "properties": {PAUSE: {
            "type": "boolean", "default": false,
            "description": "pause when all channels are in maintenance mode, so that you can back up the orderer volumes",
        }},
    })
}

/// Starts or resumes the migration from Raft to BFT or, in Fabric 1.4, from Kafka to Raft.
pub async fn migrate(
    mut context: OperationContext,
    roster: &Roster,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let kind = context.ordering.kind.as_str();
    if context.network.release.system_channel() && [KAFKA, RAFT].contains(&kind) {
        return Box::pin(kafka::migrate(context, roster, args)).await;
    }
    check_chain(&context)?;
    let mut notes = Vec::new();
    if context.ordering.kind == RAFT {
        for channel in &context.channels {
            let block = blocks::configuration(&context, channel).await?;
            let count = check_channel(&context, roster, channel, &block.group)?;
            if count % 3 != 1 {
                let message = format!(
                    "channel {} has {count} consenters, but tolerates no more faulty consenters than it would with {}",
                    channel.name,
                    count.saturating_sub(1) / 3 * 3 + 1
                );
                notes.push(warning("orderers", "", message));
            }
        }
        check_other_channels(&context).await?;
        for channel in &context.channels {
            must_apply(&context, channel, enter_maintenance).await?;
        }
        if args.get(PAUSE) == Some(&Value::Bool(true)) {
            let text = format!(
                "all channels are in maintenance mode and accept no transactions; back up the orderer volumes, then continue \
                 with:\n  kubectl chain run {NAME}\nto cancel, run for each channel:\n  kubectl chain run channel-update \
                 CHANNEL maintenance=false"
            );
            return Ok(report(text, &json!({"done": false, "maintenance": true})));
        }
        for channel in &context.channels {
            must_apply(&context, channel, |group| {
                to_bft(&context, roster, channel, group)
            })
            .await?;
        }
        // Wait until every orderer has the block that changes the consensus type.
        // After the restart, an orderer uses the BFT log and can no longer get that block through Raft.
        for channel in &context.channels {
            kafka::wait_until_written(&context, channel).await?;
        }
    }
    // The BFT plugin uses a different log, so all orderers restart. An empty patch resumes an interrupted restart.
    let patch = json!({"services": {"orderer": {"plugin": "orderer_bft", "options": null}}});
    let patch = if context.ordering.kind == RAFT {
        patch
    } else {
        json!({})
    };
    amend(&context, "starting orderers with BFT", &patch).await?;
    BFT.clone_into(&mut context.ordering.kind);
    for channel in &context.channels {
        for (_, orderer) in context.orderers(channel) {
            wait_until_active(&context, channel, orderer).await?;
        }
        must_apply(&context, channel, leave_maintenance).await?;
    }
    let text = format!(
        "all channels now use BFT, which changes the following:\n  a block needs signatures from a quorum of \
         consenters instead of one orderer (BlockValidation)\n  a block is cut after requestBatchMaxInterval (50ms) \
         instead of batchTimeout, and preferredMaxBytes is ignored{IN_FILE}"
    );
    Ok(Report {
        notes,
        ..report(text, &json!({"done": true, "consensus": BFT}))
    })
}

/// Fails if the chain's orderers cannot migrate, or cannot migrate with this operation.
fn check_chain(context: &OperationContext) -> Result<(), Diagnostics> {
    let kind = context.ordering.kind.as_str();
    let (message, hint) = if context.network.release < Release::V3_1 {
        (
            format!(
                "Fabric {} does not support BFT",
                context.network.release.name()
            ),
            "upgrade first: kubectl chain run upgrade 3.1",
        )
    } else if ![RAFT, BFT].contains(&kind) {
        (
            format!("cannot migrate orderers of type {kind} to BFT"),
            "Fabric can migrate to BFT only from Raft",
        )
    } else if context
        .network
        .of_kind(kind::ORDERER)
        .any(|node| node.foreign)
    {
        (
            "other parties have orderers in these channels, and all orderers must restart at the same time".to_owned(),
            "agree on a time with the other parties; for each channel, run `kubectl chain run channel-update CHANNEL \
             maintenance=true`, then submit a consensus update that all parties sign",
        )
    } else {
        return Ok(());
    };
    Err(refuse_with("orderer", "", message, hint))
}

/// Fails if a channel cannot migrate; called before anything is changed. Returns the number of consenters.
fn check_channel(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    group: &ConfigGroup,
) -> Result<usize, Diagnostics> {
    let name = &channel.name;
    if !capability_names(group)
        .iter()
        .any(|capability| capability == "V3_0")
    {
        let message = format!("channel {name} lacks the capability V3_0, which BFT requires");
        return Err(refuse_with(
            "capability",
            "",
            message,
            "upgrade first: kubectl chain run upgrade 3.1",
        ));
    }
    let Consensus::Etcdraft { consenters, .. } = orderer(channel, group)?.consensus else {
        // An earlier run already migrated this channel.
        return Ok(LEAST);
    };
    if consenters.len() < LEAST {
        let message = format!(
            "channel {name} has {} consenters, but BFT needs {LEAST} to tolerate one faulty consenter",
            consenters.len()
        );
        return Err(refuse_with(
            "orderers",
            "",
            message,
            "to add an orderer, run: kubectl chain run orderer-add",
        ));
    }
    bft_consenters(context, roster, &consenters)?;
    Ok(consenters.len())
}

/// Fails if an orderer is in a channel that is not in the spec. That channel would stay on Raft and halt.
async fn check_other_channels(context: &OperationContext) -> Result<(), Diagnostics> {
    for orderer in context.orgs.iter().flat_map(|org| &org.orderers) {
        let joined = context.orderer_channels(orderer).await?.channels;
        let known = |name: &String| context.channels.iter().any(|channel| channel.name == *name);
        if let Some(other) = joined.iter().find(|name| !known(name)) {
            let message = format!(
                "{} is in channel {other}, which is not in the spec; all channels of an orderer must migrate together",
                orderer.name
            );
            let hint = format!(
                "to add the channel to the spec, run: kubectl chain run channel-create name={other}"
            );
            return Err(refuse_with("channel", "", message, hint));
        }
    }
    Ok(())
}

/// Applies a change to a channel. Fails if other parties would have to sign it.
async fn must_apply<E>(
    context: &OperationContext,
    channel: &Channel,
    edit: E,
) -> Result<(), Diagnostics>
where
    E: Fn(&mut ConfigGroup) -> Result<(), Diagnostics>,
{
    match change::apply(context, channel, edit).await? {
        ChangeOutcome::Applied(_) | ChangeOutcome::Unchanged => Ok(()),
        ChangeOutcome::Pending(open) => {
            let missing: Vec<String> = open.missing.into_iter().flatten().collect();
            let message = format!(
                "channel {}: the update also needs signatures from {}",
                channel.name,
                missing.join(", ")
            );
            let hint = "this operation migrates only orderers that belong to one party; otherwise, use the `channel-update` operation \
             to create files for signing";
            Err(refuse_with("signatures", "", message, hint))
        }
    }
}

fn orderer(channel: &Channel, group: &ConfigGroup) -> Result<Orderer, Diagnostics> {
    let model = channel_model(&channel.name, group).map_err(fault_at("channel", ""))?;
    model.orderer.ok_or_else(|| {
        refuse(
            "channel",
            "",
            format!("channel {} has no orderers", channel.name),
        )
    })
}

fn set_maintenance(group: &mut ConfigGroup, on: bool) -> Result<(), Diagnostics> {
    edit::set_maintenance(group, on).map_err(fault_at("channel", ""))
}

/// Puts a Raft channel into maintenance mode. Skips a BFT channel, which an earlier run already migrated.
fn enter_maintenance(group: &mut ConfigGroup) -> Result<(), Diagnostics> {
    let model = channel_model("", group).map_err(fault_at("channel", ""))?;
    let is_raft = |section: Orderer| matches!(section.consensus, Consensus::Etcdraft { .. });
    if model.orderer.is_some_and(is_raft) {
        set_maintenance(group, true)?;
    }
    Ok(())
}

fn leave_maintenance(group: &mut ConfigGroup) -> Result<(), Diagnostics> {
    set_maintenance(group, false)
}

fn to_bft(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    group: &mut ConfigGroup,
) -> Result<(), Diagnostics> {
    let before = orderer(channel, group)?;
    let Consensus::Etcdraft { consenters, .. } = before.consensus else {
        return Ok(());
    };
    let said = Options {
        max_message_count: before.batch_size.max_message_count,
        ..Options::default()
    };
    let options = bft_batches::options(json!({}), &said)?;
    let consenters = bft_consenters(context, roster, &consenters)?;
    edit::migrate_to_bft(group, consenters, options).map_err(fault_at("channel", ""))
}

/// Converts Raft consenters to BFT consenters. Keeps their addresses and TLS certificates, as orderers require, and adds the identities
/// that sign blocks.
fn bft_consenters(
    context: &OperationContext,
    roster: &Roster,
    all: &[RaftConsenter],
) -> Result<Vec<BftConsenter>, Diagnostics> {
    let key = |text: &str| {
        let certificate = Certificate::parse_pem(text).ok()?;
        Some(certificate.subject_public_key_info().to_vec())
    };
    let known: Vec<&BftConsenter> = context
        .network
        .of_kind(kind::ORDERER)
        .map(|node| Ok(&roster.consenter(&node.id)?.bft))
        .collect::<Result<_, Diagnostics>>()?;
    let consenter = |old: &RaftConsenter| {
        let own = key(&old.server_tls_cert);
        let found = known
            .iter()
            .find(|candidate| own.is_some() && key(&candidate.server_tls_cert) == own);
        let found = found.ok_or_else(|| {
            let message = format!(
                "consenter {}:{} is not an orderer of this chain",
                old.host, old.port
            );
            refuse("orderer", "", message)
        })?;
        Ok(BftConsenter {
            host: old.host.clone(),
            port: old.port,
            client_tls_cert: old.client_tls_cert.clone(),
            server_tls_cert: old.server_tls_cert.clone(),
            ..(*found).clone()
        })
    };
    all.iter().map(consenter).collect()
}
