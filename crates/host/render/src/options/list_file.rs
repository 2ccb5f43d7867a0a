//! List options whose only entry may name a file with the entries.

use chain_model::object::text;
use chain_model::spec::LoadedSpec;
use serde_json::Value;

use super::{OptionFault, fault, read, validator};

/// The keyword of such an option. Its value describes an entry, such as `a URL`.
pub const KEYWORD: &str = "x-chain-list-file";

/// Returns the entries of the option, from its file if it names one.
pub(super) fn entries(
    name: &str,
    value: &Value,
    property: &Value,
    loaded: &LoadedSpec,
) -> Result<Value, OptionFault> {
    let given = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    let items = property
        .get("items")
        .filter(|_| !given.is_empty() && !value.is_null());
    let Some(items) = items.and_then(|schema| validator(schema).ok()) else {
        return Ok(value.clone());
    };
    let file = match given {
        [only @ Value::String(path)] if !items.is_valid(only) => loaded.user_input(name, path),
        _ => None,
    };
    let (entries, source) = match file.filter(|file| file.path().exists()) {
        Some(file) => {
            let words = plugin_yaml::word_list(&read(&file, name, property)?);
            let entries = words.into_iter().map(Value::from).collect();
            (entries, format!(" of `{}`", file.text()))
        }
        None => (given.to_vec(), String::new()),
    };
    // The message omits the entry, because the wrong file may contain a key.
    let Some(index) = entries.iter().position(|entry| !items.is_valid(entry)) else {
        return Ok(entries.into());
    };
    let (number, expected) = (index.saturating_add(1), text(property, &[KEYWORD]));
    let message = format!("option `{name}`: entry {number}{source} is not {expected}");
    Err(OptionFault {
        hint: source
            .is_empty()
            .then(|| "list the entries, or name one existing file that lists them".to_owned()),
        ..fault(format!("/{name}"), message)
    })
}
