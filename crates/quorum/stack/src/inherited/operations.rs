//! Operations that work with any client, because they use only standard JSON-RPC methods of the consensus protocol. A client plugin can
//! override one by defining an operation with the same name.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::{Group, Groups};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, rotate};
use quorum_formats::enode::NodeId;
use quorum_service::facts::{ConsensusFacts, Identity, known};
use quorum_service::fault::refuse;
use quorum_service::nodes::is_initial_validator;
use quorum_service::{
    CHAIN, CLIENT, CONSENSUS, Nodes, accept, restart_validators, resync, rotation, validators,
    vote, voting,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the client's container. The operation `restart-validators` terminates process 1 in this container.
pub const CONTAINER: &str = "client";

/// Returns the entries for the descriptor.
pub fn all() -> Vec<Operation> {
    let mut operations = voting::operations();
    operations.extend([
        resync::operation(),
        rotate::operation(rotation::NAME),
        restart_validators::operation(CONTAINER),
        accept::operation("run acceptance tests: check that nodes have peers and agree on the genesis block and the chain head"),
    ]);
    operations
}

/// Starts an operation. Fails if its name is unknown.
pub fn start(
    topology: Topology,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    match request.operation.as_str() {
        name @ ("add-validator" | "remove-validator") => {
            vote::start(topology, &request, host, name == "add-validator")
        }
        "validators" => match consensus.filter(|facts| facts.identity == Identity::Number) {
            Some(consensus) => Ok(validators_of_spec(&Nodes::new(topology), &consensus)),
            None => validators::start(topology, &request, host),
        },
        "accept" => accept::start(topology, &request, host),
        restart_validators::NAME => restart_validators::start(topology, &request, host, CONTAINER),
        resync::NAME => {
            let client: Value = known(host, &request.subject, CLIENT).unwrap_or_default();
            let folders = client
                .get("dataFolders")
                .and_then(|paths| Vec::<String>::deserialize(paths).ok());
            resync::start(topology, request, host, &folders.unwrap_or_default())
        }
        rotation::NAME => {
            let identity = consensus.map_or(Identity::Node, |facts| facts.identity);
            rotation::start(
                topology,
                &with_standard_key(request, host, identity)?,
                host,
                false,
            )
        }
        other => Err(refuse(
            "operation",
            "",
            format!("unknown operation {other}"),
        )),
    }
}

/// Answers the `quorum` hook with the initial validators from the spec. Used if the stack cannot ask the running nodes for the current
/// validators.
fn validators_of_spec(nodes: &Nodes, consensus: &ConsensusFacts) -> AsyncOperation {
    let voters = nodes.all().filter(|node| is_initial_validator(node));
    let quorums = vec![Group {
        called: "validators".to_owned(),
        voters: voters.map(|node| node.id.clone()).collect(),
        needed: consensus.rule(),
        ..Group::default()
    }];
    AsyncOperation::ready(Report::from_table(&Groups { quorums }))
}

/// If the request rotates the key that the node votes with, renames that key in the request to the standard name. The rotation includes a
/// validator vote only for the standard name, but a template plugin can give its keys any name.
fn with_standard_key(
    request: Request,
    host: &dyn Host,
    identity: Identity,
) -> Result<Request, Diagnostics> {
    let mut args = rotate::Arguments::<Value>::of(&request)?;
    let address = known::<Value>(host, &args.subject, CLIENT).and_then(|client| {
        let point = client.get("publicKeys")?.get(&args.key)?.as_str()?;
        Some(point.strip_prefix("04")?.parse::<NodeId>().ok()?.address())
    });
    if address.is_some() && address == voting::voting_address(host, &args.subject, identity) {
        args.key = String::from(match identity {
            Identity::Node => rotation::NODE,
            Identity::Account => rotation::ACCOUNT,
            Identity::Number => {
                let message = "a template client cannot replace its node key with this consensus; add a new node, and remove this node";
                return Err(refuse(rotation::NAME, "", message));
            }
        });
    }
    Ok(Request {
        args: json!(args).to_string(),
        ..request
    })
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{TestHost, Turn};
    use quorum_formats::node_key::NodeKey;
    use quorum_service::fixture;

    use super::*;

    fn request(operation: &str, args: &Value) -> Request {
        plugin_pods::fixture::request(operation, CHAIN, "stack", args)
    }

    #[test]
    fn the_voting_key_is_recognized_under_any_name() {
        let id = NodeKey::parse(&"11".repeat(32)).unwrap().id();
        let address = id.address().to_string();
        let facts = json!({
            "nodeId": id.to_string(), "nodeAddress": address, "accountAddress": address, "enode": "",
            "publicKeys": {"mine": format!("04{id}")},
        });
        let host = TestHost::new().fact("node/a", CLIENT, &facts);
        for (key, identity, expected) in [
            ("mine", Identity::Node, Some("node")),
            ("mine", Identity::Account, Some("account")),
            ("mine", Identity::Number, None),
            ("jwt", Identity::Node, Some("jwt")),
        ] {
            let asked = request(rotation::NAME, &json!({"subject": "node/a", "key": key}));
            let renamed = with_standard_key(asked, &host, identity).ok();
            let key = renamed.map(|request| rotate::Arguments::<Value>::of(&request).unwrap().key);
            assert_eq!(key.as_deref(), expected);
        }
    }

    #[test]
    fn an_unknown_consensus_with_numbered_members_needs_more_than_two_thirds() {
        let facts = json!({"kind": "other", "blockPeriodMs": 1, "identity": "number", "members": [],
            "genesis": {"difficulty": "", "mixHash": "", "extraData": ""}});
        let host = TestHost::new().fact(CHAIN, CONSENSUS, &facts);
        let mut run = start(
            fixture::topology(6, 0),
            request("validators", &json!({})),
            &host,
        )
        .unwrap();
        let Turn::Done(report) = run.next(Vec::new()) else {
            panic!("the hook queries a node")
        };
        let groups: Groups = serde_json::from_str(&report.table).unwrap();
        assert_eq!(groups.quorums[0].threshold(), 5);
    }
}
