//! The hook that turns on `permissioned` when the user closes the old defaults, unless that could disconnect a peer.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::change::ChooseArguments;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use quorum_service::bootnodes::Peering;
use quorum_service::fault::{at as fault_at, info};
use quorum_service::operation::report;
use quorum_service::probe::ChainProbe;
use serde_json::{Value, json};

use crate::options::Options;

/// The name of the hook.
pub const NAME: &str = "close-peer-list";

const OPTION: &str = "permissioned";

/// Returns the descriptor entry of the hook.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "accept only listed peers, if the nodes have no others".to_owned(),
        hook: "choose-options".to_owned(),
        offline: true,
        ..Operation::default()
    }
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: ChooseArguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    if !args.closing.iter().any(|name| name == OPTION) {
        return Ok(AsyncOperation::ready(report("", &json!({}), Vec::new())));
    }
    let options: Options =
        serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    let obstacle = if probe
        .nodes
        .own()
        .any(|node| Peering::of(host, node).discovery)
    {
        Some("the nodes use discovery")
    } else if options.settings().has("max-peers") {
        Some("the setting max-peers conflicts with it")
    } else {
        args.offline
            .then_some("the peers cannot be observed without a cluster")
    };
    if obstacle.is_some() {
        return Ok(AsyncOperation::ready(decision(obstacle)));
    }
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        Ok(decision(observe(&runner, &probe).await.err()))
    }))
}

/// Fails with the reason, unless every peer of every node and every validator is in the node list.
async fn observe(runner: &StepRunner, probe: &ChainProbe) -> Result<(), &'static str> {
    const SILENT: &str = "a node does not respond";
    let is_listed = |identity: &str| probe.node_of(identity).is_some();
    let has_listed_key = |peer: &Value| {
        let url = peer
            .get("enode")
            .and_then(Value::as_str)
            .unwrap_or_default();
        url.trim_start_matches("enode://")
            .split('@')
            .next()
            .is_some_and(is_listed)
    };
    for id in probe.own_ids() {
        let state = probe.state(runner, id).await.ok_or(SILENT)?;
        let peers = probe.call(runner, id, "admin_peers", &json!([])).await;
        let peers = peers.iter().find_map(Value::as_array).ok_or(SILENT)?;
        if !peers.iter().all(has_listed_key)
            || !state.validators.iter().all(|address| is_listed(address))
        {
            return Err("a peer or a validator is not in the node list");
        }
    }
    Ok(())
}

fn decision(obstacle: Option<&str>) -> Report {
    let Some(reason) = obstacle else {
        let note = info(
            NAME,
            "closing: the nodes have only listed peers, and will accept no others",
        );
        return report("", &json!({"options": {OPTION: true}}), vec![note]);
    };
    let message =
        format!("still open: the nodes accept any peer, and `{OPTION}` stays off because {reason}");
    let hint = "when every peer is in the node list, apply `--client-permissioned=true`";
    report("", &json!({}), vec![warning(NAME, "", message).hint(hint)])
}
