//! The command line and configuration file of Constellation, the privacy manager that preceded Tessera.
//!
//! Constellation uses the same key files as Tessera. It identifies peers only by IP address, so each peer URL contains an environment
//! variable. Kubernetes sets that variable to the address of the peer's Service. One reachable peer is enough. Qubernetes hard-codes the
//! name of that peer; here the caller chooses it.

/// The port for peer connections.
pub const PORT: u16 = 9001;

/// The settings of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constellation {
    /// The database directory.
    pub folder: String,
    /// The path of the socket.
    pub socket: String,
    /// The key directory.
    pub keys: String,
    /// The URL by which peers reach this node, with a trailing slash.
    pub url: String,
    /// The port to listen on.
    pub port: u16,
    /// The URLs of the initial peers.
    pub other_nodes: Vec<String>,
    /// The log level, from 0 to 3. Higher values act as 3.
    pub verbosity: u8,
}

impl Constellation {
    /// Returns the arguments, in the same order as qubernetes.
    #[must_use]
    pub fn arguments(&self) -> Vec<String> {
        let (folder, keys) = (&self.folder, &self.keys);
        vec![
            format!("--url={}", self.url),
            format!("--port={}", self.port),
            format!("--workdir={folder}"),
            format!("--socket={}", self.socket),
            format!("--publickeys={keys}/tm.pub"),
            format!("--privatekeys={keys}/tm.key"),
            format!("--verbosity={}", self.verbosity),
            format!("--othernodes={}", self.other_nodes.join(",")),
        ]
    }

    /// Renders the settings as a TOML configuration file.
    #[must_use]
    pub fn file(&self) -> String {
        let (folder, keys) = (&self.folder, &self.keys);
        let nodes: Vec<String> = self.other_nodes.iter().map(|url| quoted(url)).collect();
        [
            format!("url = {}", quoted(&self.url)),
            format!("port = {}", self.port),
            format!("workdir = {}", quoted(folder)),
            format!("socket = {}", quoted(&self.socket)),
            format!("othernodes = [{}]", nodes.join(", ")),
            format!("publickeys = [{}]", quoted(&format!("{keys}/tm.pub"))),
            format!("privatekeys = [{}]", quoted(&format!("{keys}/tm.key"))),
            format!("verbosity = {}", self.verbosity),
        ]
        .map(|line| line + "\n")
        .concat()
    }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> Constellation {
        Constellation {
            folder: "/etc/quorum/qdata/tm".to_owned(),
            socket: "/etc/quorum/qdata/tm/tm.ipc".to_owned(),
            keys: "/etc/quorum/qdata/tm".to_owned(),
            url: "https://$QUORUM_NODE2_SERVICE_HOST:9001/".to_owned(),
            port: PORT,
            other_nodes: vec!["https://$QUORUM_NODE1_SERVICE_HOST:9001/".to_owned()],
            verbosity: 9,
        }
    }

    #[test]
    fn arguments_are_those_of_the_original() {
        assert_eq!(
            node().arguments().join(" "),
            "--url=https://$QUORUM_NODE2_SERVICE_HOST:9001/ --port=9001 \
             --workdir=/etc/quorum/qdata/tm --socket=/etc/quorum/qdata/tm/tm.ipc \
             --publickeys=/etc/quorum/qdata/tm/tm.pub --privatekeys=/etc/quorum/qdata/tm/tm.key \
             --verbosity=9 --othernodes=https://$QUORUM_NODE1_SERVICE_HOST:9001/"
        );
    }

    #[test]
    fn the_file_says_the_same() {
        let file = node().file();
        assert!(
            file.starts_with("url = \"https://$QUORUM_NODE2_SERVICE_HOST:9001/\"\nport = 9001\n")
        );
        assert!(file.contains("othernodes = [\"https://$QUORUM_NODE1_SERVICE_HOST:9001/\"]\n"));
        assert!(file.ends_with("verbosity = 9\n"));
    }
}
