//! Keeps a connection Secret from passing to another user. An entry of `spec.connectSecrets` without `user` holds the key of the stack's
//! default user. If that user is revoked and removed, the application that was locked out would get the key of the next user.

use std::collections::BTreeSet;

use chain_model::spec::shared_keys::host_value;
use chain_plugin_sdk::connect::{Answer, Arguments};
use chain_render::connect::describe;
use serde_json::Value;

use super::{ChangeError, Plan};
use crate::Result;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;

impl Plan {
    /// Refuses to remove the default user while a connection Secret names no user.
    pub(super) async fn check_default_user(&self) -> Result<()> {
        let entries = host_value(&self.prepared.revision.spec, "connectSecrets");
        let mut entries = entries
            .and_then(|all| all.as_object())
            .into_iter()
            .flatten();
        let entry = entries.find(|(_, entry)| !entry.get("user").is_some_and(Value::is_string));
        let (Some((entry, _)), Some(before)) = (entry, &self.stored_chain) else {
            return Ok(());
        };
        let subjects = self.prepared.outcome.subjects.iter();
        let kept: BTreeSet<&String> = subjects.map(|subject| &subject.id).collect();
        let stored = before.topology.subjects.iter();
        let removed: Vec<_> = stored
            .filter(|subject| !kept.contains(&subject.id))
            .collect();
        if removed.is_empty() {
            return Ok(());
        }
        let Some(default) = settings(before, None).await else {
            return Ok(());
        };
        for user in removed {
            if default.users.contains(&user.name)
                && settings(before, Some(&user.name)).await.as_ref() == Some(&default)
            {
                return Err(ChangeError::DefaultUserRemoved {
                    chain: before.head.chain.clone(),
                    entry: entry.clone(),
                    user: user.name.clone(),
                }
                .into());
            }
        }
        Ok(())
    }
}

/// Returns a user's connection settings without credentials, or `None` if the plugins cannot describe them.
async fn settings(chain: &ChainContext, user: Option<&str>) -> Option<Answer> {
    let arguments = Arguments {
        user: user.map(str::to_owned),
        ..Arguments::default()
    };
    let network = NetworkHooks::new(chain).ok()?;
    let described = describe(
        &chain.services,
        &network.scope(),
        &chain.runtime,
        &arguments,
    )
    .await;
    Some(described.ok()?.answer)
}
