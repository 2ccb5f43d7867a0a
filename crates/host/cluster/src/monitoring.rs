//! Reads the status of workloads, and waits for it to change.

pub mod changes;
pub mod events;
pub mod outage;
pub mod readiness;
pub mod status;
pub mod wait;
pub(crate) mod wakeup;
pub mod watch;
