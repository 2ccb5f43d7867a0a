//! Creates and joins channels, and lists the channels that each node has joined.

use chain_plugin_sdk::async_operation::{self, join_all};
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::block::decode_update_file;
use fabric_channel::edit;
use fabric_channel::update::{sign_update, submission_envelope};
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::Block;
use fabric_proto::peer::{BlockchainInfo, ChannelQueryResponse};
use fabric_service::fault::at as fault_at;
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::{Call, system};
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::client::hint;
use crate::client::retry::NodeRetry;
use crate::config::change;
use crate::config::genesis_check;
use crate::operations::ordering::orderer_join::join_orderers;
use crate::operations::{channels::imported, channels::inherited, channels::snapshot};
use crate::report::report;

/// Joins all orderers and peers of this party to a channel.
pub async fn join(context: &OperationContext, id: &str) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let joined = create_and_join(context, channel).await?;
    let table =
        json!({"channel": channel.name, "orderers": joined.orderers, "peers": joined.peers});
    Ok(Report {
        notes: joined.waiting_peers(context, channel),
        ..report(joined.text(channel), &table)
    })
}

/// This party's nodes that have joined a channel.
#[derive(Debug, Default)]
pub struct Joined {
    /// The names of the orderers.
    pub orderers: Vec<String>,
    /// The names of the peers.
    pub peers: Vec<String>,
}

impl Joined {
    /// Returns a warning for each peer that needs another command to join.
    pub fn waiting_peers(&self, context: &OperationContext, channel: &Channel) -> Diagnostics {
        let peers = context.members(channel).flat_map(|(org, _)| &org.peers);
        let waiting = peers.filter(|peer| !self.peers.contains(&peer.name));
        let warn = |Node { name, .. }: &Node| {
            let (needed, arguments) = if channel.about.snapshot_peers.contains(name) {
                (
                    "a snapshot",
                    format!(
                        "run {} {} peer={name} path=FOLDER",
                        snapshot::NAME,
                        channel.name
                    ),
                )
            } else {
                (
                    "block 0, which is fetched with the pods/exec permission",
                    "run bring-up".to_owned(),
                )
            };
            let command = hint::command(&context.network, &arguments);
            warning(
                "peer",
                "",
                format!(
                    "to join channel {}, {name} needs {needed}; run: {command}",
                    channel.name
                ),
            )
        };
        waiting.map(warn).collect()
    }

    /// Returns a one-line summary for the report.
    pub fn text(&self, channel: &Channel) -> String {
        format!(
            "channel {}: {} orderers and {} peers have joined",
            channel.name,
            self.orderers.len(),
            self.peers.len()
        )
    }
}

/// Ensures that a channel exists, and that all of this party's orderers and peers have joined it.
pub async fn create_and_join(
    context: &OperationContext,
    channel: &Channel,
) -> Result<Joined, Diagnostics> {
    if context.network.release.system_channel() {
        return from_system_channel(context, channel).await;
    }
    if inherited::is_inherited(channel) {
        return inherited::join(context, channel).await;
    }
    if channel.is_external() || imported::has_later_block(channel) {
        return imported::join(context, channel).await;
    }
    genesis_check::check(context, channel)?;
    let orderers = join_orderers(context, channel);
    let peers = join_peers(context, channel, &channel.first);
    let (orderers, peers) = async_operation::join(orderers, peers).await;
    Ok(Joined {
        orderers: orderers?,
        peers: peers?,
    })
}

/// Joins this party's peers to a channel, using its genesis block (`block`). Skips the peers that are configured to join from a snapshot.
/// Returns the names of the peers that are in the channel.
pub async fn join_peers(
    context: &OperationContext,
    channel: &Channel,
    block: &[u8],
) -> Result<Vec<String>, Diagnostics> {
    let call = &system::join_channel(block);
    let mut work = Vec::new();
    for (org, admin) in context.members(channel) {
        for peer in &org.peers {
            work.push(async move {
                let mut retry = NodeRetry::new(context);
                let says = format!("joining channel {}", channel.name);
                loop {
                    match join_peer(context, channel, peer, call, admin, retry.says(&says)).await {
                        Ok(is_joined) => return Ok(is_joined.then(|| peer.name.clone())),
                        Err(err) if err.verdict == Verdict::Done => {
                            return Ok(Some(peer.name.clone()));
                        }
                        Err(err) => retry.wait_or_fail(&peer.id, err).await?,
                    }
                }
            });
        }
    }
    join_all(work)
        .await
        .into_iter()
        .filter_map(Result::transpose)
        .collect()
}

