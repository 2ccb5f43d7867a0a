//! Moves a running chain to a later fork.
//!
//! The hook `choose-options` picks the activation time, which the host stores in the spec. It also picks a new time if an interrupted
//! `apply` has missed the first one. The hook `before-restart` aborts a rollout that is too slow to finish before that time.

mod survey;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::change::{ChooseArguments, Chosen};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Ref, Report, Request, Topology, warning};
use quorum_service::CHAIN;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::operation::report;
use quorum_service::probe::ChainProbe;
use quorum_service::transition_check::duration;
use quorum_service::transitions::{self, block_of};
use serde::Deserialize as _;
use serde_json::{Value, json};

use self::survey::{Survey, loaded_times};
use crate::existing_genesis::setting;
use crate::fork::{Fork, PATH};
use crate::genesis;
use crate::schedule::{Schedule, Times, config_of, flag};

/// The name of the hook that chooses times.
pub const SCHEDULE: &str = "schedule-fork";

/// The name of the hook that checks the fork times between restarts.
pub const CHECK: &str = "check-fork";

/// Seconds for the steps of `apply` that precede the restarts.
const PREPARE_SECONDS: u64 = 60;

/// Seconds that a node may take to stop, start and reconnect.
const RESTART_SECONDS: u64 = 90;

/// The longest time for which the health check waits until a restarted validator proposes a block.
const MAX_ROTATION_SECONDS: u64 = 120;

/// Returns the descriptor entries of the two hooks.
pub fn operations() -> [Operation; 2] {
    [
        Operation {
            name: SCHEDULE.to_owned(),
            summary: "choose and check the time at which a later fork activates".to_owned(),
            hook: "choose-options".to_owned(),
            offline: true,
            ..Operation::default()
        },
        Operation {
            name: CHECK.to_owned(),
            summary: "check that a node restarts in time for a scheduled fork".to_owned(),
            kind: "node".to_owned(),
            hook: "before-restart".to_owned(),
            ..Operation::default()
        },
    ]
}

/// Starts the hook [`CHECK`].
pub fn check(
    topology: Topology,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let schedule: Schedule =
        serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let times = schedule.times();
    if times.is_empty() {
        return Ok(AsyncOperation::ready(report("", &json!({}), Vec::new())));
    }
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        // The host calls this hook before each restart, so only the next restart must finish before the fork.
        let deadline = runner.now_ms() / MILLIS_PER_SECOND + RESTART_SECONDS;
        let loaded = loaded_times(&runner, &probe, &request.subject).await;
        let is_new = |fork: &Fork, time: &u64| {
            loaded
                .as_ref()
                .is_some_and(|loaded| loaded.get(fork) != Some(time))
        };
        for (fork, time) in times
            .into_iter()
            .filter(|(fork, time)| *time < deadline && is_new(fork, time))
        {
            if !Survey::take(&runner, &probe, false)
                .await
                .can_finish(fork, time)
            {
                let message =
                    format!("too few nodes have restarted in time for {fork} at time {time}");
                let hint = format!(
                    "run `{}` to choose a new time; if restarts are slow, add a later `--client-{fork}-time`",
                    probe.nodes.chain_command("apply")
                );
                return Err(refuse_with("fork", "", message, hint));
            }
        }
        Ok(report("", &json!({}), Vec::new()))
    }))
}

/// Starts the hook [`SCHEDULE`].
pub fn schedule(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: ChooseArguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let options: Value = serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let genesis = host.kept(&Ref {
        role: request.role.clone(),
        instance: request.instance.clone(),
        subject: CHAIN.to_owned(),
        name: genesis::FILE.to_owned(),
    });
    let config = config_of(&String::from_utf8_lossy(&genesis.unwrap_or_default()));
    let upgrade = Upgrade::new(&arguments, &options, &config)?;
    if !upgrade.needs_survey() {
        return Ok(AsyncOperation::ready(upgrade.report(&[], Vec::new())));
    }
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let survey = Survey::take(&runner, &probe, arguments.offline).await;
        upgrade.decide(&survey, probe.timing.period_ms / MILLIS_PER_SECOND)
    }))
}

/// The parts of a change to the options that affect forks.
#[derive(Debug)]
struct Upgrade {
    /// The fork times of the last revision whose rollout finished.
    applied: Times,
    /// The fork activation times in the most recently stored spec, even if its rollout did not finish.
    stored: Times,
    /// The fork times that the nodes will get.
    times: Times,
    /// The fork that the user has requested, if it does not have an activation time yet.
    unscheduled: Option<Fork>,
    /// The highest block number at which a fork or a transition activates. It matters only if a time-based fork is to be scheduled.
    last_block_rule: u64,
    has_new_block_rule: bool,
    allow_quorum_loss: bool,
}

