//! Changes a channel's configuration. An update is computed from the newest configuration, validated, signed, submitted and awaited. If
//! signatures are missing, it is written to a file for the other organizations instead.
//!
//! Changes are idempotent, so the next run completes an interrupted one. If the channel changes concurrently, the update is recomputed.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::Retry;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Report, error, warning};
use fabric_channel::block::ConfigBlock;
use fabric_channel::lint::{self, Severity};
use fabric_channel::policy::{self, MemberSet};
use fabric_channel::update::{
    UpdateError, compute_update, missing_organizations, sign_update, signers, submission_envelope,
    unsigned,
};
use fabric_identity::identity::Identity;
use fabric_proto::configuration::{Config, ConfigGroup, ConfigUpdate, ConfigUpdateEnvelope};
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_transaction::failure::Verdict;
use serde_json::json;

use crate::client::blocks;
use crate::client::context::{Channel, OperationContext};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::config::describe::differences;
use crate::config::{parties, waits};
use crate::files::update::{UpdateFile, next_step};
use crate::names::comma_separated;
use crate::report::report;
use crate::{first_block, hosts};

/// How long to wait for an accepted update to be committed before resubmitting it, in milliseconds.
const COMMIT_TIMEOUT_MS: u64 = 20_000;
/// The maximum time by which a peer may receive a block later than the orderers, in milliseconds.
const PEER_DELAY_MS: u64 = 3_000;
/// The polling interval, in milliseconds.
const PAUSE_MS: u32 = 300;
/// The maximum number of times that an update is computed when the channel changes concurrently.
const MAX_DRAFTS: u32 = 6;

/// The outcome of a change.
#[derive(Debug)]
pub enum ChangeOutcome {
    /// The channel already had this configuration.
    Unchanged,
    /// The change was committed.
    Applied(ChangeSummary),
    /// Other parties must sign or submit the change.
    Pending(Box<PendingChange>),
}

/// A description of a change, with warnings about the resulting configuration.
#[derive(Debug, Clone, Default)]
pub struct ChangeSummary {
    /// One line for each difference.
    pub lines: Vec<String>,
    /// Warnings about the result.
    pub notes: Diagnostics,
}

/// A change that this party cannot submit alone.
#[derive(Debug)]
pub struct PendingChange {
    /// The description of the change.
    pub summary: ChangeSummary,
    /// The update, with the signatures collected so far.
    pub file: UpdateFile,
    /// The MSP IDs of the organizations that have signed.
    pub signed: MemberSet,
    /// The MSP IDs of the organizations that must still sign, or `None` if no set of signatures would be enough.
    pub missing: Option<MemberSet>,
}

/// The signing status of a change.
#[derive(Debug)]
pub struct Signatures {
    /// The MSP IDs of all organizations that have signed.
    pub by: MemberSet,
    /// This party's organizations that signed in this run.
    pub added: Vec<String>,
    /// The organizations that must still sign, or `None` if no set of signatures would be enough.
    pub missing: Option<MemberSet>,
}

/// Changes a channel's configuration. `edit` turns the current configuration into the desired one, and must leave it untouched if no
/// change is needed.
pub async fn apply<E>(
    context: &OperationContext,
    channel: &Channel,
    edit: E,
) -> Result<ChangeOutcome, Diagnostics>
where
    E: Fn(&mut ConfigGroup) -> Result<(), Diagnostics>,
{
    apply_with(context, channel, edit, |_, update| Ok(unsigned(update))).await
}

