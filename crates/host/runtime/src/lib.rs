//! All code that depends on wasmtime: the engine, components and their cache, sandboxed calls, and the plugin catalog.

pub mod addon;
pub mod address_space;
mod base;
pub mod builtin;
pub mod cache;
pub mod catalog;
#[cfg(unix)]
mod code;
pub mod component;
pub mod contract;
pub mod contract_version;
pub mod engine;
pub mod error;
pub mod flags;
pub mod installed;
pub mod keywords;
pub mod limits;
mod note;
mod placeholder;
pub mod plugin_text;
pub mod recorded;
pub mod sandbox;
pub mod template;

/// A keyword in the `args` schema of an operation. It declares that the operation needs its secrets to authenticate the requests that it
/// sends.
pub const AUTHENTICATES: &str = "x-chain-authenticates";

pub use catalog::{
    Catalog, DEFAULT_NODES, default_nodes, fits_release, is_file_name, is_made_for, nearest,
};
pub use component::{Interfaces, Plugin, SharedPlugin};
pub use engine::Runtime;
pub use error::PluginError;
pub use sandbox::{Entropy, GuestView, Sandbox, Session};

pub use note::Note;
