//! Polls the nodes of a stored chain for their blocks and connections.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_plugin_sdk::{connect, observe, transactions};

use crate::network_graph::{NetworkGraph, Observations, RecentTransactions, SeenTransaction};
use chain_cluster::Connection;
use chain_cluster::status::ChainStatus;
use chain_engine::grants::{Grants, permissions, read};
use chain_engine::operate::cluster_executor::ClusterExecutor;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::placement::Layout;
use chain_engine::status::id_of;
use chain_engine::status::survey::Observation;
use chain_engine::status::{Examination, Survey};
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Progress};
use chain_model::finding::Code;
use chain_model::state::Head;
use chain_operate::observe::{is_observed, observe_with_transactions};
use chain_operate::operate::{OperateError, OperationScope};
use chain_operate::secrets::Consents;
use chain_render::connect::{ConnectError, describe};

/// A chain, and what its nodes have reported so far.
pub struct ObservedChain {
    stored: ChainContext,
    granted: Grants,
    /// The permissions for plugins to read the secrets of other plugins. Always empty, because polling the nodes needs no secrets.
    consents: Consents,
    seen: Observations,
    /// The recent transactions, or `None` if they are not requested.
    transactions: Option<RecentTransactions>,
}

impl ObservedChain {
    /// Reads a stored chain, as [`ChainContext::of`] does.
    pub async fn open(
        engine: &mut Engine,
        home: &Connection,
        head: Head,
        progress: &Progress,
    ) -> Result<Self> {
        Ok(Self::of(
            ChainContext::of(engine, home, head, progress).await?,
        ))
    }

    /// Observes a chain that is already read.
    pub fn of(stored: ChainContext) -> Self {
        let grants = read(&stored.resolved, &[]).unwrap_or_default();
        Self {
            granted: permissions(&stored.resolved, &grants),
            consents: Consents::new(),
            seen: Observations::default(),
            transactions: None,
            stored,
        }
    }

    /// Returns the stored chain.
    pub fn stored(&self) -> &ChainContext {
        &self.stored
    }

    /// Returns the sum of the heights of all ledgers. It grows with each block.
    pub fn blocks(&self) -> u64 {
        self.seen
            .ledgers
            .values()
            .fold(0, |sum, ledger| sum.saturating_add(ledger.height))
    }

    /// Makes [`ask`](Self::ask) also collect transactions, which can cost more requests.
    #[must_use]
    pub fn with_transactions(mut self) -> Self {
        self.transactions.get_or_insert_default();
        self
    }

    /// Returns whether this chain was read with `head`, and so does not need to be reloaded. The revision is not enough, because a command
    /// also records in `head` which nodes it keeps stopped.
    pub fn is_current(&self, head: &Head) -> bool {
        self.stored.head == *head
    }

    /// Copies the observations from the previously loaded chain (`before`) to this newly loaded chain.
    #[must_use]
    pub fn after(mut self, before: Option<Self>) -> Self {
        // Keep earlier observations only for the same chain. A chain that was deleted and created again has different blocks.
        if let Some(before) = before.filter(|before| before.stored.head.uid == self.stored.head.uid)
        {
            self.seen = before.seen;
            self.transactions = before.transactions;
        }
        self
    }

    /// Returns the IDs of the nodes that are ready and that a plugin can observe.
    pub fn askable(&self, status: &ChainStatus) -> Vec<String> {
        let ready = status.nodes.iter().filter(|node| node.is_ready);
        ready
            .filter(|node| is_observed(&self.stored.services, &node.kind))
            .map(id_of)
            .collect()
    }

