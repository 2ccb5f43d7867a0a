//! The formats that differ in release 6.7: accounts without a KMS, and two crypto families.
//!
//! The output reproduces the files of CITA-Cloud's `cloud-config` tool, so addresses have no `0x` prefix.
//! The genesis block and block header are the same as in older releases.

pub mod account;
pub mod family;

pub use account::Account;
pub use family::Family;
