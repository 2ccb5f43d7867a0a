//! The features that the stack plugin provides on behalf of a third-party client plugin.
//!
//! Every client gets the [`operations`]. A client that lists the stack under `needs` in its descriptor also gets the [`genesis`] file,
//! funded accounts, the peer list and the RPC proxy.
//!
//! The Besu and GoQuorum plugins call the shared code directly instead, because existing chains store their keys, files and votes under the
//! client's role.

pub mod genesis;
pub mod operations;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase};
use chain_plugin_sdk::{CallContext, Diagnostics, Provisioned, RenderedBuilder, Subject};
use quorum_service::container::need;
use quorum_service::facts::{self, ClientFacts};
use quorum_service::fault::{at as fault_at, refuse};
use quorum_service::nodes::plain_enode;
use quorum_service::rpc_policy::{APPLICATION_APIS, Policy};
use quorum_service::{
    CHAIN, CLIENT, CONSENSUS, Nodes, STACK_ROLE, api_keys, funded_account, rpc_proxy,
};
use serde_json::{Map, Value, json};

use crate::rpc_service::proxy_port;

/// The JSON-RPC port that the proxy's start script expects.
const RPC_PORT: u16 = 8545;

/// Extends the stack's descriptor with the features that the stack provides for third-party clients.
pub fn declare(mut stack: Descriptor) -> Descriptor {
    let phases = [Phase::Provision, Phase::Configure];
    stack
        .on
        .extend(phases.map(|phase| (phase, vec![CHAIN.to_owned()])));
    stack.needs.extend([
        need(Phase::Configure, CLIENT, Phase::Provision, "node", true),
        need(Phase::Configure, CONSENSUS, Phase::Configure, CHAIN, true),
    ]);
    let accounts = funded_account::kept()
        .into_iter()
        .filter(|item| item.kinds == [CHAIN]);
    stack.kept.extend(accounts.map(|item| KeptSpec {
        share: Vec::new(),
        ..item
    }));
    stack.images.push(rpc_proxy::image());
    stack
        .permissions
        .push(format!("exec:{}", operations::CONTAINER));
    let mut defaults = Map::new();
    for operation in operations::all() {
        let roles = if operation.hook == "quorum" {
            json!([CLIENT, CONSENSUS])
        } else {
            json!([CLIENT])
        };
        defaults.insert(operation.name.clone(), roles);
        stack.operations.push(operation);
    }
    let inheritance = json!({
        "operations": defaults,
        "onDemand": {"role": CLIENT, "phases": phases, "images": [rpc_proxy::NAME]},
        "features": {CLIENT: features(), CONSENSUS: [{
            "name": "quorum checks with the current members (hook `quorum`)",
            "requires": ["fact:identity=node", "fact:identity=account", "hook:quorum"],
        }]},
    });
    if let Some(schema) = stack.options.as_object_mut() {
        schema.insert("x-chain-inheritance".to_owned(), inheritance);
    }
    api_keys::declare(stack)
}

/// Lists the optional features, such as validator health checks. Each entry names the facts or hooks through which a client plugin can
/// enable the feature.
fn features() -> Value {
    json!([
        {
            "name": "health checks of the validators", "hint": "add the chain fact `rpcNamespace`",
            "requires": ["fact:rpcNamespace", "fact:votes", "fact:membersMethod"],
        },
        {
            "name": "repair of a forked node", "hint": "add the node fact `dataFolders`",
            "requires": ["fact:dataFolders", "hook:repair"],
        },
        {
            "name": "rotation of node keys", "hint": "declare a replaceable key named `node`",
            "requires": ["key:node", "key:nodekey", "hook:rotate"],
        },
        {
            "name": "funded accounts", "hint": "list `stack` under `needs`, and mount its genesis.json",
            "requires": ["needs:stack", "kept:funded-key"],
        },
        {
            "name": "the RPC proxy", "hint": "list `stack` under `needs`, and declare the port `rpc-proxy`",
            "requires": ["port:rpc-proxy needs:stack", "port:rpc-proxy image:rpc-proxy"],
        },
        {
            "name": "`run restart-validators`", "hint": "name the main container `client`",
            "requires": ["container:client", "operation:restart-validators"],
        },
        {"name": "a ban on replaced node keys (hook `rotate`)", "requires": ["hook:rotate"]},
        {"name": "metrics and alerts (hook `metrics`)", "requires": ["hook:metrics"]},
        {"name": "`run drop-transaction`", "requires": ["operation:drop-transaction"]},
        {"name": "minimal backups", "requires": ["plugin:besu", "plugin:goquorum"]},
    ])
}

