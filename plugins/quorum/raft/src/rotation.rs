//! The hook `rotate`, which replaces a node's key. With a new key, the node must join Raft as a new member. GoQuorum refuses two members
//! with the same address, so the node is stopped while its membership changes.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::rotate::{Action, Arguments, Plan};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use quorum_service::facts::{ClientFacts, known};
use quorum_service::fault::refuse_with;
use quorum_service::probe::ChainProbe;
use quorum_service::rotation::{self, PeerList};
use quorum_service::{CLIENT, rpc};
use serde::{Deserialize, Serialize};

use crate::goal::{Goal, MemberName};
use crate::members::Members;
use crate::records::{StoredMembership, StoredRaftId};

/// The name of the operation.
pub const NAME: &str = "raft-rotate";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    Replace,
    PeerList(PeerList),
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let Arguments {
        subject: id,
        key,
        step,
    } = Arguments::<Step>::of(request)?;
    let Some(old) = known::<ClientFacts>(host, &id, CLIENT).filter(|_| key == rotation::NODE)
    else {
        return Ok(AsyncOperation::ready(Report::from_table(&Plan::default())));
    };
    let (port, stored) = (rpc::port(&topology), StoredMembership::of(host));
    let probe = ChainProbe::new(topology, host)?;
    let staged = rotation::staged_node_id(host, &id).unwrap_or_default();
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        match step {
            None => plan(&probe, &id, old),
            Some(Step::PeerList(list)) => list.run(&runner, &probe, &staged).await,
            Some(Step::Replace) => {
                let mut members = Members {
                    port,
                    candidates: probe
                        .own_ids()
                        .filter(|other| *other != id)
                        .map(str::to_owned)
                        .collect(),
                };
                let added = Goal::member(staged.clone(), old.enode.replace(&old.node_id, &staged));
                members
                    .reach(&runner, &Goal::Removed(MemberName::Node(old.node_id)), true)
                    .await?;
                StoredRaftId {
                    number: members.add(&runner, &added).await?,
                }
                .store(&runner, &id)
                .await?;
                stored.store_vote(&runner, &id, true).await?;
                Ok(Report::from_text(""))
            }
        }
    }))
}

fn plan(probe: &ChainProbe, id: &str, old: ClientFacts) -> Result<Report, Diagnostics> {
    let name = probe.nodes.name(id);
    if probe.nodes.all().count() < crate::MIN_FAULT_TOLERANT || probe.own_ids().count() < 2 {
        let message = format!(
            "while {name} is stopped, the other members need a quorum, and one of your nodes must change the membership"
        );
        return Err(refuse_with(
            "quorum",
            "",
            message,
            "add nodes until the chain has three members, and two of them are yours",
        ));
    }
    let mut plan = Plan::generate();
    PeerList::Permit.add_to(&mut plan);
    plan.add(format!("stop {name}"), Action::Stop);
    plan.call(
        "remove the old key from the Raft cluster, and add the new key with a new Raft ID",
        &Step::Replace,
    );
    plan.add(
        "activate the new key, and update the peer lists",
        Action::Activate,
    );
    plan.add(format!("start {name}"), Action::Start);
    PeerList::Refuse(old).add_to(&mut plan);
    Ok(Report {
        notes: Vec::from_iter(rotation::parties_warning(probe)),
        ..Report::from_table(&plan)
    })
}
