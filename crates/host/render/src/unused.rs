//! Detects settings that a third-party stack plugin ignores. The plugin does not need to declare anything for this.
//!
//! A stack receives the clusters and the node options only in its `expand` function. This module calls `expand` again, with the setting
//! removed and with the setting changed. If the returned subjects stay the same, the setting has no effect. For `expose`, the module also
//! checks that the rendered Services do not reflect the setting.

use std::collections::BTreeMap;
use std::sync::Arc;

use chain_model::state::Head;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{Runtime, Sandbox};
use serde_json::{Value, json};

use crate::expand::spec_for_stack;
use crate::manifest::{Finished, labels};
use crate::resolve::Resolved;

/// The maximum number of different node options to check. Checking one option takes up to four calls to the plugin's `expand` function.
const MAX_OPTIONS: usize = 32;
/// The maximum length of an option name in a warning. Longer names are truncated.
const MAX_NAME: usize = 64;

/// Returns a warning for each setting that the stack plugin ignores. Each warning is paired with the plugin's name. Skips built-in stacks,
/// because they report such settings themselves.
pub(crate) fn warnings(
    resolved: &Resolved,
    head: &Head,
    subjects: &[Subject],
    objects: &[Finished],
    runtime: &Runtime,
) -> Vec<(String, Note)> {
    let plugin = &resolved.stack.plugin;
    if plugin.is_built_in() {
        return Vec::new();
    }
    let (foreign, own): (Vec<_>, Vec<_>) = subjects
        .iter()
        .cloned()
        .partition(|subject| subject.foreign);
    let spec = spec_for_stack(resolved, &foreign);
    let next: Vec<(String, u32)> = head.next.clone().into_iter().collect();
    // Expand each spec twice: as a new chain and as an existing chain. A setting may affect only one of these cases.
    let expand = |spec: &ExpandSpec| {
        let text = json!(spec).to_string();
        let mut sandbox = Sandbox::new(runtime, plugin, Arc::new(EmptyView)).ok()?;
        let new = sandbox.expand(&text, &[], &[], 0).ok()?;
        Some([new, sandbox.expand(&text, &own, &next, 0).ok()?])
    };
    // Parse the objects only for `expose`, because parsing takes time and no other setting needs them.
    let has_expose = spec.expose != json!({});
    let objects = objects.iter().filter(|_| has_expose);
    let objects: Vec<Value> = objects
        .map(|finished| finished.object().into_owned().value)
        .collect();
    let mut settings = expose_settings(&spec, &objects);
    settings.extend(
        own.iter()
            .all(is_primary)
            .then(|| clusters(&spec))
            .flatten(),
    );
    settings.extend(node_settings(&spec));
    // Skip the spec keys that the plugin itself declares as `unused`, because the CLI already warns about them.
    let declared = &plugin.descriptor.unused;
    settings.retain(|setting| !declared.iter().any(|key| setting.is_under(key)));
    if settings.is_empty() {
        return Vec::new();
    }
    let Some(usual) = expand(&spec) else {
        return Vec::new();
    };
    let is_unused = |setting: &Setting| {
        let mut variants = setting.variants.iter();
        variants.all(|variant| expand(variant).as_ref() == Some(&usual))
    };
    let warning = |setting: Setting| Note {
        path: resolved.source.place(&setting.pointer).unwrap_or_default(),
        ..Note::warning("unused", format!("{} has no effect", setting.name))
            .hint(setting.hint.to_owned())
    };
    let unused = settings.into_iter().filter(is_unused).map(warning);
    unused
        .map(|note| (plugin.name().to_owned(), note))
        .collect()
}

/// A setting in the user's spec that may have no effect.
struct Setting {
    /// The JSON pointer below `spec`.
    pointer: String,
    /// The setting's name as shown in the warning.
    name: String,
    hint: &'static str,
    /// Modified copies of the spec. One copy omits the setting, and the others change its value. The setting is unused if all copies give
    /// the same result as the original spec.
    variants: Vec<ExpandSpec>,
}

impl Setting {
    fn is_under(&self, key: &str) -> bool {
        self.pointer.split('/').nth(1) == Some(key)
    }
}

fn is_primary(subject: &Subject) -> bool {
    subject.cluster.is_empty()
}

fn variant(spec: &ExpandSpec, change: impl FnOnce(&mut ExpandSpec)) -> ExpandSpec {
    let mut spec = spec.clone();
    change(&mut spec);
    spec
}

/// Returns the keys of `expose` that had no effect on the objects.
fn expose_settings(spec: &ExpandSpec, objects: &[Value]) -> Vec<Setting> {
    let text = |object: &Value, pointer: &str, wanted: &[&str]| {
        let found = object.pointer(pointer).and_then(Value::as_str);
        found.is_some_and(|found| wanted.contains(&found))
    };
    let is_exposed = objects.iter().any(|object| {
        let annotations = object.pointer("/metadata/annotations");
        annotations.is_some_and(|all| all.get(labels::EXPOSE).is_some())
            || text(object, "/spec/type", &["NodePort", "LoadBalancer"])
            || text(
                object,
                "/kind",
                &["Ingress", "HTTPRoute", "TLSRoute", "Route"],
            )
    });
    let ports = objects.iter();
    let mut ports = ports
        .filter_map(|object| object.pointer("/spec/ports")?.as_array())
        .flatten();
    let has_port = ports
        .any(|port| port.get("nodePort").is_some() || port.get("port") == spec.expose.get("port"));
    let no_service =
        "the stack exposes no Service; use `kubectl chain port-forward`, or create a Service";
    let no_port = "remove the setting; Kubernetes chooses the ports of a NodePort Service";
    let keys = [
        ("type", " (--expose-type)", is_exposed, no_service),
        ("annotations", "", is_exposed, no_service),
        ("port", " (--expose-port)", has_port, no_port),
    ];
    let is_set = |key: &str| {
        spec.expose
            .get(key)
            .is_some_and(|value| value != "ClusterIP")
    };
    let without_trace = keys.into_iter();
    without_trace
        .filter(|(key, _, has_trace, _)| is_set(key) && !has_trace)
        .map(|(key, flag, _, hint)| Setting {
            pointer: format!("/expose/{key}"),
            name: format!("`expose.{key}`{flag}"),
            hint,
            variants: vec![variant(spec, |spec| remove(&mut spec.expose, key))],
        })
        .collect()
}

