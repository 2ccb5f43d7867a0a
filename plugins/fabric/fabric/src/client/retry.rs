//! Retries of calls to orderers and peers.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::Retry;
use fabric_transaction::failure::Verdict;

use crate::client::context::OperationContext;
use crate::client::error::NodeError;

/// How long a call is retried, in milliseconds. Elections take up to 8 seconds.
const TIMEOUT_MS: u64 = 90_000;
/// The interval between progress messages during a wait, in milliseconds.
const REPORT_EVERY_MS: u64 = 15_000;
/// The first and the longest pause between two attempts. Each pause is 10% longer than the previous one, so a wait for an election
/// takes at most about 10% longer than the election.
pub const PAUSES_MS: (u32, u32) = (100, 1_000);
/// The time before the first message about a wait, in milliseconds. The first attempts are expected to fail while a channel starts.
const REPORT_AFTER_MS: u64 = 2_000;

impl OperationContext {
    /// Repeats `attempt` until it succeeds, fails with an error that is not retryable, or times out.
    /// The argument `on` is the ID of the node or channel that progress messages refer to.
    pub async fn retry<T>(
        &self,
        on: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, NodeError>,
    ) -> Result<T, Diagnostics> {
        let mut retry = NodeRetry::new(self);
        loop {
            match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => retry.wait_or_fail(on, error).await?,
            }
        }
    }
}

/// Decides which errors of nodes are retried and reported. For a simple loop, use [`OperationContext::retry`].
#[derive(Debug)]
pub struct NodeRetry {
    /// The retry loop, or `None` before the operation has started.
    retry: Option<Retry>,
    next_report_ms: u64,
}

impl NodeRetry {
    /// Starts the timeout.
    pub fn new(context: &OperationContext) -> Self {
        let start = |runner| {
            Retry::new(runner, PAUSES_MS.0, TIMEOUT_MS)
                .backoff(|ms| (ms / 10 * 11).min(PAUSES_MS.1))
        };
        Self {
            retry: context.runner().ok().map(start),
            next_report_ms: REPORT_AFTER_MS,
        }
    }

    /// Returns the progress message to show: the given `text` on the first attempt, and an empty string on each retry.
    pub fn says<'a>(&self, text: &'a str) -> &'a str {
        match &self.retry {
            Some(retry) if retry.pause_ms() > PAUSES_MS.0 => "",
            _ => text,
        }
    }

    /// Waits before another attempt. Fails with the error if a retry cannot help, or after the timeout.
    pub async fn wait_or_fail(&mut self, on: &str, error: NodeError) -> Result<(), Diagnostics> {
        let result = self.wait_or_node_error(on, error).await;
        result.map_err(NodeError::into_diagnostics)
    }

    /// Waits before another attempt, like [`Self::wait_or_fail`]. Use it in a retry loop that runs inside another retry loop. The returned
    /// error is marked as not retryable, so that the outer loop ends too.
    pub async fn wait_or_node_error(
        &mut self,
        on: &str,
        mut error: NodeError,
    ) -> Result<(), NodeError> {
        let retry = self.retry.as_mut();
        let Some(retry) = retry.filter(|retry| error.is_retryable() && !retry.is_expired()) else {
            if error.verdict == Verdict::TryAgain {
                error.verdict = Verdict::GiveUp;
            }
            return Err(error);
        };
        let mut says = String::new();
        if retry.elapsed_ms() >= self.next_report_ms {
            self.next_report_ms = retry.elapsed_ms().saturating_add(REPORT_EVERY_MS);
            says = format!("{}; retrying", error.message);
            if !on.ends_with(&error.node) {
                says = format!("{}: {says}", error.node);
            }
        }
        retry.pause(on, &says).await;
        Ok(())
    }
}
