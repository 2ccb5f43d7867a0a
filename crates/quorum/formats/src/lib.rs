//! File formats of the GoQuorum family, as pure functions.
//!
//! This crate uses no clock, file system or random generator. The caller supplies entropy, and the same input always produces the same
//! bytes. Every format can therefore be tested natively against published vectors, although the plugins run as WebAssembly guests.
//!
//! The modules cover node keys and their files, enodes and node lists, the genesis block, the privacy managers, and the contracts and
//! scripts that come with a network. They also read the configuration file of qubernetes, an earlier tool for deploying such networks.
//! Many formats reproduce that tool's output.

pub use plugin_entropy as entropy;
pub use plugin_ethereum::{address, extra_data, quantity, rlp};
pub use plugin_yaml as yaml;

use plugin_ethereum::keccak;

pub mod account;
#[doc(hidden)]
pub mod besu_releases;
pub mod cakeshop;
pub mod client_flags;
pub mod commit_seals;
pub mod console;
pub mod constellation;
pub mod contract;
pub mod dropped_flags;
pub mod enode;
pub mod genesis;
pub mod grafana;
pub mod json_members;
pub mod key_pair;
pub mod keystore;
#[doc(hidden)]
pub mod live_objects;
pub mod node_key;
pub mod node_list;
pub mod permission_config;
pub mod qubernetes;
pub mod scripts;
pub mod tessera_config;
pub mod tessera_key;
pub mod transaction;
pub mod validators_toml;
pub mod version;

#[cfg(test)]
mod vectors;
