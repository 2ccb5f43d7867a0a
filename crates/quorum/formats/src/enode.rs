//! The enode URL, which holds a node's public key, host and ports.
//!
//! The format is `enode://<128 hex>@<host>:<port>?discport=<p>&raftport=<p>`, or the key alone. The client compares nodes only by key.
//! It resolves the host name while it parses the URL. A name that does not resolve is a fatal error, unless the URL has `raftport`.
//!
//! The parser is hand-written because the host names and `raftport` of these URLs are extensions of GoQuorum.

use core::fmt;
use core::net::IpAddr;
use core::str::FromStr;

use k256::PublicKey;
use thiserror::Error;

use crate::address::Address;

/// The public key of a node: 64 bytes X || Y. `Display` gives 128 lower-case hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId([u8; 64]);

/// An error from parsing an enode URL.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EnodeError {
    /// The text is neither an enode URL nor a bare node ID.
    #[error("{0:?} is not an enode URL: expected enode://<128 hex digits>@<host>:<port>")]
    Malformed(String),
    /// The node ID is not 128 hex digits, or is not a point on the curve.
    #[error("{0:?} is not a node ID: expected a secp256k1 public key as 128 hex digits")]
    Id(String),
    /// The host is neither an IP address nor a host name.
    #[error("invalid host {0:?} in enode URL: expected an IP address or a host name")]
    Host(String),
    /// A port is not a number from 0 to 65535.
    #[error("invalid {name} {value:?} in enode URL: expected a port number")]
    Port {
        /// `port`, `discport` or `raftport`.
        name: &'static str,
        /// The invalid value.
        value: String,
    },
}

/// The host and ports of a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// A host name or an IP address. An IPv6 address has no brackets.
    pub host: String,
    /// The TCP port for peer connections.
    pub port: u16,
    /// The UDP port for discovery. `None` means the same as the TCP port, and 0 disables discovery.
    pub discovery_port: Option<u16>,
    /// The port of the Raft transport. Other consensus algorithms ignore it.
    pub raft_port: Option<u16>,
}

/// A node's ID and optional endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Enode {
    /// The node's public key.
    pub id: NodeId,
    /// The node's host and ports. `None` in lists that only identify nodes.
    pub endpoint: Option<Endpoint>,
}

impl NodeId {
    /// Creates an ID from a public key, without validating the key.
    #[must_use]
    pub const fn of_public_key(public: [u8; 64]) -> Self {
        Self(public)
    }

    /// Returns the 64 bytes of the key.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 64] {
        &self.0
    }

    /// Returns the node's validator address.
    #[must_use]
    pub fn address(&self) -> Address {
        Address::of_public_key(&self.0)
    }

    /// Returns the short ID that GoQuorum's log uses for this node. The ID is the first eight bytes of the public key's hash, in hex.
    #[must_use]
    pub fn log_name(&self) -> String {
        hex::encode(crate::keccak::keccak256(&self.0))
            .chars()
            .take(16)
            .collect()
    }
}

impl FromStr for NodeId {
    type Err = EnodeError;

