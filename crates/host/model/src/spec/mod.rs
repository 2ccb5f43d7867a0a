//! The user's spec, which is read from a file, from flags or from both, and then validated.
//!
//! Plugins define the keys under `options` in their JSON schemas. A stack's kinds declare keys such as `orgs` and `channels`, which are
//! collected in [`ChainSpec::kinds`]. The host defines all other keys, and they are the same for every stack.

pub mod addon;
pub mod ascii_names;
pub mod chain_spec;
pub mod changes;
mod deserialize;
pub mod env;
mod examples;
pub mod expose;
mod flags;
pub mod host;
pub mod image;
pub mod labels;
pub mod load;
pub mod locate;
pub mod names;
mod origin;
mod placement;
mod platform;
mod raw;
pub mod redact;
mod scalars;
pub mod schedule;
pub mod schema;
pub mod shared_keys;
#[cfg(test)]
mod spellings;
pub mod text;

pub use addon::Addon;
pub use chain_spec::{
    ChainFile, ChainSpec, ClusterEntry, ConnectSecret, Images, Metadata, NodeEntry, Nodes,
    OutsidePlugin, Patch, PatchTarget, Placement, Service, Services, Spread, Stopped, Storage,
};
pub use expose::Expose;
pub use load::{LoadedSpec, SpecError};
pub use locate::Source;
pub use origin::{Approvals, LocalInput, UserInput};
pub use platform::{Platform, RouteType, Routes};
pub use raw::RawFile;
