//! Determines whether a chain can commit transactions, along with its fault tolerance and the state of its members. `status`, `doctor`
//! and the dashboard all show this result.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_cluster::status::{ChainStatus, FaultTolerance};
use chain_diagnostic::suggest;
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::state::head::name_of_id;
use chain_verdict::{Change, Outcome};
use serde::Serialize;

use super::id_of;
use super::{Examination, Probe, certificates, network};
use crate::network_view::{Liveness, NetworkView, OtherParties};
use crate::operate::network_hooks::NetworkHooks;
use crate::placement::Layout;
use crate::stored::ChainContext;
use crate::{Engine, Progress};

/// Without `--probe`, the nodes are queried only if at most this many are ready. For a larger chain, the status is based on the pods alone,
/// which avoids one request per node.
pub(crate) const MAX_QUICKLY_ASKED: usize = 25;

const NO_READY_NODE: &str = "no node is ready";

/// Whether a chain can commit transactions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum CommitState {
    /// The chain can commit: enough members participate, and the health check has found no outage.
    Yes,
    /// The chain is halted.
    No,
    /// It is unknown whether the chain can commit, because a check did not run or some nodes cannot be observed.
    #[default]
    Unknown,
}

/// Whether the chain can commit transactions now. Includes the reason if the answer is not yes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Commits {
    /// Whether the chain can commit.
    pub state: CommitState,
    /// Why the chain cannot commit, or why that is unknown. Empty if the chain can commit.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// The state of a network as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Survey {
    /// The failures that the chain survives, such as the loss of a zone. `None` if the plugins do not report which nodes the chain needs.
    pub tolerance: Option<FaultTolerance>,
    /// What is known about other parties.
    pub parties: OtherParties,
    /// The findings: a lost quorum, expired certificates, and members that do not take part.
    pub findings: Vec<Finding>,
    /// Whether the chain can commit.
    pub commits: Commits,
    /// True if the nodes were queried and reported their own state. If false, the fault tolerance is an estimate that assumes that every
    /// node with a ready pod works.
    pub has_evidence: bool,
    /// Describes this party's broken nodes, by ID. A node is broken if its pod is ready but it does not participate in the network.
    pub broken: BTreeMap<String, String>,
    /// The name and version of the software that the chain runs, as a plugin name followed by an image tag.
    pub program: Option<String>,
    /// The names of the unready nodes whose problem is already explained by an error or warning.
    pub explained: BTreeSet<String>,
}

/// A view of a chain's network, with a flag that says whether the view comes from querying the nodes.
pub struct Observation {
    /// The voters and their states.
    pub view: NetworkView,
    /// Whether the nodes have reported the view.
    pub is_live: bool,
}

impl Observation {
    /// Builds the network view by querying the ready nodes. Does not query a node that has lost a volume, because that node's list of
    /// voters may be outdated.
    pub async fn live(
        chain: &ChainContext,
        status: &ChainStatus,
        recorded: &NetworkView,
        reads_keys: bool,
    ) -> Result<Self> {
        let hooks = NetworkHooks::new(chain)?;
        let ready = status
            .nodes
            .iter()
            .filter(|node| !node.is_addon && node.is_ready);
        let ready: Vec<String> = ready
            .map(id_of)
            .filter(|id| chain.head.lost_volumes(id).is_empty())
            .collect();
        let view = if recorded.has_details() {
            hooks.detailed_view(&ready, reads_keys).await?
        } else {
            hooks.view(&ready).await?
        };
        Ok(Self {
            view,
            is_live: true,
        })
    }

    /// Returns a view of the network at low cost. Queries the nodes if the chain is small. Also queries them if other parties are involved,
    /// because no Kubernetes object shows the state of those parties. In all other cases, uses the stored view.
    pub async fn quick(
        chain: &ChainContext,
        status: &ChainStatus,
        recorded: NetworkView,
        reads_keys: bool,
    ) -> Self {
        let is_cheap =
            (1..=MAX_QUICKLY_ASKED).contains(&status.ready) && !recorded.needs.quorums.is_empty();
        if (is_cheap || recorded.involves_parties())
            && let Ok(live) = Box::pin(Self::live(chain, status, &recorded, reads_keys)).await
        {
            return live;
        }
        Self {
            view: recorded,
            is_live: false,
        }
    }
}

