//! The steps of `orderer-add` for a party that adds orderers to the channel of other parties.
//!
//! The other parties sign two updates. The first lets the organization's orderers fetch blocks. The second makes an orderer a consenter
//! once it has caught up. With Raft, this party then publishes the orderer's endpoint in a third update, which needs no other
//! signatures.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::edit;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_transaction::participation::Relation;

use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::config::change::{self, ChangeOutcome};
use crate::config::consenters::{BFT, RAFT, add_consenter, add_placeholder, add_vote};
use crate::config::roster::Roster;
use crate::config::{parties, votes};
use crate::input::{self, Several};
use crate::operations::ordering::orderers::wait_until_active;
use crate::operations::{channels::imported, ordering::orderer_join};

/// Returns the spec entry for a new ordering organization, for a party that has none yet.
/// The entry copies the external `host` from this party's other organizations.
pub fn new_org(
    context: &OperationContext,
    orgs: &[input::Org],
    name: &str,
) -> Result<input::Org, Diagnostics> {
    let host = orgs.iter().find_map(|org| org.host.clone());
    let mut peers = context.orgs.iter().flat_map(|org| &org.peers);
    if host.is_none() && peers.any(|peer| peer.known_as != peer.host) {
        let hint = format!(
            "add `{{name: {name}, ordering: true, orderers: 1, host: HOST}}` to `orgs` in chain.yaml, apply the file, and repeat this command"
        );
        return Err(refuse_with(
            "org",
            "/org",
            "the new orderer needs an address that the other parties can reach",
            hint,
        ));
    }
    Ok(input::Org {
        name: name.to_owned(),
        ordering: true,
        orderers: Some(Several::List(Vec::new())),
        host,
        ..input::Org::default()
    })
}

/// Adds an ordering organization to a channel, but without its endpoints.
/// Its orderers are not consenters yet, so transactions would fail if a Gateway sent them there.
pub async fn add_org(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    org: &Org,
) -> Result<ChangeOutcome, Diagnostics> {
    let mut definition = roster.ordering(&org.id)?.clone();
    definition.endpoints.clear();
    change::apply(context, channel, |root| {
        if parties::orders(root, org) {
            return Ok(());
        }
        edit::add_orderer_organization(root, &definition).map_err(fault_at("org", "/org"))?;
        add_placeholder(root, &org.msp_id)
    })
    .await
}

/// Runs the remaining steps until an orderer is a consenter, or until other parties must sign.
pub async fn request_vote(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    (org, orderer): (&Org, &Node),
) -> Result<ChangeOutcome, Diagnostics> {
    let mut outcome = add_org(context, roster, channel, org).await?;
    if !matches!(outcome, ChangeOutcome::Pending(_)) {
        imported::follow(context, channel, orderer).await?;
        let consenter = roster.consenter(&orderer.id)?;
        outcome = change::apply(context, channel, |root| {
            // With BFT, add the endpoint in the same update. A Gateway sends to all endpoints, and derives the quorum from their
            // number.
            if context.ordering.kind == BFT {
                add_consenter(BFT, root, consenter)
            } else {
                add_vote(RAFT, root, consenter).map(drop)
            }
        })
        .await?;
    }
    if !matches!(outcome, ChangeOutcome::Pending(_)) {
        wait_until_active(context, channel, orderer).await?;
        return Ok(outcome);
    }
    for (_, waiting) in context.orderers(channel) {
        let joined = orderer_join::state(context, channel, waiting).await?;
        if joined.is_none_or(|joined| joined.relation != Relation::Consenter) {
            votes::record(context, channel, &waiting.id, false).await?;
        }
    }
    Ok(outcome)
}
