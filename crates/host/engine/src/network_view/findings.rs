//! The problems of members that `status`, `doctor` and the dashboard report.

use chain_model::finding::{Code, Finding};
use chain_verdict::{Change, Need, Outcome, requirement};

use super::{Liveness, NetworkView};

const HINT: &str = "ask the other party to check its nodes; if they run, check the connection to them and exchange new bundles";

impl NetworkView {
    /// Returns the findings about other parties.
    pub fn party_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let with_others = Change {
            returning: self.other_voters(),
            ..Change::default()
        };
        for shortage in self.judge(&Change::default()).shortages {
            let Need::Quorum(quorum) = shortage.need else {
                continue;
            };
            if self.judge_group(quorum, &with_others).outcome() != Outcome::Safe {
                continue;
            }
            let required = requirement(quorum, &quorum.voters);
            findings.push(if shortage.outcome == Outcome::Halts {
                let absent = self.absences(&shortage.absent);
                Code::NoQuorum.error(format!("no quorum: {required} must run{absent}"), HINT.to_owned())
            } else {
                let message = format!(
                    "the quorum of {required} was not checked, because it depends on nodes that cannot be observed"
                );
                Code::CheckFailed.warning(message, None)
            });
        }
        for member in &self.parties.members {
            if member.state == Liveness::Down {
                findings.push(Code::PartyNodeDown.warning(member.absence(member), HINT.to_owned()));
            } else if member.votes && member.state != Liveness::Alive {
                findings.push(Code::CheckFailed.warning(member.absence(member), None));
            }
        }
        findings.extend(self.parties.wait_findings());
        findings
    }
}

impl super::OtherParties {
    /// Returns a warning for each wait.
    pub fn wait_findings(&self) -> impl Iterator<Item = Finding> {
        self.waits.iter().map(|wait| {
            let hint = (!wait.command.is_empty())
                .then(|| format!("{} must run: {}", wait.party, wait.command));
            Code::WaitingForParty.warning(
                format!("waiting for {} to {}", wait.party, wait.action),
                hint,
            )
        })
    }
}
