//! Tests of the toolchain that builds plugins.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic
)]

mod author;
mod bindings;
mod contract;
#[path = "../../../../../../tests/support/generated.rs"]
mod generated;
mod scrypt;
mod sections;
mod stamp;
mod warm;
