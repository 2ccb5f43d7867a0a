//! Conversion between nodes and JSON.

use std::rc::Rc;

use serde_json::Value as Json;

use crate::{Entry, Kind, Mark, Node};

impl Node {
    /// Converts the node to JSON. Unquoted scalars that look like numbers or booleans get those types.
    pub fn json(&self) -> Json {
        match &self.kind {
            Kind::List(items) => Json::Array(items.iter().map(|item| item.json()).collect()),
            Kind::Map(entries) => Json::Object(
                entries
                    .iter()
                    .map(|entry| (entry.key.clone(), entry.value.json()))
                    .collect(),
            ),
            Kind::Scalar { .. } if self.is_null() => Json::Null,
            Kind::Scalar { text, plain: true } => {
                let number = (!text.starts_with("0x")).then(|| self.number()).flatten();
                match (number, self.boolean()) {
                    (Some(number), _) => Json::from(number),
                    (None, Some(boolean)) => Json::from(boolean),
                    (None, None) => Json::from(text.as_str()),
                }
            }
            Kind::Scalar { text, .. } => Json::from(text.as_str()),
        }
    }

    /// Converts the node to JSON like [`read`](Node::read), but keeps some numbers as strings. A number stays a string if the conversion
    /// would lose digits, as with the version `1.10`. Use this if the consumer knows the expected type of each value.
    pub fn words(&self) -> Json {
        self.map_scalars(&|node, text| match node.read() {
            Ok(Json::Number(number)) if number.is_f64() && number.to_string() != text => {
                Json::from(text)
            }
            Ok(value) => value,
            Err(_) => Json::from(text),
        })
    }

    /// Converts the node to JSON. Every unquoted number becomes a JSON number, including `9.90` and `1e6`. Integers beyond 64 bits become
    /// floating-point numbers, as they would in a JSON file.
    pub fn typed(&self) -> Json {
        self.map_scalars(&|node, text| match node.read() {
            Ok(Json::String(_)) if matches!(node.kind, Kind::Scalar { plain: true, .. }) => {
                let number = text.parse::<serde_json::Number>();
                number.map_or_else(|_| Json::from(text), Json::Number)
            }
            Ok(value) => value,
            Err(_) => Json::from(text),
        })
    }

    /// Converts the node to JSON. Every scalar except null becomes a string with its original text, such as `0x1F` or `+49`.
    pub fn verbatim(&self) -> Json {
        self.map_scalars(&|node, _| node.text().into())
    }

    fn map_scalars(&self, convert: &dyn Fn(&Self, &str) -> Json) -> Json {
        match &self.kind {
            Kind::List(items) => items.iter().map(|item| item.map_scalars(convert)).collect(),
            Kind::Map(entries) => entries
                .iter()
                .map(|entry| (entry.key.clone(), entry.value.map_scalars(convert)))
                .collect(),
            Kind::Scalar { text, .. } => convert(self, text),
        }
    }

    /// Converts JSON to a YAML node. A stack plugin receives parts of the user's file as JSON. After this conversion, the plugin can
    /// deserialize those parts with [`read`](Node::read). The resulting nodes have no line or column, so errors identify a value by its
    /// JSON pointer.
    pub fn of_json(value: &Json) -> Rc<Self> {
        let plain = |text: String| Kind::Scalar { text, plain: true };
        Self::without_mark(match value {
            Json::Null => plain(String::new()),
            Json::Bool(value) => plain(value.to_string()),
            Json::Number(number) => plain(number.to_string()),
            Json::String(text) => Kind::Scalar {
                text: text.clone(),
                plain: false,
            },
            Json::Array(items) => Kind::List(items.iter().map(Self::of_json).collect()),
            Json::Object(entries) => {
                let entry = |(key, value): (&String, &Json)| Entry {
                    key: key.clone(),
                    mark: Mark::START,
                    value: Self::of_json(value),
                };
                Kind::Map(entries.iter().map(entry).collect())
            }
        })
    }
}
