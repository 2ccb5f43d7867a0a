//! What the stack makes of a spec.

mod availability;
mod chaincode_channels;
mod chaincode_source;
pub(crate) mod expand;
