//! The stack plugin's `health` hook. It checks that the chain can commit transactions and that every node receives new blocks.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join};
use chain_plugin_sdk::health::{Answer, Arguments, PERMANENT};
use chain_plugin_sdk::quorum::{Liveness, Member};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Severity, Topology, error, warning,
};
use cita_cloud_formats::protobuf::SystemConfig;
use plugin_pods::{fault, non_voters};

pub use plugin_pods::descriptor::health as operation;

use crate::chain_info::hex;
use crate::query::{self, Heights};
use crate::{ChainInfo, RELEASE, forks, network, progress};

/// The maximum number of blocks by which a ready node may lag. The limit applies even if the node is catching up, because clients compute a
/// transaction's expiry from the node's height.
const FAR_BEHIND: u64 = 20;

/// The error codes that mean that the chain cannot commit transactions.
const OUTAGES: [&str; 2] = ["no-quorum", "halted"];

const ASK_OTHERS: &str = "ask the other parties to start their nodes; if the nodes are running, exchange new bundles, and check the firewalls";

/// Starts the hook. Fails if the arguments are invalid.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let chain = ChainInfo::new(topology, host);
    let running = running_nodes(&chain, request)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let heights = query::heights(&runner, running.iter()).await;
        let Some((highest, _)) = query::highest(&heights) else {
            let message = "no node responds, so block production was not checked";
            return Ok(report("", vec![warning("no-answer", "", message)]));
        };
        let config = query::system_config(&runner, highest).await;
        let check = Check {
            runner: &runner,
            chain: &chain,
            running: &running,
            heights: &heights,
            config: config.unwrap_or_default(),
            others: network::observe(&runner, &chain, &running).await,
        };
        let healthy = "the chain produces blocks, and its nodes agree";
        Ok(report(healthy, check.run().await))
    }))
}

/// Returns the IDs of this party's nodes that a `health` hook may query. Fails if the arguments are invalid.
pub fn running_nodes(chain: &ChainInfo, request: &Request) -> Result<Vec<String>, Diagnostics> {
    let arguments: Arguments =
        serde_json::from_str(&request.args).map_err(fault::at("args", "/running"))?;
    let ids = chain.nodes.own().map(|node| node.id.clone());
    Ok(ids.filter(|id| arguments.is_running(id)).collect())
}

/// Builds the report of a `health` hook from the errors and warnings in `notes`. If `notes` is empty, the report shows the message in
/// `healthy`.
#[must_use]
pub fn report(healthy: &str, notes: Vec<Diagnostic>) -> Report {
    let errors = notes.iter().filter(|note| note.severity == Severity::Error);
    let outages = errors.clone().filter(|note| OUTAGES.contains(&&*note.code));
    let table = Answer::new(outages.map(|note| note.message.clone()));
    let errors = errors.count();
    Report {
        text: if notes.is_empty() {
            healthy.to_owned()
        } else {
            format!("errors: {errors}, warnings: {}", notes.len() - errors)
        },
        table: serde_json::json!(table).to_string(),
        files: Vec::new(),
        notes,
    }
}

/// The inputs of one health check of the chain.
struct Check<'a> {
    runner: &'a StepRunner,
    chain: &'a ChainInfo,
    /// Ids of the nodes that have a pod.
    running: &'a [String],
    heights: &'a Heights,
    config: SystemConfig,
    /// The nodes of other parties.
    others: Vec<Member>,
}

