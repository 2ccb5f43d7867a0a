//! The wall clock. A build with crash points can take times from the environment.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the current time, in milliseconds since 1970.
pub fn now_ms() -> u64 {
    test_override("CHAIN_TEST_NOW").unwrap_or_else(|| {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
    })
}

/// Returns the milliseconds in an environment variable. Only a build with crash points reads the variable.
pub fn test_override(variable: &str) -> Option<u64> {
    if !crate::crash::IS_TEST_BUILD {
        return None;
    }
    std::env::var(variable).ok()?.parse().ok()
}
