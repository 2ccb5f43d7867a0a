//! Removes organizations from a channel and sets its policies, in one config update.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use fabric_channel::model::application_policies;
use fabric_channel::policy::{self, MemberSet};
use fabric_channel::read::organization_group;
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;
use fabric_service::{Release, extra};

use super::SpecChange;
use crate::client::context::{Channel, Org};
use crate::config::change::{self, ChangeOutcome};
use crate::config::current::Source;
use crate::config::parties::has_foreign_orderers;
use crate::files::missing_endorsements::Rule;
use crate::first_block::channel_release;
use crate::operations::chaincodes::chaincode::definition_of;
use crate::operations::channels::update::{has_policy, policies_command, set_policy};
use crate::remarks;

/// A change to a channel's members and policies.
struct Update<'a> {
    /// The organizations to remove, each with its group: `Application` or `Orderer`.
    leaving: Vec<(&'static str, &'a Org)>,
    /// The policies to set. An empty rule removes a policy.
    policies: BTreeMap<String, String>,
}

impl Update<'_> {
    fn edit(&self, root: &mut ConfigGroup) -> Result<(), Diagnostics> {
        for (group, org) in &self.leaving {
            if let Some(group) = root.groups.get_mut(*group) {
                group.groups.remove(&org.msp_id);
            }
        }
        self.policies
            .iter()
            .try_for_each(|(name, rule)| set_policy(root, name, rule))
    }

    /// Returns the description of each step, and the operation that performs it.
    fn steps(&self, channel: &str) -> Vec<(String, String)> {
        let policies = self.policies.keys().map(|name| {
            (
                format!("update policy {name} of channel {channel}"),
                policies_command(channel, &self.policies),
            )
        });
        let removals = self.leaving.iter().map(|(group, org)| {
            let (role, flag) = if *group == ORDERER {
                ("ordering ", " ordering=true")
            } else {
                ("", "")
            };
            (
                format!(
                    "remove {role}organization {} from channel {channel}",
                    org.name()
                ),
                format!("run channel-remove-org {channel} org={}{flag}", org.name()),
            )
        });
        policies.chain(removals).collect()
    }
}

impl SpecChange {
    /// After a party is removed from the spec, warns about each of its organizations that is still a member of the channel.
    pub(super) fn warn_of_memberships(
        &self,
        channel: &Channel,
        root: &ConfigGroup,
        leaving: &[extra::Org],
    ) {
        for extra::Org { msp_id, .. } in leaving {
            for (group, flag) in [(APPLICATION, ""), (ORDERER, " ordering=true")] {
                if organization_group(root, group, msp_id).is_some() {
                    let name = &channel.name;
                    let command =
                        self.command(&format!("run channel-remove-org {name} org={msp_id}{flag}"));
                    self.warn(
                        format!("{msp_id} stays a member of channel {name}, and can still use it"),
                        format!("to end its membership, run: {command}"),
                    );
                }
            }
        }
    }

