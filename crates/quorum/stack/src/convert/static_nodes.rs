//! Reads and writes `static-nodes.json`, the node list of an operator who runs Besu or GoQuorum without kubectl-chain.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Blob, Diagnostics, Host, Topology};
use quorum_formats::enode::{Endpoint, Enode};
use quorum_formats::genesis::besu;
use quorum_formats::genesis::block::File;
use quorum_formats::genesis::summary::Summary;
use quorum_formats::node_list::NodeList;
use quorum_formats::yaml::word_list;
use quorum_service::bootnodes::{ENTRY, FROM_NODE_LIST, add_distinct, host_name};
use quorum_service::facts::{ClientFacts, known};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::genesis_header::later_fields;
use quorum_service::{CHAIN, CLIENT, EVM_RELEASE, Nodes, P2P, RAFT_ENDPOINT, RELEASE};
use serde_json::{Value, json};

use super::genesis::Genesis;
use super::{Client, Notes, text};

/// The name of the format.
pub const STATIC_NODES: &str = "static-nodes";

/// The maximum number of entries in a list.
const MAX_NODES: usize = 1000;

/// Converts another operator's `static-nodes.json` to a bundle, which is the public description of that operator's nodes. `files` holds the
/// node list and, optionally, the genesis file. Without a genesis file, `client` determines the bundle's stack.
pub(super) fn read(
    files: &[Blob],
    client: Client,
    notes: &mut Notes,
) -> Result<Value, Diagnostics> {
    let (list, genesis) = match files {
        [list] => (list, None),
        [list, genesis] => (list, Some(genesis)),
        _ => {
            let message = "expected one node list, and at most one genesis file";
            return Err(refuse_with(
                STATIC_NODES,
                "",
                message,
                "join one party at a time",
            ));
        }
    };
    let enodes = dialable(list, notes)?;
    let Some(first) = enodes.first() else {
        let message = format!("{} lists no node with a valid key and address", list.name);
        return Err(refuse_with(
            STATIC_NODES,
            "",
            message,
            format!("each entry must be {ENTRY}"),
        ));
    };
    let mut names = BTreeSet::new();
    let subjects = enodes.iter().zip(0..).map(|(enode, ordinal)| {
        // Derive the node's name from its public key, so that the name stays the same when the list changes.
        let mut name = format!("node-{:.8}", enode.id.to_string());
        if !names.insert(name.clone()) {
            name = format!("{name}-{ordinal}");
        }
        subject(enode, &name, ordinal)
    });
    let mut subjects: Vec<Value> = subjects.collect();
    let network = genesis.map(network).transpose()?;
    let (client, fingerprint) =
        network.map_or((client, None), |(client, hash)| (client, Some(hash)));
    let facts = subjects
        .first_mut()
        .and_then(|subject| subject.get_mut("facts")?.as_object_mut());
    if let Some((facts, genesis)) = facts.zip(genesis) {
        facts.insert(
            "chain.dev/files".to_owned(),
            json!({CLIENT: {"genesis": genesis.name}}),
        );
    }
    let release = if client == Client::Besu {
        EVM_RELEASE
    } else {
        RELEASE
    };
    Ok(json!({
        "apiVersion": "chain.dev/v1alpha1", "kind": "Bundle",
        "metadata": {"name": "", "party": format!("party-{:.6}", first.id.to_string())},
        "spec": {"stack": client.stack(), "release": release, "fingerprint": fingerprint, "subjects": subjects},
    }))
}

/// Returns the distinct nodes that have a TCP port, and warns about the other entries.
fn dialable(list: &Blob, notes: &mut Notes) -> Result<Vec<Enode>, Diagnostics> {
    let entries = word_list(text(list)?);
    if entries.len() > MAX_NODES {
        let message = format!("{} has more than {MAX_NODES} entries", list.name);
        return Err(refuse(STATIC_NODES, "", message));
    }
    let mut enodes = Vec::new();
    for (entry, number) in entries.iter().zip(1_usize..) {
        let reason = match Enode::parse_lenient(entry) {
            Ok(enode)
                if enode
                    .endpoint
                    .as_ref()
                    .is_some_and(|endpoint| endpoint.port != 0) =>
            {
                notes.0.extend(add_distinct(&mut enodes, enode, ""));
                continue;
            }
            Ok(_) => "it has no address with a TCP port".to_owned(),
            Err(error) => format!("{:.300}", error.to_string()),
        };
        notes.warn(format!(
            "ignoring entry {number} of {}: {reason}",
            list.name
        ));
    }
    Ok(enodes)
}