impl Survey {
    /// Builds a chain's health summary from a view of its network. `hosts` contains the Kubernetes nodes. `examined` is the result of a
    /// probe, if one was run.
    pub async fn new(
        chain: &ChainContext,
        status: &ChainStatus,
        Observation { view, is_live }: Observation,
        hosts: Layout,
        examined: Option<&Examination>,
    ) -> Self {
        let layout = hosts.with_members(chain, status);
        let unreached: BTreeSet<String> = chain.unreached_nodes().collect();
        let stopped = chain.stopped().unwrap_or_default();
        let mut view = view.with_pods(|id| {
            layout.members.contains_key(id) || (unreached.contains(id) && !stopped.contains(id))
        });
        let broken = view.broken().into_iter().filter_map(|id| {
            let member = view.own.get(&id)?;
            Some((id, member.absence(&member.name)))
        });
        let broken: BTreeMap<String, String> = broken.collect();
        let failing = examined.into_iter().flat_map(|examined| &examined.failing);
        for id in unreached.iter().chain(failing) {
            view.doubt(id);
        }
        let mut survey = Self {
            commits: commits(chain, status, &view, examined),
            // Count the view as confirmed only if the nodes responded and the state of every other party's voter was reported. An older
            // plugin cannot tell whether those voters are running.
            has_evidence: is_live
                && !view.is_blind
                && view
                    .other_voters()
                    .iter()
                    .all(|id| view.state(id).is_some()),
            program: super::program(&chain.resolved),
            explained: examined
                .map(|examined| examined.explained.clone())
                .unwrap_or_default(),
            findings: certificates::check(chain),
            broken,
            ..Self::default()
        };
        if chain.head.has_outdated_spec() {
            let message = "the surviving objects differ from the restored spec".to_owned();
            let hint = chain.head.outdated_spec_hint(&chain.resolved.namespace);
            survey
                .findings
                .push(Code::SpecOutdated.warning(message).hint(hint));
        }
        // If the chain seems halted, check whether a takeover from another deployment tool is unfinished. The nodes that have not moved yet
        // look stopped, although they are running. Run this check only when needed, because it costs one request per node.
        if survey.commits.state == CommitState::No
            && Box::pin(chain.is_taking_over()).await.unwrap_or(false)
        {
            survey.commits = Commits {
                state: CommitState::Unknown,
                reason: "some nodes still run in their original workloads".to_owned(),
            };
            return survey;
        }
        // Add the findings about network members, unless no node is ready or a restore is unfinished. Separate findings report those two
        // cases and suggest the fix.
        if status.ready > 0 && chain.head.journal().unconfirmed.is_empty() {
            let found = survey.member_findings(chain, &view, examined).await;
            survey.findings.extend(found);
        }
        // The Kubernetes node of a node that has not moved yet is unknown.
        let is_placed = !status.nodes.iter().any(super::NodeStatus::is_unmoved);
        survey.tolerance = layout.tolerance_in(&view).filter(|_| is_placed);
        if let Some(tolerance) = survey
            .tolerance
            .as_mut()
            .filter(|_| survey.commits.state == CommitState::No)
        {
            tolerance.voters = 0;
            let domains = tolerance
                .zone
                .iter_mut()
                .chain([&mut tolerance.kubernetes_node]);
            domains.for_each(|domain| domain.survives = false);
        }
        survey.parties = view.parties;
        survey
    }

    async fn member_findings(
        &self,
        chain: &ChainContext,
        view: &NetworkView,
        examined: Option<&Examination>,
    ) -> Vec<Finding> {
        let doctor = suggest!("doctor", chain.head.chain).in_namespace(&chain.resolved.namespace);
        let hint = examined
            .is_none()
            .then(|| format!("for the remedy, run: {doctor}"));
        let mut findings = network::stopped_quorum_faults(chain, view).await;
        if findings.is_empty() {
            // If the health check has reported an outage, do not also report a lost quorum for the broken nodes. The outage already
            // explains the problem.
            let has_outage = examined.is_some_and(|examined| !examined.outages.is_empty());
            let is_broken = |id: &str| !has_outage && self.broken.contains_key(id);
            findings = view.quorum_errors(is_broken, hint.as_deref());
        }
        findings.extend(view.party_findings());
        let unreached: BTreeSet<String> = chain.unreached_nodes().collect();
        for (id, description) in &self.broken {
            let warning = Code::VoterAbsent
                .warning(description.clone())
                .hint(hint.clone());
            match examined {
                // Add no finding for this node. Either the probe has already reported the node, or its cluster is unreachable. An
                // unreachable cluster has a separate finding, and no command could restart a node there.
                Some(examined) if examined.failing.contains(id) || unreached.contains(id) => {}
                Some(_) if view.state(id) == Some(Liveness::Down) => {
                    let lead = "if no other finding explains that, check the network policies and firewalls between the nodes, and then run";
                    let nodes = vec![name_of_id(id).to_owned()];
                    let error = Code::VoterAbsent.error(warning.message).hint(lead);
                    findings.push(error.resolved_by(
                        Remedy::Restart { nodes },
                        &chain.head.chain,
                        &chain.resolved.namespace,
                    ));
                }
                _ => findings.push(warning),
            }
        }
        findings
    }

