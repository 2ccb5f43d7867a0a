//! Migrates Fabric 1.4 from Kafka to Raft, following Fabric's documentation. Fabric 2.5 orderers can leave the system channel only with
//! Raft.
//!
//! All channels enter maintenance mode, the system channel first, and change their consensus type. Once every orderer has that block,
//! all orderers restart and the channels leave maintenance mode. The brokers are then no longer needed. Each channel's configuration
//! shows its progress, so the same command resumes after an interruption.

use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::edit;
use fabric_channel::model::{Consensus, Orderer, RaftConsenter, RaftOptions};
use fabric_channel::read::{capability_names, channel_model};
use fabric_channel::tree::ORDERER;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{kind, port, role};
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use serde_json::{Value, json};

use super::{KAFKA, NAME, PAUSE, leave_maintenance, must_apply, set_maintenance};
use crate::client::blocks::{self, BlockSelector, last_config_number, reader_identity};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::leader::wait_for_leader;
use crate::client::metrics::fetch_metrics;
use crate::config::consenters::RAFT;
use crate::config::roster::Roster;
use crate::config::system_channel::system_channel;
use crate::operations::amend::{IN_FILE, amend};
use crate::report::report;

/// The capabilities that are too old for a consensus migration.
const TOO_OLD: [&str; 3] = ["V1_1", "V1_2", "V1_3"];

/// Starts or resumes the migration from Kafka to Raft.
pub async fn migrate(
    mut context: OperationContext,
    roster: &Roster,
    args: &Value,
) -> Result<Report, Diagnostics> {
    check_party(&context)?;
    let mut channels = vec![system_channel(&context)?];
    channels.extend(context.channels.iter().cloned());
    let mut notes = Vec::new();
    let restarts = if context.ordering.kind == KAFKA {
        for channel in &channels {
            let block = blocks::configuration(&context, channel).await?;
            check_capabilities(channel, &block.group)?;
        }
        check_other_channels(&context, &channels).await?;
        let consenters = consenters(&context, roster)?;
        if consenters.len() < 3 {
            let message = format!(
                "Raft needs a majority of orderers, so a cluster of {} tolerates no failure",
                consenters.len()
            );
            notes.push(
                warning("orderers", "", message)
                    .hint("use three orderers after you upgrade the chain to 2.5"),
            );
        }
        for channel in &channels {
            must_apply(&context, channel, enter_maintenance).await?;
        }
        if args.get(PAUSE) == Some(&Value::Bool(true)) {
            let text = format!(
                "all channels are in maintenance mode and accept no transactions; back up the orderer, broker and ZooKeeper \
                 volumes, then continue with:\n  kubectl chain run {NAME}"
            );
            return Ok(report(text, &json!({"done": false, "maintenance": true})));
        }
        for channel in &channels {
            must_apply(&context, channel, |group| to_raft(group, &consenters)).await?;
        }
        for channel in &channels {
            wait_until_written(&context, channel).await?;
        }
        Some(json!({"services": {"orderer": {"plugin": "orderer_raft", "options": null}}}))
    } else {
        // Resume a run that was interrupted while the orderers restarted.
        is_maintained(&context, &channels).await?.then(|| json!({}))
    };
    let has_brokers = context.network.service(role::KAFKA).is_some();
    if restarts.is_none() && !has_brokers {
        let text = "all channels already use Raft; BFT requires release 3.1: run `kubectl chain run upgrade 2.5`, then upgrade to 3.1";
        return Ok(report(text, &json!({"done": true, "consensus": RAFT})));
    }
    if let Some(patch) = restarts {
        amend(&context, "starting orderers with Raft", &patch).await?;
        RAFT.clone_into(&mut context.ordering.kind);
        for channel in &channels {
            let orderers: Vec<&Node> = context.orderers(channel).map(|(_, node)| node).collect();
            wait_for_leader(&context, channel, &orderers).await?;
            must_apply(&context, channel, leave_maintenance).await?;
        }
    }
    if has_brokers {
        let patch = json!({"services": {"kafka": null}, "kafkas": null, "zookeepers": null});
        amend(&context, "removing the brokers", &patch).await?;
    }
    let text = format!(
        "all channels now use Raft; the brokers were removed, and their volumes remain until you delete them{IN_FILE}"
    );
    Ok(Report {
        notes,
        ..report(text, &json!({"done": true, "consensus": RAFT}))
    })
}

/// Fails if other parties have orderers, because all orderers must restart at the same time.
fn check_party(context: &OperationContext) -> Result<(), Diagnostics> {
    if !context
        .network
        .of_kind(kind::ORDERER)
        .any(|node| node.foreign)
    {
        return Ok(());
    }
    let message = "other parties have orderers in this network, and all orderers must restart at the same time";
    let hint = "agree on a time with the other parties, and follow Fabric's guide for migrating from Kafka to Raft";
    Err(refuse_with("orderer", "", message, hint))
}

/// Fails if a channel's capabilities are too old for a consensus migration.
fn check_capabilities(channel: &Channel, root: &ConfigGroup) -> Result<(), Diagnostics> {
    let orderer = root.groups.get(ORDERER).map(capability_names);
    let is_old = |names: &[String]| names.iter().all(|name| TOO_OLD.contains(&name.as_str()));
    if !is_old(&capability_names(root)) && !is_old(&orderer.unwrap_or_default()) {
        return Ok(());
    }
    let message = format!(
        "channel {} lacks the capability V1_4_2, which consensus migration requires",
        channel.name
    );
    let hint = "when all nodes run 1.4.2 or later, run: kubectl chain run channel-update CHANNEL channelCapabilities=V1_4_3 \
     ordererCapabilities=V1_4_2";
    Err(refuse_with("capability", "", message, hint))
}

