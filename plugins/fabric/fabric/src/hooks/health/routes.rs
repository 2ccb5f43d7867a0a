//! Tests the addresses in a channel by connecting from this party's pods. A broken address can otherwise go unnoticed, because existing
//! connections stay open, and gossip also uses the connections that the other side opens.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::{Diagnostic, error, warning};
use fabric_service::{Network, port};

use super::survey::{ChannelState, Member};
use crate::client::context::OperationContext;
use crate::client::dial::{Dialed, dial};
use crate::client::hint;
use crate::config::consenters::listed;
use crate::exposure::{ip_address, split};

/// The code of the findings.
const CODE: &str = "unreachable";

/// How many processes run in a node's container at the same time.
const PARALLEL_DIALS: usize = 8;

/// Returns the addresses that cannot be reached from the pod of the given node (`from`).
async fn unreachable<'a>(
    context: &OperationContext,
    from: &str,
    addresses: &[&'a str],
) -> Vec<&'a str> {
    let mut failed = Vec::new();
    for chunk in addresses.chunks(PARALLEL_DIALS) {
        let attempts = chunk.iter().map(|address| async move {
            let (host, number) = split(address);
            let result = dial(context, from, &host, number).await;
            matches!(result, Dialed::Unresolved | Dialed::Unanswered).then_some(*address)
        });
        failed.extend(join_all(attempts).await.into_iter().flatten());
    }
    failed
}

/// Tests the connections from this party's peer to the running peers of other parties. Returns the addresses that cannot be reached.
pub async fn unreachable_peers<'a>(
    context: &OperationContext,
    state: &'a ChannelState<'_>,
) -> Vec<&'a str> {
    let Some(from) = state.peers.iter().find(|peer| peer.is_working()) else {
        return Vec::new();
    };
    let running = state.others.peers.iter();
    let running = running.filter(|peer| peer.state == Liveness::Alive && !peer.address.is_empty());
    let addresses: Vec<&str> = running.map(|peer| peer.address.as_str()).collect();
    unreachable(context, &from.node.id, &addresses).await
}

/// The warning about the result of [`unreachable_peers`].
pub fn of_peers(state: &ChannelState<'_>, addresses: &[&str]) -> Option<Diagnostic> {
    let peers = state.others.peers.iter();
    let peers: Vec<String> = peers
        .filter(|peer| addresses.contains(&peer.address.as_str()))
        .map(|peer| format!("{} at {}", peer.name, peer.address))
        .collect();
    peers.first()?;
    let message = format!(
        "your peers cannot connect to {} in channel {}",
        peers.join(", "),
        state.channel.name
    );
    let hint = "check the firewalls, and ask the other party to compare its `host` with its load balancer: kubectl chain doctor -n NAMESPACE";
    Some(warning(CODE, "", message).hint(hint))
}

/// Explains an outage in which this party's orderers run, but cannot connect to each other at their addresses in the channel.
pub async fn of_orderers(
    context: &OperationContext,
    state: &ChannelState<'_>,
) -> Option<Diagnostic> {
    state.outage.as_ref()?;
    let consenters = listed(&state.config_or_first()?)?;
    let running: Vec<&Member<'_>> = state
        .orderers
        .iter()
        .filter(|member| member.is_voting())
        .collect();
    let attempts = running.iter().zip(running.iter().cycle().skip(1));
    let attempts = attempts.filter_map(|(orderer, from)| {
        let address = consenters
            .iter()
            .find(|entry| entry.is(orderer.node))?
            .address();
        let node = context.network.subject(&orderer.node.id).ok()?;
        let (host, number) = Network::outside(node, port::ORDERER)?;
        let is_moved = address != format!("{host}:{number}");
        // Skip an orderer's own address, because some load balancers do not route a pod's connection back to that pod.
        (from.node.id != orderer.node.id).then_some(async move {
            let failed = unreachable(context, &from.node.id, &[&address]).await.len();
            (failed > 0).then_some((&orderer.node.name, address, is_moved))
        })
    });
    let failed: Vec<_> = join_all(attempts).await.into_iter().flatten().collect();
    let (_, first, is_moved) = failed.first()?;
    let places: Vec<String> = failed
        .iter()
        .map(|(name, address, _)| format!("{name} at {address}"))
        .collect();
    let message = format!("the orderers cannot connect to {}", places.join(", "));
    let command = |words: &str| hint::command(&context.network, words);
    let steps = format!(
        "run `{}`, `{}`, `{}` and `{}`",
        command("apply --route-old-addresses"),
        command("run cert-renew"),
        command("run address-update"),
        command("apply --route-old-addresses=false")
    );
    let hint = if ip_address(&split(first).0).is_none() {
        "point the DNS name at an address that reaches the orderers, also from inside the cluster"
            .to_owned()
    } else if *is_moved {
        format!("to move the orderers without their old addresses, {steps}")
    } else {
        format!(
            "restore the address; or set another `host` in chain.yaml, apply the file, and then {steps}"
        )
    };
    Some(error(CODE, "", message).hint(hint))
}
