//! Builds a plugin crate into a WebAssembly component that the host can run.
//!
//! [`guest`] runs cargo, which compiles the crate to a core module. [`component`] wraps that module into a component of the
//! contract, with the contract version and the descriptor in custom sections. [`guest_panic`] tells where a plugin gave up.
//! [`engine`] is the wasmtime configuration for compiling components, which this crate and the host share. The host uses this
//! crate for `kubectl chain plugin build`; the binary `chain-plugin` builds the built-in plugins.

pub mod component;
pub mod engine;
pub mod guest;
pub mod guest_panic;
#[doc(hidden)]
pub mod index;
mod prune;
pub mod section;
pub mod template;
pub mod warm;

/// The text of the contract (`wit/contract.wit`).
pub const CONTRACT: &str = include_str!("../../../../../wit/contract.wit");

/// Version of the contract: package `chain:plugin`.
pub const CONTRACT_VERSION: (u16, u16, u16) = (1, 0, 0);

/// Why a plugin could not be built.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum BuildError {
    /// A file could not be read or written.
    #[error("cannot access {path}")]
    File {
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// `cargo metadata` failed.
    #[error("cannot read the cargo metadata of {path}")]
    Metadata {
        path: std::path::PathBuf,
        #[source]
        source: cargo_metadata::Error,
    },
    /// The crate has no library that can become a plugin.
    #[error(
        "{path} has no library of crate-type cdylib\nhint: add `[lib] crate-type = [\"cdylib\", \"rlib\"]`"
    )]
    NoLibrary { path: std::path::PathBuf },
    /// No compiler for WebAssembly.
    #[error(
        "no Rust compiler found for wasm32-unknown-unknown\nhint: run `rustup target add wasm32-unknown-unknown`, or \
         on Debian `apt-get install rustc-web cargo-web rust-web-src lld`"
    )]
    NoTarget,
    /// cargo failed; its messages went to stderr.
    #[error("cargo could not build {what}: {status}")]
    Cargo {
        /// What was built.
        what: String,
        /// How cargo ended.
        status: String,
    },
    /// The module has nothing of the contract: in Rust, nothing exports the plugin.
    #[error(
        "{what} does not export a plugin\nhint: add `chain_plugin_sdk::export_plugin!(MyPlugin);` to src/lib.rs, where \
         `MyPlugin` is the type that implements `Plugin`"
    )]
    NoPlugin {
        /// The plugin's crate.
        what: String,
    },
    /// The component asks for something that no host has, such as files or a clock.
    #[error(
        "{what} imports {import}, which the host does not provide\nhint: build the plugin without WASI; with \
         ComponentizeJS, use `disableFeatures`"
    )]
    ForeignImport { what: String, import: String },
    /// The plugin panicked while it was built.
    #[error("{what} failed in {call}: {why}")]
    Panicked {
        /// The plugin's crate.
        what: String,
        call: String,
        /// Where, and what it said.
        why: String,
    },
    /// The module cannot be wrapped into a component of the contract.
    #[error("{what} does not match plugin contract {version}: {cause}")]
    Contract {
        what: String,
        /// The contract.
        version: String,
        /// The cause, in the words of the component tools.
        cause: String,
    },
    /// wasmtime refused it.
    #[error("wasmtime rejected {what}")]
    Engine {
        what: String,
        #[source]
        source: wasmtime::Error,
    },
}
