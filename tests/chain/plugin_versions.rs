//! Chains keep working when their plugins are updated.