    /// Parses 128 hex digits of either case. They must encode a point on the curve.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let refused = || EnodeError::Id(text.to_owned());
        let mut point = [4; 65];
        let (_, digits) = point.split_at_mut(1);
        hex::decode_to_slice(text, digits).map_err(|_| refused())?;
        PublicKey::from_sec1_bytes(&point).map_err(|_| refused())?;
        let (_, public) = point.split_at(1);
        <[u8; 64]>::try_from(public)
            .map(Self)
            .map_err(|_| refused())
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl Endpoint {
    /// Creates an endpoint for static peer lists, with `discport=0`. The endpoint always has a Raft port, even if the consensus is not
    /// Raft. With a Raft port, GoQuorum accepts a host name that does not resolve yet.
    ///
    /// Fails if `host` is neither an IP address nor a host name.
    pub fn listed(host: &str, port: u16, raft_port: u16) -> Result<Self, EnodeError> {
        let endpoint = Self {
            host: host.to_owned(),
            port,
            discovery_port: Some(0),
            raft_port: Some(raft_port),
        };
        endpoint.checked()
    }

    /// Returns whether the host is `localhost`, a loopback address or an unspecified address. A pod that dials such a host reaches only
    /// itself.
    #[doc(hidden)]
    #[must_use]
    pub fn is_local(&self) -> bool {
        if let Ok(address) = self.host.parse::<IpAddr>() {
            let address = address.to_canonical();
            return address.is_loopback() || address.is_unspecified();
        }
        let name = self.host.trim_end_matches('.').to_ascii_lowercase();
        name == "localhost.localdomain" || name.rsplit('.').next() == Some("localhost")
    }

    fn checked(self) -> Result<Self, EnodeError> {
        if self.host.parse::<IpAddr>().is_ok() || is_host_name(&self.host) {
            Ok(self)
        } else {
            Err(EnodeError::Host(self.host))
        }
    }

    fn parse(place: &str) -> Result<Self, EnodeError> {
        let (authority, query) = place.split_once('?').unwrap_or((place, ""));
        let authority = authority.strip_suffix('/').unwrap_or(authority);
        let malformed = || EnodeError::Malformed(place.to_owned());
        let (host, port) = authority.rsplit_once(':').ok_or_else(malformed)?;
        let host = match host.strip_prefix('[') {
            Some(bracketed) => bracketed.strip_suffix(']').ok_or_else(malformed)?,
            None => host,
        };
        let mut endpoint = Self {
            host: host.to_owned(),
            port: port_number("port", port)?,
            discovery_port: None,
            raft_port: None,
        };
        for pair in query.split('&') {
            match pair.split_once('=') {
                Some((_, "")) => {}
                Some(("discport", port)) => {
                    endpoint.discovery_port = Some(port_number("discport", port)?);
                }
                Some(("raftport", port)) => {
                    endpoint.raft_port = Some(port_number("raftport", port)?);
                }
                _ => {}
            }
        }
        endpoint.checked()
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)?;
        } else {
            write!(f, "{}:{}", self.host, self.port)?;
        }
        let mut mark = '?';
        for (name, port) in [
            ("discport", self.discovery_port),
            ("raftport", self.raft_port),
        ] {
            if let Some(port) = port {
                write!(f, "{mark}{name}={port}")?;
                mark = '&';
            }
        }
        Ok(())
    }
}

impl Enode {
    /// Creates an enode with an endpoint.
    #[must_use]
    pub const fn new(id: NodeId, endpoint: Endpoint) -> Self {
        Self {
            id,
            endpoint: Some(endpoint),
        }
    }

    /// Parses a URL or a node ID that a user has assembled by hand. Also accepts a public key with the prefix `0x` or `04` (an uncompressed
    /// point). Other programs print these prefixes, but the clients reject them.
    #[doc(hidden)]
    pub fn parse_lenient(text: &str) -> Result<Self, EnodeError> {
        let rest = text.strip_prefix("enode://").unwrap_or(text);
        let key = rest
            .strip_prefix("0x")
            .or(rest.strip_prefix("0X"))
            .unwrap_or(rest);
        let has_tag = key.find('@').unwrap_or(key.len()) == 130;
        let key = key.strip_prefix("04").filter(|_| has_tag).unwrap_or(key);
        format!("enode://{key}").parse()
    }
}

impl FromStr for Enode {
    type Err = EnodeError;

    /// Parses the same forms as the client: a complete URL, `enode://<id>`, or the ID alone. Like the client, it ignores unknown query
    /// parameters.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let malformed = || EnodeError::Malformed(text.to_owned());
        let rest = text.strip_prefix("enode://");
        let (id, place) = match rest.unwrap_or(text).split_once('@') {
            Some((id, place)) if rest.is_some() => (id, Some(place)),
            Some(_) => return Err(malformed()),
            None if text.contains(':') && rest.is_none() => return Err(malformed()),
            None => (rest.unwrap_or(text), None),
        };
        Ok(Self {
            id: id.parse()?,
            endpoint: place.map(Endpoint::parse).transpose()?,
        })
    }
}

