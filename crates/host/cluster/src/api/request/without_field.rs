//! Parses JSON without some of its fields. Skipping a field is much faster than building and dropping it.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// Selects the fields of a JSON object that the parser skips. For a JSON array, the selection applies to each element.
pub(crate) enum Skip {
    /// The field with this name.
    Field(&'static str),
    /// Some fields inside the field with this name.
    Inside(&'static str, &'static [Skip]),
}

/// Skips `metadata.managedFields`, which is the largest part of an object's metadata.
pub(crate) const MANAGED_FIELDS: Skip = Skip::Inside("metadata", &[Skip::Field("managedFields")]);

/// Parses `bytes` without the `skipped` fields. Fails if the JSON is invalid, or if a value on the path to a skipped field is not a
/// map, a list or null.
pub(super) fn parse(bytes: &[u8], skipped: &[Skip]) -> serde_json::Result<Value> {
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let value = Without(skipped).deserialize(&mut json)?;
    json.end()?;
    Ok(value)
}

#[derive(Clone, Copy)]
struct Without<'a>(&'a [Skip]);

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
            let has_key = |(Skip::Field(name) | Skip::Inside(name, _)): &&Skip| *name == key;
            let value = match self.0.iter().find(has_key) {
                Some(Skip::Field(_)) => {
                    fields.next_value::<IgnoredAny>()?;
                    continue;
                }
                Some(Skip::Inside(_, skipped)) => fields.next_value_seed(Without(skipped))?,
                None => fields.next_value()?,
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
    fn only_the_selected_fields_are_skipped() {
        const ITEM: &[Skip] = &[Skip::Inside("a", &[Skip::Field("b")]), Skip::Field("c")];
        let skipped = [Skip::Inside("items", ITEM)];
        let read = |value: Value| parse(value.to_string().as_bytes(), &skipped).unwrap();
        assert_eq!(
            read(json!({"b": 1, "items": [{"a": {"b": [{}], "c": {"b": 2}}, "b": 3}, {"c": 4}]})),
            json!({"b": 1, "items": [{"a": {"c": {"b": 2}}, "b": 3}, {}]})
        );
        assert_eq!(read(json!({"items": null})), json!({"items": null}));
        assert!(parse(b"{} <html>", &skipped).is_err());
    }
}
