//! What the projects of all languages have in common.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use serde::Serialize as _;
use serde_json::ser::PrettyFormatter;
use serde_json::{Map, Value, json};

use super::template::{Values, fill};
use chain_authoring::role_example::{RoleExample, SubjectExample};
use chain_runtime::flags::kebab;

/// The files of a project, by their paths in its folder.
pub type Files = BTreeMap<&'static str, String>;

/// The widest JSON that stands on one line.
const WIDTH: usize = 62;

/// A new plugin, in any language.
pub struct Project {
    /// What it says and gives at first.
    pub example: RoleExample,
    /// Its descriptor.
    pub descriptor: Descriptor,
    /// The stack's default release, for which no flag is needed.
    pub default_release: String,
}

impl Project {
    /// The values that most templates have.
    pub fn values(&self) -> Values {
        let it = &self.descriptor;
        let release = it.series.first().cloned().unwrap_or_default();
        let release_flag = if release == self.default_release {
            String::new()
        } else {
            format!(" --release {release}")
        };
        let origin = match &self.example.usual_plugin {
            Some(plugin) => format!(" taken from `{plugin}` in a small chain"),
            None => String::new(),
        };
        let image = it.images.first().map(|it| it.default.clone());
        Values::from([
            ("name", it.name.clone()),
            ("summary", it.summary.clone()),
            ("stack", it.stack.clone()),
            ("role", it.role.clone()),
            ("flag", kebab(&it.role)),
            ("release", release),
            ("release_flag", release_flag),
            ("container", it.container.clone()),
            ("image", image.unwrap_or_default()),
            ("origin", origin),
        ])
    }

    /// The files that no language changes.
    pub fn common_files(&self) -> Files {
        let values = self.values();
        let chain = fill(include_str!("templates/chain.yaml.template"), &values);
        let ignored = include_str!("templates/gitignore.template").to_owned();
        Files::from([
            (".gitignore", ignored),
            ("tests/golden/usual/chain.yaml", chain),
        ])
    }

    /// Facts that are the same for all subjects of a kind.
    pub fn facts(&self, phase: Phase) -> Option<&BTreeMap<String, Value>> {
        self.example.facts.get(&phase)
    }

    /// Whether others use files of the plugin.
    pub fn has_files(&self) -> bool {
        let mut subjects = self.example.subjects.values();
        subjects.any(|it| !it.files.is_empty())
    }

    /// Whether it renders something about subjects without a pod.
    pub fn renders_without_pod(&self) -> bool {
        let rendered = self.descriptor.on.get(&Phase::Render);
        let mut kinds = rendered.into_iter().flatten();
        kinds.any(|kind| !self.example.pods.contains(kind))
    }

    /// The examples by subject, as the projects store them.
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
    let mut all = Map::new();
    all.insert("facts".to_owned(), json!(example.facts));
    if !example.keep.is_empty() {
        all.insert("keep".to_owned(), json!(example.keep));
    }
    if !example.files.is_empty() {
        all.insert("files".to_owned(), json!(example.files));
    }
    Value::Object(all)
}

/// JSON for a source file: on one line if it is short, else with so many blanks for each level.
pub fn literal(value: &Value, indent: usize) -> String {
    let line = on_one_line(value);
    if line.len() <= WIDTH {
        line
    } else {
        pretty(value, indent)
    }
}

/// JSON on several lines.
pub fn pretty(value: &Value, indent: usize) -> String {
    let blanks = vec![b' '; indent];
    let mut out = Vec::new();
    let formatter = PrettyFormatter::with_indent(&blanks);
    // Memory takes everything.
    let _ = value.serialize(&mut serde_json::Serializer::with_formatter(
        &mut out, formatter,
    ));
    String::from_utf8_lossy(&out).into_owned()
}

fn on_one_line(value: &Value) -> String {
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
