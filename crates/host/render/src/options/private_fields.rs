//! Removes private keys from JSON files before the files are stored in `ConfigMap` objects. The schema keyword `x-chain-private-fields`
//! lists the JSON fields that contain private keys.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_model::object::list;
use chain_model::spec::{ChainSpec, Nodes, Services};
use chain_model::state::large_files::next_value;
use chain_model::state::revision::{ConfiguredResult, PublicData, Revision};
use chain_runtime::Note;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::options::bulk::abridge;
use crate::options::file::with_line_break;
use crate::options::properties;
use crate::resolve::Resolved;
use chain_model::object::strings;

/// The schema keyword that lists the private JSON fields of a file option. The host removes these fields before it stores the file.
pub const KEYWORD: &str = "x-chain-private-fields";

/// Returns the options of a schema that declare [`KEYWORD`].
fn declared(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    properties(schema).filter(|(_, property)| property.get(KEYWORD).is_some())
}

/// Normalizes a field name for comparison, so that `private_key` matches `privateKey`.
fn letters(name: &str) -> impl Iterator<Item = u8> {
    let kept = name.bytes().filter(|byte| !b"\"_- ".contains(byte));
    kept.map(|byte| byte.to_ascii_lowercase())
}

/// Returns JSON text without the private fields at any depth, or `None` if it has none. All other text stays unchanged, so no
/// number loses precision.
fn strip(property: &Value, text: &str) -> Option<String> {
    let fields = list(property, &[KEYWORD]);
    let (mut kept, mut rest) = (String::new(), text);
    while let Some((before, quoted)) = rest.find('"').map(|index| rest.split_at(index))
        && let Some((IgnoredAny, after)) = next_value::<IgnoredAny>(quoted)
    {
        let (name, _) = quoted.split_at(quoted.len() - after.len());
        let mut private = fields.iter().filter_map(Value::as_str);
        kept.push_str(before);
        if let Some(value) = after.trim_start().strip_prefix(':')
            && private.any(|field| letters(field).eq(letters(name)))
        {
            // If the private field's value is invalid JSON, drop all remaining text, because the end of the secret is unknown.
            rest = next_value::<IgnoredAny>(value).map_or("", |(_, tail)| tail);
            match rest.trim_start().strip_prefix(',') {
                Some(tail) => rest = tail.trim_start(),
                None => kept.truncate(kept.trim_end().trim_end_matches(',').len()),
            }
        } else {
            kept.push_str(name);
            rest = after;
        }
    }
    kept.push_str(rest);
    (kept.len() < text.len()).then_some(kept)
}

/// Like [`strip`], for the value of an option. Ensures that the result contains a line break, because a value without a line break would be
/// read as a path.
fn strip_option(property: &Value, text: &str) -> Option<String> {
    strip(property, text).map(with_line_break)
}

/// Like [`strip`], for the private fields of all options of a plugin.
pub(super) fn strip_all(schema: &Value, text: &str) -> Option<String> {
    let mut stripped: Option<String> = None;
    for (_, property) in declared(schema) {
        stripped = strip(property, stripped.as_deref().unwrap_or(text)).or(stripped);
    }
    stripped
}

/// Like [`strip_all`], for a base64-encoded file that a plugin's `configure` function produced.
fn strip_file(schema: &Value, encoded: &str) -> Option<String> {
    declared(schema).next()?;
    let text = String::from_utf8(BASE64.decode(encoded).ok()?).ok()?;
    next_value::<IgnoredAny>(&text)?;
    Some(BASE64.encode(strip_all(schema, &text)?))
}

/// Returns the options of the stack, the services, the add-ons and the services of each node.
fn option_maps(spec: &mut ChainSpec) -> Vec<&mut Map<String, Value>> {
    let mut maps = vec![&mut spec.options];
    maps.extend(spec.addons.iter_mut().map(|addon| &mut addon.options));
    for services in spec.services.values_mut() {
        match services {
            Services::Name(_) => {}
            Services::One(service) => maps.push(&mut service.options),
            Services::Many(many) => maps.extend(many.iter_mut().map(|one| &mut one.options)),
        }
    }
    if let Some(Nodes::List(nodes)) = &mut spec.nodes {
        let services = nodes.iter_mut().flat_map(|node| node.services.values_mut());
        maps.extend(services.map(|service| &mut service.options));
    }
    maps
}

/// Removes private fields from the JSON files that are embedded in `spec`. The plugin's `schema` says which fields are private. Returns
/// whether any field was removed.
pub fn remove_from_spec(schema: &Value, spec: &mut ChainSpec) -> bool {
    let mut is_changed = false;
    for options in option_maps(spec) {
        for (name, property) in declared(schema) {
            if let Some(Value::String(text)) = options.get_mut(name)
                && let Some(stripped) = strip_option(property, text)
            {
                *text = stripped;
                is_changed = true;
            }
        }
    }
    is_changed
}

