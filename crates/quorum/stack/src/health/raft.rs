//! The health of a Raft cluster: its leader, its quorum, and whether members and nodes match.

use chain_plugin_sdk::health::Arguments;
use chain_plugin_sdk::{Diagnostics, error, warning};
use quorum_service::probe::{ChainProbe, NodeState};
use quorum_service::raft_cluster::{self, Member};

/// Checks the Raft cluster, using the member list from the best-connected member.
pub fn check(probe: &ChainProbe, states: &[NodeState], args: &Arguments) -> Diagnostics {
    let nodes = &probe.nodes;
    let repair = |id: &str| nodes.command(&format!("repair {}", nodes.name(id)));
    let mut findings = Diagnostics::new();
    for state in states.iter().filter(|state| state.raft_members.is_empty()) {
        let message = format!("{} is not a Raft member", nodes.name(&state.id));
        findings.push(error("raft-member", "", message).hint(repair(&state.id)));
    }
    let views = states.iter().map(|state| state.raft_members.as_slice());
    let members = raft_cluster::best_view(views);
    let inactive: Vec<&Member> = members
        .iter()
        .filter(|member| !member.is_active())
        .collect();
    for member in &inactive {
        match probe.node_of(&member.node_id) {
            None if member.votes() => {
                let message = format!("Raft member {} has a vote but no node", member.number);
                let hint = nodes.command(&format!("run raft-remove member={}", member.number));
                findings.push(error("no-node", "", message).hint(hint));
            }
            Some(node) if !node.foreign && args.is_running(&node.id) => {
                let message = format!(
                    "{} has a pod but is not connected to the Raft cluster; if its log shows `tocommit is out of range`, it has lost its Raft log",
                    node.name
                );
                findings.push(warning("raft-member", "", message).hint(repair(&node.id)));
            }
            _ => {}
        }
    }
    // A GoQuorum leader does not step down when it loses its quorum, so having a leader does not mean that the cluster works.
    let problem = if members.is_empty() {
        None
    } else if !raft_cluster::has_quorum(members) {
        let name = |member: &&Member| match probe.node_of(&member.node_id) {
            Some(node) => node.name.clone(),
            None => format!("member {}", member.number),
        };
        let names: Vec<String> = inactive.iter().map(name).collect();
        Some(format!("no quorum; not connected: {}", names.join(", ")))
    } else {
        (!raft_cluster::has_leader(members)).then(|| "no leader".to_owned())
    };
    findings.extend(problem.map(|problem| {
        let hint = nodes.command("logs --all --tail 20");
        error("raft", "", format!("the Raft cluster has {problem}")).hint(hint)
    }));
    findings
}
