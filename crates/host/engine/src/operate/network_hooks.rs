//! Calls the hooks that describe a stored chain as a whole: its health, its voters, its block heights and its backup rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::Result;
use chain_diagnostic::{diagnostic, with_causes};
use chain_plugin_sdk::quorum::Group;
use chain_plugin_sdk::{backup, health, observe};
use serde_json::{Value, json};

use super::ServiceOperation;
use super::cluster_executor::{Amend, ClusterExecutor};
use super::file_names::FileNames;
use crate::Progress;
use crate::grants::{Grants, consents, permissions, read};
use crate::network_view::NetworkView;
use crate::run_inputs::draw;
use crate::stored::ChainContext;
use chain_cluster::ClusterStore;
use chain_model::state::StoreError;
use chain_operate::chain_hook::call_with_secrets;
use chain_operate::operate::{
    BACKUP, HEALTH, OperateError, OperationCall, OperationScope, QUORUM, about, hooks,
    run_operation,
};
use chain_operate::secrets::{Consents, Secrets, SecretsUser};
use chain_runtime::Note;
use chain_runtime::contract::Severity;
use chain_runtime::contract::operate::Report;

/// Block heights by ledger. The only ledger of a chain has the name "".
pub type Heights = BTreeMap<String, u64>;

/// The merged answers of all `health` hooks.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// The errors and warnings.
    pub notes: Vec<Note>,
    /// The messages of the errors that keep the chain from committing.
    pub outages: Vec<String>,
    /// Whether the health check was complete. If this is true and `outages` is empty, the chain can commit transactions.
    pub is_conclusive: bool,
}

/// Runs operations of the plugins of a stored chain.
pub struct NetworkHooks<'a> {
    chain: &'a ChainContext,
    granted: Grants,
    consents: Consents,
    quiet: Progress,
}

impl<'a> NetworkHooks<'a> {
    /// Reads the user's grants for the chain's plugins. Fails if the grants file cannot be read.
    pub fn new(chain: &'a ChainContext) -> Result<Self> {
        let grants = read(&chain.resolved, &[])?;
        Ok(Self {
            chain,
            granted: permissions(&chain.resolved, &grants),
            consents: consents(&chain.resolved, &grants),
            quiet: Progress::default(),
        })
    }

