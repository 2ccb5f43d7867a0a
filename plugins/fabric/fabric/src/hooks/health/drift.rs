//! Reports where the ledger differs from the spec: members, policies, users, channels, chaincodes and collections.
//!
//! A difference is an error only if it stops transactions.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, error, warning};
use fabric_channel::policy::{self, MemberSet};
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::facts::OrgIdentity;
use fabric_service::{Network, item, kind, role};

use super::NAME;
use super::survey::{ChannelState, Survey};
use crate::client::context::{Node, OperationContext, Org, required_fact};
use crate::client::hint;
use crate::config::membership::Membership;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::files::missing_endorsements::Rule;
use crate::operations::chaincodes::chaincode::spec_definition;
use crate::operations::chaincodes::disable;
use crate::operations::chaincodes::invoke::committed_definition;
use crate::operations::chaincodes::legacy::version_mismatch;
use crate::operations::channels::update::{has_policy, policies_command};
use crate::remarks;
use crate::removed::{Removed, user_item};

/// The removed and revoked subjects, which should no longer be active on the ledger.
pub struct Drift {
    removed: Removed,
    /// The administrator's certificate of each removed organization, by the organization's name.
    orgs: BTreeMap<String, String>,
    /// The certificates of removed and revoked users, by name.
    users: BTreeMap<String, String>,
}

fn difference(context: &OperationContext, message: String, command: &str) -> Diagnostic {
    warning(NAME, "", message).hint(hint::command(&context.network, command))
}

impl Drift {
    /// Reads the stored certificates.
    pub fn gather(network: &Network, host: &dyn Host) -> Self {
        let removed = Removed::of(network);
        let mut users = removed.certificates(host);
        let orgs = users
            .iter()
            .filter_map(|(name, certificate)| {
                Some((name.strip_prefix("Admin@")?.to_owned(), certificate.clone()))
            })
            .collect();
        // Keep only the users that can be revoked.
        // For that, the user's organization must be in the spec, and the chain must have the private key of its CA.
        users.retain(|name, _| {
            let org = format!(
                "{}/{}",
                kind::ORG,
                name.rsplit('@').next().unwrap_or_default()
            );
            network.subject(&org).is_ok()
                && required_fact::<OrgIdentity>(host, &org, role::MSP)
                    .is_ok_and(|org| !org.is_signed_externally(item::CERT))
        });
        for org in network.of_kind(kind::ORG) {
            let revoked = remembered::<RevokedIdentities>(host, &org.id)
                .names
                .into_values();
            users.extend(revoked.filter_map(|name| {
                user_item(host, &name, item::CERT).map(|certificate| (name, certificate))
            }));
        }
        Self {
            removed,
            orgs,
            users,
        }
    }

    /// Whether the nodes may have channels although the spec has none.
    pub fn has_removed_channels(&self) -> bool {
        !self.removed.channels.is_empty()
    }

    /// Returns a note for each difference.
    pub async fn check(&self, context: &OperationContext, survey: &Survey<'_>) -> Diagnostics {
        let mut notes: Diagnostics = self
            .removed
            .channels
            .iter()
            .filter_map(|name| of_removed_channel(context, survey, name))
            .collect();
        let mut chaincodes = Vec::new();
        // Skip imported channels. Other tools also manage them, so the spec describes only a part of each.
        for state in survey
            .channels
            .iter()
            .filter(|state| !state.channel.is_external())
        {
            let Some(config) = &state.config else {
                continue;
            };
            let (channel, membership) = (state.channel, Membership::of(config, context.now_ms()));
            notes.extend(self.of_members(context, state, config, &membership));
            for (user, _) in self
                .users
                .iter()
                .filter(|(_, certificate)| !membership.accepting(certificate).is_empty())
            {
                let message = format!(
                    "{user} was removed or revoked, but can still send transactions to channel {}",
                    channel.name
                );
                notes.push(difference(
                    context,
                    message,
                    &format!("run identity-revoke {user}"),
                ));
            }
            let mut policies = channel.about.policies.clone();
            policies.retain(|name, rule| {
                !remarks::needs_later_release(context.network.release, rule)
                    && !has_policy(config, name, rule)
            });
            if !policies.is_empty() {
                let message = format!(
                    "the policies of channel {} differ from the spec",
                    channel.name
                );
                notes.push(difference(
                    context,
                    message,
                    &policies_command(&channel.name, &policies),
                ));
            }
            let listed = context
                .chaincodes
                .iter()
                .map(|chaincode| (&chaincode.about.channel, &chaincode.about.name));
            let all = listed.chain(
                self.removed
                    .chaincodes
                    .iter()
                    .map(|(channel, name)| (channel, name)),
            );
            let names: MemberSet = all
                .filter(|(id, _)| **id == channel.id)
                .map(|(_, name)| name.clone())
                .collect();
            chaincodes.extend(
                names
                    .into_iter()
                    .map(|name| of_chaincode(context, state, name)),
            );
        }
        notes.extend(join_all(chaincodes).await.into_iter().flatten());
        notes
    }

