//! What the orderer plugins of the stack `fabric` share: the descriptor, the environment for each release, and the pod.
//!
//! All run the same program; the consensus is set in each channel. A plugin describes its consensus as facts, and what is
//! special about its pod with [`Pod`]: a volume for the log, further variables. All orderers listen with TLS.

pub mod descriptor;
pub mod options;
pub mod pod;

pub use pod::{Log, Pod};

/// The name of the container and of its image.
pub const CONTAINER: &str = "orderer";
/// Where the images come from.
pub const REPOSITORY: &str = "hyperledger/fabric-orderer";
/// The volume of the ledger.
pub const LEDGER: &str = "ledger";
