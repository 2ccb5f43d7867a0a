//! Determines which organizations can satisfy a policy together.
//!
//! Each organization is assumed to have as many identities in each role as the policy needs. So `true` means that the policy can be
//! satisfied in principle, and `false` means that it never can.

use std::collections::{BTreeMap, BTreeSet};

use fabric_proto::Message;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::{FabricMspConfig, MspConfig, SerializedIdentity};
use fabric_proto::policies::{
    CombinedPrincipal, ImplicitMetaRule, MspPrincipal, MspRole, OrganizationUnit, Policy,
    PolicyType, PrincipalClassification, SignaturePolicy, SignaturePolicyEnvelope, SignatureRule,
};

use super::text::{decode_implicit, decode_signature};

/// A set of MSP IDs.
pub type MemberSet = BTreeSet<String>;

/// The maximum number of organizations for which [`smallest_set`] searches exhaustively.
const EXACT_UP_TO: usize = 12;

/// The absolute path of a policy in the config tree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PolicyPath {
    /// The names of the enclosing groups, outermost first, excluding the root group `Channel`.
    pub group: Vec<String>,
    /// The name of the policy.
    pub name: String,
}

impl std::fmt::Display for PolicyPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "/Channel")?;
        for group in &self.group {
            write!(f, "/{group}")?;
        }
        write!(f, "/{}", self.name)
    }
}

/// Resolves a policy reference such as `Admins` or `/Channel/Orderer/Admins`, relative to `group`.
///
/// Returns `None` if the reference is empty, or is absolute but does not start with `/Channel/`.
pub fn resolve(group: &[String], reference: &str) -> Option<PolicyPath> {
    let (mut path, rest) = match reference.strip_prefix('/') {
        Some(absolute) => (Vec::new(), absolute.strip_prefix("Channel/")?),
        None => (group.to_vec(), reference),
    };
    let mut names: Vec<&str> = rest.split('/').collect();
    let name = names.pop().filter(|name| !name.is_empty())?;
    path.extend(names.into_iter().map(str::to_owned));
    Some(PolicyPath {
        group: path,
        name: name.to_owned(),
    })
}

/// Returns the group at `path`, relative to `root`.
fn walk<'a>(root: &'a ConfigGroup, path: &[String]) -> Option<&'a ConfigGroup> {
    path.iter()
        .try_fold(root, |group, name| group.groups.get(name))
}

/// Returns the MSP IDs of all organizations in the tree under `root`.
pub fn members(root: &ConfigGroup) -> MemberSet {
    let own = root.values.get("MSP").and_then(|value| {
        let config = MspConfig::decode(value.value.as_slice()).ok()?;
        let msp = FabricMspConfig::decode(config.config.as_slice()).ok()?;
        Some(msp.name)
    });
    root.groups.values().flat_map(members).chain(own).collect()
}

/// Returns the MSP IDs that a signature policy refers to.
pub fn policy_members(policy: &SignaturePolicyEnvelope) -> MemberSet {
    policy
        .identities
        .iter()
        .flat_map(|principal| principal_members(principal, 0))
        .collect()
}

