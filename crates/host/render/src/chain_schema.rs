//! Builds the JSON schema that editors use to validate `chain.yaml`. The schema includes the fields that plugins add.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::{Descriptor, Role};
use serde_json::{Map, Value, json};

use super::options::properties;
use super::resolve::STACK_ROLE;
use chain_model::spec::schema::{host_schema, service, services};
use chain_model::spec::shared_keys;
use chain_runtime::keywords::is_secret;
use chain_runtime::{Catalog, SharedPlugin};

/// Returns the complete schema. The allowed `options` depend on the stack that the file names and on the plugin of each role.
pub fn chain_schema(catalog: &Catalog) -> Value {
    let mut schema = host_schema();
    let spec = schema.pointer_mut("/properties/spec");
    if let Some(Value::Object(spec)) = spec {
        let stacks: Vec<&Descriptor> = catalog.stacks().map(|plugin| &plugin.descriptor).collect();
        if let Some(Value::Object(keys)) = spec.get_mut("properties") {
            add_keys(keys, &stacks, catalog);
        }
        let by_stack: Vec<Value> = stacks
            .iter()
            .enumerate()
            .map(|(at, stack)| of_stack(stack, at == 0))
            .collect();
        if !by_stack.is_empty() {
            spec.insert("allOf".to_owned(), by_stack.into());
        }
    }
    if let Value::Object(map) = &mut schema {
        map.insert(
            "$schema".to_owned(),
            "http://json-schema.org/draft-07/schema#".into(),
        );
        map.insert(
            "title".to_owned(),
            "Chain specification for kubectl chain".into(),
        );
    }
    schema
}

/// Adds the plugin-defined parts to the schema of `spec`: the stack names, the fields that each stack adds, and the roles.
fn add_keys(keys: &mut Map<String, Value>, stacks: &[&Descriptor], catalog: &Catalog) {
    if let Some(Value::Object(stack)) = keys.get_mut("stack") {
        let names: Vec<&str> = stacks.iter().map(|stack| stack.stack.as_str()).collect();
        stack.insert(
            "anyOf".to_owned(),
            json!([{"enum": names}, {"pattern": "\\.wasm$"}]),
        );
    }
    for stack in stacks {
        for kind in stack.kinds.iter().filter(|kind| !kind.key.is_empty()) {
            let summary = format!("{} ({})", kind.summary, stack.stack);
            let added = || json!({"description": summary.trim()});
            if shared_keys::is_shared(&kind.key)
                && let Some(of_host) = keys.remove(&kind.key)
            {
                keys.entry(shared_keys::qualified(&kind.key))
                    .or_insert(json!({"anyOf": [of_host, {"type": "null"}]}));
            }
            keys.entry(kind.key.as_str()).or_insert_with(added);
        }
    }
    let mut roles: BTreeMap<&str, Vec<(&Descriptor, &Role)>> = BTreeMap::new();
    for &stack in stacks {
        let mut seen = BTreeSet::new();
        for role in stack.releases.values().flat_map(|release| &release.roles) {
            if seen.insert(&role.name) {
                roles.entry(&role.name).or_default().push((stack, role));
            }
        }
    }
    let mut roles: Map<String, Value> = roles
        .into_iter()
        .map(|(name, of)| (name.to_owned(), role_schema(name, &of, catalog)))
        .collect();
    if let Some(Value::Object(services)) = keys.get_mut("services")
        && !roles.is_empty()
    {
        roles.insert(STACK_ROLE.to_owned(), stack_service());
        services.insert("properties".to_owned(), roles.into());
        services.insert("additionalProperties".to_owned(), false.into());
    }
}

/// Returns the schema for the stack's own containers. The stack's plugin and options are set directly under `spec`.
fn stack_service() -> Value {
    let mut schema = service(&json!({}));
    if let Some(Value::Object(keys)) = schema.get_mut("properties") {
        keys.retain(|key, _| ["env", "image", "images", "resources"].contains(&key.as_str()));
    }
    schema
}

/// Returns the schema for one role under `spec.services`. The user may write either a plugin name, or a map with the plugin and its
/// options.
fn role_schema(name: &str, of: &[(&Descriptor, &Role)], catalog: &Catalog) -> Value {
    let defaults: BTreeSet<&str> = of.iter().map(|(_, role)| role.default.as_str()).collect();
    let mut seen = BTreeSet::new();
    let plugins: Vec<&SharedPlugin> = of
        .iter()
        .flat_map(|(stack, _)| catalog.of_role(&stack.stack, name))
        // List each plugin only once, even if several stacks share it.
        .filter(|plugin| seen.insert(plugin.name()))
        .collect();
    let mut one = service(&json!({"type": "object"}));
    let options = |plugin: &SharedPlugin| json!({"properties": {"options": options_schema(&plugin.descriptor.options)}});
    let mut rules: Vec<Value> = plugins
        .iter()
        .map(|plugin| {
            let is_named =
                json!({"properties": {"plugin": {"const": plugin.name()}}, "required": ["plugin"]});
            json!({"if": is_named, "then": options(plugin)})
        })
        .collect();
    let usual = plugins
        .iter()
        .filter(|plugin| defaults.contains(plugin.name()));
    let usual: Vec<Value> = usual.map(|plugin| options(plugin)).collect();
    if !usual.is_empty() {
        let is_default = json!({"not": {"required": ["plugin"]}});
        rules.push(json!({"if": is_default, "then": {"anyOf": usual}}));
    }
    if let Value::Object(map) = &mut one {
        map.insert("allOf".to_owned(), rules.into());
    }
    let mut schema = services(&one);
    if let Value::Object(map) = &mut schema {
        let names: Vec<&str> = plugins.iter().map(|plugin| plugin.name()).collect();
        let stacks: Vec<&str> = of.iter().map(|(stack, _)| stack.stack.as_str()).collect();
        let text = format!("{}: {}", stacks.join(", "), names.join(", "));
        map.insert("description".to_owned(), text.into());
    }
    schema
}

