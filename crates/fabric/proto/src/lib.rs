//! Hand-written prost types for the protobuf messages of Hyperledger Fabric.
//!
//! This crate needs no build script or `protoc`, because there are few messages and their field numbers have not changed since Fabric
//! 1.0. The numbers come from Fabric's published `.proto` files, and a retired number is never reused.
//!
//! Encoding is deterministic: fields are written in ascending order, zero scalars are omitted, and maps are sorted.
//!
//! Decoding untrusted input is safe. prost rejects nesting deeper than 100 levels, and never reserves memory for data that the input
//! does not contain.

// Fabric's schema has maps whose values are empty messages.
#![allow(clippy::zero_sized_map_values)]
pub use prost;
pub use prost::Message;

pub mod common;
pub mod configuration;
pub mod discovery;
pub mod msp;
pub mod peer;
pub mod policies;
pub mod proposed;
pub mod rwset;

mod message_map;
mod signer;
#[cfg(test)]
mod tests;

pub use signer::Signer;
