//! The `upgrade` operation, which moves a network to the next release.
//!
//! Nodes are upgraded first, one orderer and one peer at a time, because each release can serve the previous release's channels. After
//! an upgrade from 1.4, the orderers then leave the system channel. Capabilities are raised last, once all nodes support them: a node
//! halts at a block that requires a capability it lacks.
//!
//! Progress is determined by querying the nodes, so the same command resumes after an interruption.

mod from_legacy;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::edit::{self, Level};
use fabric_channel::policy;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{Release, port};
use serde_json::{Value, json};

use crate::client::blocks;
use crate::client::context::{Channel, OperationContext};
use crate::client::version::{fetch_version, has_release};
use crate::config::change::{self, ChangeOutcome, change_report, indented};
use crate::config::from_legacy::{adapt, has_old_lifecycle};
use crate::config::roster::Roster;
use crate::first_block::channel_release;
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::ordering::system_channel;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "upgrade";
/// The argument that confirms that the other parties have upgraded too.
const OTHERS_READY: &str = "othersReady";
/// The maximum number of version requests per node. A lost connection does not mean that the node runs an old version.
const VERSION_ATTEMPTS: u32 = 4;
/// The pause between two version requests, in milliseconds.
const VERSION_PAUSE_MS: u32 = 1_000;

/// The supported upgrades, as pairs of old and new release. The host enforces them.
pub const STEPS: [(Release, Release); 2] = [
    (Release::V1_4, Release::V2_5),
    (Release::V2_5, Release::V3_1),
];

/// Returns the argument schema of `upgrade`.
pub fn args() -> Value {
    json!({
        "x-chain-irreversible": "moves the nodes to a release from which no command returns",
        "type": "object",
        "additionalProperties": false,
        "required": ["release"],
        "properties": {
            "release": {
                "type": "string", "enum": Release::ALL.map(Release::name),
                "description": "release to upgrade to",
            },
            OTHERS_READY: {
                "type": "boolean", "default": false,
                "description": "confirm that the nodes of all other parties run this release",
            },
        },
    })
}

/// Upgrades the nodes, then the channels.
pub async fn upgrade(
    mut context: OperationContext,
    roster: &Roster,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let said = args.get("release").and_then(Value::as_str);
    let target = said
        .and_then(Release::of)
        .ok_or_else(|| refuse("release", "/release", "a release is required"))?;
    check_step(context.network.release, target)?;
    let patch = json!({"release": target.name()});
    if context.network.release != target {
        if context.network.release.system_channel() {
            from_legacy::check_ordering(&context)?;
        } else {
            for channel in &context.channels {
                let block = blocks::configuration(&context, channel).await?;
                check_lifecycle(channel, &block.group)?;
            }
            from_legacy::check_remains(&context).await?;
        }
        let says = format!("upgrading nodes to {}", target.name());
        amend(&context, &says, &patch).await?;
    } else if check_programs(&context, target).await.is_err() {
        // A node does not respond. An interrupted upgrade may have left it stopped, so resume the node upgrade.
        amend(&context, "resuming the node upgrade", &patch).await?;
    }
    context.network.release = target;
    check_programs(&context, target).await?;
    let others_ready = args.get(OTHERS_READY) == Some(&Value::Bool(true));
    if target != Release::V2_5 {
        return raise_channels(&context, target, others_ready).await;
    }
    let left = system_channel::leave(&context).await?;
    let mut done = raise_channels(&context, target, others_ready).await?;
    from_legacy::complete(&context, roster, &left, &mut done).await?;
    Ok(done)
}

/// Fails if Fabric or this stack does not support the upgrade.
fn check_step(from: Release, to: Release) -> Result<(), Diagnostics> {
    if from == to || STEPS.contains(&(from, to)) {
        return Ok(());
    }
    let (old, new) = (from.name(), to.name());
    let (message, hint) = if to < from {
        (
            format!(
                "cannot downgrade from release {old} to {new}: ledgers cannot be converted back"
            ),
            "restore the volumes and key Secrets from a backup",
        )
    } else {
        (
            format!(
                "cannot upgrade directly from {old} to {new}: Fabric 3.1 supports neither the system channel nor the chaincode of {old}"
            ),
            "upgrade to 2.5 first: kubectl chain run upgrade 2.5",
        )
    };
    Err(refuse_with("release", "/release", message, hint))
}

/// Fails if a channel uses the 1.4 chaincode lifecycle, which Fabric 3.x peers do not support.
fn check_lifecycle(channel: &Channel, group: &ConfigGroup) -> Result<(), Diagnostics> {
    if !has_old_lifecycle(group) {
        return Ok(());
    }
    let message = format!(
        "channel {} uses the 1.4 chaincode lifecycle, which Fabric 3.x peers do not support",
        channel.name
    );
    let hint = format!(
        "run `kubectl chain run {NAME} 2.5`, then run `kubectl chain run chaincode-deploy NAME` for each chaincode"
    );
    Err(refuse_with("lifecycle", "", message, hint))
}

