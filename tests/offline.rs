//! Tests that need no cluster.
#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stderr,
    clippy::unwrap_used,
    missing_docs
)]

mod access;
mod create_offline;
mod hostile_guests;
mod mini_stack;
mod pages;
mod plugin_check;
mod profile;
mod seed_script;

#[allow(dead_code, reason = "the other test program uses the rest")]
mod support {
    pub mod generated;
    pub mod guests;
    pub mod launcher;
    pub mod pages;
    pub mod timing;
}
