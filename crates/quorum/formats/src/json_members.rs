//! Splits a JSON object into its members without parsing their values, so that large numbers keep all their digits.

use serde::de::{DeserializeOwned, Error as _, IgnoredAny};

/// Returns each key of the object in `text` with the text of its value, in file order. Fails if `text` is not a JSON object.
pub fn members(text: &str) -> Result<Vec<(String, &str)>, serde_json::Error> {
    serde_json::from_str::<IgnoredAny>(text)?;
    let mut rest = text
        .trim_start()
        .strip_prefix('{')
        .ok_or_else(|| serde_json::Error::custom("expected a JSON object"))?;
    let mut members = Vec::new();
    while !rest.trim_start().starts_with('}') {
        let (key, _) = take::<String>(&mut rest, ',')?;
        let (_, value) = take::<IgnoredAny>(&mut rest, ':')?;
        members.push((key, value));
    }
    Ok(members)
}

/// Parses the next JSON value from the remaining input (`rest`), and advances the input past it. Skips a separator before the value, if
/// there is one. Returns the parsed value and its original text.
fn take<'a, T: DeserializeOwned>(
    rest: &mut &'a str,
    separator: char,
) -> Result<(T, &'a str), serde_json::Error> {
    let text = rest.trim_start().trim_start_matches(separator).trim_start();
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<T>();
    let value = values
        .next()
        .ok_or_else(|| serde_json::Error::custom("expected a JSON value"))??;
    let (taken, after) = text.split_at(values.byte_offset());
    *rest = after;
    Ok((value, taken))
}

/// Writes members as an object, one member per line. Values keep their text.
#[must_use]
pub fn object(members: &[(String, &str)]) -> String {
    let line = |(key, value): &(String, &str)| {
        format!("  {}: {value}", serde_json::Value::from(key.as_str()))
    };
    let lines: Vec<String> = members.iter().map(line).collect();
    format!("{{\n{}\n}}\n", lines.join(",\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_their_text() {
        let text = r#" { "a" : 100000000000000000000000001,"b\"":{"c":["}"]} , "d":true}"#;
        assert_eq!(
            object(&members(text).unwrap()),
            "{\n  \"a\": 100000000000000000000000001,\n  \"b\\\"\": {\"c\":[\"}\"]},\n  \"d\": true\n}\n"
        );
        assert!(members("{ }").unwrap().is_empty());
        for invalid in ["", "[]", "{", "{\"a\": 1,}", "{} {}"] {
            assert!(members(invalid).is_err(), "{invalid}");
        }
    }
}
