//! The known vulnerabilities that a plugin declares for its images.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::recorded::Direction;
use serde::Deserialize;

/// The schema keyword under which a plugin lists the security advisories for each of its images. The keyword is at the top level of the
/// plugin's `options` schema.
pub const KEYWORD: &str = "x-chain-advisories";

/// One vulnerability in a range of versions.
#[derive(Debug, Deserialize)]
struct Advisory {
    id: String,
    summary: String,
    /// The first affected version.
    introduced: Option<String>,
    /// The first version that is no longer affected.
    fixed: String,
}

fn is_older(version: &str, other: &str) -> bool {
    Direction::between(version, other) == Direction::Upgrade
}

impl Advisory {
    fn affects(&self, tag: &str) -> bool {
        let version = tag.split_once('-').map_or(tag, |(version, _)| version);
        // Treat a tag such as `1.2` as the newest patch release, because the tag follows that release.
        let parts = version.split('.').chain(std::iter::repeat("999999"));
        let version = parts.take(3).collect::<Vec<_>>().join(".");
        is_older(&version, &self.fixed)
            && self
                .introduced
                .as_ref()
                .is_none_or(|first| !is_older(&version, first))
    }
}

fn declared(plugin: &Descriptor) -> serde_json::Result<BTreeMap<String, Vec<Advisory>>> {
    plugin
        .options
        .get(KEYWORD)
        .map_or_else(|| Ok(BTreeMap::new()), BTreeMap::deserialize)
}

/// Splits an image into its repository and its tag.
fn split(image: &str) -> Option<(&str, &str)> {
    image
        .split('@')
        .next()?
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
}

/// The advisories that affect an image.
#[derive(Debug)]
#[non_exhaustive]
pub struct Affected {
    /// The ID and summary of each advisory.
    pub advisories: Vec<String>,
    /// The image to use instead. It has the same repository as the affected image, and the tag of the plugin's default image.
    pub replacement: String,
}

/// Returns the advisories that affect `image`. `name` is the image's name in the plugin's descriptor.
///
/// Checks `image` only if its repository has the same last path segment as the plugin's default image. Another repository may contain a
/// different program, with unrelated version tags.
pub fn affecting(plugin: &Descriptor, name: &str, image: &str) -> Option<Affected> {
    let default = plugin.images.iter().find(|image| image.name == name)?;
    let ((repository, tag), (original, default_tag)) = split(image).zip(split(&default.default))?;
    if repository.rsplit('/').next() != original.rsplit('/').next() {
        return None;
    }
    let advisories: Vec<String> = declared(plugin)
        .ok()?
        .get(name)?
        .iter()
        .filter(|advisory| advisory.affects(tag))
        .map(|advisory| format!("{} ({})", advisory.id, advisory.summary))
        .collect();
    (!advisories.is_empty()).then(|| Affected {
        advisories,
        replacement: format!("{repository}:{default_tag}"),
    })
}

/// Validates the security advisories that a plugin declares. Returns a description of the first error, if any.
pub fn mistake(plugin: &Descriptor) -> Option<String> {
    let images = match declared(plugin) {
        Ok(images) => images,
        Err(error) => return Some(format!("invalid advisories: {error}")),
    };
    images.iter().find_map(|(name, advisories)| {
        let Some(image) = plugin.images.iter().find(|image| image.name == *name) else {
            return Some(format!("the plugin has no image `{name}`"));
        };
        advisories.iter().find_map(|advisory| {
            let id = &advisory.id;
            if !is_older(
                advisory.introduced.as_deref().unwrap_or("0"),
                &advisory.fixed,
            ) {
                return Some(format!(
                    "{id}: expected versions, with `fixed` after `introduced`"
                ));
            }
            advisory
                .affects(split(&image.default)?.1)
                .then(|| format!("{id} affects the default image {}", image.default))
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn plugin(name: &str, fixed: &Value) -> Descriptor {
        serde_json::from_value(json!({
            "name": "brook",
            "images": [{"name": "node", "default": "example/brook:2.11.0"}],
            "options": {KEYWORD: {name: [{"id": "A-1", "summary": "crash", "introduced": "1.5.2", "fixed": fixed}]}},
        }))
        .unwrap()
    }

    #[test]
    fn only_versions_of_the_same_program_in_the_range_are_affected() {
        let plugin = plugin("node", &json!("2.8.1"));
        let check = |image: &str| affecting(&plugin, "node", image);
        for tag in ["1.5.2", "1.5", "v2.8.0", "2.8.0-arm64", "2.8.0@sha256:00"] {
            let found = check(&format!("mirror:5000/brook:{tag}")).unwrap();
            assert_eq!(found.advisories, ["A-1 (crash)"]);
            assert_eq!(found.replacement, "mirror:5000/brook:2.11.0");
        }
        for rest in [
            ":1.5.1",
            ":2.8.1",
            ":2.8.1-arm64",
            ":2.10.0",
            ":2.8",
            ":latest",
            "",
            "@sha256:2",
            "-own:2.0.0",
        ] {
            assert!(check(&format!("mirror:2/brook{rest}")).is_none(), "{rest}");
        }
    }

    #[test]
    fn mistakes_in_a_declaration_are_reported() {
        assert_eq!(mistake(&plugin("node", &json!("2.8.1"))), None);
        for (name, fixed, expected) in [
            ("other", json!("2.8.1"), "no image `other`"),
            ("node", json!(2), "invalid advisories"),
            ("node", json!("soon"), "expected versions"),
            ("node", json!("3.0.0"), "affects the default image"),
        ] {
            assert!(mistake(&plugin(name, &fixed)).unwrap().contains(expected));
        }
    }
}
