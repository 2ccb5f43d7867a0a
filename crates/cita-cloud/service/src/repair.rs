//! The `repair` hook of the consensus plugins.
//!
//! A node with an empty volume fetches all blocks from the other nodes. With `consensus_raft`, the node also needs an election; see
//! [`crate::raft`]. In release 6.7, the hook empties the volume of a node that has forked or is stuck. This is safe because that release
//! stores no private keys on the volume.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::repair::{Arguments, Plan, discard_data, start_node, stop_node};
use chain_plugin_sdk::{Act, Diagnostics, Host, Report, Request, Topology};
use plugin_pods::fault::{self, refuse, refuse_with};
use plugin_pods::operation::step;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::container::VOLUME;
use crate::query::{self, Heights};
use crate::{ChainInfo, RELEASE, forks, progress, raft};

mod legacy;

/// The name of the operation.
pub const NAME: &str = "repair-node";

/// The time limit for one repair step, in milliseconds. A step stops a node, deletes its data, or starts it.
const STEP_TIMEOUT_MS: u32 = 10 * 60 * 1000;

/// Returns the descriptor entry of the `repair` hook for a consensus plugin. Only the Raft variant (`is_raft`) asks the host which volumes
/// were lost.
#[must_use]
pub fn operation(is_raft: bool) -> Operation {
    let summary = "rejoin a node that lost its volume, has forked, or is stuck";
    let mut operation = plugin_pods::descriptor::repair(NAME, summary, "node", is_raft);
    if is_raft {
        operation.exec = vec![raft::CONTAINER.to_owned()];
    }
    operation
}

/// A repair action that was started but not finished. The hook saves this value before it stops the node. If the repair is interrupted, the
/// next run needs the value, because it cannot diagnose a stopped node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Pending {
    Discard,
    Election,
    Replay,
}

/// The data that the plugin saves about a node between runs.
#[derive(Debug, Default, Serialize, Deserialize)]
struct State {
    repair: Option<Pending>,
}

/// The repair actions that a node needs.
#[derive(Debug, Default)]
struct Diagnosis {
    /// Whether the node's data is discarded.
    discards: bool,
    /// Whether the repair deletes only the node's state databases and keeps its blocks. The node then executes the blocks again.
    replays: bool,
    /// If the node has started a separate Raft cluster, the repair must restore the node's list of voters. This field is then the number of
    /// voters.
    voters: Option<usize>,
    /// The id of the Raft leader, if an election is needed.
    leader: Option<String>,
    losses: Vec<String>,
}

struct Repair {
    runner: StepRunner,
    chain: ChainInfo,
    node: String,
    has_lost_volume: bool,
    pending: Option<Pending>,
}

/// Starts the hook. Fails if the arguments are invalid.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: Arguments =
        serde_json::from_str(&request.args).map_err(fault::at("args", ""))?;
    let state = host.state(&request.subject).unwrap_or_default();
    let state: State = serde_json::from_str(&state).unwrap_or_default();
    let chain = ChainInfo::new(topology, host);
    let node = request.subject.clone();
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let repair = Repair {
            runner,
            chain,
            node,
            has_lost_volume: arguments.lost_volumes.iter().any(|name| name == VOLUME),
            pending: state.repair,
        };
        let diagnosis = repair.diagnose().await?;
        let plan = repair.plan(&diagnosis);
        if !arguments.plan {
            repair.carry_out(&diagnosis).await?;
        }
        Ok(Report {
            // Leave the text empty, because the host formats and prints the repair plan from `table`.
            text: String::new(),
            table: json!(plan).to_string(),
            files: Vec::new(),
            notes: Vec::new(),
        })
    }))
}

