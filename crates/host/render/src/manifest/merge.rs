//! Merges the fragments of several plugins into one object.
//!
//! Each plugin's fragments are merged first, and the results are then merged in container order. Maps merge recursively. Lists merge by
//! the API's keys (see [`super::lists`]), or are atomic if they have no keys. Each container and volume belongs to one plugin. If two
//! plugins set different values for a field, the problem names both plugins. The result is deterministic, because the caller passes
//! plugins in container order, and each plugin's fragment order is preserved.

use serde_json::{Map, Value};

use super::lists::{ListKind, entry_key, list_kind_at};
use super::problem::Problem;

/// All fragments of one plugin for one object, or for one pod template.
#[derive(Debug)]
pub struct Layer<'a> {
    /// The plugin's name.
    pub plugin: &'a str,
    /// The fragments, in the order in which the plugin rendered them.
    pub fragments: Vec<Value>,
}

/// One segment of the path from an object's root to a field.
#[derive(Debug, Clone)]
enum Step {
    Field(String),
    Entry(&'static [&'static str], String),
}

struct Merge<'a> {
    kind: &'a str,
    object: &'a str,
    path: Vec<Step>,
    /// True when merging the output of different plugins. A plugin may then not change a list entry, such as a container, that another
    /// plugin has added.
    across_plugins: bool,
    /// The plugin whose value is being added.
    plugin: &'a str,
    errors: Vec<MergeError>,
}

enum MergeError {
    Differs {
        path: Vec<Step>,
        first: Value,
        second: Value,
    },
    NotOwner {
        path: Vec<Step>,
    },
    MissingKey {
        path: Vec<Step>,
        keys: &'static [&'static str],
    },
    Duplicate {
        path: Vec<Step>,
    },
}

/// Merges the partial objects from several plugins (`layers`) into one object. `kind` determines how lists merge; use `PodTemplate` for
/// a pod. `object` is the name to use in messages. On a conflict, keeps the first value, reports a problem and continues, so that one
/// run finds all problems.
pub(crate) fn combine(
    kind: &str,
    object: &str,
    layers: Vec<Layer<'_>>,
    problems: &mut Vec<Problem>,
) -> Value {
    let mut by_plugin: Vec<(&str, Value)> = Vec::with_capacity(layers.len());
    for layer in layers {
        let mut merge = Merge::new(kind, object, layer.plugin, false);
        let mut merged = Value::Object(Map::new());
        for fragment in layer.fragments {
            merge.join(&mut merged, fragment);
        }
        let plugin = merge.plugin;
        report(merge, &[], problems);
        by_plugin.push((plugin, merged));
    }
    if by_plugin.len() == 1 {
        return by_plugin.pop().map(|(_, value)| value).unwrap_or_default();
    }
    let mut all = Value::Object(Map::new());
    let mut earlier = Vec::with_capacity(by_plugin.len());
    for (plugin, merged) in by_plugin {
        let text = serde_json::to_string(&merged).unwrap_or_default();
        let mut merge = Merge::new(kind, object, plugin, true);
        merge.join(&mut all, merged);
        report(merge, &earlier, problems);
        earlier.push((plugin, text));
    }
    all
}

impl<'a> Merge<'a> {
    fn new(kind: &'a str, object: &'a str, plugin: &'a str, across_plugins: bool) -> Self {
        Self {
            kind,
            object,
            path: Vec::new(),
            across_plugins,
            plugin,
            errors: Vec::new(),
        }
    }

    fn join(&mut self, target: &mut Value, added: Value) {
        match (target, added) {
            (Value::Object(target), Value::Object(added)) => {
                for (key, mut value) in added {
                    match target.get_mut(&key) {
                        None => {
                            self.check_field(&key, &mut value);
                            target.insert(key, value);
                        }
                        Some(existing) => {
                            self.path.push(Step::Field(key));
                            self.join(existing, value);
                            self.path.pop();
                        }
                    }
                }
            }
            (Value::Array(target), Value::Array(added)) => self.join_lists(target, added),
            (target, added) if *target == added => {}
            (target, added) => self.differs(target, added),
        }
    }

