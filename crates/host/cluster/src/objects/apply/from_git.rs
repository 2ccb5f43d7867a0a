//! Applies and previews objects that a GitOps tool, such as Argo CD or Flux, has applied.
//!
//! While the chain is managed through Git, only the GitOps tool writes these objects. After the chain leaves Git, the first apply takes
//! over the fields that the GitOps tool owns. Shared ownership does not work. The server adds defaults inside atomic fields such as
//! `fieldRef`, so two field managers conflict even when they send the same value.

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

use super::{Applied, Applier, Hooks, Item, Outcome};
use crate::compare::{git_managers, recreated};
use crate::error::ClusterError;
use crate::live::{is_of_chain, is_terminating};
use crate::request::FIELD_MANAGER;
use chain_model::object::{fill_missing, get, set};

impl<H: Hooks> Applier<'_, H> {
    /// Predicts the stored object after `item` is committed to Git and the GitOps tool syncs it. Writes nothing.
    pub(super) async fn preview_sync(
        &self,
        item: &Item<'_>,
        live: &Value,
    ) -> Result<Value, ClusterError> {
        // Ignore the labels and annotations that were added when the manifests were written to Git or synced from Git. They are not real
        // differences.
        let mut object = item.object.clone();
        for map in ["labels", "annotations"] {
            if let Some(values) = get(live, &["metadata", map]) {
                fill_missing(&mut object, json!({"metadata": {map: values}}));
            }
        }
        // Use the name of the field manager that owns the object. A dry run by any other manager would not show the fields that the sync
        // removes.
        let manager = git_managers::manager(live).unwrap_or(FIELD_MANAGER);
        let request = self
            .connection
            .try_apply_as(&item.kind, &item.id, &object, manager);
        let mut merged = request.await?;
        if let Some(fields) = get(live, &["metadata", "managedFields"]) {
            set(&mut merged, &["metadata"], "managedFields", fields.clone());
        }
        Ok(merged)
    }

    /// Reports whether each object is in sync, for a chain that is managed through Git. Does not change the values of any object.
    pub(super) async fn leave_to_git(&self, items: &[Item<'_>]) -> Result<Applied, ClusterError> {
        self.rewrite_managers(items, git_managers::released).await?;
        let previews: Vec<_> = items.iter().map(|item| self.preview_one(item)).collect();
        let mut previews = stream::iter(previews).buffered(self.plan.options.concurrency.max(1));
        let mut total = Applied::default();
        while let Some(mut preview) = previews.next().await {
            let outcome = match std::mem::replace(&mut preview.result, Ok(Value::Null)) {
                Err(error) if error.is_fatal() || error.is_forbidden() => return Err(error),
                Ok(merged) if preview.outcome(&merged) == Outcome::Unchanged => {
                    total.count(Outcome::Unchanged);
                    Outcome::Unchanged
                }
                _ => Outcome::OutOfSync,
            };
            self.hooks.done(&preview.id, outcome);
        }
        Ok(total)
    }

    /// Makes our field manager the owner of the objects' fields. This is needed after a chain leaves Git, or after another tool has
    /// recreated its objects. In all other cases, sends no request.
    pub(super) async fn take_over_fields(&self, items: &[Item<'_>]) -> Result<(), ClusterError> {
        self.rewrite_managers(items, |live| {
            recreated::taken_over(live, self.plan.options.force_conflicts)
        })
        .await
    }

    async fn rewrite_managers(
        &self,
        items: &[Item<'_>],
        rewrite: impl Fn(&Value) -> Option<Vec<Value>>,
    ) -> Result<(), ClusterError> {
        let mut patches = Vec::new();
        for item in items {
            let is_own = |live: &&Value| is_of_chain(live, self.plan.uid) && !is_terminating(live);
            if let Some(entries) = item.live.filter(is_own).and_then(&rewrite) {
                let patch = json!({"metadata": {"managedFields": entries}});
                let connection = self.connection;
                patches.push(
                    async move { connection.merge_patch(&item.kind, &item.id, &patch).await },
                );
            }
        }
        if patches.is_empty() {
            return Ok(());
        }
        self.hooks.fence().await?;
        stream::iter(patches)
            .buffer_unordered(self.plan.options.concurrency.max(1))
            .try_collect()
            .await
    }
}
