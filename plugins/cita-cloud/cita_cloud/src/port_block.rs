//! Gives each node a fixed range of nine consecutive external ports, called a port block. The ports have the same order as in the
//! `multi_cluster` mode of `runner_k8s`. All parties know these ports before any Service exists, so files can be rendered without access to
//! the other clusters.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{Diagnostics, Subject, error};
use serde::Deserialize;

use crate::exposure::{Exposure, ServiceType};
use crate::objects::{protocol, service_port};

/// The names of a node's nine external ports, from the lowest port number to the highest.
const ORDER: [&str; 9] = [
    "network",
    "sync",
    "rpc",
    "call",
    "process",
    "exporter",
    "chaincode",
    "eventhub",
    "debug",
];

/// The number of ports that follow the first port in a node's port range.
const MORE: u16 = 8;

/// The name of the field that holds the first port of a node's port range. The node's options and its `extra` data both use this name.
const KEY: &str = "portBlock";

/// Returns the external port number for a port name, within the port range that starts at port `first`.
pub fn outside(first: u16, port: &str) -> Option<u16> {
    let place = ORDER.iter().position(|name| *name == port)?;
    first.checked_add(u16::try_from(place).ok()?)
}

/// Returns the first port of a node's fixed port range, if the node has such a range.
pub fn of(node: &Subject) -> Option<u16> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Extra {
        port_block: Option<u16>,
    }
    let extra: Extra = serde_json::from_str(&node.extra).ok()?;
    extra.port_block
}

/// Stores the first port of a node's fixed port range in the node's `extra` data.
pub fn remember(extra: &mut Value, first: Option<u16>) {
    if let (Some(first), Some(map)) = (first, extra.as_object_mut()) {
        map.insert(KEY.to_owned(), json!(first));
    }
}

/// A node's fixed range of external ports, as given in the chain spec.
struct Block {
    first: u16,
    path: String,
    /// The cluster or host on which the ports are allocated.
    place: String,
}

impl Block {
    fn overlaps(&self, first: u32, last: u32) -> bool {
        u32::from(self.first) <= last && first <= self.last()
    }

    fn last(&self) -> u32 {
        u32::from(self.first) + u32::from(MORE)
    }
}

/// Returns the first port of each node's fixed port range, in spec order. The `taken` argument is the `NodePort` range that the chain
/// already uses for its RPC and executors.
pub fn all(
    spec: &ExpandSpec,
    list: Option<&str>,
    taken: Option<(u32, u32)>,
) -> Result<Vec<Option<u16>>, Diagnostics> {
    let list = list.map(|text| text.split(',').map(str::trim).collect::<Vec<&str>>());
    if let Some(list) = &list
        && list.len() != spec.nodes.len()
    {
        let message = format!(
            "got {} port blocks for {} nodes: expected one per node, in node order",
            list.len(),
            spec.nodes.len()
        );
        return Err(refuse("/options/portBlocks", message));
    }
    let mut blocks: Vec<Block> = Vec::new();
    let mut firsts = Vec::with_capacity(spec.nodes.len());
    for (index, node) in spec.nodes.iter().enumerate() {
        let own = node.options.get(KEY).filter(|value| !value.is_null());
        let (word, path) = match (own, list.as_ref().and_then(|list| list.get(index))) {
            (Some(own), _) => {
                let word = own.as_str().map_or_else(|| own.to_string(), str::to_owned);
                (word, format!("/nodes/{index}/options/{KEY}"))
            }
            (None, Some(word)) => ((*word).to_owned(), "/options/portBlocks".to_owned()),
            (None, None) => {
                firsts.push(None);
                continue;
            }
        };
        let first = word
            .parse()
            .ok()
            .filter(|first| (1..=u16::MAX - MORE).contains(first));
        let Some(first) = first else {
            let message = format!(
                "invalid port block `{word}`: expected the first of nine consecutive ports"
            );
            return Err(refuse(&path, message));
        };
        let cluster = node.cluster.clone().unwrap_or_default();
        let settings = spec.clusters.get(&cluster);
        let of_cluster = settings
            .and_then(|object| object.get("host"))
            .and_then(Value::as_str);
        if node.host.as_deref().or(of_cluster).is_none() {
            let message = format!("the port block at {first} has no host");
            let hint = "set `host` on the node or its cluster to a hostname or IP address";
            return Err(vec![error("port-block", &path, message).hint(hint)]);
        }
        let block = Block {
            first,
            path,
            place: cluster,
        };
        check(&block, &blocks, taken)?;
        blocks.push(block);
        firsts.push(Some(first));
    }
    Ok(firsts)
}