impl fmt::Display for Enode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "enode://{}", self.id)?;
        match &self.endpoint {
            Some(endpoint) => write!(f, "@{endpoint}"),
            None => Ok(()),
        }
    }
}

/// Checks that `host` has at most 253 characters, in labels of 1 to 63 letters, digits and hyphens. Underscores are also allowed,
/// because some hosts outside Kubernetes use them.
fn is_host_name(host: &str) -> bool {
    let label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'))
    };
    let name = host.strip_suffix('.').unwrap_or(host);
    name.len() <= 253 && name.split('.').all(label)
}

fn port_number(name: &'static str, value: &str) -> Result<u16, EnodeError> {
    value.parse().map_err(|_| EnodeError::Port {
        name,
        value: value.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node_key::NodeKey;
    use crate::vectors::{seven_node_keys, vector};

    fn id() -> NodeId {
        NodeKey::from_private(&[1; 32]).unwrap().id()
    }

    #[test]
    fn vector_enode_urls_qubernetes() {
        let published = vector("enode_urls_qubernetes");
        let published = published["computed"].as_array().unwrap();
        assert_eq!(published.len(), 7);
        for (index, (key, url)) in seven_node_keys().iter().zip(published).enumerate() {
            let name = format!("quorum-node{}", index + 1);
            let endpoint = Endpoint::listed(&name, 30303, 50401).unwrap();
            let enode = Enode::new(NodeKey::from_private(key).unwrap().id(), endpoint);
            let url = url.as_str().unwrap();
            assert_eq!(enode.to_string(), url);
            assert_eq!(url.parse::<Enode>().unwrap(), enode);
        }
    }

    #[test]
    fn every_form_of_the_client_is_read() {
        let id = id();
        for (place, expected) in [
            ("10.3.58.6:30303", "10.3.58.6:30303"),
            (
                "10.3.58.6:30303?discport=30301",
                "10.3.58.6:30303?discport=30301",
            ),
            ("[::1]:30303?raftport=1", "[::1]:30303?raftport=1"),
            (
                "n.ns.svc:1?raftport=2&discport=0",
                "n.ns.svc:1?discport=0&raftport=2",
            ),
            ("n:1?discport=&other=3", "n:1"),
        ] {
            let enode: Enode = format!("enode://{id}@{place}").parse().unwrap();
            assert_eq!(enode.to_string(), format!("enode://{id}@{expected}"));
        }
        for text in [format!("enode://{id}"), id.to_string().to_uppercase()] {
            let enode: Enode = text.parse().unwrap();
            assert_eq!(enode, Enode { id, endpoint: None });
            assert_eq!(enode.to_string(), format!("enode://{id}"));
        }
    }

    #[test]
    fn only_the_lenient_parser_removes_the_prefixes_of_a_key() {
        let plain = format!("enode://{}@a:1", id());
        for prefix in ["0x", "0X", "04", "0x04"] {
            let url = plain.replace("//", &format!("//{prefix}"));
            assert!(url.parse::<Enode>().is_err(), "{url}");
            assert_eq!(Enode::parse_lenient(&url).unwrap().to_string(), plain);
            let key = Enode::parse_lenient(&format!("{prefix}{}", id()));
            assert_eq!(key.unwrap().id, id());
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let id = id();
        let off_curve = "11".repeat(64);
        for wrong in [
            String::new(),
            format!("http://{id}@a:1"),
            format!("{id}@a:1"),
            format!("enode://{off_curve}@a:1"),
            format!("enode://{}@a:1", &id.to_string()[2..]),
            format!("enode://{id}@a"),
            format!("enode://{id}@a:70000"),
            format!("enode://{id}@a:1?raftport=x"),
            format!("enode://{id}@a b:1"),
            format!("enode://{id}@:1"),
            format!("enode://{id}@[::1:1"),
        ] {
            assert!(wrong.parse::<Enode>().is_err(), "{wrong}");
        }
    }
}
