//! Checks a plugin's options schema, and that the resulting flag names are unique.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{Check, CheckedPlugin};
use chain_operate::inheritance;
use chain_operate::inheritance::Inheritance;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::rotate;
use chain_render::options::{PREVIOUS_DEFAULT, properties, validator};
use chain_render::profile::access::{self, Access};
use chain_render::{advisories, exclusive};
use chain_runtime::flags;
use chain_runtime::keywords::is_secret;

/// The `x-chain-` schema keywords that this host understands.
const KEYS: &[&str] = &[
    chain_render::options::ALIASES,
    "x-chain-allow-empty",
    "x-chain-applies-to",
    "x-chain-change-hint",
    "x-chain-enabled-by",
    "x-chain-exposes-peers",
    "x-chain-shared-keys",
    "x-chain-bulk",
    "x-chain-cached",
    "x-chain-secret",
    "x-chain-fixed",
    "x-chain-scope",
    "x-chain-flag",
    "x-chain-addresses",
    "x-chain-hidden",
    "x-chain-irreversible",
    "x-chain-undo",
    chain_render::growing_volumes::KEYWORD,
    chain_render::arguments::KEYWORD,
    "x-chain-program",
    chain_runtime::DEFAULT_NODES,
    "x-chain-single-namespace",
    chain_plugin_sdk::descriptor::Operation::CHANGES,
    exclusive::CLAIM_KEY,
    "x-chain-name-taken",
    PREVIOUS_DEFAULT,
    chain_render::options::DECIDED,
    chain_render::profile::KEYWORD,
    access::KEYWORD,
    chain_render::parties::rules::KEYWORD,
    chain_render::resolve::SELECTS,
    "x-chain-compared",
    "x-chain-read",
    "x-chain-ignore",
    chain_render::options::KEY_FILES,
    chain_render::options::LIST_FILE,
    chain_render::options::private_fields::KEYWORD,
];

/// Checks the plugin's options schema.
pub fn check(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("options");
    let schema = &subject.descriptor().options;
    check_schema(&mut check, "/options", schema);
    if !check.passed() {
        return check;
    }
    if let Err(error) = chain_render::profile::declared(subject.descriptor()) {
        check.fault(
            "/options/properties/profile",
            format!("invalid profile: {error}"),
            None,
        );
    }
    if let Err(error) = Access::of(subject.descriptor()) {
        let path = format!("/options/{}", access::KEYWORD);
        check.fault(path, format!("invalid access rules: {error}"), None);
    }
    check_keys(&mut check, subject.descriptor());
    if let Err(error) = Inheritance::parse(subject.descriptor()) {
        check.fault(
            format!("/options/{}", inheritance::KEYWORD),
            error.to_string(),
            None,
        );
    }
    if let Some(message) = advisories::mistake(subject.descriptor()) {
        check.fault(format!("/options/{}", advisories::KEYWORD), message, None);
    }
    let known: BTreeMap<&str, &Value> = properties(schema)
        .map(|(name, property)| (name.as_str(), property))
        .collect();
    for (name, property) in &known {
        let path = format!("/options/properties/{name}");
        let plain = name.starts_with(|c: char| c.is_ascii_lowercase())
            && name.chars().all(|c| c.is_ascii_alphanumeric());
        if !plain {
            let hint = "option names become flags: use letters and digits, and start with a lowercase letter";
            check.fault(&path, format!("`{name}` is not in camelCase"), Some(hint));
        }
        for key in property.as_object().into_iter().flat_map(Map::keys) {
            if key.starts_with("x-chain-") && !KEYS.contains(&key.as_str()) {
                check.warn(
                    format!("{path}/{key}"),
                    "unknown key; the host ignores it",
                    None,
                );
            }
        }
        for alias in
            chain_render::options::aliases(property).filter(|alias| known.contains_key(alias))
        {
            check.fault(
                &path,
                format!("the alias `{alias}` is also the name of an option"),
                None,
            );
        }
        if is_secret(property) {
            secret(&mut check, &path, name, property, &known);
        } else if let Some(default) = property.get("default") {
            check_default(&mut check, schema, &path, name, default);
        }
    }
    check.detail = match known.len() {
        0 => "none".to_owned(),
        count => count.to_string(),
    };
    check
}