    /// Queries nodes for their latest blocks and, if `peers` is true, their connections. Fails if a plugin fails. An unresponsive node
    /// is not an error.
    pub async fn ask(&mut self, nodes: Vec<String>, peers: bool) -> Result<(), OperateError> {
        let scope = self.scope();
        // Do not report the steps of this query, because it repeats every few seconds.
        let quiet = Progress::default();
        let executor = ClusterExecutor::new(&self.stored.clusters, &self.stored.store, &quiet);
        let asked = transactions::Arguments {
            observe: observe::Arguments {
                ready: Some(nodes),
                peers,
            },
            cursors: self
                .transactions
                .as_ref()
                .map(|recent| recent.cursors.clone()),
        };
        let (services, runtime) = (&self.stored.services, &self.stored.runtime);
        let answer =
            observe_with_transactions(services, &scope, &asked, runtime, &executor).await?;
        // Use the local clock, because the dashboard compares this time with the browser's clock.
        self.seen
            .add(answer.observe, chain_process::clock::local_ms());
        if let Some(recent) = &mut self.transactions {
            recent.add(answer.transactions);
        }
        Ok(())
    }

    /// Returns the newest transactions, newest first.
    pub fn transactions(&self) -> &[SeenTransaction] {
        self.transactions
            .as_ref()
            .map_or(&[], |recent| &recent.items)
    }

    /// Returns the endpoints for applications. Reads no Secret and queries no node. Fails if a plugin fails or returns an invalid
    /// result.
    pub async fn endpoints(&self) -> Result<Vec<connect::Endpoint>, ConnectError> {
        let (scope, arguments) = (self.scope(), connect::Arguments::default());
        let described = describe(
            &self.stored.services,
            &scope,
            &self.stored.runtime,
            &arguments,
        );
        Ok(described.await?.answer.endpoints)
    }

    /// Returns the chain's health summary, as `status` shows it without `--probe`. Reads no Secret.
    pub async fn survey(&self, status: &ChainStatus) -> Result<Survey> {
        self.survey_after(status, None).await
    }

    /// Like [`Self::survey`], but also includes the results of an earlier [probe](Self::probe), such as errors and full volumes.
    pub async fn survey_after(
        &self,
        status: &ChainStatus,
        examined: Option<&Examination>,
    ) -> Result<Survey> {
        let chain = &self.stored;
        let recorded = NetworkHooks::new(chain)?.view(&[]).await?;
        let observation = Observation::quick(chain, status, recorded, false).await;
        let hosts = Layout::of_hosts(chain, true).await?;
        let mut survey = Box::pin(Survey::new(chain, status, observation, hosts, examined)).await;
        if let Some(examined) = examined {
            let mut probe = survey.complete(examined);
            // Drop the plugins' warnings. This probe runs without private keys, so plugins skip some checks and warn about each skipped
            // check.
            probe
                .warnings
                .retain(|warning| !matches!(warning.code, Code::Plugin(_)));
            survey.findings = [probe.network_faults, probe.warnings].concat();
        }
        Ok(survey)
    }

    /// Runs the checks of `status --probe` that need no Secret. These checks can take a minute while they wait for a new block. So the
    /// returned future does not borrow `self`, and the caller can keep polling in the meantime.
    pub fn probe(&self, status: &ChainStatus) -> impl Future<Output = Result<Examination>> + use<> {
        let (chain, status) = (self.stored.clone(), status.clone());
        async move {
            Box::pin(chain_engine::status::probe::own_nodes(
                &chain,
                &status,
                false,
                &Progress::default(),
            ))
            .await
        }
    }

    fn scope(&self) -> OperationScope<'_> {
        OperationScope {
            topology: &self.stored.topology,
            public: &self.stored.public,
            head: Some(&self.stored.head),
            granted: &self.granted,
            consents: &self.consents,
        }
    }

    /// Returns the graph of the chain.
    pub fn graph(&mut self, status: &ChainStatus) -> NetworkGraph {
        let existing: BTreeSet<String> = status.nodes.iter().map(id_of).collect();
        self.seen.keep_only(|id| existing.contains(id));
        NetworkGraph::new(status, Some(&self.stored.head), &self.seen)
    }
}
