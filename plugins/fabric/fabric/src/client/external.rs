//! Access to a channel whose orderers run outside the chain. Operations reach only the chain's pods, so they go through its peers.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Act, Exec};
use fabric_channel::block::{ConfigBlock, decode_config_block, open_config_block};
use fabric_channel::read::msp_of;
use fabric_channel::tree::ORDERER;
use fabric_proto::Message as _;
use fabric_proto::configuration::{Config, ConfigGroup, OrdererAddresses};
use fabric_service::kind;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::system;

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;

const TIMEOUT_MS: u32 = 60_000;

/// Prints block 0 of the channel `$0` from the first orderer in `$@` that delivers it. Standard input has the TLS roots.
const FETCH_GENESIS: &str = r#"d=$(mktemp -d) && cat > "$d/roots" || exit
trap 'rm -r "$d"' EXIT
for orderer; do
  peer channel fetch oldest "$d/block" "--channelID=$0" "--orderer=$orderer" --tls --cafile "$d/roots" >&2 && cat "$d/block" && exit
done
exit 1"#;

fn given_block(channel: &Channel) -> Result<ConfigBlock, NodeError> {
    decode_config_block(&channel.first)
        .map_err(|error| NodeError::new(&channel.name, error, Verdict::GiveUp))
}

/// Returns the newest config block among this party's nodes and the spec.
pub async fn config_block(
    context: &OperationContext,
    channel: &Channel,
) -> Result<ConfigBlock, NodeError> {
    let orderers = context
        .orderers(channel)
        .map(|(_, orderer)| blocks::stored_configuration(context, channel, orderer));
    let peers = context.members(channel).flat_map(|(org, admin)| {
        org.peers.iter().map(move |peer| {
            blocks::from_peer(context, channel, BlockSelector::Config, peer, admin)
        })
    });
    let answers = join_all(orderers)
        .await
        .into_iter()
        .chain(join_all(peers).await);
    let mut newest = given_block(channel)?;
    for block in answers.flatten().flat_map(open_config_block) {
        if block.config.sequence > newest.config.sequence {
            newest = block;
        }
    }
    Ok(newest)
}

/// Returns the newest configuration. Its `block` may be older, because a peer that joined from a snapshot lacks earlier blocks.
pub async fn configuration(
    context: &OperationContext,
    channel: &Channel,
) -> Result<ConfigBlock, NodeError> {
    let mut newest = config_block(context, channel).await?;
    let call = &system::channel_config(&channel.name);
    let queries = context.members(channel).flat_map(|(org, admin)| {
        org.peers
            .iter()
            .map(move |peer| context.find::<Config>(peer, call, admin))
    });
    let answers = join_all(queries).await;
    if let Some(Err(error)) = answers.first()
        && answers.iter().all(Result::is_err)
    {
        return Err(error.clone());
    }
    for config in answers.into_iter().flatten().flatten() {
        if config.sequence > newest.config.sequence {
            newest.group = config.channel_group.clone().unwrap_or_default();
            newest.config = config;
        }
    }
    Ok(newest)
}

/// Fetches block 0 from the channel's orderers with the CLI in a peer's container. Returns `None` if the operation may not run
/// commands there.
pub async fn fetch_genesis(
    context: &OperationContext,
    channel: &Channel,
    peer: &Node,
) -> Result<Option<Vec<u8>>, NodeError> {
    let root = config_block(context, channel).await?.group;
    let addresses = |group: &ConfigGroup, key: &str| {
        let value = group
            .values
            .get(key)
            .and_then(|value| OrdererAddresses::decode(value.value.as_slice()).ok());
        value.unwrap_or_default().addresses
    };
    let mut command = Vec::from(["sh", "-c", FETCH_GENESIS, &channel.name].map(str::to_owned));
    let mut roots = Vec::new();
    for org in root
        .groups
        .get(ORDERER)
        .into_iter()
        .flat_map(|section| section.groups.values())
    {
        command.extend(addresses(org, "Endpoints"));
        let msp = msp_of(org).unwrap_or_default();
        roots.extend(
            msp.tls_root_certs
                .into_iter()
                .chain(msp.tls_intermediate_certs),
        );
    }
    command.extend(addresses(&root, "OrdererAddresses"));
    let exec = Exec {
        container: kind::PEER.to_owned(),
        command,
        stdin: roots.join(&b'\n'),
        tty: false,
    };
    let response = match context.act(peer, "", TIMEOUT_MS, Act::Exec(exec)).await {
        Ok(response) => response,
        Err(error) if error.is_retryable() => return Err(error),
        Err(_) => return Ok(None),
    };
    if response.code == 0 && decode_config_block(&response.body).is_ok() {
        return Ok(Some(response.body));
    }
    let details: serde_json::Value = serde_json::from_str(&response.more).unwrap_or_default();
    let reason = details
        .get("stderr")
        .and_then(|text| text.as_str()?.lines().next_back())
        .unwrap_or_default();
    let message = format!("cannot fetch block 0 of channel {}: {reason}", channel.name);
    let hint = "the pod must reach the orderer addresses in the block, and its organization must be a member of the channel";
    Err(NodeError::new(&peer.name, message, Verdict::GiveUp).with_hint(Some(hint)))
}