/// Fails if an orderer is in a channel that is not in the spec. That channel would stay on Kafka and halt.
async fn check_other_channels(
    context: &OperationContext,
    channels: &[Channel],
) -> Result<(), Diagnostics> {
    let runner = context.runner()?;
    for node in context.orgs.iter().flat_map(|org| &org.orderers) {
        let metrics = fetch_metrics(runner, &node.id, port::ORDERER_OPS).await;
        let metrics = metrics.map_err(|why| {
            let message = format!("cannot list the channels of {}: {why}", node.name);
            refuse_with("orderer", "", message, "all orderers must be running")
        })?;
        let known = |name: &String| channels.iter().any(|channel| channel.name == *name);
        if let Some(other) = metrics.channels.keys().find(|name| !known(name)) {
            let message = format!(
                "{} is in channel {other}, which is not in the spec; all channels must migrate together",
                node.name
            );
            let hint = format!(
                "to add the channel to the spec, run: kubectl chain run channel-create name={other}"
            );
            return Err(refuse_with("channel", "", message, hint));
        }
    }
    Ok(())
}

/// Returns all orderers as consenters. In Fabric 1.4, every orderer serves every channel.
fn consenters(
    context: &OperationContext,
    roster: &Roster,
) -> Result<Vec<RaftConsenter>, Diagnostics> {
    let all = context.network.of_kind(kind::ORDERER);
    all.map(|node| Ok(roster.consenter(&node.id)?.raft.clone()))
        .collect()
}

/// Puts a Kafka channel into maintenance mode. Skips a Raft channel, which an earlier run already migrated.
fn enter_maintenance(group: &mut ConfigGroup) -> Result<(), Diagnostics> {
    if is_kafka(group)? {
        set_maintenance(group, true)?;
    }
    Ok(())
}

fn to_raft(group: &mut ConfigGroup, consenters: &[RaftConsenter]) -> Result<(), Diagnostics> {
    if is_kafka(group)? {
        edit::migrate_to_raft(group, consenters.to_vec(), RaftOptions::default())
            .map_err(fault_at("channel", ""))?;
    }
    Ok(())
}

fn ordering(group: &ConfigGroup) -> Result<Orderer, Diagnostics> {
    let model = channel_model("", group).map_err(fault_at("channel", ""))?;
    let orderer = model.orderer;
    orderer.ok_or_else(|| refuse("channel", "", "a channel has no orderers"))
}

fn is_kafka(group: &ConfigGroup) -> Result<bool, Diagnostics> {
    Ok(matches!(
        ordering(group)?.consensus,
        Consensus::Kafka { .. }
    ))
}

/// Returns whether any channel is in maintenance mode.
async fn is_maintained(
    context: &OperationContext,
    channels: &[Channel],
) -> Result<bool, Diagnostics> {
    for channel in channels {
        let block = blocks::configuration(context, channel).await?;
        if ordering(&block.group)?.maintenance {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Waits until all orderers have the newest configuration. An orderer that restarted without it would use the old consensus type.
pub(super) async fn wait_until_written(
    context: &OperationContext,
    channel: &Channel,
) -> Result<(), Diagnostics> {
    let newest = blocks::fetch(context, channel, BlockSelector::Config).await?;
    let wanted = newest.header.map_or(0, |header| header.number);
    let signer = reader_identity(context, channel)?;
    for (_, node) in context.orderers(channel) {
        let check = async || {
            let block = context.fetch_block(node, &channel.name, Seek::Newest, signer);
            if last_config_number(&block.await?).is_some_and(|number| number >= wanted) {
                return Ok(());
            }
            let message = format!(
                "the node does not have the newest block of channel {} yet",
                channel.name
            );
            Err(NodeError::new(&node.name, message, Verdict::TryAgain))
        };
        context.retry(&node.id, check).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use fabric_channel::block::decode_config_block;

    use super::*;

    const BLOCK: &[u8] =
        include_bytes!("../../../../../../../tests/fixtures/fabric/14-kafka-genesis.block");

    #[test]
    fn a_channel_changes_in_maintenance_and_once() {
        let mut group = decode_config_block(BLOCK).unwrap().group;
        let consenters = [RaftConsenter {
            host: "orderer0.orderer".to_owned(),
            port: 7050,
            client_tls_cert: "c".to_owned(),
            server_tls_cert: "c".to_owned(),
        }];
        assert!(
            to_raft(&mut group, &consenters).is_err(),
            "it takes transactions"
        );
        enter_maintenance(&mut group).unwrap();
        to_raft(&mut group, &consenters).unwrap();
        let once = group.clone();
        for _ in 0..2 {
            enter_maintenance(&mut group).unwrap();
            to_raft(&mut group, &consenters).unwrap();
        }
        assert_eq!(group, once);
        leave_maintenance(&mut group).unwrap();
        assert!(!ordering(&group).unwrap().maintenance);
    }

    #[test]
    fn capabilities_that_know_no_such_change_are_refused() {
        let channel = Channel {
            id: String::new(),
            name: "old".to_owned(),
            about: fabric_service::extra::Channel::default(),
            first: Vec::new(),
        };
        let mut group = decode_config_block(BLOCK).unwrap().group;
        let set = |group: &mut ConfigGroup, level, name| {
            edit::set_capabilities(group, level, &[name]).unwrap();
        };
        set(&mut group, edit::Level::Channel, "V1_4_3");
        set(&mut group, edit::Level::Orderer, "V1_4_2");
        assert!(check_capabilities(&channel, &group).is_ok());
        set(&mut group, edit::Level::Orderer, "V1_1");
        let fault = check_capabilities(&channel, &group).unwrap_err();
        assert!(fault[0].message.contains("channel old lacks"), "{fault:?}");
    }
}