impl Repair {
    async fn diagnose(&self) -> Result<Diagnosis, Diagnostics> {
        let (runner, chain) = (&self.runner, &self.chain);
        let heights = query::heights(runner, chain.nodes.own().map(|node| &node.id)).await;
        let is_legacy_raft = chain.is_raft && chain.nodes.topology.release == RELEASE;
        if is_legacy_raft
            && !self.has_lost_volume
            && (self.pending == Some(Pending::Replay)
                || !heights.contains_key(&self.node)
                    && legacy::has_broken_state(runner, &self.node).await)
        {
            return Ok(Diagnosis {
                replays: true,
                ..Diagnosis::default()
            });
        }
        let mut others = heights.clone();
        others.remove(&self.node);
        let Some((highest, _)) = query::highest(&others) else {
            return self.without_other_nodes();
        };
        let config = query::system_config(runner, highest).await;
        let validators = config
            .map_err(|reason| refuse(NAME, "", format!("{}: {reason}", chain.name(highest))))?
            .validators;

        let mut diagnosis = Diagnosis::default();
        if self.has_lost_volume && !chain.is_current() {
            let loss = "keys that were added to the node's kms.db; its own key is restored";
            diagnosis.losses.push(loss.to_owned());
        }
        if is_legacy_raft
            && self.has_lost_volume
            && self.pending != Some(Pending::Election)
            && let [first, _, ..] = validators.as_slice()
            && chain
                .node_at(first)
                .is_some_and(|node| node.id == self.node)
        {
            diagnosis.voters = Some(validators.len());
        }
        let branches = forks::branches(runner, chain, &heights, &validators).await;
        let own = branches
            .iter()
            .find(|branch| branch.nodes.contains(&self.node));
        let rival = branches
            .iter()
            .find(|branch| !branch.nodes.contains(&self.node));
        // Treat the node as forked unless its branch has more validators than the other branch. In a tie, the user chooses which branch to
        // discard by running `repair` on a node of that branch.
        let is_forked = own
            .zip(rival)
            .is_some_and(|(own, rival)| own.validators <= rival.validators);
        if let Some(kept) = if is_forked { rival } else { branches.first() } {
            others.retain(|node, _| kept.nodes.contains(node));
        }
        if is_forked {
            diagnosis.losses.push(self.fork_loss(&others)?);
        }
        let source = query::highest(&others);
        // If an earlier repair was interrupted while it deleted the node's data, continue the deletion. But do not continue if the node is
        // now ahead of the other nodes. It may have recovered, and may hold blocks that no other node has.
        let resumes_discard = self.pending == Some(Pending::Discard)
            && heights.get(&self.node).copied() <= source.map(|(_, newest)| newest);
        let has_lost_data = self.has_lost_volume
            || (chain.is_raft && raft::has_lost_log(runner, chain, &self.node).await);
        diagnosis.discards = is_forked
            || resumes_discard
            || (!has_lost_data && self.is_stuck(&heights, source).await);

        if chain.is_raft
            && chain.is_validator(&self.node, &validators)
            && let Some((source, newest)) = source
            && (diagnosis.discards || has_lost_data || self.pending.is_some())
        {
            // Find the Raft leader, which must restart to force an election. Skip the election if the node under repair was the leader
            // itself, because the next leader has no record of that node's log.
            let leader = raft::leader(runner, chain, source, newest).await;
            diagnosis.leader = leader.filter(|leader| *leader != self.node);
        }
        Ok(diagnosis)
    }

    /// Describes what the user loses if the repair deletes the data of a forked node. `others` holds the nodes from which the repaired node
    /// will fetch its blocks.
    fn fork_loss(&self, others: &Heights) -> Result<String, Diagnostics> {
        let name = self.chain.name(&self.node);
        if !self.chain.is_current() {
            let message = format!(
                "{name} has forked, and its volume holds keys; stop the node, save its kms.db, delete its PVC, and repeat the repair"
            );
            let hint = self.chain.command(&format!("stop {name}"));
            return Err(refuse_with(NAME, "", message, hint));
        }
        let others: Vec<String> = others.keys().cloned().collect();
        Ok(format!(
            "the blocks of {name} that are not on {}, and their transactions",
            self.chain.names(&others)
        ))
    }

