//! Builds Kubernetes objects as ordered JSON: merges fragments, stores files, builds pods, and enforces the allowlist.
//!
//! [`assemble()`] takes the plugins' output and returns either the final objects or all problems. It is a pure function: the same input
//! produces the same bytes, regardless of the order of the parts. This module has no blockchain-specific code and does no I/O. [`yaml`]
//! serializes the result.

#![cfg_attr(test, allow(clippy::similar_names))]

mod addons;
pub mod allow_list;
mod architecture;
mod archive;
mod assemble;
mod bind;
mod checkpoint;
mod file_objects;
mod finish;
mod finished;
mod folders;
mod fragments;
mod init;
mod init_limits;
pub mod input;
pub mod labels;
pub mod leak;
mod lists;
mod merge;
mod mounts;
pub mod names;
mod openshift;
mod parsed;
mod patch;
mod pod;
pub(crate) mod pod_templates;
mod problem;
pub(crate) mod requests;
mod routes;
pub mod schema;
pub mod seed;
mod source_ranges;
mod sources;
mod spread;
mod unbound;
mod unpack;
mod volume_source;
pub(crate) mod volumes;
pub mod yaml;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;

pub use allow_list::{FILE_PERMISSION, PATCHES, unchecked_effect, uses_permission};
pub(crate) use assemble::assemble_within;
pub use assemble::{Assembled, assemble};
pub use chain_model::object;
pub use finished::Finished;
pub use input::{ChainLayout, Part};
pub use names::check_relative_path;
pub use object::Object;
pub(crate) use pod::{harden_containers, harden_pod};
pub use problem::Problem;
