//! Selects a plugin automatically from the content of a JSON file. The file, such as a genesis file, is an option of a service that was
//! resolved earlier.

use serde::Deserialize;
use serde_json::{Map, Value};

use super::ResolvedService;
use crate::options::properties;

/// The schema keyword that lets the content of a file option select plugins. Its value maps each role to a list of selection rules.
pub const SELECTS: &str = "x-chain-selects";

#[derive(Deserialize)]
struct Rule {
    plugin: String,
    /// The values that the file must have, by JSON pointer. Null matches any value.
    #[serde(default)]
    when: Map<String, Value>,
}

/// Selects the plugin for `role` based on the file options of `services`. Each file option can have rules, and the first rule that matches
/// the file's content names the plugin.
pub(super) fn plugin(services: &[ResolvedService], role: &str) -> Option<String> {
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

fn select(rules: &Value, text: &str) -> Option<String> {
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
    rules
        .find(|rule| rule.when.iter().all(matches))
        .map(|rule| rule.plugin)
}

/// Follows a JSON pointer, ignoring the case of keys. Null counts as absent.
fn find<'a>(file: &'a Value, pointer: &str) -> Option<&'a Value> {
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
        let selected = |file: Value| select(&rules, &file.to_string()).unwrap();
        assert_eq!(
            selected(json!({"Engine": {"modes": ["FAST"]}, "level": 2})),
            "fast"
        );
        assert_eq!(
            selected(json!({"engine": {"modes": ["fast"]}, "level": 3})),
            "plain"
        );
        assert_eq!(selected(json!({"engine": null})), "other");
        assert_eq!(select(&rules, "not json"), None);
    }
}