/// Converts one enode URL from the list to a node description. The list does not say which nodes are validators. So the node counts as a
/// non-validator until the running chain reports otherwise.
fn subject(enode: &Enode, name: &str, ordinal: u32) -> Value {
    let endpoints = enode.endpoint.iter().flat_map(|endpoint| {
        let ports = [
            (P2P, Some(endpoint.port)),
            (RAFT_ENDPOINT, endpoint.raft_port),
        ];
        ports.into_iter().filter_map(|(name, port)| {
            let address = Endpoint {
                host: endpoint.host.clone(),
                port: port?,
                discovery_port: None,
                raft_port: None,
            };
            Some(json!({"port": name, "address": address.to_string()}))
        })
    });
    let facts = ClientFacts {
        node_id: enode.id.to_string(),
        node_address: enode.id.address().to_string(),
        account_address: None,
        enode: enode.to_string(),
    };
    json!({
        "id": format!("node/{name}"), "kind": "node", "name": name, "parent": CHAIN, "ordinal": ordinal,
        "extra": {FROM_NODE_LIST: true, "options": {"validator": false}},
        "endpoints": endpoints.collect::<Vec<_>>(), "facts": {CLIENT: facts},
    })
}

/// Returns the client (Besu or GoQuorum) that a genesis file was written for, and the hash of block 0. That hash identifies the chain.
fn network(file: &Blob) -> Result<(Client, String), Diagnostics> {
    let source = text(file)?;
    let genesis = Genesis::parse(&file.name, source).ok();
    let Some(genesis) = genesis.filter(|genesis| genesis.field("config").is_some()) else {
        let message = format!(
            "{} is not a genesis file: expected a JSON object with `config`",
            file.name
        );
        return Err(refuse_with(
            STATIC_NODES,
            "",
            message,
            "pass one node list, and the genesis file of its network",
        ));
    };
    let invalid = |error| refuse(STATIC_NODES, "", format!("invalid {}: {error}", file.name));
    let client = genesis.client();
    let hash = if client == Client::GoQuorum {
        Summary::parse(source).map_err(invalid)?.hash
    } else {
        let block = besu::parse(source).map_err(invalid)?;
        block.unfiltered_hash(later_fields(
            &File::fields(source).map_err(invalid)?,
            &block,
        )?)
    };
    Ok((client, hash.to_string()))
}

/// Lists this party's nodes at their external addresses.
pub fn write(topology: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
    let nodes = Nodes::new(topology);
    let enodes = nodes.own().map(|node| {
        let facts: Option<ClientFacts> = known(host, &node.id, CLIENT);
        let (facts, (name, port)) =
            facts.zip(nodes.address_outside(node, P2P)).ok_or_else(|| {
                let message = format!("{} has no key or no external address", node.name);
                refuse(STATIC_NODES, "", message)
            })?;
        let id = facts.node_id.parse().map_err(fault_at("node-id", ""))?;
        let endpoint = Endpoint {
            host: name.trim_matches(['[', ']']).to_owned(),
            port,
            discovery_port: Some(0),
            // Besu rejects a URL with a Raft port.
            raft_port: nodes
                .address_outside(node, RAFT_ENDPOINT)
                .map(|(_, port)| port),
        };
        Ok(Enode::new(id, endpoint))
    });
    let enodes = enodes.collect::<Result<_, Diagnostics>>()?;
    let list = NodeList::new(enodes).map_err(fault_at("node-list", ""))?;
    let mut files = vec![Blob {
        name: format!("{STATIC_NODES}.json"),
        bytes: format!("{}\n", list.render().trim_end()).into_bytes(),
    }];
    let client = nodes.extra.service(CLIENT);
    let is_goquorum = client.is_some_and(|client| client.plugin == "goquorum");
    if let Some(name) = list
        .nodes()
        .iter()
        .find_map(host_name)
        .filter(|_| !is_goquorum)
    {
        let warning = format!(
            "the list has the host name {name}; Besu reads it only with --Xdns-enabled=true --Xdns-update-enabled=true"
        );
        files.push(Blob {
            name: ".warning".to_owned(),
            bytes: warning.into_bytes(),
        });
    }
    Ok(files)
}
