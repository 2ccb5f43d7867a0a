//! Queries which peers have a chaincode installed, and which version is instantiated.

use std::collections::BTreeSet;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use fabric_identity::identity::Identity;
use fabric_proto::peer::{ChaincodeData, ChaincodeQueryResponse};
use fabric_service::extra;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::legacy;

use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;

/// The peers with and without the code, and the instantiated version.
pub(super) struct CodeState<'a> {
    pub(super) peers_without_code: Vec<(&'a Identity, &'a Node)>,
    pub(super) peers_with_code: Vec<String>,
    pub(super) instantiated: Option<ChaincodeData>,
}

async fn query_once<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    about: &extra::Chaincode,
) -> Result<CodeState<'a>, NodeError> {
    let mut asked = Vec::new();
    for (org, admin) in context.members(channel) {
        for peer in &org.peers {
            asked.push(async move {
                let found: Option<ChaincodeQueryResponse> =
                    context.find(peer, &legacy::installed(), admin).await?;
                let mut all = found.unwrap_or_default().chaincodes.into_iter();
                let found = all.find(|installed| {
                    installed.name == about.name && installed.version == about.version
                });
                Ok::<_, NodeError>((admin, peer, found.map(|installed| installed.id)))
            });
        }
    }
    let mut state = CodeState {
        peers_without_code: Vec::new(),
        peers_with_code: Vec::new(),
        instantiated: None,
    };
    let mut ids = BTreeSet::new();
    for answer in join_all(asked).await {
        let (admin, peer, id) = answer?;
        match id {
            Some(id) => {
                ids.insert(id);
                state.peers_with_code.push(peer.name.clone());
            }
            None => state.peers_without_code.push((admin, peer)),
        }
    }
    if ids.len() > 1 {
        let message = format!(
            "peers have different code for chaincode {} {}: {}",
            about.name,
            about.version,
            state.peers_with_code.join(", ")
        );
        let err = NodeError::new(&channel.name, message, Verdict::GiveUp);
        return Err(err.with_hint(Some(
            "their endorsements would not match; install the same code on all peers under a new version",
        )));
    }
    let (peer, admin) = first_peer(context, channel).ok_or_else(|| {
        NodeError::new(
            &channel.name,
            "this party has no peer in the channel",
            Verdict::GiveUp,
        )
    })?;
    let call = legacy::chaincode_data(&channel.name, &about.name);
    state.instantiated = context.find(peer, &call, admin).await?;
    Ok(state)
}

pub(super) fn first_peer<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
) -> Option<(&'a Node, &'a Identity)> {
    let peer = |(org, admin): (&'a Org, &'a Identity)| Some((org.peers.first()?, admin));
    context.members(channel).find_map(peer)
}

/// Queries the [`CodeState`] of a chaincode, with retries.
pub(super) async fn query_code_state<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    about: &extra::Chaincode,
) -> Result<CodeState<'a>, Diagnostics> {
    context
        .retry(&channel.id, || query_once(context, channel, about))
        .await
}
