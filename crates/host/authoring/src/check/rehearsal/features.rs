//! Lists the features that a chain loses if it uses the plugin.

use chain_model::state::PublicData;
use chain_operate::inheritance::lost_features;
use chain_render::Resolved;

use crate::check::{Check, CheckedPlugin};

/// Adds a warning for each feature that is unavailable when a chain uses the checked plugin. `public` holds the facts that the plugins
/// published for the test chain.
pub fn check(
    subject: &CheckedPlugin<'_>,
    resolved: &Resolved,
    public: &PublicData,
    check: &mut Check,
) {
    let own = resolved
        .all()
        .filter(|service| service.plugin.name() == subject.descriptor().name);
    for feature in own.flat_map(|service| lost_features(&resolved.stack, service, public)) {
        let message = format!("a chain with this plugin lacks {}", feature.name);
        check.warn("", message, feature.hint.as_deref());
    }
}
