//! Compares an existing chain with the requested spec, and reports the fields that differ.

use std::fmt;

use serde_json::{Map, Value, json};

use super::ChainUpdateError;
use crate::options::private_fields;
use crate::resolve::Resolved;
use chain_diagnostic::suggest;
use chain_model::spec::shared_keys::{PREFIX, qualified};
use chain_model::state::{Head, ObjectMetadata, Phase, PublicData, Revision};

/// The maximum number of differences that the error message lists. The message only counts the rest.
const NAMED: usize = 3;

/// The keys of a spec that cannot change after the chain is created.
const IMMUTABLE: [&str; 2] = ["stack", "release"];

/// A field that has different values in two specs.
struct Difference {
    /// The path in the chain file, such as `expose.type`.
    path: String,
    was: String,
    asked: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}, not {}", self.path, self.was, self.asked)
    }
}

/// Fails with [`ChainUpdateError::Exists`] if `asked` differs from `was`, the resolved spec of the chain's last revision. `stopped` is
/// compared only if `asked` sets it.
pub fn differs(head: &Head, was: &Resolved, asked: &Resolved) -> Result<(), ChainUpdateError> {
    let [was, asked] = [was, asked].map(|resolved| {
        let (stripped, _) = private_fields::remove(resolved, None, &PublicData::default());
        tree(stripped.as_ref().unwrap_or(resolved))
    });
    refuse(head, differences(&was, &asked))
}

/// Like [`differs`], but uses the revision's stored spec without resolving it again.
pub(super) fn differs_from(
    head: &Head,
    last: &Revision,
    asked: &Resolved,
) -> Result<(), ChainUpdateError> {
    let mut was = last.spec.clone();
    without_empty(&mut was);
    let mut is = tree(asked);
    if let (Value::Object(was), Some(metadata)) = (&mut was, &last.metadata) {
        was.insert(METADATA.to_owned(), json!(metadata));
    } else if let Value::Object(is) = &mut is {
        // Do not compare labels and annotations, because older versions of this program did not store them in revisions.
        is.remove(METADATA);
    }
    refuse(head, differences(&was, &is))
}

/// The JSON field under which labels and annotations are added to a spec before two specs are compared. Stacks cannot define a spec
/// field with this name.
const METADATA: &str = "metadata";

fn tree(resolved: &Resolved) -> Value {
    let mut tree = serde_json::to_value(&resolved.spec).unwrap_or_default();
    without_empty(&mut tree);
    if let Value::Object(tree) = &mut tree {
        tree.insert(METADATA.to_owned(), json!(metadata(resolved)));
    }
    tree
}

/// Prepares a spec for comparison by removing its plugin builds and empty entries. Plugin builds are checked separately. An entry under
/// a node's `services` can be empty if it had only secret options, which are never stored.
fn without_empty(spec: &mut Value) {
    if let Value::Object(spec) = spec {
        spec.remove(&qualified("plugins"))
            .or_else(|| spec.remove("plugins"));
        spec.retain(|_, value| !value.is_null());
    }
    let nodes = spec.get_mut("nodes").and_then(Value::as_array_mut);
    for node in nodes.into_iter().flatten().filter_map(Value::as_object_mut) {
        if let Some(Value::Object(services)) = node.get_mut("services") {
            services
                .retain(|_, service| service.as_object().is_none_or(|fields| !fields.is_empty()));
        }
        node.retain(|key, value| {
            key != "services"
                || value
                    .as_object()
                    .is_none_or(|services| !services.is_empty())
        });
    }
}

/// Returns the labels and annotations that the user's file sets on every object.
pub(super) fn metadata(resolved: &Resolved) -> ObjectMetadata {
    ObjectMetadata {
        labels: resolved.labels.clone(),
        annotations: resolved.annotations.clone(),
    }
}

/// Returns whether `resolved` moves the chain to a later release along an upgrade path that the stack supports.
pub(super) fn is_upgrade(head: &Head, resolved: &Resolved) -> bool {
    let stack = &resolved.stack.plugin.descriptor;
    let next = stack.upgrades.get(&head.release);
    head.stack == stack.stack && next.is_some_and(|all| all.contains(&resolved.release))
}

/// Fails if `resolved` has a different stack or release than the chain. Only an [upgrade](is_upgrade) may change the release.
pub(super) fn check_stack(head: &Head, resolved: &Resolved) -> Result<(), ChainUpdateError> {
    let stack = &resolved.stack.plugin.descriptor.stack;
    let fields = [
        ("stack", &head.stack, stack),
        ("release", &head.release, &resolved.release),
    ];
    let changed = fields.into_iter().filter(|(_, was, asked)| was != asked);
    let differences = changed.map(|(path, was, asked)| Difference {
        path: path.to_owned(),
        was: was.clone(),
        asked: asked.clone(),
    });
    refuse(head, differences.collect())
}

