//! The `address-update` operation, which writes the node addresses in the spec to the channels of a running network.
//!
//! A node's `host` can be set or changed at any time. First, `cert-renew` adds the name to the node's certificate. Then this operation
//! moves the orderers in each channel, one at a time. Consenters reconnect immediately to an orderer that has a new address and a new
//! certificate, so a bad address is detected before the next orderer moves. In that case the move is reverted, and the remaining
//! orderers stay where they are.
//!
//! The user gets a warning if consenters use the new address only after a restart, and the address could not be tested in advance.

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
use crate::config::addresses::{is_dialed_at_once, move_back, move_consenter};
use crate::config::change::{self, ChangeOutcome, change_report, indented};
use crate::config::consenters::{BFT, Listed, RAFT};
use crate::config::revoked::{IdentityState, remember, remembered};
use crate::config::roster::{Consenter, Roster};
use crate::operations::channels::channel::anchors;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "address-update";
/// How long Raft consenters take to notice that a consenter is unreachable, in milliseconds. This is two election timeouts.
const SETTLE_MS: u32 = 12_000;
/// How long a moved consenter may take to reconnect, in milliseconds.
const PATIENCE_MS: u64 = 60_000;
/// The polling interval, in milliseconds.
const PAUSE_MS: u32 = 1_000;

/// The health of a channel, as this party's orderers report it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Health {
    /// The number of consenters that the leader sees, or `None` if the consensus type does not report it.
    active: Option<u64>,
    /// The lowest and the highest height among the orderers.
    heights: Option<(u64, u64)>,
}

impl Health {
    /// Compares the channel's health with an earlier reading (`before`).
    /// Returns the reason why it is worse, or `None` if the channel has recovered.
    /// The argument `blocks` is the minimum block height of each orderer.
    /// The heights need not be equal, because they rarely are in a busy channel.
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
        active: all
            .iter()
            .filter_map(|metrics| metrics.raft_active_nodes)
            .max(),
        heights: heights().min().zip(heights().max()),
    })
}

/// The accumulated results of the channel updates.
#[derive(Debug, Default)]
struct Moved {
    lines: Vec<String>,
    notes: Vec<Diagnostic>,
    files: Vec<Blob>,
    /// Whether other parties must sign before the operation can continue.
    pending: bool,
}

impl Moved {
    /// Records the outcome of a change, and returns whether the change was applied.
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

/// Updates the addresses of a channel's orderers. Stops at the first change that other parties must sign.
/// The argument `reached` lists the orderers whose new address passed the connection test.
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
            // Record the consenter's previous entry. This closure may run several times, and the last run that changes the configuration
            // produces the submitted update.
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
                && !is_dialed_at_once(kind, was, consenter)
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

/// Returns the warning that an orderer's new address has not been tested.
fn not_tried(channel: &Channel, orderer: &str, consenter: &Consenter) -> Diagnostic {
    let message = format!(
        "channel {}: cannot verify that {orderer} is reachable at {}, because the other orderers use the new address only after a restart",
        channel.name, consenter.address
    );
    let hint = "check from a pod in the cluster that the address reaches the orderer; then restart the orderers one at a \
     time, and check each log for failed connections before you continue";
    warning("address", "", message).hint(hint)
}

/// Waits until a channel is as healthy as before a consenter moved. Reverts the move if the channel does not recover.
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
    // Check whether this orderer is the only consenter. In that case, no other consenter has to reconnect to it.
    let alone = before.active == Some(1);
    let pause = if alone { PAUSE_MS } else { SETTLE_MS };
    runner.sleep(&orderer.id, &says, pause).await;
    let mut retry = Retry::new(runner, PAUSE_MS, PATIENCE_MS);
    // The block height that all orderers must reach. It is set to the greatest height that the first poll finds.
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

/// Sets the anchor peers of this party's organizations to those in the spec.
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

/// Stores the address that the channels list for each orderer, so that `status` can detect when the spec differs. Errors are ignored:
/// at worst, `status` warns about a difference that no longer exists.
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