/// Like [`apply`], but `wrap` turns the update into an envelope, and may add data or signatures.
pub async fn apply_with(
    context: &OperationContext,
    channel: &Channel,
    edit: impl Fn(&mut ConfigGroup) -> Result<(), Diagnostics>,
    wrap: impl Fn(&Config, &ConfigUpdate) -> Result<ConfigUpdateEnvelope, Diagnostics>,
) -> Result<ChangeOutcome, Diagnostics> {
    let mut sent: Option<ChangeSummary> = None;
    for _ in 0..MAX_DRAFTS {
        let block = blocks::configuration(context, channel).await?;
        let mut wanted = block.group.clone();
        edit(&mut wanted)?;
        let update = match compute_update(&channel.name, &block.group, &wanted) {
            Ok(update) => update,
            Err(UpdateError::NoDifference { .. }) => {
                parties::record(context, channel, &block.group).await?;
                return Ok(sent.map_or(ChangeOutcome::Unchanged, ChangeOutcome::Applied));
            }
            Err(fault) => return Err(fault_at("channel", "")(fault)),
        };
        let summary = ChangeSummary {
            lines: differences(&block.group, &wanted),
            notes: check_result(context, channel, &block.group, &wanted)?,
        };
        let mut envelope = wrap(&block.config, &update)?;
        let signed = sign(context, &block.config, &update, &mut envelope)?;
        let is_enough = signed.missing.as_ref().is_some_and(MemberSet::is_empty);
        if !is_enough || !context.can_submit(channel).await {
            let pending = PendingChange {
                summary,
                file: UpdateFile::new(&channel.name, block.config.sequence, &envelope, &[]),
                signed: signed.by,
                missing: signed.missing,
            };
            waits::record(context, channel, &pending, &update).await?;
            return Ok(ChangeOutcome::Pending(Box::new(pending)));
        }
        submit(context, channel, &envelope, &block).await?;
        sent = Some(summary);
    }
    let message = format!(
        "cannot update channel {} after {MAX_DRAFTS} attempts: other updates are being made at the same time",
        channel.name
    );
    Err(refuse_with(
        "channel",
        "",
        message,
        "run the same command again",
    ))
}

/// Returns whether this party's signatures are enough for a change. Fails if the result would not work. Sends nothing.
pub fn can_sign(
    context: &OperationContext,
    channel: &Channel,
    block: &ConfigBlock,
    wanted: &ConfigGroup,
) -> Result<bool, Diagnostics> {
    check_result(context, channel, &block.group, wanted)?;
    let update =
        compute_update(&channel.name, &block.group, wanted).map_err(fault_at("channel", ""))?;
    Ok(
        sign(context, &block.config, &update, &mut unsigned(&update))?
            .missing
            .is_some_and(|missing| missing.is_empty()),
    )
}

/// Fails if nodes would reject the new configuration, or accept it and then stop working. Ignores problems that the channel already
/// had.
fn check_result(
    context: &OperationContext,
    channel: &Channel,
    before: &ConfigGroup,
    after: &ConfigGroup,
) -> Result<Diagnostics, Diagnostics> {
    let mut notes = new_findings(&channel.name, before, after, lint_target(context))?;
    // Drop the warning about missing endpoints. An ordering organization must have no endpoints until one of its orderers is a consenter.
    notes.retain(|note| note.code != "endpoints-missing");
    hosts::check_consenter_hosts(&channel.name, before, after)?;
    Ok(notes)
}

/// Returns the inputs for validating (linting) a channel configuration: the chain's Fabric release and the current time. Certificates must
/// be valid at that time.
pub fn lint_target(context: &OperationContext) -> lint::Target {
    let now = i64::try_from(context.now_ms() / 1000).unwrap_or(i64::MAX);
    lint::Target::new(first_block::channel_release(context.network.release)).at(now)
}

/// Returns the lint findings that a change introduces: the findings for the new configuration (`after`) but not the old one (`before`).
pub fn new_findings(
    channel: &str,
    before: &ConfigGroup,
    after: &ConfigGroup,
    target: lint::Target,
) -> Result<Diagnostics, Diagnostics> {
    let old = lint::lint_config(channel, before, target);
    let fresh: Vec<lint::Diagnostic> = lint::lint_config(channel, after, target)
        .into_iter()
        .filter(|finding| finding.severity > Severity::Note && !old.contains(finding))
        .collect();
    let findings = fresh
        .iter()
        .map(|finding| {
            let text = format!("channel {channel}: {}: {}", finding.path, finding.message);
            let note = if finding.severity >= Severity::Broken {
                error(finding.code, "", text)
            } else {
                warning(finding.code, "", text)
            };
            note.hint(finding.hint.clone())
        })
        .collect();
    if lint::is_faulty(&fresh) {
        Err(findings)
    } else {
        Ok(findings)
    }
}

