//! Tests how the stack processes a spec.

mod availability;
mod chaincode_channels;
mod chaincode_source;
pub(crate) mod expand;
