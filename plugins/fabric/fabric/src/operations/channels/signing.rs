//! The `channel-sign` and `channel-submit` operations, which process channel updates from files. `channel-submit` also accepts
//! transactions.

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_channel::block::{ConfigBlock, decode_update_file};
use fabric_channel::policy::MemberSet;
use fabric_channel::update::{UpdateError, merge, review};
use fabric_proto::Message as _;
use fabric_proto::configuration::{ConfigGroup, ConfigUpdate, ConfigUpdateEnvelope};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use serde_json::{Value, json};

use crate::client::blocks;
use crate::client::context::{Channel, OperationContext};
use crate::client::hint;
use crate::config::change::{self, Signatures, indented, submit};
use crate::config::consenters::listed;
use crate::config::describe;
use crate::config::quorum::RemovalCheck;
use crate::config::veto;
use crate::files::proposed::{FileKind, file_kind};
use crate::files::update::{UpdateFile, next_step};
use crate::names::comma_separated;
use crate::operations::chaincodes::transactions;
use crate::report::report;

/// A change as shown to the user before signing: the differences, the policies that must authorize it, and the resulting configuration.
struct ReviewedChange {
    lines: Vec<String>,
    guards: Vec<String>,
    result: ConfigGroup,
}

/// Shows a change, adds the missing signatures of this party's admins, and writes the change to a file.
pub async fn sign(
    context: &OperationContext,
    id: &str,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let (update, mut envelope) = read(channel, files)?;
    let block = blocks::configuration(context, channel).await?;
    let seen = review_change(channel, &block, &update)?;
    let signed = change::sign(context, &block.config, &update, &mut envelope)?;
    let what = format!(
        "changes to channel {}:{}\nrequired policies: {}",
        channel.name,
        indented(&seen.lines),
        seen.guards.join(", ")
    );
    let left = missing_text(signed.missing.as_ref());
    let table = json!({
        "channel": channel.name, "changes": seen.lines, "signed": signed.by, "missing": signed.missing,
    });
    if signed.added.is_empty() {
        let text = format!("{what}\nno signature from this party is needed; {left}");
        return Ok(report(text, &table));
    }
    let file = UpdateFile::new(
        &channel.name,
        block.config.sequence,
        &envelope,
        &signed.added,
    );
    // Never submit here, because signers also use this command just to read the update.
    let next = if signed.missing.as_ref().is_some_and(MemberSet::is_empty)
        && context.can_submit(channel).await
    {
        let command = format!("run channel-submit {} --file {}", channel.name, file.name);
        format!(
            "{left}; if you agree with the changes, run:\n  {}",
            hint::command(&context.network, &command)
        )
    } else {
        next_step(&channel.name, &file.name, signed.missing.as_ref())
    };
    let text = format!(
        "{what}\nsigned by {}; {next}",
        comma_separated(&signed.added)
    );
    Ok(Report {
        files: file.into_blobs(),
        ..report(text, &table)
    })
}

/// Submits a change with the signatures from all its files, plus any that this party can add. Alternatively, submits transactions that
/// are already endorsed and signed.
pub async fn submit_files(
    context: &OperationContext,
    id: &str,
    files: &[Blob],
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    if files
        .iter()
        .any(|file| file_kind(file) == FileKind::Transaction)
    {
        return transactions::submit(context, channel, files).await;
    }
    let (update, mut envelope) = read(channel, files)?;
    let block = blocks::configuration(context, channel).await?;
    let seen = match review_change(channel, &block, &update) {
        Ok(seen) => seen,
        Err(fault) if is_applied(&block, &update) => {
            drop(fault);
            let table = json!({"channel": channel.name, "changed": false, "done": true});
            return Ok(report(
                format!("channel {} already has this configuration", channel.name),
                &table,
            ));
        }
        Err(fault) => return Err(fault),
    };
    let signed = change::sign(context, &block.config, &update, &mut envelope)?;
    check_signatures(channel, &signed)?;
    if !context.can_submit(channel).await {
        let message = format!("this party has no orderer in channel {}", channel.name);
        let hint = "send the files to a party that has an orderer";
        return Err(refuse_with("channel", "", message, hint));
    }
    // If the update removes a consenter, check the quorum again. An orderer may have stopped since the file was written.
    let size = |group| listed(group).map(|consenters| consenters.len());
    if size(&seen.result) < size(&block.group) {
        let quorum = RemovalCheck::new(context, args).await?;
        quorum.check(context, channel, &block.group, &seen.result)?;
    }
    // This party cannot read the block that removes it, so do not wait for that block.
    if veto::leaves(context, channel, &block.group, &seen.result) {
        change::send_update(context, channel, &envelope, &block.group).await?;
        let last = Some(veto::version(&block.group));
        crate::config::votes::update(context, channel, |votes| votes.left_after = last).await?;
        let table =
            json!({"channel": channel.name, "changed": true, "done": true, "changes": seen.lines});
        let text = format!(
            "the orderers accepted the update with which this party leaves channel {}",
            channel.name
        );
        return Ok(report(text, &table));
    }
    for _ in 0..3 {
        submit(context, channel, &envelope, &block).await?;
        let now = blocks::configuration(context, channel).await?;
        if now.config.sequence > block.config.sequence {
            if describe::differences(&now.group, &seen.result).is_empty() {
                let table = json!({"channel": channel.name, "changed": true, "done": true, "changes": seen.lines});
                let text = format!("updated channel {}:{}", channel.name, indented(&seen.lines));
                return Ok(report(text, &table));
            }
            return Err(outdated(channel, "another update was committed first"));
        }
    }
    let message = format!(
        "channel {}: the orderers accepted the update, but it is not in a block yet",
        channel.name
    );
    Err(refuse_with(
        "channel",
        "",
        message,
        "run the same command again",
    ))
}

