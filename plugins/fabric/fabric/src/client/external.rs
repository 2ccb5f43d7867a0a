//! Accesses a channel whose orderers are not managed by this chain.
//! An operation can connect only to the chain's own pods, so it reaches those orderers through the chain's peers.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Act, Exec, Response};
use fabric_channel::block::{ConfigBlock, decode_config_block, open_config_block};
use fabric_channel::read::{msp_of, orderer_endpoints};
use fabric_channel::tree::ORDERER;
use fabric_proto::Message as _;
use fabric_proto::common::BlockHeader;
use fabric_proto::configuration::{Config, ConfigGroup, OrdererAddresses};
use fabric_service::kind;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::system;

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;

const TIMEOUT_MS: u32 = 60_000;

/// A script that fetches block `$1` of channel `$0` into a file, and prints that file with the command `$2`.
/// `$3` is an extra option for `peer channel fetch`. The remaining arguments are the orderers to try.
/// The script reads the TLS root certificates from standard input.
const FETCH: &str = r#"d=$(mktemp -d) && cat > "$d/roots" || exit
trap 'rm -r "$d"' EXIT
block=$1 print=$2 option=$3
shift 3
for orderer; do
  peer channel fetch "$block" "$d/block" $option "--channelID=$0" "--orderer=$orderer" --tls --cafile "$d/roots" >&2 && $print "$d/block" && exit
done
exit 1"#;

/// The timeout for asking an orderer about its newest block.
const HEADER_TIMEOUT_MS: u32 = 15_000;

fn given_block(channel: &Channel) -> Result<ConfigBlock, NodeError> {
    decode_config_block(&channel.first)
        .map_err(|error| NodeError::new(&channel.name, error, Verdict::GiveUp))
}

/// Returns the newest config block that is available. Compares the blocks on this party's nodes with the block given in the spec.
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
    let orderers = orderer_endpoints(&channel.name, &root);
    let global = root
        .values
        .get("OrdererAddresses")
        .and_then(|value| OrdererAddresses::decode(value.value.as_slice()).ok());
    let orderers = orderers
        .iter()
        .chain(global.iter().flat_map(|global| &global.addresses));
    let arguments = [channel.name.as_str(), "oldest", "cat", ""]
        .into_iter()
        .chain(orderers.map(String::as_str));
    let response = match context
        .act(peer, "", TIMEOUT_MS, fetch(context, &root, arguments))
        .await
    {
        Ok(response) => response,
        Err(error) if error.is_retryable() => return Err(error),
        Err(_) => return Ok(None),
    };
    if response.code == 0 && decode_config_block(&response.body).is_ok() {
        return Ok(Some(response.body));
    }
    let reason = last_error(&response);
    let message = format!("cannot fetch block 0 of channel {}: {reason}", channel.name);
    let hint = "the pod must reach the orderer addresses in the block, and its organization must be a member of the channel";
    Err(NodeError::new(&peer.name, message, Verdict::GiveUp).with_hint(Some(hint)))
}

/// The result of [`newest_header`].
#[derive(Debug, PartialEq)]
pub enum OrdererAnswer {
    /// The header of the newest block.
    Header(BlockHeader),
    /// The orderer runs, but its consensus is unavailable.
    NoLeader,
    /// The orderer is unreachable, or does not serve the channel.
    Absent(String),
    /// The orderer runs, but the peer's organization may not read the channel.
    Forbidden,
    /// The orderer could not be asked.
    Unknown(String),
}

/// Asks the orderer at `address` for its newest block, by running the `peer` CLI in a peer's container.
/// If `best_effort` is true, the orderer returns the block even when the channel has no leader.
pub async fn newest_header(
    context: &OperationContext,
    (channel, root): (&Channel, &ConfigGroup),
    peer: &Node,
    address: &str,
    best_effort: bool,
) -> OrdererAnswer {
    // Accept only `host:port`. With any other address, the CLI would ask the peer instead of the orderer.
    if address.matches(':').count() != 1 {
        return OrdererAnswer::Unknown("Fabric's CLI does not support IPv6 addresses".to_owned());
    }
    let option = if best_effort { "--bestEffort" } else { "" };
    let arguments = [
        channel.name.as_str(),
        "newest",
        "head -c 128",
        option,
        address,
    ];
    let response = match context
        .act(peer, "", HEADER_TIMEOUT_MS, fetch(context, root, arguments))
        .await
    {
        Ok(response) => response,
        Err(error) => {
            return OrdererAnswer::Unknown(format!(
                "cannot run a command in {}: {}",
                peer.name, error.message
            ));
        }
    };
    // Read only the block header, which is the first field of an encoded block.
    let header = response
        .body
        .strip_prefix(b"\n")
        .and_then(|bytes| BlockHeader::decode_length_delimited(bytes).ok());
    match (header, last_error(&response)) {
        (Some(header), _) if response.code == 0 => OrdererAnswer::Header(header),
        (_, error) if error.contains("SERVICE_UNAVAILABLE") => OrdererAnswer::NoLeader,
        (_, error) if error.contains("FORBIDDEN") => OrdererAnswer::Forbidden,
        (_, error) if error.contains("NOT_FOUND") => {
            OrdererAnswer::Absent(format!("it does not serve channel {}", channel.name))
        }
        (_, error) if error.contains("failed to connect") => {
            OrdererAnswer::Absent(format!("{} cannot connect to {address}", peer.name))
        }
        (_, error) => OrdererAnswer::Unknown(error),
    }
}

/// Returns the step that runs the [`FETCH`] script.
/// The script trusts the TLS root certificates of the channel's ordering organizations, and of every
/// organization that this chain knows, including those of other parties.
fn fetch<'a>(
    context: &OperationContext,
    root: &ConfigGroup,
    arguments: impl IntoIterator<Item = &'a str>,
) -> Act {
    let orgs = root
        .groups
        .get(ORDERER)
        .into_iter()
        .flat_map(|section| section.groups.values());
    let roots = orgs.filter_map(msp_of).flat_map(|msp| {
        msp.tls_root_certs
            .into_iter()
            .chain(msp.tls_intermediate_certs)
    });
    let roots: Vec<Vec<u8>> = roots
        .chain(context.orgs.iter().map(|org| org.tls_ca.clone()))
        .collect();
    Act::Exec(Exec {
        container: kind::PEER.to_owned(),
        command: ["sh", "-c", FETCH]
            .into_iter()
            .chain(arguments)
            .map(str::to_owned)
            .collect(),
        stdin: roots.join(&b'\n'),
        tty: false,
    })
}

fn last_error(response: &Response) -> String {
    let details: serde_json::Value = serde_json::from_str(&response.more).unwrap_or_default();
    let line = details
        .get("stderr")
        .and_then(|text| text.as_str()?.lines().next_back());
    line.unwrap_or_default().to_owned()
}
