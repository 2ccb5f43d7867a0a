//! Selects the default image of a plugin's main container, when that default depends on the stack's release.
//!
//! The plugin declares one image per release, named `CONTAINER-RELEASE`. The host uses the matching image as the default for the spec key
//! `image`, so that this key always shows the running image.

use chain_model::object::text;
use chain_model::spec::Service;
use chain_plugin_sdk::descriptor::{Descriptor, Image};

/// The keyword at the top level of `options` that enables release-specific images.
pub(crate) const KEYWORD: &str = "x-chain-release-images";

/// Returns the plugin's default main image for a specific release, if the plugin declares one. That image is named `CONTAINER-RELEASE`.
pub(crate) fn variant<'a>(plugin: &'a Descriptor, release: &str) -> Option<&'a Image> {
    plugin.options.get(KEYWORD)?;
    let name = format!("{}-{release}", plugin.container);
    plugin.images.iter().find(|image| image.name == name)
}

/// Returns the default of one of a plugin's images.
pub(crate) fn default<'a>(plugin: &'a Descriptor, image: &'a Image, release: &str) -> &'a str {
    let variant = variant(plugin, release).filter(|_| image.name == plugin.container);
    &variant.unwrap_or(image).default
}

/// Returns whether `image` is the plugin's old, release-independent default for the main image. Older specs list that image, although their
/// nodes run the release-specific image. The comparison ignores the prefix of a registry mirror.
pub(crate) fn is_former_default(plugin: &Descriptor, image: &str) -> bool {
    let former = text(&plugin.options, &[KEYWORD, "formerDefault"]);
    !former.is_empty() && image.ends_with(former)
}

/// Converts the old spec key `images.CONTAINER-RELEASE` to the key `image`. Always removes the old key. Moves the old key's value to
/// `image`, unless the user has chosen a main image. Returns whether the value was moved.
///
/// `is_flag` is true if the user set the main image with a flag of the current command.
pub(crate) fn merge_keys(
    entry: &mut Service,
    plugin: &Descriptor,
    release: &str,
    is_flag: bool,
) -> bool {
    let Some(variant) = variant(plugin, release) else {
        return false;
    };
    let Some(of_release) = entry.images.remove(&variant.name) else {
        return false;
    };
    let main = entry.images.get(&plugin.container).or(entry.image.as_ref());
    let is_default =
        |main: &String| is_former_default(plugin, main) || main.ends_with(&variant.default);
    let moves = main.is_none_or(|main| !is_flag && is_default(main));
    if moves {
        entry.images.remove(&plugin.container);
        entry.image = Some(of_release);
    }
    moves
}