    /// Returns the parts of the chain that operations may see.
    pub fn scope(&self) -> OperationScope<'_> {
        OperationScope {
            topology: &self.chain.topology,
            public: &self.chain.public,
            head: Some(&self.chain.head),
            granted: &self.granted,
            consents: &self.consents,
        }
    }

    /// Returns an executor for plugin operations that reports each step to `progress`. If `amend` is `None`, the operations cannot change
    /// the chain.
    pub fn executor<'b>(
        &'b self,
        progress: &'b Progress,
        amend: Option<&'b dyn Amend>,
    ) -> ClusterExecutor<'b, ClusterStore> {
        let executor = ClusterExecutor::new(&self.chain.clusters, &self.chain.store, progress);
        ClusterExecutor { amend, ..executor }
    }

    /// An executor that reports nothing and cannot change the chain.
    pub fn quiet_executor(&self) -> ClusterExecutor<'_, ClusterStore> {
        self.executor(&self.quiet, None)
    }

    /// Reads the secrets that a plugin operation declares that it needs. Fails if a key Secret is missing or unreadable.
    pub async fn secrets(
        &self,
        (service, operation): ServiceOperation<'_>,
        subject: &str,
    ) -> Result<Secrets, StoreError> {
        let chain = self.chain;
        let user = SecretsUser {
            service,
            operation,
            subject,
            consents: &self.consents,
        };
        let subjects = &chain.topology.subjects;
        Secrets::of_operation(&chain.store, &chain.head, &chain.public, subjects, &user).await
    }

    /// Runs one operation for a subject.
    pub async fn call(
        &self,
        (service, operation): ServiceOperation<'_>,
        subject: &str,
        args: Value,
        secrets: Secrets,
        executor: &ClusterExecutor<'_, ClusterStore>,
    ) -> Result<Report> {
        let call = OperationCall {
            service,
            services: &self.chain.services,
            operation,
            subject,
            args,
            files: Vec::new(),
            seed: draw()?.seed,
            secrets,
        };
        let report = run_operation(call, &self.scope(), &self.chain.runtime, executor).await?;
        Ok(FileNames::of_hook(&service.plugin, &self.granted).restrict(report))
    }

    /// The errors and warnings of all `health` hooks. A hook that fails counts as an error, since the health is then unknown.
    pub async fn health(&self, running: &BTreeSet<String>) -> Vec<Note> {
        self.check_health(running, true).await.notes
    }

    /// Calls all `health` hooks.
    pub(crate) async fn check_health(
        &self,
        running: &BTreeSet<String>,
        reads_keys: bool,
    ) -> Health {
        let args = json!(health::Arguments {
            running: Some(running.iter().cloned().collect()),
        });
        let executor = self.quiet_executor();
        let mut found = Health {
            is_conclusive: hooks(&self.chain.services, HEALTH).next().is_some(),
            ..Health::default()
        };
        for hook in hooks(&self.chain.services, HEALTH) {
            for subject in self.chain.of_kind(about(hook.1)) {
                // Use an empty set of secrets if they cannot be read. The plugin can then still run the checks that need no private key,
                // even for a user who may not read Secrets.
                let mut secrets = Secrets::default();
                if reads_keys {
                    secrets = self.secrets(hook, &subject.id).await.unwrap_or_default();
                }
                let call = self.call(hook, &subject.id, args.clone(), secrets, &executor);
                let (table, notes) = match call.await {
                    Ok(report) => (
                        report.table,
                        report.notes.into_iter().map(Note::from).collect(),
                    ),
                    Err(error) => (
                        String::new(),
                        vec![Note::new(
                            Severity::Error,
                            HEALTH,
                            diagnostic!(
                                "cannot check the health of the network: {}",
                                with_causes(error.as_ref())
                            ),
                        )],
                    ),
                };
                let answer: health::Answer = serde_json::from_str(&table).unwrap_or_default();
                let has_error = notes.iter().any(|note| note.severity == Severity::Error);
                found.is_conclusive &= answer.outages.is_some() || !has_error;
                found.outages.extend(answer.outages.into_iter().flatten());
                found.notes.extend(notes);
            }
        }
        found.notes.retain(|note| note.severity != Severity::Info);
        found
    }

    /// Returns the voters of each consensus group. `ready` lists the nodes that plugins may query. If that list is empty, plugins use the
    /// chain's stored state instead.
    pub async fn quorums(&self, ready: &[String]) -> Result<Vec<Group>, OperateError> {
        Ok(self.view(ready).await?.needs.quorums)
    }

    /// Like [`Self::quorums`], but also returns the other requirements for committing a transaction, and the voters of other parties.
    pub async fn view(&self, ready: &[String]) -> Result<NetworkView, OperateError> {
        self.ask_for_view(&json!({"ready": ready}), Vec::new())
            .await
    }

    /// Like [`Self::view`], but also returns the block heights and all nodes of other parties. Some plugins need private keys for these
    /// queries. Call this only if [`has_details`](NetworkView::has_details) is true for the view that was built from the stored state.
    pub async fn detailed_view(
        &self,
        ready: &[String],
        reads_keys: bool,
    ) -> Result<NetworkView, OperateError> {
        let mut secrets = Vec::new();
        for hook in hooks(&self.chain.services, QUORUM).filter(|_| reads_keys) {
            let subject = self.chain.of_kind(about(hook.1)).next();
            let id = subject.map_or("", |subject| subject.id.as_str());
            secrets.push(self.secrets(hook, id).await.unwrap_or_default());
        }
        self.ask_for_view(&json!({"ready": ready, "details": true}), secrets)
            .await
    }

    async fn ask_for_view(
        &self,
        args: &Value,
        secrets: Vec<Secrets>,
    ) -> Result<NetworkView, OperateError> {
        let (chain, scope, executor) = (self.chain, self.scope(), self.quiet_executor());
        let answers = call_with_secrets(
            QUORUM,
            args,
            secrets,
            &chain.services,
            &scope,
            &chain.runtime,
            &executor,
        );
        Ok(NetworkView::new(
            Box::pin(answers).await?,
            &chain.topology.subjects,
        ))
    }

    /// Returns the heights of the given nodes by ID, omitting nodes that do not respond.
    pub async fn heights(
        &self,
        nodes: Vec<String>,
    ) -> Result<BTreeMap<String, Heights>, OperateError> {
        let (chain, scope) = (self.chain, self.scope());
        let executor = self.quiet_executor();
        observed_heights(&chain.services, &scope, nodes, &chain.runtime, &executor).await
    }

    /// Returns the merged results of all `backup` hooks.
    pub async fn backup_rules(&self) -> Result<backup::Answer, OperateError> {
        Ok(self.backup_rules_and_risks().await?.0.answer)
    }

    /// Like [`Self::backup_rules`], but also returns the plugins' warnings. They describe the risks of copying the nodes' volumes at
    /// different times.
    pub async fn backup_rules_and_risks(
        &self,
    ) -> Result<(backup::Rules, Vec<String>), OperateError> {
        let (chain, scope, args) = (self.chain, self.scope(), json!({}));
        let executor = self.quiet_executor();
        let answers = chain_operate::chain_hook::call::<backup::Rules, _>(
            BACKUP,
            &args,
            &chain.services,
            &scope,
            &chain.runtime,
            &executor,
        );
        let (mut rules, mut risks) = (backup::Rules::default(), Vec::new());
        for answer in answers.await? {
            let warnings = answer
                .notes
                .into_iter()
                .filter(|note| note.severity != Severity::Info);
            risks.extend(warnings.map(|note| note.message.to_string()));
            let table = answer.table;
            rules.minimal |= table.minimal;
            rules.replicas.extend(table.replicas);
            rules.restore_from_newest.extend(table.restore_from_newest);
            rules.snapshot_order.extend(table.snapshot_order);
            rules.answer.order.extend(table.answer.order);
            if rules.answer.requires_stop.is_empty() {
                rules.answer.requires_stop = table.answer.requires_stop;
            }
        }
        Ok((rules, risks))
    }
}

