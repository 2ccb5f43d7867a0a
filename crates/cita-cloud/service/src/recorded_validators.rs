//! Stores the validator list in the chain's records. The `quorum` hook uses the list when no node can be queried.
//!
//! The plugin that signs validator changes (role `crypto` or `kms`) saves the list in its state. A plugin cannot read the state of another
//! plugin. So the signing plugin also publishes the list in its facts about the chain, and the consensus plugin reads it there.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::descriptor::{Need, Phase};
use chain_plugin_sdk::{Act, CallContext, Host, Provisioned};
use plugin_pods::descriptor::need;
use plugin_pods::operation::step;
use serde::{Deserialize, Serialize};

use crate::{CHAIN, facts};

/// Milliseconds that applying the chain may take.
const APPLY_TIMEOUT_MS: u32 = 30 * 60 * 1000;

/// The state that the signing plugin stores about the chain. The plugin also publishes this state as facts.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    /// The validator addresses, in lowercase hex without `0x`. The value is `None` until an operation changes the validators.
    #[serde(skip_serializing_if = "Option::is_none")]
    validators: Option<Vec<String>>,
}

/// Returns the dependency that a consensus plugin must declare before it can [`read`] the validator list. `role` is the role of the plugin
/// that signs validator changes.
#[must_use]
pub fn facts_need(role: &str) -> Need {
    need(Phase::Operate, role, Phase::Provision, CHAIN, true)
}

/// Publishes the saved validator list for other plugins. The plugin that signs validator changes calls this function when it provisions the
/// chain.
#[must_use]
pub fn provision(at: &CallContext<'_>) -> Provisioned {
    let state = at.host.state(CHAIN).unwrap_or_default();
    facts::provisioned(&serde_json::from_str::<Record>(&state).unwrap_or_default())
}

/// Returns the published validator list, if any. `role` is the role of the plugin that signs validator changes.
#[must_use]
pub fn read(host: &dyn Host, role: &str) -> Option<Vec<String>> {
    let (_, text) = host.facts(CHAIN, role).into_iter().next()?;
    serde_json::from_str::<Record>(&text).ok()?.validators
}

/// Saves the validator list, and then applies the chain's configuration again. The apply publishes the list to other plugins and updates
/// the `PodDisruptionBudget`.
pub async fn write(runner: &StepRunner, validators: Vec<String>) -> Result<(), String> {
    let state = facts::text(&Record {
        validators: Some(validators),
    });
    let steps = [
        step(CHAIN, "", 0, Act::Remember(state)),
        step(
            CHAIN,
            "updating the PodDisruptionBudget",
            APPLY_TIMEOUT_MS,
            Act::Amend("{}".to_owned()),
        ),
    ];
    for step in steps {
        let outcome = runner.act(step).await;
        outcome.answer.map_err(|failure| failure.message)?;
    }
    Ok(())
}
