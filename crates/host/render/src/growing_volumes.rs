//! Sizes the volumes whose need depends on the number of subjects of a kind, such as a log with preallocated files for each channel.
//!
//! The state records the number for which a volume is sized. It only rises, because a volume cannot shrink. A chain of an earlier release
//! keeps its size until a subject is added, because its storage may not be expandable.

use std::collections::BTreeMap;

use chain_model::spec::names::quantity;
use chain_model::state::{Head, Revision};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::manifest::ChainLayout;
use crate::resolve::Resolved;

/// The schema keyword that maps the names of such volumes to their [`Rule`].
pub const KEYWORD: &str = "x-chain-growing-volumes";

const MARK: &str = "chain.dev/volume-sizes";
const CHAIN: &str = "chain";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Rule {
    kind: String,
    /// The space that each subject needs.
    each: String,
    /// The default size in the plugin's releases without this rule.
    previous_size: Option<String>,
}

/// What a volume is sized for.
#[derive(Serialize, Deserialize)]
struct Sizing {
    kind: String,
    count: u32,
    /// The default size, if the chain keeps an earlier one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    size: Option<String>,
}

fn recorded(head: &Head) -> BTreeMap<String, Sizing> {
    head.parsed_mark(CHAIN, MARK).unwrap_or_default()
}

/// Counts removed subjects too, because nodes keep their data.
fn count(head: &Head, kind: &str) -> u32 {
    let subjects = head.subjects.values().filter(|record| record.kind == kind);
    u32::try_from(subjects.count()).unwrap_or(u32::MAX)
}

/// Returns whether volumes are sized for the subjects of this kind.
pub fn depend_on(head: &Head, kind: &str) -> bool {
    recorded(head).values().any(|sizing| sizing.kind == kind)
}

/// Sets the needs of the volumes in `layout`, and records them in `head`. `before` is the chain before this change.
pub(crate) fn size(
    layout: &mut ChainLayout,
    resolved: &Resolved,
    head: &mut Head,
    before: Option<(&Head, &Revision)>,
) {
    let (mut known, mut sizings) = (recorded(head), BTreeMap::new());
    for plugin in resolved.all().map(|service| &service.plugin) {
        let rules = plugin
            .descriptor
            .options
            .get(KEYWORD)
            .and_then(|rules| BTreeMap::<String, Rule>::deserialize(rules).ok());
        let before =
            before.filter(|(_, last)| last.lock.values().any(|pin| pin.plugin == plugin.name()));
        for (name, rule) in rules.unwrap_or_default() {
            let mut sizing = known.remove(&name).unwrap_or(Sizing {
                kind: rule.kind.clone(),
                count: 0,
                size: rule.previous_size.filter(|_| before.is_some()),
            });
            let now = count(head, &rule.kind);
            if before.is_none_or(|(before, _)| now > count(before, &rule.kind)) {
                sizing.count = sizing.count.max(now);
            }
            let volumes = layout
                .services
                .iter_mut()
                .flat_map(|service| &mut service.volumes);
            for volume in volumes.filter(|volume| volume.name == name) {
                volume.size = sizing.size.clone().or(volume.size.take());
                volume.needed = quantity(&rule.each).unwrap_or_default() * f64::from(sizing.count);
            }
            sizings.insert(name, sizing);
        }
    }
    head.set_mark(CHAIN, MARK, (!sizings.is_empty()).then(|| json!(sizings)));
}

#[cfg(test)]
mod tests {
    use crate::manifest::volumes::at_least;

    #[test]
    fn a_size_doubles_until_it_is_enough() {
        for (size, needed, expected) in [
            ("2Gi", 2.1e9, "2Gi"),
            ("2Gi", 2.4e9, "4Gi"),
            ("10Gi", 45e9, "80Gi"),
            ("100Mi", 3e8, "400Mi"),
            ("1G", 0.0, "1G"),
        ] {
            assert_eq!(at_least(size, needed), expected);
        }
    }
}
