//! The operation `address-update`: the channels of a living network learn the addresses that its nodes have in the spec.
//!
//! A node's `host` may come or change at any time. Its certificate gets the name first, by `cert-renew`. Then each channel lists
//! the orderers at their new addresses, one at a time: other consenters dial one at once that has moved and has a new certificate,
//! so whether the address works shows before the next one moves. If it does not, that one is put back, and all others are where
//! they were. Where they dial it only when they start again, and the address could not be tried before, that is said.

pub mod preflight;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{Retry, join_all};
use chain_plugin_sdk::{Blob, Diagnostic, Diagnostics, Host, Report, warning};
use fabric_channel::edit;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{Network, kind, port};
use serde_json::json;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::metrics::{fetch_metrics, height};
use crate::config::addresses::{is_dialled_at_once, move_back, move_consenter};
use crate::config::change::{self, ChangeOutcome, change_report, indented};
use crate::config::consenters::{BFT, Listed, RAFT};
use crate::config::revoked::{IdentityState, remember, remembered};
use crate::config::roster::{Consenter, Roster};
use crate::operations::channel::anchors;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "address-update";
/// How long consenters of Raft need to count one as gone, in milliseconds: two elections.
const SETTLE_MS: u32 = 12_000;
/// How long one that has moved may take to be back, in milliseconds.
const PATIENCE_MS: u64 = 60_000;
/// Pause between two looks, in milliseconds.
const PAUSE_MS: u32 = 1_000;

/// What orderers of this party say of a channel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Health {
    /// How many consenters the leader hears; none where the consensus does not tell.
    active: Option<u64>,
    /// The lowest and the highest number of blocks.
    heights: Option<(u64, u64)>,
}

impl Health {
    /// Why a channel is worse off than before. None if it is not, and each orderer has `blocks`: in a busy channel they are
    /// seldom seen with the same number.
    fn fault(&self, before: &Self, blocks: u64) -> Option<String> {
        if self.active < before.active {
            let (now, then) = (self.active.unwrap_or(0), before.active.unwrap_or(0));
            return Some(format!(
                "{now} of the channel's consenters are active, down from {then}"
            ));
        }
        match self.heights {
            Some((low, _)) if low < blocks => Some(format!(
                "one of the channel's orderers has {low} of {blocks} blocks"
            )),
            Some(_) => None,
            None => Some("no orderer reports the channel's status".to_owned()),
        }
    }
}

async fn health(context: &OperationContext, channel: &Channel) -> Result<Health, Diagnostics> {
    let runner = context.runner()?;
    let looks = context.orderers(channel).map(|(_, orderer)| async move {
        let metrics = fetch_metrics(runner, &orderer.id, port::ORDERER_OPS)
            .await
            .ok()?;
        metrics.channels.get(&channel.name).cloned()
    });
    let found = join_all(looks.collect::<Vec<_>>()).await;
    let all: Vec<_> = found.into_iter().flatten().collect();
    let heights = || all.iter().filter_map(height);
    Ok(Health {
        active: all.iter().filter_map(|it| it.raft_active_nodes).max(),
        heights: heights().min().zip(heights().max()),
    })
}

/// What became of a channel.
#[derive(Debug, Default)]
struct Moved {
    lines: Vec<String>,
    notes: Vec<Diagnostic>,
    files: Vec<Blob>,
    /// Whether others must sign before it goes on.
    pending: bool,
}

impl Moved {
    /// Takes the outcome of a change. Whether the channel has it.
    fn add(&mut self, channel: &Channel, outcome: ChangeOutcome) -> bool {
        match outcome {
            ChangeOutcome::Unchanged => false,
            ChangeOutcome::Applied(summary) => {
                let lines = indented(&summary.lines);
                self.lines.push(format!("channel {}:{lines}", channel.name));
                self.notes.extend(summary.notes);
                true
            }
            open @ ChangeOutcome::Pending(_) => {
                let open = change_report(channel, open);
                self.lines.push(open.text);
                self.notes.extend(open.notes);
                self.files.extend(open.files);
                self.pending = true;
                false
            }
        }
    }
}

/// Reads the stored state of this party's orderers, by ID.
pub fn orderer_states(network: &Network, host: &dyn Host) -> BTreeMap<String, IdentityState> {
    let own = network.of_kind(kind::ORDERER).filter(|node| !node.foreign);
    own.map(|node| (node.id.clone(), remembered(host, &node.id)))
        .collect()
}

/// Writes the addresses of this party's nodes into all channels.
pub async fn update(
    context: &OperationContext,
    roster: &Roster,
    states: BTreeMap<String, IdentityState>,
) -> Result<Report, Diagnostics> {
    if context.network.release.system_channel() {
        let message = "cannot update orderer addresses in Fabric 1.4, which lists them in the system channel as well as in every application channel";
        let hint = "`host` still applies to new channels; to move anchor peers, use the `anchor-set` operation";
        return Err(refuse_with("release", "", message, hint));
    }
    let reached = preflight::check(context).await?;
    let mut all = Moved::default();
    for channel in &context.channels {
        let mut moved = Moved::default();
        move_orderers(context, roster, channel, &reached, &mut moved).await?;
        if !moved.pending {
            move_anchors(context, channel, &mut moved).await?;
        }
        all.lines.extend(moved.lines);
        all.notes.extend(moved.notes);
        all.files.extend(moved.files);
        all.pending |= moved.pending;
    }
    if !all.pending {
        record_addresses(context, roster, states).await;
    }
    if all.lines.is_empty() {
        all.lines
            .push("the node addresses in all channels are up to date".to_owned());
    }
    let table = json!({"done": !all.pending, "changes": all.lines});
    Ok(Report {
        files: all.files,
        notes: all.notes,
        ..report(all.lines.join("\n"), &table)
    })
}

