//! The hook `before-apply`.
//! When a spec change removes something, such as an organization or a chaincode, this hook applies
//! the removal to the ledger or refuses the change.
//!
//! The hook runs while the old nodes and keys are still part of the chain. It compares the new spec with the ledger, so the same
//! command completes an interrupted run. `bring-up` handles additions.

mod chaincodes;
mod members;

use std::cell::RefCell;

use chain_plugin_sdk::async_operation::{AsyncOperation, join_all};
use chain_plugin_sdk::before_apply::{Answer, Arguments};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::rotate::staged;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use fabric_service::descriptor::kinds;
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{Network, extra, item, kind, role};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::client::context::{Channel, OperationContext, required_fact};
use crate::client::hint;
use crate::config::current::Source;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::config::{history, parties, votes};
use crate::operations::identities::rotate::pem;
use crate::operations::{ADMIN_KEYS, secrets_of};
use crate::removed::Removed;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "before-apply";

/// Returns the hook's entry for the plugin's descriptor.
pub fn description() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "update the channels before the spec changes, or refuse the change".to_owned(),
        hook: NAME.to_owned(),
        covers: kinds(&[
            kind::ORG,
            kind::ORDERER,
            kind::PEER,
            kind::USER,
            kind::CHANNEL,
            kind::CHAINCODE,
        ]),
        secrets: kinds(ADMIN_KEYS),
        secrets_of: secrets_of(ADMIN_KEYS),
        ..Operation::default()
    }
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let mut change = SpecChange {
        context: OperationContext::gather(Network::new(topology)?, request, host, true)?,
        arguments: serde_json::from_str(&request.args).map_err(fault_at("args", ""))?,
        lines: RefCell::default(),
        notes: RefCell::default(),
    };
    change.check_users(host)?;
    Ok(AsyncOperation::new(request.now_ms, move |runner| {
        change.context = change.context.with_runner(runner);
        change.run()
    }))
}

/// The current chain, together with the planned change to its spec.
struct SpecChange {
    context: OperationContext,
    arguments: Arguments,
    /// The descriptions of the planned steps, one line per step.
    lines: RefCell<Vec<String>>,
    notes: RefCell<Diagnostics>,
}

impl SpecChange {
    async fn run(self) -> Result<Report, Diagnostics> {
        Box::pin(self.check_new_channels()).await?;
        let mut answer = Answer::default();
        for channel in &self.context.channels {
            let planned = self.planned(&channel.id, &channel.about);
            if let Some(planned) = &planned {
                // Record only existing organizations that join the channel.
                // A new organization also has new peers, which trigger the `after-ready` hook anyway.
                let orgs = self.context.orgs.iter().map(|org| org.id.clone());
                let joining: Vec<String> = orgs
                    .filter(|org| planned.orgs.contains(org) && !channel.about.orgs.contains(org))
                    .collect();
                if !joining.is_empty() && !self.arguments.plan {
                    votes::update(&self.context, channel, |state| {
                        state.joining.extend(joining);
                    })
                    .await?;
                    answer.after_ready.push(channel.id.clone());
                }
                let mut staying = channel.clone();
                staying.about.orgs.retain(|org| planned.orgs.contains(org));
                Box::pin(self.update_chaincodes(&staying)).await?;
            } else {
                let message = format!(
                    "Fabric cannot delete channel {}: its nodes keep the ledger, and its members can still use it",
                    channel.name
                );
                self.warn(
                    message,
                    "to manage the channel again, add it back to the spec",
                );
            }
            Box::pin(self.update_members(channel, planned.as_ref())).await?;
        }
        let is_of = |id: &String, kinds: &[&str]| {
            id.split_once('/')
                .is_some_and(|(kind, _)| kinds.contains(&kind))
        };
        // Check whether the history of orderer endpoints must be recorded now. Earlier releases of this plugin did not record it.
        let needs_history = self.arguments.upgrading
            || self
                .arguments
                .removed
                .iter()
                .any(|id| is_of(id, &[kind::ORDERER]))
            || self
                .arguments
                .changed
                .keys()
                .any(|id| is_of(id, &[kind::ORDERER, kind::PEER, kind::CHANNEL]));
        Box::pin(self.check_remaining_parties()).await?;
        let mut notes = self.notes.take();
        if needs_history && !self.arguments.plan {
            notes.extend(history::record(&self.context).await?);
        }
        Ok(Report {
            notes,
            ..report(self.lines.take().join("\n"), &json!(answer))
        })
    }

    /// Refuses to create a channel that an orderer already has, as after the restore of an older state. Its block 0 would differ.
    async fn check_new_channels(&self) -> Result<(), Diagnostics> {
        let (context, removed) = (&self.context, Removed::of(&self.context.network).channels);
        if !self.arguments.plan || context.network.release.system_channel() {
            return Ok(());
        }
        let added = self.arguments.changed.iter().filter_map(|(id, extra)| {
            let name = id
                .strip_prefix("channel/")
                .filter(|name| !name.contains('/'))?;
            let is_generated = extra.get("block").is_none_or(Value::is_null);
            (is_generated && context.channel(id).is_err() && !removed.contains(name))
                .then_some(name)
        });
        for name in added {
            let orderers = context.orgs.iter().flat_map(|org| &org.orderers);
            let answers =
                join_all(orderers.map(|orderer| context.orderer_channel(orderer, name))).await;
            if answers.iter().any(|answer| matches!(answer, Ok(Some(_)))) {
                let message = format!(
                    "the orderers already have a channel {name}, which the chain's state does not know"
                );
                let hint = format!(
                    "to manage it, run `peer channel fetch oldest {name}.block -c {name}`, and set `block: {name}.block` on the channel"
                );
                return Err(refuse_with("channel", "/channels", message, hint));
            }
        }
        Ok(())
    }

