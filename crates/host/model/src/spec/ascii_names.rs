//! Converts non-ASCII names (`上海`, `Mühle`) to ASCII labels, because Kubernetes accepts only ASCII names.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::Value;

use super::chain_spec::{ChainSpec, Nodes, Stopped};

/// Converts non-ASCII names in the spec to ASCII labels. This applies to each subject kind that the stack lists in `labels`. References to
/// a converted name are updated too, such as the `org` field of a node. Returns a map from the original names to their labels.
pub fn names_to_ascii(spec: &mut ChainSpec, stack: &Descriptor) -> BTreeMap<String, String> {
    let mut made = BTreeMap::new();
    let mut write = |name: &mut String| {
        if !name.is_ascii() {
            let label = plugin_names::label(name).into_owned();
            made.insert(std::mem::replace(name, label.clone()), label);
        }
    };
    let is_labeled = |name: &str| stack.labels.iter().any(|kind| kind == name);
    if let (true, Some(Nodes::List(entries))) = (is_labeled("node"), &mut spec.nodes) {
        for entry in entries {
            entry.name.iter_mut().for_each(&mut write);
        }
    }
    let kinds = stack.kinds.iter().filter(|kind| is_labeled(&kind.name));
    let keys: Vec<&str> = kinds
        .flat_map(|kind| [kind.key.as_str(), kind.name.as_str()])
        .collect();
    if let Some(Nodes::List(entries)) = &mut spec.nodes {
        let orgs = entries.iter_mut().filter(|_| keys.contains(&"org"));
        orgs.filter_map(|entry| entry.org.as_mut())
            .for_each(&mut write);
    }
    for (key, value) in &mut spec.kinds {
        rename_in(key, value, &keys, &mut write);
    }
    // `stopped` can name subjects of any kind, so replace only the names that were converted above.
    if let Some(Stopped::Some(names)) = &mut spec.stopped {
        let all = std::mem::take(names).into_iter();
        names.extend(all.map(|name| {
            let label = plugin_names::label(&name);
            let same = made.values().find(|converted| **converted == label);
            same.cloned().unwrap_or(name)
        }));
    }
    made
}

/// Calls `write` on each subject name in `value`, including names in nested entries. `key` is the YAML key of `value`. `keys` lists the
/// YAML keys that hold subject names.
fn rename_in(key: &str, value: &mut Value, keys: &[&str], write: &mut impl FnMut(&mut String)) {
    let names = keys.contains(&key);
    match value {
        Value::String(name) if names => write(name),
        Value::Array(entries) => {
            for entry in entries {
                match entry {
                    Value::String(name) if names => write(name),
                    Value::Object(entry) => {
                        for (key, value) in entry {
                            match value {
                                Value::String(name) if names && key == "name" => write(name),
                                value => rename_in(key, value, keys, write),
                            }
                        }
                    }
                    _ => {}
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::descriptor::Kind;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_name_is_one_name_wherever_it_stands() {
        let kind = |name: &str, key: &str| Kind {
            name: name.to_owned(),
            key: key.to_owned(),
            ..Kind::default()
        };
        let stack = Descriptor {
            kinds: vec![
                kind("team", "teams"),
                kind("room", "rooms"),
                kind("guest", "guests"),
            ],
            labels: ["node", "team", "room"].map(str::to_owned).to_vec(),
            ..Descriptor::default()
        };
        let mut spec: ChainSpec = serde_json::from_value(json!({
            "nodes": [{"name": "Mühle"}, {"name": "b"}],
            "stopped": ["Mu\u{308}hle", "王"],
            "teams": ["磨坊", {"name": "b", "town": "上海", "guests": ["王", {"name": "李"}]}],
            "rooms": [{"name": "Mu\u{308}hle", "teams": ["磨坊", "b"], "team": "磨坊", "policy": "磨坊"}],
        }))
        .unwrap();
        let made = names_to_ascii(&mut spec, &stack);
        assert_eq!(made.len(), 3, "one of them typed in two ways: {made:?}");
        let (mill, house) = (&made["磨坊"], &made["Mühle"]);
        assert_eq!(
            serde_json::to_value(&spec).unwrap(),
            json!({
                "nodes": [{"name": house}, {"name": "b"}],
                "stopped": [house, "王"],
                "teams": [mill, {"name": "b", "town": "上海", "guests": ["王", {"name": "李"}]}],
                "rooms": [{"name": house, "teams": [mill, "b"], "team": mill, "policy": "磨坊"}],
            })
        );
        assert!(
            names_to_ascii(&mut spec, &stack).is_empty(),
            "it is done once"
        );
    }
}
