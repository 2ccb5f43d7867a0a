//! Finds organizations that have a veto.
//! Without the signature of such an organization, the other members can never change the channel or commit a chaincode definition.

use chain_plugin_sdk::{Diagnostic, warning};
use fabric_channel::policy::{MemberSet, members, resolve, satisfiable};
use fabric_channel::tree::{ADMINS, APPLICATION};
use fabric_proto::configuration::ConfigGroup;
use serde_json::{Value, json};

use crate::client::context::{Channel, OperationContext, Org};
use crate::client::hint;
use crate::hooks::health::survey::ChannelState;

/// Finds a policy that depends on the organizations that are about to leave (`leaving`).
/// Returns the first of `policies` that the members satisfy now, but could not satisfy without those organizations.
fn needing<'a>(root: &ConfigGroup, leaving: &MemberSet, policies: &[&'a str]) -> Option<&'a str> {
    let all = members(root.groups.get(APPLICATION)?);
    let others: MemberSet = all.difference(leaving).cloned().collect();
    let needs_them = |name: &&str| {
        resolve(&[APPLICATION.to_owned()], name).is_some_and(|policy| {
            satisfiable(root, &policy, &all) && !satisfiable(root, &policy, &others)
        })
    };
    policies
        .iter()
        .copied()
        .find(needs_them)
        .filter(|_| !others.is_empty())
}

/// Returns the MSP IDs of this party's organizations in a channel.
fn own_members(context: &OperationContext, channel: &Channel) -> MemberSet {
    let is_own = |org: &&Org| {
        channel.about.orgs.contains(&org.id)
            && context
                .network
                .subject(&org.id)
                .is_ok_and(|org| !org.foreign)
    };
    context
        .orgs
        .iter()
        .filter(is_own)
        .map(|org| org.msp_id.clone())
        .collect()
}

/// Returns the version of the application group, which changes with its members.
pub fn version(root: &ConfigGroup) -> u64 {
    root.groups
        .get(APPLICATION)
        .map_or(0, |group| group.version)
}

/// Returns whether an update removes this party from the channel, so that none of its nodes may read the channel afterwards.
pub fn leaves(
    context: &OperationContext,
    channel: &Channel,
    before: &ConfigGroup,
    after: &ConfigGroup,
) -> bool {
    let own = own_members(context, channel);
    let is_member = |root: &ConfigGroup| {
        root.groups
            .get(APPLICATION)
            .is_some_and(|group| !members(group).is_disjoint(&own))
    };
    is_member(before) && !is_member(after) && context.orderers(channel).next().is_none()
}

/// Checks whether the other parties cannot change a channel without this party's signatures. If so, returns an entry for the `vetoes` list
/// of the `quorum` hook. If the channel's configuration is unavailable, assumes the default policies and the recorded members.
pub fn of_party(
    context: &OperationContext,
    channel: &Channel,
    state: Option<&ChannelState<'_>>,
) -> Option<Value> {
    // If an orderer denies access, this party was already removed.
    // Its peers cannot show that, because they never receive the block that removes their organization.
    if state.is_some_and(|state| {
        state
            .others
            .orderers
            .iter()
            .any(|orderer| orderer.denies_access)
    }) {
        return None;
    }
    let msp_ids = own_members(context, channel);
    let config = state.and_then(|state| state.config.as_ref());
    let left_after = context
        .votes
        .borrow()
        .get(&channel.id)
        .and_then(|votes| votes.left_after);
    if left_after.is_some_and(|last| config.is_none_or(|root| version(root) <= last)) {
        return None;
    }
    let policy = if let Some(root) = config {
        needing(root, &msp_ids, &[ADMINS, "Endorsement"])?
    } else {
        let votes = context.votes.borrow();
        let others = votes.get(&channel.id)?.parties.as_ref()?.orgs.len();
        (1..=msp_ids.len()).contains(&others).then_some(ADMINS)?
    };
    let name = &channel.name;
    let start = config.is_none().then_some(
        "no node could read the channel, so start the chain first if you have already left it\n",
    );
    let removals = msp_ids
        .iter()
        .map(|id| format!("`kubectl chain run channel-remove-org {name} org={id} -n NAMESPACE`"));
    Some(json!({
        "reason": format!("the {policy} policy of channel {name} needs {}", Vec::from_iter(msp_ids.clone()).join(" or ")),
        "hint": format!(
            "{}to leave the channel, ask another member to run {}, and to send you the file that it writes\n\
             then sign and submit that file: {}",
            start.unwrap_or_default(),
            removals.collect::<Vec<_>>().join(" and "),
            hint::command(&context.network, &format!("run channel-submit {name} --file FILE")),
        ),
    }))
}

/// Returns a warning if another party's new organization can block every later change of a channel, including its own removal.
pub fn of_new_member(
    context: &OperationContext,
    channel: &Channel,
    after: &ConfigGroup,
    msp_id: &str,
) -> Option<Diagnostic> {
    let own = context.orgs.iter().filter(|org| {
        context
            .network
            .subject(&org.id)
            .is_ok_and(|org| !org.foreign)
    });
    if own.into_iter().any(|org| org.msp_id == msp_id) {
        return None;
    }
    needing(after, &[msp_id.to_owned()].into(), &[ADMINS])?;
    let message = format!(
        "{msp_id} gets a veto: every later change of channel {}, including the removal of {msp_id}, needs its signature",
        channel.name
    );
    let hint = format!(
        "if {msp_id} loses its keys, the channel is locked forever; to let any member change the channel, have {msp_id} sign this update: {}",
        hint::command(
            &context.network,
            &format!(
                "run channel-update {} {}",
                channel.name,
                hint::quote(r#"policies={"Admins": "ANY Admins"}"#)
            )
        )
    );
    Some(warning("veto", "", message).hint(hint))
}
