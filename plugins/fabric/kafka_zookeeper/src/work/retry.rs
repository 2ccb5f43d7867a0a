//! The pauses and timeouts of the loops that wait for brokers and for the ensemble.

use chain_plugin_sdk::async_operation::{Retry, StepRunner};

/// How long a wait may make no progress before it fails, in milliseconds. Elections and the timeouts of stopped brokers take up to 30
/// seconds.
pub const STALL_LIMIT_MS: u64 = 120_000;
/// How long to wait for brokers to copy partitions, in milliseconds. The copying continues after the wait ends.
pub const COPY_LIMIT_MS: u64 = 3_600_000;
/// The interval between progress messages, in milliseconds.
const PROGRESS_INTERVAL_MS: u64 = 10_000;
/// The initial and the maximum polling interval, in milliseconds.
const PAUSES_MS: (u32, u32) = (500, 5_000);

/// Starts a loop with growing pauses and periodic progress messages.
pub fn start_retry(runner: &StepRunner) -> Retry {
    Retry::new(runner, PAUSES_MS.0, STALL_LIMIT_MS)
        .backoff(|ms| (ms * 2).min(PAUSES_MS.1))
        .report_every(PROGRESS_INTERVAL_MS)
}
