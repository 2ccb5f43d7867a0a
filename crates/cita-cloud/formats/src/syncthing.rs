//! Syncthing, the file exchange between the nodes of a chain: who a node is, and `config.xml`.
//!
//! Without the exchange of blocks, proposals and transactions the chain stops after one or two more
//! blocks. The configuration is that of Syncthing 1.x; 2.x has another command line.

pub mod config;
pub mod device_id;
pub mod identity;
pub mod taken;

mod certificate;
