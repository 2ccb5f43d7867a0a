//! Stores the validator list in the chain's records. The hook `quorum` uses it when no node can be queried.
//!
//! The plugin that signs validator changes (role `crypto` or `kms`) remembers the list. A plugin cannot read the state of another
//! plugin, so the signer also publishes the list as its facts about the chain, where the consensus plugin reads it.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::descriptor::{Need, Phase};
use chain_plugin_sdk::{Act, CallContext, Host, Provisioned};
use plugin_pods::descriptor::need;
use plugin_pods::operation::step;
use serde::{Deserialize, Serialize};

use crate::{CHAIN, facts};

/// Milliseconds that applying the chain may take.
const APPLY_TIMEOUT_MS: u32 = 30 * 60 * 1000;

/// The signer plugin's stored state about the chain. It is also published as facts.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    /// Addresses in lowercase hex without `0x`. Absent until an operation changes the validators.
    #[serde(skip_serializing_if = "Option::is_none")]
    validators: Option<Vec<String>>,
}

/// Returns the need that a consensus plugin must declare to [`read`] the list of the signer in `role`.
#[must_use]
pub fn facts_need(role: &str) -> Need {
    need(Phase::Operate, role, Phase::Provision, CHAIN, true)
}

/// Handles the signer's `provision` call for the chain.
#[must_use]
pub fn provision(at: &CallContext<'_>) -> Provisioned {
    let state = at.host.state(CHAIN).unwrap_or_default();
    facts::provisioned(&serde_json::from_str::<Record>(&state).unwrap_or_default())
}

/// Returns the list that the signer in `role` has published, if any.
#[must_use]
pub fn read(host: &dyn Host, role: &str) -> Option<Vec<String>> {
    let (_, text) = host.facts(CHAIN, role).into_iter().next()?;
    serde_json::from_str::<Record>(&text).ok()?.validators
}

/// Saves the list and applies the chain, which publishes the list and updates the disruption budget.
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
