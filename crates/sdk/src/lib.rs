//! The SDK for plugins of `kubectl chain`.
//!
//! To write a plugin, implement [`Plugin`] (and optionally [`Stack`], [`Convert`] and [`Operate`]), pass your types to
//! [`export_plugin!`], and run `kubectl chain plugin build`. Each call reads facts, kept items, entropy and state from
//! its [`CallContext`]. In unit tests, [`TestHost`] provides the context, so tests run natively, without WebAssembly.
//!
//! A *stack* is a blockchain platform, such as Fabric. A *role* is a function in a stack, such as storage, that a
//! plugin implements. A *subject* is a part of a chain, such as a node or an organization. *Facts* are public JSON that
//! a plugin publishes about a subject. *Kept items* are keys, certificates and other data that the host stores for a
//! plugin.
//!
//! Run `kubectl chain plugin new` to create a project. In the repository, `docs/guides/write-a-plugin.md` is the guide,
//! `docs/reference/contract.md` is the reference, and `sample-plugins/` has complete plugins.
//!
//! With `default-features = false`, the crate contains the JSON types that the host and plugins exchange:
//! [`backup`], [`change`], [`checkpoint`], [`clone`], [`companion_files`], [`connect`], [`descriptor`], [`folder`], [`health`], [`metrics`],
//! [`observe`], [`quorum`], [`repair`], [`spec`] and [`status`]. It also contains the [`duration`] parser.

pub mod backup;
pub mod before_apply;
pub mod change;
pub mod checkpoint;
pub mod clone;
pub mod companion_files;
pub mod connect;
pub mod container;
pub mod descriptor;
pub mod duration;
pub mod folder;
pub mod health;
pub mod metrics;
pub mod observe;
pub mod quorum;
pub mod repair;
pub mod rotate;
#[cfg(feature = "schema")]
pub mod schema;
pub mod spec;
pub mod status;
pub mod test_transaction;
pub mod transactions;

/// The code of a warning by which an operation reports that it has done only a part of its job. `run` then exits with 1.
pub const UNFINISHED: &str = "unfinished";

#[cfg(feature = "guest")]
pub mod async_operation;
#[cfg(feature = "guest")]
#[doc(hidden)]
pub mod bindings;
#[cfg(feature = "guest")]
mod call_context;
#[cfg(feature = "guest")]
#[doc(hidden)]
pub mod glue;
#[cfg(feature = "guest")]
mod plugin;
#[cfg(feature = "guest")]
mod render;
#[cfg(feature = "guest")]
mod report;
#[cfg(feature = "guest")]
mod test_host;

#[cfg(feature = "guest")]
pub use call_context::{CallContext, Host, LogLevel};

#[cfg(feature = "guest")]
pub use bindings::chain::plugin::types::{
    Blob, Diagnostic, Endpoint, Ref, Severity, Subject, Topology,
};
#[cfg(feature = "guest")]
pub use bindings::exports::chain::plugin::operate::{
    Act, Exec, Failure, Http, Logs, Outcome, Report, Request, Response, Step, Tls, Turn,
};
#[cfg(feature = "guest")]
pub use bindings::exports::chain::plugin::plugin::{
    Binding, Call, Change, Configured, Content, Delivery, File, Fragment, Item, Place, Provisioned,
    Rendered, Source, Target,
};
#[cfg(feature = "guest")]
pub use plugin::{Convert, Diagnostics, Operate, Plugin, Stack, error, warning};
#[cfg(feature = "guest")]
pub use render::{RenderedBuilder, reference};
#[cfg(feature = "guest")]
pub use test_host::TestHost;

/// Ethereum genesis blocks and their hashes. Requires the feature `ethereum`.
#[cfg(feature = "ethereum")]
pub use plugin_ethereum as ethereum;
/// A YAML parser that preserves the text and position of each value. Requires the feature `yaml`.
#[cfg(feature = "yaml")]
pub use plugin_yaml as yaml;
pub use serde_json;

/// Compiles the README's examples as doctests.
#[cfg(all(doctest, feature = "guest"))]
#[doc = include_str!("../README.md")]
pub struct Readme;
