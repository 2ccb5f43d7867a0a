//! The targets of `tracing` events. The target selects the `-v` level of an event.

/// Target of the steps of a command or an operation: `-v=2`.
pub const STEP: &str = "step";
/// Target of plugin calls and of the log lines of plugins: `-v=4`.
pub const PLUGIN: &str = "plugin";
/// Target of requests to the API server: `-v=6`.
pub const API: &str = "api";
/// Target of the commands and HTTP requests that operations send to pods: `-v=6`.
pub const POD: &str = "pod";
/// Target of requests to plugin registries: `-v=6`.
pub const REGISTRY: &str = "registry";
/// Target of request and response bodies: `-v=8`. Redact a body with `chain_model::redact` first.
pub const BODY: &str = "body";
