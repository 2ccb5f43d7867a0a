//! What the host tells the user: a [`Diagnostic`] is a message with hints and a cause, as data. The CLI formats it.
//!
//! ```
//! #[derive(Debug, thiserror::Error, Diagnose)]
//! #[error("chain {name} not found")]
//! #[hint("to create it, run: {}", suggest!("create", name))]
//! struct NotFound { name: String }
//!
//! let warning = diagnostic!("cannot stop {node}: {error}").hint("the node still runs");
//! ```
//!
//! `Display` prints only the message. To keep the hints of an error, interpolate it with [`diagnostic!`], or call [`with_causes`].

extern crate self as chain_diagnostic;

mod diagnostic;
pub mod expansion;
mod hints;
pub mod suggestion;
mod text;

pub use chain_diagnostic_macros::{Diagnose, diagnostic, text};
pub use diagnostic::{Diagnose, Diagnostic, indented, lines, with_causes};
pub use hints::{AsHints, joined_hints, serialize_hints};
pub use suggestion::Suggestion;
pub use text::Text;
