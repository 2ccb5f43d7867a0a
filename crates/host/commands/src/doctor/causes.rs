//! Ensures that the advice for a symptom does not contradict the advice for its cause.

use std::cmp::Reverse;

use chain_diagnostic::AsHints;
use chain_model::finding::{Code, Finding, Remedy, Severity};

/// Sorts findings by severity, and puts root causes (such as a blocking `NetworkPolicy`) before their symptoms. If the suggested fix
/// for a symptom would fail or do harm, replaces it with advice to fix the root cause first.
pub(super) fn put_first(findings: &mut [Finding]) {
    let is_cause = |finding: &Finding| {
        finding.severity == Severity::Error
            && [Code::NetworkPolicy, Code::Storage, Code::Placement].contains(&finding.code)
    };
    findings.sort_by_key(|finding| {
        (
            Reverse(finding.severity),
            // A health check can pass only after the other problems are fixed.
            finding.code == Code::HealthCheckPending,
            !is_cause(finding) && finding.code != Code::VolumeFull,
        )
    });
    let is_undone = |finding: &&Finding| {
        finding.code == Code::RevisionUnfinished
            && matches!(finding.remedy, Remedy::Rollback { .. })
    };
    if let Some(cause) = findings.iter().find(is_undone).cloned() {
        // Suggest a rollback for drifted objects too. These objects differ only because the unfinished revision was not applied to
        // them. They must not be updated, because that revision should be rolled back.
        for finding in findings
            .iter_mut()
            .filter(|finding| finding.code == Code::Drift)
        {
            (finding.hints, finding.remedy) = (cause.hints.clone(), cause.remedy.clone());
        }
    }
    let has = |code| {
        findings
            .iter()
            .any(|finding| finding.code == code && is_cause(finding))
    };
    let (is_isolated, is_unschedulable) = (
        has(Code::NetworkPolicy),
        has(Code::Storage) || has(Code::Placement),
    );
    for finding in findings.iter_mut().filter(|finding| !is_cause(finding)) {
        // Find the suggested fixes that may restart a node. They are harmful if a network policy blocks the nodes. The policy does
        // not close existing connections, so each restart would disconnect one more node.
        let may_restart = finding.remedy != Remedy::Manual
            || matches!(
                finding.code,
                Code::Plugin(_) | Code::NodeCrashing | Code::NodeNotReady | Code::NodeUnresponsive
            );
        let hint = if is_isolated && may_restart {
            "first delete the NetworkPolicy, and then check again"
        } else if is_unschedulable
            && finding.code == Code::NodeNotReady
            && finding.remedy == Remedy::Manual
        {
            "first fix the errors above, and then check again"
        } else {
            continue;
        };
        (finding.hints, finding.remedy) = (hint.to_hints(), Remedy::Manual);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pending_health_check_follows_the_halt_that_blocks_it() {
        let codes = [Code::HealthCheckPending, Code::NoQuorum];
        let mut findings = codes.map(|code| code.error(String::new()));
        put_first(&mut findings);
        assert_eq!(findings[0].code, Code::NoQuorum);
    }

    #[test]
    fn no_restart_is_advised_while_a_policy_isolates_the_nodes() {
        let error = |code: Code, hint: &str| code.error(String::new()).hint(hint);
        let restart = Remedy::Restart {
            nodes: vec!["node0".to_owned()],
        };
        let mut findings = vec![
            error(Code::of_plugin("halted"), "run restart-validators"),
            error(Code::NodeUnresponsive, "run").resolved_by(restart, "demo", "team"),
        ];
        let symptoms = findings.clone();
        put_first(&mut findings);
        assert_eq!(findings, symptoms);

        findings.push(error(Code::NetworkPolicy, "delete"));
        put_first(&mut findings);
        assert_eq!(findings[0], error(Code::NetworkPolicy, "delete"));
        assert!(!format!("{findings:?}").to_lowercase().contains("restart"));
    }
}
