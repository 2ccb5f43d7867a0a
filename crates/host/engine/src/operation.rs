//! Runs an operation that a user requests.

pub mod undo;

use std::borrow::Cow;
use std::cell::Cell;

use anyhow::Result;
use chain_render::chain_update::ChainUpdateError;
use chain_runtime::keywords::OperationKeywords;
use futures::future::LocalBoxFuture;
use serde_json::json;

use crate::change::{ChangeError, Options};
use crate::consent::Step;
use crate::event::operation::OperationEvent;
use crate::operate::OperationError;
use crate::operate::cluster_executor::{Amend, Amendment};
use crate::operate::file_names::FileNames;
use crate::operate::network_hooks::NetworkHooks;
use crate::operate::request::Request;
use crate::run_inputs::draw;
use crate::stored::ChainContext;
use crate::stored::address_finder::AddressFinder;
use crate::transaction::{self, exclusive};
use crate::{Engine, Progress, change};
use chain_model::spec::LoadedSpec;
use chain_model::state::Store as _;
use chain_operate::operate::{OperationScope, QUORUM, REPAIR, hooks, run_operation, serves};
use chain_operate::secrets::Secrets;
use chain_plugin_sdk::descriptor::Changes;
use chain_render::offline::run_offline;
use chain_render::{Inputs, Resolved, ResolvedService, resolve};
use chain_runtime::contract::operate::Report;

impl Engine {
    /// Runs an operation on a stored chain, and applies any spec changes that the operation requests.
    ///
    /// An operation that declares [`Changes`] holds the lock from start to end. Any other operation takes the lock only when it first
    /// changes the chain. So queries and application transactions can run at the same time as other commands.
    pub async fn operate(
        &self,
        chain: &ChainContext,
        request: Request<'_>,
        progress: &Progress,
    ) -> Result<Report> {
        let (_, operation) = request.operation;
        if operation.hook == chain_operate::operate::ROTATE {
            return Err(OperationError::PartOfRotation(operation.name.clone()).into());
        }
        if operation.hook == REPAIR {
            let mut subjects = chain.topology.subjects.iter();
            let node = subjects.find(|subject| subject.id == request.subject);
            return Err(OperationError::PartOfRepair {
                operation: operation.name.clone(),
                node: node.map_or(request.subject, |node| &node.name).to_owned(),
                chain: chain.head.chain.clone(),
                home: chain.resolved.namespace.clone(),
            }
            .into());
        }
        exclusive(async {
            let is_hook = [
                "before-add",
                "before-apply",
                "after-start",
                "after-ready",
                "before-remove",
            ]
            .contains(&operation.hook.as_str());
            if operation.changes().is_none() && !is_hook {
                return Box::pin(self.run_operation(chain, request, progress)).await;
            }
            let chain = self
                .own(chain, &format!("run {}", operation.name), progress)
                .await?;
            crate::cleanup::conflicts::check_operation(&chain, &request)?;
            let key = request.operation.0.key();
            let latest = crate::operate::operations(&chain.services)
                .find(|(service, other)| service.key() == key && other.name == operation.name);
            let latest = latest.filter(|_| {
                chain
                    .topology
                    .subjects
                    .iter()
                    .any(|subject| subject.id == request.subject)
            });
            let operation = latest.ok_or_else(|| ChainUpdateError::HeadConflict {
                chain: chain.head.chain.clone(),
            })?;
            let request = Request {
                operation,
                ..request
            };
            if undo::is_undoable(operation.1) {
                return Box::pin(self.run_or_undo(&chain, request, progress)).await;
            }
            Box::pin(self.run_operation(&chain, request, progress)).await
        })
        .await
    }

    pub(super) async fn run_operation(
        &self,
        chain: &ChainContext,
        request: Request<'_>,
        progress: &Progress,
    ) -> Result<Report> {
        let (_, operation) = request.operation;
        let network = NetworkHooks::new(chain)?;
        let secrets = network.secrets(request.operation, request.subject).await?;
        let mut topology = Cow::Borrowed(&chain.topology);
        // If the operation sets `x-chain-addresses`, give it the addresses at which clients outside the cluster can reach the chain.
        if OperationKeywords::of(operation).needs_addresses {
            topology.to_mut().subjects = AddressFinder::of(chain).await?.subjects_for_clients();
        }
        let scope = OperationScope {
            topology: &topology,
            ..network.scope()
        };
        let amender = Amender {
            engine: self,
            chain,
            command: format!("run {}", operation.name),
            allow_quorum_loss: request.args.get("allowQuorumLoss") == Some(&true.into()),
            progress,
            may_render: Cell::new(false),
        };
        // Lock the chain and check that the operation may render it. Do this before the operation stores any state, because the stored
        // state also affects the rendered objects.
        match operation.changes() {
            // This operation changes the spec, so fail now if the check fails. If the spec change were refused later, the operation might
            // already have changed part of the ledger.
            Some(Changes::Spec) => amender.check().await?,
            Some(Changes::Network) => drop(amender.check().await),
            None => {}
        }
        if let Some(effect) = OperationKeywords::of(operation).irreversible {
            let step = Step::one_way(
                format!("operation {}", operation.name),
                vec![effect.to_owned()],
            );
            self.consent.guard(step, progress).await?;
        }
        let mut executor = network.executor(progress, Some(&amender));
        executor.terminal = request.terminal;
        let names = FileNames::of(&request, scope.granted);
        let call = request.into_call(&chain.services, draw()?.seed, secrets);
        let report = run_operation(call, &scope, &chain.runtime, &executor).await?;
        if let Err(error) = Box::pin(amender.update_budgets()).await {
            progress.emit(OperationEvent::BudgetsOutdated(&error));
        }
        Ok(names.restrict(report))
    }

