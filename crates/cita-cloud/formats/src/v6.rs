//! What is different in generation 6.7: accounts without a kms, and two families of cryptography.
//!
//! Addresses are written without `0x` here, as `cloud-config` writes them, the tool of CITA-Cloud
//! whose files are reproduced. Genesis and block header are those of the older generations.

pub mod account;
pub mod family;

pub use account::Account;
pub use family::Family;
