//! Reports the features that are unavailable because a third-party plugin does not support them.

use chain_engine::stored::ChainContext;
use chain_model::finding::{Code, Finding};
use chain_operate::inheritance::lost_features;

/// Returns one warning for each plugin that lacks support for some features of the chain's stack.
pub(super) fn check(chain: &ChainContext) -> impl Iterator<Item = Finding> {
    chain.services.iter().filter_map(|service| {
        let lost = lost_features(&chain.resolved.stack, service, &chain.public);
        let names: Vec<String> = lost.into_iter().map(|feature| feature.name).collect();
        let message = format!(
            "with plugin {}, the chain lacks: {}",
            service.plugin.name(),
            names.join("; ")
        );
        let hint = "`plugin check` shows the plugin's author what to add";
        (!names.is_empty()).then(|| Code::PluginLimits.warning(message).hint(hint))
    })
}
