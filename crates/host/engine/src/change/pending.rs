//! Detects pending changes, which only `apply` and `rollback` may roll out. A change is pending if a revision has failed or is unfinished,
//! or if this binary renders the chain differently.

use anyhow::Result;
use serde_json::Value;

use super::before_apply;
use super::diff;
use super::{ChangeError, Options, Plan, Request};
use crate::cleanup::conflicts;
use crate::event::change::ChangeEvent;
use crate::event::plan::Diff;
use crate::stored::ChainContext;
use crate::stored::stored_spec::file_of;
use crate::{Engine, Progress};
use chain_cluster::{ClusterStore, Connection};
use chain_model::state::{Head, ObjectId, Revision, Store as _};
use chain_operate::operate::ROTATE;
use chain_runtime::recorded::was_built_in;

/// The latest revision of a chain.
struct Latest<'a> {
    home: &'a Connection,
    store: &'a ClusterStore,
    head: &'a Head,
    revision: &'a Revision,
}

impl Engine {
    /// Returns whether a revision was rendered by another version of this program, or by another build of a built-in plugin.
    pub fn is_other_build(&self, revision: &Revision) -> bool {
        let mut built_in = revision
            .lock
            .values()
            .filter(|pin| was_built_in(revision, &pin.plugin));
        revision.tool != env!("CARGO_PKG_VERSION")
            || built_in.any(|pin| {
                self.catalog
                    .known(&pin.plugin)
                    .is_ok_and(|plugin| plugin.digest != pin.digest)
            })
    }

    /// Returns whether this binary would change the objects of a chain without any change of its spec.
    pub async fn has_pending_upgrade(&self, chain: &ChainContext) -> Result<bool> {
        Ok(Latest::of(chain)?.upgrade(self, &[]).await?.is_some())
    }

    /// Checks that `command` can safely render and apply the chain. Fails if that would also roll out unrelated changes, such as an
    /// unfinished revision. Also fails if the chain has an add-on plugin that the user has not accepted.
    pub async fn check_may_render(&self, chain: &ChainContext, command: &str) -> Result<()> {
        if chain.resolved.placeholders().next().is_some() {
            self.resolve(
                Request::new(chain.file().await?, Options::default()),
                &Progress::default(),
            )
            .await?;
        }
        let latest = Latest::of(chain)?;
        latest.check_finished(command, &chain.revision.spec).await?;
        latest.check_same_output(self, &[]).await
    }
}

impl<'a> Latest<'a> {
    fn of(chain: &'a ChainContext) -> Result<Self> {
        Ok(Self {
            home: chain.clusters.of("")?,
            store: &chain.store,
            head: &chain.head,
            revision: &chain.revision,
        })
    }

    /// Fails if surviving objects may be newer than the stored spec, or if the current revision is only partly applied. Two cases are allowed. In the first case, the revision was created by
    /// the same `command`, which is now being repeated. In the second case, the new spec (`wanted`) changes every field that the
    /// revision changed.
    async fn check_finished(&self, command: &str, wanted: &Value) -> Result<()> {
        let (head, revision) = (self.head, self.revision);
        if head.has_outdated_spec() {
            let (chain, hint) = (
                head.chain.clone(),
                head.outdated_spec_hint(&self.home.namespace),
            );
            return Err(ChangeError::SpecOutdated {
                chain,
                hint: hint.into(),
            }
            .into());
        }
        let is_own = revision
            .command
            .as_ref()
            .is_some_and(|author| author.name == command);
        if is_own || head.applied >= head.revision {
            return Ok(());
        }
        if let Ok(working) = self.store.read_revision(head.applied).await {
            let changes = json_patch::diff(&working.spec, &revision.spec);
            let mut paths = changes
                .iter()
                .map(|change| change.path().as_str())
                .filter(|path| !path.starts_with("/stopped"))
                .peekable();
            if paths.peek().is_some()
                && paths.all(|path| wanted.pointer(path) != revision.spec.pointer(path))
            {
                return Ok(());
            }
        }
        let (chain, number, undo) = (
            head.chain.clone(),
            head.revision,
            head.rollback_hint(&self.home.namespace),
        );
        Err(ChangeError::RevisionPending {
            chain,
            number,
            undo,
        }
        .into())
    }

