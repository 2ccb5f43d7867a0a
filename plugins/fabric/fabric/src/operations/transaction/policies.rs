//! Compares the endorsers of a transaction with the policies that apply to its writes.

use std::collections::BTreeSet;
use std::fmt;

use fabric_channel::block::open_config_block;
use fabric_channel::policy::{MemberSet, members, signature_text, to_text};
use fabric_identity::certificate::Certificate;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::SerializedIdentity;
use fabric_proto::peer::{ChaincodeData, Endorsement};
use fabric_proto::policies::SignaturePolicyEnvelope;
use fabric_transaction::definition::EndorsementPolicy;
use fabric_transaction::ledger::Entry;
use fabric_transaction::proposal::{legacy, lifecycle};
use serde::Serialize;

use super::{Ledger, describe};
use crate::client::blocks::BlockSelector::Config;
use crate::client::blocks::from_peer;
use crate::files::missing_endorsements::Rule;
use crate::operations::chaincodes::invoke::committed_definition;

/// The prefix of the collection that each organization has in every chaincode.
const IMPLICIT_COLLECTION: &str = "_implicit_org_";

/// A peer that endorsed the transaction.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Endorser {
    msp_id: String,
    name: String,
}

impl Endorser {
    /// Reads the endorser's identity. A field is empty if it cannot be decoded.
    pub fn of(endorsement: &Endorsement) -> Self {
        let identity =
            SerializedIdentity::decode(endorsement.endorser.as_slice()).unwrap_or_default();
        let certificate = Certificate::parse_pem(&String::from_utf8_lossy(&identity.id_bytes)).ok();
        let name = certificate
            .as_ref()
            .and_then(|certificate| certificate.subject().common_name());
        Self {
            name: name.unwrap_or_default().to_owned(),
            msp_id: identity.mspid,
        }
    }
}

impl fmt::Display for Endorser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.msp_id, self.name)
    }
}

/// A policy that applies to the transaction.
#[derive(Debug, Serialize)]
pub struct Requirement {
    /// The chaincode, collection or key that has the policy.
    scope: String,
    policy: String,
    /// The organizations that would also have had to endorse. `None` if the channel's members cannot satisfy the policy.
    missing: Option<MemberSet>,
}

impl Requirement {
    fn new(scope: String, rule: &Rule, root: &ConfigGroup, endorsers: &MemberSet) -> Self {
        let policy = match rule {
            Rule::Channel(path) => {
                let group = path
                    .group
                    .iter()
                    .try_fold(root, |group, name| group.groups.get(name));
                let policy =
                    group.and_then(|group| group.policies.get(&path.name)?.policy.as_ref());
                policy
                    .and_then(|policy| to_text(policy).ok())
                    .map(|text| format!("{text} ({path})"))
            }
            Rule::Signature(policy) => signature_text(policy).ok(),
            Rule::Own(org) => Some(format!("a peer of {org}")),
            Rule::Unknown => None,
        };
        Self {
            scope,
            policy: policy.unwrap_or_else(|| "a rule that cannot be displayed".to_owned()),
            missing: rule.missing(root, endorsers, &members(root)),
        }
    }

    fn is_met(&self) -> bool {
        self.missing.as_ref().is_some_and(BTreeSet::is_empty)
    }
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "policy of {}: {}; ", self.scope, self.policy)?;
        match &self.missing {
            None => write!(f, "the channel's members cannot satisfy it"),
            Some(missing) if missing.is_empty() => write!(f, "satisfied"),
            Some(missing) => {
                let names: Vec<&str> = missing.iter().map(String::as_str).collect();
                write!(f, "missing: {}", names.join(", "))
            }
        }
    }
}

/// Returns what to do about a policy failure.
pub fn hint(requirements: &[Requirement]) -> String {
    let hint = if requirements.iter().all(Requirement::is_met) {
        "a policy has changed since, a key has an older policy of its own, or an endorser has the wrong role or a revoked certificate"
    } else if requirements.iter().any(|policy| policy.missing.is_none()) {
        "change the policy, or add its organizations to the channel"
    } else {
        "submit the call again as a new transaction, and add the missing organizations to its endorsers"
    };
    hint.to_owned()
}

impl Ledger<'_> {
    /// Returns the current policies of the chaincodes and collections that the transaction writes to. If the endorsers satisfy all of
    /// them, also searches the recent blocks for the policy of a written key.
    pub(super) async fn requirements(
        &self,
        entry: &Entry,
        endorsers: &[Endorser],
    ) -> Vec<Requirement> {
        let (context, channel) = (self.context, self.channel);
        let config = from_peer(context, channel, Config, self.peer, self.admin).await;
        let Some(config) = config.ok().and_then(|block| open_config_block(block).ok()) else {
            return Vec::new();
        };
        let endorsers: MemberSet = endorsers.iter().map(|peer| peer.msp_id.clone()).collect();
        let check = |scope, rule: &Rule| Requirement::new(scope, rule, &config.group, &endorsers);
        let writes = entry.writes();
        let keys = || writes.iter().map(|(key, _)| key);
        let mut scopes: BTreeSet<_> = keys().map(|key| (key.chaincode, key.collection)).collect();
        // The policy of the called chaincode also applies if the transaction writes nothing to that chaincode.
        let called = entry.invocation.iter().map(|call| call.chaincode.as_str());
        let unwritten = called.filter(|name| keys().all(|key| key.chaincode != *name));
        scopes.extend(unwritten.map(|name| (name, None)));
        let mut requirements = Vec::new();
        for (chaincode, collection) in scopes {
            let scope = match collection {
                Some(collection) => format!("collection {collection} of {chaincode}"),
                None => format!("chaincode {chaincode}"),
            };
            let rule = self.rule(chaincode, collection).await;
            requirements.extend(rule.map(|rule| check(scope, &rule)));
        }
        if requirements.iter().all(Requirement::is_met) {
            let of_key = |earlier: &Entry| {
                let mut policies = earlier.key_policies();
                policies.find_map(|(key, policy)| {
                    keys().find(|written| **written == key)?;
                    let rule = Rule::Signature(SignaturePolicyEnvelope::decode(policy).ok()?);
                    Some(check(describe(&key), &rule)).filter(|found| !found.is_met())
                })
            };
            requirements.extend(self.search_before(entry, of_key).await);
        }
        requirements
    }

    /// Returns the rule for writes to a chaincode's public state or to a collection. Returns `None` if the peer does not report it.
    async fn rule(&self, chaincode: &str, collection: Option<&str>) -> Option<Rule> {
        if let Some(org) = collection.and_then(|name| name.strip_prefix(IMPLICIT_COLLECTION)) {
            return Some(Rule::Own(org.to_owned()));
        }
        if chaincode == lifecycle::NAME {
            return Some(Rule::of_commit());
        }
        let (context, peer, admin) = (self.context, self.peer, self.admin);
        let found = committed_definition(context, self.channel, chaincode, (peer, admin)).await;
        let Ok(Some((definition, _))) = found else {
            let call = legacy::chaincode_data(&self.channel.name, chaincode);
            let data: ChaincodeData = context.find(peer, &call, admin).await.ok()??;
            return data.policy.map(Rule::Signature);
        };
        let mut configs = definition.static_collections().into_iter();
        let config = configs.find(|config| Some(config.name.as_str()) == collection);
        let own = config.and_then(|config| config.endorsement_policy.as_ref());
        let own = own.map(|policy| EndorsementPolicy::decode(&policy.encode_to_vec()));
        Some(Rule::of_call(&own.unwrap_or(definition.endorsement)))
    }
}
