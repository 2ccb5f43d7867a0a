//! Removes secrets from diagnostic logs and reports. Secrets are found by their location in an object, and by their value in free text.

pub mod known;
mod objects;
mod values;

pub use objects::{api_body, object};
pub use values::{Redactor, mask_encoded_values};

/// The replacement for a secret.
pub const MASK: &str = "<redacted>";
