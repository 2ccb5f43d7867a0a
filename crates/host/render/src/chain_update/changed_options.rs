//! Finds the services whose options differ from the last revision, for the `before-change` and `choose-options` hooks.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::resolve::Resolved;
use crate::settings::recorded_entry;
use crate::settings::replaced_plugin;
use chain_model::state::{Head, Revision, Store, StoreError};

/// Finds the services whose options change, including the stack. Returns their previous options, by service key. Omits new services and
/// replaced plugins, because they have no previous options.
pub(super) fn changed_options(resolved: &Resolved, last: &Revision) -> BTreeMap<String, Value> {
    let services = resolved.services.iter().filter_map(|service| {
        let recorded =
            recorded_entry(last, service).filter(|_| replaced_plugin(last, service).is_none())?;
        Some((service, recorded))
    });
    let all = services.chain([(&resolved.stack, &last.spec)]);
    let changed = all.filter_map(|(service, recorded)| {
        let before = recorded.get("options").cloned();
        let before = before.unwrap_or_else(|| json!({}));
        let same = before.as_object() == Some(&service.options.public);
        (!same).then(|| (service.key(), before))
    });
    changed.collect()
}

/// Finds the options that differ from the last fully applied revision. This is needed only after an interrupted `apply`, so the
/// function returns `None` in all other cases.
pub(super) async fn applied_options<S: Store>(
    store: &S,
    head: &Head,
    resolved: &Resolved,
) -> Result<Option<BTreeMap<String, Value>>, StoreError> {
    let is_interrupted = head.applied > 0 && head.applied < head.revision;
    if !is_interrupted || !store.list_revisions().await?.contains(&head.applied) {
        return Ok(None);
    }
    let applied = store.read_revision(head.applied).await?;
    Ok(Some(changed_options(resolved, &applied)))
}
