//! The explorer `cakeshop`: one pod per chain with a web UI for blocks, accounts and contracts.
//!
//! Cakeshop reads the node list only on its first start, so users must add later nodes in Cakeshop itself. It sends transactions from
//! the nodes' accounts, so the plugin rejects a client that has no accounts.

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Rendered, RenderedBuilder, Topology,
    export_plugin,
};
use quorum_formats::cakeshop::{CakeshopNode, PORT, arguments, nodes_file};
use quorum_formats::tessera_config::THIRD_PARTY_PORT;
use quorum_service::facts::{ClientFacts, known};
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::{CLIENT, EXPLORER, Nodes, auxiliary_pod, container};
use serde_json::json;

/// The name of the container and of its image.
const CONTAINER: &str = "cakeshop";
/// The volume for Cakeshop's database.
const VOLUME: &str = "explorer";
/// The file with the initial node list.
const FILE: &str = "cakeshop-nodes.json";

/// A session of the `cakeshop` plugin.
#[derive(Debug)]
pub struct Cakeshop {
    nodes: Nodes,
}

fn ports() -> Vec<Port> {
    vec![container::port("explorer", PORT, "clients", "explorer")]
}

impl Plugin for Cakeshop {
    fn descriptor() -> Descriptor {
        Descriptor {
            needs: vec![container::need(
                Phase::Render,
                CLIENT,
                Phase::Provision,
                "node",
                true,
            )],
            ports: ports(),
            resources: container::requests("100m", "512Mi"),
            ..auxiliary_pod::descriptor(
                EXPLORER,
                CONTAINER,
                "explorer: Cakeshop, a web UI for blocks and contracts on port 8080",
                "quorumengineering/cakeshop:0.12.1",
                (VOLUME, "1Gi"),
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let here = self.nodes.subject(&at.call.subject)?;
        let first = self.nodes.own().next();
        let client = first.and_then(|node| known::<ClientFacts>(at.host, &node.id, CLIENT));
        if client.is_some_and(|client| client.account_address.is_none()) {
            return Err(refuse_with(
                "account",
                "",
                "Cakeshop sends transactions from node accounts, but this client has no accounts",
                "remove `--explorer`; to connect another explorer, list the JSON-RPC endpoints with: kubectl chain run endpoints",
            ));
        }
        let list = auxiliary_pod::map_own_nodes(&self.nodes, here, "rpc", |node, host, rpc| {
            CakeshopNode::new(&node.name, host, rpc, THIRD_PARTY_PORT)
        })?;
        let mut command = vec!["java".to_owned()];
        command.extend(arguments(&format!("/etc/quorum/{FILE}"), "/cakeshop/data"));
        let probe = |failures: u32| json!({"tcpSocket": {"port": "explorer"}, "periodSeconds": 5, "failureThreshold": failures});
        Ok(RenderedBuilder::new()
            .file(FILE, nodes_file(&list).map_err(fault_at("nodes", ""))?)
            .container(&json!({
                "name": CONTAINER,
                "image": at.image(CONTAINER),
                "command": command,
                "workingDir": "/cakeshop/data",
                "env": [{"name": "HOME", "value": "/cakeshop/data"}],
                "ports": container::ports(&ports()),
                "startupProbe": probe(60),
                "readinessProbe": probe(3),
            }))
            .volume(CONTAINER, "/cakeshop/data", VOLUME, "cakeshop")
            .bind(
                CONTAINER,
                &format!("/etc/quorum/{FILE}"),
                at.own(FILE),
                Delivery::Live,
                Change::Wait,
            )
            .build())
    }
}

export_plugin!(Cakeshop);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::{Value, from_slice};
    use chain_plugin_sdk::{Content, TestHost};
    use quorum_service::fixture;

    #[test]
    fn it_knows_every_node_by_its_service() {
        let call = TestHost::call(
            "explorer/explorer",
            EXPLORER,
            &json!({}),
            &[(CONTAINER, "c:1")],
        );
        let host = TestHost::new();
        let rendered = Cakeshop::open(fixture::with_auxiliary_pod(2, EXPLORER))
            .unwrap()
            .render(&host.at(&call))
            .unwrap();
        let Content::Bytes(list) = &rendered.files[0].content else {
            panic!("no bytes")
        };
        let list: Value = from_slice(list).unwrap();
        assert_eq!(list.as_array().unwrap().len(), 2);
        assert_eq!(list[1]["rpcUrl"], "http://demo-node1:8545");
        assert_eq!(list[1]["transactionManagerUrl"], "http://demo-node1:9080");
        assert!(!rendered.fragments[0].body.contains("node1"));
    }

    #[test]
    fn a_client_without_accounts_is_refused() {
        let mut client = json!(fixture::client(0));
        client.as_object_mut().unwrap().remove("accountAddress");
        let host = TestHost::new().fact("node/node0", CLIENT, &client);
        let call = TestHost::call(
            "explorer/explorer",
            EXPLORER,
            &json!({}),
            &[(CONTAINER, "c:1")],
        );
        let session = Cakeshop::open(fixture::with_auxiliary_pod(1, EXPLORER)).unwrap();
        let fault = session.render(&host.at(&call)).unwrap_err();
        assert!(fault[0].message.contains("has no accounts"));
    }
}
