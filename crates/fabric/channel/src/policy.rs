//! Parses and formats policies, and determines which organizations can satisfy them.
//!
//! Two kinds of policy have a text form, in Fabric's own syntax. A signature policy applies `AND(..)`, `OR(..)` or `OutOf(n, ..)` to
//! principals such as `'Org1MSP.admin'`. An implicit meta policy is `ANY`, `ALL` or `MAJORITY`, followed by the name of a policy in the
//! child groups.
//!
//! The parser is hand-written because the grammar is specific to Fabric, whose implementation is in Go.

mod evaluate;
mod parse;
mod text;

use fabric_proto::policies::Policy;

pub use evaluate::{
    MemberSet, PolicyPath, members, policy_members, principal_members, resolve, satisfiable,
    satisfiable_signature, smallest_set,
};
pub use parse::{parse_implicit, parse_signature};
pub use text::{implicit_text, principal_text, signature_text, to_text};

/// The maximum nesting depth of a policy string.
pub const MAX_DEPTH: usize = 24;

/// The maximum length of a policy string, in bytes.
pub const MAX_TEXT: usize = 64 * 1024;

/// An error from parsing or formatting a policy.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum PolicyError {
    /// The text has a syntax error.
    #[error("policy `{text}` at byte {at}: expected {expected}")]
    Syntax {
        /// The policy text, truncated if it is long.
        text: String,
        at: usize,
        expected: &'static str,
    },
    /// The threshold of `OutOf` is negative or too large.
    #[error("policy `{text}`: expected a number from 0 to {max} before {count} rules, found {n}")]
    Threshold {
        /// The policy text, truncated if it is long.
        text: String,
        n: i64,
        /// The number of rules after the threshold.
        count: usize,
        /// The largest threshold that Fabric accepts for this many rules.
        max: usize,
    },
    /// An encoded policy cannot be decoded.
    #[error("cannot decode the policy as {kind}")]
    Decode {
        kind: &'static str,
        #[source]
        source: fabric_proto::prost::DecodeError,
    },
    /// An encoded policy has no rule, or refers to an undefined principal.
    #[error("policy has {what}")]
    Malformed { what: &'static str },
    /// The policy has no text form, because it uses a certificate, an organizational unit or an unknown type.
    #[error("policy cannot be written as text: {what}")]
    NoText {
        /// The part that has no text form.
        what: String,
    },
}

/// Parses a signature policy or an implicit meta policy.
///
/// ```
/// use fabric_channel::policy;
/// let policy = policy::parse("OutOf(1,'A.peer', AND('B.admin','C.member'))")?;
/// assert_eq!(policy::to_text(&policy)?, "OR('A.peer', AND('B.admin', 'C.member'))");
/// # Ok::<(), policy::PolicyError>(())
/// ```
pub fn parse(text: &str) -> Result<Policy, PolicyError> {
    let word = text.split_whitespace().next().unwrap_or_default();
    if matches!(word, "ANY" | "ALL" | "MAJORITY") {
        return parse_implicit(text).map(|policy| Policy::from_implicit_meta(&policy));
    }
    parse_signature(text).map(|policy| Policy::from_signature(&policy))
}

/// Truncates text to 80 characters for an error message.
fn shortened(text: &str) -> String {
    if text.chars().count() <= 80 {
        return text.to_owned();
    }
    text.chars().take(77).chain("...".chars()).collect()
}

#[cfg(test)]
mod tests;
