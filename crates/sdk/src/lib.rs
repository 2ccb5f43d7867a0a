//! The SDK for plugins of `kubectl chain`.
//!
//! An author implements [`Plugin`] (and [`Stack`], [`Convert`], [`Operate`] where the plugin has them), names the types in
//! [`export_plugin!`], and runs `kubectl chain plugin build`. There is no glue to write. A call gets facts, kept items, entropy
//! and state from its [`CallContext`]. In unit tests a [`TestHost`] provides that context, so they run natively, without
//! WebAssembly. In the repository, `docs/plugins.md` is the author's guide, `docs/contract.md` the reference, and
//! `sample-plugins/` has complete plugins.
//!
//! `kubectl chain plugin new` writes a crate to begin with.
//!
//! With `default-features = false` only [`backup`], [`beside`], [`change`], [`descriptor`], [`health`], [`metrics`], [`observe`],
//! [`quorum`], [`repair`] and [`spec`] remain: the types of the JSON that host and plugin exchange.

pub mod backup;
pub mod beside;
pub mod change;
pub mod descriptor;
pub mod health;
pub mod metrics;
pub mod observe;
pub mod quorum;
pub mod repair;
pub mod spec;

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
mod test_host;

#[cfg(feature = "guest")]
pub use call_context::{CallContext, Host, LogLevel};

/// The name of [`LogLevel`] in older releases.
#[cfg(feature = "guest")]
#[deprecated(note = "renamed to `LogLevel`")]
pub type HostLevel = LogLevel;

/// The name of [`CallContext`] in older releases.
#[cfg(feature = "guest")]
#[deprecated(note = "renamed to `CallContext`")]
pub type At<'a> = CallContext<'a>;

/// The names of [`async_operation`] in older releases.
#[cfg(feature = "guest")]
#[deprecated(note = "renamed to `async_operation`")]
pub mod doing {
    pub use crate::async_operation::{join, join_all};

    /// The name of [`AsyncOperation`](crate::async_operation::AsyncOperation) in older releases.
    #[deprecated(note = "renamed to `async_operation::AsyncOperation`")]
    pub type Doing = crate::async_operation::AsyncOperation;
    /// The name of [`StepRunner`](crate::async_operation::StepRunner) in older releases.
    #[deprecated(note = "renamed to `async_operation::StepRunner`")]
    pub type Hands = crate::async_operation::StepRunner;
}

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

/// Genesis blocks of the Ethereum family and their hashes: needs the feature `ethereum`.
#[cfg(feature = "ethereum")]
pub use plugin_ethereum as ethereum;
/// YAML as it was typed, and where: needs the feature `yaml`.
#[cfg(feature = "yaml")]
pub use plugin_yaml as yaml;
pub use serde_json;

/// The examples of the README compile.
#[cfg(all(doctest, feature = "guest"))]
#[doc = include_str!("../README.md")]
pub struct Readme;