/// Generates the funded accounts, and publishes the address at which the client must serve JSON-RPC. Fails if the client declares different
/// port numbers than the RPC proxy requires.
pub fn provision(nodes: &Nodes, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
    if let Some(key) = api_keys::provision(nodes, at) {
        return Ok(key);
    }
    let port = nodes
        .extra
        .port(CLIENT, "rpc")
        .map_or(RPC_PORT, |port| port.number);
    let (proxy, expected) = (proxy_port(nodes), rpc_proxy::port().number);
    if proxy.is_some_and(|proxy| proxy.number != expected || port != RPC_PORT) {
        let message = format!(
            "the RPC proxy requires that the client declares the ports `rpc` as {RPC_PORT} and `rpc-proxy` as {expected}"
        );
        return Err(refuse("ports", "", message));
    }
    let policy = Policy::of_chain(&nodes.extra);
    let guarded = proxy.and(policy.as_ref()).and_then(Policy::client_address);
    let mut provisioned = facts::provisioned(&json!({
        "rpcHost": guarded.map_or("0.0.0.0", |(host, _)| host),
        "rpcPort": guarded.and_then(|(_, number)| number.parse::<u16>().ok()).unwrap_or(port),
        "rpcApis": policy.map_or_else(|| APPLICATION_APIS.join(","), |policy| policy.apis.join(",")),
    }));
    if genesis::existing(at).is_none() {
        provisioned.keep = funded_account::provision(nodes, at)?.keep;
    }
    Ok(provisioned)
}

/// Adds the peer list and the RPC proxy, if the client lists the stack under `needs` in its descriptor.
pub fn render(
    mut builder: RenderedBuilder,
    nodes: &Nodes,
    subject: &Subject,
    at: &CallContext<'_>,
) -> Result<RenderedBuilder, Diagnostics> {
    if at.host.facts(CHAIN, STACK_ROLE).is_empty() {
        return Ok(builder);
    }
    if subject.kind == CHAIN {
        let peers: Result<Vec<_>, _> = nodes.all().map(|node| enode(nodes, node, at)).collect();
        builder = builder.file("static-nodes.json", format!("{:#}\n", Value::from(peers?)));
    }
    let policy = proxy_port(nodes).and(Policy::of_chain(&nodes.extra));
    Ok(match (policy, subject.kind.as_str()) {
        (Some(_), CHAIN) => rpc_proxy::add_files(builder, nodes, at)?,
        (Some(policy), "node") => rpc_proxy::add_sidecar(builder, nodes, subject, at, &policy),
        _ => builder,
    })
}

/// Returns a node's enode URL, with an address that other clusters and parties can reach. The query string is copied from the URL in the
/// client's facts.
fn enode(nodes: &Nodes, node: &Subject, at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let client: ClientFacts = at.fact(&node.id, CLIENT)?;
    let id = client.node_id.parse().map_err(fault_at("enode", ""))?;
    let url = plain_enode(nodes, node, id)?.to_string();
    let parts: Vec<&str> = url
        .split('?')
        .take(1)
        .chain(client.enode.split('?').skip(1))
        .collect();
    Ok(parts.join("?"))
}
