//! Polls the nodes of a stored chain for their blocks and connections.

use std::collections::BTreeSet;

use chain_plugin_sdk::observe::Arguments;

use super::cluster_executor::ClusterExecutor;
use crate::grants::{Grants, permissions, read};
use crate::network_graph::{NetworkGraph, Observations, id_of};
use crate::run_inputs::now_ms;
use crate::stored::ChainContext;
use crate::{Engine, Progress, Result};
use chain_cluster::Connection;
use chain_cluster::status::ChainStatus;
use chain_model::state::Head;
use chain_render::observe::{is_observed, observe};
use chain_render::operate::{OperateError, OperationScope};
use chain_render::secrets::Consents;

/// A chain, and what its nodes have reported so far.
pub struct ObservedChain {
    stored: ChainContext,
    granted: Grants,
    seen: Observations,
}

impl ObservedChain {
    /// Reads a stored chain, as [`ChainContext::of`] does.
    pub async fn open(
        engine: &mut Engine,
        home: &Connection,
        head: Head,
        progress: &Progress,
    ) -> Result<Self> {
        let stored = ChainContext::of(engine, home, head, progress).await?;
        let grants = read(&stored.resolved, &[]).unwrap_or_default();
        Ok(Self {
            granted: permissions(&stored.resolved, &grants),
            seen: Observations::default(),
            stored,
        })
    }

    /// Whether this is the chain in the state that a head describes, so that it need not be read again.
    pub fn is_current(&self, head: &Head) -> bool {
        let own = &self.stored.head;
        own.uid == head.uid && own.revision == head.revision
    }

    /// The same chain, read again, with what was seen before.
    #[must_use]
    pub fn after(mut self, before: Option<Self>) -> Self {
        if let Some(before) = before {
            self.seen = before.seen;
        }
        self
    }

    /// Ids of the nodes that can be asked: those that are ready, and about which a plugin has questions.
    pub fn askable(&self, status: &ChainStatus) -> Vec<String> {
        let ready = status.nodes.iter().filter(|node| node.is_ready);
        ready
            .filter(|node| is_observed(&self.stored.services, &node.kind))
            .map(id_of)
            .collect()
    }

    /// Asks some nodes for their newest blocks, and with `peers` for their connections.
    ///
    /// # Errors
    /// A plugin failed. A node that does not answer is no error.
    pub async fn ask(&mut self, nodes: Vec<String>, peers: bool) -> Result<(), OperateError> {
        let scope = OperationScope {
            topology: &self.stored.topology,
            public: &self.stored.public,
            head: Some(&self.stored.head),
            granted: &self.granted,
            consents: &Consents::new(),
        };
        // The nodes are polled every few seconds, so the steps are not reported.
        let quiet = Progress::default();
        let executor = ClusterExecutor::new(&self.stored.clusters, &self.stored.store, &quiet);
        let asked = Arguments {
            ready: Some(nodes),
            peers,
        };
        let (services, runtime) = (&self.stored.services, &self.stored.runtime);
        let answer = observe(services, &scope, &asked, runtime, &executor).await?;
        self.seen.add(answer, now_ms().unwrap_or_default());
        Ok(())
    }

    /// Returns the graph of the chain.
    pub fn graph(&mut self, status: &ChainStatus) -> NetworkGraph {
        let existing: BTreeSet<String> = status.nodes.iter().map(id_of).collect();
        self.seen.keep_only(|id| existing.contains(id));
        NetworkGraph::new(status, Some(&self.stored.head), &self.seen)
    }
}
