//! File formats of the GoQuorum family, as pure functions.
//!
//! Nothing here reads a clock, a file or a random generator: entropy is handed in by the caller, and
//! the same input always gives the same bytes. That makes every format testable against published
//! vectors, natively, although the plugins that use it run as WebAssembly guests.
//!
//! One module per noun: the keys of a node and the files that carry them, the enode and the lists of
//! enodes, the genesis block with its extra data and its hash, the privacy managers, the contracts
//! and scripts that a network ships with, and the configuration file of qubernetes. That tool made
//! such networks before; comments call it "the original" where its files are reproduced.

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
