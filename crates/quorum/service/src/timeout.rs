//! The `timeout` argument of operations that wait for the chain.

use chain_plugin_sdk::Request;
use chain_plugin_sdk::async_operation::{Retry, StepRunner};
use serde_json::{Value, json};

/// The timeout of an operation that is run without the argument.
pub const DEFAULT_SECONDS: u64 = 180;

const MAX_SECONDS: u64 = 86_400;

/// Returns [`DEFAULT_SECONDS`], for `#[serde(default)]`.
pub(crate) fn default_seconds() -> u64 {
    DEFAULT_SECONDS
}

/// Returns the deadline of an operation in milliseconds: its start time plus the timeout (`seconds`).
pub(crate) fn deadline_ms(request: &Request, seconds: u64) -> u64 {
    request.now_ms.saturating_add(seconds.saturating_mul(1000))
}

/// Returns a retry helper that pauses for `pause_ms` between attempts and gives up at `deadline_ms`.
pub(crate) fn retry(runner: &StepRunner, pause_ms: u32, deadline_ms: u64) -> Retry {
    let timeout_ms = deadline_ms
        .saturating_add(1)
        .saturating_sub(runner.now_ms());
    Retry::new(runner, pause_ms, timeout_ms)
}

/// Returns the schema of `timeout`.
pub fn schema() -> Value {
    json!({
        "type": "integer", "minimum": 1, "maximum": MAX_SECONDS, "default": DEFAULT_SECONDS,
        "description": "seconds to wait before the operation fails",
    })
}