async fn join_peer(
    context: &OperationContext,
    channel: &Channel,
    peer: &Node,
    call: &Call,
    admin: &Identity,
    says: &str,
) -> Result<bool, NodeError> {
    let is_joined = has_joined(context, channel, peer, admin).await?;
    if is_joined || channel.about.snapshot_peers.contains(&peer.name) {
        return Ok(is_joined);
    }
    context
        .call_peer(peer, call, admin, says)
        .await
        .map(|_| true)
}

/// Whether a peer is in a channel.
pub async fn has_joined(
    context: &OperationContext,
    channel: &Channel,
    peer: &Node,
    admin: &Identity,
) -> Result<bool, NodeError> {
    let found: Option<ChannelQueryResponse> =
        context.find(peer, &system::channels(), admin).await?;
    let mut known = found.unwrap_or_default().channels.into_iter();
    Ok(known.any(|joined| joined.channel_id == channel.name))
}

/// Sets up a Fabric 1.4 channel: creates it through the system channel, joins the peers and sets the anchor peers.
async fn from_system_channel(
    context: &OperationContext,
    channel: &Channel,
) -> Result<Joined, Diagnostics> {
    let block = first_block(context, channel).await?;
    let peers = join_peers(context, channel, &block.encode_to_vec()).await?;
    for (org, _) in context.members(channel) {
        let anchors = anchors(context, org)?;
        change::apply(context, channel, |group| {
            edit::set_anchor_peers(group, &org.msp_id, &anchors).map_err(fault_at("anchors", ""))
        })
        .await?;
    }
    Ok(Joined {
        orderers: context
            .orderers(channel)
            .map(|(_, node)| node.name.clone())
            .collect(),
        peers,
    })
}

/// Fetches the genesis block that the orderers built. Creates the channel first if it does not exist.
async fn first_block(context: &OperationContext, channel: &Channel) -> Result<Block, Diagnostics> {
    let signer = context.signer(channel)?;
    let mut retry = NodeRetry::new(context);
    let mut asking = CreationRequest::default();
    loop {
        let mut err = match oldest(context, channel, signer).await {
            Ok(block) => return Ok(block),
            Err(err) => err,
        };
        if err.is_retryable() && asking.is_due(context) {
            match asking.record(context, create(context, channel).await) {
                Ok(()) => {}
                // An earlier request may have succeeded without a response. In that case this request is rejected, but block 0 exists.
                Err(refusal) => match oldest(context, channel, signer).await {
                    Ok(block) => return Ok(block),
                    Err(_) => err = refusal,
                },
            }
        }
        retry.wait_or_fail(&channel.id, err).await?;
    }
}

/// How long to wait for an accepted channel creation before resending it, in milliseconds. An orderer that stops can lose the request.
const VISIBLE_AFTER_MS: u64 = 5_000;

/// The time when the channel creation transaction was last accepted.
#[derive(Debug, Default)]
struct CreationRequest(Option<u64>);

impl CreationRequest {
    /// Returns whether the transaction should be sent or resent now.
    fn is_due(&self, context: &OperationContext) -> bool {
        self.0
            .is_none_or(|at| context.now_ms() >= at.saturating_add(VISIBLE_AFTER_MS))
    }

    /// Records a successful request, or returns the error if the orderer rejected it. An unreachable orderer is not a rejection; the
    /// request is retried soon.
    fn record(
        &mut self,
        context: &OperationContext,
        answer: Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        match answer {
            Err(err) if err.is_retryable() => Ok(()),
            Err(err) if err.verdict != Verdict::Done => Err(err),
            _ => {
                self.0 = Some(context.now_ms());
                Ok(())
            }
        }
    }
}

async fn oldest(
    context: &OperationContext,
    channel: &Channel,
    signer: &Identity,
) -> Result<Block, NodeError> {
    let mut last = NodeError::new(
        &channel.name,
        "this party has no orderer in the channel",
        Verdict::GiveUp,
    );
    for (_, orderer) in context.orderers(channel) {
        match context
            .fetch_block(orderer, &channel.name, Seek::Oldest, signer)
            .await
        {
            Ok(block) => return Ok(block),
            Err(err) => last = err,
        }
    }
    Err(last)
}

async fn create(context: &OperationContext, channel: &Channel) -> Result<(), NodeError> {
    let (_, mut update) = decode_update_file(&channel.first)
        .map_err(|fault| NodeError::new(&channel.name, fault, Verdict::GiveUp))?;
    for (_, admin) in context.members(channel) {
        sign_update(&mut update, admin, &context.stamp().nonce);
    }
    send_update(context, channel, &update).await
}