/// Returns an `if`/`then` schema that applies when a chain file selects this stack. For the default stack, the schema also applies when the
/// file selects no stack.
fn of_stack(stack: &Descriptor, is_default: bool) -> Value {
    let named = json!({"properties": {"stack": {"const": stack.stack}}, "required": ["stack"]});
    let condition = if is_default {
        json!({"anyOf": [named, {"not": {"required": ["stack"]}}]})
    } else {
        named
    };
    let mut releases: Vec<Value> = Vec::new();
    for name in stack.releases.keys() {
        releases.push(name.as_str().into());
        // Also allow the release name as a number, because YAML parsers in editors read an unquoted `2.5` as a number.
        if let Ok(number) = name.parse::<f64>()
            && number.to_string() == *name
        {
            releases.push(number.into());
        }
    }
    json!({"if": condition, "then": {"properties": {
        "release": {"enum": releases, "default": stack.default_release},
        "options": options_schema(&stack.options),
    }}})
}

/// Adapts a plugin's option schema for use in a chain file. For each secret option `NAME`, adds the fields `NAMEFile` and `NAMEEnv`,
/// which read the secret from a file or an environment variable.
pub fn options_schema(schema: &Value) -> Value {
    let mut schema = if schema.is_object() {
        schema.clone()
    } else {
        json!({"type": "object", "additionalProperties": false})
    };
    let secrets: Vec<String> = properties(&schema)
        .filter(|(_, property)| is_secret(property))
        .map(|(name, _)| name.clone())
        .collect();
    if let Value::Object(map) = &mut schema {
        // Drop the `required` list if there are secret options. The user may supply a required secret through `NAMEFile` or `NAMEEnv`
        // instead.
        if !secrets.is_empty() {
            map.remove("required");
        }
        if let Some(Value::Object(properties)) = map.get_mut("properties") {
            for name in secrets {
                for (suffix, source) in [
                    ("File", "Path of a file that contains"),
                    ("Env", "Name of an environment variable that contains"),
                ] {
                    let text = format!("{source} `{name}`");
                    let added = json!({"type": "string", "description": text});
                    properties.insert(format!("{name}{suffix}"), added);
                }
            }
        }
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::validator;
    use chain_runtime::Plugin;

    fn catalog() -> Catalog {
        let mut catalog = Catalog::default();
        let role = json!({"name": "talker", "default": "loud"});
        let secret = json!({"type": "string", "x-chain-secret": true});
        for descriptor in [
            json!({"name": "brook", "stack": "brook", "defaultRelease": "1.5", "releases": {"1.5": {"roles": [role]}},
                "kinds": [{"name": "circle", "key": "circles"}],
                "options": {"properties": {"depth": {"type": "integer"}}, "additionalProperties": false}}),
            json!({"name": "loud", "stack": "brook", "role": "talker",
                "options": {"properties": {"volume": {"type": "integer"}, "word": secret}, "additionalProperties": false}}),
            json!({"name": "quiet", "stack": "brook", "role": "talker"}),
        ] {
            let plugin = Plugin::built_in(&descriptor.to_string(), "sha256:0", &[]);
            catalog.add(plugin.unwrap());
        }
        catalog
    }

    #[test]
    fn options_are_judged_by_the_plugin_that_the_file_names() {
        let schema = chain_schema(&catalog());
        let judge = validator(&schema).unwrap();
        for (spec, fits) in [
            (
                json!({"options": {"depth": 3}, "release": 1.5, "circles": 2}),
                true,
            ),
            (json!({"stack": "brook", "options": {"width": 3}}), false),
            (
                json!({"stack": "./brook.wasm", "options": {"width": 3}}),
                true,
            ),
            (json!({"release": "2"}), false),
            (json!({"services": {"talker": "quiet"}}), true),
            (json!({"services": {"singer": "loud"}}), false),
            (
                json!({"services": {"talker": {"options": {"volume": 3, "wordFile": "w"}}}}),
                true,
            ),
            (
                json!({"services": {"talker": {"options": {"volume": "high"}}}}),
                false,
            ),
            (
                json!({"services": {"talker": {"plugin": "quiet", "options": {"volume": 3}}}}),
                false,
            ),
            (
                json!({"services": {"talker": {"plugin": "./mine.wasm", "options": {"any": 3}}}}),
                true,
            ),
            (json!({"colour": "blue"}), false),
        ] {
            let file = json!({ "spec": spec });
            assert_eq!(judge.is_valid(&file), fits, "{file}");
        }
    }
}
