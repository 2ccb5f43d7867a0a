//! Records whose credentials each connection Secret holds. The stack's default user depends on the spec, such as the order of the
//! organizations. Without this record, an unrelated change would give an application another identity.

use std::collections::BTreeMap;

use chain_model::state::{Head, PublicData, Revision};
use chain_plugin_sdk::connect::Arguments;
use chain_runtime::contract::Subject;

use super::recorded;
use crate::chain_update::{ChainUpdateError, RunSettings};
use crate::connect::{ConnectError, describe};
use crate::expand::{expand, topology};
use crate::parties;
use crate::resolve::Resolved;
use crate::run::Outcome;
use chain_operate::operate::OperationScope;

/// Finds the user of each entry in `spec.connectSecrets`.
pub(crate) struct SecretUsers<'a> {
    pub resolved: &'a Resolved,
    pub head: &'a Head,
    pub outcome: &'a Outcome,
    pub settings: &'a RunSettings<'a>,
}

impl SecretUsers<'_> {
    /// Returns the user of each entry that has one. `stored` is the public data of the `last` revision.
    pub async fn find(
        &self,
        last: Option<&Revision>,
        stored: &PublicData,
    ) -> Result<BTreeMap<String, String>, ChainUpdateError> {
        let (mut known, existing) = (self.head.connect_users(), recorded(last));
        let mut users = BTreeMap::new();
        for (name, entry) in self.resolved.spec.connect_secrets.iter().flatten() {
            let before = existing.get(name);
            let named = entry.user.clone().or_else(|| known.remove(name));
            let user = match (named.or_else(|| before?.user.clone()), before.and(last)) {
                (Some(user), _) => Some(user),
                // Releases before 0.6.0 recorded no user, so ask whom their last revision selected.
                (None, Some(last)) => {
                    self.default_user(self.subjects_of(last, stored)?, stored)
                        .await
                }
                (None, None) => {
                    self.default_user(self.outcome.subjects.clone(), &self.outcome.public)
                        .await
                }
            };
            users.extend(user.map(|user| (name.clone(), user)));
        }
        Ok(users)
    }

    fn subjects_of(
        &self,
        last: &Revision,
        stored: &PublicData,
    ) -> Result<Vec<Subject>, ChainUpdateError> {
        let mut before = self.resolved.clone();
        for kind in &self.resolved.stack.plugin.descriptor.kinds {
            if let Some((entries, then)) = before
                .spec
                .kinds
                .get_mut(&kind.key)
                .zip(last.spec.get(&kind.key))
            {
                entries.clone_from(then);
            }
        }
        let (foreign, now_ms) = (
            parties::subjects(&stored.parties),
            self.settings.run_inputs.now_ms,
        );
        let subjects = expand(
            &before,
            Some(self.head),
            foreign,
            now_ms,
            self.settings.runtime,
        );
        Ok(subjects.map_err(crate::run::PipelineError::from)?)
    }

    /// Returns the user whose settings the plugins describe if no user is named. If a hook fails, rendering the Secret reports that.
    async fn default_user(&self, subjects: Vec<Subject>, public: &PublicData) -> Option<String> {
        let scope = OperationScope {
            topology: &topology(self.resolved, subjects),
            public,
            head: Some(self.head),
            granted: self.settings.granted,
            consents: &self.settings.run_inputs.consents,
        };
        let settings_of = async |user: Option<String>| {
            let arguments = Arguments {
                user,
                ..Arguments::default()
            };
            let described = describe(
                &self.outcome.services,
                &scope,
                self.settings.runtime,
                &arguments,
            );
            Ok::<_, ConnectError>(described.await?.answer)
        };
        let default = settings_of(None).await.ok()?;
        for user in &default.users {
            if settings_of(Some(user.clone()))
                .await
                .is_ok_and(|answer| answer == default)
            {
                return Some(user.clone());
            }
        }
        None
    }
}
