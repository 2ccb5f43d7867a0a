//! Checks that a channel's organizations can satisfy a chaincode's endorsement policy. Otherwise, the chaincode could be approved and
//! committed, but never invoked.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::policy::{self, MemberSet, policy_members, resolve, satisfiable};
use fabric_channel::tree::APPLICATION;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;
use fabric_transaction::definition::{Definition, EndorsementPolicy};

use crate::client::blocks;
use crate::client::context::{Channel, OperationContext};
use crate::names::comma_separated;

/// Fails if no set of the channel's organizations can satisfy the definition's endorsement policy.
pub async fn check_satisfiable(
    context: &OperationContext,
    channel: &Channel,
    definition: &Definition,
) -> Result<(), Diagnostics> {
    if definition.endorsement == EndorsementPolicy::default() {
        return Ok(());
    }
    let root = blocks::configuration(context, channel).await?.group;
    match unsatisfiable_reason(&root, &definition.endorsement) {
        None => Ok(()),
        Some(why) => {
            let name = context.qualified_name(channel, &definition.name);
            let message = format!("chaincode {name}: channel {}: {why}", channel.name);
            let hint = format!(
                "change the `policy` of {name} in chain.yaml, then run `kubectl chain apply -f chain.yaml` and `kubectl chain run chaincode-deploy {name}`"
            );
            Err(refuse_with("policy", "", message, hint))
        }
    }
}

/// Explains why no set of the channel's organizations satisfies a policy. Returns `None` if the policy is satisfiable.
fn unsatisfiable_reason(root: &ConfigGroup, wanted: &EndorsementPolicy) -> Option<String> {
    let peers = root.groups.get(APPLICATION);
    let members: MemberSet = peers.map(policy::members).unwrap_or_default();
    match wanted {
        EndorsementPolicy::Signature(rule) => {
            if policy::satisfiable_signature(rule, &members) {
                return None;
            }
            let strangers: MemberSet = policy_members(rule).difference(&members).cloned().collect();
            let text = policy::signature_text(rule).unwrap_or_else(|_| "the policy".to_owned());
            let who = if strangers.is_empty() {
                String::new()
            } else {
                format!("; not in the channel: {}", comma_separated(&strangers))
            };
            Some(format!(
                "the channel's organizations ({}) cannot satisfy {text}{who}",
                comma_separated(&members)
            ))
        }
        EndorsementPolicy::Channel(reference) => {
            let policy = resolve(&[APPLICATION.to_owned()], reference);
            let met = policy.is_some_and(|resolved| satisfiable(root, &resolved, &members));
            (!met).then(|| {
                format!(
                    "policy {reference} does not exist, or the channel's organizations ({}) cannot satisfy it",
                    comma_separated(&members)
                )
            })
        }
        EndorsementPolicy::Other(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::policy::parse_signature;

    use super::*;
    use crate::config::fixture::channel;

    fn reason(text: &str) -> Option<String> {
        let wanted = if text.starts_with('/') {
            EndorsementPolicy::Channel(text.to_owned())
        } else {
            EndorsementPolicy::Signature(parse_signature(text).unwrap())
        };
        unsatisfiable_reason(&channel(), &wanted)
    }

    #[test]
    fn what_members_can_endorse_is_fine() {
        for good in [
            "OR('Org1MSP.peer', 'Org9MSP.peer')",
            "AND('Org1MSP.peer', 'Org2MSP.peer')",
            "/Channel/Application/Endorsement",
        ] {
            assert_eq!(reason(good), None, "{good}");
        }
    }

    #[test]
    fn what_nobody_can_endorse_is_told_with_who_there_is() {
        let why = reason("AND('Org1MSP.peer', 'Org9MSP.peer')").unwrap();
        for part in [
            "Org1MSP, Org2MSP",
            "AND('Org1MSP.peer', 'Org9MSP.peer')",
            "not in the channel: Org9MSP",
        ] {
            assert!(why.contains(part), "{part}: {why}");
        }
        // An orderer-only organization has no peers.
        assert!(reason("OR('OrdererMSP.peer')").is_some());
        assert!(reason("OutOf(3, 'Org1MSP.peer', 'Org2MSP.peer')").is_some());
        let why = reason("/Channel/Application/Nowhere").unwrap();
        assert!(why.contains("Nowhere does not exist"), "{why}");
    }
}
