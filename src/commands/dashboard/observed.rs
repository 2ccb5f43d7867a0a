//! Queries the nodes of one chain, and keeps their answers between the observer's rounds.

use std::time::Duration;

use tokio::time::Instant;

use super::endpoints::{self, ShownEndpoint};
use super::halt::Halt;
use super::lookups::Loaded;
use super::probes::Probes;
use super::turns::{Turns, pause_for};
use crate::commands::Context;
use chain_cluster::Connection;
use chain_cluster::status::ChainStatus;
use chain_commands::network_graph::observed_chain::ObservedChain;
use chain_commands::network_graph::{NetworkGraph, Observations};
use chain_diagnostic::with_causes;
use chain_engine::finding::Code;
use chain_engine::status::{CommitState, Survey};
use chain_engine::stored::ChainContext;
use chain_model::state::Head;

/// The delay before retrying nodes that could not be queried.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The interval between two health checks of the whole network, for a chain with few nodes.
const SURVEY_PAUSE: Duration = Duration::from_secs(10);

/// The observer's state for one chain.
#[derive(Default)]
pub struct Observed {
    /// `None` if the nodes cannot be queried or have not been queried yet.
    pub nodes: Option<ObservedChain>,
    /// The endpoints, or the reason why they are unknown. `None` until `nodes` is read.
    pub endpoints: Option<Result<Vec<ShownEndpoint>, String>>,
    pub turns: Turns,
    pub survey: Survey,
    probes: Probes,
    halt: Halt,
    /// Whether a cluster was unreachable when `nodes` was read.
    is_partial: bool,
    /// When the health of the whole network was last checked. `None` if the status was read again after that check.
    pub surveyed_at: Option<Instant>,
    /// Set if the nodes cannot be queried. Holds the time of the next attempt, and the reason.
    refused: Option<(Instant, String)>,
}

/// Builds the network graph of a chain. If its nodes cannot be queried, the graph includes the reason.
pub fn graph(
    chain: &ChainStatus,
    head: Option<&Head>,
    observed: Option<&mut Observed>,
) -> NetworkGraph {
    let Some(observed) = observed else {
        return NetworkGraph::new(chain, head, &Observations::default());
    };
    let mut graph = match &mut observed.nodes {
        Some(nodes) => nodes.graph(chain),
        None => NetworkGraph::new(chain, head, &Observations::default()),
    };
    graph.faults.extend(
        observed
            .refused
            .iter()
            .map(|(_, why)| Code::CheckFailed.error(format!("cannot query the nodes: {why}"))),
    );
    if let Some(Err(message)) = &observed.endpoints {
        graph.faults.push(Code::CheckFailed.error(message.clone()));
    }
    graph
}

impl Observed {
    /// Queries the nodes that are next in the rotation.
    pub async fn ask(
        &mut self,
        context: &mut Context,
        home: &Connection,
        head: &Head,
        chain: &ChainStatus,
        loaded: &Loaded,
    ) {
        if self
            .refused
            .as_ref()
            .is_some_and(|(until, _)| *until > Instant::now())
        {
            return;
        }
        let is_current = |nodes: &ObservedChain| nodes.is_current(head);
        let is_partial = !chain.unreached.is_empty();
        if !self.nodes.as_ref().is_some_and(is_current) || self.is_partial != is_partial {
            let opening = ChainContext::reachable(
                &mut context.engine,
                home,
                head.clone(),
                chain,
                &context.progress,
            );
            match Box::pin(opening).await.map(ObservedChain::of) {
                Ok(nodes) => {
                    self.is_partial = is_partial;
                    loaded
                        .borrow_mut()
                        .insert(head.chain.clone(), nodes.stored().clone());
                    self.endpoints = Some(endpoints::read(&nodes).await);
                    self.nodes = Some(nodes.after(self.nodes.take()).with_transactions());
                }
                Err(fault) => return self.refuse(&fault),
            }
        }
        let Some(nodes) = &mut self.nodes else { return };
        let resumes = self.halt.ends_at(nodes.blocks());
        if resumes {
            self.probes.repeat();
        }
        let has_news = self.probes.advance(nodes, chain) || resumes;
        let pause = pause_for(chain.nodes.len(), SURVEY_PAUSE);
        if has_news || self.surveyed_at.is_none_or(|time| time.elapsed() >= pause) {
            let surveying = nodes.survey_after(chain, self.probes.last());
            self.survey = Box::pin(surveying).await.unwrap_or_default();
            self.halt.judge(&mut self.survey.commits, nodes.blocks());
            if self.survey.commits.state == CommitState::Yes {
                self.probes.recovered();
            }
            self.surveyed_at = Some(Instant::now());
        }
        let (asked, connections) = self.turns.next(&nodes.askable(chain), Instant::now());
        if asked.is_empty() {
            return;
        }
        match Box::pin(nodes.ask(asked, connections)).await {
            Ok(()) => self.refused = None,
            Err(fault) => self.refuse(&fault.into()),
        }
    }

    /// Records why the nodes cannot be queried, for example because a plugin is missing or the server does not respond.
    fn refuse(&mut self, error: &anyhow::Error) {
        let words = with_causes(error.as_ref());
        let words = words.to_string();
        let first = words.lines().next().unwrap_or_default();
        self.refused = Some((Instant::now() + RETRY_PAUSE, first.to_owned()));
    }
}
