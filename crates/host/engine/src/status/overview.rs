//! Implements `status` without `--probe`. For each chain, combines the status of its Kubernetes objects with a health summary (`Survey`),
//! which shows whether the chain can commit transactions.

use std::collections::BTreeMap;

use anyhow::Result;
use chain_cluster::Connection;
use chain_model::finding::Severity;
use chain_model::state::Head;
use futures::{StreamExt as _, stream};

use super::ChainStatus;
use super::CommitState;
use super::network::stopped_chain;
use super::survey::Observation;
use super::{SeenChains, Selection, Survey};
use crate::guard::one_way;
use crate::network_view::NetworkView;
use crate::operate::network_hooks::NetworkHooks;
use crate::placement::Layout;
use crate::stored::ChainContext;
use crate::{Engine, Progress};

/// The health summaries of several chains. The map key is the chain's namespace and name.
pub type Surveys = BTreeMap<(String, String), Survey>;

impl Engine {
    /// Like [`Engine::status`], but also checks each chain's fault tolerance and network errors, and returns a health summary for each
    /// chain. These checks need the chain's plugins and access to its nodes. If a check cannot run, the rest of the status is still
    /// returned.
    pub async fn survey(
        &self,
        connection: &Connection,
        selection: &Selection,
        progress: &Progress,
    ) -> Result<(SeenChains, Surveys)> {
        // If only one chain is selected, save time by running its plugins while the API server is still listing its objects.
        let early = async {
            let mut heads = chain_cluster::heads(connection, Some(&connection.namespace))
                .await
                .ok()?;
            heads.retain(|(_, head)| {
                selection
                    .chain
                    .as_ref()
                    .is_none_or(|name| *name == head.chain)
            });
            let [(_, head)] = <[_; 1]>::try_from(heads).ok()?;
            Box::pin(self.stored_view(connection, head)).await
        };
        let (mut early, seen) = tokio::join!(early, self.status(connection, selection, progress));
        let mut seen = seen?;
        let mut chains = std::mem::take(&mut seen.chains);
        let reached = chains
            .iter_mut()
            .filter(|status| status.unreached.is_empty());
        let completions = reached.filter_map(|status| {
            let (home, head) = seen.head_of(status)?;
            let early = early.take_if(|(chain, ..)| chain.head == *head);
            Some(async move {
                Box::pin(self.correct_rollback_hints(home, head, status)).await;
                let mut nodes = status.nodes.iter().filter(|node| !node.is_addon).peekable();
                if nodes.peek().is_some()
                    && nodes.all(|node| node.is_stopped)
                    && head.journal().nodes().next().is_none()
                {
                    status.faults.extend(stopped_chain(head, &home.namespace));
                }
                let found = match early {
                    None if status.ready > 0 || !head.journal().rotations.is_empty() => {
                        Box::pin(self.stored_view(home, head.clone())).await
                    }
                    found => found,
                };
                let (chain, hosts, recorded) = found?;
                let observation = Observation::quick(&chain, status, recorded, true).await;
                let survey = Box::pin(Survey::new(&chain, status, observation, hosts, None)).await;
                let findings = survey.findings.iter();
                let errors = findings.filter(|finding| finding.severity == Severity::Error);
                status.faults.extend(errors.cloned());
                status.fault_tolerance = survey.tolerance.clone().filter(|_| status.ready > 0);
                Some(((status.namespace.clone(), status.name.clone()), survey))
            })
        });
        let details: Vec<_> = stream::iter(completions)
            .buffer_unordered(8)
            .collect()
            .await;
        Ok((
            SeenChains { chains, ..seen },
            details.into_iter().flatten().collect(),
        ))
    }

    /// Corrects the hints in a status that suggest a rollback. If the last upgrade cannot be undone, replaces these hints with other
    /// advice.
    async fn correct_rollback_hints(
        &self,
        home: &Connection,
        head: &Head,
        status: &mut chain_cluster::status::ChainStatus,
    ) {
        if head.rollback_target().is_some()
            && let Ok(chain) = ChainContext::quietly(self, home, head.clone()).await
            && let Some(advice) = one_way::instead_of_rollback(&chain).await
        {
            let of_nodes = status
                .nodes
                .iter_mut()
                .map(|node| (&mut node.hints, &mut node.remedy));
            let of_faults = status
                .faults
                .iter_mut()
                .map(|fault| (&mut fault.hints, &mut fault.remedy));
            for (hint, remedy) in of_nodes.chain(of_faults) {
                one_way::replace_rollback(&advice, hint, remedy);
            }
        }
    }

    async fn stored_view(
        &self,
        home: &Connection,
        head: Head,
    ) -> Option<(ChainContext, Layout, NetworkView)> {
        let reading = async {
            let chain = ChainContext::quietly(self, home, head).await?;
            let hooks = NetworkHooks::new(&chain)?;
            let (hosts, view) = tokio::join!(Layout::of_hosts(&chain, true), hooks.view(&[]));
            Result::<_>::Ok((chain, hosts?, view?))
        };
        reading.await.inspect_err(|error| tracing::info!(target: chain_process::log_target::STEP, "cannot determine the fault tolerance: {error}")).ok()
    }
}

impl Engine {
    /// Reads the status and the state record of one chain.
    pub async fn status_of(
        &self,
        home: &Connection,
        chain: &str,
        progress: &Progress,
    ) -> Result<(ChainStatus, Head)> {
        let selection = Selection::named(Some(chain));
        let mut seen = self.status(home, &selection, progress).await?;
        let head = seen.heads.pop().map(|(_, head)| head);
        seen.chains
            .pop()
            .zip(head)
            .ok_or_else(|| selection.no_chain(home, &[]))
    }
}

impl Engine {
    /// Probes a chain before a change, and returns whether it is halted although nodes are ready.
    pub(crate) async fn is_halted(&self, home: &Connection, chain: &str) -> bool {
        let probing = async {
            let quiet = Progress::default();
            let (status, head) = self.status_of(home, chain, &quiet).await?;
            if status.ready == 0 {
                return Ok(false);
            }
            let chain = ChainContext::quietly(self, home, head).await?;
            let (_, survey) = self.probe_and_survey(&chain, &status, &quiet).await?;
            Result::<_>::Ok(survey.commits.state == CommitState::No)
        };
        Box::pin(probing).await.unwrap_or(false)
    }
}
