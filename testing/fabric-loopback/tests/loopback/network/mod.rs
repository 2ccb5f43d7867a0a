//! A network of real Fabric programs, configured and called by our crates.

// Each test file uses a part of it.

pub mod channel;
pub mod faults;
pub mod organization;
pub mod pod;
pub mod wire;
