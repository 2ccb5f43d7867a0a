//! Builds a plugin crate into a WebAssembly component that the host can run.
//!
//! [`guest`] runs cargo to compile the crate to a core module. [`component`] wraps that module as a component, with the contract
//! version and the descriptor in custom sections. [`guest_panic`] reports where a plugin panicked. [`engine`] is the wasmtime
//! configuration that this crate and the host share.
//!
//! The host uses this crate for `kubectl chain plugin build`. The `chain-plugin` binary builds the built-in plugins.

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

use chain_diagnostic::Diagnose;

/// The text of the contract (`wit/contract.wit`).
pub const CONTRACT: &str = include_str!("../../../../../wit/contract.wit");

/// The version of the contract's WIT package, `chain:plugin`.
pub const CONTRACT_VERSION: (u16, u16, u16) = (1, 0, 0);

/// Why a plugin could not be built.
#[derive(Debug, thiserror::Error, Diagnose)]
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
    #[error("{path} has no library of crate-type cdylib")]
    #[hint("add `[lib] crate-type = [\"cdylib\", \"rlib\"]`")]
    NoLibrary { path: std::path::PathBuf },
    /// No Rust compiler for WebAssembly is installed.
    #[error("no Rust compiler found for wasm32-unknown-unknown")]
    #[hint("run `rustup target add wasm32-unknown-unknown`")]
    NoTarget,
    /// cargo failed; its messages went to stderr.
    #[error("cargo could not build {what}: {status}")]
    Cargo {
        /// The names of the packages being built.
        what: String,
        /// Cargo's exit status.
        status: String,
    },
    /// The module exports none of the contract's functions. In Rust, this means that `export_plugin!` is missing.
    #[error("{what} does not export a plugin")]
    #[hint(
        "add `chain_plugin_sdk::export_plugin!(MyPlugin);` to src/lib.rs, where \
         `MyPlugin` is the type that implements `Plugin`"
    )]
    NoPlugin {
        /// The plugin's crate.
        what: String,
    },
    /// The component imports something that the host does not provide, such as a file system or a clock.
    #[error("{what} imports {import}, which the host does not provide")]
    #[hint(
        "build the plugin without WASI; with \
         ComponentizeJS, use `disableFeatures`"
    )]
    ForeignImport { what: String, import: String },
    /// The plugin panicked at build time.
    #[error("{what} failed in {call}: {why}")]
    Panicked {
        /// The plugin's crate.
        what: String,
        call: String,
        /// The location and message of the panic.
        why: String,
    },
    /// The module cannot be wrapped into a component of the contract.
    #[error("{what} does not match plugin contract {version}: {cause}")]
    Contract {
        what: String,
        /// The contract version.
        version: String,
        /// The error message of the component tools.
        cause: String,
    },
    /// Wasmtime rejected the plugin.
    #[error("wasmtime rejected {what}")]
    Engine {
        what: String,
        #[source]
        source: wasmtime::Error,
    },
}
