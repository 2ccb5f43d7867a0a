//! What is asked of the clusters before the first write.

use std::time::Instant;

use futures::future::join;

use super::ClusterRun;
use crate::commands::shared::change::Goal;
use crate::commands::shared::change::checks::{HomeNamespaceTask, check};
use crate::commands::shared::change::namespaces::{every_namespace, home_key, namespace_uid};
use chain_cluster::apply;
use chain_cluster::preflight::NamespaceState;
use chain_model::state::StoreError;

impl ClusterRun<'_> {
    /// Checks all that can be known to fail before the first write, and finds out which namespaces are missing. A chain
    /// that stays as it is needs no such check.
    pub(super) async fn check_clusters(&mut self, home: HomeNamespaceTask) -> anyhow::Result<()> {
        if matches!(self.change.goal, Goal::Apply) {
            self.prepared.check_not_from_git()?;
        }
        self.list_live_objects().await;
        let mut missing = every_namespace(&self.parts);
        let kinds_by_namespace = self.prepared.kinds_by_namespace();
        let references = self
            .store
            .has_home_references(&self.prepared.head, &kinds_by_namespace);
        if self.prepared.stored.is_none()
            || self.prepared.writes()
            || self.request.taken_values.are_ports_refused()
        {
            let target = self.target();
            let checked = check(
                self.request,
                &target,
                &self.options,
                &self.parts,
                &self.prepared,
                home,
                self.printer,
            );
            let (checked, references) = Box::pin(join(checked, references)).await;
            if checked.is_err() || references.is_err() {
                // The cause may be another run that began meanwhile: then that is the error.
                self.prepared.check_head_unchanged(&self.store).await?;
            }
            // That a namespace belongs to another chain explains the conflicts with objects there, so it comes first.
            let references = match references {
                Err(taken @ StoreError::NamespaceTaken { .. }) => return Err(taken.into()),
                references => references,
            };
            let states = checked?;
            references?;
            self.sampled = true;
            self.absent.clone_from(&missing);
            self.absent
                .retain(|place| states.get(place) == Some(&NamespaceState::Missing));
            missing
                .retain(|place| !matches!(states.get(place), Some(NamespaceState::Exists { .. })));
            self.home_uid = namespace_uid(states.get(&home_key(&self.connection)));
        } else {
            self.has_references = references.await?;
            if !self.has_references {
                self.home_uid = namespace_uid(Some(&home.await??));
            }
        }
        self.missing = missing;
        Ok(())
    }

    /// Lists the live objects once for checks and apply. Not in several clusters, where Services are applied between the two.
    /// Why a list fails is left to the checks: they name all missing rights at once.
    async fn list_live_objects(&mut self) {
        let ([part], true) = (self.parts.as_slice(), self.prepared.writes()) else {
            return;
        };
        let listed = apply::list(&part.connection, &part.plan(&self.target(), &self.options)).await;
        if let (Ok(listed), Some(part)) = (listed, self.parts.first_mut()) {
            part.listed = Some((listed, Instant::now()));
        }
    }
}
