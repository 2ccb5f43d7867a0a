//! Code shared by the orderer plugins of the `fabric` stack: the descriptor, the environment for each release, and the pod.
//!
//! All plugins run the same program, because the consensus type is part of each channel's config. A plugin publishes its consensus
//! settings as facts. It customizes its pod with [`Pod`], for example to add a log volume or environment variables. All orderers use
//! TLS.

pub mod descriptor;
pub mod options;
pub mod pod;

pub use pod::{Log, Pod};

/// The name of the container and of its image.
pub const CONTAINER: &str = "orderer";
/// The image repository.
pub const REPOSITORY: &str = "hyperledger/fabric-orderer";
/// The name of the ledger volume.
pub const LEDGER: &str = "ledger";
