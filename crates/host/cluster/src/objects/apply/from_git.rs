//! Applies and previews objects that a tool such as Argo CD or Flux applied from Git.
//!
//! While the chain is managed through Git, the tool is the only writer. Once it no longer is, the first apply takes over the tool's
//! fields. Sharing them does not work: the server defaults parts of atomic fields such as `fieldRef`, so two managers conflict even
//! when they send the same value.

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

use super::{Applied, Applier, Hooks, Item, Outcome};
use crate::compare::{git_managers, recreated};
use crate::error::ClusterError;
use crate::live::{is_of_chain, is_terminating};
use crate::request::FIELD_MANAGER;
use chain_model::object::{fill_missing, get, set};

impl<H: Hooks> Applier<'_, H> {
    /// Returns the object that the GitOps tool's next sync would store if `item` were committed to Git. Writes nothing.
    pub(super) async fn preview_sync(
        &self,
        item: &Item<'_>,
        live: &Value,
    ) -> Result<Value, ClusterError> {
        // Ignore the labels and annotations that the GitOps folder and tool add. They are not differences.
        let mut object = item.object.clone();
        for map in ["labels", "annotations"] {
            if let Some(values) = get(live, &["metadata", map]) {
                fill_missing(&mut object, json!({"metadata": {map: values}}));
            }
        }
        // Do the dry run as the owning field manager. Only then does it show the fields that would be removed.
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

    /// Reports the objects of a chain that a GitOps tool applies, and does not change their values.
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

    /// Takes over the fields of a chain that is no longer managed through Git, or that another tool has recreated. Sends no request for
    /// other chains.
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
