//! Renders `network-config.toml`, which holds a node's listening port and the addresses of the other nodes.

use core::fmt::Write as _;

/// The peer-to-peer port (TCP) inside a pod.
pub const P2P_PORT: u16 = 40000;

/// The rendered `peers` entry for one node. The configuration files of all other nodes contain this entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The entry as a `[[peers]]` table, as `runner_k8s` writes it.
    table: String,
    /// The entry as one line of an inline array.
    line: String,
}

impl Peer {
    /// Creates the entry for a node at a host name or IP address and a TCP port.
    ///
    /// The service resolves a host name once at startup and uses only the first result. It exits if the name does not resolve.
    #[must_use]
    pub fn new(ip: &str, port: u16) -> Self {
        let mut name = String::new();
        push_basic_string(&mut name, ip);
        Self {
            table: format!("[[peers]]\nip = {name}\nport = {port}\n\n"),
            line: format!("  {{ ip = {name}, port = {port} }},"),
        }
    }

    /// Returns the peer's line in [`NetworkConfig::render_lines`], without the newline.
    #[must_use]
    pub fn line(&self) -> &str {
        &self.line
    }
}

/// The content of `network-config.toml`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkConfig<'a> {
    /// Whether sessions are encrypted. v5.0.0 exits if this setting is missing. v4.0.0 has no such setting and always encrypts.
    pub enable_tls: Option<bool>,
    /// The port to listen on, normally [`P2P_PORT`].
    pub port: u16,
    /// All nodes except this one, in node order.
    pub peers: Vec<&'a Peer>,
}

impl NetworkConfig<'_> {
    /// The name of the file.
    pub const FILE_NAME: &'static str = "network-config.toml";

    /// Renders the file, byte for byte as `runner_k8s` writes it.
    /// The `peers` key is present even if it is empty, because the service otherwise exits with `missing field peers`.
    #[must_use]
    pub fn render(&self) -> String {
        let mut text = self.head();
        if self.peers.is_empty() {
            text.push_str("peers = []\n");
        }
        text.extend(self.peers.iter().map(|peer| peer.table.as_str()));
        text
    }

    /// Renders the file with each peer on a single line. A script can then remove a peer by deleting that line.
    #[must_use]
    pub fn render_lines(&self) -> String {
        let mut text = self.head() + "peers = [\n";
        text.extend(self.peers.iter().flat_map(|peer| [peer.line(), "\n"]));
        text + "]\n"
    }

    fn head(&self) -> String {
        match self.enable_tls {
            Some(tls) => format!("enable_tls = {tls}\nport = {}\n", self.port),
            None => format!("port = {}\n", self.port),
        }
    }
}

/// Appends `value` as an escaped TOML basic string.
fn push_basic_string(text: &mut String, value: &str) {
    text.push('"');
    for c in value.chars() {
        match c {
            '"' | '\\' => {
                text.push('\\');
                text.push(c);
            }
            c if c.is_ascii_control() => {
                // Ignore the result, because writing to a `String` cannot fail.
                let _ = write!(text, "\\u{:04X}", u32::from(c));
            }
            c => text.push(c),
        }
    }
    text.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::golden_files;

    #[test]
    fn vector_golden_files() {
        for golden in golden_files(NetworkConfig::FILE_NAME) {
            let peers: Vec<Peer> = (0..golden.nodes)
                .filter(|&other| other != golden.node)
                .map(|other| Peer::new(&format!("test-chain-{other}"), P2P_PORT))
                .collect();
            let config = NetworkConfig {
                enable_tls: None,
                port: P2P_PORT,
                peers: peers.iter().collect(),
            };
            assert_eq!(
                config.render(),
                golden.text,
                "{} {}",
                golden.scenario,
                golden.node
            );
        }
    }

    #[test]
    fn v5_0_0_has_one_key_more_at_the_top() {
        let config = NetworkConfig {
            enable_tls: Some(true),
            port: P2P_PORT,
            peers: vec![],
        };
        let read: toml::Table = config.render().parse().unwrap();
        assert_eq!(read["enable_tls"].as_bool(), Some(true));
        assert_eq!(read.len(), 3);
        assert_eq!(config.render_lines().parse(), Ok(read));
    }

    #[test]
    fn a_strange_name_stays_one_string() {
        let ip = "a\"]\nport = 1 \\ \u{7f}é".to_owned();
        let peer = Peer::new(&ip, 2);
        let config = NetworkConfig {
            enable_tls: None,
            port: 1,
            peers: vec![&peer],
        };
        let read: toml::Table = config.render().parse().unwrap();
        assert_eq!(read["peers"][0]["ip"].as_str(), Some(ip.as_str()));
        assert_eq!(config.render_lines().parse(), Ok(read));
        assert_eq!(peer.line().lines().count(), 1);
    }
}
