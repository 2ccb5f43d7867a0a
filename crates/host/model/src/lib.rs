//! The data of a chain: the spec that the user writes, the state that the host stores, and Kubernetes objects as JSON.

pub mod addon;
pub mod finding;
pub mod gitops_annotations;
pub mod node_ports;
pub mod object;
pub mod reasons;
pub mod redact;
pub mod spec;
pub mod state;
pub mod tls;
