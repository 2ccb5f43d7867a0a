//! The hook `clone`. A copy keeps all identities, because its channels trust no others.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::clone::{Answer, Arguments, LastBlock};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use fabric_service::fault::{at as fault_at, refuse};
use fabric_service::{Network, kind, role};

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::OperationContext;

/// The name of the hook.
pub const NAME: &str = "clone-routes";

/// Starts one step of the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let network = Network::new(topology)?;
    if serde_json::from_str::<Arguments>(&request.args).map_err(fault_at("args", ""))?
        == Arguments::Plan
    {
        return Ok(AsyncOperation::ready(Report::from_table(&plan(&network)?)));
    }
    let context = OperationContext::gather(network, request, host, true)?;
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let (context, mut answer) = (context.with_runner(runner), Answer::default());
            for channel in &context.channels {
                let header = blocks::fetch(&context, channel, BlockSelector::Newest)
                    .await?
                    .header
                    .unwrap_or_default();
                let hash =
                    crate::client::journal::hex(&fabric_channel::block::block_header_hash(&header));
                answer.ledgers.insert(
                    channel.name.clone(),
                    LastBlock {
                        height: header.number + 1,
                        hash,
                    },
                );
            }
            Ok(Report::from_table(&answer))
        },
    ))
}

fn plan(network: &Network) -> Result<Answer, Diagnostics> {
    if network.of_kind(kind::KAFKA).next().is_some() {
        return Err(refuse(
            NAME,
            "",
            "cannot copy a network with Kafka, because orderers reach their brokers without a proxy",
        ));
    }
    if network
        .service(role::CHAINCODE)
        .is_some_and(|service| service.plugin == "k8s_builder")
    {
        return Err(refuse(
            NAME,
            "",
            "cannot copy a network with `k8s_builder`, because its peers need the Kubernetes API",
        ));
    }
    Ok(Answer {
        routed_kinds: [kind::ORDERER, kind::PEER, kind::CLI]
            .map(str::to_owned)
            .into(),
        downloading_kinds: [kind::SERVER, kind::DOCKER].map(str::to_owned).into(),
        ..Answer::default()
    })
}
