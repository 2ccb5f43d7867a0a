//! Bootnodes: nodes outside the chain through which a client reaches a network.
//!
//! Clients dial each bootnode as a static peer, which works without UDP and behind NAT. Bootnodes with a discovery port also start peer
//! discovery. A chain with an imported genesis file and a bootnode joins a running network. The validators of that network can be nodes
//! that are not listed in the chain.

use std::net::IpAddr;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Subject, error, warning};
use quorum_formats::enode::{Enode, EnodeError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::facts::known;
use crate::genesis_settings::Imported;
use crate::{CLIENT, Nodes, P2P};

/// The pattern of an entry of the option `bootnodes`.
pub const PATTERN: &str =
    "^enode://(0[xX])?(04)?[0-9a-fA-F]{128}@[^ ,?]+([?][a-z]+=[0-9]+(&[a-z]+=[0-9]+)?)?$";

/// A description of [`PATTERN`] for messages.
#[doc(hidden)]
pub const ENTRY: &str =
    "an enode URL: expected enode://PUBLIC_KEY@HOST:PORT, with a key of 128 hex digits";

/// The JSON key in a node's `extra` that marks a node from an imported node list. Another party runs such a node without kubectl-chain.
#[doc(hidden)]
pub const FROM_NODE_LIST: &str = "fromNodeList";

/// The name of the UDP port for discovery. It has the same number as the port [`P2P`].
pub const DISCOVERY_PORT: &str = "discovery";

/// The maximum number of bootnodes. The whole list must fit into one command-line argument.
const MAX_BOOTNODES: usize = 256;

/// The environment variable with the IP address of the pod.
const POD_IP: &str = "POD_IP";

/// The client's facts about how a node connects to nodes outside the chain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Peering {
    /// Whether the node has bootnodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub external_peers: bool,
    /// Whether the node runs peer discovery over UDP.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub discovery: bool,
    /// Whether the node joins an existing network that runs outside this chain's spec.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub joins_network: bool,
}

impl Peering {
    /// Reads the peering settings that the client plugin reports for a node. All fields are false if the plugin reports nothing.
    pub fn of(host: &dyn Host, node: &Subject) -> Self {
        known(host, &node.id, CLIENT).unwrap_or_default()
    }
}

/// Whether the chain joins a running network.
pub fn joins_network(nodes: &Nodes, host: &dyn Host) -> bool {
    nodes
        .all()
        .any(|node| node_joins_network(nodes, host, node))
}

/// Returns whether a node joins a running network. For that, the node needs an imported genesis file. It also needs either a bootnode or
/// another operator's node list.
pub(crate) fn node_joins_network(nodes: &Nodes, host: &dyn Host, node: &Subject) -> bool {
    let imports_genesis = || {
        let imported: Imported = known(host, &node.id, CLIENT).unwrap_or_default();
        imported.genesis_settings.is_some()
    };
    Peering::of(host, node).joins_network
        || (!node.foreign && nodes.all().any(is_from_node_list) && imports_genesis())
}

/// Returns whether the node comes from an imported node list, which means that another party runs it without kubectl-chain.
pub(crate) fn is_from_node_list(node: &Subject) -> bool {
    let extra = || serde_json::from_str::<Value>(&node.extra).unwrap_or_default();
    node.foreign && extra().get(FROM_NODE_LIST).is_some()
}

/// Returns whether other operators run nodes of the network. That is the case if the chain has other parties, or if it joins a running
/// network.
pub fn is_shared(nodes: &Nodes, host: &dyn Host) -> bool {
    nodes.all().any(|node| node.foreign) || joins_network(nodes, host)
}

/// The bootnodes of a node.
#[derive(Debug, Default)]
pub struct Bootnodes {
    /// The valid enode URLs, without duplicates and Raft ports.
    enodes: Vec<Enode>,
    /// Ethereum node records (`enr:`), which the client decodes.
    pub records: Vec<String>,
    /// The path of the option that lists the bootnodes.
    path: &'static str,
    /// A message for each entry that is left out.
    invalid: Vec<String>,
    /// A warning for each address that the nodes cannot use.
    unusable: Diagnostics,
}

impl Bootnodes {
    /// Reads the list from the option at `path`. Invalid entries are left out.
    pub fn parse(urls: &[String], path: &'static str) -> Self {
        let mut all = Self {
            path,
            ..Self::default()
        };
        for (url, number) in urls.iter().take(MAX_BOOTNODES).zip(1_usize..) {
            if let Err(reason) = all.add(url.trim()) {
                all.invalid
                    .push(format!("bootnode {number} is invalid: {reason}"));
            }
        }
        if urls.len() > MAX_BOOTNODES {
            let message = format!("too many bootnodes: the limit is {MAX_BOOTNODES}");
            all.invalid.push(message);
        }
        all
    }

