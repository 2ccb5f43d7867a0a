//! Queries the committed definition, the installed packages and the approvals of a chaincode.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::{join, join_all};
use fabric_channel::policy::MemberSet;
use fabric_identity::identity::Identity;
use fabric_proto::Message;
use fabric_proto::peer::{
    CheckCommitReadinessArgs, CheckCommitReadinessResult, QueryApprovedChaincodeDefinitionResult,
    QueryChaincodeDefinitionResult, QueryInstalledChaincodesResult,
};
use fabric_service::facts::Package as PackageFacts;
use fabric_service::fault::{at as fault_at, refuse};
use fabric_transaction::definition::{Approved, Definition, Organisation, State, target};
use fabric_transaction::failure::{Verdict, lacks_private_data};
use fabric_transaction::proposal::lifecycle;

use crate::client::blocks;
use crate::client::context::{Chaincode, Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::files::missing_endorsements::{self, Rule};
use crate::operations::chaincodes::current_peers::CurrentPeers;

/// An error while querying the state of a chaincode.
#[derive(Debug)]
pub enum StateError {
    /// A node returned an error. A retry may help.
    Node(NodeError),
    /// A retry cannot help.
    Final(Diagnostics),
}

impl From<NodeError> for StateError {
    fn from(err: NodeError) -> Self {
        Self::Node(err)
    }
}

impl From<Diagnostics> for StateError {
    fn from(diagnostics: Diagnostics) -> Self {
        Self::Final(diagnostics)
    }
}

/// Queries which definition of a chaincode is committed, and where it is installed and approved.
pub async fn state(
    context: &OperationContext,
    channel: &Channel,
    peers: &CurrentPeers<'_>,
    chaincode: &Chaincode,
    spec_definition: &Definition,
) -> Result<State, StateError> {
    let members: Vec<(&Org, &Identity)> = context.members(channel).collect();
    let Some((first, admin)) = members.first() else {
        let message = format!("this party has no organization in channel {}", channel.name);
        return Err(StateError::Final(refuse("channel", "", message)));
    };
    let Some(peer) = peers.of(first) else {
        let message = format!("{} has no peer", first.id);
        return Err(StateError::Final(refuse("peer", "", message)));
    };
    let name = &chaincode.about.name;
    let definition = lifecycle::committed(&channel.name, name);
    let installed = members
        .iter()
        .map(|(org, admin)| installed(context, org, admin));
    let (found, installed) = join(
        context.find::<QueryChaincodeDefinitionResult>(peer, &definition, admin),
        join_all(installed.collect::<Vec<_>>()),
    )
    .await;
    let committed = found?.map(|result| Definition::from_committed(name, &result));
    let goal = target(spec_definition, committed.as_ref()).map_err(fault_at("chaincode", ""))?;
    let approved = members.iter().map(|(org, admin)| {
        let package = chaincode.package_of(org);
        approved(context, channel, peers.of(org), admin, &goal, package)
    });
    let is_committed = committed.as_ref().map(|current| current.sequence) == Some(goal.sequence);
    let readiness = async {
        if is_committed {
            return Ok(BTreeMap::new());
        }
        approvals(context, channel, &goal, peer, admin).await
    };
    let (approved, approvals) = join(join_all(approved.collect::<Vec<_>>()), readiness).await;
    let mut organizations = BTreeMap::new();
    for (((org, _), peers), approved) in members.iter().zip(installed).zip(approved) {
        let said = chaincode.package_of(org);
        let organization = Organisation {
            package_id: said.map(|said| said.package_id.clone()),
            peers: peers?,
            approved: approved?,
        };
        organizations.insert(org.msp_id.clone(), organization);
    }
    let approvals = approvals?;
    let possible_endorsers = possible_endorsers(&approvals, organizations.keys());
    // If some organizations have not approved, the channel's policy decides whether the others are enough.
    let can_commit = approvals
        .keys()
        .all(|msp_id| possible_endorsers.contains(msp_id))
        || {
            let root = blocks::configuration(context, channel).await?.group;
            Rule::of_commit().is_met(&root, &possible_endorsers)
        };
    Ok(State {
        committed,
        organisations: organizations,
        approvals,
        can_commit,
    })
}

/// Returns the organizations that can endorse a commit.
/// These are the organizations that have approved, and this party's organizations, which approve before the commit.
fn possible_endorsers<'a>(
    approvals: &BTreeMap<String, bool>,
    own: impl Iterator<Item = &'a String>,
) -> MemberSet {
    let mut possible_endorsers = missing_endorsements::approved(approvals);
    possible_endorsers.extend(own.cloned());
    possible_endorsers
}