/// Moves the orderers of a channel, until others must sign. `reached` names those whose address was tried.
async fn move_orderers(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    reached: &BTreeSet<String>,
    moved: &mut Moved,
) -> Result<(), Diagnostics> {
    let kind = context.ordering.kind.as_str();
    if ![RAFT, BFT].contains(&kind) {
        return Ok(());
    }
    let before = health(context, channel).await?;
    for (_, orderer) in context.orderers(channel) {
        let consenter = roster.consenter(&orderer.id)?;
        let was = RefCell::new(None);
        let edit = |group: &mut ConfigGroup| {
            // The last draft that changes something is the one that is submitted.
            if let Some(there) = move_consenter(kind, group, consenter)? {
                was.replace(Some(there));
            }
            Ok(())
        };
        let outcome = change::apply(context, channel, edit).await?;
        if moved.add(channel, outcome) {
            let was = was.into_inner();
            if let Some(was) = &was
                && before.active != Some(1)
                && !reached.contains(&orderer.name)
                && !is_dialled_at_once(kind, was, consenter)
            {
                moved
                    .notes
                    .push(not_tried(channel, &orderer.name, consenter));
            }
            settle(
                context,
                channel,
                (orderer, consenter),
                &before,
                was.as_ref(),
            )
            .await?;
        }
        if moved.pending {
            return Ok(());
        }
    }
    Ok(())
}

/// Tells that nobody has dialled an orderer at its new address yet.
fn not_tried(channel: &Channel, orderer: &str, consenter: &Consenter) -> Diagnostic {
    let message = format!(
        "channel {}: cannot verify that {orderer} is reachable at {}, because the other orderers use the new address only after a restart",
        channel.name, consenter.address
    );
    let hint = "check from a pod in the cluster that the address reaches the orderer; then restart the orderers one at a \
     time, and check each log for failed connections before you continue";
    warning("address", "", message).hint(hint)
}

/// Waits until a channel is as well off as before one of its consenters moved; puts that one back if it is not.
async fn settle(
    context: &OperationContext,
    channel: &Channel,
    (orderer, consenter): (&Node, &Consenter),
    before: &Health,
    was: Option<&Listed>,
) -> Result<(), Diagnostics> {
    let runner = context.runner()?;
    let says = format!(
        "channel {} now has the address {}; waiting for the other orderers to connect",
        channel.name, consenter.address
    );
    // One that is alone is dialled by no other consenter.
    let alone = before.active == Some(1);
    let pause = if alone { PAUSE_MS } else { SETTLE_MS };
    runner.sleep(&orderer.id, &says, pause).await;
    let mut retry = Retry::new(runner, PAUSE_MS, PATIENCE_MS);
    // Those that were there at the first look.
    let mut blocks = 0;
    let why = loop {
        let now = health(context, channel).await?;
        if blocks == 0 {
            blocks = now.heights.map_or(0, |(_, high)| high);
        }
        let Some(fault) = now.fault(before, blocks) else {
            return Ok(());
        };
        if !retry.wait(&orderer.id, "").await {
            break fault;
        }
    };
    let mut message = format!(
        "{} is not active in channel {} at {}: {why}",
        orderer.name, channel.name, consenter.address
    );
    if let Some(was) = was {
        let kind = context.ordering.kind.as_str();
        let back = |group: &mut ConfigGroup| move_back(kind, group, consenter, was);
        change::apply(context, channel, back).await?;
        message = format!("{message}; the address was reverted to {}", was.address());
    }
    let hint = "all orderers of the channel, including those in this cluster, must resolve the name and reach port 7050 of \
     the pod with TLS passthrough";
    Err(refuse_with("host", "/orgs", message, hint))
}

/// Sets the anchor peers of this party's organisations as the spec has them.
async fn move_anchors(
    context: &OperationContext,
    channel: &Channel,
    moved: &mut Moved,
) -> Result<(), Diagnostics> {
    for (org, _) in context.members(channel) {
        let wanted = anchors(context, org)?;
        if wanted.is_empty() {
            continue;
        }
        let edit = |group: &mut ConfigGroup| {
            edit::set_anchor_peers(group, &org.msp_id, &wanted).map_err(fault_at("org", ""))
        };
        let outcome = change::apply(context, channel, edit).await?;
        moved.add(channel, outcome);
        if moved.pending {
            break;
        }
    }
    Ok(())
}

/// Remembers by which address the channels know each orderer, so that `status` can tell when the spec has another. A failure
/// only means that it tells so too early.
async fn record_addresses(
    context: &OperationContext,
    roster: &Roster,
    states: BTreeMap<String, IdentityState>,
) {
    let Ok(runner) = context.runner() else {
        return;
    };
    for (id, mut state) in states {
        if let Ok(consenter) = roster.consenter(&id) {
            state.known_as.clone_from(&consenter.address);
            let _ = remember(runner, &id, &state).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_must_be_as_well_off_as_before() {
        let of = |active: u64, low: u64, high: u64| Health {
            active: Some(active),
            heights: Some((low, high)),
        };
        let before = of(3, 7, 7);
        assert_eq!(of(3, 8, 8).fault(&before, 8), None);
        assert_eq!(of(3, 8, 9).fault(&before, 8), None, "the next one came");
        let lost = of(2, 8, 8).fault(&before, 8).unwrap();
        assert!(
            lost.contains("2 of the channel's consenters are active"),
            "{lost}"
        );
        let behind = of(3, 7, 8).fault(&before, 8).unwrap();
        assert!(behind.contains("7 of 8 blocks"), "{behind}");
        assert!(Health::default().fault(&Health::default(), 0).is_some());
    }
}
