//! Asks the discovery service whether the chaincodes of a channel can be endorsed, as the Gateway does for each transaction.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Liveness;
use fabric_proto::peer::DefinedChaincode;

use super::survey::ChannelState;
use crate::client::context::{Node, OperationContext};

/// The maximum number of peers to ask for an endorsement plan. The number is limited because a plan grows quickly with the number of
/// organizations.
const MAX_PEERS: usize = 8;

/// The chaincodes of a channel.
#[derive(Debug)]
pub struct Chaincodes {
    /// The committed definitions.
    pub deployed: Vec<DefinedChaincode>,
    /// The names of the chaincodes for which a peer finds too few endorsers.
    pub blocked: Vec<String>,
}

/// Asks the discovery service which of the channel's chaincodes can be endorsed.
/// The argument `unreachable` lists the addresses of peers that must not count as endorsers. Returns `None` if no peer can be asked.
pub async fn discover(
    context: &OperationContext,
    state: &ChannelState<'_>,
    unreachable: &[&str],
) -> Option<Chaincodes> {
    let peers: Vec<_> = state.working_peers().take(MAX_PEERS).collect();
    let deployed = context
        .deployed_chaincodes(state.channel, *peers.first()?, state.has_lifecycle())
        .await
        .ok()?;
    // Exclude only the peers that do not accept requests. Other health checks report the problems of running peers.
    let down: Vec<&Node> = state
        .peers
        .iter()
        .filter(|peer| !peer.is_serving)
        .map(|peer| peer.node)
        .collect();
    let mut blocked = Vec::new();
    for DefinedChaincode { name, .. } in &deployed {
        let plans = join_all(
            peers
                .iter()
                .map(|peer| context.endorsement_plan(state.channel, name, *peer)),
        )
        .await;
        let verdicts = plans
            .iter()
            .flatten()
            .map(|plan| plan.is_met_without(&context.network, &down, unreachable));
        if !verdicts.min()? {
            blocked.push(name.clone());
        }
    }
    Some(Chaincodes { deployed, blocked })
}

/// The error text for a chaincode with too few endorsers.
pub fn describe(state: &ChannelState<'_>, chaincode: &str) -> String {
    let down = state.peers.iter().filter(|peer| !peer.is_working());
    let remote = state
        .others
        .peers
        .iter()
        .filter(|peer| peer.state == Liveness::Down);
    let down: Vec<&str> = down
        .map(|peer| peer.node.name.as_str())
        .chain(remote.map(|peer| peer.name.as_str()))
        .collect();
    let others = state.members_without_peers();
    let cause = if !down.is_empty() {
        format!("unavailable: {}", down.join(", "))
    } else if others.is_empty() {
        "too few peers have announced the chaincode".to_owned()
    } else {
        format!(
            "members without a peer in this chain: {}",
            others.join(", ")
        )
    };
    format!(
        "chaincode {chaincode} cannot get the endorsements that its policy needs in channel {} ({cause})",
        state.channel.name
    )
}