    async fn check_same_output(&self, engine: &Engine, grants: &[String]) -> Result<()> {
        match self.upgrade(engine, grants).await? {
            Some(_) => Err(ChangeError::UpgradePending(self.head.chain.clone()).into()),
            None => Ok(()),
        }
    }

    /// Renders the stored spec with this version of the program, and compares the result with the cluster. Returns the differences,
    /// or `None` if this version would change nothing.
    async fn upgrade(&self, engine: &Engine, grants: &[String]) -> Result<Option<Diff>> {
        if !engine.is_other_build(self.revision) {
            return Ok(None);
        }
        let options = Options {
            dry_run: true,
            no_prune: true,
            grants: grants.to_vec(),
            ..Options::default()
        };
        let request = Request::new(file_of(self.home, self.head, self.revision).await?, options);
        let plan = Box::pin(engine.plan_unchecked(request, &Progress::default())).await?;
        let diff = Box::pin(diff::diff(&plan)).await?;
        // Ignore the differences that an unfinished key rotation causes. A rotation changes the node's workload and the disruption
        // budgets, and that is unrelated to the program version.
        let rotations = self.head.journal().rotations;
        let rotated = plan
            .own_subjects()
            .filter(|node| rotations.contains_key(&node.id));
        let rotated: Vec<_> = rotated.filter_map(crate::workloads::workload_id).collect();
        let is_of_rotation = |id: &ObjectId| {
            rotated.contains(id) || (!rotated.is_empty() && id.kind == "PodDisruptionBudget")
        };
        // Decide whether this version renders different objects. An object that was only deleted from the cluster does not count as
        // a difference.
        let differs = plan.prepared.revision.inventory != self.revision.inventory
            || diff
                .changes
                .iter()
                .any(|change| change.live.is_some() && !is_of_rotation(&change.id));
        Ok(differs.then_some(diff))
    }
}

/// Checks whether the plan would also roll out changes that the user did not ask for. If the option `refuse_pending` is set,
/// such changes are an error. Without that option, reports the changes that come from a new version of this program. It then
/// also marks the chain, so that older versions cannot revert these changes.
pub(super) async fn check_pending(
    plan: &mut Plan,
    engine: &Engine,
    progress: &Progress,
) -> Result<()> {
    // Skip the check for a chain that is being created, recreated or restored. Such a chain has no running pods to protect.
    let stored = plan.prepared.stored.as_ref();
    let Some(stored) = stored.filter(|stored| {
        stored.head.applied > 0
            && !stored.version.is_from_git()
            && !plan.request.options.only_missing
    }) else {
        return Ok(());
    };
    let (store, options) = (&plan.chain.store, &plan.request.options);
    let revision = &store.read_revision(stored.head.revision).await?;
    let latest = Latest {
        home: &plan.chain.primary,
        store,
        head: &stored.head,
        revision,
    };
    let (home, command) = (&latest.home.namespace, &plan.request.command.name);
    if command.split(' ').next() != Some(ROTATE) {
        conflicts::check_members(&stored.head, &plan.prepared.head, home)?;
    }
    if options.refuse_pending || stored.head.is_unfinished_copy() {
        conflicts::check_restore(&stored.head, revision, home, command)?;
    }
    if options.refuse_pending {
        latest
            .check_finished(&plan.request.command.name, &plan.prepared.revision.spec)
            .await?;
        return latest.check_same_output(engine, &options.grants).await;
    }
    match latest.upgrade(engine, &options.grants).await {
        Ok(None) => return Ok(()),
        Ok(Some(diff)) => progress.emit(ChangeEvent::Upgrading(&diff)),
        // If the stored spec cannot be compared, assume that this version renders it differently. Do not fail, because this
        // request may fix the stored spec.
        Err(_) => {}
    }
    plan.prepared.head.require_this_host();
    plan.is_upgrade = true;
    if plan.stored_chain.is_none() {
        plan.stored_chain = Box::pin(before_apply::read_stored_chain(plan, engine)).await?;
    }
    Ok(())
}