/// Checks the plugin's declaration of the cryptographic keys that `rotate` can replace. `rotate` silently ignores an invalid declaration.
fn check_keys(check: &mut Check, descriptor: &Descriptor) {
    let Some(declared) = descriptor.options.get(rotate::KEYWORD) else {
        return;
    };
    let path = format!("/options/{}", rotate::KEYWORD);
    match serde_json::from_value::<BTreeMap<String, rotate::Key>>(declared.clone()) {
        Err(error) => check.fault(&path, format!("invalid keys: {error}"), None),
        Ok(keys) => {
            for (name, _) in keys.iter().filter(|(_, key)| key.items.is_empty()) {
                check.fault(&path, format!("key `{name}` has no `items`"), None);
            }
        }
    }
}

/// Checks that a JSON schema compiles. Its regular expressions must not use lookaround or backreferences, and it must not refer to external
/// documents.
pub(crate) fn check_schema(check: &mut Check, path: &str, schema: &Value) {
    if schema.is_null() {
        return;
    }
    if !schema.is_object() {
        check.fault(path, "invalid JSON schema: expected an object", None);
        return;
    }
    let mut references = Vec::new();
    external_references(schema, path, &mut references);
    for (place, target) in references {
        let hint = "move the definition into the schema, under `$defs`";
        let message =
            format!("cannot resolve `$ref` to {target}: the host does not fetch external schemas");
        check.fault(place, message, Some(hint));
    }
    if !check.passed() {
        return;
    }
    if let Err(fault) = validator(schema) {
        let place = format!("{path}{}", fault.instance_path());
        let hint = "patterns do not support lookaround or backreferences";
        check.fault(
            place,
            format!("the schema does not compile: {fault}"),
            Some(hint),
        );
    }
}

/// Collects all references from a schema to other documents.
fn external_references(value: &Value, path: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                let here = format!("{path}/{}", plugin_yaml::json_pointer::escape(key));
                if let ("$ref" | "$dynamicRef", Some(target)) = (key.as_str(), value.as_str())
                    && !target.starts_with('#')
                {
                    found.push((here.clone(), target.to_owned()));
                }
                external_references(value, &here, found);
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                external_references(value, &format!("{path}/{index}"), found);
            }
        }
        _ => {}
    }
}

fn secret(
    check: &mut Check,
    path: &str,
    name: &str,
    property: &Value,
    known: &BTreeMap<&str, &Value>,
) {
    if property.get("default").is_some() {
        let hint = "generate a strong value in `provision` if the user sets none";
        check.fault(
            format!("{path}/default"),
            "a secret option cannot have a default, because all users would share it",
            Some(hint),
        );
    }
    if property.get("type").and_then(Value::as_str) != Some("string") {
        check.fault(
            format!("{path}/type"),
            "a secret option must have type `string`",
            None,
        );
    }
    for suffix in ["File", "Env"] {
        if known.contains_key(format!("{name}{suffix}").as_str()) {
            let message = format!(
                "option `{name}{suffix}` conflicts with the name that the host adds for reading `{name}` from a file or the environment"
            );
            check.fault(path, message, None);
        }
    }
}

/// Checks that an option's default satisfies the schema, because the host uses the default when the user omits the option.
fn check_default(check: &mut Check, schema: &Value, path: &str, name: &str, default: &Value) {
    // Remove `required`, because only the default is checked here and other required options may be missing.
    let mut alone = schema.clone();
    if let Some(map) = alone.as_object_mut() {
        map.remove("required");
    }
    let Ok(validator) = validator(&alone) else {
        return;
    };
    let given = json!({name: default});
    let begins = format!("/{name}");
    let fault = validator
        .iter_errors(&given)
        .find(|error| error.instance_path().to_string().starts_with(&begins));
    if let Some(fault) = fault {
        check.fault(
            format!("{path}/default"),
            format!("the default does not match the schema: {fault}"),
            None,
        );
    }
}

