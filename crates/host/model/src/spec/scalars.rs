//! Corrects the types of scalar values under the keys that a stack lists in `x-chain-scalars`.
//!
//! The file is parsed before its stack is known, so the first pass guesses the types: `1.10` stays text, and `0x1F` becomes 31. The first
//! guess is wrong in a JSON document, such as a database index. The second guess is wrong in text, such as an environment variable.

use std::collections::BTreeMap;

use plugin_yaml::{Kind, Node};
use serde::Deserialize;
use serde_json::Value;

use super::LoadedSpec;

/// The schema keyword with which a stack declares how to read unquoted YAML values. It appears at the top level of the stack's option
/// schema.
const KEYWORD: &str = "x-chain-scalars";

/// The YAML keys for which a stack declares how to read unquoted values. The declaration is per subject kind, and applies at any nesting
/// depth.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct DeclaredKeys {
    /// Under these YAML keys, an unquoted number is read as a number.
    json: Vec<String>,
    /// Under these YAML keys, every value is read as a string, exactly as written.
    text: Vec<String>,
}

/// One value in the file, with two interpretations: the parser's guess, and the correct value according to the stack's declaration.
struct Reading<'a> {
    key: &'a str,
    guessed: Value,
    correct: Value,
}

impl DeclaredKeys {
    /// Searches `node` recursively for the YAML keys that the stack declares. Adds the guessed and the correct value of each match to
    /// `readings`, in list order.
    fn collect<'a>(&self, node: &'a Node, readings: &mut Vec<Reading<'a>>) {
        if let Kind::List(items) = &node.kind {
            for item in items {
                self.collect(item, readings);
            }
        }
        for entry in node.entries() {
            let correct = if self.json.contains(&entry.key) {
                entry.value.typed()
            } else if self.text.contains(&entry.key) {
                entry.value.verbatim()
            } else {
                self.collect(&entry.value, readings);
                continue;
            };
            readings.push(Reading {
                key: &entry.key,
                guessed: entry.value.words(),
                correct,
            });
        }
    }
}

/// Replaces each guessed value with its correct value from `readings`. Finds each value by its content instead of its position, because
/// flags may have added, removed or reordered entries.
fn correct(value: &mut Value, readings: &mut Vec<Reading<'_>>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| correct(item, readings)),
        Value::Object(entries) => {
            for (key, value) in entries {
                let is_same =
                    |reading: &Reading<'_>| reading.key == key && reading.guessed == *value;
                match readings.iter().position(is_same) {
                    Some(index) => *value = readings.remove(index).correct,
                    None => correct(value, readings),
                }
            }
        }
        _ => {}
    }
}

impl LoadedSpec {
    /// Reads some values from the file again, this time with their declared types. The stack's option `schema` lists the affected keys
    /// under `x-chain-scalars`.
    pub fn read_declared_scalars(&mut self, schema: &Value) {
        let declared = schema
            .get(KEYWORD)
            .map(BTreeMap::<String, DeclaredKeys>::deserialize);
        for (kind, keys) in declared.and_then(Result::ok).unwrap_or_default() {
            let Some(entries) = self.file.spec.kinds.get_mut(&kind) else {
                continue;
            };
            let Ok(tree) = Node::parse(&self.text) else {
                return;
            };
            if let Some(node) = tree.get("spec").and_then(|spec| spec.single().get(&kind)) {
                let mut readings = Vec::new();
                keys.collect(node, &mut readings);
                correct(entries, &mut readings);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::spec::RawFile;

    fn entries(list: &str) -> Value {
        let raw = RawFile {
            path: "chain.yaml".into(),
            text: format!("spec:\n  apps: {list}\n"),
        };
        let mut loaded = LoadedSpec::parse(raw).unwrap();
        loaded.read_declared_scalars(
            &json!({KEYWORD: {"apps": {"json": ["data"], "text": ["env"]}}}),
        );
        loaded.file.spec.kinds.remove("apps").unwrap()
    }

    #[test]
    fn numbers_in_a_json_key_are_numbers() {
        let list = "[{parts: [{data: [9.90, 1e6, -2.50, 1E-3, 7, 100000000000000000000, '9.90', 1.2.3, 007]}], version: 1.10}]";
        let data = json!([9.9, 1e6, -2.5, 0.001, 7, 1e20, "9.90", "1.2.3", "007"]);
        assert_eq!(
            entries(list),
            json!([{"parts": [{"data": data}], "version": "1.10"}])
        );
    }

    #[test]
    fn entries_that_differ_only_in_quotes_stay_different() {
        assert_eq!(
            entries("[{data: '9.90'}, {data: 9.90}]"),
            json!([{"data": "9.90"}, {"data": 9.9}])
        );
    }

    #[test]
    fn scalars_in_a_text_key_keep_their_spelling() {
        assert_eq!(
            entries("[{env: {A: 0x1F, B: +49, C: True, D: 1.0, E: }, count: 0x1F}]"),
            json!([{"env": {"A": "0x1F", "B": "+49", "C": "True", "D": "1.0", "E": null}, "count": 31}])
        );
    }
}
