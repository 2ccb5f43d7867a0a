//! Runs the host's pipeline and the built-in plugins without Kubernetes.
//!
//! A [`Chain`] is stored in memory. [`driver::run`] runs an operation on it, sends the requests to simulated or local nodes, and
//! injects failures.
#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::panic,
    reason = "an unexpected error of the host must fail the test"
)]

mod chain;
pub mod driver;
mod queue;
mod sample;
mod text_assertions;

pub use chain::{Chain, Definition, Error};
pub use chain_operate::operate::{done, failure};
pub use chain_runtime::contract::operate::{Exec, Failure, Http, Report, Response, Turn};
pub use chain_runtime::contract::{Blob, Diagnostic, Endpoint, Severity, Subject};
pub use sample::sample;
pub use text_assertions::TextAssertions;

/// The errors of an operation that failed.
pub type Diagnostics = Vec<Diagnostic>;
