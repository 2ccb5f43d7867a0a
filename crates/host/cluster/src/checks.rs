//! Checks whether a cluster can run a chain, before anything is written.

pub mod capacity;
pub mod platform;
pub(crate) mod pod_security;
pub mod preflight;
pub(crate) mod quota;
pub mod rights;
pub mod scheduling;
pub mod spread;
pub(crate) mod storage_class;
