//! The language-independent parts of a new plugin project.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use serde::Serialize as _;
use serde_json::ser::PrettyFormatter;
use serde_json::{Map, Value, json};

use super::template::{Values, fill};
use crate::role_example::{RoleExample, SubjectExample};
use chain_runtime::flags::kebab;

/// The files of a project, by relative path.
pub type Files = BTreeMap<&'static str, String>;

/// The maximum length of JSON that is written on a single line in generated code. Longer JSON is pretty-printed.
const WIDTH: usize = 62;

/// A new plugin, in any language.
pub struct Project {
    /// The example values that the plugin starts with.
    pub example: RoleExample,
    /// The plugin's descriptor.
    pub descriptor: Descriptor,
    /// The stack's default release. For this release, the generated example commands omit `--release`.
    pub default_release: String,
}

impl Project {
    /// Returns the values that most templates use.
    pub fn values(&self) -> Values {
        let plugin = &self.descriptor;
        let release = plugin.series.first().cloned().unwrap_or_default();
        let release_flag = if release == self.default_release {
            String::new()
        } else {
            format!(" --release {release}")
        };
        let origin = match &self.example.usual_plugin {
            Some(plugin) => format!(" taken from `{plugin}` in a small chain"),
            None => String::new(),
        };
        let image = plugin.images.first().map(|image| image.default.clone());
        Values::from([
            ("name", plugin.name.clone()),
            ("summary", plugin.summary.clone()),
            ("stack", plugin.stack.clone()),
            ("role", plugin.role.clone()),
            ("flag", kebab(&plugin.role)),
            ("release", release),
            ("release_flag", release_flag),
            ("container", plugin.container.clone()),
            ("image", image.unwrap_or_default()),
            ("origin", origin),
        ])
    }

    /// The files that are the same in all languages.
    pub(crate) fn common_files(&self) -> Files {
        let values = self.values();
        let chain = fill(include_str!("templates/chain.yaml.template"), &values);
        let ignored = include_str!("templates/gitignore.template").to_owned();
        Files::from([
            (".gitignore", ignored),
            ("tests/golden/usual/chain.yaml", chain),
        ])
    }

    /// Formats one line for each volume and its mount path.
    pub fn mounts(&self, line: impl Fn(&str, &str) -> String) -> String {
        let mounts = self.example.mounts.iter();
        mounts
            .map(|(volume, path)| line(volume, path) + "\n")
            .collect()
    }

    /// Returns the example facts that the plugin publishes in `phase`, by subject kind. Includes only facts that are equal for all subjects
    /// of a kind.
    pub fn facts(&self, phase: Phase) -> Option<&BTreeMap<String, Value>> {
        self.example.facts.get(&phase)
    }

    /// Whether other plugins use files of this plugin.
    pub(crate) fn has_files(&self) -> bool {
        let mut subjects = self.example.subjects.values();
        subjects.any(|example| !example.files.is_empty())
    }

    /// Whether the plugin renders subjects that have no pod.
    pub(crate) fn renders_without_pod(&self) -> bool {
        let rendered = self.descriptor.on.get(&Phase::Render);
        let mut kinds = rendered.into_iter().flatten();
        kinds.any(|kind| !self.example.pods.contains(kind))
    }

    /// Returns the example values of each subject as JSON, for embedding in the generated project.
    pub fn subjects(&self) -> Value {
        let subjects = self.example.subjects.iter();
        json!(
            subjects
                .map(|(id, example)| (id.clone(), document(example)))
                .collect::<Map<String, Value>>()
        )
    }
}

fn document(example: &SubjectExample) -> Value {
    let mut fields = Map::new();
    fields.insert("facts".to_owned(), json!(example.facts));
    if !example.keep.is_empty() {
        fields.insert("keep".to_owned(), json!(example.keep));
    }
    if !example.files.is_empty() {
        fields.insert("files".to_owned(), json!(example.files));
    }
    Value::Object(fields)
}

/// Formats JSON for a source file: on one line if it is short, otherwise with `indent` spaces per level.
pub fn literal(value: &Value, indent: usize) -> String {
    let line = on_one_line(value);
    if line.len() <= WIDTH {
        line
    } else {
        pretty(value, indent)
    }
}

/// Pretty-prints JSON with `indent` spaces per level.
pub fn pretty(value: &Value, indent: usize) -> String {
    let blanks = vec![b' '; indent];
    let mut out = Vec::new();
    let formatter = PrettyFormatter::with_indent(&blanks);
    // Writing to a vector cannot fail.
    let _ = value.serialize(&mut serde_json::Serializer::with_formatter(
        &mut out, formatter,
    ));
    String::from_utf8_lossy(&out).into_owned()
}

pub(crate) fn on_one_line(value: &Value) -> String {
    match value {
        Value::Array(list) => {
            let items: Vec<String> = list.iter().map(on_one_line).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(map) => {
            let pair =
                |(key, value): (&String, &Value)| format!("{}: {}", json!(key), on_one_line(value));
            format!(
                "{{{}}}",
                map.iter().map(pair).collect::<Vec<_>>().join(", ")
            )
        }
        scalar => scalar.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_on_one_line_as_long_as_it_fits() {
        let short = json!({"port": 1, "all": ["a", true]});
        assert_eq!(literal(&short, 4), r#"{"all": ["a", true], "port": 1}"#);
        let long = json!({"name": "x".repeat(WIDTH)});
        assert!(literal(&long, 4).starts_with("{\n    \"name\": \"xxx"));
    }
}
