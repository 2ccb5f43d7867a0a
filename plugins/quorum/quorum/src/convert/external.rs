//! The `external_nodes` list of qubernetes. Imports another party's nodes as a bundle, and exports this party's nodes for a party that
//! still uses qubernetes.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Blob, Diagnostics, Host, Subject, Topology};
use quorum_formats::enode::{Endpoint, Enode};
use quorum_formats::qubernetes::{ExternalNode, Qubernetes};
use quorum_service::facts::{ClientFacts, text};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::privacy::PEERS;
use quorum_service::{CHAIN, CLIENT, Nodes, P2P, RAFT_ENDPOINT, RAFT_PORT, RELEASE, STACK};
use serde_json::{Value, json};

use super::notes::Notes;
use super::{QUBERNETES, fault};
use crate::names;

/// The default name of the other party. The file does not contain one.
const DEFAULT_PARTY: &str = "external";
/// The name of the exported file.
const FILE: &str = "external_nodes.yaml";

/// Converts a file of external nodes to another party's bundle.
pub fn read(text: &str) -> Result<(Value, Diagnostics), Diagnostics> {
    let read = Qubernetes::parse_external(text).map_err(|error| fault(&error))?;
    let mut notes = Notes::of(text, &read.ignored_keys).map_err(|error| fault(&error))?;
    let mut taken = BTreeSet::new();
    let mut keys = BTreeSet::new();
    let mut subjects = Vec::new();
    for (index, node) in read.nodes.iter().enumerate() {
        if !keys.insert(node.enode.id) {
            return Err(entry_error(
                node,
                index,
                "Enode_Url",
                "another entry has the same node key",
            ));
        }
        let name = name(node, index, &mut taken);
        subjects.push(subject(node, index, &name)?);
    }
    notes.info(
        "the file has no chain name, party name or genesis block; set the names with `kubectl chain join -f FILE \
         --chain NAME --party NAME`, and add --client-genesis FILE if the chain does not exist yet",
    );
    let bundle = json!({
        "apiVersion": "chain.dev/v1alpha1", "kind": "Bundle",
        "metadata": {"name": CHAIN, "party": DEFAULT_PARTY},
        "spec": {"stack": STACK, "release": RELEASE, "subjects": subjects},
    });
    Ok((bundle, notes.into_diagnostics()))
}

/// Warns about external nodes in a network's file, because they must be joined separately.
pub fn warn_of_external_nodes(read: &Qubernetes, notes: &mut Notes) {
    if read.external_nodes.is_empty() {
        return;
    }
    notes.warn(
        "/external_nodes",
        "nodes of other parties are not part of chain.yaml",
        Some("move them to a separate file, create the chain, then run: kubectl chain join -f FILE --chain NAME --party NAME"),
    );
}

fn entry_error(node: &ExternalNode, index: usize, key: &str, message: &str) -> Diagnostics {
    let path = format!("/external_nodes/{index}/{key}");
    refuse(QUBERNETES, &path, format!("line {}: {message}", node.line))
}

/// Returns a unique name for a node, based on its name in the file if that is a valid DNS label.
fn name(node: &ExternalNode, index: usize, taken: &mut BTreeSet<String>) -> String {
    let given = node.name.clone();
    let mut name = given
        .filter(|name| names::dns_label_error(name).is_none())
        .unwrap_or_else(|| format!("node{index}"));
    while !taken.insert(name.clone()) {
        name = format!("{name}-{index}");
    }
    name
}

