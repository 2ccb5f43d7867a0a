//! The wall clock, corrected to the time of the API server. Users share locks and timestamps, but the clocks of their computers may differ.
//!
//! Each response has a `Date` header, so the correction needs no extra request. In a test build, environment variables can override the
//! time.

use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// The URL of each API server, and how many milliseconds its clock is ahead of the local clock. The server that responded first is listed
/// first.
static OFFSETS: Mutex<Vec<(String, i64)>> = Mutex::new(Vec::new());

/// Returns the current time from [`cluster_ms`]. A test can override the time with `CHAIN_TEST_NOW`.
pub fn now_ms() -> u64 {
    test_override("CHAIN_TEST_NOW").unwrap_or_else(cluster_ms)
}

/// Like [`now_ms`], but uses the clock of the API server with this URL.
pub fn now_ms_at(server: &str) -> u64 {
    test_override("CHAIN_TEST_NOW").unwrap_or_else(|| corrected(|known| known == server))
}

/// Returns the current time in milliseconds since 1970, according to the first API server that responded. If no server has responded yet,
/// returns the local time.
pub fn cluster_ms() -> u64 {
    corrected(|_| true)
}

fn corrected(is_wanted: impl Fn(&str) -> bool) -> u64 {
    let offsets = OFFSETS.lock().unwrap_or_else(PoisonError::into_inner);
    let found = offsets.iter().find(|(server, _)| is_wanted(server));
    local_ms().saturating_add_signed(found.map_or(0, |(_, offset)| *offset))
}

/// Returns the time of this computer, in milliseconds since 1970.
pub fn local_ms() -> u64 {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let now = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
    now.saturating_add(test_override("CHAIN_TEST_CLOCK_AHEAD_MS").unwrap_or(0))
}

/// Updates the estimated clock offset of an API server. Call this as soon as a response arrives. `date_ms` is the response's `Date` header,
/// and `sent_ms` is the [`local_ms`] at which the request was sent.
pub fn observe(server: &str, sent_ms: u64, date_ms: i64) {
    let request = sent_ms.cast_signed()..=local_ms().cast_signed();
    let mut offsets = OFFSETS.lock().unwrap_or_else(PoisonError::into_inner);
    match offsets.iter_mut().find(|(known, _)| known == server) {
        Some((_, offset)) => *offset = adjusted(*offset, request, date_ms),
        None => offsets.push((server.to_owned(), adjusted(0, request, date_ms))),
    }
}

/// Corrects the clock offset as little as possible, so that it agrees with the server's `Date` header (`date_ms`). The header gives only a
/// range of possible offsets: the server read its clock at some time during the request, and dropped the milliseconds.
fn adjusted(offset: i64, request: RangeInclusive<i64>, date_ms: i64) -> i64 {
    let most = date_ms
        .saturating_sub(*request.start())
        .saturating_add(1000);
    offset.min(most).max(date_ms.saturating_sub(*request.end()))
}

/// Reads a number from an environment variable. Only a test build (a build with crash points) reads the variable.
pub fn test_override(variable: &str) -> Option<u64> {
    if !crate::crash::IS_TEST_BUILD {
        return None;
    }
    std::env::var(variable).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wrong_clock_is_corrected() {
        assert_eq!(adjusted(0, 100_900..=100_950, 100_000), 0);
        assert_eq!(adjusted(0, 100_000..=130_000, 101_000), 0, "slow response");
        assert_eq!(adjusted(0, 170_900..=170_950, 100_000), -69_900);
        assert_eq!(adjusted(0, 30_000..=30_050, 100_000), 69_950);
        assert_eq!(
            adjusted(70_000, 100_900..=100_950, 100_000),
            100,
            "clock was set"
        );
    }
}
