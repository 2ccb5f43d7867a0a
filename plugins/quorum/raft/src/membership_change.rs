//! The operations that add, promote and remove members. Each one changes the cluster and then stores the result.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::{
    Act, Diagnostics, Host, Operate, Outcome, Report, Request, Subject, Topology, Turn, warning,
};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::nodes::enode;
use quorum_service::operation::{perform, report, step};
use quorum_service::{CHAIN, Nodes, rpc};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::goal::{Goal, MemberName};
use crate::members::Members;
use crate::records::{StoredMembership, StoredRaftId, has_raft_id, is_founding_member};
use crate::{node_id, raft_id};

/// A run of one of these operations.
#[derive(Debug)]
pub struct MembershipChange(pub(crate) AsyncOperation);

/// The membership change that an operation makes. Each node is identified by its subject ID.
enum Change {
    /// No change is needed. Holds the report to return.
    None(Report),
    /// `join`: adds a node of this party.
    Join(String, Goal),
    /// `leave`: ends the membership of a node that is being removed.
    Leave(String, MemberName),
    /// `raft-add`: adds a node of another party.
    AddForeign(String, Goal),
    /// `raft-number`: starts a node with a given Raft ID. Another party assigned that ID when it added the node to the cluster.
    Number(String, u16),
    /// `raft-promote`: turns a learner into a voting member.
    Promote(MemberName),
    /// `raft-remove`: removes a member. The fields are the member, the ID of its node (if any), and whether to protect the quorum.
    Remove(MemberName, Option<String>, bool),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Args {
    member: String,
    #[serde(default)]
    number: u16,
    #[serde(default)]
    allow_quorum_loss: bool,
}

impl Operate for MembershipChange {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let port = rpc::port(&topology);
        let nodes = Nodes::new(topology);
        let change = Change::of(&request, &nodes, host)?;
        let candidates = nodes
            .own()
            .filter(|node| node.id != request.subject && has_raft_id(&nodes, host, node));
        let members = Members {
            port,
            candidates: candidates.map(|node| node.id.clone()).collect(),
        };
        let stored = StoredMembership::of(host);
        Ok(Self(AsyncOperation::new(request.now_ms, |runner| {
            change.apply(runner, members, stored)
        })))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

impl Change {
    fn of(request: &Request, nodes: &Nodes, host: &dyn Host) -> Result<Self, Diagnostics> {
        let subject = request.subject.clone();
        match request.operation.as_str() {
            "join" => {
                let node = nodes.subject(&subject)?;
                // Query the members even if the node has a stored Raft ID, because it may have been removed and added again.
                if is_founding_member(nodes, host, node) {
                    let text = format!("{} is an initial member of the chain", node.name);
                    return Ok(Self::None(report(text, &Value::Null, Vec::new())));
                }
                let (node_id, enode) = node_id(host, &subject).ok_or_else(|| {
                    let message = format!("the node key of {subject} is unknown");
                    refuse_with("node-id", "", message, "run the same command again")
                })?;
                return Ok(Self::Join(subject, Goal::member(node_id, enode)));
            }
            "leave" => {
                // Identify the member by its public key or by its stored Raft ID. The facts with the public key may already be deleted for
                // a removed node.
                let by_key = node_id(host, &subject).map(|(key, _)| MemberName::Node(key));
                let member = by_key.or_else(|| raft_id(host, &subject).map(MemberName::RaftId));
                return Ok(match member {
                    Some(member) => Self::Leave(subject, member),
                    None => Self::None(unknown_member(nodes, &subject)),
                });
            }
            _ => {}
        }
        let args: Args = serde_json::from_str(&request.args)
            .map_err(quorum_service::fault::at("args", "/member"))?;
        Ok(match request.operation.as_str() {
            "raft-add" => {
                let node = named(&args.member, nodes.all().filter(|node| node.foreign))?;
                let key = node_id(host, &node.id).and_then(|(key, _)| key.parse().ok());
                let key = key.ok_or_else(|| {
                    let message = format!("the node key of {} is unknown", args.member);
                    refuse("node-id", "/member", message)
                })?;
                let goal = Goal::member(format!("{key}"), enode(nodes, node, key)?.to_string());
                Self::AddForeign(node.id.clone(), goal)
            }
            "raft-number" => {
                Self::Number(named(&args.member, nodes.own())?.id.clone(), args.number)
            }
            "raft-promote" => Self::Promote(parse_member(&args.member, nodes, host)?.0),
            _ => {
                let (member, node) = parse_member(&args.member, nodes, host)?;
                Self::Remove(member, node, !args.allow_quorum_loss)
            }
        })
    }

