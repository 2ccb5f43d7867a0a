//! The hook `repair`: gives a node a new Raft ID.
//!
//! The leader remembers how much of the log each member has acknowledged. A member that returns with an empty log panics with
//! `tocommit is out of range`, and could vote twice in one term. So the old ID is removed and the node joins as a new member. The client's
//! start script sets the old Raft state aside when the ID changes.
//!
//! An interrupted repair leaves the node stopped. The next run removes the node's current Raft ID, whether old or new, and adds the node
//! again.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::repair::{Arguments, Plan, start_node, stop_node};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use chain_verdict::has_quorum;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::operation::{perform, report, step};
use quorum_service::probe::ChainProbe;
use quorum_service::resync::NODE_STEP_TIMEOUT_MS;
use quorum_service::{descriptor, fork, rpc};
use serde_json::json;

use crate::goal::{Goal, MemberName};
use crate::members::Members;
use crate::node_id;
use crate::records::{StoredMembership, StoredRaftId};

/// The name of the operation.
pub const NAME: &str = "raft-rejoin";

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    let summary = "assign a new Raft ID to a node that has lost its Raft log";
    descriptor::repair(NAME, summary, "node", true)
}

/// Starts the repair of the node that the request is about.
pub fn start(
    topology: Topology,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let id = request.subject;
    let (key, enode) = node_id(host, &id)
        .ok_or_else(|| refuse("node-id", "", format!("the node key of {id} is unknown")))?;
    let rejoin = Rejoin {
        args: serde_json::from_str(&request.args).map_err(fault_at("args", ""))?,
        port: rpc::port(&topology),
        probe: ChainProbe::new(topology, host)?,
        stored: StoredMembership::of(host),
        id,
        key,
        enode,
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        rejoin.run(runner)
    }))
}

struct Rejoin {
    args: Arguments,
    port: String,
    probe: ChainProbe,
    stored: StoredMembership,
    id: String,
    /// The public key of the node.
    key: String,
    enode: String,
}

impl Rejoin {
    async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let (runner, probe, id) = (&runner, &self.probe, self.id.as_str());
        let name = probe.nodes.name(id);
        let done = |plan: Plan| Ok(report(plan.actions.join("\n"), &json!(plan), Vec::new()));
        let lost_volume = !self.args.lost_volumes.is_empty();
        if probe.nodes.all().count() == 1 {
            let loss = format!("all blocks: {name} is the only member, so no other node has them");
            return done(Plan {
                losses: lost_volume.then_some(loss).into_iter().collect(),
                ..Plan::default()
            });
        }
        let states = probe.states(runner, probe.own_ids()).await;
        let forked = fork::of_node(runner, probe, &states, id).await.is_some();
        let members = states.iter().filter(|state| !state.raft_members.is_empty());
        let (own, others): (Vec<_>, Vec<_>) = members.partition(|state| state.id == id);
        let view = others.first().map(|state| state.raft_members.as_slice());
        let listed = view.and_then(|view| view.iter().find(|member| member.node_id == self.key));
        let is_member = !own.is_empty() && (listed.is_some() || view.is_none());
        if is_member && !lost_volume && !forked {
            return done(Plan::default());
        }
        let voters = || view.into_iter().flatten().filter(|member| member.votes());
        let needed = Needed::Majority.of(voters().count());
        let available = voters().filter(|member| member.is_active() && member.node_id != self.key);
        let available = available.count();
        if view.is_none() || !has_quorum(Needed::Majority, voters().count(), available) {
            let reason = match view {
                Some(_) => format!(
                    "the other members have no quorum: {available} connected, {needed} needed"
                ),
                None => "no other member responds".to_owned(),
            };
            let message = format!("{name} needs a new Raft ID, but {reason}");
            let hint = format!(
                "start the other members with `{}`; if they have lost their data too, restore a backup",
                probe.nodes.command("start --all")
            );
            return Err(refuse_with("quorum", "", message, hint));
        }
        let removal = listed.map(|member| format!("remove Raft ID {} of {name}", member.number));
        let addition = format!("add {name} with a new Raft ID, and sync it from the other members");
        let plan = Plan {
            actions: removal.into_iter().chain([addition]).collect(),
            ..Plan::default()
        };
        if self.args.plan {
            return done(plan);
        }
        let mut members = Members {
            port: self.port,
            candidates: others.iter().map(|state| state.id.clone()).collect(),
        };
        let removed = Goal::Removed(MemberName::Node(self.key.clone()));
        let added = Goal::Member {
            learner: listed.is_some_and(|member| !member.votes()),
            node_id: self.key,
            enode: self.enode,
        };
        perform(
            runner,
            step(id, "stopping", NODE_STEP_TIMEOUT_MS, stop_node()),
        )
        .await?;
        members.reach(runner, &removed, false).await?;
        let number = members.add(runner, &added).await?;
        StoredRaftId { number }.store(runner, id).await?;
        self.stored.store_vote(runner, id, true).await?;
        perform(
            runner,
            step(id, "starting", NODE_STEP_TIMEOUT_MS, start_node()),
        )
        .await?;
        let text = format!("{name} now has Raft ID {number}");
        Ok(report(text, &json!(plan), Vec::new()))
    }
}
