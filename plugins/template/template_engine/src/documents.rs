//! Renders YAML templates so that values cannot change the structure.
//!
//! A template prints a placeholder for each value. The output is parsed, and only then are the placeholders replaced. The YAML
//! parser therefore never sees a value.

use std::rc::Rc;

use minijinja::Value;
use plugin_yaml::{Kind, Mark, Node};
use serde_json::{Map, Value as Json};

use crate::Failure;
use crate::convert::to_text;
use crate::environment::{CLOSE, OPEN, Templates};

/// The documents that one template has rendered.
pub struct Documents<'a> {
    templates: &'a Templates,
    name: &'a str,
    variables: &'a Value,
    nodes: Rc<[Node]>,
    values: Vec<Json>,
}

impl<'a> Documents<'a> {
    pub fn render(
        templates: &'a Templates,
        name: &'a str,
        variables: &'a Value,
    ) -> Result<Self, Failure> {
        let (outline, values) = templates.outline(name, variables)?;
        Ok(Self {
            nodes: templates.parse(name, variables, outline)?,
            templates,
            name,
            variables,
            values,
        })
    }

    /// The documents, with placeholders.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Returns an error message with the template line that produced `mark`.
    pub fn error(&self, mark: Mark, message: &str) -> Failure {
        let location = self.templates.locate(self.name, self.variables, mark);
        format!("{location}: {message}")
    }

    /// Converts a YAML node to JSON, and replaces each placeholder with its value.
    pub fn json(&self, node: &Node) -> Result<Json, Failure> {
        match &node.kind {
            Kind::Scalar { text, plain } if text.contains(OPEN) => {
                fill(text, *plain, &self.values).map_err(|message| self.error(node.mark, message))
            }
            Kind::Scalar { .. } => Ok(node.words()),
            Kind::List(items) => items.iter().map(|item| self.json(item)).collect(),
            Kind::Map(entries) => {
                let mut map = Map::new();
                for entry in entries {
                    let key = interpolate(&entry.key, &self.values)
                        .map_err(|message| self.error(entry.mark, message))?;
                    if map.insert(key, self.json(&entry.value)?).is_some() {
                        return Err(self.error(entry.mark, "duplicate key"));
                    }
                }
                Ok(Json::Object(map))
            }
        }
    }
}

/// Renders a string of `plugin.yaml`. If it is a single expression, the result keeps its type.
pub fn scalar(templates: &Templates, name: &str, variables: &Value) -> Result<Json, Failure> {
    let (outline, values) = templates.outline(name, variables)?;
    fill(&outline, true, &values).map_err(|message| format!("{name}: {message}"))
}

fn value<'a>(index: &str, values: &'a [Json]) -> Option<&'a Json> {
    values.get(index.parse::<usize>().ok()?)
}

/// Replaces the placeholders in a YAML scalar with their values. If the scalar is exactly one unquoted placeholder, the value keeps its
/// type, such as number or list. In all other cases, the result is a string.
fn fill(text: &str, unquoted: bool, values: &[Json]) -> Result<Json, &'static str> {
    let index = text
        .strip_prefix(OPEN)
        .and_then(|rest| rest.strip_suffix(CLOSE));
    match index.and_then(|index| value(index, values)) {
        Some(value) if unquoted => Ok(value.clone()),
        _ => interpolate(text, values).map(Json::String),
    }
}

/// Replaces placeholders with text. Inserted text is not scanned again.
fn interpolate(text: &str, values: &[Json]) -> Result<String, &'static str> {
    const RESERVED: &str = "the character U+E000 is reserved";
    let mut parts = text.split(OPEN);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (index, rest) = part.split_once(CLOSE).ok_or(RESERVED)?;
        result.push_str(&to_text(value(index, values).ok_or(RESERVED)?)?);
        result.push_str(rest);
    }
    Ok(result)
}