/// Returns the MSP IDs that a principal refers to. Only a combined principal can have several. Pass 0 as `depth`.
pub fn principal_members(principal: &MspPrincipal, depth: usize) -> Vec<String> {
    let bytes = principal.principal.as_slice();
    let one = |id: Option<String>| id.into_iter().collect();
    match PrincipalClassification::try_from(principal.principal_classification) {
        Ok(PrincipalClassification::Role) => {
            one(MspRole::decode(bytes).ok().map(|role| role.msp_identifier))
        }
        Ok(PrincipalClassification::OrganizationUnit) => one(OrganizationUnit::decode(bytes)
            .ok()
            .map(|unit| unit.msp_identifier)),
        Ok(PrincipalClassification::Identity) => one(SerializedIdentity::decode(bytes)
            .ok()
            .map(|identity| identity.mspid)),
        Ok(PrincipalClassification::Combined) if depth < 8 => CombinedPrincipal::decode(bytes)
            .map(|combined| {
                combined
                    .principals
                    .iter()
                    .flat_map(|principal| principal_members(principal, depth + 1))
                    .collect()
            })
            .unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// Returns whether the organizations in `msps` can satisfy a signature policy.
pub fn satisfiable_signature(policy: &SignaturePolicyEnvelope, msps: &MemberSet) -> bool {
    let present: Vec<bool> = policy
        .identities
        .iter()
        .map(|principal| {
            // A combined principal must match a single identity, so all its parts must name the same organization.
            let ids: MemberSet = principal_members(principal, 0).into_iter().collect();
            ids.len() == 1 && ids.is_subset(msps)
        })
        .collect();
    policy
        .rule
        .as_ref()
        .is_some_and(|rule| is_satisfied(rule, &present))
}

fn is_satisfied(rule: &SignaturePolicy, present: &[bool]) -> bool {
    match &rule.r#type {
        None => false,
        Some(SignatureRule::SignedBy(index)) => usize::try_from(*index)
            .ok()
            .and_then(|index| present.get(index))
            .copied()
            .unwrap_or(false),
        Some(SignatureRule::NOutOf(gate)) => {
            let count = gate
                .rules
                .iter()
                .filter(|rule| is_satisfied(rule, present))
                .count();
            usize::try_from(gate.n).unwrap_or(0) <= count
        }
    }
}

/// Returns whether the organizations in `msps` can satisfy the policy at the path `policy` in the tree `root`.
///
/// Returns `false` if the policy is missing or cannot be decoded.
pub fn satisfiable(root: &ConfigGroup, policy: &PolicyPath, msps: &MemberSet) -> bool {
    walk(root, &policy.group).is_some_and(|group| satisfied_in(group, &policy.name, msps))
}

fn satisfied_in(group: &ConfigGroup, name: &str, msps: &MemberSet) -> bool {
    group
        .policies
        .get(name)
        .and_then(|policy| policy.policy.as_ref())
        .is_some_and(|policy| satisfied_by(group, policy, msps))
}

fn satisfied_by(group: &ConfigGroup, policy: &Policy, msps: &MemberSet) -> bool {
    match PolicyType::try_from(policy.r#type) {
        Ok(PolicyType::Signature) => {
            decode_signature(policy).is_ok_and(|policy| satisfiable_signature(&policy, msps))
        }
        Ok(PolicyType::ImplicitMeta) => decode_implicit(policy).is_ok_and(|policy| {
            let all = group.groups.len();
            let needed = match ImplicitMetaRule::try_from(policy.rule) {
                // If the group has no child groups, the implicit meta policy needs no signatures.
                Ok(_) if all == 0 => 0,
                Ok(ImplicitMetaRule::Any) => 1,
                Ok(ImplicitMetaRule::All) => all,
                Ok(ImplicitMetaRule::Majority) => all / 2 + 1,
                Err(_) => return false,
            };
            let yes = group
                .groups
                .values()
                .filter(|below| satisfied_in(below, &policy.sub_policy, msps))
                .count();
            yes >= needed
        }),
        _ => false,
    }
}

/// Returns the smallest set of organizations that must still sign to satisfy a policy. The parameter `have` lists the organizations that
/// already count as signers. Returns `None` if even all organizations together cannot satisfy the policy.
///
/// If several sets have the same size, the organizations' names decide. With more than 12 candidates, the search is approximate. Every
/// organization in the result is then needed, but a smaller set may exist.
pub fn smallest_set(
    root: &ConfigGroup,
    policy: &PolicyPath,
    have: &MemberSet,
) -> Option<MemberSet> {
    let others: Vec<String> = members(root).difference(have).cloned().collect();
    let enough = |chosen: &MemberSet| {
        let all: MemberSet = have.union(chosen).cloned().collect();
        satisfiable(root, policy, &all)
    };
    let mut chosen: MemberSet = others.iter().cloned().collect();
    if !enough(&chosen) {
        return None;
    }
    if others.len() > EXACT_UP_TO {
        for name in others.iter().rev() {
            chosen.remove(name);
            if !enough(&chosen) {
                chosen.insert(name.clone());
            }
        }
        return Some(chosen);
    }
    let mut by_size: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for mask in 0..1_u32 << others.len() {
        by_size.entry(mask.count_ones()).or_default().push(mask);
    }
    by_size.into_values().flatten().find_map(|mask| {
        let set: MemberSet = others
            .iter()
            .enumerate()
            .filter(|(index, _)| mask >> index & 1 == 1)
            .map(|(_, name)| name.clone())
            .collect();
        enough(&set).then_some(set)
    })
}