    async fn apply(
        self,
        runner: StepRunner,
        mut members: Members,
        mut stored: StoredMembership,
    ) -> Result<Report, Diagnostics> {
        let runner = &runner;
        let has_id = |node: &str, number: u16| {
            let text = format!("{node} has Raft ID {number}");
            (text, json!({"node": node, "number": number}))
        };
        let (text, table) = match self {
            Self::None(report) => return Ok(report),
            Self::Join(node, goal) => {
                let number = members.add(runner, &goal).await?;
                StoredRaftId { number }.store(runner, &node).await?;
                stored.store_vote(runner, &node, true).await?;
                has_id(&node, number)
            }
            Self::Leave(node, member) => {
                // Skip the quorum check here, because the host has checked the quorum before it called this hook.
                members.reach(runner, &Goal::Removed(member), false).await?;
                stored.left.insert(node.clone());
                stored.store(runner).await?;
                (format!("{node} is no longer a member"), Value::Null)
            }
            Self::AddForeign(id, goal) => {
                let number = members.add(runner, &goal).await?;
                stored.store_vote(runner, &id, true).await?;
                let node = id.rsplit('/').next().unwrap_or_default();
                let text = format!(
                    "{node} has Raft ID {number}; its party must run: kubectl chain run raft-number member={node} number={number} -n NAMESPACE"
                );
                (text, json!({"node": node, "number": number}))
            }
            Self::Number(node, number) => {
                StoredRaftId { number }.store(runner, &node).await?;
                stored.store_vote(runner, &node, true).await?;
                // Apply an empty spec patch. The spec stays the same, but the host renders the node again with its stored Raft ID.
                let render = Act::Amend("{}".to_owned());
                perform(runner, step(CHAIN, format!("starting {node}"), 0, render)).await?;
                has_id(&node, number)
            }
            Self::Promote(member) => {
                let number = members.reach(runner, &Goal::Voter(member), false).await?;
                (
                    "the node is now a voting member".to_owned(),
                    json!({"number": number}),
                )
            }
            Self::Remove(member, node, keep_quorum) => {
                let goal = Goal::Removed(member);
                members.reach(runner, &goal, keep_quorum).await?;
                if let Some(node) = node {
                    stored.store_vote(runner, &node, false).await?;
                }
                ("the node is no longer a member".to_owned(), Value::Null)
            }
        };
        Ok(report(text, &table, Vec::new()))
    }
}

fn unknown_member(nodes: &Nodes, id: &str) -> Report {
    let message =
        format!("the Raft ID of {id} is unknown, so it was not removed from the Raft cluster");
    let hint = format!(
        "list the members with `{}`, then run: kubectl chain run raft-remove member=NUMBER",
        nodes.command("run raft-members")
    );
    let warnings = vec![warning("raft", "", message.clone()).hint(hint)];
    report(message, &Value::Null, warnings)
}

/// Returns the node in `candidates` that has the given name.
fn named<'a>(
    name: &str,
    candidates: impl Iterator<Item = &'a Subject>,
) -> Result<&'a Subject, Diagnostics> {
    let candidates: Vec<&Subject> = candidates.collect();
    let found = candidates.iter().find(|node| node.name == name).copied();
    found.ok_or_else(|| {
        let names: Vec<&str> = candidates.iter().map(|node| node.name.as_str()).collect();
        let message = format!("node {name} not found");
        let hint = format!("use one of these nodes: {}", names.join(", "));
        refuse_with("member", "/member", message, hint)
    })
}

/// Parses a node name or a Raft ID. Returns the member, and the ID of its node if known.
fn parse_member(
    text: &str,
    nodes: &Nodes,
    host: &dyn Host,
) -> Result<(MemberName, Option<String>), Diagnostics> {
    if let Ok(number) = text.parse() {
        let mut ids = nodes.all().map(|node| &node.id);
        let node = ids.find(|id| raft_id(host, id) == Some(number));
        return Ok((MemberName::RaftId(number), node.cloned()));
    }
    let node = nodes.all().find(|node| node.name == text);
    let known = node.and_then(|node| Some((node_id(host, &node.id)?.0, node.id.clone())));
    known
        .map(|(key, id)| (MemberName::Node(key), Some(id)))
        .ok_or_else(|| {
            let names: Vec<&str> = nodes.all().map(|node| node.name.as_str()).collect();
            let message = format!("node {text} not found");
            let hint = format!("use a Raft ID or one of these nodes: {}", names.join(", "));
            refuse_with("member", "/member", message, hint)
        })
}
