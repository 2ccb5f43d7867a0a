//! The tests that need a real control plane. They share a single instance.
#![allow(
    clippy::doc_markdown,
    clippy::expect_used,
    clippy::format_push_string,
    clippy::indexing_slicing,
    clippy::manual_assert_eq,
    clippy::missing_panics_doc,
    clippy::panic,
    clippy::print_stderr,
    clippy::similar_names,
    clippy::unwrap_used,
    missing_docs
)]

mod backup;
mod chain;
mod cluster_state;
mod clusters;
mod dashboard;
mod fabric;
mod logs_follow;
mod quorum;
mod scenarios;

#[allow(dead_code, reason = "the other test program uses the rest")]
mod support {
    pub mod browser;
    pub mod dashboard;
    pub mod guests;
    pub mod hints;
    pub mod launcher;
    pub mod log_plane;
    pub mod operator;
    pub mod pages;
    pub mod plane;
    pub mod relay;
    pub mod sample;
    pub mod timing;
}