impl Upgrade {
    /// Compares the options. `config` comes from the chain's genesis file.
    fn new(
        arguments: &ChooseArguments,
        options: &Value,
        config: &Value,
    ) -> Result<Self, Diagnostics> {
        let read = |options: &Value| match options {
            Value::Null => Ok(Schedule::default()),
            options => Schedule::deserialize(options).map_err(fault_at("options", "")),
        };
        // When a user runs the operation directly, the earlier options are null. Treat them as unchanged.
        let or_current = |value: &'_ Value| {
            if value.is_null() {
                options.clone()
            } else {
                value.clone()
            }
        };
        let (before, applied) = (
            or_current(&arguments.before),
            or_current(&arguments.applied),
        );
        let (last, wanted) = (read(&before)?, read(options)?);
        let (stored, first) = (last.times(), Fork::of_config(config));
        // Start from the stored activation times. Keep each time unless the user cancels that fork by changing the `fork` option.
        let mut times = stored.clone();
        times.extend(wanted.times());
        let mut unscheduled = None;
        if let Some(fork) = wanted.fork.filter(|fork| last.fork != Some(*fork)) {
            if fork < first {
                let message =
                    format!("cannot return to {fork}: the genesis file activates {first}");
                return Err(refuse_with(
                    "fork",
                    PATH,
                    message,
                    format!("set `fork: {first}`"),
                ));
            }
            times.retain(|timed, time| *timed <= fork || stored.get(timed) != Some(time));
            unscheduled = (fork > first && times.keys().all(|timed| *timed < fork)).then_some(fork);
        }
        if let Some(fork) = unscheduled.filter(|fork| !fork.is_time_based()) {
            let message =
                format!("a running chain cannot move to {fork}, which has no activation time");
            let hint = format!("set `fork` to shanghai or later, which includes {fork}");
            return Err(refuse_with("fork", PATH, message, hint));
        }
        let block_rule = last_transition_block(options)?;
        Ok(Self {
            applied: read(&applied)?.times(),
            stored,
            times,
            unscheduled,
            last_block_rule: if first.is_time_based() {
                0
            } else {
                last_block_of(config).max(block_rule)
            },
            has_new_block_rule: block_rule > last_transition_block(&before)?,
            allow_quorum_loss: arguments.allow_quorum_loss,
        })
    }

    fn needs_survey(&self) -> bool {
        self.unscheduled.is_some()
            || self.times != self.stored
            || self.stored != self.applied
            || (self.has_new_block_rule && !self.times.is_empty())
    }

    /// Checks the fork times against the running chain. Chooses a new time for each fork that has none, or whose time was missed.
    fn decide(mut self, survey: &Survey, block_period: u64) -> Result<Report, Diagnostics> {
        let count = survey.own as u64;
        let per_node = RESTART_SECONDS + (count * block_period).min(MAX_ROTATION_SECONDS);
        let mut next = survey.now + PREPARE_SECONDS + count * per_node;
        let (mut lines, mut notes) = (Vec::new(), Vec::new());
        if let Some(fork) = self.unscheduled {
            let time = self.times.values().copied().fold(next, u64::max);
            if survey.has_other_parties {
                return Err(refuse_with(
                    "fork",
                    PATH,
                    format!("all parties must move to {fork} at the same time"),
                    format!(
                        "agree on a time that lets every party restart its nodes, and add it: `{}`",
                        flag(fork, time.max(survey.now + 86_400))
                    ),
                ));
            }
            if survey.is_offline {
                let message = format!(
                    "{fork} needs an activation time, because nothing shows when this directory is applied"
                );
                let hint = format!(
                    "add a time that follows the rollout, such as `{}`",
                    flag(fork, time.max(survey.now + 86_400))
                );
                return Err(refuse_with("fork", PATH, message, hint));
            }
            self.times.insert(fork, time);
        }
        for fork in Fork::ALL {
            let (stored, applied) = (
                self.stored.get(&fork).copied(),
                self.applied.get(&fork).copied(),
            );
            let mut wanted = self.times.get(&fork).copied();
            if wanted == stored && stored == applied {
                continue;
            }
            // If no node responds, the times cannot be checked, so accept them only with the user's consent.
            let is_forced = survey.nodes.is_empty() && self.allow_quorum_loss;
            if let Some(time) = wanted.filter(|time| !is_forced && !survey.can_finish(fork, *time))
            {
                if wanted != stored || survey.has_other_parties || survey.nodes.is_empty() {
                    return Err(too_late(survey, fork, time));
                }
                lines.push(format!(
                    "{fork} is rescheduled, because too few nodes restarted before time {time}"
                ));
                wanted = Some(next);
                self.times.insert(fork, next);
            }
            let mut replaced = survey.loaded(fork);
            // Ignore activation times that belong to a later fork. If several forks activate together, a node reports the time of the
            // latest fork for each of them.
            replaced.retain(|time| {
                self.stored
                    .range(fork..)
                    .chain(self.applied.range(fork..))
                    .all(|(_, other)| other != time)
            });
            replaced.extend(stored.into_iter().chain(applied));
            replaced.retain(|time| Some(*time) != wanted && !is_forced);
            if let Some(time) = replaced
                .into_iter()
                .find(|time| !survey.can_drop(fork, *time))
            {
                return Err(cannot_drop(survey, fork, time));
            }
            next = next.max(wanted.unwrap_or_default());
            lines.push(match wanted {
                None => format!("{fork} is canceled"),
                Some(time) if time <= survey.now => {
                    format!("the remaining nodes move to {fork}, scheduled for time {time}")
                }
                Some(time) => format!(
                    "{fork} activates at time {time} (in {})",
                    duration(time - survey.now)
                ),
            });
        }
        self.check_block_rules(survey)?;
        if survey.has_other_parties && self.times != self.stored {
            let message = "other parties must apply the same fork times in advance, or their nodes will stop at the fork";
            notes.push(warning("fork", PATH, message));
        }
        Ok(self.report(&lines, notes))
    }

    /// Rejects a time-based fork if the chain has not yet reached the block of a scheduled transition. After a time-based fork, Besu
    /// applies the last block-based transition immediately, even before the chain reaches that block.
    fn check_block_rules(&self, survey: &Survey) -> Result<(), Diagnostics> {
        let (block, height) = (self.last_block_rule, survey.height());
        let is_new = self.has_new_block_rule || self.stored.is_empty();
        // A folder does not show whether the chain has reached the block of an earlier transition.
        let is_new = is_new && (self.has_new_block_rule || !survey.is_offline);
        if self.times.is_empty() || !is_new || block <= height.unwrap_or_default() {
            return Ok(());
        }
        let hint = match height {
            _ if !self.stored.is_empty() => "replace `block` with `time`, a Unix time".to_owned(),
            Some(height) => format!(
                "the chain is at block {height}: wait for block {block}, or cancel the transition"
            ),
            None => "no node reports the block height; start the chain first".to_owned(),
        };
        let message = format!(
            "the chain must reach block {block}, where its rules change, before a time-based fork is scheduled"
        );
        Err(refuse_with("fork", PATH, message, hint))
    }

    /// Returns the hook's report with all fork times. The host then keeps these times even if the chain file omits them.
    fn report(&self, lines: &[String], notes: Diagnostics) -> Report {
        let forks = self.stored.keys().chain(self.times.keys());
        let options = forks.map(|fork| (fork.key().to_owned(), json!(self.times.get(fork))));
        let chosen = Chosen {
            options: options.collect(),
        };
        report(lines.join("\n"), &json!(chosen), notes)
    }
}