fn subject(node: &ExternalNode, index: usize, name: &str) -> Result<Value, Diagnostics> {
    let Some(endpoint) = &node.enode.endpoint else {
        return Err(entry_error(
            node,
            index,
            "Enode_Url",
            "missing host; expected enode://<128 hex digits>@<host>:<port>",
        ));
    };
    let address = node.enode.id.address();
    if let Some(said) = node.address.filter(|said| *said != address) {
        let message =
            format!("{said} does not match {address}, the address of the key in Enode_Url");
        return Err(entry_error(node, index, "Node_Acct_Addr", &message));
    }
    let mut endpoints =
        vec![json!({"port": P2P, "address": host_port(&endpoint.host, endpoint.port)})];
    if let Some(port) = endpoint.raft_port {
        endpoints.push(json!({"port": RAFT_ENDPOINT, "address": host_port(&endpoint.host, port)}));
    }
    if let Some(url) = &node.tm_url {
        let address = host_and_port(url).ok_or_else(|| {
            let message = format!("invalid address {url:?}: expected <host>:<port>");
            entry_error(node, index, "Tm_Url", &message)
        })?;
        endpoints.push(json!({"port": PEERS, "address": address}));
    }
    let facts = ClientFacts {
        node_id: node.enode.id.to_string(),
        node_address: address.to_string(),
        account_address: None,
        enode: node.enode.to_string(),
    };
    let facts: Value = serde_json::from_str(&text(&facts)).unwrap_or_default();
    Ok(json!({
        "id": format!("node/{name}"), "kind": "node", "name": name, "parent": CHAIN, "ordinal": index,
        "endpoints": endpoints, "facts": {CLIENT: facts},
    }))
}

/// Extracts a privacy manager's `host:port`, which may be written as a URL.
fn host_and_port(url: &str) -> Option<&str> {
    let url = url.trim();
    let rest = url
        .strip_prefix("http://")
        .or_else(|| url.strip_prefix("https://"));
    let address = rest.unwrap_or(url).trim_end_matches('/');
    let (host, port) = address.rsplit_once(':')?;
    let good = !host.is_empty()
        && !host.contains('/')
        && port.parse::<u16>().is_ok_and(|number| number > 0);
    good.then_some(address)
}

fn host_port(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// Exports this party's nodes as a file for another party.
pub fn write(all: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
    let nodes = Nodes::new(all);
    let list = nodes
        .own()
        .map(|node| external(node, host))
        .collect::<Result<Vec<_>, _>>()?;
    if list.is_empty() {
        return Err(refuse(QUBERNETES, "", "the chain has no nodes of its own"));
    }
    Ok(vec![Blob {
        name: FILE.to_owned(),
        bytes: Qubernetes::render_external(&list).into_bytes(),
    }])
}

fn external(node: &Subject, host: &dyn Host) -> Result<ExternalNode, Diagnostics> {
    let (_, facts) = host
        .facts(&node.id, CLIENT)
        .into_iter()
        .next()
        .ok_or_else(|| {
            let message = format!("the keys of {} have not been generated yet", node.id);
            refuse_with(QUBERNETES, "", message, "run `kubectl chain apply` first")
        })?;
    let facts: ClientFacts = serde_json::from_str(&facts).map_err(fault_at("facts", ""))?;
    let id: quorum_formats::enode::NodeId =
        facts.node_id.parse().map_err(fault_at("node-id", ""))?;
    let outside = |port: &str| {
        let endpoint = node
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == port)?;
        endpoint.outside.clone()
    };
    let place = outside(P2P).and_then(|address| {
        let (host, port) = address.rsplit_once(':')?;
        Some((host.to_owned(), port.parse::<u16>().ok()?))
    });
    let Some((at, port)) = place else {
        return Err(refuse_with(
            QUBERNETES,
            "",
            format!(
                "{} has no external address that peers can connect to",
                node.id
            ),
            "use `--expose-type LoadBalancer`, or `--expose-type NodePort` with `--host`",
        ));
    };
    let raft = outside(RAFT_ENDPOINT)
        .and_then(|address| address.rsplit_once(':')?.1.parse().ok())
        .unwrap_or(RAFT_PORT);
    let at = at.trim_start_matches('[').trim_end_matches(']');
    let endpoint = Endpoint::listed(at, port, raft).map_err(fault_at("enode", ""))?;
    Ok(ExternalNode {
        line: 0,
        name: Some(node.name.clone()),
        enode: Enode::new(id, endpoint),
        tm_url: outside(PEERS),
        address: Some(id.address()),
    })
}