    fn of_members(
        &self,
        context: &OperationContext,
        state: &ChannelState<'_>,
        config: &ConfigGroup,
        membership: &Membership,
    ) -> Diagnostics {
        let (channel, mut notes) = (&state.channel.name, Vec::new());
        let [members, ordering] = [APPLICATION, ORDERER].map(|group| {
            config
                .groups
                .get(group)
                .map(policy::members)
                .unwrap_or_default()
        });
        let mut surplus = BTreeMap::new();
        for org in context.orgs.iter().filter(|org| org.admin.is_some()) {
            match (
                state.channel.about.orgs.contains(&org.id),
                members.contains(&org.msp_id),
            ) {
                (true, false) => {
                    let message = format!(
                        "the spec lists {} in channel {channel}, but it is not a member",
                        org.name()
                    );
                    notes.push(difference(context, message, "run bring-up"));
                }
                (false, true) => surplus.extend([(org.msp_id.clone(), org.name())]),
                _ => {}
            }
        }
        for (name, certificate) in &self.orgs {
            let Some(msp_id) = membership.removed_org(context, certificate) else {
                continue;
            };
            if ordering.contains(&msp_id) {
                let message = format!(
                    "{name} is not in the spec, but is still an ordering organization of channel {channel}"
                );
                notes.push(difference(
                    context,
                    message,
                    &format!("run channel-remove-org {channel} org={name} ordering=true"),
                ));
            }
            surplus.extend(members.contains(&msp_id).then_some((msp_id, name.as_str())));
        }
        let listed: MemberSet = members
            .iter()
            .filter(|msp_id| !surplus.contains_key(*msp_id))
            .cloned()
            .collect();
        let chaincodes = context
            .chaincodes
            .iter()
            .filter(|chaincode| chaincode.about.channel == state.channel.id);
        let mut rules = chaincodes
            .flat_map(spec_definition)
            .map(|definition| Rule::of_call(&definition.endorsement));
        let is_halted =
            rules.any(|rule| rule.is_met(config, &members) && !rule.is_met(config, &listed));
        notes.extend(surplus.into_values().map(|name| {
            let message = format!(
                "{name} is a member of channel {channel} on the ledger, but not in the spec"
            );
            let note = if is_halted {
                error(
                    PERMANENT,
                    "",
                    format!("{message}, so transactions lack its endorsement"),
                )
            } else {
                warning(NAME, "", message)
            };
            note.hint(hint::command(
                &context.network,
                &format!("run channel-remove-org {channel} org={name}"),
            ))
        }));
        notes
    }
}

fn of_removed_channel(
    context: &OperationContext,
    survey: &Survey<'_>,
    name: &str,
) -> Option<Diagnostic> {
    let height = |node: &Node| {
        crate::client::metrics::height(
            survey
                .nodes
                .get(node.id.as_str())?
                .1
                .metrics
                .channels
                .get(name)?,
        )
    };
    survey.nodes.values().find_map(|(node, _)| height(node))?;
    // Find the greatest block height among an organization's peers. If the organization has left the channel, its peers have an outdated
    // ledger.
    let height_of = |org: &Org| org.peers.iter().filter_map(height).max();
    let newest = context.orgs.iter().filter_map(height_of).max();
    let members = context
        .orgs
        .iter()
        .filter(|org| !org.peers.is_empty() && height_of(org) == newest);
    let members: Vec<&str> = members.map(Org::name).collect();
    let command = hint::command(
        &context.network,
        &format!("run channel-create name={name} orgs={}", members.join(",")),
    );
    let message = format!(
        "the nodes still have channel {name}, which is not in the spec and is therefore not checked or updated"
    );
    Some(warning(NAME, "", message).hint(format!(
        "Fabric cannot delete a channel; to manage it again, run: {command}"
    )))
}

/// Compares a chaincode in the spec, or one that was removed from the spec, with its committed definition.
/// Does not report peers that fail to respond, because other checks do that.
async fn of_chaincode(
    context: &OperationContext,
    state: &ChannelState<'_>,
    name: String,
) -> Option<Diagnostic> {
    let channel = state.channel;
    let listed = context
        .chaincodes
        .iter()
        .find(|chaincode| chaincode.about.channel == channel.id && chaincode.about.name == name);
    let current = state
        .peers
        .iter()
        .filter(|peer| peer.ledger.is_some() && peer.receives_blocks && peer.problem.is_none());
    let peers: BTreeMap<_, _> = current
        .filter_map(|peer| Some((&peer.org.id, (peer.node, peer.org.admin.as_ref()?))))
        .collect();
    let first = *peers.values().next()?;
    if context.network.release.system_channel() {
        return version_mismatch(context, channel, &listed?.about, first).await;
    }
    let (committed, _) = committed_definition(context, channel, &name, first)
        .await
        .ok()??;
    let enabled = join_all(
        peers
            .into_values()
            .map(|peer| disable::is_enabled(context, channel, &committed, peer)),
    )
    .await;
    let Some(listed) = listed else {
        let message = format!(
            "chaincode {name} is not in the spec, but is still enabled on channel {}",
            channel.name
        );
        let command = format!("run {} {} name={name}", disable::NAME, channel.name);
        return enabled
            .contains(&Ok(Some(true)))
            .then(|| difference(context, message, &command));
    };
    let (wanted, deploy) = (
        spec_definition(listed).ok()?,
        format!("run chaincode-deploy {}", listed.qualified_name()),
    );
    if let Err(cause) = wanted.check_follows(&committed) {
        let hint = format!(
            "restore the collection in chain.yaml, or roll back to a revision that has it: {}",
            hint::command(&context.network, "history")
        );
        return Some(
            warning(
                NAME,
                "",
                format!("the spec differs from the ledger: {cause}"),
            )
            .hint(hint),
        );
    }
    if enabled.contains(&Ok(Some(false))) && !listed.packages.is_empty() {
        let message = format!(
            "chaincode {name} is in the spec, but is disabled on channel {}",
            channel.name
        );
        return Some(error(NAME, "", message).hint(hint::command(&context.network, &deploy)));
    }
    let parts: Vec<&str> = wanted
        .differences_of_content(&committed)
        .iter()
        .map(|difference| difference.part)
        .collect();
    let message = format!(
        "the committed definition of chaincode {name} on channel {} differs from the spec: {}",
        channel.name,
        parts.join(", ")
    );
    (!parts.is_empty()).then(|| difference(context, message, &deploy))
}
