//! The findings that preflight checks report.

pub use chain_model::finding::{Finding, Severity};

pub(super) fn sort(findings: &mut Vec<Finding>) {
    findings.sort_by(|a, b| {
        b.severity
            .cmp(&a.severity)
            .then_with(|| a.message.cmp(&b.message))
    });
    findings.dedup();
}
