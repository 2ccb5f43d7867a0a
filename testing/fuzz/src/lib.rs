//! Properties of the hand-written parsers.
//!
//! Each parser has one [`Parser`] constant. `make test` checks its properties on mutated seeds (`tests/properties`), and
//! `make fuzz` checks them with libFuzzer (`libfuzzer`).

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a panic reports a violated property"
)]

mod duration;
mod fabric;
mod host;
pub mod included;
mod kubectl;
mod quorum;
mod sqlite;
mod syncthing;
mod yaml;

pub use duration::GO_DURATION;
pub use fabric::{
    CERTIFICATE, CHAINCODE_PACKAGE, GRPC_FRAMES, GRPC_MESSAGE, PEM, POLICY, PROMETHEUS,
    REVOCATION_LIST,
};
pub use host::{
    AUTH_CHALLENGE, GLOB, IMAGE_REFERENCE, KUBERNETES_QUANTITY, LINK_HEADER, OCI_REFERENCE,
};
pub use kubectl::{JSONPATH, NO_PROXY, SPDY_FRAME};
pub use quorum::{CLIENT_VERSION, ENODE, ETHEREUM_QUANTITY, EXTRA_DATA, RLP};
pub use sqlite::SQLITE;
pub use syncthing::DEVICE_ID;
pub use yaml::{YAML, YAML_REPAIR};

/// The properties of one parser.
#[derive(Clone, Copy)]
pub struct Parser {
    /// Returns valid inputs, from which mutation starts.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Returns whether the parser accepts the input. Panics if the input violates a property.
    pub check: fn(&[u8]) -> bool,
}

/// Converts strings to the example inputs from which mutation starts.
pub fn text_seeds(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

/// Runs the check of a text parser. Input that is not UTF-8 counts as rejected.
pub fn check_text(input: &[u8], check: fn(&str) -> bool) -> bool {
    str::from_utf8(input).is_ok_and(check)
}

/// Compiles a reference grammar that must match the whole text.
fn grammar(pattern: &str) -> regex_lite::Regex {
    regex_lite::Regex::new(&format!("(?s)^(?:{pattern})$")).unwrap()
}
