//! Repairs an orderer.
//! Discards the orderer's data for the affected channels, and then joins the orderer to each channel
//! again, using the channel's newest config block.
//!
//! A Raft leader remembers how much of the log each member has, and a member that comes back with less crashes with
//! `tocommit is out of range`. So the orderer is first removed from the consenters and later added again, which gives it a new Raft id.
//! This step is not needed with BFT, or in a Raft channel without a leader.

use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::repair::Plan;
use chain_plugin_sdk::{Diagnostics, Report};
use fabric_proto::Message as _;
use fabric_service::fault::refuse_with;
use serde_json::json;

use super::node::{Paths, catch_up, restart_without};
use super::{LEDGER_VOLUME, Target};
use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::hint;
use crate::client::probe::Availability;
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::consenters::{RAFT, remove_consenter};
use crate::config::roster::Roster;
use crate::config::{parties, votes};
use crate::hooks::health::consensus::{Outage, active, is_quorum, needed};
use crate::hooks::health::survey::{ChannelState, Member, Problem, Survey, greatest_height};
use crate::operations::ordering::orderer_join::join_from;
use crate::operations::ordering::orderers::make_consenter;
use crate::report::report;

/// The method by which a repaired orderer rejoins a channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Method {
    /// The orderer leaves the consenters, joins as a follower, and becomes a consenter again.
    NewConsenter,
    /// The orderer joins with its existing consenter entry.
    SameConsenter,
    /// The orderer recreates the channel from the system channel and the Kafka topic.
    Kafka,
}

/// The repair of one channel.
#[derive(Debug)]
struct Rejoin {
    channel: String,
    method: Method,
    /// The orderer with the most blocks. None if only other parties have an intact orderer.
    source: Option<Node>,
    /// The block height that the orderer must reach. It is 0 if the channel will have no quorum even after the repair.
    target: u64,
}

/// The repair of an orderer.
#[derive(Debug)]
pub struct OrdererRepair {
    /// What the repair does, for the user.
    pub plan: Plan,
    channels: Vec<Rejoin>,
}

impl OrdererRepair {
    /// Decides what the orderer needs. The plan is empty if it is healthy. Fails if the other orderers cannot supply the blocks.
    pub(super) fn new(
        context: &OperationContext,
        survey: &Survey<'_>,
        target: &Target<'_>,
    ) -> Result<Self, Diagnostics> {
        let mut repair = Self {
            plan: Plan::default(),
            channels: Vec::new(),
        };
        let has_system_channel = context.network.release.system_channel();
        let mut unaffected = Vec::new();
        for state in &survey.channels {
            let mut orderers = state.orderers.iter();
            let Some(own) = orderers.find(|orderer| orderer.node.id == target.node.id) else {
                continue;
            };
            if state.foreign > 0
                && state
                    .config
                    .as_ref()
                    .is_some_and(|config| !parties::orders(config, own.org))
            {
                let message = format!(
                    "{} is not an ordering organization of channel {} yet",
                    own.org.name(),
                    state.channel.name
                );
                return Err(refuse_with(
                    "repair",
                    "",
                    message,
                    hint::add_orderer(&context.network, &own.node.name),
                ));
            }
            // Decide whether the orderer lost data.
            // In a network with a system channel, an orderer that lost a volume but serves again has recovered by itself.
            let has_lost_data = target.probe.availability == Availability::Crashing
                || !(target.lost_volumes.is_empty() || (has_system_channel && own.is_serving));
            let others = Others::of(context, survey, state, target);
            if has_lost_data || !is_intact(own) {
                repair.add(context, state, &others, target.node)?;
                if let Some(Problem::Forked(_, other)) = &own.problem {
                    let channel = &state.channel.name;
                    repair.plan.losses.push(format!("the orderer's blocks of channel {channel} that differ from the blocks of {other}"));
                }
            } else {
                unaffected.push((state, others));
            }
        }
        if !repair.channels.is_empty() {
            // Check the channels that need no repair. Restarting this orderer must not halt any of them.
            for (state, others) in unaffected {
                others.require_running(context, state)?;
            }
        }
        Ok(repair)
    }