fn missing_text(missing: Option<&MemberSet>) -> String {
    match missing {
        None => "no set of signatures can satisfy the policy".to_owned(),
        Some(missing) if missing.is_empty() => "all required signatures are present".to_owned(),
        Some(missing) => format!("still missing: {}", comma_separated(missing)),
    }
}

fn check_signatures(channel: &Channel, signed: &Signatures) -> Result<(), Diagnostics> {
    if signed.missing.as_ref().is_some_and(MemberSet::is_empty) {
        return Ok(());
    }
    let message = format!(
        "channel {}: signed by {}; {}",
        channel.name,
        comma_separated(&signed.by),
        missing_text(signed.missing.as_ref())
    );
    let hint = format!(
        "each missing organization must run `kubectl chain run channel-sign {} --file FILE -n NAMESPACE`; then submit \
         all signed files together",
        channel.name
    );
    Err(refuse_with("signatures", "", message, hint))
}

/// Reads several files that contain the same change, and merges their signatures.
fn read(
    channel: &Channel,
    files: &[Blob],
) -> Result<(ConfigUpdate, ConfigUpdateEnvelope), Diagnostics> {
    if files.is_empty() {
        let hint = "pass `--file FILE`, once for each organization's signature";
        return Err(refuse_with(
            "file",
            "",
            "a channel update file is required",
            hint,
        ));
    }
    let mut all = Vec::new();
    for blob in files {
        if file_kind(blob) == FileKind::Proposal {
            let message = format!(
                "{}: the file is a transaction proposal that needs endorsements",
                blob.name
            );
            let hint = format!(
                "to endorse it, run: kubectl chain run chaincode-endorse {} --file {}",
                channel.name, blob.name
            );
            return Err(refuse_with("file", "", message, hint));
        }
        let (opened, envelope) = decode_update_file(&blob.bytes)
            .map_err(|fault| refuse("file", "", format!("{}: {fault}", blob.name)))?;
        let of = &opened.channel_header.channel_id;
        if *of != channel.name {
            let message = format!("{} is for channel {of}, not {}", blob.name, channel.name);
            return Err(refuse("file", "", message));
        }
        all.push(envelope);
    }
    let merged = merge(&all).map_err(|fault| {
        let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
        refuse("file", "", format!("{}: {fault}", names.join(", ")))
    })?;
    let update =
        ConfigUpdate::decode(merged.config_update.as_slice()).map_err(fault_at("file", ""))?;
    if update.channel_id != channel.name {
        let message = format!(
            "the update is for channel {}, not {}",
            update.channel_id, channel.name
        );
        return Err(refuse("file", "", message));
    }
    Ok((update, merged))
}

fn outdated(channel: &Channel, why: &str) -> Diagnostics {
    let message = format!(
        "the update does not apply to the current configuration of channel {}: {why}",
        channel.name
    );
    let hint = "signatures are valid for only one version of the configuration; create the update again and collect new signatures";
    refuse_with("channel", "", message, hint)
}

/// Computes the effect of a change on the channel's current configuration.
fn review_change(
    channel: &Channel,
    block: &ConfigBlock,
    update: &ConfigUpdate,
) -> Result<ReviewedChange, Diagnostics> {
    let seen = review(&block.config, update)
        .map_err(|fault: UpdateError| outdated(channel, &fault.to_string()))?;
    let result = seen.result.channel_group.unwrap_or_default();
    let mut guards: Vec<String> = seen
        .changes
        .iter()
        .map(|change| {
            change.policy.as_ref().map_or_else(
                || format!("nobody ({})", change.element),
                ToString::to_string,
            )
        })
        .collect();
    guards.sort();
    guards.dedup();
    Ok(ReviewedChange {
        lines: describe::differences(&block.group, &result),
        guards,
        result,
    })
}

