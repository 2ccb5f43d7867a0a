//! Validates the default values of third-party plugins, such as images and volume sizes. The same limits apply as for user input.
//!
//! Other code covers two more cases. The option schema validates option defaults, and `resolve` checks the default number of nodes.

use chain_model::spec::image::invalid_image_reference;
use chain_model::spec::names::invalid_quantity;
use chain_model::state::Revision;
use chain_runtime::PluginError;

use crate::options;
use crate::resolve::values::is_too_small;
use crate::resolve::{Resolved, ResolvedService};

/// Refuses a default value that the user would not be allowed to set. Plugin builds that the chain already uses are exempt.
pub(super) fn check(resolved: &Resolved, last: Option<&Revision>) -> Result<(), PluginError> {
    let pins = || last.iter().flat_map(|last| last.lock.values());
    for service in resolved.all().chain(resolved.overrides.values()) {
        let plugin = &service.plugin;
        let is_known = plugin.is_built_in() || pins().any(|pin| pin.digest == plugin.digest);
        if !is_known && let Some((what, why)) = invalid_default(service) {
            return Err(PluginError::Refused {
                plugin: plugin.name().to_owned(),
                what: format!("the default of {what}"),
                why: why.into(),
            });
        }
    }
    Ok(())
}

/// Returns the first invalid default, and the reason.
fn invalid_default(service: &ResolvedService) -> Option<(String, String)> {
    let descriptor = &service.plugin.descriptor;
    let images = service.images.iter().filter_map(|(name, image)| {
        Some((format!("image `{name}`"), invalid_image_reference(image)?))
    });
    let sized = descriptor.volumes.iter();
    let volumes = sized
        .filter(|volume| !volume.size.is_empty())
        .filter_map(|volume| {
            let is_disk = ["", "disk"].contains(&volume.medium.as_str());
            let too_small = (is_disk && is_too_small(&volume.size))
                .then(|| "expected a volume size, such as 10Gi".to_owned());
            let why = invalid_quantity(&volume.size).or(too_small)?;
            Some((format!("volume `{}`", volume.name), why))
        });
    let files = options::properties(&descriptor.options).filter_map(|(name, property)| {
        Some((
            format!("option `{name}`"),
            options::oversized_default(property)?,
        ))
    });
    images.chain(volumes).chain(files).next()
}
