//! Adds the fault tolerance and the state of other parties to a status. All of these come from one view of the network.

use chain_cluster::status::{ChainStatus, FaultTolerance};
use chain_model::finding::{Code, Finding, Severity};

use super::Probe;
use crate::network_graph::id_of;
use crate::network_view::{NetworkView, OtherParties};
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use crate::{Engine, Progress, Result};

/// The state of a network as a whole.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Survey {
    /// The failures that the chain survives, if its plugins name voters.
    pub tolerance: Option<FaultTolerance>,
    /// What is known about other parties.
    pub parties: OtherParties,
    /// The problems of other parties.
    pub findings: Vec<Finding>,
}

impl Survey {
    pub(crate) async fn new(
        chain: &ChainContext,
        status: &ChainStatus,
        view: NetworkView,
    ) -> Result<Self> {
        Ok(Self {
            tolerance: crate::placement::tolerance(chain, status, &view).await?,
            findings: party_findings(&view, status),
            parties: view.parties,
        })
    }
}

impl Engine {
    /// Asks the nodes of a chain that have a pod.
    ///
    /// # Errors
    /// The user's grants or the stored spec cannot be read.
    pub async fn probe(
        &self,
        stored: &ChainContext,
        chain: &ChainStatus,
        progress: &Progress,
    ) -> Result<Probe> {
        let (probe, view) = tokio::join!(
            Box::pin(super::probe::own_nodes(stored, chain, progress)),
            Box::pin(shared_view(stored, chain, true))
        );
        Ok(with_parties(probe?, stored, &party_findings(&view?, chain)))
    }

    /// Like [`Engine::probe`], with the fault tolerance and the nodes of other parties.
    pub async fn probe_and_survey(
        &self,
        chain: &ChainContext,
        status: &ChainStatus,
        progress: &Progress,
    ) -> Result<(Probe, Survey)> {
        let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
        let survey = async {
            let view = live_view(chain, status, &recorded, true).await?;
            Survey::new(chain, status, view).await
        };
        let (probe, survey) = tokio::join!(
            Box::pin(super::probe::own_nodes(chain, status, progress)),
            Box::pin(survey)
        );
        let survey = if recorded.is_shared {
            survey?
        } else {
            survey.unwrap_or_default()
        };
        Ok((with_parties(probe?, chain, &survey.findings), survey))
    }

    /// Returns the failures that a chain survives now, with the voters that its nodes report. Returns `None` if its plugins name
    /// no voters.
    pub async fn fault_tolerance(
        &self,
        chain: &ChainContext,
        status: &ChainStatus,
    ) -> Result<Option<FaultTolerance>> {
        let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
        let view = live_view(chain, status, &recorded, true).await?;
        crate::placement::tolerance(chain, status, &view).await
    }
}

/// Returns the live view of a network with other parties, and the stored view of any other network.
pub(crate) async fn shared_view(
    chain: &ChainContext,
    status: &ChainStatus,
    reads_keys: bool,
) -> Result<NetworkView> {
    let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
    if !recorded.involves_parties() {
        return Ok(recorded);
    }
    live_view(chain, status, &recorded, reads_keys).await
}

/// Asks the ready nodes for the view. A node that has lost a volume may know outdated voters, and is not asked.
pub(crate) async fn live_view(
    chain: &ChainContext,
    status: &ChainStatus,
    recorded: &NetworkView,
    reads_keys: bool,
) -> Result<NetworkView> {
    let hooks = NetworkHooks::new(chain)?;
    let ready: Vec<String> = node_ids(status, true)
        .filter(|id| chain.head.lost_volumes(id).is_empty())
        .collect();
    Ok(if recorded.has_details() {
        hooks.detailed_view(&ready, reads_keys).await?
    } else {
        hooks.view(&ready).await?
    })
}

fn node_ids(status: &ChainStatus, is_ready: bool) -> impl Iterator<Item = String> {
    status
        .nodes
        .iter()
        .filter(move |node| !node.is_addon && node.is_ready == is_ready)
        .map(id_of)
}

pub(crate) fn party_findings(view: &NetworkView, status: &ChainStatus) -> Vec<Finding> {
    view.findings(&node_ids(status, false).collect())
}

/// Adds the errors about other parties to `faults`, unless this party's stopped voters already explain the lost quorum.
pub(crate) fn add_party_faults(faults: &mut Vec<Finding>, findings: &[Finding]) {
    if !faults.iter().any(|fault| fault.code == Code::NoQuorum) {
        let errors = findings
            .iter()
            .filter(|finding| finding.severity == Severity::Error);
        faults.extend(errors.cloned());
    }
}

fn with_parties(mut probe: Probe, chain: &ChainContext, findings: &[Finding]) -> Probe {
    // A stopped chain and an unfinished restore have their own findings and remedies.
    let is_stopped = probe
        .network_faults
        .iter()
        .any(|fault| fault.code == Code::ChainStopped);
    if is_stopped || !chain.head.journal().unconfirmed.is_empty() {
        return probe;
    }
    add_party_faults(&mut probe.network_faults, findings);
    if !probe.is_unreachable {
        let warnings = findings
            .iter()
            .filter(|finding| finding.severity != Severity::Error);
        probe.warnings.extend(warnings.cloned());
    }
    probe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_reports_a_lost_quorum_once_and_keeps_the_codes_of_plugins() {
        let findings = |sources: &str| -> Vec<Finding> {
            let finding = |source: &str| {
                let code = match source {
                    "stopped" | "party" => Code::NoQuorum,
                    code => Code::of_plugin(code),
                };
                code.error(source.to_owned(), None)
            };
            sources.split_whitespace().map(finding).collect()
        };
        for (own, others, expected) in [
            ("no-quorum", "", "no-quorum"),
            ("quorum fork", "party", "quorum fork party"),
            ("stopped no-quorum", "party", "stopped no-quorum"),
        ] {
            let mut faults = findings(own);
            add_party_faults(&mut faults, &findings(others));
            assert_eq!(faults, findings(expected));
        }
    }
}