/// Adds the signatures that a change needs from this party's organizations.
pub fn sign(
    context: &OperationContext,
    config: &Config,
    update: &ConfigUpdate,
    envelope: &mut ConfigUpdateEnvelope,
) -> Result<Signatures, Diagnostics> {
    let fault = fault_at("channel", "");
    let there = config.channel_group.clone().unwrap_or_default();
    let members = policy::members(&there);
    let already: MemberSet = signers(envelope)
        .map_err(&fault)?
        .into_iter()
        .map(|signer| signer.mspid)
        .collect();
    let own: BTreeMap<&str, &Identity> = context
        .orgs
        .iter()
        .filter(|org| members.contains(&org.msp_id) && !already.contains(&org.msp_id))
        .filter_map(|org| Some((org.msp_id.as_str(), org.admin.as_ref()?)))
        .collect();
    let available: MemberSet = own.keys().map(|msp_id| (*msp_id).to_owned()).collect();
    let (chosen, missing) = choose_signers(config, update, &already, &available).map_err(&fault)?;
    for name in &chosen {
        if let Some(identity) = own.get(name.as_str()) {
            sign_update(envelope, *identity, &context.stamp().nonce);
        }
    }
    Ok(Signatures {
        by: already.union(&chosen).cloned().collect(),
        added: chosen.into_iter().collect(),
        missing,
    })
}

/// Chooses the signers of an update.
/// Returns two sets: the organizations in `available` that need to sign, and the organizations
/// whose signatures are still missing after that.
fn choose_signers(
    config: &Config,
    update: &ConfigUpdate,
    already: &MemberSet,
    available: &MemberSet,
) -> Result<(MemberSet, Option<MemberSet>), UpdateError> {
    let mut all: MemberSet = already.union(available).cloned().collect();
    let missing = missing_organizations(config, update, &all)?;
    for org in available {
        all.remove(org);
        if missing_organizations(config, update, &all)? != missing {
            all.insert(org.clone());
        }
    }
    Ok((all.difference(already).cloned().collect(), missing))
}

/// Sends a signed change to the orderers, and waits until the channel's configuration is newer than `before`. The newer configuration
/// may come from a different change.
pub async fn submit(
    context: &OperationContext,
    channel: &Channel,
    envelope: &ConfigUpdateEnvelope,
    before: &ConfigBlock,
) -> Result<(), Diagnostics> {
    let sent = send_update(context, channel, envelope, &before.group).await;
    let mut retry = Retry::new(context.runner()?, PAUSE_MS, COMMIT_TIMEOUT_MS);
    loop {
        let now = blocks::configuration(context, channel).await?;
        if now.config.sequence > before.config.sequence {
            return parties::record(context, channel, &now.group).await;
        }
        // Return the send error only now, after the check above, because the orderers may have accepted
        // the change although the response was lost. If the send failed and the channel is still unchanged, the error is final.
        if context.orderers(channel).next().is_some() || retry.elapsed_ms() >= PEER_DELAY_MS {
            sent.clone()?;
        }
        if !retry.wait(&channel.id, "").await {
            return Ok(());
        }
    }
}

/// Sends a signed change to the orderers, and does not wait for its block.
pub async fn send_update(
    context: &OperationContext,
    channel: &Channel,
    envelope: &ConfigUpdateEnvelope,
    root: &ConfigGroup,
) -> Result<(), Diagnostics> {
    // In maintenance mode, orderers accept changes only from ordering organizations.
    let ordering = context
        .orgs
        .iter()
        .filter(|org| channel.about.ordering.contains(&org.id));
    let admin = ordering
        .filter(|org| parties::orders(root, org))
        .find_map(|org| org.admin.as_ref());
    let signer = admin.map_or_else(|| context.signer(channel), Ok)?;
    let mut retry = NodeRetry::new(context);
    loop {
        let stamp = context.stamp();
        let whole = submission_envelope(envelope, signer, &stamp.nonce, stamp.time)
            .map_err(|fault| NodeError::new(&channel.name, fault, Verdict::GiveUp))?;
        match context.send_to_orderers(channel, &whole).await {
            Ok(()) => return Ok(()),
            Err(err) if err.verdict == Verdict::Done => return Ok(()),
            Err(err) => retry.wait_or_fail(&channel.id, err).await?,
        }
    }
}

/// Joins lines, putting a newline and an indent before each.
pub fn indented(lines: &[String]) -> String {
    lines.iter().map(|line| format!("\n  {line}")).collect()
}

/// Builds the report of an operation that changes a channel.
pub fn change_report(channel: &Channel, changed: ChangeOutcome) -> Report {
    let name = &channel.name;
    match changed {
        ChangeOutcome::Unchanged => report(
            format!("channel {name} already has this configuration"),
            &json!({"channel": name, "changed": false, "done": true}),
        ),
        ChangeOutcome::Applied(summary) => Report {
            text: format!("updated channel {name}:{}", indented(&summary.lines)),
            table:
                json!({"channel": name, "changed": true, "done": true, "changes": summary.lines})
                    .to_string(),
            files: Vec::new(),
            notes: summary.notes,
        },
        ChangeOutcome::Pending(open) => pending_report(name, *open),
    }
}

