//! A network of real Fabric processes, which our crates configure and call.

// Each test file uses only some of these modules.

pub mod channel;
pub mod faults;
pub mod organization;
pub mod pod;
pub mod wire;
