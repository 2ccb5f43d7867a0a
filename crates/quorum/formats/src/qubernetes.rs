//! Parses `qubernetes.yaml`, the configuration file of qubernetes, for conversion.
//!
//! Qubernetes silently ignores misplaced keys, unimplemented settings, and an entire older schema. This parser reports each ignored key
//! with its line and the reason, so that the user learns why a setting never had an effect.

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
    /// The file is not valid YAML.
    #[error("the file is not valid YAML")]
    Yaml(#[from] YamlError),
    /// A required key is missing.
    #[error("line {line}: {path} is missing")]
    Missing {
        /// The line of the section that lacks the key.
        line: usize,
        /// The path of the key.
        path: String,
    },
    /// A value has the wrong type or is not one of the allowed choices.
    #[error("line {line}: {path} is {value:?}, expected {expected}")]
    Invalid {
        line: usize,
        /// The path of the key.
        path: String,
        value: String,
        /// A description of the allowed values.
        expected: &'static str,
    },
    /// An external node has an invalid enode URL.
    #[error("line {line}: {path} is not a valid enode URL")]
    Enode {
        line: usize,
        /// The path of the key.
        path: String,
        #[source]
        source: EnodeError,
    },
    /// An external node has an invalid address.
    #[error("line {line}: {path} is not a valid address")]
    Address {
        line: usize,
        /// The path of the key.
        path: String,
        #[source]
        source: AddressError,
    },
    /// Two nodes have the same name or the same key directory.
    #[error("line {line}: {what} {name:?} is used by two nodes")]
    Duplicate {
        /// The line of the second node.
        line: usize,
        /// `name` or `key folder`.
        what: &'static str,
        name: String,
    },
}

impl Qubernetes {
    /// Parses a file in the current schema or in the schema before 0.1.3.
    ///
    /// Fails if the text is not YAML, lacks a required key, or has an invalid value.
    pub fn parse(text: &str) -> Result<Self, QubernetesError> {
        Self::parse_with_nodes(text, None)
    }

    /// Like [`parse`](Self::parse), but also reads the text of `nodes.yaml`. In the older schema, that file lists the nodes and their key
    /// directories. If `nodes` is `None`, the nodes get default names.
    pub fn parse_with_nodes(text: &str, nodes: Option<&str>) -> Result<Self, QubernetesError> {
        let root = Node::parse(text)?;
        if legacy::is_legacy(&root) {
            let nodes = nodes.map(Node::parse).transpose()?;
            legacy::read(&root, nodes.as_ref())
        } else {
            read::read(&root)
        }
    }

    /// Returns whether the file only lists nodes of another cluster, without defining a network. Fails if the text is not YAML.
    pub fn is_external(text: &str) -> Result<bool, QubernetesError> {
        let root = Node::parse(text)?;
        let has = |key: &str| root.get(key).is_some();
        Ok(has("external_nodes") && !has("genesis") && !has("nodes") && !has("quorum"))
    }

    /// Parses a file for which [`is_external`](Self::is_external) returns `true`.
    ///
    /// Fails if the text is not YAML, lists no node, or has an invalid value.
    pub fn parse_external(text: &str) -> Result<ExternalNodes, QubernetesError> {
        read::external(&Node::parse(text)?)
    }
}

#[cfg(test)]
mod tests;
