//! Calls the `metrics` hook, which describes the metrics that a chain's pods serve. No node is contacted.

use chain_plugin_sdk::metrics::Answer;
use serde_json::json;

use super::chain_hook::call;
use super::operate::{METRICS, OperateError, OperationScope};
use super::refusing::{NOT_ASKED, Refusing};
use crate::service::ResolvedService;
use chain_runtime::Note;
use chain_runtime::Runtime;

/// Plugin diagnostics, each with the plugin's name.
pub type Notes = Vec<(String, Note)>;

/// Calls all `metrics` hooks and merges their answers. Fails if a plugin fails or returns an invalid answer.
pub async fn metrics(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    runtime: &Runtime,
) -> Result<(Answer, Notes), OperateError> {
    let none = json!({});
    let answers = call::<Answer, Refusing>(METRICS, &none, services, scope, runtime, &NOT_ASKED);
    let (mut all, mut notes) = (Answer::default(), Notes::new());
    for answer in answers.await? {
        let Answer {
            endpoints,
            alerts,
            panels,
        } = answer.table;
        all.endpoints.extend(endpoints);
        all.alerts.extend(alerts);
        all.panels.extend(panels);
        let own = answer.notes.into_iter();
        notes.extend(own.map(|note| (answer.plugin.clone(), note)));
    }
    Ok((all, notes))
}