/// Queries which of the channel's organizations have approved an uncommitted definition.
pub async fn approvals(
    context: &OperationContext,
    channel: &Channel,
    definition: &Definition,
    peer: &Node,
    signer: &Identity,
) -> Result<BTreeMap<String, bool>, NodeError> {
    let args = definition.commit_args();
    let args = CheckCommitReadinessArgs {
        sequence: args.sequence,
        name: args.name,
        version: args.version,
        endorsement_plugin: args.endorsement_plugin,
        validation_plugin: args.validation_plugin,
        validation_parameter: args.validation_parameter,
        collections: args.collections,
        init_required: args.init_required,
    };
    let call = lifecycle::readiness(&channel.name, &args);
    let bytes = context.call_peer(peer, &call, signer, "").await?;
    let result = CheckCommitReadinessResult::decode(bytes.as_slice())
        .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::GiveUp))?;
    Ok(result.approvals)
}

/// Returns the IDs of the packages installed on each of an organization's peers, by peer name.
pub(super) async fn installed(
    context: &OperationContext,
    org: &Org,
    admin: &Identity,
) -> Result<BTreeMap<String, BTreeSet<String>>, NodeError> {
    let looks = org.peers.iter().map(|peer| async move {
        let found: Option<QueryInstalledChaincodesResult> =
            context.find(peer, &lifecycle::installed(), admin).await?;
        let ids: BTreeSet<String> = found
            .unwrap_or_default()
            .installed_chaincodes
            .into_iter()
            .map(|package| package.package_id)
            .collect();
        Ok::<_, NodeError>((peer.name.clone(), ids))
    });
    let peers = join_all(looks.collect::<Vec<_>>()).await;
    peers.into_iter().collect()
}

/// Queries the definition that an organization has approved for the sequence of `goal`.
async fn approved(
    context: &OperationContext,
    channel: &Channel,
    peer: Option<&Node>,
    admin: &Identity,
    goal: &Definition,
    package: Option<&PackageFacts>,
) -> Result<Option<Approved>, NodeError> {
    let Some(peer) = peer else {
        return Ok(None);
    };
    let call = lifecycle::approved(&channel.name, &goal.name, goal.sequence);
    match context
        .find::<QueryApprovedChaincodeDefinitionResult>(peer, &call, admin)
        .await
    {
        Ok(found) => Ok(found.map(|result| Definition::from_approved(&goal.name, &result))),
        // In an imported channel, try again until this peer has received the approval.
        // The approval probably names a package that only the organization's old peers have.
        Err(error) if channel.is_external() && lacks_private_data(&error.message) => {
            let message = format!(
                "the peer has not received its organization's approval of chaincode {}",
                goal.name
            );
            let hint = "keep an old peer of the organization running and reachable, or give the chaincode a new `version`";
            Err(NodeError::new(&peer.name, message, Verdict::TryAgain).with_hint(Some(hint)))
        }
        // Treat a lost approval as present.
        // Approvals are private data, so an organization loses them if all its peers lose their ledgers.
        // Fabric still honors the approval by its hash, but can neither show nor replace it.
        Err(error) if lacks_private_data(&error.message) => Ok(Some(Approved {
            definition: goal.clone(),
            package_id: package.map(|package| package.package_id.clone()),
        })),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::policy::parse;
    use fabric_channel::tree::guarded;

    use super::*;
    use crate::config::fixture::channel;

    #[test]
    fn the_channel_says_whose_approval_is_waited_for() {
        let approvals = |second: bool| -> BTreeMap<String, bool> {
            [("Org1MSP", true), ("Org2MSP", second)]
                .map(|(name, approved)| (name.to_owned(), approved))
                .into()
        };
        let own = ["Org1MSP".to_owned()];
        let one = possible_endorsers(&approvals(false), own.iter());
        let both = possible_endorsers(&approvals(true), own.iter());
        let mut root = channel();
        for (policy, alone) in [
            ("MAJORITY Endorsement", false),
            ("ALL Endorsement", false),
            ("ANY Endorsement", true),
            ("OR('Org1MSP.peer', 'Org2MSP.peer')", true),
            ("OR('Org2MSP.peer')", false),
            ("AND('Org1MSP.peer', 'Org2MSP.peer')", false),
        ] {
            let application = root.groups.get_mut("Application").unwrap();
            application.policies.insert(
                "LifecycleEndorsement".to_owned(),
                guarded(parse(policy).unwrap()),
            );
            let rule = Rule::of_commit();
            assert_eq!(rule.is_met(&root, &one), alone, "{policy}");
            assert!(rule.is_met(&root, &both), "{policy}");
        }
    }
}
