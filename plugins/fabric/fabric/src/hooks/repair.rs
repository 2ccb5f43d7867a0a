//! The hook `repair` for orderers and peers.
//!
//! Each run first inspects the nodes in the same way as the `health` hook.
//! An interrupted repair therefore continues from its current state.

mod node;
mod orderer;
mod peer;
mod torn_log;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::repair::{self, DiscardTail, Plan};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use fabric_service::Network;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use serde::Deserialize;
use serde_json::json;

use self::orderer::OrdererRepair;
use self::peer::PeerRepair;
use crate::client::context::{Node, OperationContext};
use crate::client::hint;
use crate::client::probe::{Availability, Probe};
use crate::config::roster::Roster;
use crate::hooks::health::survey::survey;
use crate::report::report;

/// The name of the hook for orderers.
pub const OF_ORDERERS: &str = "orderer-repair";
/// The name of the hook for peers.
pub const OF_PEERS: &str = "peer-repair";

/// The volume that holds the blocks of an orderer or a peer.
const LEDGER_VOLUME: &str = "ledger";

/// The arguments of the hook.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(flatten)]
    common: repair::Arguments,
    /// The IDs of the nodes that lost a volume and are not repaired yet. Starting these nodes would not restore any data.
    #[serde(default)]
    lost_nodes: Vec<String>,
}

/// What is known about the node under repair, apart from its channels.
struct Target<'a> {
    node: &'a Node,
    probe: &'a Probe,
    lost_volumes: &'a [String],
    lost_nodes: &'a [String],
}

/// The kind of repair that a node needs.
enum Repair {
    /// The node does not answer, and nothing is known about its data.
    Start,
    /// The orderer cannot read the end of its Raft log.
    TornLog(DiscardTail),
    Peer(PeerRepair),
    Orderer(OrdererRepair),
}

impl Repair {
    fn plan(&self, node: &Node) -> Plan {
        match self {
            Self::Start => Plan {
                actions: vec![format!("start {} and check its channels", node.name)],
                losses: Vec::new(),
            },
            Self::TornLog(tail) => Plan {
                actions: vec![format!(
                    "remove the incomplete last record from {}, and start {}",
                    tail.path, node.name
                )],
                losses: Vec::new(),
            },
            Self::Peer(repair) => repair.plan.clone(),
            Self::Orderer(repair) => repair.plan.clone(),
        }
    }

    /// Whether the repair discards blocks. The user must confirm the plan in that case.
    fn needs_confirmation(&self) -> bool {
        match self {
            Self::Start | Self::TornLog(_) => false,
            Self::Peer(repair) => repair.discards_blocks(),
            Self::Orderer(repair) => !repair.plan.losses.is_empty(),
        }
    }
}

/// Starts to plan or to carry out a repair.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let network = Network::new(topology)?;
    let roster = Roster::gather(&network, request, host)?;
    let context = OperationContext::gather(network, request, host, true)?;
    let orgs = context.orgs.iter();
    let mut nodes = orgs.flat_map(|org| org.peers.iter().chain(&org.orderers));
    let node = nodes.find(|node| node.id == request.subject).cloned();
    let node = node.ok_or_else(|| {
        let message = format!("{} is not a node of this party", request.subject);
        refuse("repair", "", message)
    })?;
    Ok(AsyncOperation::new(request.now_ms, move |runner| {
        run(context.with_runner(runner), roster, node, arguments)
    }))
}

async fn run(
    context: OperationContext,
    roster: Roster,
    node: Node,
    arguments: Arguments,
) -> Result<Report, Diagnostics> {
    let mut repair = diagnose(&context, &node, &arguments).await?;
    if arguments.common.plan {
        let plan = repair.plan(&node);
        return Ok(report(plan.actions.join("\n"), &json!(plan)));
    }
    if matches!(repair, Repair::Start) {
        node::start(&context, &node).await?;
        repair = diagnose(&context, &node, &arguments).await?;
        if repair.needs_confirmation() || matches!(repair, Repair::Start) {
            let message = format!(
                "{} was started and needs further repair; you must confirm the new plan",
                node.name
            );
            let hint = hint::repair(&context.network, &node.name);
            return Err(refuse_with("repair", "", message, hint));
        }
    }
    match repair {
        Repair::Start => Ok(report("", &json!({}))),
        Repair::TornLog(tail) => {
            torn_log::repair(&context, &node, tail).await?;
            Ok(report("", &json!({"repaired": node.name})))
        }
        Repair::Peer(repair) => Box::pin(repair.run(context, &node)).await,
        Repair::Orderer(repair) => Box::pin(repair.run(context, &roster, &node)).await,
    }
}

async fn diagnose(
    context: &OperationContext,
    node: &Node,
    arguments: &Arguments,
) -> Result<Repair, Diagnostics> {
    let (lost_nodes, arguments) = (&arguments.lost_nodes, &arguments.common);
    if !arguments.ready.contains(&node.id)
        && let Some(tail) = torn_log::find(context, node).await
    {
        return Ok(Repair::TornLog(tail));
    }
    let is_asked = |id: &str| id == node.id || arguments.ready.iter().any(|ready| ready == id);
    let survey = survey(context, is_asked).await;
    let Some((_, probe)) = survey.nodes.get(node.id.as_str()) else {
        return Ok(Repair::Start);
    };
    let is_known = matches!(
        probe.availability,
        Availability::Serving | Availability::Crashing
    );
    if !survey.has_answers() || (!is_known && arguments.lost_volumes.is_empty()) {
        return Ok(Repair::Start);
    }
    let target = Target {
        node,
        probe,
        lost_volumes: &arguments.lost_volumes,
        lost_nodes,
    };
    Ok(if node.is_peer() {
        Repair::Peer(PeerRepair::new(context, &survey, &target))
    } else {
        Repair::Orderer(OrdererRepair::new(context, &survey, &target)?)
    })
}