impl Check<'_> {
    async fn run(&self) -> Vec<Diagnostic> {
        let newest = self.heights.values().copied().max().unwrap_or_default();
        if newest == 0 && self.chain.has_other_parties() {
            // Report a chain without blocks as a warning, not as an error. In a multi-party chain this state is normal at first, because
            // each party must create its nodes before it can connect to the other parties.
            let message = "the chain has no block yet; it may need the nodes of the other parties";
            return vec![warning("no-block", "", message)];
        }
        let mut notes = self.validators_without_nodes();
        notes.extend(self.emergency_brake());
        let (forked, fork_notes) = self.forked_nodes().await;
        notes.extend(fork_notes);
        if let Some(note) = self.lost_quorum() {
            notes.push(note);
            return notes;
        }

        let mut heights = self.heights.clone();
        heights.retain(|node, _| !forked.contains(node));
        let newest = heights.values().copied().max().unwrap_or_default();
        let interval = self.config.block_interval;
        let (is_advancing, stuck) = join(
            progress::is_advancing(self.runner, self.chain, &heights, interval),
            progress::stuck_nodes(self.runner, &heights, newest),
        )
        .await;
        let isolated = network::isolated(self.runner, self.chain, self.heights).await;
        notes.extend(isolated.iter().map(|node| self.isolated(node)));
        heights.retain(|node, height| newest - *height > FAR_BEHIND && !stuck.contains_key(node));
        notes.extend(
            heights
                .iter()
                .map(|(node, height)| self.behind(node, *height, newest)),
        );
        let stuck = stuck.iter().filter(|(node, _)| !isolated.contains(node));
        notes.extend(stuck.map(|(node, height)| self.stuck(node, *height, newest)));
        if !is_advancing {
            notes.push(self.halted(newest));
        }
        if notes.is_empty() {
            return self.non_voters();
        }
        notes
    }

    /// Reports the nodes that are not validators. It skips v4.0.0, which cannot add validators.
    fn non_voters(&self) -> Vec<Diagnostic> {
        let (chain, validators) = (self.chain, &self.config.validators);
        if chain.nodes.topology.release == RELEASE {
            return Vec::new();
        }
        let mut candidates: Vec<_> = chain.nodes.own().collect();
        candidates.retain(|node| {
            self.heights.contains_key(&node.id) && !chain.is_validator(&node.id, validators)
        });
        non_voters::warnings(
            validators.len(),
            &candidates,
            |count| chain.quorum(count),
            |words| chain.command(words),
        )
    }

    /// Reports the validator addresses that match no node. Skips multi-party chains, where such an address may belong to another party.
    fn validators_without_nodes(&self) -> Vec<Diagnostic> {
        if self.chain.has_other_parties() {
            return Vec::new();
        }
        let note = |address: &Vec<u8>| {
            let address = hex(address);
            let message =
                format!("validator 0x{address} has no node, but still counts toward the quorum");
            if self.chain.nodes.topology.release == RELEASE {
                let message = format!("{message}; release {RELEASE} cannot remove validators");
                return warning("validator-without-node", "", message);
            }
            let remove = format!("run remove-validator validator=0x{address}");
            error(PERMANENT, "", message).hint(self.chain.command(&remove))
        };
        let validators = self.config.validators.iter();
        let missing = validators.filter(|address| self.chain.node_at(address).is_none());
        missing.map(note).collect()
    }

    /// Reports that the emergency brake is on. The report must not make `--wait` fail, because the super admin turns the brake on
    /// deliberately, often for maintenance.
    fn emergency_brake(&self) -> Option<Diagnostic> {
        self.config.emergency_brake.then(|| {
            let message = "the emergency brake is on: the chain accepts only the super admin's configuration changes";
            warning("emergency-brake", "", message)
                .hint(self.chain.command("run emergency-brake on=false"))
        })
    }

    /// Finds the nodes that have forked from the main branch of the chain. Returns their IDs and one error per node.
    async fn forked_nodes(&self) -> (Vec<String>, Vec<Diagnostic>) {
        let validators = &self.config.validators;
        let branches = forks::branches(self.runner, self.chain, self.heights, validators).await;
        let mut branches = branches.into_iter();
        let main = branches.next().map(|main| self.chain.names(&main.nodes));
        let main = main.unwrap_or_default();
        let forked: Vec<String> = branches.flat_map(|branch| branch.nodes).collect();
        let note = |node: &String| {
            let name = self.chain.name(node);
            let message = format!("{name} has forked: it disagrees with {main} on a block hash");
            // For releases before 6.7, suggest `stop` instead of `repair`. Their nodes share block files, so a running node keeps spreading
            // its forked blocks.
            let verb = if self.chain.is_current() {
                "repair"
            } else {
                "stop"
            };
            error(PERMANENT, node, message).hint(self.chain.command(&format!("{verb} {name}")))
        };
        let notes = forked.iter().map(note).collect();
        (forked, notes)
    }

    /// Returns an error if too few validators are running for a quorum. In that case, the health check need not wait for a new block.
    fn lost_quorum(&self) -> Option<Diagnostic> {
        let validators = &self.config.validators;
        let nodes = validators
            .iter()
            .filter_map(|address| self.chain.node_at(address));
        let mut stopped: Vec<String> = nodes
            .filter(|node| !node.foreign && !self.running.contains(&node.id))
            .map(|node| node.id.clone())
            .collect();
        let hint = if stopped.is_empty() {
            ASK_OTHERS.to_owned()
        } else {
            self.chain.command("start --all")
        };
        stopped.extend(self.other_validators(&[Liveness::Down]));
        let needed = self.chain.quorum(validators.len());
        self.chain
            .halts_without(validators.len(), stopped.len())
            .then(|| {
                let message = format!(
                    "the chain is halted: {needed} of {} validators must run; not running: {}",
                    validators.len(),
                    self.chain.names(&stopped)
                );
                error("no-quorum", "", message).hint(hint)
            })
    }

    /// Returns the IDs of the other parties' validators that are in one of these states.
    fn other_validators(&self, states: &[Liveness]) -> Vec<String> {
        let members = self
            .others
            .iter()
            .filter(|member| states.contains(&member.state));
        let ids = members.map(|member| member.id.clone());
        ids.filter(|id| self.chain.is_validator(id, &self.config.validators))
            .collect()
    }

    fn isolated(&self, node: &str) -> Diagnostic {
        let name = self.chain.name(node);
        let message = format!(
            "{name} has no peers; check that network policies allow port 40000, then restart the node"
        );
        error("no-peers", node, message).hint(self.chain.command(&format!("restart {name}")))
    }

    fn stuck(&self, node: &str, height: u64, newest: u64) -> Diagnostic {
        let name = self.chain.name(node);
        let state =
            format!("{name} is stuck at block {height}, and the chain is at block {newest}");
        let message = if self.chain.is_current() {
            let repair = self.chain.command(&format!("repair {name}"));
            format!("{state}; restart the node, and if it stays behind, run `{repair}`")
        } else {
            state
        };
        error("stuck", node, message).hint(self.chain.command(&format!("restart {name}")))
    }

    fn behind(&self, node: &str, height: u64, newest: u64) -> Diagnostic {
        let message = format!(
            "{} is catching up (block {height} of {newest})",
            self.chain.name(node)
        );
        error("behind", node, message).hint(self.chain.command("wait"))
    }

    fn halted(&self, newest: u64) -> Diagnostic {
        let interval = self.config.block_interval;
        let state = format!(
            "the chain is halted at block {newest}: a block is due every {interval} s, and none was produced in {} s",
            self.chain.block_timeout_ms(interval) / 1000
        );
        let validators = self.config.validators.iter();
        let silent: Vec<String> = validators
            .filter_map(|address| self.chain.node_at(address))
            .filter(|node| !node.foreign && !self.heights.contains_key(&node.id))
            .map(|node| node.id.clone())
            .collect();
        let Some(first) = silent.first() else {
            let unseen = self.other_validators(&[Liveness::Down, Liveness::Unknown]);
            let count = self.config.validators.len();
            if self.chain.halts_without(count, unseen.len()) {
                let message = format!(
                    "{state}; validators that may be down: {}",
                    self.chain.names(&unseen)
                );
                return error("halted", "", message).hint(ASK_OTHERS);
            }
            // For v4.0.0, suggest stopping and starting all nodes. A rolling restart would stall at the first node, because a node becomes
            // ready only after a new block.
            let hint = if self.chain.nodes.topology.release == RELEASE {
                let commands = ["stop --all --wait", "start --all"];
                commands.map(|words| self.chain.command(words)).join(" && ")
            } else {
                self.chain.command("restart --all")
            };
            return error("halted", "", state).hint(hint);
        };
        let is_running = self.running.contains(first);
        let mut remedy = vec![if is_running { "restart" } else { "start" }];
        // Suggest one command for all unresponsive validators that need the same fix. The health check after a restart needs a quorum, and
        // fixing a single node may not restore the quorum.
        let alike = silent
            .iter()
            .filter(|id| self.running.contains(*id) == is_running);
        remedy.extend(alike.map(|id| self.chain.name(id)));
        let (names, remedy) = (self.chain.names(&silent), remedy.join(" "));
        let message = format!("{state}; validators that do not respond: {names}");
        error("halted", "", message).hint(self.chain.command(&remedy))
    }
}

#[cfg(test)]
mod tests;