fn refuse(head: &Head, differences: Vec<Difference>) -> Result<(), ChainUpdateError> {
    let Some(first) = differences.first() else {
        return Ok(());
    };
    let chain = &head.chain;
    let is_immutable = IMMUTABLE.contains(&first.path.as_str());
    let (state, way) = if head.phase == Phase::Tombstone {
        (
            "was deleted, but its keys and volumes were kept, and it has",
            format!("recreate it unchanged with `{}`", suggest!("create", chain)),
        )
    } else if head.phase == Phase::Forming {
        (
            "is still being created with",
            "run the original `create` command again to finish it".to_owned(),
        )
    } else if is_immutable {
        (
            "already exists with",
            "the stack and release of a chain cannot be changed".to_owned(),
        )
    } else {
        (
            "already exists with",
            format!("change it with `{}`", suggest!("apply", chain)),
        )
    };
    let more = differences.len().saturating_sub(NAMED);
    let named: Vec<String> = differences
        .iter()
        .take(NAMED)
        .map(ToString::to_string)
        .collect();
    let mut what = named.join(", ");
    if is_immutable {
        what = first.to_string();
    } else if more > 0 {
        what = format!("{what}, and {more} more");
    }
    Err(ChainUpdateError::Exists {
        chain: chain.clone(),
        how: format!("{state} a different spec: {what}"),
        hint: format!("{way}; to create a separate chain, use another name"),
    })
}

/// Lists the fields that differ between the stored spec (`was`) and the requested spec (`asked`). A difference in `stack` comes first.
/// An error message later shows each difference in a form such as `nodes is 4, not 5`.
fn differences(was: &Value, asked: &Value) -> Vec<Difference> {
    let mut all = Vec::new();
    if let (Value::Object(was), Value::Object(asked)) = (was, asked) {
        let of = |map: &Map<String, Value>, key: &str| map.get(key).cloned().unwrap_or_default();
        for key in IMMUTABLE {
            compare(key, &of(was, key), &of(asked, key), &mut all);
        }
        let rest = was
            .keys()
            .chain(asked.keys().filter(|key| !was.contains_key(*key)));
        for key in rest.filter(|key| !IMMUTABLE.contains(&key.as_str())) {
            if !["stopped", "platform", "connectSecrets"].contains(&key.trim_start_matches(PREFIX))
                || asked.contains_key(key)
            {
                compare(key, &of(was, key), &of(asked, key), &mut all);
            }
        }
    }
    all
}

fn compare(path: &str, was: &Value, asked: &Value, into: &mut Vec<Difference>) {
    if was == asked {
        return;
    }
    let empty = Map::new();
    let maps = match (was, asked) {
        (Value::Object(was), Value::Object(asked)) => Some((was, asked)),
        (Value::Object(was), Value::Null) => Some((was, &empty)),
        (Value::Null, Value::Object(asked)) => Some((&empty, asked)),
        _ => None,
    };
    let Some((was, asked)) = maps else {
        let [was, asked] = chain_model::spec::changes::excerpts([was, asked], "unset");
        into.push(Difference {
            path: path.to_owned(),
            was,
            asked,
        });
        return;
    };
    let keys = was
        .keys()
        .chain(asked.keys().filter(|key| !was.contains_key(*key)));
    for key in keys {
        let of = |map: &Map<String, Value>| map.get(key).cloned().unwrap_or_default();
        compare(&format!("{path}.{key}"), &of(was), &of(asked), into);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_is_told_by_its_path_in_the_file() {
        let was =
            json!({"nodes": 4, "stack": "s", "stopped": true, "expose": {"type": "ClusterIP"}});
        let asked = |more: Value| {
            let mut asked = was.clone();
            asked.as_object_mut().unwrap().remove("stopped");
            asked
                .as_object_mut()
                .unwrap()
                .extend(more.as_object().unwrap().clone());
            let found = differences(&was, &asked);
            found.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(asked(json!({})), [""; 0], "who is stopped is not asked");
        assert_eq!(
            asked(json!({"stopped": false})),
            ["stopped is true, not false"]
        );
        assert_eq!(
            asked(json!({"nodes": 5, "stack": "t", "expose": {"port": 1}})),
            [
                "stack is s, not t",
                "expose.type is ClusterIP, not unset",
                "expose.port is unset, not 1",
                "nodes is 4, not 5",
            ]
        );
    }
}
