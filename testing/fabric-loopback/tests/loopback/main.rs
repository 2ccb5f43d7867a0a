//! Tests with real Fabric programs on the loopback interface.
#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    missing_docs
)]

mod consenters;
mod formats;
mod lint;
mod network;
mod system_channel;
mod updates;