    /// Updates a channel's members and policies. `planned` is `None` if the change removes the channel from the spec.
    pub(super) async fn update_members(
        &self,
        channel: &Channel,
        planned: Option<&extra::Channel>,
    ) -> Result<(), Diagnostics> {
        let context = &self.context;
        let mut update = self.update_of(channel, planned);
        if channel.is_external() || planned.is_some_and(|planned| planned.block.is_some()) {
            for (_, org) in update.leaving {
                let message = format!(
                    "{} stays a member of the imported channel {}, because it may have other nodes",
                    org.name(),
                    channel.name
                );
                self.warn(
                    message,
                    "to end its membership, use the operation `channel-remove-org`",
                );
            }
            return Ok(());
        }
        // Refuse a new ordering organization in Fabric 3.1.
        // The capability V3_0 requires an endpoint for each ordering organization, but an orderer cannot
        // serve the channel until its organization is a member.
        let is_new =
            |id: &String| context.network.subject(id).is_err() && id.matches('/').count() == 1;
        if context.network.release == Release::V3_1
            && planned.is_some_and(|planned| planned.ordering.iter().any(is_new))
        {
            let message = format!(
                "cannot add an ordering organization to the existing Fabric 3.1 channel {}",
                channel.name
            );
            return Err(refuse_with(
                "org",
                "",
                message,
                format!(
                    "to add an orderer to a current organization, run: {}",
                    self.command("run orderer-add")
                ),
            ));
        }
        let is_listed =
            |(group, org): &(&str, &Org)| *group == ORDERER || channel.about.orgs.contains(&org.id);
        if update.leaving.is_empty() && update.policies.is_empty() {
            return Ok(());
        }
        // Copy the channel, to list only the organizations that stay. The peers of a removed organization receive no more blocks, so they
        // must not be queried.
        let mut staying = channel.clone();
        staying
            .about
            .orgs
            .retain(|id| update.leaving.iter().all(|(_, org)| org.id != *id));
        if staying.about.orgs.is_empty() {
            if planned.is_none() {
                return Ok(());
            }
            staying = channel.clone();
        }
        let source = Source::find(context, &staying).await;
        let config = match &source {
            Some(source) => source.config().await,
            None => None,
        };
        if let Some(config) = &config {
            update.leaving.retain(|(group, org)| {
                organization_group(&config.group, group, &org.msp_id).is_some()
            });
            update
                .policies
                .retain(|name, rule| !has_policy(&config.group, name, rule));
        } else {
            update.leaving.retain(is_listed);
        }
        let steps = update.steps(&channel.name);
        let Some((step, operation)) = steps.first() else {
            return Ok(());
        };
        let orders_alone =
            context.orderers(channel).next().is_some() && !has_foreign_orderers(&context.network);
        let Some(config) =
            config.filter(|_| !orders_alone || source.is_some_and(|source| !source.node.is_peer()))
        else {
            return self.unreachable(channel, step);
        };
        let mut wanted = config.group.clone();
        update.edit(&mut wanted)?;
        if let Some(planned) = planned {
            self.check_endorsement(channel, planned, &config.group, &wanted)?;
        }
        let needs_others = || {
            self.require(
                format!("cannot {step}: other parties must sign or submit the update"),
                &self.command(operation),
            )
        };
        if !change::can_sign(context, channel, &config, &wanted)?
            || !context.can_submit(&staying).await
        {
            return needs_others();
        }
        self.lines
            .borrow_mut()
            .extend(steps.iter().map(|(step, _)| step.clone()));
        if self.arguments.plan {
            return Ok(());
        }
        context
            .runner()?
            .sleep(&channel.id, "updating the channel's configuration", 0)
            .await;
        match change::apply(context, &staying, |root| update.edit(root)).await {
            Ok(ChangeOutcome::Pending(_)) => needs_others(),
            Err(_) if self.arguments.recovering || self.arguments.allow_quorum_loss => {
                self.unreachable(channel, step)
            }
            outcome => outcome.map(drop),
        }
    }

    fn unreachable(&self, channel: &Channel, step: &str) -> Result<(), Diagnostics> {
        if self.context.signer(channel).is_err() && !self.arguments.recovering {
            let hint = "run the command with permission to read the chain's key Secrets";
            return Err(refuse_with(
                "key",
                "",
                format!("cannot {step} without the administrators' keys"),
                hint,
            ));
        }
        self.require(
            format!("cannot {step}: the channel's nodes are stopped or unavailable"),
            &self.command("start --all --wait"),
        )
    }