/// Removes private fields from the files that `configure` produced, before the files are exchanged with other parties. Earlier releases
/// stored the files with these fields.
pub fn remove_from_configured(
    resolved: &Resolved,
    mut configured: BTreeMap<String, BTreeMap<String, ConfiguredResult>>,
) -> BTreeMap<String, BTreeMap<String, ConfiguredResult>> {
    for service in resolved.all() {
        let results = configured.values_mut();
        let results = results.filter_map(|by_service| by_service.get_mut(&service.key()));
        for file in results.flat_map(|result| result.files.values_mut()) {
            if let Some(stripped) = strip_file(&service.plugin.descriptor.options, file) {
                *file = stripped;
            }
        }
    }
    configured
}

/// Removes the private fields from all file options. Returns two values. The first is an updated copy of `resolved`, or `None` if nothing
/// changed. The second lists warnings, each with the name of its plugin.
///
/// If the last revision already stores a file with private fields, leaves that file unchanged. The option may be immutable, and a change
/// would restart the pods.
pub(crate) fn remove(
    resolved: &Resolved,
    last: Option<&Revision>,
    public: &PublicData,
) -> (Option<Resolved>, Vec<(String, Note)>) {
    let stored = last.map(|last| strings(&last.spec)).unwrap_or_default();
    let (mut changed, mut warnings) = (None, Vec::new());
    let mut seen = BTreeSet::new();
    for service in resolved.all().chain(resolved.overrides.values()) {
        let (plugin, schema) = (service.plugin.name(), &service.plugin.descriptor.options);
        for (name, property) in declared(schema) {
            let given = service.options.public.get(name).and_then(Value::as_str);
            if !seen.insert((service.key(), name, given)) {
                continue;
            }
            // Search the stored output of `configure` for private fields too. A chain that joined another party has copied that party's
            // file there, even though the option is not set locally.
            let mut is_exposed = public
                .configured
                .values()
                .filter_map(|by_service| by_service.get(&service.key()))
                .flat_map(|result| result.files.values())
                .any(|file| strip_file(schema, file).is_some());
            let stripped = given.and_then(|text| strip_option(property, text));
            if let Some(given) = given {
                let clean = stripped.as_deref().unwrap_or(given);
                let is_same = |text: &&str| strip_option(property, text).as_deref() == Some(clean);
                let wanted = if stored.contains(&given) {
                    given
                } else {
                    stored.iter().copied().find(is_same).unwrap_or(clean)
                };
                is_exposed |= wanted != clean;
                if wanted != given {
                    let request = changed.get_or_insert_with(|| resolved.clone());
                    replace(request, name, property, given, wanted);
                }
            }
            if is_exposed || stripped.is_some() {
                warnings.push((plugin.to_owned(), warning(name, is_exposed)));
            }
        }
    }
    warnings.dedup();
    (changed, warnings)
}

/// Changes the option `name` from the text `old` to the text `new`, in all services and in the spec.
fn replace(resolved: &mut Resolved, name: &str, property: &Value, old: &str, new: &str) {
    let has_old = |map: &Map<String, Value>| map.get(name).and_then(Value::as_str) == Some(old);
    let services = resolved.services.iter_mut().chain([&mut resolved.stack]);
    for service in services.chain(resolved.overrides.values_mut()) {
        let options = &mut service.options;
        if has_old(&options.public) {
            options.public.insert(name.to_owned(), new.into());
            options.abridged.remove(name);
            if let Some(text) = abridge(property, new) {
                options.abridged.insert(name.to_owned(), text.into());
            }
        }
    }
    for options in option_maps(&mut resolved.spec) {
        if has_old(options) {
            options.insert(name.to_owned(), new.into());
        }
    }
}

fn warning(option: &str, is_exposed: bool) -> Note {
    let (message, hint) = if is_exposed {
        (
            format!("the private keys in `{option}` are exposed in the chain's ConfigMaps"),
            "treat these keys as leaked, and stop using them",
        )
    } else {
        (
            format!("the chain stores `{option}` without the private keys in that file"),
            "keep your file if you need these keys",
        )
    };
    Note::warning("private-key", message).hint(hint)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_private_fields_are_removed() {
        let property = json!({KEYWORD: ["privateKey", "seed"]});
        for (text, expected) in [
            (r#"{"seed": "s", "n": 1.10}"#, Some(r#"{"n": 1.10}"#)),
            (r#"[{"n": 1, "PRIVATE_KEY" : 7 }]"#, Some(r#"[{"n": 1 }]"#)),
            (r#"{"seed": {"a": "}"}, "seed": []}"#, Some("{}")),
            (r#"{"n": 1, "seed": "a", "seed": "b"}"#, Some(r#"{"n": 1}"#)),
            (r#"{"n": 1, "seed": 0xab}"#, Some(r#"{"n": 1"#)),
            (r#"{"é": "seed", "seeds": "\"seed\": 1"}"#, None),
        ] {
            assert_eq!(strip(&property, text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn only_configured_files_in_json_are_changed() {
        let schema = json!({"properties": {"ledger": {KEYWORD: ["seed"]}}});
        let stripped = |text: &str| strip_file(&schema, &BASE64.encode(text));
        assert_eq!(stripped(r#"{"seed": "s"}"#), Some(BASE64.encode("{}")));
        assert_eq!(stripped(r#"echo '{"seed": "s"}'"#), None);
    }
}
