//! Limits, quotas and user text.
