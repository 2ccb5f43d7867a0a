//! Expands variables as Docker Compose does, with the values from the `.env` file that Fablo generates.

use chain_plugin_sdk::Diagnostics;

use super::{CA_TAG, Global};
use crate::convert::notes::Notes;
use crate::convert::place::Place;

/// The maximum number of variables in a value. It bounds the recursion.
const MAX_VARIABLES: usize = 32;

/// Expands the variables in `text`. Fails if a variable can only come from the user's environment, which plugins cannot read.
pub fn expand(
    text: &str,
    place: &Place<'_>,
    global: &Global<'_>,
    notes: &mut Notes,
) -> Result<String, Diagnostics> {
    let is_bounded = text.matches('$').count() <= MAX_VARIABLES;
    let Some(expanded) = is_bounded
        .then(|| substitute(text, global.version))
        .flatten()
    else {
        let message = "a variable is invalid or has no value; environment variables are not read";
        return Err(notes.refuse(
            place,
            message,
            "write the value, or add a default: `${NAME:-VALUE}`",
        ));
    };
    if expanded != text {
        notes.inform(
            place,
            &format!("expanded to `{expanded}`; environment variables are not read"),
        );
    }
    Ok(expanded)
}

fn substitute(mut text: &str, version: &str) -> Option<String> {
    let mut expanded = String::new();
    while let Some((before, rest)) = text.split_once('$') {
        expanded.push_str(before);
        if let Some(after) = rest.strip_prefix('$') {
            expanded.push('$');
            text = after;
            continue;
        }
        let (expression, after) = match rest.strip_prefix('{') {
            Some(inner) => split_at_closing_brace(inner)?,
            None => split_name(rest),
        };
        let (name, modifier) = split_name(expression);
        // `${A:-B}` and `${A-B}` differ only for an empty variable, and no variable here is empty. So ignore the colon.
        let mut modifier = modifier.strip_prefix(':').unwrap_or(modifier).chars();
        let value = match (modifier.next(), variable(name, version)) {
            (None | Some('-' | '?'), Some(value)) => value,
            (Some('-'), None) | (Some('+'), Some(_)) => substitute(modifier.as_str(), version)?,
            (Some('+'), None) => String::new(),
            _ => return None,
        };
        expanded.push_str(&value);
        text = after;
    }
    Some(expanded + text)
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    text.split_at(end.unwrap_or(text.len()))
}

fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    text.split_once(|letter: char| {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        depth == 0
    })
}

/// The value that Fablo gives a variable for this Fabric version.
fn variable(name: &str, version: &str) -> Option<String> {
    let series = version.split('.').take(2).collect::<Vec<_>>().join(".");
    let value = match name {
        "CHAINCODES_BASE_DIR" => ".",
        "FABRIC_VERSION" | "FABRIC_CCENV_VERSION" | "FABRIC_BASEOS_VERSION" => version,
        "FABRIC_CA_VERSION" => CA_TAG,
        "FABRIC_NODEENV_VERSION" if matches!(version, "2.4" | "2.4.1") => "2.4.2",
        "FABRIC_NODEENV_VERSION" | "FABRIC_JAVAENV_VERSION" if version.starts_with("3.") => "2.5",
        "FABRIC_NODEENV_VERSION" | "FABRIC_JAVAENV_VERSION" => series.as_str(),
        _ => return None,
    };
    Some(value.to_owned())
}
