//! File formats of the CITA-Cloud v4.0.0 family, as pure functions.
//!
//! This crate never reads a clock, a file or a random generator. The caller provides entropy and time, so the output is deterministic.
//! Every format can therefore be tested natively against published test vectors, although the plugins run as WebAssembly guests.
//!
//! Each module covers one format: the account and its `kms.db`, the network key, the Syncthing identity and configuration, the genesis
//! block, and each service's configuration file. The output reproduces the files of `runner_k8s`, CITA-Cloud's original deployment
//! tool. The test vectors are in `tests/fixtures/cita-cloud/vectors.json`.

pub use plugin_entropy as entropy;

pub mod account;
pub mod address;
pub mod chain_id;
pub mod consensus_config;
pub mod controller_config;
pub mod genesis;
pub mod kms;
pub mod kms_db;
pub mod log4rs;
pub mod network_config;
pub mod network_key;
pub mod protobuf;
pub mod seeded;
pub mod service;
pub mod signature;
pub mod sqlite;
pub mod syncthing;
pub mod sys_config;
pub mod system_change;
pub mod v6;

#[cfg(test)]
mod vectors;
