//! The JSON-RPC call that lists the consensus members. The client's facts provide the method name.

use chain_plugin_sdk::{Diagnostics, Host};
use serde_json::{Value, json};

use crate::facts::{ClientChain, ClientVotes, VoteMethods, known};
use crate::fault::refuse_with;
use crate::{CHAIN, CLIENT, Nodes};

/// Fails if another party created the chain for a different client, because Besu and GoQuorum need different genesis files. `is_besu` is
/// true if this party runs Besu. The other party's client is recognized by its facts: only Besu's facts include voting methods.
pub fn check_same_client(nodes: &Nodes, host: &dyn Host, is_besu: bool) -> Result<(), Diagnostics> {
    let call = MembersCall::of(host).filter(|_| nodes.all().any(|node| node.foreign));
    if call.is_none_or(|call| call.miner_is_author == is_besu) {
        return Ok(());
    }
    let theirs = if is_besu { "goquorum" } else { "besu" };
    let message = format!("the other party's genesis file is for the client {theirs}");
    let hint = format!("add `--client {theirs}`");
    Err(refuse_with("genesis", "", message, hint))
}

/// The call that lists the members: addresses, or objects with a `nodeId`.
#[derive(Debug)]
pub struct MembersCall {
    /// The JSON-RPC method.
    pub method: String,
    /// The method's parameters.
    pub params: Value,
    /// Whether a block's `miner` field holds the validator that produced the block. In GoQuorum, the field may instead hold the address
    /// that is being voted on.
    pub miner_is_author: bool,
}

/// Returns the block parameter that selects the current validators. The value `latest` does not work for Besu's QBFT: the result would
/// ignore a vote in the newest block.
fn newest_block(method: &str) -> Value {
    json!([if method == "qbft_getValidatorsByBlockNumber" {
        "pending"
    } else {
        "latest"
    }])
}

impl MembersCall {
    /// Like [`Self::of`], but a Besu copy reads the newest block. Besu's own list ignores the transition to the copy's validators until
    /// the next epoch. Pass the result of the call to [`Self::members`].
    pub fn of_chain(nodes: &Nodes, host: &dyn Host) -> Option<Self> {
        let call = Self::of(host)?;
        if nodes.extra.is_copy && call.miner_is_author {
            return Some(Self {
                method: "eth_getBlockByNumber".to_owned(),
                params: json!(["latest", false]),
                ..call
            });
        }
        Some(call)
    }

    /// Returns the list of members in the result of the call.
    pub fn members(result: &Value) -> Value {
        let validators = quorum_formats::commit_seals::validators(result);
        validators.map_or_else(
            || result.clone(),
            |all| {
                all.iter()
                    .map(|address| address.to_string().to_ascii_lowercase())
                    .collect()
            },
        )
    }

    /// Returns the JSON-RPC call that lists the consensus members. Returns `None` if the client plugin declares no method for that.
    pub fn of(host: &dyn Host) -> Option<Self> {
        // Choose the method that lists the members. Prefer the method from the client's voting API, which always takes a block parameter.
        // Other methods take a block parameter only in GoQuorum.
        let votes = known::<ClientVotes>(host, CHAIN, CLIENT).and_then(|client| client.votes);
        if let Some(votes) = votes {
            return Some(Self {
                params: newest_block(&votes.list),
                method: votes.list,
                miner_is_author: true,
            });
        }
        if let Some(namespace) = crate::voting::namespace(host) {
            let method = VoteMethods::in_namespace(&namespace).list;
            return Some(Self {
                params: newest_block(&method),
                method,
                miner_is_author: !matches!(namespace.as_str(), "istanbul" | "clique"),
            });
        }
        let method = known::<ClientChain>(host, CHAIN, CLIENT)?.members_method?;
        let at_block = method.ends_with("getValidators") || method.ends_with("getSigners");
        Some(Self {
            params: if at_block {
                json!(["latest"])
            } else {
                json!([])
            },
            method,
            miner_is_author: false,
        })
    }
}