/// Checks the flags that the descriptor adds.
pub fn flags(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("flags");
    let descriptor = subject.descriptor();
    let mut all = flags::added(descriptor);
    all.extend(flags::images(descriptor));
    for flag in flags::reserved(descriptor) {
        let hint = "rename the option; otherwise its value never reaches the plugin";
        let message = format!("--{} is reserved by the host", flag.name);
        check.fault(flag.path, message, Some(hint));
    }
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for flag in &all {
        if flags::TAKEN_LATER.contains(&flag.name.as_str())
            && !flags::SHARED.contains(&flag.name.as_str())
        {
            let message = format!("--{} is reserved by the host in some commands", flag.name);
            let hint = format!(
                "in those commands, the option's flag is --{}",
                flags::longer(&flag.name)
            );
            check.warn(&flag.path, message, Some(&hint));
        }
        let fine = flag.name.starts_with(|c: char| c.is_ascii_lowercase())
            && flag
                .name
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
        if !fine {
            let message = format!(
                "--{} is not a valid flag: expected lowercase letters, digits and `-`",
                flag.name
            );
            check.fault(&flag.path, message, None);
        }
        if let Some(other) = seen.insert(&flag.name, &flag.path) {
            // Allow a duplicate flag in two cases. First, the same role may appear in several releases. Second, a role and a subject kind
            // may share one flag. The flag's value then determines which of the two is meant.
            let part = |path: &str| path.split('/').nth(1).map(ToOwned::to_owned);
            let parts = [part(other), part(&flag.path)].map(Option::unwrap_or_default);
            let fine = parts.iter().all(|part| part == "releases")
                || (parts.contains(&"releases".to_owned()) && parts.contains(&"kinds".to_owned()));
            if !fine {
                let message = format!("--{} is also the flag of {other}", flag.name);
                check.fault(&flag.path, message, None);
            }
        }
    }
    check.detail = seen.len().to_string();
    check
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(schema: &Value) -> Vec<String> {
        let mut check = Check::new("options");
        check_schema(&mut check, "/options", schema);
        check
            .findings
            .into_iter()
            .map(|finding| format!("{} {}", finding.path, finding.message))
            .collect()
    }

    #[test]
    fn a_replaceable_key_needs_a_list_of_items() {
        for (key, is_valid) in [
            (json!({"items": ["a"]}), true),
            (json!({"item": ["a"]}), false),
            (json!("a"), false),
        ] {
            let (mut check, options) = (
                Check::new("options"),
                json!({rotate::KEYWORD: {"key": key}}),
            );
            check_keys(
                &mut check,
                &Descriptor {
                    options,
                    ..Descriptor::default()
                },
            );
            assert_eq!(check.passed(), is_valid, "{key}");
        }
    }

    #[test]
    fn a_schema_reaches_for_nothing_outside_of_itself() {
        let fine = json!({"type": "object", "$defs": {"n": {"type": "integer"}},
            "properties": {"a": {"$ref": "#/$defs/n"}}});
        assert!(found(&fine).is_empty());
        for target in [
            "https://example.com/s.json",
            "file:///etc/passwd",
            "other.json",
        ] {
            let bad = json!({"properties": {"a": {"items": [{"$ref": target}]}}});
            let said = found(&bad);
            assert!(
                said[0].starts_with("/options/properties/a/items/0/$ref "),
                "{said:?}"
            );
            assert!(said[0].contains(target), "{said:?}");
        }
    }

    #[test]
    fn a_pattern_that_may_take_for_ever_is_refused() {
        for pattern in ["(?=a)b", r"(a)\1", "("] {
            let said = found(&json!({"properties": {"a": {"type": "string", "pattern": pattern}}}));
            assert_eq!(said.len(), 1, "{pattern}");
        }
        assert!(found(&json!({"properties": {"a": {"pattern": "^(a|b)+$"}}})).is_empty());
        assert_eq!(found(&json!({"type": "objekt"})).len(), 1);
        assert_eq!(found(&json!(true)).len(), 1);
    }
}