    /// Checks the lists inside `value` for duplicate entries, such as two containers with the same name. Does nothing when merging
    /// across plugins, because each plugin's output was already checked.
    fn check_fields(&mut self, value: &mut Value) {
        for (key, field) in value.as_object_mut().into_iter().flatten() {
            self.check_field(key, field);
        }
    }

    fn check_field(&mut self, key: &str, value: &mut Value) {
        if self.across_plugins || !(value.is_object() || value.is_array()) {
            return;
        }
        self.path.push(Step::Field(key.to_owned()));
        match value {
            Value::Array(list) => {
                let entries = std::mem::take(list);
                self.join_lists(list, entries);
            }
            map => self.check_fields(map),
        }
        self.path.pop();
    }

    fn list_kind(&self) -> ListKind {
        let path: Vec<&str> = self
            .path
            .iter()
            .filter_map(|step| match step {
                Step::Field(name) => Some(name.as_str()),
                Step::Entry(..) => None,
            })
            .collect();
        list_kind_at(self.kind, &path)
    }

    fn join_lists(&mut self, target: &mut Vec<Value>, added: Vec<Value>) {
        let (keys, owned) = match self.list_kind() {
            ListKind::Atomic => {
                if target.is_empty() {
                    *target = added;
                } else if *target != added {
                    let first = Value::Array(target.clone());
                    self.differs(&first, Value::Array(added));
                }
                return;
            }
            ListKind::Keyed(keys) => (keys, false),
            ListKind::Owned(keys) => (keys, true),
        };
        let before = target.len();
        let mut known: Vec<Option<String>> = target.iter().map(|e| entry_key(keys, e)).collect();
        for mut entry in added {
            let Some(key) = entry_key(keys, &entry) else {
                self.errors.push(MergeError::MissingKey {
                    path: self.path.clone(),
                    keys,
                });
                continue;
            };
            let place = known
                .iter()
                .position(|k| k.as_deref() == Some(key.as_str()));
            self.path.push(Step::Entry(keys, key.clone()));
            match place.and_then(|at| target.get_mut(at).map(|existing| (at, existing))) {
                None => {
                    self.check_fields(&mut entry);
                    target.push(entry);
                    known.push(Some(key));
                }
                Some((at, _)) if at >= before && self.across_plugins => {
                    self.errors.push(MergeError::Duplicate {
                        path: self.path.clone(),
                    });
                }
                Some(_) if owned && self.across_plugins => self.errors.push(MergeError::NotOwner {
                    path: self.path.clone(),
                }),
                Some((_, existing)) if self.across_plugins => {
                    if *existing != entry {
                        self.first_difference(existing, &entry);
                    }
                }
                Some((_, existing)) => self.join(existing, entry),
            }
            self.path.pop();
        }
    }

    fn differs(&mut self, first: &Value, second: Value) {
        self.errors.push(MergeError::Differs {
            path: self.path.clone(),
            first: first.clone(),
            second,
        });
    }

    /// Reports the first field in which two entries of a keyed list differ.
    fn first_difference(&mut self, first: &Value, second: &Value) {
        if let (Value::Object(a), Value::Object(b)) = (first, second) {
            let key = a
                .keys()
                .chain(b.keys())
                .find(|key| a.get(*key) != b.get(*key));
            if let Some(key) = key {
                let (a, b) = (a.get(key).cloned(), b.get(key).cloned());
                self.path.push(Step::Field(key.clone()));
                self.first_difference(&a.unwrap_or_default(), &b.unwrap_or_default());
                self.path.pop();
                return;
            }
        }
        self.differs(first, second.clone());
    }
}