    /// Decides which repair the node needs if no other node responds. In that case, the node's blocks cannot be compared with, or fetched
    /// from, another node.
    fn without_other_nodes(&self) -> Result<Diagnosis, Diagnostics> {
        let mut diagnosis = Diagnosis::default();
        if !self.has_lost_volume && self.pending.is_none() {
            return Ok(diagnosis);
        }
        let name = self.chain.name(&self.node);
        if self.chain.nodes.own().count() > 1 {
            let message = format!("{name} must fetch its blocks, but no other node responds");
            let hint = self.chain.command("start --all");
            return Err(refuse_with(NAME, "", message, hint));
        }
        if !self.chain.has_other_parties() {
            diagnosis.losses.push(format!(
                "all blocks: {name} is the only node, so the chain restarts at block 0 unless you restore a backup"
            ));
        }
        Ok(diagnosis)
    }

    /// Returns whether the node is stuck: another node (`source`) has newer blocks, but this node does not fetch them.
    async fn is_stuck(&self, heights: &Heights, source: Option<(&str, u64)>) -> bool {
        let (Some(height), Some((_, newest))) = (heights.get(&self.node), source) else {
            return false;
        };
        if !self.chain.is_current() {
            return false;
        }
        let own = Heights::from([(self.node.clone(), *height)]);
        let stuck = progress::stuck_nodes(&self.runner, &own, newest).await;
        !stuck.is_empty()
    }

    fn plan(&self, diagnosis: &Diagnosis) -> Plan {
        let name = self.chain.name(&self.node);
        let mut actions = Vec::new();
        if diagnosis.discards {
            actions.push(format!("discard the blocks and state of {name}"));
        }
        if diagnosis.replays {
            actions.push(format!("rebuild the state of {name} from its blocks"));
        }
        if diagnosis.voters.is_some() {
            actions.push(format!("restore the list of Raft voters on {name}"));
        }
        if let Some(leader) = &diagnosis.leader {
            actions.push(format!(
                "restart the consensus service of the Raft leader {}; blocks pause for one election",
                self.chain.name(leader)
            ));
        }
        if self.has_work(diagnosis) {
            actions.push(format!(
                "restart {name}, which fetches missing blocks from the other nodes"
            ));
        }
        Plan {
            actions,
            losses: diagnosis.losses.clone(),
        }
    }

    fn has_work(&self, diagnosis: &Diagnosis) -> bool {
        diagnosis.discards
            || diagnosis.replays
            || diagnosis.voters.is_some()
            || diagnosis.leader.is_some()
            || self.pending.is_some()
    }

    /// Executes the repair. The repaired node stays stopped until the old leader has exited. If the node started earlier, it could
    /// acknowledge its old Raft log to the new leader.
    async fn carry_out(&self, diagnosis: &Diagnosis) -> Result<(), Diagnostics> {
        if !self.has_work(diagnosis) {
            return Ok(());
        }
        if let Some(voters) = diagnosis.voters {
            legacy::reset_raft(&self.runner, &self.chain, &self.node, voters).await?;
        }
        if diagnosis.replays {
            self.remember(Some(Pending::Replay)).await?;
            self.act("discarding state", discard_data(VOLUME, &legacy::STATE))
                .await?;
        } else if diagnosis.discards {
            self.remember(Some(Pending::Discard)).await?;
            self.act("discarding data", discard_data(VOLUME, &["."]))
                .await?;
        } else {
            self.remember(Some(Pending::Election)).await?;
            self.act("stopping", stop_node()).await?;
        }
        if let Some(leader) = &diagnosis.leader {
            raft::force_election(&self.runner, &self.chain, leader).await?;
        }
        self.remember(None).await?;
        self.act("starting", start_node()).await
    }

    async fn remember(&self, repair: Option<Pending>) -> Result<(), Diagnostics> {
        let state = json!(State { repair }).to_string();
        self.act("", Act::Remember(state)).await
    }

    async fn act(&self, says: &str, act: Act) -> Result<(), Diagnostics> {
        let step = step(&self.node, says, STEP_TIMEOUT_MS, act);
        let outcome = self.runner.act(step).await;
        outcome.answer.map(drop).map_err(|failure| {
            let name = self.chain.name(&self.node);
            let message = format!("the repair of {name} was interrupted: {}", failure.message);
            let hint = self.chain.command(&format!("repair {name}"));
            refuse_with(NAME, "", message, hint)
        })
    }
}

#[cfg(test)]
mod tests;
