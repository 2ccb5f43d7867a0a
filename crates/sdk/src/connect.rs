//! Arguments and result of the hook `connect`, which describes how an application connects to a chain. The plugin
//! returns an [`Answer`] as the table of its report.
//!
//! The hook must be a pure function of the stored chain: it runs no steps, and gets neither the current time nor a random seed. The host
//! calls it for `kubectl chain connect`, and whenever it renders a Secret that `connectSecrets` lists. One command can call the hook
//! several times, so every call must return the same endpoints.
//!
//! ```
//! use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint, Variable};
//!
//! let arguments = Arguments::default();
//! let rpc = Endpoint {
//!     name: "rpc".into(),
//!     scheme: "http".into(),
//!     port: 8545,
//!     local_port: 8545,
//!     nodes: vec!["node/node0".into()],
//!     service: "demo-rpc.default.svc:8545".into(),
//!     ..Endpoint::default()
//! };
//! let answer = Answer {
//!     variables: vec![Variable::new("RPC_URL", arguments.url(&rpc))],
//!     endpoints: vec![rpc],
//!     ..Answer::default()
//! };
//! assert_eq!(answer.variables[0].value, "http://demo-rpc.default.svc:8545");
//! ```

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arguments {
    /// Where the application runs.
    pub location: Location,
    /// The identity that the user asked for, such as `User1@org1`. The hook must fail if that identity does not exist. If this field is
    /// `None`, the hook either returns no credentials or chooses an identity itself. The chosen identity must not be a node or an
    /// administrator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Whether the hook should return private variables and files. If false, the hook cannot read secrets, and returns only the public
    /// parts.
    pub credentials: bool,
    /// The forwarded port on the user's computer for each endpoint, by endpoint name. It is set only if the host has opened these ports.
    /// See [`Arguments::address`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub local_ports: BTreeMap<String, u16>,
    /// The absolute path of the folder in which the application finds the files. Empty if the host writes no files.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub dir: String,
}

impl Arguments {
    /// Returns the `HOST:PORT` at which the application reaches `endpoint`.
    #[must_use]
    pub fn address(&self, endpoint: &Endpoint) -> String {
        match self.location {
            Location::Cluster => endpoint.service.clone(),
            Location::Local => {
                let port = self.local_ports.get(&endpoint.name);
                format!("127.0.0.1:{}", port.unwrap_or(&endpoint.local_port))
            }
        }
    }

    /// Returns [`address`](Self::address), preceded by the endpoint's scheme if it has one.
    #[must_use]
    pub fn url(&self, endpoint: &Endpoint) -> String {
        match endpoint.scheme.as_str() {
            "" => self.address(endpoint),
            scheme => format!("{scheme}://{}", self.address(endpoint)),
        }
    }
}

/// Where an application runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Location {
    /// In a pod, which uses the addresses of Services.
    #[default]
    Cluster,
    /// On the user's computer, which uses forwarded ports.
    Local,
}

/// The result of the operation, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// The ports that applications connect to.
    pub endpoints: Vec<Endpoint>,
    /// Environment variables, in display order.
    pub variables: Vec<Variable>,
    /// Files, such as certificates and keys.
    pub files: Vec<File>,
    /// Configuration examples for common tools.
    pub snippets: Vec<Snippet>,
    /// The names that [`Arguments::user`] accepts. The host shows them to the user.
    pub users: Vec<String>,
}

/// A TCP port that applications connect to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Endpoint {
    /// A unique name, such as `rpc`.
    pub name: String,
    /// The URL scheme, such as `http` or `grpcs`. May be empty.
    pub scheme: String,
    /// The port number inside the pods.
    pub port: u16,
    /// The preferred port on the user's computer. If it is in use, the host chooses a free port.
    pub local_port: u16,
    /// The subject IDs of the nodes that serve the endpoint, in order of preference. The host forwards each connection
    /// to a node that is ready.
    pub nodes: Vec<String>,
    /// The `HOST:PORT` for pods in any namespace of the cluster, such as `demo-rpc.default.svc:8545`.
    pub service: String,
    /// The URL or `HOST:PORT` outside the cluster, if the chain publishes the endpoint.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub outside: String,
}

/// An environment variable.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Variable {
    /// A unique name of uppercase letters, digits and underscores. The host refuses names that control how programs
    /// start, such as `PATH` and `LD_PRELOAD`.
    pub name: String,
    /// The variable's value.
    pub value: String,
    /// Whether the value is a credential. The host prints it only if the user asks for `-o env` or `-o json`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
    /// Whether the value is a relative path to a file or folder of this `Answer`. The host makes the path absolute. If the host writes no
    /// files, it omits the variable.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub path: bool,
}

impl Variable {
    /// Creates a variable with a public value.
    pub fn new(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            value: value.into(),
            ..Self::default()
        }
    }

    /// Creates a variable that holds a credential.
    pub fn private(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self {
            private: true,
            ..Self::new(name, value)
        }
    }

    /// Creates a variable that holds the path of a file or folder. `path` is relative, as in [`File::path`].
    pub fn path(name: impl Into<String>, path: impl Into<String>) -> Self {
        Self {
            path: true,
            ..Self::new(name, path)
        }
    }
}

/// The `Debug` output omits the value, because it may be a private key.
impl fmt::Debug for Variable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Variable({})", self.name)
    }
}

/// A text file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct File {
    /// A unique, relative and normalized path. Components contain letters, digits, `.`, `_`, `-`, `@` and `+`, and do
    /// not start with a dot.
    pub path: String,
    /// The content.
    pub text: String,
    /// Whether the file contains a credential. The host writes it with mode 0600.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
}

impl File {
    /// Creates a public file.
    pub fn new(path: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            text: text.into(),
            private: false,
        }
    }

    /// Creates a file that contains a credential.
    pub fn private(path: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            private: true,
            ..Self::new(path, text)
        }
    }
}

/// The `Debug` output omits the content, because it may be a private key.
impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "File({})", self.path)
    }
}

/// A configuration example that the host shows to the user. The example must not contain credentials. It refers to their environment
/// variables instead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Snippet {
    /// The title, which names the developer tool and its config file, such as `Foundry (foundry.toml)`.
    pub title: String,
    /// The example.
    pub text: String,
}

impl Snippet {
    /// Creates a snippet.
    pub fn new(title: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            text: text.into(),
        }
    }
}
