//! Selects a plugin automatically from the content of a JSON file. The file, such as a genesis file, is an option of a service that was
//! resolved earlier.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::{Resolved, ResolvedService};
use crate::exclusive::place_of;
use crate::options::{PREVIOUS_DEFAULT, properties, validator};
use chain_model::object::get;

/// The schema keyword that lets the content of a file option select plugins. Its value maps each role to a list of selection rules.
pub const SELECTS: &str = "x-chain-selects";

#[derive(Deserialize)]
struct Rule {
    plugin: String,
    /// The values that the file must have, by JSON pointer. Null matches any value.
    #[serde(default)]
    when: Map<String, Value>,
    /// The plugin's numeric options that the file decides. The first pointer that finds a value counts.
    #[serde(default)]
    sets: BTreeMap<String, Vec<String>>,
}

/// Selects the plugin for `role` based on the file options of `services`. Each file option can have rules, and the first rule that matches
/// the file's content names the plugin.
pub(super) fn plugin(services: &[ResolvedService], role: &str) -> Option<String> {
    Some(rule(services, role)?.0.plugin)
}

/// Returns the options of `service` that a file of `services` decides, with the file's values.
pub(crate) fn options(
    services: &[ResolvedService],
    service: &ResolvedService,
) -> Map<String, Value> {
    let Some((rule, file)) =
        rule(services, &service.role).filter(|(rule, _)| rule.plugin == service.plugin.name())
    else {
        return Map::new();
    };
    let values = properties(&service.plugin.descriptor.options).filter_map(|(name, schema)| {
        let found = rule
            .sets
            .get(name)?
            .iter()
            .find_map(|pointer| find(&file, pointer))?;
        let number = Value::from(found.as_u64().or_else(|| found.as_str()?.parse().ok())?);
        validator(schema)
            .ok()?
            .is_valid(&number)
            .then(|| (name.clone(), number))
    });
    values.collect()
}

/// Replaces the defaults of the [`options`] that a file decides, so that the stored spec shows the values in effect. Returns `None` if
/// nothing changes.
pub(crate) fn with_options(resolved: &Resolved) -> Option<Resolved> {
    let mut changed: Option<Resolved> = None;
    for service in &resolved.services {
        for (name, value) in options(&resolved.services, service) {
            let schema = &service.plugin.descriptor.options;
            let mut defaults = ["default", PREVIOUS_DEFAULT].into_iter();
            let default = defaults.find_map(|key| get(schema, &["properties", &name, key]));
            let current = service.options.public.get(&name);
            if current.is_none() || (current == default && current != Some(&value)) {
                let changed = changed.get_or_insert_with(|| resolved.clone());
                changed.choose(&place_of(service, &name), &value);
                changed.chosen.clone_from(&resolved.chosen);
            }
        }
    }
    changed
}

/// Returns the first matching rule for `role`, and the file that it matches.
fn rule(services: &[ResolvedService], role: &str) -> Option<(Rule, Value)> {
    services.iter().find_map(|service| {
        let options = &service.options;
        properties(&service.plugin.descriptor.options).find_map(|(name, schema)| {
            let rules = schema.get(SELECTS)?.get(role)?;
            let text = options
                .abridged
                .get(name)
                .or_else(|| options.public.get(name))?;
            select(rules, text.as_str()?)
        })
    })
}

fn select(rules: &Value, text: &str) -> Option<(Rule, Value)> {
    let file: Value = serde_json::Deserializer::from_str(text)
        .into_iter()
        .next()?
        .ok()?;
    let matches = |(pointer, expected): (&String, &Value)| {
        find(&file, pointer).is_some_and(|found| match (expected, found) {
            (Value::Null, _) => true,
            (Value::String(expected), Value::String(found)) => expected.eq_ignore_ascii_case(found),
            _ => expected == found,
        })
    };
    let mut rules = Vec::<Rule>::deserialize(rules).ok()?.into_iter();
    let rule = rules.find(|rule| rule.when.iter().all(matches))?;
    Some((rule, file))
}

/// Follows a JSON pointer, ignoring the case of keys. Null counts as absent. `*` selects the last list item that has the rest of the path.
fn find<'a>(file: &'a Value, pointer: &str) -> Option<&'a Value> {
    if let Some((list, rest)) = pointer.split_once("/*") {
        let mut items = find(file, list)?.as_array()?.iter().rev();
        return items.find_map(|item| find(item, rest));
    }
    let found = pointer
        .split('/')
        .skip(1)
        .try_fold(file, |value, step| match value {
            Value::Array(items) => items.get(step.parse::<usize>().ok()?),
            Value::Object(entries) => entries
                .iter()
                .find_map(|(key, value)| key.eq_ignore_ascii_case(step).then_some(value)),
            _ => None,
        });
    found.filter(|value| !value.is_null())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_first_matching_rule_selects_the_plugin() {
        let rules = json!([
            {"plugin": "fast", "when": {"/engine/modes/0": "fast", "/level": 2}},
            {"plugin": "plain", "when": {"/engine": null}},
            {"plugin": "other"},
        ]);
        let selected = |file: Value| select(&rules, &file.to_string()).unwrap().0.plugin;
        assert_eq!(
            selected(json!({"Engine": {"modes": ["FAST"]}, "level": 2})),
            "fast"
        );
        assert_eq!(
            selected(json!({"engine": {"modes": ["fast"]}, "level": 3})),
            "plain"
        );
        assert_eq!(selected(json!({"engine": null})), "other");
        assert!(select(&rules, "not json").is_none());
    }
}