/// Sends a signed update to the orderers, without retries.
async fn send_update(
    context: &OperationContext,
    channel: &Channel,
    update: &fabric_proto::configuration::ConfigUpdateEnvelope,
) -> Result<(), NodeError> {
    let give_up =
        |fault: &dyn std::fmt::Display| NodeError::new(&channel.name, fault, Verdict::GiveUp);
    let signer = context
        .signer(channel)
        .map_err(|_| give_up(&"this party has no administrator who can update the channel"))?;
    let stamp = context.stamp();
    let envelope = submission_envelope(update, signer, &stamp.nonce, stamp.time)
        .map_err(|fault| give_up(&fault))?;
    context.send_to_orderers(channel, &envelope).await
}

/// Returns an organization's anchor peers according to the spec.
pub fn anchors(
    context: &OperationContext,
    org: &Org,
) -> Result<Vec<fabric_channel::model::AnchorPeer>, Diagnostics> {
    let mut anchors = Vec::new();
    for peer in &org.peers {
        let subject = context.network.subject(&peer.id)?;
        if fabric_service::extra::of::<fabric_service::extra::Node>(subject)?.anchor {
            let (host, port) = context
                .network
                .published(subject, fabric_service::port::PEER)?;
            anchors.push(fabric_channel::model::AnchorPeer { host, port });
        }
    }
    Ok(anchors)
}

/// Lists the channels of all orderers and peers, with their heights.
pub async fn list(context: &OperationContext) -> Result<Report, Diagnostics> {
    let orderers = context.orgs.iter().flat_map(|org| {
        let nodes = org.orderers.iter();
        nodes.map(move |orderer| of_orderer(context, org, orderer))
    });
    let peers = context.orgs.iter().flat_map(|org| {
        let admin = org.admin.as_ref();
        org.peers
            .iter()
            .filter_map(move |peer| Some((peer, admin?)))
    });
    let peers = peers.map(|(peer, admin)| async move {
        let found: Option<ChannelQueryResponse> =
            context.find(peer, &system::channels(), admin).await?;
        let mut rows = Vec::new();
        for channel in found.unwrap_or_default().channels {
            let call = system::chain_info(&channel.channel_id);
            let info: Option<BlockchainInfo> = context.find(peer, &call, admin).await?;
            rows.push(json!({
                "channel": channel.channel_id, "node": peer.name,
                "height": info.unwrap_or_default().height,
                "relation": "peer", "status": "active",
            }));
        }
        Ok::<_, NodeError>(rows)
    });
    let (orderers, peers) = async_operation::join(
        join_all(orderers.collect::<Vec<_>>()),
        join_all(peers.collect::<Vec<_>>()),
    )
    .await;
    let mut rows = Vec::new();
    let mut notes = Vec::new();
    for part in orderers.into_iter().chain(peers) {
        match part {
            Ok(part) => rows.extend(part),
            Err(err) => notes.push(warning(
                "node",
                "",
                format!("{}: {}", err.node, err.message),
            )),
        }
    }
    rows.sort_by_key(|row| (row["channel"].to_string(), row["node"].to_string()));
    let lines = rows.iter().map(|row| {
        let part = |key: &str| row[key].as_str().unwrap_or_default().to_owned();
        format!(
            "{}\t{}\t{}\t{}\t{}",
            part("channel"),
            part("node"),
            row["height"],
            part("relation"),
            part("status")
        )
    });
    let mut text = lines.collect::<Vec<_>>().join("\n");
    if rows.is_empty() {
        "no node has joined a channel".clone_into(&mut text);
    }
    Ok(Report {
        notes,
        ..report(text, &json!(rows))
    })
}

/// Lists the channels of an orderer. Fabric 1.4 orderers cannot list their channels, so they are asked for the newest block of each
/// channel in the spec.
async fn of_orderer(
    context: &OperationContext,
    org: &Org,
    orderer: &Node,
) -> Result<Vec<Value>, NodeError> {
    let mut rows = Vec::new();
    if context.network.release.system_channel() {
        let ours = context.channels.iter();
        for channel in ours.filter(|channel| channel.about.ordering.contains(&org.id)) {
            let Ok(signer) = context.signer(channel) else {
                continue;
            };
            let newest = context
                .fetch_block(orderer, &channel.name, Seek::Newest, signer)
                .await?;
            let number = newest.header.map_or(0, |header| header.number);
            rows.push(json!({
                "channel": channel.name, "node": orderer.name, "height": number.saturating_add(1),
                "relation": "orderer", "status": "active",
            }));
        }
        return Ok(rows);
    }
    for name in context.orderer_channels(orderer).await?.channels {
        if let Some(joined) = context.orderer_channel(orderer, &name).await? {
            let word = |value: &dyn std::fmt::Debug| format!("{value:?}").to_lowercase();
            rows.push(json!({
                "channel": name, "node": orderer.name, "height": joined.height,
                "relation": word(&joined.relation), "status": word(&joined.status),
            }));
        }
    }
    Ok(rows)
}
