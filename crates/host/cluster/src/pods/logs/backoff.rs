//! Retry delays and limits for reading logs.

use std::time::Duration;

use tokio::time::Instant;

/// The timeouts and delays for reading a log. Tests shorten them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogTiming {
    /// The delay after the first failure. It doubles with each consecutive failure.
    pub first: Duration,
    /// The maximum delay between two attempts.
    pub longest: Duration,
    /// If failures continue for this long, the log ends with an error.
    pub give_up: Duration,
    /// The interval for polling a pod that has no running container.
    pub poll_interval: Duration,
    /// When a log is followed, the reader reconnects after this long without a new line. This detects a dead connection, for example after
    /// a laptop has slept.
    pub silence: Duration,
    /// The time limit for the server to start its response.
    pub answer: Duration,
}

impl Default for LogTiming {
    fn default() -> Self {
        Self {
            first: Duration::from_millis(500),
            longest: Duration::from_secs(20),
            give_up: Duration::from_mins(10),
            poll_interval: Duration::from_secs(2),
            silence: Duration::from_mins(5),
            answer: Duration::from_secs(30),
        }
    }
}

/// Tracks consecutive failures.
#[derive(Debug)]
pub(super) struct Backoff {
    timing: LogTiming,
    failures: u32,
    since: Option<Instant>,
}

impl Backoff {
    pub fn new(timing: LogTiming) -> Self {
        Self {
            timing,
            failures: 0,
            since: None,
        }
    }

    /// Resets the failure count after a successful read.
    pub fn clear(&mut self) {
        self.failures = 0;
        self.since = None;
    }

    /// Returns the number of consecutive failures.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Records a failure and returns the delay before the next attempt. When it is time to give up, returns `Err` with how long the
    /// failures have lasted.
    pub fn next(&mut self) -> Result<Duration, Duration> {
        let since = *self.since.get_or_insert_with(Instant::now);
        if since.elapsed() >= self.timing.give_up {
            return Err(since.elapsed());
        }
        let wait = self
            .timing
            .first
            .saturating_mul(1_u32 << self.failures.min(10))
            .min(self.timing.longest);
        self.failures = self.failures.saturating_add(1);
        Ok(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waits_double_up_to_the_longest_and_end() {
        let timing = LogTiming {
            first: Duration::from_millis(100),
            longest: Duration::from_millis(300),
            give_up: Duration::from_mins(1),
            ..LogTiming::default()
        };
        let mut backoff = Backoff::new(timing);
        let waits: Vec<u128> = (0..4)
            .map(|_| backoff.next().unwrap().as_millis())
            .collect();
        assert_eq!(waits, [100, 200, 300, 300]);
        backoff.clear();
        assert_eq!(backoff.next().unwrap().as_millis(), 100);
        let mut hopeless = Backoff::new(LogTiming {
            give_up: Duration::ZERO,
            ..timing
        });
        assert!(hopeless.next().is_err());
    }
}
