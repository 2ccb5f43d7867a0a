//! Describes the changes between two revisions of a chain.

use serde_json::{Value, json};

use chain_model::spec::changes::changes;
use chain_model::state::Revision;
use chain_runtime::recorded::changed_builds;

/// Describes the differences between two revisions, one per line. The lines that best explain the newer revision come first: a restore,
/// then an upgrade of a third-party plugin, then changes to the spec.
pub fn between(before: &Revision, after: &Revision) -> Vec<String> {
    let spec = without_replaced_pins(before, after);
    let mut lines = changes(&spec, &without_replaced_pins(after, before));
    if let (Some(was), Some(is)) = (&before.metadata, &after.metadata) {
        lines.extend(changes(&json!(was), &json!(is)));
    }
    if spec == before.spec {
        lines.extend(changed_builds(before, after));
    } else {
        lines = [changed_builds(before, after), lines].concat();
    }
    if after
        .command
        .as_ref()
        .is_some_and(|command| command.name == "restore")
    {
        lines.insert(0, "restored from a backup".to_owned());
    }
    if lines.is_empty() && before.public != after.public {
        let is_join = after
            .command
            .as_ref()
            .is_some_and(|command| command.name == "join");
        let what = if is_join {
            "the nodes of another party"
        } else {
            "plugin data, such as certificates"
        };
        lines.push(what.to_owned());
    } else if lines.is_empty() && before.inventory != after.inventory {
        lines.push("objects".to_owned());
    }
    lines
}

/// Returns the spec of `revision`, but omits the entry of each plugin that has a different build in the revision `other`. This avoids
/// listing a plugin upgrade twice, because [`changed_builds`] already describes it with version numbers.
fn without_replaced_pins(revision: &Revision, other: &Revision) -> Value {
    let is_replaced = |digest: &str| {
        revision.lock.iter().any(|(role, own)| {
            let theirs = other.lock.get(role);
            own.digest == digest
                && theirs
                    .is_some_and(|theirs| theirs.plugin == own.plugin && theirs.digest != digest)
        })
    };
    let mut spec = revision.spec.clone();
    for key in ["plugins", "chain.dev/plugins"] {
        if let Some(Value::Array(pins)) = spec.get_mut(key) {
            pins.retain(|pin| {
                !pin.get("digest")
                    .and_then(Value::as_str)
                    .is_some_and(is_replaced)
            });
        }
    }
    spec
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(spec: Value, digest: &str, public: &str) -> Revision {
        serde_json::from_value(json!({
            "number": 1, "createdMs": 1, "by": "ann@host", "tool": "0.1.0", "spec": spec, "public": public,
            "lock": {"kms": {"plugin": "kms_sm", "version": "0.1.0", "digest": digest}}, "inventory": []
        }))
        .unwrap()
    }

    #[test]
    fn an_upgrade_and_a_restore_are_named_first() {
        let pinned = |digest: &str| {
            let spec = json!({"image": digest, "plugins": [{"name": "kms_sm", "digest": digest}]});
            revision(spec, digest, "p")
        };
        let mut upgraded = pinned("b");
        upgraded.lock.get_mut("kms").unwrap().version = "0.2.0".to_owned();
        assert_eq!(
            between(&pinned("a"), &upgraded),
            ["plugin kms_sm: 0.1.0 -> 0.2.0", "image: a -> b"]
        );

        let mut restored = pinned("a");
        restored.command.get_or_insert_default().name = "restore".to_owned();
        assert_eq!(between(&pinned("a"), &restored), ["restored from a backup"]);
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