/// The hint for a chain whose nodes do not respond.
const START_FIRST: &str =
    "no node responds: start the chain first, or use --allow-quorum-loss to skip this check";

fn too_late(survey: &Survey, fork: Fork, time: u64) -> Diagnostics {
    let message = if survey.is_missed(fork, time) {
        format!(
            "cannot activate {fork} at time {time}: the chain has passed that time with the earlier rules"
        )
    } else {
        format!(
            "cannot activate {fork} at time {time}, before all {} nodes can restart",
            survey.own
        )
    };
    let hint = if survey.nodes.is_empty() && !survey.is_offline {
        START_FIRST.to_owned()
    } else {
        let time = survey.after_restarts(survey.own) + PREPARE_SECONDS;
        format!("use `{}` or a later time", flag(fork, time))
    };
    refuse_with("fork", &format!("/{}", fork.key()), message, hint)
}

fn cannot_drop(survey: &Survey, fork: Fork, time: u64) -> Diagnostics {
    let reason = if survey.is_active(fork, time) {
        format!("it is active since time {time}")
    } else if time <= survey.now {
        format!("its time {time} has passed")
    } else {
        format!("it may activate at time {time}, before all nodes can restart")
    };
    let hint = if survey.nodes.is_empty() && !survey.is_offline {
        START_FIRST.to_owned()
    } else {
        format!(
            "keep the fork with `--client-fork {fork} {}`",
            flag(fork, time)
        )
    };
    refuse_with(
        "fork",
        PATH,
        format!("cannot cancel or reschedule {fork}: {reason}"),
        hint,
    )
}

/// Returns the highest block number at which a transition from the options activates.
fn last_transition_block(options: &Value) -> Result<u64, Diagnostics> {
    let all = transitions::read(options)?.unwrap_or_default();
    Ok(all
        .iter()
        .map(|rules| rules.block)
        .max()
        .unwrap_or_default())
}

/// The greatest block number of a fork or a transition in the `config` of a genesis file.
fn last_block_of(config: &Value) -> u64 {
    let settings = config.as_object().into_iter().flatten();
    let forks = settings.filter(|(key, _)| key.to_ascii_lowercase().ends_with("block"));
    let lists = setting(config, "transitions").and_then(Value::as_object);
    let lists = lists
        .into_iter()
        .flatten()
        .filter_map(|(_, list)| list.as_array());
    let blocks = forks
        .filter_map(|(_, block)| block.as_u64())
        .chain(lists.flatten().map(block_of));
    blocks.max().unwrap_or_default()
}

#[cfg(test)]
mod tests;