    fn add(
        &mut self,
        context: &OperationContext,
        state: &ChannelState<'_>,
        others: &Others<'_>,
        orderer: &Node,
    ) -> Result<(), Diagnostics> {
        let (name, kind) = (&state.channel.name, context.ordering.kind.as_str());
        if state.outage == Some(Outage::NotCreated) {
            let message = format!("channel {name} was never created on any orderer");
            let hint = hint::command(&context.network, "run bring-up");
            return Err(refuse_with("repair", "", message, hint));
        }
        others.require_running(context, state)?;
        let has_quorum = is_quorum(context, state, others.available);
        let has_source = others.newest.is_some() || state.foreign > 0;
        let method = match kind {
            "kafka" => Method::Kafka,
            _ if !has_source => {
                let message = format!(
                    "cannot repair {}: no other orderer has the blocks of channel {name}, and an orderer cannot fetch blocks from peers",
                    orderer.name
                );
                return Err(refuse_with("repair", "", message, hint::RESTORE));
            }
            _ if context.network.release.system_channel() => {
                return Err(needs_election(context, name, orderer));
            }
            RAFT if has_quorum => Method::NewConsenter,
            _ => Method::SameConsenter,
        };
        let height = others
            .newest
            .map_or(greatest_height(&state.peers), Member::height);
        let actions = &mut self.plan.actions;
        if method == Method::NewConsenter {
            actions.push(format!(
                "remove the orderer from the consenters of channel {name}"
            ));
        }
        actions.push(format!("discard the orderer's data of channel {name}"));
        actions.push(if method == Method::Kafka {
            format!("replay channel {name} from Kafka")
        } else {
            format!("join channel {name} from its newest config block and fetch its blocks")
        });
        if method == Method::NewConsenter {
            actions.push(format!(
                "add the orderer to the consenters of channel {name} with a new Raft ID"
            ));
        }
        if method == Method::SameConsenter && !has_quorum {
            self.plan.losses.push(format!(
                "channel {name} has lost its quorum and continues from the {height} blocks that the remaining orderers have; later blocks are lost unless you restore a backup that has them (the peers have {})",
                greatest_height(&state.peers)
            ));
        }
        let can_order = is_quorum(context, state, others.available + 1);
        self.channels.push(Rejoin {
            channel: state.channel.id.clone(),
            method,
            source: others.newest.map(|orderer| orderer.node.clone()),
            target: if can_order { height } else { 0 },
        });
        Ok(())
    }

    /// Carries out the repair. If other parties must sign a change of the consenters, the report has that change as a file.
    pub async fn run(
        self,
        mut context: OperationContext,
        roster: &Roster,
        orderer: &Node,
    ) -> Result<Report, Diagnostics> {
        let done = format!("{} is in its channels", orderer.name);
        let done = report(done, &json!({"repaired": orderer.name}));
        if self.channels.is_empty() {
            return Ok(done);
        }
        // Exclude the repaired orderer as a source, because its copy of each channel is outdated.
        context.remove_orderer(&orderer.id);
        let context = &context;
        for rejoin in self.with_method(Method::NewConsenter) {
            let channel = context.channel(&rejoin.channel)?;
            let consenter = roster.consenter(&orderer.id)?;
            let removal = change::apply(context, channel, |group| {
                remove_consenter(RAFT, group, consenter)
            });
            if let pending @ ChangeOutcome::Pending(_) = removal.await? {
                let mut report = change_report(channel, pending);
                let repair = hint::repair(&context.network, &orderer.name);
                report.text = format!("{}\nthen continue the repair: {repair}", report.text);
                return Ok(report);
            }
            votes::record(context, channel, &orderer.id, false).await?;
        }
        restart_without(context, orderer, self.discarded_paths(context)?).await?;
        for rejoin in self
            .channels
            .iter()
            .filter(|own| own.method != Method::Kafka)
        {
            let channel = context.channel(&rejoin.channel)?;
            let block = rejoin.config_block(context, channel).await?;
            join_from(context, channel, orderer, &block).await?;
        }
        let mut result = done;
        for rejoin in &self.channels {
            let channel = context.channel(&rejoin.channel)?;
            catch_up(context, orderer, &channel.name, rejoin.target).await?;
            // A BFT orderer may be missing from the consenters after an interrupted `orderer-remove`.
            let is_listed = rejoin.method == Method::SameConsenter && context.ordering.kind == RAFT;
            if is_listed || rejoin.method == Method::Kafka || rejoin.target == 0 {
                continue;
            }
            if let pending @ ChangeOutcome::Pending(_) =
                make_consenter(context, roster, channel, orderer).await?
            {
                let pending = change_report(channel, pending);
                result.text = format!("{}\n{}", result.text, pending.text);
                result.notes.extend(pending.notes);
                result.files.extend(pending.files);
            }
        }
        Ok(result)
    }

    fn with_method(&self, method: Method) -> impl Iterator<Item = &Rejoin> {
        self.channels
            .iter()
            .filter(move |rejoin| rejoin.method == method)
    }

