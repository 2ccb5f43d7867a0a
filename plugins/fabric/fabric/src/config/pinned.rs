//! Pins a policy such as `MAJORITY Endorsement` to a channel's current members, so that it does not count a new member yet.
//!
//! The channel keeps the original rule in a second policy. Every party can therefore see the pin, and compute its removal.

use fabric_channel::policy::{self, MemberSet};
use fabric_channel::tree::APPLICATION;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::policies::{
    ImplicitMetaPolicy, ImplicitMetaRule, NOutOf, Policy, PolicyType, SignaturePolicy,
    SignaturePolicyEnvelope, SignatureRule,
};

/// The name suffix of a backup policy. While a policy is temporarily restricted (pinned) to the existing members, the backup policy holds
/// the original rule.
pub const SUFFIX: &str = "AfterAdmission";

/// Returns the names of the `Application` policies that are temporarily restricted (pinned) to the earlier members of the channel.
pub fn names(root: &ConfigGroup) -> Vec<&str> {
    let policies = root
        .groups
        .get(APPLICATION)
        .into_iter()
        .flat_map(|group| group.policies.keys());
    policies
        .filter_map(|name| name.strip_suffix(SUFFIX))
        .collect()
}

/// The MSP IDs of the channel's peer organizations.
pub fn members(root: &ConfigGroup) -> MemberSet {
    root.groups
        .get(APPLICATION)
        .map(policy::members)
        .unwrap_or_default()
}

/// Returns the new channel members that a policy does not count yet, because the policy is temporarily restricted (pinned) to the earlier
/// members.
pub fn newcomers(root: &ConfigGroup) -> MemberSet {
    let rules = names(root)
        .into_iter()
        .filter_map(|name| signature_policy(root.groups.get(APPLICATION)?, name));
    rules
        .flat_map(|rule| &members(root) - &policy::policy_members(&rule))
        .collect()
}

/// Replaces an implicit policy of the group `Application` with the equivalent signature policy. Ignores any other policy.
pub fn pin(root: &mut ConfigGroup, name: &str) {
    if let Some(group) = root.groups.get_mut(APPLICATION)
        && let Some(rule) = explicit_rule(group, name)
        && let Some(entry) = group.policies.get_mut(name)
    {
        let original = entry.clone();
        entry.policy = Some(Policy::from_signature(&rule));
        group.policies.insert(format!("{name}{SUFFIX}"), original);
    }
}

/// Returns a copy of the configuration in which each temporarily restricted (pinned) policy has its original rule again.
pub fn unpinned(root: &ConfigGroup) -> ConfigGroup {
    let mut result = root.clone();
    for name in names(root) {
        if let Some(group) = result.groups.get_mut(APPLICATION)
            && let Some(original) = group.policies.remove(&format!("{name}{SUFFIX}"))
            && let Some(entry) = group.policies.get_mut(name)
        {
            entry.policy = original.policy;
        }
    }
    result
}

fn encoded<'a>(group: &'a ConfigGroup, name: &str, kind: PolicyType) -> Option<&'a [u8]> {
    let policy = group.policies.get(name)?.policy.as_ref()?;
    (policy.r#type == kind as i32).then_some(policy.value.as_slice())
}

fn signature_policy(group: &ConfigGroup, name: &str) -> Option<SignaturePolicyEnvelope> {
    SignaturePolicyEnvelope::decode(encoded(group, name, PolicyType::Signature)?).ok()
}

fn explicit_rule(group: &ConfigGroup, name: &str) -> Option<SignaturePolicyEnvelope> {
    let implicit =
        ImplicitMetaPolicy::decode(encoded(group, name, PolicyType::ImplicitMeta)?).ok()?;
    let count = i32::try_from(group.groups.len())
        .ok()
        .filter(|count| *count > 0)?;
    let n = match implicit.rule() {
        ImplicitMetaRule::Any => return None,
        ImplicitMetaRule::All => count,
        ImplicitMetaRule::Majority => count / 2 + 1,
    };
    let (mut rules, mut identities) = (Vec::new(), Vec::new());
    for org in group
        .groups
        .values()
        .filter_map(|org| signature_policy(org, &implicit.sub_policy))
    {
        let mut rule = org.rule?;
        shift(&mut rule, identities.len().try_into().ok()?);
        rules.push(rule);
        identities.extend(org.identities);
    }
    let rule = if count == 1 {
        rules.pop()?
    } else {
        SignaturePolicy {
            r#type: Some(SignatureRule::NOutOf(NOutOf { n, rules })),
        }
    };
    Some(SignaturePolicyEnvelope {
        version: 0,
        rule: Some(rule),
        identities,
    })
}

/// Adds `offset` to the indexes of a rule's principals.
fn shift(rule: &mut SignaturePolicy, offset: i32) {
    match &mut rule.r#type {
        Some(SignatureRule::SignedBy(index)) => *index = index.saturating_add(offset),
        Some(SignatureRule::NOutOf(gate)) => {
            for rule in &mut gate.rules {
                shift(rule, offset);
            }
        }
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::edit::add_application_organization;
    use fabric_channel::model::Release;

    use super::*;
    use crate::config::fixture::{channel, org3};
    use crate::operations::channels::update::{has_policy, set_policy};

    #[test]
    fn a_pin_keeps_the_rule_until_it_is_removed_or_replaced() {
        let mut root = channel();
        pin(&mut root, "Endorsement");
        assert_eq!(unpinned(&root), channel());
        add_application_organization(&mut root, Release::V2_5, &org3()).unwrap();
        pin(&mut root, "Endorsement");
        let rule = signature_policy(&root.groups[APPLICATION], "Endorsement").unwrap();
        assert_eq!(
            policy::signature_text(&rule).unwrap(),
            "AND(OR('Org1MSP.peer'), OR('Org2MSP.peer'))"
        );
        assert_eq!(newcomers(&root), ["Org3MSP".to_owned()].into());
        assert!(has_policy(&root, "Endorsement", "MAJORITY Endorsement"));
        set_policy(&mut root, "Endorsement", "ANY Endorsement").unwrap();
        assert!(names(&root).is_empty());
    }
}