/// Returns whether the change was already submitted and applied.
fn is_applied(block: &ConfigBlock, update: &ConfigUpdate) -> bool {
    fn within(there: &ConfigGroup, written: &ConfigGroup) -> bool {
        let values = written.values.iter().all(|(name, value)| {
            there.values.get(name).is_some_and(|current| {
                current.version == value.version
                    && (value.mod_policy.is_empty() || current.value == value.value)
            })
        });
        let policies = written.policies.iter().all(|(name, policy)| {
            there.policies.get(name).is_some_and(|current| {
                current.version == policy.version
                    && (policy.mod_policy.is_empty() || current.policy == policy.policy)
            })
        });
        let groups = written.groups.iter().all(|(name, group)| {
            there
                .groups
                .get(name)
                .is_some_and(|current| within(current, group))
        });
        there.version == written.version && values && policies && groups
    }
    update
        .write_set
        .as_ref()
        .is_some_and(|written| within(&block.group, written))
}

#[cfg(test)]
mod tests {
    use fabric_channel::edit;
    use fabric_channel::update::{compute_update, sign_update, unsigned};
    use fabric_proto::Signer;

    use super::*;
    use crate::config::fixture::channel as group;

    struct TestSigner(&'static str);

    impl Signer for TestSigner {
        fn creator(&self) -> Vec<u8> {
            let identity = fabric_proto::msp::SerializedIdentity {
                mspid: self.0.to_owned(),
                id_bytes: Vec::new(),
            };
            identity.encode_to_vec()
        }
        fn sign(&self, message: &[u8]) -> Vec<u8> {
            message.to_vec()
        }
    }

    fn channel() -> Channel {
        Channel {
            id: "channel/mychannel".to_owned(),
            name: "mychannel".to_owned(),
            about: fabric_service::extra::Channel::default(),
            first: Vec::new(),
        }
    }

    fn update() -> ConfigUpdate {
        let before = group();
        let mut after = before.clone();
        edit::set_batch_timeout(&mut after, "1s").unwrap();
        compute_update("mychannel", &before, &after).unwrap()
    }

    fn file(channel: &str, name: &str, envelope: &ConfigUpdateEnvelope) -> Blob {
        Blob {
            name: name.to_owned(),
            bytes: UpdateFile::new(channel, 0, envelope, &[]).bytes,
        }
    }

    fn signed(by: &'static str) -> Blob {
        let mut envelope = unsigned(&update());
        sign_update(&mut envelope, &TestSigner(by), &[1; 24]);
        file("mychannel", &format!("{by}.pb"), &envelope)
    }

    #[test]
    fn signatures_of_several_files_come_together() {
        let files = [signed("Org1MSP"), signed("Org2MSP"), signed("Org1MSP")];
        let (read_update, envelope) = read(&channel(), &files).unwrap();
        assert_eq!((read_update, envelope.signatures.len()), (update(), 2));
    }

    #[test]
    fn files_that_do_not_fit_are_refused_by_name() {
        let mut other = signed("Org1MSP");
        other.bytes.truncate(9);
        for (files, word) in [
            (vec![], "--file"),
            (vec![other], "Org1MSP.pb"),
            (
                vec![Blob {
                    name: "x".to_owned(),
                    bytes: file("other", "x", &unsigned(&update())).bytes,
                }],
                "channel other",
            ),
        ] {
            let fault = format!("{:?}", read(&channel(), &files).unwrap_err());
            assert!(fault.contains(word), "{word} in {fault}");
        }
    }

    #[test]
    fn a_change_that_stands_is_known_again() {
        let bytes =
            include_bytes!("../../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");
        let mut block = fabric_channel::block::decode_config_block(bytes).unwrap();
        let update = update();
        block.group = group();
        block.config.channel_group = Some(group());
        assert!(!is_applied(&block, &update));
        let seen = review_change(&channel(), &block, &update).unwrap();
        assert_eq!(seen.lines.len(), 1);
        assert_eq!(seen.guards, ["/Channel/Orderer/Admins"]);
        block.group = seen.result.clone();
        block.config.channel_group = Some(seen.result);
        assert!(is_applied(&block, &update));
        let fault = review_change(&channel(), &block, &update).err().unwrap();
        assert!(
            fault[0]
                .hint
                .as_deref()
                .unwrap()
                .contains("create the update again")
        );
    }
}
