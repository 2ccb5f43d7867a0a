//! Device identities and `config.xml` for Syncthing, which synchronizes files between the nodes of a chain.
//!
//! Nodes exchange blocks, proposals and transactions through Syncthing. Without it, the chain halts after one or two more blocks.
//! The configuration targets Syncthing 1.x, because 2.x has a different command line.

pub mod config;
pub mod device_id;
pub mod identity;
pub mod taken;

mod certificate;
