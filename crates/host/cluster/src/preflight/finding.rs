//! The findings of the checks.

use std::fmt;

/// How bad a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// A value is free, but kept for a deleted chain that can be revived: another one is taken only if it can be chosen
    /// freely.
    Reserved,
    /// Applying may fail.
    Warning,
    /// Applying will fail: nothing should be written.
    Error,
}

/// Something that the checks found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// How bad.
    pub severity: Severity,
    /// What is wrong, naming object and field.
    pub message: String,
    /// How to solve it; may have several lines (a Role).
    pub hint: Option<String>,
    /// The claim that another chain has. Another value would solve it.
    pub claim: Option<String>,
}

impl Finding {
    /// Creates a finding with the severity of an error.
    pub fn error(message: String, hint: impl Into<Option<String>>) -> Self {
        Self {
            severity: Severity::Error,
            message,
            hint: hint.into(),
            claim: None,
        }
    }

    /// An error since somebody else has what `claim` names, such as a node port.
    pub(crate) fn taken(claim: String, message: String) -> Self {
        Self {
            claim: Some(claim),
            ..Self::error(message, None)
        }
    }

    pub(crate) fn warning(message: String, hint: impl Into<Option<String>>) -> Self {
        Self {
            severity: Severity::Warning,
            message,
            hint: hint.into(),
            claim: None,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

pub(super) fn sort(findings: &mut Vec<Finding>) {
    findings.sort_by(|a, b| {
        b.severity
            .cmp(&a.severity)
            .then_with(|| a.message.cmp(&b.message))
    });
    findings.dedup();
}