    fn add(&mut self, url: &str) -> Result<(), &'static str> {
        const FORMAT: &str = "expected enode://PUBLIC_KEY@HOST:PORT";
        let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"-_=".contains(&byte);
        let record = url.strip_prefix("enr:");
        if record.is_some_and(|text| text.bytes().all(is_base64)) {
            self.records.push(url.to_owned());
        } else if url.starts_with("enode://") {
            // Parse the bootnodes from a genesis file strictly. Besu reads these entries itself, and needs the exact format.
            let parsed = match self.path {
                "/genesis" => url.parse(),
                _ => Enode::parse_lenient(url),
            };
            let mut enode = parsed.map_err(|fault| match fault {
                EnodeError::Malformed(_) => FORMAT,
                EnodeError::Id(_) => "its node ID is not a secp256k1 public key",
                EnodeError::Host(_) => "its host is not an IP address or a host name",
                EnodeError::Port { .. } => "its port is not a number up to 65535",
            })?;
            enode.endpoint.as_mut().ok_or(FORMAT)?.raft_port = None;
            let warning = add_distinct(&mut self.enodes, enode, self.path);
            self.unusable.extend(warning);
        } else if !url.is_empty() {
            return Err(FORMAT);
        }
        Ok(())
    }

    /// Refuses invalid entries.
    pub fn check(&self) -> Result<(), Diagnostics> {
        let hint = "ask the operator of the bootnode for the `enode` that admin_nodeInfo returns, with the node's external address";
        self.invalid.first().map_or(Ok(()), |message| {
            Err(vec![
                error("bootnodes", self.path, message.clone()).hint(hint),
            ])
        })
    }

    /// A warning for each entry that is left out or cannot be dialed.
    pub fn warnings(&self) -> impl Iterator<Item = Diagnostic> {
        let ignored = |message| warning("bootnodes", self.path, format!("{message}; ignoring it"));
        self.invalid
            .iter()
            .map(ignored)
            .chain(self.unusable.clone())
    }

    /// The bootnodes that have a discovery port.
    pub fn discoverable(&self) -> impl Iterator<Item = &Enode> {
        self.enodes.iter().filter(|enode| {
            let endpoint = enode.endpoint.as_ref();
            endpoint.is_some_and(|endpoint| endpoint.discovery_port.unwrap_or(endpoint.port) != 0)
        })
    }

    /// Returns the bootnodes as entries for the client's node list. Skips bootnodes that do not accept TCP connections, and those that
    /// `listed` already contains.
    pub fn static_peers(&self, listed: &[Enode], raft_port: Option<u16>) -> Vec<Enode> {
        let is_new = |enode: &&Enode| listed.iter().all(|other| other.id != enode.id);
        let entries = self.enodes.iter().filter(is_new).filter_map(|enode| {
            let mut endpoint = enode
                .endpoint
                .clone()
                .filter(|endpoint| endpoint.port != 0)?;
            (endpoint.discovery_port, endpoint.raft_port) = (Some(0), raft_port);
            Some(Enode::new(enode.id, endpoint))
        });
        entries.collect()
    }

    /// Returns the peering settings (discovery, external peers) that follow from this list of bootnodes.
    pub fn peering(&self, imports_genesis: bool) -> Peering {
        let external_peers = !(self.enodes.is_empty() && self.records.is_empty());
        Peering {
            external_peers,
            discovery: self.discoverable().next().is_some() || !self.records.is_empty(),
            joins_network: external_peers && imports_genesis,
        }
    }
}

/// Adds a node to `list`, unless the list already has a node with the same public key. Returns a warning if the chain's nodes cannot use
/// the new node's address.
#[doc(hidden)]
pub fn add_distinct(list: &mut Vec<Enode>, enode: Enode, path: &str) -> Option<Diagnostic> {
    let (id, endpoint) = (enode.id, enode.endpoint.clone()?);
    let name = format!("enode://{:.8}…", id.to_string());
    let (message, hint) = if let Some(first) = list.iter().find(|other| other.id == id) {
        let first = first.endpoint.as_ref();
        let first =
            first.filter(|first| (&first.host, first.port) != (&endpoint.host, endpoint.port))?;
        (
            format!("{name} is listed twice; the nodes dial {first}, and ignore {endpoint}"),
            "a client keeps one address for each key; list the preferred address first, or use a DNS name",
        )
    } else {
        list.push(enode);
        if !endpoint.is_local() {
            return None;
        }
        (
            format!("{name} has the address {endpoint}, which leads each pod to itself"),
            "ask the node's operator for its external address, and put that into the URL",
        )
    };
    Some(warning("bootnodes", path, message).hint(hint))
}

/// The host name of a node, or `None` if its URL has an IP address.
pub fn host_name(enode: &Enode) -> Option<&str> {
    let host = enode.endpoint.as_ref()?.host.as_str();
    host.parse::<IpAddr>().is_err().then_some(host)
}

