//! Keys, certificates and membership service providers (MSPs) for Hyperledger Fabric.
//!
//! All functions are pure. They use no clock, file or random number generator. The caller supplies entropy and times, and the same
//! input always produces the same bytes.
//!
//! Keys are P-256, as in `cryptogen`, and certificates match its three profiles byte for byte. Signatures use the deterministic nonce
//! of RFC 6979. They are low-S, because peers and orderers reject messages with high-S signatures.
//!
//! Certificates from other organizations may have other key types. They can be parsed, and only the operations that need the key return
//! an error.

pub use plugin_entropy as entropy;

mod asn1;
pub mod certificate;
pub mod check;
pub mod identity;
pub mod issue;
pub mod key;
pub mod msp;
pub mod name;
pub mod oid;
pub mod path_validation;
pub mod pem;
pub mod request;
pub mod revocation;
pub mod signature;
pub mod validity;

#[cfg(test)]
mod vectors;

pub use certificate::Certificate;
pub use identity::Identity;
pub use key::{PrivateKey, PublicKey};
pub use signature::warm;