/// Calls the `observe` hook, and returns the heights of the `nodes` that respond.
pub(crate) async fn observed_heights(
    services: &[chain_render::ResolvedService],
    scope: &OperationScope<'_>,
    nodes: Vec<String>,
    runtime: &chain_runtime::Runtime,
    executor: &ClusterExecutor<'_, ClusterStore>,
) -> Result<BTreeMap<String, Heights>, OperateError> {
    let args = observe::Arguments {
        ready: Some(nodes),
        peers: false,
    };
    let answer = chain_operate::observe::observe(services, scope, &args, runtime, executor);
    let nodes = answer.await?.nodes.into_iter();
    let answered = nodes.filter(|(_, node)| node.fault.is_empty());
    Ok(answered
        .map(|(id, node)| {
            let ledgers = node.ledgers.into_iter();
            let heights = ledgers.map(|(name, ledger)| (name, ledger.height));
            (id, heights.collect())
        })
        .collect())
}

/// How far a node is behind in one ledger. Displayed as `block 120 of 187`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lag {
    /// The name of the ledger.
    pub ledger: String,
    /// The node's height.
    pub height: u64,
    /// The height that the node must reach.
    pub wanted: u64,
}

impl fmt::Display for Lag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "block {} of {}", self.height, self.wanted)?;
        match self.ledger.as_str() {
            "" => Ok(()),
            name => write!(f, " in {name}"),
        }
    }
}

/// Compares a node's block heights (`heights`) with the target heights (`wanted`). Returns the first ledger in which the node is behind.
/// Ignores ledgers that the node does not have.
pub fn lag(heights: &Heights, wanted: &Heights) -> Option<Lag> {
    heights.iter().find_map(|(ledger, &height)| {
        let wanted = *wanted.get(ledger).filter(|wanted| height < **wanted)?;
        let ledger = ledger.clone();
        Some(Lag {
            ledger,
            height,
            wanted,
        })
    })
}

/// Merges `heights` into `greatest`, keeping the greater block height for each ledger.
pub fn raise(greatest: &mut Heights, heights: &Heights) {
    for (ledger, height) in heights {
        let known = greatest.entry(ledger.clone()).or_default();
        *known = (*known).max(*height);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heights(pairs: &[(&str, u64)]) -> Heights {
        let pairs = pairs.iter();
        pairs.map(|(name, n)| ((*name).to_owned(), *n)).collect()
    }

    #[test]
    fn a_node_lags_only_in_ledgers_that_it_has() {
        let mut wanted = heights(&[("trade", 9), ("audit", 4)]);
        raise(&mut wanted, &heights(&[("trade", 7), ("audit", 5)]));
        assert_eq!(lag(&heights(&[("trade", 9)]), &wanted), None);
        assert_eq!(
            lag(&heights(&[("trade", 10), ("audit", 4)]), &wanted)
                .unwrap()
                .to_string(),
            "block 4 of 5 in audit"
        );
    }
}
