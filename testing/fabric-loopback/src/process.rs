//! The description of a process to start.

use std::collections::BTreeMap;

/// Which program a process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// An orderer.
    Orderer,
    /// A peer.
    Peer,
    /// A chaincode server, which serves the peers of its organization.
    Chaincode,
}

impl Kind {
    /// Returns the file name of the program.
    pub fn program(self) -> &'static str {
        match self {
            Self::Orderer => "orderer",
            Self::Peer => "peer",
            Self::Chaincode => "chaincode",
        }
    }

    /// Returns the arguments that the container image passes to the program.
    pub(crate) fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Peer => &["node", "start"],
            Self::Orderer | Self::Chaincode => &[],
        }
    }

    /// Returns the port to which clients connect.
    pub fn port(self) -> u16 {
        match self {
            Self::Orderer => 7050,
            Self::Peer => 7051,
            Self::Chaincode => 9999,
        }
    }

    /// Returns the plaintext port of `/healthz` and `/metrics`, or `None` for a chaincode server.
    pub fn operations(self) -> Option<u16> {
        match self {
            Self::Orderer => Some(8443),
            Self::Peer => Some(9443),
            Self::Chaincode => None,
        }
    }
}

/// A process to start.
#[derive(Clone, Debug)]
pub struct Process {
    /// The name of the process and of its folder, such as `orderer0.orderer` or `peer0.org1`.
    pub name: String,
    /// The program to run.
    pub kind: Kind,
    /// The host names that this process can resolve. Maps each host name to the name of the target process. Each process has its own map,
    /// because a host name such as `basic` refers to a different server in each organization.
    pub hosts: BTreeMap<String, String>,
    /// The complete set of environment variables.
    pub env: BTreeMap<String, String>,
    /// The files to create, by absolute path. The process also gets the image's configuration in `/etc/hyperledger/fabric`.
    /// A peer also gets a `core.yaml` with Docker disabled in `/etc/hyperledger/cfg`.
    pub files: BTreeMap<String, Vec<u8>>,
}

impl Process {
    /// Creates a process description without host names, environment variables or files.
    pub fn new(name: &str, kind: Kind) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            hosts: BTreeMap::new(),
            env: BTreeMap::new(),
            files: BTreeMap::new(),
        }
    }
}