/// Refuses a node's port range if it overlaps another node's range in the same cluster, or the ports that the chain already uses (`taken`).
fn check(block: &Block, others: &[Block], taken: Option<(u32, u32)>) -> Result<(), Diagnostics> {
    let own = format!("ports {} to {}", block.first, block.last());
    let same = others
        .iter()
        .filter(|other| other.place == block.place)
        .find(|other| block.overlaps(u32::from(other.first), other.last()));
    if let Some(other) = same {
        let message = format!(
            "{own} overlap with another node's ports, {} to {}",
            other.first,
            other.last()
        );
        return Err(refuse(&block.path, message));
    }
    match taken.filter(|(first, last)| block.overlaps(*first, *last)) {
        Some((first, last)) => {
            let message = format!(
                "{own} overlap with ports {first} to {last}, which the chain uses for its RPC and executors"
            );
            Err(refuse(&block.path, message))
        }
        None => Ok(()),
    }
}

fn refuse(path: &str, message: String) -> Diagnostics {
    vec![error("port-block", path, message)]
}

/// Returns the Service port entries for a node's fixed port range, and the `NodePorts` that the entries use.
pub fn service_ports(first: u16, ports: &[Port], exposure: &Exposure) -> (Vec<Value>, Vec<u16>) {
    let mut node_ports = Vec::new();
    let entries = ports.iter().filter_map(|port| {
        let outside = outside(first, &port.name)?;
        if exposure.kind == ServiceType::NodePort {
            node_ports.push(outside);
            return Some(service_port(port, Some(outside)));
        }
        let number = port.number;
        Some(json!({"name": port.name, "port": outside, "targetPort": number, "protocol": protocol(port)}))
    });
    (entries.collect(), node_ports)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::spec;

    fn told(list: Option<&str>, own: &[Value]) -> Result<Vec<Option<u16>>, (String, String)> {
        let mut spec = spec(own.len());
        for (node, own) in spec.nodes.iter_mut().zip(own) {
            node.host = Some("a.example".to_owned());
            node.options = json!({"portBlock": own});
        }
        all(&spec, list, Some((30004, 30019))).map_err(|mut faults| {
            let fault = faults.remove(0);
            (fault.path, fault.message)
        })
    }

    #[test]
    fn ports_are_counted_as_the_original_counts_them() {
        let ports = ["network", "sync", "rpc", "call", "debug"].map(|port| outside(31000, port));
        assert_eq!(ports, [31000, 31001, 31002, 31003, 31008].map(Some));
        assert_eq!(outside(31000, "storage"), None);
    }

    #[test]
    fn a_node_has_its_own_block_or_its_place_in_the_list() {
        let none = Value::Null;
        assert_eq!(told(None, std::slice::from_ref(&none)), Ok(vec![None]));
        let both = told(Some("31000, 31009"), &[none.clone(), json!(32000)]);
        assert_eq!(both, Ok(vec![Some(31000), Some(32000)]));
    }

    #[test]
    fn lists_of_other_lengths_and_overlapping_blocks_are_refused_where_they_stand() {
        let none = || Value::Null;
        let (path, said) = told(Some("31000"), &[none(), none()]).unwrap_err();
        assert_eq!(path, "/options/portBlocks");
        assert!(said.contains("1 port blocks for 2 nodes"), "{said}");
        let (path, said) = told(None, &[json!(31000), json!(31008)]).unwrap_err();
        assert_eq!(path, "/nodes/1/options/portBlock");
        assert!(said.contains("31000 to 31008"), "{said}");
        assert!(told(None, &[json!(31000), json!(31009)]).is_ok());
        let (_, said) = told(None, &[json!(30010)]).unwrap_err();
        assert!(said.contains("its RPC"), "{said}");
        for wrong in [json!(0), json!("a"), json!(65528)] {
            assert!(told(None, &[wrong]).is_err());
        }
        let mut homeless = spec(1);
        homeless.nodes[0].options = json!({"portBlock": 31000});
        let fault = all(&homeless, None, None).unwrap_err().remove(0);
        assert!(fault.message.contains("no host"), "{}", fault.message);
    }
}
