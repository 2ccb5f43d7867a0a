//! Builds the errors and warnings about network members, such as a lost quorum. `status`, `doctor` and the dashboard show them.

use chain_model::finding::{Code, Finding};
use chain_model::reasons::list;
use chain_model::state::head::name_of_id;
use chain_plugin_sdk::quorum::Group;
use chain_verdict::{Change, Need, Outcome, Shortage, requirement};

use super::{Liveness, NetworkView};

const HINT: &str = "ask the other party to check its nodes; if they run, check the connection to them and exchange new bundles";

/// A consensus group that has no quorum.
pub(crate) struct LostQuorum {
    /// The names of the voters that were stopped on purpose.
    pub stopped: Vec<String>,
    /// The IDs of the voters that do not participate, although they were not stopped on purpose.
    absent: Vec<String>,
    is_due_to_parties: bool,
    message: String,
}

impl LostQuorum {
    pub fn error(&self, hint: Option<&str>) -> Finding {
        Code::NoQuorum
            .error(self.message.clone())
            .hint(hint.map(str::to_owned))
    }
}

impl NetworkView {
    /// Returns the consensus groups for which `change` would have the given outcome, such as a halt. Each group comes with a description of
    /// its missing voters.
    fn groups_with(&self, outcome: Outcome, change: &Change) -> Vec<(&Group, Shortage<'_>)> {
        let shortages = self.judge(change).shortages.into_iter();
        let groups = shortages.filter_map(|shortage| match shortage.need {
            Need::Quorum(quorum) if shortage.outcome == outcome => Some((quorum, shortage)),
            _ => None,
        });
        groups.collect()
    }

    /// Returns whether a group would have a quorum if all voters of other parties took part.
    fn is_safe_with_other_parties(&self, quorum: &Group) -> bool {
        let with_others = Change {
            returning: self.other_voters(),
            ..Change::default()
        };
        self.judge_group(quorum, &with_others).outcome() == Outcome::Safe
    }

    /// Returns the consensus groups that halt after `change`.
    pub(crate) fn lost_quorums(&self, change: &Change) -> Vec<LostQuorum> {
        let mut lost = Vec::new();
        for (quorum, shortage) in self.groups_with(Outcome::Halts, change) {
            let stopped = shortage
                .members
                .iter()
                .filter(|id| change.stopping.contains(*id));
            let names: Vec<&str> = stopped.map(|id| name_of_id(id)).collect();
            let cause = if names.is_empty() {
                String::new()
            } else {
                format!("; stopped: {}", list(&names))
            };
            let required = requirement(quorum, &quorum.voters);
            let absences = self.absences(&shortage.absent);
            lost.push(LostQuorum {
                stopped: names.into_iter().map(str::to_owned).collect(),
                absent: shortage.absent,
                is_due_to_parties: self.is_safe_with_other_parties(quorum),
                message: format!("no quorum: {required} must run{cause}{absences}"),
            });
        }
        lost
    }

    /// Returns errors for the consensus groups that have lost their quorum.
    ///
    /// If other parties have caused the loss in any group, reports only such groups. If not, reports the groups in which one of this
    /// party's voters is broken, and adds `hint` to these errors. Nodes without a ready pod are reported elsewhere.
    pub(crate) fn quorum_errors(
        &self,
        is_broken: impl Fn(&str) -> bool,
        hint: Option<&str>,
    ) -> Vec<Finding> {
        let mut groups = self.lost_quorums(&Change::default());
        let hint = if groups.iter().any(|group| group.is_due_to_parties) {
            groups.retain(|group| group.is_due_to_parties);
            Some(HINT)
        } else {
            groups.retain(|group| group.absent.iter().any(|id| is_broken(id)));
            hint
        };
        groups.iter().map(|group| group.error(hint)).collect()
    }

    /// Returns the warnings about other parties.
    pub(crate) fn party_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (quorum, _) in self.groups_with(Outcome::Unknown, &Change::default()) {
            if self.is_safe_with_other_parties(quorum) {
                let required = requirement(quorum, &quorum.voters);
                let message = format!(
                    "the quorum of {required} was not checked, because it depends on nodes that cannot be observed"
                );
                findings.push(Code::CheckFailed.warning(message));
            }
        }
        for member in &self.parties.members {
            if member.state == Liveness::Down {
                findings.push(
                    Code::PartyNodeDown
                        .warning(member.absence(member))
                        .hint(HINT),
                );
            } else if member.votes && member.state != Liveness::Alive {
                findings.push(Code::CheckFailed.warning(member.absence(member)));
            }
        }
        findings.extend(self.parties.wait_findings());
        findings
    }
}

impl super::OtherParties {
    /// Returns a warning for each change that waits for another party.
    pub fn wait_findings(&self) -> impl Iterator<Item = Finding> {
        self.waits.iter().map(|wait| {
            let hint = (!wait.command.is_empty())
                .then(|| format!("{} must run: {}", wait.party, wait.command));
            Code::WaitingForParty
                .warning(format!("waiting for {} to {}", wait.party, wait.action))
                .hint(hint)
        })
    }
}
