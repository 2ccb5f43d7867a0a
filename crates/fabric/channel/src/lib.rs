//! Builds, reads, edits and checks Hyperledger Fabric channel configs.
//!
//! A [`model`] describes a channel, and [`genesis`] builds its first block. [`block`] decodes a block, and [`json`] displays it. An
//! [`edit`] changes the config, and [`update`] turns the change into a config update. Run [`lint`] before a node sees a config, because
//! a node that accepts a faulty block may never recover.
//!
//! All functions are pure. The caller supplies nonces and times, and maps are sorted, so the same input always produces the same bytes.

// Fabric's schema has maps whose values are empty messages.
#![allow(clippy::zero_sized_map_values)]
pub use fabric_proto as proto;

pub mod block;
pub mod edit;
pub mod genesis;
pub mod json;
pub mod lint;
pub mod model;
pub mod policy;
pub mod read;
pub mod tree;
pub mod update;

#[cfg(test)]
mod vectors;