    /// When the user removes another party's bundle, warns if that party is still a channel member.
    /// Reads the members from the ledger again, because the party may have removed itself since the last operation.
    /// If no node responds, the stored member list stays unchanged.
    async fn check_remaining_parties(&self) -> Result<(), Diagnostics> {
        let context = &self.context;
        let orgs = context.network.of_kind(kind::ORG);
        let leaving: Vec<extra::Org> = orgs
            .filter(|org| org.foreign && self.arguments.removed.contains(&org.id))
            .flat_map(extra::of)
            .collect();
        for channel in context.channels.iter().filter(|_| !leaving.is_empty()) {
            let Some(source) = Source::find(context, channel).await else {
                continue;
            };
            let Some(current) = source.config().await else {
                continue;
            };
            if self.arguments.plan {
                self.warn_of_memberships(channel, &current.group, &leaving);
            } else if parties::is_recorded(context, channel) {
                parties::record(context, channel, &current.group).await?;
            }
        }
        Ok(())
    }

    /// Returns the settings (`extra`) that an existing subject will have after the spec change. Returns `None` if the change removes the
    /// subject.
    fn planned<T: DeserializeOwned + Clone>(&self, id: &str, stored: &T) -> Option<T> {
        match self.arguments.changed.get(id) {
            Some(extra) => {
                Some(serde_json::from_str(&extra.to_string()).unwrap_or_else(|_| stored.clone()))
            }
            None => (!self.arguments.removed.contains(id)).then(|| stored.clone()),
        }
    }

    /// Returns the chaincodes of a channel after the change.
    fn planned_chaincodes(&self, channel: &Channel) -> Vec<extra::Chaincode> {
        let (arguments, prefix) = (&self.arguments, format!("{}/", kind::CHAINCODE));
        let unchanged = self.context.chaincodes.iter().filter(|old| {
            !arguments.changed.contains_key(&old.id) && !arguments.removed.contains(&old.id)
        });
        // Select only this party's changed chaincodes. The IDs of other parties have a second slash, as in `KIND/PARTY/NAME`.
        let changed = arguments.changed.keys().filter(|id| {
            id.strip_prefix(&prefix)
                .is_some_and(|name| !name.contains('/'))
        });
        let changed = changed.filter_map(|id| self.planned(id, &extra::Chaincode::default()));
        unchanged
            .map(|old| old.about.clone())
            .chain(changed)
            .filter(|chaincode| chaincode.channel == channel.id)
            .collect()
    }

    fn command(&self, arguments: &str) -> String {
        hint::command(&self.context.network, arguments)
    }

    fn warn(&self, message: String, hint: impl Into<String>) {
        self.notes
            .borrow_mut()
            .push(warning("ledger", "", message).hint(hint));
    }

    /// Refuses the change, and tells the user to run `command` first. Only warns if the change may be needed to recover a broken chain.
    fn require(&self, message: String, command: &str) -> Result<(), Diagnostics> {
        if !self.arguments.recovering && !self.arguments.allow_quorum_loss {
            return Err(refuse_with(
                "ledger",
                "",
                message,
                format!("run this first, then repeat the command: {command}"),
            ));
        }
        self.warn(
            message,
            format!(
                "to complete the change afterward, follow the hints of: {}",
                self.command("doctor")
            ),
        );
        Ok(())
    }

    /// Refuses to remove a user whose certificate is valid. A revocation is permanent, so only the user may request it.
    fn check_users(&self, host: &dyn Host) -> Result<(), Diagnostics> {
        let (context, arguments, mut refusals) = (&self.context, &self.arguments, Vec::new());
        for org in context
            .network
            .of_kind(kind::ORG)
            .filter(|org| !org.foreign && !arguments.removed.contains(&org.id))
        {
            let revoked: RevokedIdentities = remembered(host, &org.id);
            let revoked = revoked.who();
            for name in revoked.iter().filter(|name| {
                arguments
                    .changed
                    .contains_key(&format!("{}/{name}", kind::USER))
            }) {
                let message = format!("{name} stays revoked, because a revocation is permanent");
                let hint = "add a user with another name";
                // Refuse to add a revoked user again during a CA rotation.
                // The user would get a new certificate that is not on any revocation list.
                let is_rotated = |ca: &&str| pem(host, &org.id, &staged(ca)).is_ok();
                let returns = context
                    .network
                    .children(&org.id, kind::USER)
                    .all(|user| user.name != *name);
                if returns && [item::CA_CERT, item::TLS_CA_CERT].iter().any(is_rotated) {
                    refusals.extend(refuse_with(NAME, "", message, hint));
                } else {
                    self.warn(message, hint);
                }
            }
            let is_member = context.channels.iter().any(|channel| {
                channel.about.orgs.contains(&org.id) || channel.about.ordering.contains(&org.id)
            });
            for user in context.network.children(&org.id, kind::USER) {
                if !is_member
                    || !arguments.removed.contains(&user.id)
                    || revoked.contains(user.name.as_str())
                {
                    continue;
                }
                let message = format!(
                    "the change removes {}, who can send transactions until you permanently revoke the certificate",
                    user.name
                );
                if required_fact::<OrgIdentity>(host, &org.id, role::MSP)?
                    .is_signed_externally(item::CERT)
                {
                    self.warn(message, "only the organization's external CA can revoke it");
                } else if let Err(refusal) = self.require(
                    message,
                    &self.command(&format!("run identity-revoke {}", user.name)),
                ) {
                    refusals.extend(refusal);
                }
            }
        }
        if refusals.is_empty() {
            Ok(())
        } else {
            Err(refusals)
        }
    }
}
