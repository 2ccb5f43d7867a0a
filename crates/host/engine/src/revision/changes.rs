//! What changed from one revision of a chain to the next, in words.

use std::collections::BTreeSet;

use serde_json::json;

use chain_model::spec::changes::changes;
use chain_model::state::Revision;

/// The differences: first those of the chain's file, then other builds of plugins, then what neither of them shows.
pub fn between(before: &Revision, after: &Revision) -> Vec<String> {
    let mut lines = changes(&before.spec, &after.spec);
    if let (Some(was), Some(is)) = (&before.metadata, &after.metadata) {
        lines.extend(changes(&json!(was), &json!(is)));
    }
    lines.extend(plugins(before, after));
    if lines.is_empty() && before.public != after.public {
        lines.push("plugin data, such as certificates".to_owned());
    } else if lines.is_empty() && before.inventory != after.inventory {
        lines.push("objects".to_owned());
    }
    lines
}

/// Plugins of which the later revision has another build.
pub(super) fn plugins(before: &Revision, after: &Revision) -> Vec<String> {
    let changed = after.lock.iter().filter_map(|(role, is)| {
        let was = before.lock.get(role)?;
        let (name, old, new) = (&is.plugin, &was.version, &is.version);
        if was.plugin != is.plugin || was.digest == is.digest {
            return None;
        }
        Some(if old == new {
            format!("another build of plugin {name} {new}")
        } else {
            format!("plugin {name}: {old} -> {new}")
        })
    });
    let changed: BTreeSet<String> = changed.collect();
    changed.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn revision(spec: Value, digest: &str, public: &str) -> Revision {
        serde_json::from_value(json!({
            "number": 1, "createdMs": 1, "by": "ann@host", "tool": "0.1.0", "spec": spec, "public": public,
            "lock": {"kms": {"plugin": "kms_sm", "version": "0.1.0", "digest": digest}}, "inventory": []
        }))
        .unwrap()
    }

    #[test]
    fn a_revision_says_what_is_new_in_it() {
        let first = revision(json!({"nodes": 3}), "a", "p");
        let changed = |later: &Revision| between(&first, later);
        assert_eq!(
            changed(&revision(json!({"nodes": 4}), "b", "q")),
            ["nodes: 3 -> 4", "another build of plugin kms_sm 0.1.0"]
        );
        let renewed = changed(&revision(json!({"nodes": 3}), "a", "q"));
        assert_eq!(renewed, ["plugin data, such as certificates"]);
        assert_eq!(changed(&first), [""; 0]);
    }
}
