//! Merges the output of a derived plugin over the output of its base.

use serde_json::{Map, Value};

use super::{inherit, merged};
use crate::contract::{Configured, Diagnostic, Place, Provisioned, Rendered};

const CONTAINER_LISTS: [&str; 2] = ["/spec/containers", "/spec/initContainers"];

/// The data that a plugin returns from one phase: `provision`, `configure` or `render`.
pub(crate) trait Output {
    /// Adds the base plugin's output (`base`) to the derived plugin's output (`self`). Skips the parts that the derived plugin overrides.
    fn inherit(&mut self, base: Self);

    fn notes(&mut self) -> &mut [Diagnostic];

    /// Replaces an image in all objects.
    fn replace_image(&mut self, _old: &str, _new: &str) {}
}

impl Output for Provisioned {
    fn notes(&mut self) -> &mut [Diagnostic] {
        &mut self.notes
    }

    fn inherit(&mut self, base: Self) {
        inherit(&mut self.keep, base.keep, |a, b| a.name == b.name);
        inherit_facts(&mut self.facts, &base.facts);
        self.notes.extend(base.notes);
    }
}

impl Output for Configured {
    fn notes(&mut self) -> &mut [Diagnostic] {
        &mut self.notes
    }

    fn inherit(&mut self, base: Self) {
        inherit(&mut self.files, base.files, |a, b| a.name == b.name);
        inherit_facts(&mut self.facts, &base.facts);
        self.fingerprint = self.fingerprint.take().or(base.fingerprint);
        self.notes.extend(base.notes);
    }
}

impl Output for Rendered {
    fn notes(&mut self) -> &mut [Diagnostic] {
        &mut self.notes
    }

    fn inherit(&mut self, mut base: Self) {
        for own in self
            .fragments
            .iter_mut()
            .filter(|own| own.place == Place::Pod)
        {
            // Skip invalid JSON here. The error is reported later, when the pod is assembled.
            let Ok(mut changes) = serde_json::from_str(&own.body) else {
                continue;
            };
            for inherited in base
                .fragments
                .iter_mut()
                .filter(|inherited| inherited.place == Place::Pod)
            {
                let mut pod = serde_json::from_str(&inherited.body).unwrap_or_default();
                move_containers(&mut changes, &mut pod);
                inherited.body = pod.to_string();
            }
            own.body = changes.to_string();
        }
        inherit(&mut self.fragments, base.fragments, PartialEq::eq);
        inherit(&mut self.files, base.files, |a, b| a.name == b.name);
        inherit(&mut self.bindings, base.bindings, |a, b| {
            a.container == b.container && a.target == b.target
        });
        inherit(&mut self.claims, base.claims, PartialEq::eq);
        self.notes.extend(base.notes);
    }

    fn replace_image(&mut self, old: &str, new: &str) {
        let [old, new] = [old, new].map(|image| Value::from(image).to_string());
        for fragment in &mut self.fragments {
            fragment.body = fragment.body.replace(&old, &new);
        }
    }
}

fn inherit_facts(own: &mut String, base: &str) {
    if let (Ok(base), Ok(changes)) = (serde_json::from_str(base), serde_json::from_str(own)) {
        *own = merged(base, changes).to_string();
    }
}

/// Applies a derived plugin's container changes to the base plugin's pod. Each container in `changes` is merged into the container with the
/// same name in `pod`, and is then removed from `changes`. The base plugin decides whether a container is a sidecar.
fn move_containers(changes: &mut Value, pod: &mut Value) {
    for list in CONTAINER_LISTS {
        for container in pod
            .pointer_mut(list)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            let change = CONTAINER_LISTS.iter().find_map(|list| {
                let entries = changes.pointer_mut(list)?.as_array_mut()?;
                entries
                    .extract_if(.., |entry| entry.get("name") == container.get("name"))
                    .next()
            });
            if let (Value::Object(container), Some(Value::Object(change))) = (container, change) {
                change_container(container, change);
            }
        }
    }
}

fn change_container(container: &mut Map<String, Value>, change: Map<String, Value>) {
    for (field, mut value) in change {
        match (field.as_str(), container.remove(&field), &mut value) {
            (_, _, Value::Null) => continue,
            ("env" | "ports", Some(Value::Array(base)), Value::Array(own)) => {
                inherit(own, base, |a, b| a.get("name") == b.get("name"));
            }
            // The base plugin's command has the form `LAUNCHER… -- PROGRAM…`. If the derived plugin's command starts with `--`, keep the
            // launcher and replace only the program.
            ("command", base, Value::Array(own))
                if own.first().is_some_and(|word| word == "--") =>
            {
                let base = base
                    .as_ref()
                    .and_then(Value::as_array)
                    .map_or(&[][..], Vec::as_slice);
                let length = base
                    .iter()
                    .position(|word| word == "--")
                    .map_or(0, |index| index + 1);
                own.splice(..1, base.iter().take(length).cloned());
            }
            _ => {}
        }
        container.insert(field, value);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_change_reaches_a_sidecar_and_keeps_its_launcher() {
        let mut pod = json!({"spec": {
            "initContainers": [{
                "name": "a", "command": ["run", "--", "old", "--", "x"], "args": ["x"], "workingDir": "/data",
                "env": [{"name": "A", "value": "1"}, {"name": "B", "value": "1"}],
                "readinessProbe": {"exec": {}},
            }],
            "containers": [{"name": "b", "command": ["old"]}],
        }});
        let mut changes = json!({"spec": {"containers": [
            {
                "name": "a", "command": ["--", "new"], "args": null,
                "env": [{"name": "B", "value": "2"}], "readinessProbe": {"grpc": {}},
            },
            {"name": "b", "command": ["--", "new"]},
            {"name": "c"},
        ]}});
        move_containers(&mut changes, &mut pod);
        assert_eq!(changes, json!({"spec": {"containers": [{"name": "c"}]}}));
        let expected = json!({"spec": {
            "initContainers": [{
                "name": "a", "command": ["run", "--", "new"], "workingDir": "/data",
                "env": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}],
                "readinessProbe": {"grpc": {}},
            }],
            "containers": [{"name": "b", "command": ["new"]}],
        }});
        assert_eq!(pod, expected);
    }
}
