//! The stack's part of the hook `clone`, which applies to every client.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::clone::{Answer, Arguments, LastBlock};
use chain_plugin_sdk::{Diagnostics, Host, Request, Topology};
use quorum_service::fault::{at as fault_at, refuse};
use quorum_service::operation::report;
use quorum_service::probe::ChainProbe;
use serde_json::{Value, json};

/// The name of the operation.
pub const NAME: &str = "clone-ledger";

/// Refuses a chain whose addresses a copy cannot route, and reports the last block that the backup has recorded.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let probe = ChainProbe::new(topology, host)?;
    let height = match serde_json::from_str(&request.args).map_err(fault_at("args", ""))? {
        Arguments::Plan
            if probe.is_raft()
                && (probe.nodes.extra.peers_outside() || probe.nodes.clusters().len() > 1) =>
        {
            return Err(refuse(
                NAME,
                "",
                "cannot copy a Raft chain whose nodes use external addresses, because its log records them",
            ));
        }
        Arguments::Finish { heights, .. } => heights.into_values().next(),
        _ => None,
    };
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let mut answer = Answer::default();
            for (height, node) in height
                .iter()
                .flat_map(|height| probe.own_ids().map(move |node| (*height, node)))
            {
                let block = probe
                    .call(
                        &runner,
                        node,
                        "eth_getBlockByNumber",
                        &json!([format!("{height:#x}"), false]),
                    )
                    .await;
                if let Some(hash) = block
                    .iter()
                    .find_map(|block| block.get("hash").and_then(Value::as_str))
                {
                    answer.ledgers.insert(
                        String::new(),
                        LastBlock {
                            height,
                            hash: hash.to_owned(),
                        },
                    );
                    break;
                }
            }
            Ok(report("", &json!(answer), Vec::new()))
        },
    ))
}