    /// Resolves the default plugins of a stack, for [`operate_offline`](Self::operate_offline).
    pub fn resolve_stack(&mut self, stack: &str, release: Option<String>) -> Result<Resolved> {
        let mut loaded = LoadedSpec::default();
        loaded.file.spec.stack = Some(stack.to_owned());
        loaded.file.spec.release = release;
        let namespace = "default".to_owned();
        Ok(resolve(Inputs { loaded, namespace }, &mut self.catalog)?)
    }

    /// Runs an operation that needs neither a chain nor a cluster, such as one that creates an account.
    pub async fn operate_offline(&self, stack: &Resolved, request: Request<'_>) -> Result<Report> {
        let services: Vec<ResolvedService> = stack.all().cloned().collect();
        let entropy = draw()?;
        let grants = crate::grants::read(stack, &[])?;
        let names = FileNames::of(&request, &grants);
        let call = request.into_call(&services, entropy.seed, Secrets::default());
        Ok(names.restrict(run_offline(call, stack, entropy.now_ms, &self.runtime()?).await?))
    }
}

/// Changes a chain on behalf of an operation.
struct Amender<'a> {
    engine: &'a Engine,
    /// The chain as it was before the operation.
    chain: &'a ChainContext,
    /// The name of the change in the chain's history.
    command: String,
    allow_quorum_loss: bool,
    progress: &'a Progress,
    may_render: Cell<bool>,
}

impl Amend for Amender<'_> {
    fn amend(&self, amendment: Amendment) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.check().await?;
            change::apply_amendment(
                self.engine,
                self.chain,
                &amendment,
                &self.command,
                self.allow_quorum_loss,
                self.progress,
            )
            .await
        })
    }
}

impl Amender<'_> {
    /// Locks the chain, and checks that the operation is allowed to render and apply the chain's objects. After the first success, later
    /// calls do nothing.
    async fn check(&self) -> Result<()> {
        if self.may_render.get() {
            return Ok(());
        }
        let latest = self
            .engine
            .own(self.chain, &self.command, self.progress)
            .await?;
        // Check that the spec has not changed since the operation read it. A merge patch replaces whole lists, so a patch based on an
        // outdated spec would undo another command's change.
        let (seen, now) = (&self.chain.revision, &latest.revision);
        if seen.configuration() != now.configuration() || seen.public != now.public {
            return Err(ChainUpdateError::HeadConflict {
                chain: latest.head.chain,
            }
            .into());
        }
        Box::pin(self.engine.check_may_render(&latest, &self.command)).await?;
        self.may_render.set(true);
        Ok(())
    }

    /// Applies the chain again if the operation changed its voters, so that the disruption budgets match the new quorum.
    async fn update_budgets(&self) -> Result<()> {
        let (engine, before) = (self.engine, self.chain);
        let stored = before.store.load_head().await?;
        let is_foreign = |revision| revision != before.head.revision && !transaction::is_locked();
        if stored.is_none_or(|stored| {
            stored.head.subjects == before.head.subjects || is_foreign(stored.head.revision)
        }) {
            return Ok(());
        }
        let after = before.reload(engine).await?;
        let old = NetworkHooks::new(before)?.quorums(&[]).await?;
        // Check whether the operation has added a node. The disruption budgets were rendered as if each new node were a voter, but the
        // network may not have accepted the node as a voter yet.
        let has_candidate = after.nodes().any(|node| {
            before
                .head
                .subjects
                .get(&node.id)
                .is_none_or(|record| record.retired)
                && hooks(&after.services, QUORUM).any(|(_, hook)| serves(hook, &node.kind))
        });
        if !has_candidate && old == NetworkHooks::new(&after)?.quorums(&[]).await? {
            return Ok(());
        }
        match self.amend(Amendment::Spec(json!({}))).await {
            Err(error)
                if matches!(
                    error.downcast_ref(),
                    Some(ChangeError::RevisionPending { .. } | ChangeError::UpgradePending(_))
                ) =>
            {
                // Update the disruption budgets without applying the pending change. `resume` does only that when its list of nodes is
                // empty.
                engine
                    .resume(
                        &after,
                        &[].into(),
                        Options::default().timeout,
                        self.progress,
                    )
                    .await
            }
            result => result,
        }
    }
}
