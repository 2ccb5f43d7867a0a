//! `qubernetes.yaml`, the file from which qubernetes makes a network, read for conversion.
//!
//! Qubernetes silently ignores keys in the wrong place, settings that were only planned, and a whole
//! older schema. Here every key without effect is reported with its line and the reason, so that a
//! user learns why a setting never had an effect.

mod deployment;
mod legacy;
mod model;
mod read;
mod section;

pub use model::{
    Cakeshop, ConsensusKind, ExistingFiles, ExternalNode, ExternalNodes, Genesis, Geth, Image,
    Ingress, IngressStrategy, Kubernetes, Manager, NodeEntry, PrivacyManager, Prometheus,
    Qubernetes, ServiceKind, Storage, StorageClass,
};
pub use section::IgnoredKey;

use plugin_yaml::{Node, YamlError};
use thiserror::Error;

use crate::address::AddressError;
use crate::enode::EnodeError;

/// Why a file cannot be converted.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum QubernetesError {
    /// Not YAML.
    #[error("the file is not valid YAML")]
    Yaml(#[from] YamlError),
    /// A key without which there is no network.
    #[error("line {line}: {path} is missing")]
    Missing {
        /// The line of what lacks it.
        line: usize,
        /// The key, as a path.
        path: String,
    },
    /// A value of another type or outside its choices.
    #[error("line {line}: {path} is {value:?}, expected {expected}")]
    Invalid {
        line: usize,
        /// The key, as a path.
        path: String,
        value: String,
        /// What may stand there.
        expected: &'static str,
    },
    /// An external node whose URL is none.
    #[error("line {line}: {path} is not a valid enode URL")]
    Enode {
        line: usize,
        /// The key, as a path.
        path: String,
        #[source]
        source: EnodeError,
    },
    /// An external node whose address is none.
    #[error("line {line}: {path} is not a valid address")]
    Address {
        line: usize,
        /// The key, as a path.
        path: String,
        #[source]
        source: AddressError,
    },
    /// Two nodes of one name, or with one folder of keys.
    #[error("line {line}: {what} {name:?} is used by two nodes")]
    Duplicate {
        /// The line of the second.
        line: usize,
        /// `name` or `key folder`.
        what: &'static str,
        name: String,
    },
}

impl Qubernetes {
    /// Reads a file of the present schema or of the one before 0.1.3.
    ///
    /// # Errors
    /// When it is no YAML, lacks what a network needs, or holds values that mean nothing.
    pub fn parse(text: &str) -> Result<Self, QubernetesError> {
        Self::parse_with_nodes(text, None)
    }

    /// As [`parse`](Self::parse), with the second file of the older schema, `nodes.yaml`, which
    /// names the nodes and their folders of keys. Without it they have the names that were usual.
    ///
    /// # Errors
    /// As [`parse`](Self::parse).
    pub fn parse_with_nodes(text: &str, nodes: Option<&str>) -> Result<Self, QubernetesError> {
        let root = Node::parse(text)?;
        if legacy::is_legacy(&root) {
            let nodes = nodes.map(Node::parse).transpose()?;
            legacy::read(&root, nodes.as_ref())
        } else {
            read::read(&root)
        }
    }

    /// Whether a file tells of nodes of another cluster and of no network of its own.
    ///
    /// # Errors
    /// When it is no YAML.
    pub fn is_external(text: &str) -> Result<bool, QubernetesError> {
        let root = Node::parse(text)?;
        let has = |key: &str| root.get(key).is_some();
        Ok(has("external_nodes") && !has("genesis") && !has("nodes") && !has("quorum"))
    }

    /// Reads a file that [`is_external`](Self::is_external).
    ///
    /// # Errors
    /// When it is no YAML, names no node, or holds values that mean nothing.
    pub fn parse_external(text: &str) -> Result<ExternalNodes, QubernetesError> {
        read::external(&Node::parse(text)?)
    }
}

#[cfg(test)]
mod tests;
