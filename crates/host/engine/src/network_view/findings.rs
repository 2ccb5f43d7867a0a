//! The problems of other parties that `status --probe`, `doctor` and the dashboard report.

use chain_model::finding::{Code, Finding};
use chain_render::quorum::requirement;

use super::{Counted, Liveness, NetworkView, Nodes, absences};

const HINT: &str = "ask the other party to check its nodes; if they run, check the connection to them and exchange new bundles";

impl NetworkView {
    /// Returns the findings about other parties, while the own nodes in `down` are down.
    pub fn findings(&self, down: &Nodes) -> Vec<Finding> {
        let mut findings = Vec::new();
        for quorum in &self.needs.quorums {
            let (required, absent) = (requirement(quorum, &quorum.voters), self.absent(quorum));
            if absent.is_empty() || !self.holds(quorum, down, Counted::All) {
                continue;
            }
            if !self.holds(quorum, down, Counted::NotDown) {
                let message = format!("no quorum: {required} must run{}", absences(&absent));
                findings.push(Code::NoQuorum.error(message, HINT.to_owned()));
            } else if !self.holds(quorum, down, Counted::Alive) {
                let message = format!(
                    "the quorum of {required} was not checked, because it depends on nodes that cannot be observed"
                );
                findings.push(Code::CheckFailed.warning(message, None));
            }
        }
        for member in &self.parties.members {
            if member.state == Liveness::Down {
                findings.push(Code::PartyNodeDown.warning(member.absence(), HINT.to_owned()));
            } else if member.votes && member.state != Liveness::Alive {
                findings.push(Code::CheckFailed.warning(member.absence(), None));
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
