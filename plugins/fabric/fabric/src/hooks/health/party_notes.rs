//! The errors and warnings about a channel that involve other parties.

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::{Diagnostic, Diagnostics, error, warning};

use super::NAME;
use super::consensus::{active, is_quorum};
use super::survey::{ChannelState, Member, Problem};
use super::view::Remote;
use crate::client::context::OperationContext;
use crate::client::hint;
use crate::config::consenters::{has_endpoint, listed};
use crate::config::parties::is_newcomer;

/// The hint for an outage that only another party can fix.
pub const ASK_PARTY: &str = "ask the parties that run the orderers to check them; if they run, check the connection to them";

/// Reports three problems: forked nodes, orderers whose state cannot be observed, and orderers that were only partly added.
pub fn of_channel(context: &OperationContext, state: &ChannelState<'_>) -> Diagnostics {
    let others = state.others.orderers.iter().chain(&state.others.peers);
    let forks = others.filter_map(|node| fork(&state.channel.name, node));
    let unannounced = state
        .orderers
        .iter()
        .filter_map(|orderer| unannounced(context, state, orderer));
    forks
        .chain(unchecked_ordering(context, state))
        .chain(unannounced)
        .collect()
}

fn fork(channel: &str, node: &Remote) -> Option<Diagnostic> {
    let difference = match node.problem.as_ref()? {
        Problem::Ahead(orderers) => format!(
            "has {} blocks, but the orderers have {orderers}",
            node.height?
        ),
        Problem::Forked(number, own) => format!("and {own} disagree on the hash of block {number}"),
        _ => return None,
    };
    let message = format!(
        "channel {channel} has forked: {} of another party {difference}",
        node.name
    );
    let hint = "stop the applications, and agree with that party on the copy to keep; the party whose nodes differ from the orderers \
                backs them up and repairs them";
    Some(error(PERMANENT, "", message).hint(hint))
}

fn unchecked_ordering(context: &OperationContext, state: &ChannelState<'_>) -> Option<Diagnostic> {
    let unknown = state.others.orderers_in(Liveness::Unknown).next()?;
    let observed = active(context, state).len() + state.others.orderers_in(Liveness::Alive).count();
    if state.outage.is_some() || is_quorum(context, state, observed) {
        return None;
    }
    let message = format!(
        "ordering was not checked in channel {}: {} cannot be observed",
        state.channel.name, unknown.name
    );
    let hint = format!(
        "to check it with a transaction, run: {}",
        hint::command(&context.network, "test")
    );
    Some(warning(NAME, "", message).hint(hint))
}

fn unannounced(
    context: &OperationContext,
    state: &ChannelState<'_>,
    orderer: &Member<'_>,
) -> Option<Diagnostic> {
    let config = state
        .config
        .as_ref()
        .filter(|_| is_newcomer(context, state.channel, orderer.org))?;
    let consenter = listed(config)?
        .into_iter()
        .find(|entry| entry.is(orderer.node))?;
    let message = format!(
        "{} is a consenter of channel {}, but peers do not use it yet",
        orderer.node.name, state.channel.name
    );
    (!has_endpoint(config, &orderer.org.msp_id, &consenter.address())).then(|| {
        warning(NAME, "", message).hint(hint::add_orderer(&context.network, &orderer.node.name))
    })
}