/// Fails if any of this party's nodes runs an older release or does not report its version.
async fn check_programs(context: &OperationContext, release: Release) -> Result<(), Diagnostics> {
    let runner = context.runner()?;
    let nodes = context.orgs.iter().flat_map(|org| {
        let orderers = org.orderers.iter().map(|node| (node, port::ORDERER_OPS));
        orderers.chain(org.peers.iter().map(|node| (node, port::PEER_OPS)))
    });
    let asked = nodes.map(|(node, ops)| async move {
        let version = ask_version(runner, &node.id, ops).await;
        (node.name.as_str(), version)
    });
    let (mut old, mut silent) = (Vec::new(), Vec::new());
    for (node, version) in join_all(asked.collect::<Vec<_>>()).await {
        match version {
            Ok(version) if has_release(&version, release) => {}
            Ok(version) => old.push(format!("{node} runs {version}")),
            Err(why) => silent.push(format!("{node}: {why}")),
        }
    }
    let name = release.name();
    let mut faults = Diagnostics::new();
    if !old.is_empty() {
        let message = format!("not all nodes run {name}: {}", old.join(", "));
        let hint = "an `image` in chain.yaml overrides the release; remove it or set it to an image of the new release, then run \
         the same command again";
        faults.extend(refuse_with("release", "/release", message, hint));
    }
    if !silent.is_empty() {
        let message = format!(
            "cannot verify that these nodes run {name}: {}",
            silent.join(", ")
        );
        let hint = "check the nodes with `kubectl chain status`; when they respond, run the same command again";
        faults.extend(refuse_with("version", "", message, hint));
    }
    if faults.is_empty() {
        Ok(())
    } else {
        Err(faults)
    }
}

/// Fetches a node's version, with retries.
async fn ask_version(runner: &StepRunner, node: &str, ops: &str) -> Result<String, String> {
    for _ in 1..VERSION_ATTEMPTS {
        if let Ok(version) = fetch_version(runner, node, ops).await {
            return Ok(version);
        }
        runner.sleep(node, "", VERSION_PAUSE_MS).await;
    }
    fetch_version(runner, node, ops).await
}

/// Enables the capabilities of `release` on all channels.
async fn raise_channels(
    context: &OperationContext,
    release: Release,
    others_ready: bool,
) -> Result<Report, Diagnostics> {
    let name = release.name();
    let mut lines = vec![format!("all nodes of this party run {name}")];
    let (mut notes, mut files) = (Vec::new(), Vec::new());
    let own: BTreeSet<&str> = context
        .orgs
        .iter()
        .filter(|org| org.admin.is_some())
        .map(|org| org.msp_id.as_str())
        .collect();
    let mut done = true;
    for channel in &context.channels {
        let block = blocks::configuration(context, channel).await?;
        let members = policy::members(&block.group);
        let others: Vec<&str> = members
            .iter()
            .map(String::as_str)
            .filter(|msp_id| !own.contains(msp_id))
            .collect();
        let said = &channel.about.policies;
        if !others.is_empty() && !others_ready && is_below(&block.group, release, said) {
            let message = format!(
                "channel {} keeps its capabilities until the nodes of {} also run {name}, because older nodes would halt at the update",
                channel.name,
                others.join(", ")
            );
            let hint = format!(
                "after they have upgraded, run: kubectl chain run {NAME} {name} {OTHERS_READY}=true"
            );
            notes.push(warning("capabilities", "", message).hint(hint));
            done = false;
            continue;
        }
        match change::apply(context, channel, |group| raise(group, release, said)).await? {
            ChangeOutcome::Unchanged => {}
            ChangeOutcome::Applied(summary) => {
                notes.extend(summary.notes);
                let changes = indented(&summary.lines);
                lines.push(format!("channel {}:{changes}", channel.name));
            }
            open @ ChangeOutcome::Pending(_) => {
                let open = change_report(channel, open);
                lines.push(open.text);
                notes.extend(open.notes);
                files.extend(open.files);
                done = false;
            }
        }
    }
    let text = format!("{}{IN_FILE}", lines.join("\n"));
    Ok(Report {
        files,
        notes,
        ..report(text, &json!({"release": name, "done": done}))
    })
}

/// Returns the capability of each config level for a release.
fn capabilities(release: Release) -> [(Level, &'static str); 3] {
    let line = channel_release(release);
    [
        (Level::Channel, line.channel_capability()),
        (Level::Orderer, line.orderer_capability()),
        (Level::Application, line.application_capability()),
    ]
}

/// Enables the capabilities of a newer release on a channel. A Fabric 1.4 channel also gets the policies that the 2.0 lifecycle needs.
/// The argument `said` holds the policies that the user's file defines.
fn raise(
    group: &mut ConfigGroup,
    release: Release,
    said: &BTreeMap<String, String>,
) -> Result<(), Diagnostics> {
    if release > Release::V1_4 && has_old_lifecycle(group) {
        adapt(group, said)?;
    }
    for (level, name) in capabilities(release) {
        edit::set_capabilities(group, level, &[name]).map_err(fault_at("capabilities", ""))?;
    }
    Ok(())
}

/// Returns whether a channel lacks any capability of `release`.
fn is_below(group: &ConfigGroup, release: Release, said: &BTreeMap<String, String>) -> bool {
    let mut raised = group.clone();
    raise(&mut raised, release, said).is_ok() && raised != *group
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::describe::differences;
    use crate::config::fixture::channel;

    #[test]
    fn steps_are_taken_one_by_one_and_never_back() {
        assert!(check_step(Release::V1_4, Release::V2_5).is_ok());
        assert!(check_step(Release::V2_5, Release::V3_1).is_ok());
        assert!(check_step(Release::V3_1, Release::V3_1).is_ok());
        for (from, to, word) in [
            (Release::V3_1, Release::V2_5, "cannot downgrade"),
            (Release::V1_4, Release::V3_1, "cannot upgrade directly"),
        ] {
            let fault = check_step(from, to).unwrap_err();
            assert!(fault[0].message.contains(word), "{fault:?}");
        }
    }

    #[test]
    fn a_channel_is_raised_once() {
        let (before, said) = (channel(), BTreeMap::new());
        assert!(is_below(&before, Release::V3_1, &said));
        let mut after = before.clone();
        raise(&mut after, Release::V3_1, &said).unwrap();
        let lines = differences(&before, &after);
        assert!(lines.iter().any(|line| line.contains("V3_0")), "{lines:?}");
        assert!(!is_below(&after, Release::V3_1, &said));
    }
}
