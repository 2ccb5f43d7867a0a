//! Code that plugins of all stacks share when each node of the chain is a pod.
//!
//! - [`nodes`]: the ordered nodes of a chain, and the addresses that they use to reach each other.
//! - [`places()`]: matches the `nodes` entries of the user's spec to new and existing nodes.
//! - [`names`] and [`container`]: Kubernetes naming rules, and parts of container specs.
//! - [`descriptor`], [`fault`] and [`operation`]: short constructors for values that plugins often need.
//! - [`access`]: who may reach the ports that have no authentication.
//! - [`istio`]: rules for network policies.
//! - [`members`]: asks the nodes for their state.
//! - [`non_voters`]: a health warning.
//! - [`take_over`]: parts of converters.
//! - [`fixture`]: values for unit tests.
//!
//! Nothing here is specific to one stack. Code that only one stack's plugins share belongs in that stack's service crate.

pub mod access;
pub mod container;
pub mod descriptor;
pub mod fault;
pub mod fixture;
pub mod istio;
pub mod linkerd;
pub mod members;
pub mod names;
pub mod nodes;
pub mod non_voters;
pub mod operation;
pub mod places;
pub mod take_over;

pub use nodes::Nodes;
pub use places::{PlannedNode, places};

/// The ID of the subject that represents the chain.
pub const CHAIN: &str = "chain";

/// The subject kind of a node.
const NODE: &str = "node";
