//! All terminal output. Data goes to stdout and everything else to stderr. Both are readable without color.
//!
//! Untrusted text (logs, events, plugin messages, index entries) passes through [`sanitize`] before it reaches a terminal. Data written
//! to a pipe is left unchanged.

#![allow(
    clippy::disallowed_methods,
    reason = "this module owns stdout and stderr"
)]

pub mod age;
pub mod color;
pub mod definitions;
pub mod diagnostic;
mod distinct_notes;
pub mod events;
pub mod external_diff;

pub mod log_lines;
pub mod object_changes;
pub(crate) mod parties;
pub mod plugin_notes;
pub(crate) mod plugin_review;
pub mod printer;
pub mod program;
pub mod progress;
pub mod question;
pub mod sanitize;
pub mod schema_text;
pub mod status;
pub(crate) mod survey;
pub mod table;
pub mod terminal;
pub(crate) mod wrap;

pub use age::age;
pub use color::ColorChoice;
pub use diagnostic::{Level, Message, Place};
pub use distinct_notes::{DistinctNotes, cluster_suffix};
pub use printer::{Capture, Printer, is_broken_pipe};
pub use progress::Progress;
pub use table::Table;

pub use chain_engine::jsonpath;
