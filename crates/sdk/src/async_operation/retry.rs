//! The pauses, the timeout and the progress messages of a loop that retries or polls.

use super::StepRunner;

/// Paces a loop that retries a step or polls for a condition. The timeout starts when the value is created.
///
/// ```
/// use chain_plugin_sdk::async_operation::{Retry, StepRunner};
/// use chain_plugin_sdk::{Diagnostics, Response, Step, error};
///
/// /// Repeats a step for up to a minute, with pauses that grow from 100 ms to 2 s.
/// async fn repeat(runner: &StepRunner, step: Step) -> Result<Response, Diagnostics> {
///     let mut retry = Retry::new(runner, 100, 60_000).backoff(|ms| (ms * 2).min(2_000));
///     loop {
///         let failure = match runner.act(step.clone()).await.answer {
///             Ok(response) => return Ok(response),
///             Err(failure) => failure,
///         };
///         if !retry.wait(&step.on, "waiting for the node").await {
///             return Err(vec![error("timeout", "", failure.message)]);
///         }
///     }
/// }
/// ```
#[derive(Debug)]
#[must_use]
pub struct Retry {
    runner: StepRunner,
    started_ms: u64,
    deadline_ms: u64,
    pause_ms: u32,
    next_pause: fn(u32) -> u32,
    messages: Messages,
    /// The reason that was passed to the last call of `wait_unless_stalled`.
    reason: Option<String>,
}

/// Which progress messages the user sees.
#[derive(Debug)]
enum Messages {
    All,
    Changes { last: String },
    Periodic { interval_ms: u64, last_ms: u64 },
}

impl Retry {
    /// Starts a loop that pauses for `pause_ms` between attempts and expires after `timeout_ms`.
    pub fn new(runner: &StepRunner, pause_ms: u32, timeout_ms: u64) -> Self {
        Self {
            runner: runner.clone(),
            started_ms: runner.now_ms(),
            deadline_ms: runner.now_ms().saturating_add(timeout_ms),
            pause_ms,
            next_pause: |ms| ms,
            messages: Messages::All,
            reason: None,
        }
    }

    /// Sets the function that computes the length of each pause from the length of the previous pause, in milliseconds.
    pub fn backoff(self, next_pause: fn(u32) -> u32) -> Self {
        Self { next_pause, ..self }
    }

    /// Shows a progress message only if it differs from the previous one.
    pub fn report_changes(mut self) -> Self {
        let last = String::new();
        self.messages = Messages::Changes { last };
        self
    }

    /// Shows at most one progress message per interval, and none during the first interval.
    pub fn report_every(mut self, interval_ms: u64) -> Self {
        self.messages = Messages::Periodic {
            interval_ms,
            last_ms: self.started_ms,
        };
        self
    }

    /// Returns the milliseconds since the loop started.
    pub fn elapsed_ms(&self) -> u64 {
        self.runner.now_ms().saturating_sub(self.started_ms)
    }

    /// Returns the length of the next pause, in milliseconds.
    pub fn pause_ms(&self) -> u32 {
        self.pause_ms
    }

    /// Returns whether the timeout has expired.
    pub fn is_expired(&self) -> bool {
        self.runner.now_ms() >= self.deadline_ms
    }

    /// Restarts the timeout, for example after a node has made progress.
    pub fn reset_timeout(&mut self, timeout_ms: u64) {
        self.deadline_ms = self.runner.now_ms().saturating_add(timeout_ms);
    }

    /// Pauses, even if the timeout has expired. Meanwhile, shows a progress message (`says`) for the given subject (`on`). The message
    /// may be empty.
    pub async fn pause(&mut self, on: &str, says: &str) {
        let now_ms = self.runner.now_ms();
        let is_shown = match &mut self.messages {
            Messages::All => true,
            Messages::Changes { last } => std::mem::replace(last, says.to_owned()) != says,
            Messages::Periodic {
                interval_ms,
                last_ms,
            } => {
                let is_due = now_ms.saturating_sub(*last_ms) >= *interval_ms;
                if is_due {
                    *last_ms = now_ms;
                }
                is_due
            }
        };
        let says = if is_shown { says } else { "" };
        self.runner.sleep(on, says, self.pause_ms).await;
        self.pause_ms = (self.next_pause)(self.pause_ms);
    }

    /// [Pauses](Self::pause) before the next attempt. Returns `false` without a pause if the timeout has expired.
    #[must_use]
    pub async fn wait(&mut self, on: &str, says: &str) -> bool {
        if self.is_expired() {
            return false;
        }
        self.pause(on, says).await;
        true
    }

    /// [Waits](Self::wait) before the next attempt, and shows the message `waiting: REASON`. A changed `reason` counts as progress. So if
    /// `reason` differs from the previous call, the timeout restarts with the length `timeout_ms`.
    #[must_use]
    pub async fn wait_unless_stalled(&mut self, on: &str, reason: &str, timeout_ms: u64) -> bool {
        if self.reason.replace(reason.to_owned()).as_deref() != Some(reason) {
            self.reset_timeout(timeout_ms);
        }
        self.wait(on, &format!("waiting: {reason}")).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::async_operation::AsyncOperation;
    use crate::{Act, Outcome, Response, Turn};

    /// Runs a loop on a simulated clock. Returns the length and the message of each pause.
    fn pauses(work: impl AsyncFnOnce(StepRunner) + 'static) -> Vec<String> {
        let mut at_ms = 5_000;
        let mut operation = AsyncOperation::new(at_ms, |runner| async move {
            work(runner).await;
            Err(Vec::new())
        });
        let (mut pauses, mut outcomes) = (Vec::new(), Vec::new());
        while let Turn::Steps(steps) = operation.next(std::mem::take(&mut outcomes)) {
            for step in steps {
                let Act::Sleep(ms) = step.act else {
                    unreachable!("{step:?}")
                };
                at_ms += u64::from(ms);
                pauses.push(format!("{ms} {}", step.says).trim().to_owned());
                let answer = Ok(Response {
                    code: 0,
                    body: Vec::new(),
                    more: String::new(),
                });
                outcomes.push(Outcome { at_ms, answer });
            }
        }
        pauses
    }

    #[test]
    fn pauses_grow_until_the_timeout_expires() {
        let seen = pauses(async |runner| {
            let mut retry = Retry::new(&runner, 10, 90).backoff(|ms| (ms * 2).min(30));
            while retry.wait("chain", "a").await {}
            assert_eq!(retry.elapsed_ms(), 90);
        });
        assert_eq!(seen, ["10 a", "20 a", "30 a", "30 a"]);
    }

    #[test]
    fn repeated_messages_can_be_hidden() {
        let seen = pauses(async |runner| {
            let mut retry = Retry::new(&runner, 10, 0).report_changes();
            for says in ["a", "a", "b", "a"] {
                retry.pause("chain", says).await;
            }
        });
        assert_eq!(seen, ["10 a", "10", "10 b", "10 a"]);
    }

    #[test]
    fn a_new_reason_restarts_the_timeout_and_messages_are_periodic() {
        let seen = pauses(async |runner| {
            let mut retry = Retry::new(&runner, 10, 20).report_every(20);
            for reason in ["a", "a", "b", "b"] {
                assert!(retry.wait_unless_stalled("chain", reason, 20).await);
            }
            assert!(!retry.wait_unless_stalled("chain", "b", 20).await);
        });
        assert_eq!(seen, ["10", "10", "10 waiting: b", "10"]);
    }
}
