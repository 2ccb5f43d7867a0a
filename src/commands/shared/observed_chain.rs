//! A stored chain whose nodes are asked what they see: once for `graph`, again and again for `dashboard`.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::observe::Arguments;

use super::chain_context::ChainContext;
use super::grants::{permissions, read};
use super::network_graph::{NetworkGraph, Observations, id_of};
use super::run_inputs::now_ms;
use crate::commands::Context;
use crate::commands::shared::cluster_executor::ClusterExecutor;
use crate::ui::Printer;
use chain_cluster::Connection;
use chain_cluster::status::ChainStatus;
use chain_model::state::Head;
use chain_render::observe::{is_observed, observe};
use chain_render::operate::{OperateError, OperationScope};
use chain_render::secrets::Consents;

/// A chain, and what its nodes have said so far.
pub struct ObservedChain {
    stored: ChainContext,
    granted: BTreeMap<String, BTreeSet<String>>,
    /// What plugins say while they ask is not for the user: it comes every few seconds.
    silent: Printer,
    seen: Observations,
}

impl ObservedChain {
    /// Reads what is stored of a chain, whose head is in the connection's namespace.
    ///
    /// # Errors
    /// See [`ChainContext::of`].
    pub async fn open(
        context: &mut Context,
        home: &Connection,
        head: Head,
    ) -> anyhow::Result<Self> {
        let stored = ChainContext::of(context, home, head).await?;
        let grants = read(&stored.resolved, &[]).unwrap_or_default();
        Ok(Self {
            granted: permissions(&stored.resolved, &grants),
            silent: Printer::silent(),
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
        let executor = ClusterExecutor {
            clusters: &self.stored.clusters,
            store: &self.stored.store,
            printer: &self.silent,
            amend: None,
        };
        let asked = Arguments {
            ready: Some(nodes),
            peers,
        };
        let (services, runtime) = (&self.stored.services, &self.stored.runtime);
        let answer = observe(services, &scope, &asked, runtime, &executor).await?;
        self.seen.add(answer, now_ms().unwrap_or_default());
        Ok(())
    }

    /// The picture of the chain.
    pub fn graph(&mut self, status: &ChainStatus) -> NetworkGraph {
        let there: BTreeSet<String> = status.nodes.iter().map(id_of).collect();
        self.seen.keep_only(|id| there.contains(id));
        NetworkGraph::new(status, Some(&self.stored.head), &self.seen)
    }
}
