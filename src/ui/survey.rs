//! Formats the network health in a status: whether the chain commits blocks, which failures it tolerates, and which checks were skipped.

use std::fmt::Write as _;

use chain_cluster::status::FaultTolerance;
use chain_engine::finding::{Code, Severity};
use chain_engine::network_view::OtherParties;
use chain_engine::status::{ChainStatus, CommitState, Survey, Surveys};
use serde_json::{Value, json};

use super::sanitize;

/// Returns the result of a chain's network health check.
pub(crate) fn of<'a>(surveys: &'a Surveys, chain: &ChainStatus) -> Option<&'a Survey> {
    surveys.get(&(chain.namespace.clone(), chain.name.clone()))
}

/// Returns the other parties of a chain, if it has any.
pub(super) fn other_parties(survey: &Survey) -> Option<&OtherParties> {
    Some(&survey.parties).filter(|others| **others != OtherParties::default())
}

/// Lists the checks that did not run. A chain has no `survey` if its plugins or its state cannot be read.
fn not_checked(survey: Option<&Survey>, is_probed: bool) -> Vec<&'static str> {
    let voters = survey.is_none_or(|survey| survey.tolerance.is_some() && !survey.has_evidence);
    let voters = voters.then_some("voters");
    let others = ["block production", "volume usage"].into_iter();
    voters
        .into_iter()
        .chain(others.filter(|_| !is_probed))
        .collect()
}

/// Returns the fields about network health that are added to a chain's JSON or YAML status.
pub(crate) fn fields(survey: Option<&Survey>, is_probed: bool) -> Vec<(String, Value)> {
    let omitted = not_checked(survey, is_probed);
    let fields = [
        ("commits", survey.map(|survey| json!(survey.commits))),
        ("notChecked", (!omitted.is_empty()).then(|| json!(omitted))),
        (
            "otherParties",
            survey.and_then(other_parties).map(|others| json!(others)),
        ),
    ];
    let present = fields
        .into_iter()
        .filter_map(|(key, value)| Some((key.to_owned(), value?)));
    present.collect()
}

/// Renders the lines below the table of nodes.
pub(super) fn lines(chain: &ChainStatus, survey: Option<&Survey>, is_probed: bool) -> String {
    let mut text = String::new();
    if let Some(tolerance) = &chain.fault_tolerance {
        text = tolerance_lines(tolerance, survey);
    }
    if chain.ready == 0 || is_probed {
        return text;
    }
    let warnings = survey
        .iter()
        .flat_map(|survey| &survey.findings)
        .filter(|finding| {
            finding.severity != Severity::Error
                && [
                    Code::VoterAbsent,
                    Code::CertificateExpiry,
                    Code::SpecOutdated,
                ]
                .contains(&finding.code)
        });
    for warning in warnings {
        let _ = writeln!(text, "{}", sanitize::one_line(&warning.message.to_string()));
    }
    let omitted = not_checked(survey, false).join(", ");
    let _ = writeln!(text, "not checked without --probe: {omitted}");
    text
}

fn tolerance_lines(tolerance: &FaultTolerance, survey: Option<&Survey>) -> String {
    let halted = survey.filter(|survey| survey.commits.state == CommitState::No);
    let lacking = tolerance.unavailable.first();
    let reason = lacking.map(|need| format!("too few nodes are ready for {need}"));
    if let Some(reason) = reason.or_else(|| halted.map(|_| "the chain cannot commit".to_owned())) {
        return format!("fault tolerance: none\n  {}\n", sanitize::one_line(&reason));
    }
    let is_upper_bound = survey.is_some_and(|survey| !survey.has_evidence);
    let mut lines = format!(
        "fault tolerance: {}{} voter{}\n",
        if is_upper_bound && tolerance.voters > 0 {
            "at most "
        } else {
            ""
        },
        tolerance.voters,
        if tolerance.voters == 1 { "" } else { "s" }
    );
    for (noun, domains) in [
        ("Kubernetes node", Some(&tolerance.kubernetes_node)),
        ("zone", tolerance.zone.as_ref()),
    ] {
        let _ = match domains {
            Some(domains) if domains.survives => {
                writeln!(lines, "  survives the loss of any {noun}")
            }
            Some(domains) => writeln!(
                lines,
                "  halts without {noun} {}",
                sanitize::one_line(&domains.critical.join(" or "))
            ),
            None => Ok(()),
        };
    }
    lines
}
