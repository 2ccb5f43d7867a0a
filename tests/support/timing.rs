//! Limits on elapsed time. Only `make bench` enforces them, because other tests compete for the CPU.

use std::time::Duration;

/// Panics if `elapsed` exceeds `limit` in `make bench`. That target runs the module `hostile_guests` and the tests whose names
/// start with `timed_`, one at a time.
#[track_caller]
pub fn assert_within(elapsed: Duration, limit: Duration) {
    if std::env::var_os("CHAIN_TEST_TIMING").is_some() {
        assert!(elapsed <= limit, "took {elapsed:?}; the limit is {limit:?}");
    }
}
