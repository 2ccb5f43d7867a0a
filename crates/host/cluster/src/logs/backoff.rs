//! How long to wait before the next attempt, and when to give up.

use std::time::Duration;

use tokio::time::Instant;

/// The timeouts and pauses of reading a log. Tests shorten them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogTiming {
    /// Wait after a first failure; doubles with each further one.
    pub first: Duration,
    /// The longest wait between two attempts.
    pub longest: Duration,
    /// Failures in a row for this long end the log with an error.
    pub give_up: Duration,
    /// Pause between two polls of a pod that has no running container.
    pub poll_interval: Duration,
    /// A followed log without a line for this long is connected again: a laptop that was asleep does not notice that
    /// its connection is dead.
    pub silence: Duration,
    /// The server must begin to answer within this time.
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

/// Failures in a row.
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

    /// Something was read: starts to count failures from zero.
    pub fn clear(&mut self) {
        self.failures = 0;
        self.since = None;
    }

    /// How many failures there were in a row.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Counts a failure. Returns the time to wait, or as an error how long the failures have lasted when it is time to
    /// give up.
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
