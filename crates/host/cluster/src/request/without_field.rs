//! Reads JSON without one of its fields, which is passed over instead of being built and dropped.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// The JSON of `bytes` without the field at `path`. A list on the way stands for each of its entries.
///
/// # Errors
/// It is no JSON, or something on the way is neither a map, a list nor null.
pub(super) fn parse(bytes: &[u8], path: &[&str]) -> serde_json::Result<Value> {
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let value = Without(path).deserialize(&mut json)?;
    json.end()?;
    Ok(value)
}

#[derive(Clone, Copy)]
struct Without<'a>(&'a [&'a str]);

impl<'de> DeserializeSeed<'de> for Without<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Value, D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Without<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map or a list")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| entries.next_element_seed(self).transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(key) = fields.next_key::<String>()? {
            let value = match self.0 {
                [last] if *last == key => {
                    fields.next_value::<IgnoredAny>()?;
                    continue;
                }
                [first, rest @ ..] if *first == key => fields.next_value_seed(Without(rest))?,
                _ => fields.next_value()?,
            };
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_field_at_the_path_is_left_out() {
        let read =
            |value: Value| parse(value.to_string().as_bytes(), &["items", "a", "b"]).unwrap();
        assert_eq!(
            read(json!({"b": 1, "items": [{"a": {"b": [{}], "c": {"b": 2}}, "b": 3}, {}]})),
            json!({"b": 1, "items": [{"a": {"c": {"b": 2}}, "b": 3}, {}]})
        );
        assert_eq!(read(json!({"items": null})), json!({"items": null}));
        assert!(parse(b"{} <html>", &["a"]).is_err());
    }
}