/// Returns the IP address that a node advertises in discovery, for use in a container argument. Clients advertise the port that they listen
/// on. So the node's external address is used only if its external port is the same as the listening port.
pub fn advertised_host(nodes: &Nodes, node: &Subject) -> String {
    let listens_on = |port: u16| {
        let mut endpoints = node.endpoints.iter();
        endpoints.any(|endpoint| endpoint.port == P2P && endpoint.number == port)
    };
    let outside = nodes.address_outside(node, P2P);
    let address = outside
        .filter(|(_, port)| listens_on(*port))
        .and_then(|(host, _)| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
    address.map_or_else(|| format!("$({POD_IP})"), |address| address.to_string())
}

/// Adds what discovery needs to a client's container: the UDP port, and the variable that [`advertised_host`] refers to.
pub fn add_discovery(client: &mut Value, ports: &[Port]) {
    let p2p = ports.iter().find(|port| port.name == P2P);
    let number = p2p.map(|port| port.number);
    let port = json!({"name": DISCOVERY_PORT, "containerPort": number, "protocol": "UDP"});
    let address = json!({"name": POD_IP, "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}});
    for (key, entry) in [("ports", port), ("env", address)] {
        if let Some(Value::Array(list)) = client.get_mut(key) {
            list.push(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn url(key: u32, place: &str) -> String {
        format!("enode://{}@{place}", fixture::key(key).id())
    }

    fn texts<'a>(enodes: impl IntoIterator<Item = &'a Enode>) -> Vec<String> {
        enodes.into_iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_ports_decide_between_discovery_and_static_peers() {
        let urls = [
            url(0, "boot.example:30303?raftport=50400"),
            url(1, "192.0.2.1:30304?discport=0"),
            url(2, "[2001:db8::1]:0?discport=30301"),
            url(0, "192.0.2.2:30303"),
        ];
        let all = Bootnodes::parse(&urls, "");
        assert_eq!(
            texts(all.discoverable()),
            [url(0, "boot.example:30303"), urls[2].clone()]
        );
        let own = [url(1, "demo-node1:30303").parse().unwrap()];
        assert_eq!(
            texts(&all.static_peers(&own, None)),
            [url(0, "boot.example:30303?discport=0")]
        );
        let static_only = Bootnodes::parse(&urls[1..2], "").peering(true);
        assert!(static_only.joins_network && !static_only.discovery);
        assert!(!all.peering(false).joins_network);
        assert_eq!(Bootnodes::default().peering(true), Peering::default());
    }

    #[test]
    fn invalid_entries_are_reported_without_their_text() {
        for (entry, reason) in [
            (url(0, "192.0.2.1"), "expected enode://"),
            (url(0, "192.0.2.1:65536"), "its port"),
            (url(0, "$(HOME):30303"), "its host"),
            (format!("enode://{}@a:1", "1".repeat(128)), "its node ID"),
            ("enr:a,b".repeat(999), "expected enode://"),
        ] {
            let all = Bootnodes::parse(&[url(1, "a:1"), entry], "/bootnodes");
            let message = all.check().unwrap_err().remove(0).message;
            let expected = format!("bootnode 2 is invalid: {reason}");
            assert!(message.starts_with(&expected), "{message}");
            assert!(message.len() < 100, "{message}");
            assert_eq!((all.warnings().count(), all.discoverable().count()), (1, 1));
        }
    }

    #[test]
    fn an_address_that_the_nodes_cannot_use_is_named() {
        let warnings = |urls: &[String]| -> Vec<String> {
            let all = Bootnodes::parse(urls, "/bootnodes");
            all.check().unwrap();
            all.warnings().map(|warning| warning.message).collect()
        };
        for host in [
            "127.0.0.1",
            "127.1.2.3",
            "0.0.0.0",
            "[::1]",
            "[::]",
            "[::ffff:127.0.0.1]",
            "LocalHost",
        ] {
            let found = warnings(&[url(0, &format!("{host}:30303"))]);
            assert!(found[0].contains(host), "{found:?}");
        }
        let first = url(0, "192.0.2.1:30303");
        assert!(warnings(&[first.clone(), format!("{first}?discport=0")]).is_empty());
        let found = warnings(&[first, url(0, "192.0.2.1:30304")]);
        assert!(found[0].ends_with("dial 192.0.2.1:30303, and ignore 192.0.2.1:30304"));
    }

    #[test]
    fn a_key_may_start_with_0x_except_in_a_genesis_file() {
        let plain = url(0, "192.0.2.1:30303");
        let urls = [plain.replace("//", "//0x")];
        assert_eq!(
            texts(Bootnodes::parse(&urls, "/bootnodes").discoverable()),
            [plain]
        );
        assert!(Bootnodes::parse(&urls, "/genesis").check().is_err());
    }

    #[test]
    fn a_node_advertises_its_external_address_only_with_the_same_port() {
        for (outside, expected) in [
            ("192.0.2.7:30303", "192.0.2.7"),
            ("[2001:db8::7]:30303", "2001:db8::7"),
            ("192.0.2.7:31002", "$(POD_IP)"),
            ("node.example:30303", "$(POD_IP)"),
        ] {
            let mut node = fixture::node(0, false);
            node.endpoints[0].outside = Some(outside.to_owned());
            let nodes = Nodes::new(fixture::topology(1, 0));
            assert_eq!(advertised_host(&nodes, &node), expected);
        }
    }
}
