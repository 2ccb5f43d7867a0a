//! Warns about images that are outdated or have known vulnerabilities.

use chain_diagnostic::{Suggestion, suggest};
use chain_engine::stored::ChainContext;
use chain_model::finding::{Code, Finding};
use chain_render::{advisories, settings};

/// Returns a warning for each image with known vulnerabilities. Also warns if the chain uses an old default image, and this version
/// of the program has a newer default.
pub(super) fn check(chain: &ChainContext) -> Vec<Finding> {
    let (resolved, chain_name) = (&chain.resolved, &chain.head.chain);
    let upgrade = |command: Suggestion| {
        format!(
            "to upgrade, run: {}",
            command.in_namespace(&resolved.namespace)
        )
    };
    let accept = |plugin: &str| upgrade(suggest!("apply", chain_name, "--accept-plugin", plugin));
    let outdated = settings::newer_images(resolved, &chain.revision);
    let shared = resolved.all().map(|service| (service, true));
    let of_nodes = resolved.overrides.values().map(|service| (service, false));
    let mut findings = Vec::new();
    for (service, is_shared) in shared.chain(of_nodes) {
        let plugin = &service.plugin.descriptor;
        let base = service.plugin.base().map(|base| &base.descriptor);
        let built_in = &base.unwrap_or(plugin).name;
        for (name, image) in &service.images {
            let mut owners = std::iter::once(plugin).chain(base);
            let Some(affected) = owners.find_map(|owner| advisories::affecting(owner, name, image))
            else {
                continue;
            };
            let replacement = affected.replacement;
            let hint = if outdated
                .iter()
                .any(|(owner, old, _)| owner == built_in && old == image)
            {
                accept(built_in)
            } else if is_shared && *name == plugin.container {
                let change = format!("{}={replacement}", service.instance);
                upgrade(suggest!("set", "image", chain_name, change))
            } else {
                format!("replace the image with {replacement} in chain.yaml, and apply the file")
            };
            let message = format!(
                "{image} has known vulnerabilities: {}",
                affected.advisories.join(", ")
            );
            findings.push(Code::VulnerableImage.warning(message).hint(hint));
        }
    }
    findings.extend(outdated.iter().map(|(plugin, old, new)| {
        let message = format!("{plugin} uses {old}, but its default image is now {new}");
        Code::ImageUpdate.warning(message).hint(accept(plugin))
    }));
    findings
}
