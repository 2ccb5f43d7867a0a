//! Supports list options that can be read from a file. The user passes either the list entries, or the path of one file that contains them.

use chain_model::object::text;
use chain_model::spec::LoadedSpec;
use serde_json::Value;

use super::{OptionFault, fault, read, validator};

/// The schema keyword that lets a list option be read from a file. Its value describes one entry for error messages, such as `a URL`.
pub const KEYWORD: &str = "x-chain-list-file";

/// Returns the entries of a list option. If the value is the path of a file, reads the entries from that file.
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
    // Report an invalid entry by its position, not by its text. The user may have passed the wrong file, and that file may contain a
    // private key.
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