    /// Updates this health summary for a chain that no longer has any ready pod. Keeps only the findings that can still be true: expiring
    /// certificates, full volumes and crashes.
    #[must_use]
    pub fn without_ready_nodes(mut self) -> Self {
        let codes = [
            Code::CertificateExpiry,
            Code::VolumeFull,
            Code::NodeCrashing,
        ];
        self.findings
            .retain(|finding| codes.contains(&finding.code));
        Self {
            findings: self.findings,
            commits: Commits {
                state: CommitState::No,
                reason: NO_READY_NODE.to_owned(),
            },
            ..Self::default()
        }
    }

    /// Returns the probe's results together with the findings of this health summary. If the quorum is lost, omits the probe's outage
    /// errors, because the lost quorum already explains them.
    pub fn complete(&self, examined: &Examination) -> Probe {
        let mut probe = examined.probe.clone();
        if self
            .findings
            .iter()
            .any(|finding| finding.code == Code::NoQuorum)
        {
            probe
                .network_faults
                .retain(|fault| !examined.outages.contains(&fault.message.to_string()));
        }
        for finding in self.findings.iter().cloned() {
            if finding.severity == Severity::Error {
                probe.network_faults.push(finding);
            } else if !probe.is_unreachable || finding.code == Code::CertificateExpiry {
                probe.warnings.push(finding);
            }
        }
        probe
    }
}

fn commits(
    chain: &ChainContext,
    status: &ChainStatus,
    view: &NetworkView,
    examined: Option<&Examination>,
) -> Commits {
    let verdict = view.judge(&Change::default());
    let with = |outcome| {
        let shortages = verdict.shortages.iter();
        shortages.filter(move |shortage| shortage.outcome == outcome)
    };
    let lacking: Vec<String> = with(Outcome::Halts)
        .map(|shortage| shortage.need.name())
        .collect();
    let has_ready_node = status
        .nodes
        .iter()
        .any(|node| node.is_ready && !node.is_addon);
    let (state, reason) = if network::is_stopped(chain) {
        (CommitState::No, "the chain is stopped".to_owned())
    } else if !has_ready_node && status.unreached.is_empty() {
        (CommitState::No, NO_READY_NODE.to_owned())
    } else if !lacking.is_empty() {
        (
            CommitState::No,
            format!("too few nodes are ready for {}", lacking.join(", ")),
        )
    } else if let Some(outage) = examined.and_then(|examined| examined.outages.first()) {
        (CommitState::No, outage.clone())
    } else if view.is_blind || examined.is_some_and(|examined| examined.probe.is_unreachable) {
        (CommitState::Unknown, "no node responds".to_owned())
    } else if let Some(shortage) = with(Outcome::Unknown).next() {
        let absent = view.absences(&shortage.absent);
        (
            CommitState::Unknown,
            absent.trim_start_matches("; ").to_owned(),
        )
    } else if examined.is_some_and(|examined| examined.is_conclusive) {
        (CommitState::Yes, String::new())
    } else {
        (
            CommitState::Unknown,
            "block production was not checked".to_owned(),
        )
    };
    Commits { state, reason }
}

impl Engine {
    /// Queries each node of a chain that has a pod, as `status --probe` does. Fails if the user's plugin permissions or the stored spec
    /// cannot be read.
    pub async fn probe(
        &self,
        stored: &ChainContext,
        chain: &ChainStatus,
        progress: &Progress,
    ) -> Result<Probe> {
        Ok(Box::pin(self.probe_and_survey(stored, chain, progress))
            .await?
            .0)
    }

    /// Like [`Engine::probe`], but also returns a health summary. The summary shows whether the chain can commit, its fault tolerance, and
    /// the nodes of other parties.
    pub async fn probe_and_survey(
        &self,
        chain: &ChainContext,
        status: &ChainStatus,
        progress: &Progress,
    ) -> Result<(Probe, Survey)> {
        let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
        let (examined, live, hosts) = tokio::join!(
            Box::pin(super::probe::own_nodes(chain, status, true, progress)),
            Box::pin(Observation::live(chain, status, &recorded, true)),
            Box::pin(Layout::of_hosts(chain, true))
        );
        let (examined, hosts) = (examined?, hosts?);
        let observation = match live {
            Err(_) if !recorded.is_shared => Observation {
                view: recorded,
                is_live: false,
            },
            live => live?,
        };
        let survey = Box::pin(Survey::new(
            chain,
            status,
            observation,
            hosts,
            Some(&examined),
        ))
        .await;
        Ok((survey.complete(&examined), survey))
    }

    /// Returns the failures that a chain can survive now, such as the loss of a zone. Queries the nodes for the current list of voters.
    /// Returns `None` if the plugins report no voters.
    pub async fn fault_tolerance(
        &self,
        chain: &ChainContext,
        status: &ChainStatus,
    ) -> Result<Option<FaultTolerance>> {
        let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
        let live = Observation::live(chain, status, &recorded, true).await?;
        let hosts = Layout::of_hosts(chain, true).await?;
        Ok(Survey::new(chain, status, live, hosts, None)
            .await
            .tolerance)
    }
}
