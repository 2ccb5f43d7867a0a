//! Calls to two system chaincodes. `cscc` manages a peer's channels, and `qscc` queries a peer's ledgers.
//!
//! As in Fabric's own client, the proposal header names no channel. The peer therefore verifies the signer against its local MSP. The peer
//! takes the channel name from the call's arguments, and checks the signer's permissions on that channel.

use fabric_proto::common::HeaderType;

use super::Call;

fn call(chaincode: &str, args: &[&[u8]]) -> Call {
    Call::new("", chaincode, args.iter().map(|arg| arg.to_vec()).collect())
}

/// Builds a call that joins the peer to a channel, given its genesis block. The signer must be an administrator of the peer's
/// organization. The result is empty.
pub fn join_channel(block: &[u8]) -> Call {
    Call {
        // Fabric's own client uses this header type, although the call is not a config transaction.
        header: HeaderType::Config,
        ..call("cscc", &[b"JoinChain", block])
    }
}

/// Builds a call that starts importing a ledger snapshot from a directory on the peer. The signer must be an administrator of the
/// peer's organization.
pub fn join_by_snapshot(folder: &str) -> Call {
    call("cscc", &[b"JoinChainBySnapshot", folder.as_bytes()])
}

/// Builds a query for the peer's [`JoinBySnapshotStatus`](fabric_proto::peer::JoinBySnapshotStatus).
pub fn snapshot_status() -> Call {
    call("cscc", &[b"JoinBySnapshotStatus"])
}

/// Builds a query for a channel's [`Config`](fabric_proto::configuration::Config). It works even if the peer lacks the config block.
pub fn channel_config(channel: &str) -> Call {
    call("cscc", &[b"GetChannelConfig", channel.as_bytes()])
}

/// Builds a query for the peer's channels. The result is a [`ChannelQueryResponse`](fabric_proto::peer::ChannelQueryResponse).
pub fn channels() -> Call {
    call("cscc", &[b"GetChannels"])
}

/// Builds a query for a channel's latest config [`Block`](fabric_proto::common::Block).
pub fn config_block(channel: &str) -> Call {
    Call {
        header: HeaderType::Config,
        ..call("cscc", &[b"GetConfigBlock", channel.as_bytes()])
    }
}

/// Builds a query for a channel's height and latest block hash. The result is a [`BlockchainInfo`](fabric_proto::peer::BlockchainInfo).
pub fn chain_info(channel: &str) -> Call {
    call("qscc", &[b"GetChainInfo", channel.as_bytes()])
}

/// Builds a query for a transaction and its validation code, for use after an event stream has broken. The result is a
/// [`ProcessedTransaction`](fabric_proto::peer::ProcessedTransaction).
pub fn transaction(channel: &str, tx_id: &str) -> Call {
    call(
        "qscc",
        &[b"GetTransactionByID", channel.as_bytes(), tx_id.as_bytes()],
    )
}

/// Builds a query for the [`Block`](fabric_proto::common::Block) that contains a transaction.
pub fn block_of_transaction(channel: &str, tx_id: &str) -> Call {
    call(
        "qscc",
        &[b"GetBlockByTxID", channel.as_bytes(), tx_id.as_bytes()],
    )
}

/// Builds a query for the [`Block`](fabric_proto::common::Block) with the given number.
pub fn block(channel: &str, number: u64) -> Call {
    call(
        "qscc",
        &[
            b"GetBlockByNumber",
            channel.as_bytes(),
            number.to_string().as_bytes(),
        ],
    )
}