fn clusters(spec: &ExpandSpec) -> Option<Setting> {
    (!spec.clusters.is_empty()).then(|| Setting {
        pointer: "/clusters".to_owned(),
        name: "`clusters`".to_owned(),
        hint: "the stack places all nodes in the primary cluster",
        variants: vec![variant(spec, |spec| {
            spec.clusters.clear();
            for node in &mut spec.nodes {
                node.cluster = None;
            }
        })],
    })
}

/// Returns the settings that the user has made in the entries of `nodes`: `org` and the node options. Lists each setting only once.
fn node_settings(spec: &ExpandSpec) -> Vec<Setting> {
    let mut first_use: BTreeMap<&str, usize> = BTreeMap::new();
    for (index, node) in spec.nodes.iter().enumerate() {
        for key in node
            .options
            .as_object()
            .into_iter()
            .flat_map(|options| options.keys())
        {
            first_use.entry(key).or_insert(index);
        }
    }
    let option = |(key, index): (&str, usize)| {
        let removed = variant(spec, |spec| {
            for node in &mut spec.nodes {
                remove(&mut node.options, key);
            }
        });
        let changed = variant(spec, |spec| {
            let nodes = spec.nodes.iter_mut();
            for value in nodes.filter_map(|node| node.options.get_mut(key)) {
                *value = other_value(value);
            }
        });
        let shown: String = key.chars().take(MAX_NAME).collect();
        Setting {
            pointer: format!("/nodes/{index}/options/{key}"),
            name: format!("the node option `{shown}`"),
            hint: "check its spelling in the documentation of the stack",
            variants: vec![removed, changed],
        }
    };
    let options = first_use.into_iter().take(MAX_OPTIONS);
    let mut settings: Vec<Setting> = options.map(option).collect();
    if let Some(index) = spec.nodes.iter().position(|node| node.org.is_some()) {
        let with_org = |org: Option<&str>| {
            variant(spec, |spec| {
                for node in spec.nodes.iter_mut().filter(|node| node.org.is_some()) {
                    node.org = org.map(str::to_owned);
                }
            })
        };
        settings.push(Setting {
            pointer: format!("/nodes/{index}/org"),
            name: "the node setting `org`".to_owned(),
            hint: "remove the setting",
            variants: vec![with_org(None), with_org(Some("other-org"))],
        });
    }
    settings
}

fn remove(object: &mut Value, key: &str) {
    if let Some(object) = object.as_object_mut() {
        object.remove(key);
    }
}

/// Returns a value that differs from `value`, and has the same type if possible. If the user has set an option to its default, removing the
/// option changes nothing. A different value still reveals whether the stack reads the option.
fn other_value(value: &Value) -> Value {
    match value {
        Value::Bool(value) => json!(!value),
        Value::Number(number) if number.as_u64() == Some(1) => json!(2),
        Value::Number(_) => json!(1),
        Value::String(text) => json!(format!("{text}x")),
        Value::Array(items) if items.is_empty() => json!(["x"]),
        Value::Array(_) => json!([]),
        Value::Object(entries) if entries.is_empty() => json!({"x": "x"}),
        Value::Object(_) => json!({}),
        Value::Null => json!("x"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suspects(expose: Value, objects: &[Value]) -> Vec<String> {
        let spec = ExpandSpec {
            expose,
            ..ExpandSpec::default()
        };
        let settings = expose_settings(&spec, objects).into_iter();
        settings.map(|setting| setting.pointer).collect()
    }

    #[test]
    fn expose_is_used_if_it_shows_in_a_service() {
        let both = || json!({"type": "NodePort", "port": 30100});
        let inside = || json!({"kind": "Service", "spec": {"ports": [{"port": 80}]}});
        assert_eq!(
            suspects(both(), &[inside()]),
            ["/expose/type", "/expose/port"]
        );
        let marked = json!({"metadata": {"annotations": {"chain.dev/expose": ""}}});
        assert_eq!(suspects(both(), &[inside(), marked]), ["/expose/port"]);
        let own = json!({"spec": {"type": "NodePort", "ports": [{"nodePort": 30101}]}});
        assert!(suspects(both(), &[own]).is_empty());
        assert!(suspects(json!({"type": "ClusterIP"}), &[inside()]).is_empty());
    }

    #[test]
    fn every_value_has_another_value() {
        let values = json!([true, 0, 1, 2, -1, 1.5, "", [], [1], {}, {"a": 1}, null]);
        for value in values.as_array().unwrap() {
            assert_ne!(other_value(value), *value);
        }
    }
}
