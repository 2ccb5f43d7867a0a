//! Determines which endorsements a transaction needs, and which are missing.

use std::collections::BTreeMap;

use fabric_channel::policy::{MemberSet, PolicyPath, resolve, satisfiable, satisfiable_signature};
use fabric_channel::tree::APPLICATION;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::policies::SignaturePolicyEnvelope;
use fabric_transaction::definition::EndorsementPolicy;

/// The channel policy that the commit of a chaincode definition must satisfy.
const LIFECYCLE: &str = "/Channel/Application/LifecycleEndorsement";

/// The rule that endorsements must satisfy.
#[derive(Debug, Clone, PartialEq)]
pub enum Rule {
    /// A reference to a channel policy.
    Channel(PolicyPath),
    /// A signature policy.
    Signature(SignaturePolicyEnvelope),
    /// Any peer of the given organization must endorse.
    Own(String),
    /// The rule is unknown. Peers apply it when they validate the transaction.
    Unknown,
}

impl Rule {
    /// Returns the rule for committing a chaincode definition.
    pub fn of_commit() -> Self {
        resolve(&[], LIFECYCLE).map_or(Self::Unknown, Self::Channel)
    }

    /// Returns the rule for calling a chaincode with the given policy.
    pub fn of_call(policy: &EndorsementPolicy) -> Self {
        match policy {
            EndorsementPolicy::Channel(path) => {
                // A relative name refers to a policy of the `Application` group.
                resolve(&[APPLICATION.to_owned()], path).map_or(Self::Unknown, Self::Channel)
            }
            EndorsementPolicy::Signature(rule) => Self::Signature(rule.clone()),
            EndorsementPolicy::Other(_) => Self::Unknown,
        }
    }

    /// Returns whether the rule is satisfied if the given organizations (`by`) endorse.
    pub fn is_met(&self, root: &ConfigGroup, by: &MemberSet) -> bool {
        match self {
            Self::Channel(policy) => satisfiable(root, policy, by),
            Self::Signature(rule) => satisfiable_signature(rule, by),
            Self::Own(org) => by.contains(org),
            Self::Unknown => !by.is_empty(),
        }
    }

    /// Returns a minimal set of organizations that must still endorse.
    /// The argument `by` lists the organizations that have endorsed, and `others` lists the candidates.
    /// Returns `None` if all candidates together are not enough.
    pub fn missing(
        &self,
        root: &ConfigGroup,
        by: &MemberSet,
        others: &MemberSet,
    ) -> Option<MemberSet> {
        let mut all: MemberSet = by.union(others).cloned().collect();
        if !self.is_met(root, &all) {
            return None;
        }
        for other in others.difference(by) {
            all.remove(other);
            if !self.is_met(root, &all) {
                all.insert(other.clone());
            }
        }
        Some(all.difference(by).cloned().collect())
    }
}

/// Chooses which of this party's organizations (`available`) should endorse.
/// An organization is chosen only if its endorsement reduces the number of endorsements needed from other parties (`others`).
pub fn choose_endorsers(
    rule: &Rule,
    root: &ConfigGroup,
    by: &MemberSet,
    available: &MemberSet,
    others: &MemberSet,
) -> MemberSet {
    let count = |by: &MemberSet| rule.missing(root, by, others).map(|missing| missing.len());
    let mut all: MemberSet = by.union(available).cloned().collect();
    let best = count(&all);
    for org in available.difference(by) {
        all.remove(org);
        if count(&all) != best {
            all.insert(org.clone());
        }
    }
    all.difference(by).cloned().collect()
}

/// Returns the organizations that have approved, according to a peer's response.
pub fn approved(approvals: &BTreeMap<String, bool>) -> MemberSet {
    let all = approvals.iter().filter(|(_, approved)| **approved);
    all.map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use fabric_channel::policy::parse_signature;

    use super::*;
    use crate::config::fixture::channel;

    fn set(ids: &[&str]) -> MemberSet {
        ids.iter().map(|id| (*id).to_owned()).collect()
    }

    fn rule(text: &str) -> Rule {
        Rule::of_call(&EndorsementPolicy::Signature(
            parse_signature(text).unwrap(),
        ))
    }

    #[test]
    fn nobody_is_asked_in_vain() {
        let root = channel();
        let all = set(&["Org1MSP", "Org2MSP"]);
        let both = rule("AND('Org1MSP.peer', 'Org2MSP.peer')");
        assert_eq!(
            both.missing(&root, &set(&["Org1MSP"]), &all),
            Some(set(&["Org2MSP"]))
        );
        assert_eq!(both.missing(&root, &all, &all), Some(set(&[])));
        assert_eq!(
            both.missing(&root, &set(&["Org1MSP"]), &set(&["Org3MSP"])),
            None
        );
        let any = rule("OR('Org1MSP.peer', 'Org2MSP.peer')");
        assert_eq!(any.missing(&root, &set(&[]), &all), Some(set(&["Org2MSP"])));
        assert_eq!(any.missing(&root, &set(&["Org1MSP"]), &all), Some(set(&[])));
        assert_eq!(
            choose_endorsers(&any, &root, &set(&["Org1MSP"]), &set(&["Org2MSP"]), &all),
            set(&[])
        );
        assert_eq!(
            choose_endorsers(&both, &root, &set(&["Org1MSP"]), &set(&["Org2MSP"]), &all),
            set(&["Org2MSP"])
        );
    }

    #[test]
    fn policies_of_the_channel_are_followed() {
        let root = channel();
        let all = set(&["Org1MSP", "Org2MSP"]);
        for rule in [
            Rule::of_commit(),
            Rule::of_call(&EndorsementPolicy::default()),
        ] {
            assert_eq!(
                rule.missing(&root, &set(&["Org1MSP"]), &all),
                Some(set(&["Org2MSP"])),
                "{rule:?}"
            );
        }
        let own = Rule::Own("Org1MSP".to_owned());
        assert!(own.is_met(&root, &set(&["Org1MSP"])));
        assert!(!own.is_met(&root, &set(&["Org2MSP"])));
        assert!(!Rule::Unknown.is_met(&root, &set(&[])));
    }
}