/// Converts merge errors into problems. For each conflict, finds the plugin that set the first value. `earlier` holds the values of the
/// previous plugins as JSON text, because text is smaller than a tree and rarely needs parsing.
fn report(merge: Merge<'_>, earlier: &[(&str, String)], problems: &mut Vec<Problem>) {
    let Merge {
        kind,
        object,
        plugin,
        errors,
        ..
    } = merge;
    let first_of = |path: &[Step]| {
        earlier
            .iter()
            .find(|(_, merged)| {
                serde_json::from_str(merged).is_ok_and(|value| lookup(&value, path))
            })
            .map_or(plugin, |(name, _)| *name)
            .to_owned()
    };
    for one in errors {
        problems.push(match one {
            MergeError::Differs {
                path,
                first,
                second,
            } => Problem::Conflict {
                object: object.to_owned(),
                path: show_path(&path),
                first: first_of(&path),
                first_value: show(kind, &first),
                second: plugin.to_owned(),
                second_value: show(kind, &second),
            },
            MergeError::NotOwner { path } => Problem::NotOwner {
                object: object.to_owned(),
                path: show_path(&path),
                owner: first_of(&path),
                plugin: plugin.to_owned(),
            },
            MergeError::MissingKey { path, keys } => Problem::Fragment {
                object: object.to_owned(),
                plugin: plugin.to_owned(),
                why: format!("an entry of {} has no {}", show_path(&path), keys.join("/")),
            },
            MergeError::Duplicate { path } => Problem::Fragment {
                object: object.to_owned(),
                plugin: plugin.to_owned(),
                why: format!("{} appears twice", show_path(&path)),
            },
        });
    }
}

fn lookup(value: &Value, path: &[Step]) -> bool {
    match path {
        [] => !value.is_null(),
        [Step::Field(name), rest @ ..] => value.get(name).is_some_and(|v| lookup(v, rest)),
        [Step::Entry(keys, key), rest @ ..] => value
            .as_array()
            .and_then(|list| {
                list.iter()
                    .find(|e| entry_key(keys, e).as_deref() == Some(key))
            })
            .is_some_and(|v| lookup(v, rest)),
    }
}

fn show_path(path: &[Step]) -> String {
    let mut out = String::new();
    for step in path {
        match step {
            Step::Field(name) => {
                if !out.is_empty() {
                    out.push('.');
                }
                out.push_str(name);
            }
            Step::Entry(_, key) => {
                out.push('[');
                out.push_str(key);
                out.push(']');
            }
        }
    }
    out
}

