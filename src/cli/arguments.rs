//! Parses `NAME=VALUE` words into the arguments of an operation. If only one argument is required, its name may be omitted.

use anyhow::bail;
use chain_diagnostic::{Text, diagnostic};
use serde_json::{Map, Value};

use crate::ui::sanitize;
use chain_render::options::{describe_violation, from_text, validator};

/// Parses `words` according to the operation's JSON schema.
///
/// Fails if a word needs the form `NAME=VALUE` but has no name, or if a value violates the schema. The error lists all arguments of the
/// operation.
pub fn arguments(schema: &Value, words: &[String]) -> anyhow::Result<Value> {
    let properties = schema.get("properties").and_then(Value::as_object);
    let mut values = Map::new();
    for word in words {
        let is_known = |name: &str| properties.is_some_and(|known| known.contains_key(name));
        let (name, text) = match (split_name(word, is_known), positional(schema)) {
            (Some(named), _) => named,
            (None, Some(name)) if !values.contains_key(name) => (name, word.as_str()),
            (None, Some(name)) => {
                bail!(
                    diagnostic!("argument `{word}`: `{name}` is already set; expected NAME=VALUE")
                        .hint(arguments_hint(schema))
                )
            }
            (None, None) => bail!(
                diagnostic!("argument `{word}`: expected NAME=VALUE").hint(arguments_hint(schema))
            ),
        };
        let property = properties.and_then(|known| known.get(name)).cloned();
        let value = from_text(&property.unwrap_or_default(), text);
        values.insert(name.to_owned(), value);
    }
    let value = Value::Object(values);
    if !schema.is_null() {
        let validator = validator(schema)
            .map_err(|error| anyhow::anyhow!("the operation's schema is invalid: {error}"))?;
        // A misspelled name also leaves its argument missing, so report the name first.
        let errors = validator.iter_errors(&value);
        if let Some(error) =
            errors.min_by_key(|error| error.schema_path().as_str().ends_with("/required"))
        {
            let path = error.instance_path().to_string();
            let name = path.trim_start_matches('/').replace('/', ".");
            let name = if name.is_empty() {
                name
            } else {
                format!("{name}: ")
            };
            bail!(
                diagnostic!("arguments: {name}{}", describe_violation(&error, schema))
                    .hint(arguments_hint(schema))
            );
        }
    }
    Ok(value)
}

/// Splits `NAME=VALUE`, if the text before the first `=` is a valid name.
fn split_name(word: &str, is_known: impl Fn(&str) -> bool) -> Option<(&str, &str)> {
    let (name, text) = word.trim_start_matches("--").split_once('=')?;
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    let is_word = name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_valid);
    (is_word || is_known(name)).then_some((name, text))
}

/// Returns the argument that the user may pass without `NAME=`. The schema can specify it in `x-chain-positional`. By default, it is the
/// required argument, if there is exactly one.
pub fn positional(schema: &Value) -> Option<&str> {
    if let Some(name) = schema.get("x-chain-positional") {
        return name.as_str();
    }
    match schema.get("required")?.as_array()?.as_slice() {
        [one] => one.as_str(),
        _ => None,
    }
}

/// Returns a hint that lists the arguments of an operation, one per line.
fn arguments_hint(schema: &Value) -> Text {
    let properties = schema.get("properties").and_then(Value::as_object);
    let Some(properties) = properties.filter(|known| !known.is_empty()) else {
        return "the operation takes no arguments".into();
    };
    let required = schema.get("required").and_then(Value::as_array);
    let is_required =
        |name: &str| required.is_some_and(|names| names.iter().any(|required| required == name));
    let widest = properties.keys().map(String::len).max().unwrap_or(0);
    let mut lines = vec!["the operation accepts:".to_owned()];
    for (name, property) in properties {
        let about = property.get("description").and_then(Value::as_str);
        let about = sanitize::one_line(about.unwrap_or_default());
        let must = match (is_required(name), positional(schema) == Some(name.as_str())) {
            (true, true) => " (required; the name may be omitted)",
            (true, false) => " (required)",
            (false, true) => " (the name may be omitted)",
            (false, false) => "",
        };
        let name = sanitize::one_line(name);
        let line = format!(
            "  {:<width$}   {about}{must}",
            name + "=",
            width = widest + 1
        );
        lines.push(line.trim_end().to_owned());
    }
    chain_diagnostic::lines(lines).message
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use serde_json::json;

    use super::*;

    fn refused(schema: &Value, words: &[&str]) -> String {
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        arguments(schema, &words).unwrap_err().with_hints()
    }

    #[test]
    fn an_error_lists_the_accepted_arguments() {
        let schema = json!({
            "type": "object", "additionalProperties": false, "required": ["call"],
            "properties": {
                "call": {"type": "string", "description": "function and\narguments"},
                "init": {"type": "boolean"},
            },
        });
        let read = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            arguments(&schema, &words).unwrap()
        };
        let both = json!({"call": "a b", "init": true});
        assert_eq!(read(&["call=a b", "--init=true"]), both);
        assert_eq!(read(&["init=true", "a b"]), both, "it needs no name");
        let list = r#"["Set","a=b"]"#;
        assert_eq!(
            read(&[list]),
            json!({"call": list}),
            "`=` makes no name of it"
        );
        let takes = "\nhint: the operation accepts:\n  call=   function and arguments (required; the name may be omitted)\n  init=";
        for (words, expected) in [
            (
                &["cal=x"][..],
                "arguments: unknown field `cal`; did you mean `call`?",
            ),
            (
                &["call=x", "init=2"],
                "arguments: init: `2`: expected true or false",
            ),
            (
                &["call=x", "y"],
                "argument `y`: `call` is already set; expected NAME=VALUE",
            ),
            (&[], "arguments: `call` is missing"),
        ] {
            let text = refused(&schema, words);
            assert_eq!(text, format!("{expected}{takes}"));
        }
        let two = json!({"required": ["a", "b"], "properties": {"a": {}, "b": {}}});
        assert!(refused(&two, &["x"]).starts_with("argument `x`: expected NAME=VALUE"));
        let none = json!({"type": "object", "additionalProperties": false});
        assert!(refused(&none, &["a=1"]).ends_with("the operation takes no arguments"));
    }
}