fn pending_report(channel: &str, open: PendingChange) -> Report {
    let next = next_step(channel, &open.file.name, open.missing.as_ref());
    let text = format!(
        "channel {channel} is not updated yet:{}\nsigned by {}; {next}",
        indented(&open.summary.lines),
        if open.signed.is_empty() {
            "nobody".to_owned()
        } else {
            comma_separated(&open.signed)
        },
    );
    let mut notes: Vec<Diagnostic> = open.summary.notes;
    notes.push(warning(
        "signatures",
        "",
        match &open.missing {
            None => format!("the policies of channel {channel} cannot authorize this update"),
            Some(missing) if missing.is_empty() => {
                format!("channel {channel}: a party that has an orderer must submit the update")
            }
            Some(missing) => format!(
                "channel {channel}: the update needs signatures from {}",
                comma_separated(missing)
            ),
        },
    ));
    Report {
        text,
        table: json!({
            "channel": channel, "changed": false, "done": false, "changes": open.summary.lines,
            "signed": open.signed, "missing": open.missing, "file": open.file.name,
        })
        .to_string(),
        files: open.file.into_blobs(),
        notes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::fixture::{channel, org3};
    use fabric_channel::edit;
    use fabric_channel::model::Release;

    fn set(ids: &[&str]) -> MemberSet {
        ids.iter().map(|id| (*id).to_owned()).collect()
    }

    fn drafted(edit: impl Fn(&mut ConfigGroup)) -> (Config, ConfigUpdate) {
        let before = channel();
        let mut after = before.clone();
        edit(&mut after);
        let update = compute_update("mychannel", &before, &after).unwrap();
        let config = Config {
            sequence: 3,
            channel_group: Some(before),
        };
        (config, update)
    }

    #[test]
    fn who_signs_is_who_brings_the_change_nearer() {
        let (config, update) = drafted(|group| edit::set_batch_timeout(group, "1s").unwrap());
        let all = set(&["OrdererMSP", "Org1MSP", "Org2MSP"]);
        let (chosen, missing) = choose_signers(&config, &update, &set(&[]), &all).unwrap();
        assert_eq!((chosen, missing), (set(&["OrdererMSP"]), Some(set(&[]))));
        // Peer organizations cannot authorize this change, so none of them signs.
        let (chosen, missing) =
            choose_signers(&config, &update, &set(&[]), &set(&["Org1MSP"])).unwrap();
        assert_eq!((chosen, missing), (set(&[]), Some(set(&["OrdererMSP"]))));

        let (config, update) = drafted(|group| {
            edit::add_application_organization(group, Release::V2_5, &org3()).unwrap();
        });
        let (chosen, missing) = choose_signers(&config, &update, &set(&[]), &all).unwrap();
        assert_eq!(
            (chosen, missing),
            (set(&["Org1MSP", "Org2MSP"]), Some(set(&[])))
        );
        let (chosen, missing) =
            choose_signers(&config, &update, &set(&[]), &set(&["Org1MSP"])).unwrap();
        assert_eq!(
            (chosen, missing),
            (set(&["Org1MSP"]), Some(set(&["Org2MSP"])))
        );
        // An organization that has already signed does not sign again.
        let (chosen, missing) =
            choose_signers(&config, &update, &set(&["Org1MSP"]), &set(&["Org2MSP"])).unwrap();
        assert_eq!((chosen, missing), (set(&["Org2MSP"]), Some(set(&[]))));
    }

    #[test]
    fn only_what_a_change_brings_is_blamed_on_it() {
        let target = lint::Target::new(Release::V2_5);
        let before = channel();
        let mut after = before.clone();
        edit::set_capabilities(&mut after, edit::Level::Channel, &["V3_0"]).unwrap();
        let faults = new_findings("mychannel", &before, &after, target).unwrap_err();
        assert!(
            faults
                .iter()
                .any(|finding| finding.message.contains("/Channel")),
            "{faults:?}"
        );
        // A problem that already existed does not block an unrelated change.
        let mut again = after.clone();
        edit::set_batch_timeout(&mut again, "1s").unwrap();
        assert!(new_findings("mychannel", &after, &again, target).is_ok());
    }
}
