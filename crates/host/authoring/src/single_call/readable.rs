//! Converts the JSON of plugin calls to and from a form that is easier to read and edit. In that form, byte arrays are shown as text, and
//! strings that contain JSON are shown as JSON values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map, Value, json};

/// The names of the JSON fields that hold byte arrays in plugin calls. `Bytes` is capitalized because it is an enum variant, used for a
/// file's content.
const BYTES: [&str; 5] = ["Bytes", "body", "bytes", "seed", "stdin"];

/// The names of the fields that hold a JSON-encoded string in plugin calls. The `body` of a rendered fragment is also such a string. It is
/// not listed, because it appears only in outputs and never needs to be converted back.
const JSON: [&str; 6] = ["args", "extra", "facts", "more", "options", "table"];

/// Converts byte lists to text, and JSON strings to JSON values.
pub(super) fn to_people(value: Value) -> Value {
    each_field(value, &|key, value| match value {
        Value::Array(list) if BYTES.contains(&key) => match bytes_in(&list) {
            Some(bytes) => Ok(text_of(&bytes)),
            None => Err(Value::Array(list)),
        },
        Value::String(text) if JSON.contains(&key) || key == "body" => {
            match serde_json::from_str(&text) {
                Ok(inner @ (Value::Object(_) | Value::Array(_))) => Ok(inner),
                _ => Ok(Value::String(text)),
            }
        }
        other => Err(other),
    })
}

/// Reverses [`to_people`].
pub(super) fn to_contract(value: Value) -> Value {
    each_field(value, &|key, value| match value {
        value if BYTES.contains(&key) => match bytes_of(&value) {
            Some(bytes) => Ok(json!(bytes)),
            None => Err(value),
        },
        Value::Object(_) | Value::Array(_) if JSON.contains(&key) => {
            Ok(Value::String(value.to_string()))
        }
        other => Err(other),
    })
}

/// Replaces field values at any depth. If `replace` returns `Err(value)`, recurses into that value.
fn each_field(value: Value, replace: &dyn Fn(&str, Value) -> Result<Value, Value>) -> Value {
    match value {
        Value::Object(map) => {
            let fields = map.into_iter().map(|(key, value)| {
                let value = replace(&key, value).unwrap_or_else(|value| each_field(value, replace));
                (key, value)
            });
            Value::Object(fields.collect::<Map<String, Value>>())
        }
        Value::Array(list) => {
            let items = list.into_iter().map(|value| each_field(value, replace));
            Value::Array(items.collect())
        }
        scalar => scalar,
    }
}

/// Returns bytes as text if they are printable, and otherwise as `{"base64": …}`.
pub(super) fn text_of(bytes: &[u8]) -> Value {
    let is_text = |text: &&str| !text.contains(|c: char| c.is_control() && !c.is_whitespace());
    match std::str::from_utf8(bytes).ok().filter(is_text) {
        Some(text) => json!(text),
        None => json!({"base64": BASE64.encode(bytes)}),
    }
}

/// Decodes a string or a `{"base64": …}` object to bytes.
pub(super) fn bytes_of(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::String(text) => Some(text.clone().into_bytes()),
        Value::Object(map) => BASE64.decode(map.get("base64")?.as_str()?).ok(),
        _ => None,
    }
}

fn bytes_in(list: &[Value]) -> Option<Vec<u8>> {
    let byte = |value: &Value| u8::try_from(value.as_u64()?).ok();
    list.iter().map(byte).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_people_read_can_be_given_back() {
        let contract = json!({
            "options": r#"{"port":1,"extra":{"a":"b"}}"#,
            "files": [{"name": "a", "bytes": [104, 105]}, {"name": "b", "bytes": [0, 255]}],
            "seed": [],
            "now_ms": 7,
        });
        let shown = to_people(contract.clone());
        assert_eq!(
            shown,
            json!({
                "options": {"port": 1, "extra": {"a": "b"}},
                "files": [{"name": "a", "bytes": "hi"}, {"name": "b", "bytes": {"base64": "AP8="}}],
                "seed": "",
                "now_ms": 7,
            })
        );
        let mut back = to_contract(shown);
        // The round trip may reorder JSON keys, so compare the parsed value.
        let options: Value = serde_json::from_str(back["options"].as_str().unwrap()).unwrap();
        assert_eq!(options["extra"]["a"], "b");
        back["options"] = contract["options"].clone();
        assert_eq!(back, contract);
    }

    #[test]
    fn a_fragment_and_a_files_content_are_read_at_a_glance() {
        let rendered = json!({
            "fragments": [{"place": "Pod", "body": r#"{"spec":{}}"#}],
            "files": [{"name": "a", "content": {"Bytes": [97, 10]}}],
        });
        let shown = to_people(rendered);
        assert_eq!(shown["fragments"][0]["body"], json!({"spec": {}}));
        assert_eq!(shown["files"][0]["content"]["Bytes"], "a\n");
    }
}
