//! RPC nodes, which serve all applications and never vote.

use chain_plugin_sdk::spec::{ExpandSpec, NodeSpec};
use chain_plugin_sdk::{CallContext, Diagnostics, Subject};
use quorum_service::fault::refuse_with;
use quorum_service::nodes::node_option;
use quorum_service::{CHAIN, Nodes, PRIVACY, STACK_ROLE, rpc_policy};
use serde_json::{Value, json};

use crate::options::{self, Options};
use crate::rpc_service;

/// The JSON pointer of the option that adds RPC nodes.
pub const OPTION: &str = "/options/rpcNodes";

/// The name of such a node, without its number.
const PREFIX: &str = "rpc";

/// Returns whether an entry of `nodes` declares an RPC node.
pub fn is_declared(entry: &NodeSpec) -> bool {
    options::unquoted(&entry.options).get("rpc") == Some(&Value::Bool(true))
}

/// Returns the spec with an entry for each node of the option `rpcNodes`, and the `existing` subjects that its entries may match. An
/// entry without a name must not get the key and the volume of a removed RPC node.
pub fn add(
    spec: &ExpandSpec,
    options: &Options,
    existing: &[Subject],
) -> (ExpandSpec, Vec<Subject>) {
    let mut spec = spec.clone();
    spec.nodes
        .extend((0..options.rpc_nodes).map(|number| NodeSpec {
            name: Some(format!("{PREFIX}{number}")),
            options: json!({"rpc": true}),
            ..NodeSpec::default()
        }));
    let is_removed = |node: &&Subject| {
        let number = node.name.strip_prefix(PREFIX);
        number.is_some_and(|number| number.parse::<u32>().is_ok())
            && spec
                .nodes
                .iter()
                .all(|entry| entry.name.as_ref() != Some(&node.name))
    };
    let matching = existing
        .iter()
        .filter(|node| !is_removed(node))
        .cloned()
        .collect();
    (spec, matching)
}

/// Fails if the chain cannot enforce the RPC nodes or the namespaces of a node.
pub fn check(nodes: &Nodes, at: &CallContext<'_>) -> Result<(), Diagnostics> {
    let has_own_apis = nodes
        .own()
        .any(|node| node_option(node, rpc_policy::APIS).is_some());
    let (path, subject) = match (nodes.has_rpc_nodes, has_own_apis) {
        (true, _) => (OPTION, "RPC nodes need"),
        (false, true) => ("/nodes", "a node's `rpcApis` needs"),
        (false, false) => return Ok(()),
    };
    // The stack has facts only if it runs the proxy for a third-party client.
    let (requirement, hint) = if !at.host.facts(CHAIN, STACK_ROLE).is_empty() {
        ("the client besu or goquorum", "remove that setting")
    } else if rpc_service::proxy_port(nodes).is_none() {
        ("the RPC proxy", "add `--rpc-proxy`")
    } else if nodes.has_rpc_nodes && nodes.extra.service(PRIVACY).is_some() {
        (
            "a chain without a privacy manager, because each node has its own private state",
            "use `--rpc-nodes 0`",
        )
    } else {
        return Ok(());
    };
    Err(refuse_with(
        "rpc-nodes",
        path,
        format!("{subject} {requirement}"),
        hint,
    ))
}
