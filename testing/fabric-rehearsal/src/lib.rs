//! Tests the `fabric` stack without Kubernetes.
//!
//! [`network`] describes a chain, and [`pod`] reads its rendered pods. [`driver`] runs operations against real nodes, or against the
//! models of Fabric nodes ([`ledger`]) and of Fabric CA servers ([`registry`]). [`sweep`] runs an operation once for each failure that
//! can be injected.

pub mod ledger;
pub mod network;
pub mod pod;
pub mod registry;
pub mod sweep;

pub use chain_rehearsal::driver;
