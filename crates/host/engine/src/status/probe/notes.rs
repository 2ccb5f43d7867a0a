//! Turns the replies of the nodes into findings.

use std::collections::BTreeSet;

use chain_diagnostic::{suggest, text};
use chain_model::finding::{self, Code, Finding};
use chain_model::reasons::{Reason, groups};
use chain_runtime::contract::Severity;

use super::NodeReply;

/// Splits the notes about nodes into errors and warnings. Nodes with the same note share one finding.
pub(super) fn classify(
    replies: impl IntoIterator<Item = NodeReply>,
    chain: &str,
    home: &str,
) -> (Vec<Finding>, Vec<Finding>) {
    let (hung, others): (Vec<_>, Vec<_>) = replies
        .into_iter()
        .partition(|reply| reply.may_hang && !reply.answers);
    // Suggest one command that restarts all hung nodes. Separate restarts may fail: the hung nodes together may break the quorum, and the
    // health check after each restart may need a quorum.
    let mut seen = BTreeSet::new();
    let names = hung.iter().map(|reply| &reply.name);
    let nodes = names.filter(|name| seen.insert(*name)).cloned().collect();
    let restart = finding::Remedy::Restart { nodes };
    let (mut faults, warnings) = group_notes(others, |fault, node| {
        let logs = suggest!("logs", node, "--chain", chain, "--tail", "20");
        fault.hint(text!("see `{}`", logs.in_namespace(home)))
    });
    let (hung, _) = group_notes(hung, |fault, _| {
        fault
            .hint("if this continues, run")
            .resolved_by(restart.clone(), chain, home)
    });
    faults.extend(hung);
    (faults, warnings)
}

/// Converts the nodes' replies into errors and warnings, and merges identical messages. For each error without a hint, calls the callback
/// `advise` to add a hint. The callback receives the name of the first affected node.
fn group_notes(
    replies: Vec<NodeReply>,
    advise: impl Fn(Finding, &str) -> Finding,
) -> (Vec<Finding>, Vec<Finding>) {
    let (mut faults, mut warnings) = (ProbeNotes::default(), ProbeNotes::default());
    for NodeReply {
        name,
        report,
        answers,
        ..
    } in replies
    {
        let mut explained = false;
        match report {
            Err(fault) => {
                explained = true;
                faults.add(Code::NodeUnresponsive, &name, &fault.to_string(), None);
            }
            Ok(report) => {
                for note in report.notes {
                    // If the node did not respond, report the plugin's warnings as errors too. They probably explain why the node did not
                    // respond.
                    let is_fault = note.severity == Severity::Error || !answers;
                    explained |= is_fault;
                    let notes = if is_fault { &mut faults } else { &mut warnings };
                    notes.add(Code::of_plugin(&note.code), &name, &note.message, note.hint);
                }
            }
        }
        if !answers && !explained {
            faults.add(Code::NodeUnresponsive, &name, "it does not respond", None);
        }
    }
    (
        faults.into_findings(finding::Severity::Error, advise),
        warnings.into_findings(finding::Severity::Warning, |warning, _| warning),
    )
}

/// Notes about nodes, grouped by their code and hint.
#[derive(Default)]
struct ProbeNotes(Vec<((Code, Option<String>), Vec<(String, Reason)>)>);

impl ProbeNotes {
    fn add(&mut self, code: Code, name: &str, message: &str, hint: Option<String>) {
        let group = (code, hint);
        let note = (name.to_owned(), Reason::new(message, &[name]));
        match self.0.iter_mut().find(|(known, _)| *known == group) {
            Some((_, all)) => all.push(note),
            None => self.0.push((group, vec![note])),
        }
    }

    fn into_findings(
        self,
        severity: finding::Severity,
        advise: impl Fn(Finding, &str) -> Finding,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for ((code, hint), notes) in self.0 {
            // Remove duplicates, because several plugins of one node can report the same problem.
            let mut seen = BTreeSet::new();
            let notes = notes.iter().map(|(name, reason)| (name.as_str(), reason));
            for (names, line) in
                groups(notes.filter(|(name, reason)| seen.insert((*name, reason.pattern()))))
            {
                let finding = code.clone().finding(severity, line).hint(&hint);
                findings.push(match names.first() {
                    Some(node) if hint.is_none() => advise(finding, node),
                    _ => finding,
                });
            }
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::reply;
    use super::*;

    #[test]
    fn a_node_is_listed_once_if_two_plugins_report_the_same_problem() {
        let all = ["a", "b", "a"].map(|name| reply(name, Severity::Error, "HTTP 502", true));
        assert_eq!(
            classify(all, "demo", "team").0[0].message,
            "a, b: HTTP 502".into()
        );
    }

    #[test]
    fn one_restart_resolves_all_hung_nodes() {
        let timed_out = |name, message, answers| NodeReply {
            may_hang: true,
            ..reply(name, Severity::Warning, message, answers)
        };
        let all = [
            reply("closed", Severity::Warning, "", false),
            timed_out("slow", "", true),
            timed_out("node1", "", false),
            timed_out("node2", "", false),
            timed_out("node1", "", false),
        ];
        let (faults, _) = classify(all, "demo", "team");
        let nodes = vec!["node1".to_owned(), "node2".to_owned()];
        let remedies: Vec<_> = faults.iter().map(|fault| fault.remedy.clone()).collect();
        assert_eq!(
            remedies,
            [finding::Remedy::Manual, finding::Remedy::Restart { nodes }]
        );
        let hint = faults[0].hints[0].to_string();
        assert!(hint.contains("logs closed --chain demo"), "{hint}");
        let hint = faults[1].hints[0].to_string();
        assert!(
            hint.contains("kubectl chain restart node1 node2 --chain demo"),
            "{hint}"
        );

        let (faults, _) = classify([timed_out("node1", "busy", false)], "demo", "team");
        assert_eq!(faults[0].hints, ["see its log".into()]);
    }

    #[test]
    fn a_node_that_is_silent_or_stands_still_is_a_fault_and_all_else_a_warning() {
        let stands = "height 7 does not grow";
        let all = [
            reply("node0", Severity::Error, stands, true),
            reply("node1", Severity::Error, stands, true),
            reply("node2", Severity::Warning, "it expires soon", true),
            reply("node3", Severity::Warning, "connection refused", false),
            reply("node4", Severity::Warning, "", false),
            reply("node5", Severity::Warning, "", true),
        ];
        let (faults, warnings) = classify(all, "demo", "team");
        let faults: Vec<String> = faults
            .iter()
            .map(|finding| finding.message.to_string())
            .collect();
        assert_eq!(
            faults,
            [
                "node0, node1: height 7 does not grow",
                "node3: connection refused",
                "node4: it does not respond"
            ]
        );
        let warning = Code::of_plugin("status")
            .warning("node2: it expires soon".to_owned())
            .hint("see its log");
        assert_eq!(warnings, [warning]);
    }
}