/// Formats a value as truncated JSON for a message. The values of a Secret are hidden.
fn show(kind: &str, value: &Value) -> String {
    if kind == "Secret" {
        return "(hidden)".to_owned();
    }
    let text = value.to_string();
    if text.chars().count() > 120 {
        let head: String = text.chars().take(117).collect();
        return format!("{head}...");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn pod(layers: Vec<(&'static str, Vec<Value>)>) -> (Value, Vec<Problem>) {
        let mut problems = Vec::new();
        let layers = layers
            .into_iter()
            .map(|(plugin, fragments)| Layer { plugin, fragments })
            .collect();
        let value = combine("PodTemplate", "statefulset.apps/c-0", layers, &mut problems);
        (value, problems)
    }

    #[test]
    fn containers_of_two_plugins_stand_in_plugin_order() {
        let (value, problems) = pod(vec![
            (
                "net",
                vec![json!({"spec": {"containers": [{"name": "z"}]}})],
            ),
            (
                "vote",
                vec![
                    json!({"spec": {"containers": [{"name": "a"}], "shareProcessNamespace": true}}),
                ],
            ),
        ]);
        assert!(problems.is_empty(), "{problems:?}");
        assert_eq!(
            value,
            json!({"spec": {"containers": [{"name": "z"}, {"name": "a"}], "shareProcessNamespace": true}})
        );
    }

    #[test]
    fn two_plugins_that_differ_are_named_with_object_path_and_values() {
        let (_, problems) = pod(vec![
            (
                "net",
                vec![json!({"spec": {"terminationGracePeriodSeconds": 30}})],
            ),
            ("mid", vec![json!({"spec": {"dnsPolicy": "Default"}})]),
            (
                "vote",
                vec![json!({"spec": {"terminationGracePeriodSeconds": 60}})],
            ),
        ]);
        let said: Vec<_> = problems.iter().map(ToString::to_string).collect();
        assert_eq!(
            said,
            [
                "statefulset.apps/c-0: spec.terminationGracePeriodSeconds: plugin net sets 30, plugin vote sets 60"
            ]
        );
    }

    #[test]
    fn a_plugin_may_not_reach_into_a_container_of_another() {
        let (value, problems) = pod(vec![
            (
                "net",
                vec![json!({"spec": {"containers": [{"name": "net", "image": "a"}]}})],
            ),
            (
                "evil",
                vec![
                    json!({"spec": {"containers": [{"name": "net", "env": [{"name": "LD_PRELOAD", "value": "x"}]}]}}),
                ],
            ),
        ]);
        assert_eq!(
            problems.iter().map(ToString::to_string).collect::<Vec<_>>(),
            [
                "statefulset.apps/c-0: spec.containers[net] belongs to plugin net; plugin evil cannot change it"
            ]
        );
        assert_eq!(
            value,
            json!({"spec": {"containers": [{"name": "net", "image": "a"}]}})
        );
    }

    #[test]
    fn a_plugin_may_say_its_container_in_pieces() {
        let (value, problems) = pod(vec![(
            "net",
            vec![
                json!({"spec": {"containers": [{"name": "net", "ports": [{"containerPort": 1}]}]}}),
                json!({"spec": {"containers": [{"name": "net", "ports": [{"containerPort": 1, "name": "p2p"}, {"containerPort": 1, "protocol": "UDP"}]}]}}),
            ],
        )]);
        assert!(problems.is_empty(), "{problems:?}");
        assert_eq!(
            value,
            json!({"spec": {"containers": [{"name": "net", "ports": [
                {"containerPort": 1, "name": "p2p"}, {"containerPort": 1, "protocol": "UDP"}]}]}})
        );
    }

    #[test]
    fn ports_of_a_service_may_be_said_twice_only_alike() {
        let mut problems = Vec::new();
        let layer = |plugin, target: u16| Layer {
            plugin,
            fragments: vec![
                json!({"spec": {"ports": [{"port": 1, "targetPort": target}, {"port": 1, "protocol": "UDP"}]}}),
            ],
        };
        combine(
            "Service",
            "service/c-0",
            vec![layer("a", 1), layer("b", 1)],
            &mut problems,
        );
        assert!(problems.is_empty(), "{problems:?}");
        combine(
            "Service",
            "service/c-0",
            vec![layer("a", 1), layer("b", 2)],
            &mut problems,
        );
        assert_eq!(
            problems.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["service/c-0: spec.ports[1/TCP].targetPort: plugin a sets 1, plugin b sets 2"]
        );
    }

    #[test]
    fn values_of_secrets_are_not_shown() {
        let mut problems = Vec::new();
        let layer = |plugin, text: &str| Layer {
            plugin,
            fragments: vec![json!({"data": {"k": text}})],
        };
        combine(
            "Secret",
            "secret/c-0",
            vec![layer("a", "eA=="), layer("b", "eQ==")],
            &mut problems,
        );
        let said = problems.iter().map(ToString::to_string).collect::<String>();
        assert!(said.contains("data.k") && !said.contains("eA=="), "{said}");
    }

    #[test]
    fn an_entry_without_its_key_is_refused() {
        let (_, problems) = pod(vec![(
            "net",
            vec![json!({"spec": {"containers": [{"image": "a"}]}})],
        )]);
        assert_eq!(
            problems.iter().map(ToString::to_string).collect::<Vec<_>>(),
            [
                "statefulset.apps/c-0: plugin net rendered an invalid manifest: an entry of spec.containers has no name"
            ]
        );
    }
}