    /// Returns the paths to discard: the blocks and the consensus log of the affected channels, and the block index.
    /// The index is shared by all channels, and the orderer rebuilds it.
    fn discarded_paths(&self, context: &OperationContext) -> Result<Paths, Diagnostics> {
        if self.with_method(Method::Kafka).next().is_some() {
            // With Kafka, discard all ledgers, including the system channel.
            // The orderer recreates the other channels only when it replays the system channel.
            return Ok([(LEDGER_VOLUME.to_owned(), vec!["orderer".to_owned()])].into());
        }
        let mut on_ledger = vec!["orderer/index".to_owned()];
        let mut on_log = Vec::new();
        for rejoin in &self.channels {
            let name = &context.channel(&rejoin.channel)?.name;
            on_ledger.push(format!("orderer/chains/{name}"));
            on_ledger.push(format!("orderer/pendingops/join/{name}.join"));
            on_log.extend([format!("wal/{name}"), format!("snapshot/{name}")]);
        }
        let log_volume = if context.ordering.kind == RAFT {
            "raft"
        } else {
            "bft"
        };
        Ok([
            (LEDGER_VOLUME.to_owned(), on_ledger),
            (log_volume.to_owned(), on_log),
        ]
        .into())
    }
}

impl Rejoin {
    /// The newest config block of the channel.
    async fn config_block(
        &self,
        context: &OperationContext,
        channel: &Channel,
    ) -> Result<Vec<u8>, Diagnostics> {
        // If the repair removed the consenter entry, do not read from the source orderer that was chosen earlier.
        // The block must come from the orderer that confirmed the removal.
        let source = self.source.as_ref();
        let Some(source) = source.filter(|_| self.method == Method::SameConsenter) else {
            let block = blocks::fetch(context, channel, BlockSelector::Config).await?;
            return Ok(block.encode_to_vec());
        };
        let block = context
            .retry(&channel.id, || {
                blocks::stored_configuration(context, channel, source)
            })
            .await?;
        Ok(block.encode_to_vec())
    }
}

/// Returns whether an orderer's ledger of a channel is usable, according to the state that was collected from the nodes.
fn is_intact(orderer: &Member<'_>) -> bool {
    matches!(
        orderer.problem,
        None | Some(Problem::CatchingUp(_) | Problem::Unavailable(_))
    )
}

/// The other orderers of a channel.
struct Others<'a> {
    /// The intact orderer of this party that has the most blocks.
    newest: Option<&'a Member<'a>>,
    /// The number of orderers that take part in the consensus.
    /// Orderers whose state is unknown are included, because one of them may be a leader that still
    /// expects the repaired orderer to have its old Raft log.
    available: usize,
    /// An orderer of this party that may have its data, but does not run.
    down: Option<&'a Node>,
}

impl<'a> Others<'a> {
    fn of(
        context: &OperationContext,
        survey: &Survey<'_>,
        state: &'a ChannelState<'a>,
        target: &Target<'_>,
    ) -> Self {
        let orderer = target.node;
        let mut intact = active(context, state);
        intact.retain(|other| other.node.id != orderer.id && is_intact(other));
        let is_crashing = |node: &Node| {
            let probe = survey.nodes.get(node.id.as_str());
            probe.is_some_and(|(_, probe)| probe.availability == Availability::Crashing)
        };
        let down = state.orderers.iter().find(|other| {
            let has_lost_data =
                is_crashing(other.node) || target.lost_nodes.contains(&other.node.id);
            other.node.id != orderer.id && !other.is_serving && !has_lost_data
        });
        Self {
            available: intact.len() + state.others.possible_voters(),
            newest: intact.into_iter().max_by_key(|other| other.height()),
            down: down.map(|other| other.node),
        }
    }

    /// Fails if a stopped orderer must be started before the repair.
    /// This is the case when the other running orderers are too few for a quorum.
    fn require_running(
        &self,
        context: &OperationContext,
        state: &ChannelState<'_>,
    ) -> Result<(), Diagnostics> {
        if is_quorum(context, state, self.available) {
            return Ok(());
        }
        if let Some(other) = state.others.orderers_in(Liveness::Down).next() {
            let message = format!(
                "channel {} has no quorum during the repair, because {} of another party is down",
                state.channel.name, other.name
            );
            return Err(refuse_with(
                "repair",
                "",
                message,
                "ask that party to start its orderer, then repeat the repair",
            ));
        }
        let Some(down) = self.down else {
            return Ok(());
        };
        let message = format!(
            "channel {} needs {} other orderers during the repair, but has {} (not running: {})",
            state.channel.name,
            needed(context, state),
            self.available,
            down.name
        );
        let hint = hint::command(&context.network, &format!("start {}", down.name));
        Err(refuse_with("repair", "", message, hint))
    }
}

/// Returns the error for a Fabric 1.4 Raft orderer. No operation can change the consenters in that release.
fn needs_election(context: &OperationContext, channel: &str, orderer: &Node) -> Diagnostics {
    let message = format!(
        "cannot repair {} in Fabric 1.4: it can catch up only after channel {channel} and the system channel have elected new leaders",
        orderer.name
    );
    let restart = hint::command(&context.network, "restart ORDERER --allow-quorum-loss");
    let hint =
        format!("restart the other orderers one at a time, then repeat the repair: {restart}");
    refuse_with("repair", "", message, hint)
}