    /// Compares the stored spec with the planned spec.
    fn update_of(&self, channel: &Channel, planned: Option<&extra::Channel>) -> Update<'_> {
        let (network, stored) = (&self.context.network, &channel.about);
        let mut update = Update {
            leaving: Vec::new(),
            policies: BTreeMap::new(),
        };
        for org in &self.context.orgs {
            let Some(subject) = network
                .subject(&org.id)
                .ok()
                .filter(|subject| !subject.foreign)
            else {
                continue;
            };
            let is_removed = self.arguments.removed.contains(&org.id);
            if is_removed
                || (stored.orgs.contains(&org.id)
                    && planned.is_some_and(|planned| !planned.orgs.contains(&org.id)))
            {
                update.leaving.push((APPLICATION, org));
            }
            if is_removed && extra::of::<extra::Org>(subject).is_ok_and(|org| org.ordering) {
                update.leaving.push((ORDERER, org));
            }
        }
        let (wanted, defaults) = (
            &planned.unwrap_or(stored).policies,
            application_policies(channel_release(network.release)),
        );
        for name in stored
            .policies
            .keys()
            .chain(wanted.keys())
            .filter(|name| stored.policies.get(*name) != wanted.get(*name))
        {
            let rule = wanted
                .get(name)
                .or(defaults.get(name))
                .cloned()
                .unwrap_or_default();
            if !remarks::needs_later_release(network.release, &rule) {
                update.policies.insert(name.clone(), rule);
            }
        }
        update
    }

    /// Refuses to remove the last member, or a member that a chaincode still needs.
    fn check_endorsement(
        &self,
        channel: &Channel,
        planned: &extra::Channel,
        before: &ConfigGroup,
        after: &ConfigGroup,
    ) -> Result<(), Diagnostics> {
        let members = |root: &ConfigGroup| {
            root.groups
                .get(APPLICATION)
                .map(policy::members)
                .unwrap_or_default()
        };
        let (previous, staying) = (members(before), members(after));
        if staying.is_empty() {
            let hint =
                "add the new organizations first, and remove the old ones with a second `apply`";
            return Err(refuse_with(
                "org",
                "",
                format!(
                    "the change removes all current members of channel {}",
                    channel.name
                ),
                hint,
            ));
        }
        let leaving: MemberSet = previous.difference(&staying).cloned().collect();
        let mut future = staying.clone();
        for id in &planned.orgs {
            let stored = self
                .context
                .network
                .subject(id)
                .and_then(extra::of::<extra::Org>)
                .unwrap_or_default();
            future.extend(self.planned(id, &stored).map(|org| org.msp_id));
        }
        let breaks = |chaincode: &extra::Chaincode, members: &MemberSet| {
            let rule =
                definition_of(chaincode).map(|definition| Rule::of_call(&definition.endorsement));
            rule.is_ok_and(|rule| rule.is_met(before, &previous) && !rule.is_met(after, members))
        };
        let names_leaving = |rule: &str| {
            policy::parse_signature(rule)
                .is_ok_and(|rule| !policy::policy_members(&rule).is_disjoint(&leaving))
        };
        for chaincode in self.planned_chaincodes(channel) {
            let name = &chaincode.name;
            let collection = chaincode.collections.iter().find(|collection| {
                names_leaving(&collection.policy)
                    || collection
                        .endorsement_policy
                        .iter()
                        .any(|rule| names_leaving(&rule.signature_policy))
            });
            if collection.is_some() || breaks(&chaincode, &future) {
                let owner = collection
                    .map(|collection| format!("collection {} of ", collection.name))
                    .unwrap_or_default();
                let message = format!(
                    "the policy of {owner}chaincode {name} needs an organization that leaves channel {}",
                    channel.name
                );
                return Err(refuse_with(
                    "policy",
                    "",
                    message,
                    "also change that policy in chain.yaml, then apply the file",
                ));
            }
            let mut stored = self.context.chaincodes.iter().map(|old| &old.about);
            if stored
                .any(|old| old.channel == channel.id && old.name == *name && breaks(old, &staying))
            {
                let message = format!(
                    "transactions of chaincode {name} fail until this command has committed its new policy"
                );
                self.warn(message, "to avoid that, apply the policy first, and remove the organization with a second `apply`");
            }
        }
        Ok(())
    }
}
