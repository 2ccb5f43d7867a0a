//! Resolves name conflicts between the host's keys and a stack's keys under `spec`. The host added these keys after the first release, so a
//! stack may already use the same names.
//!
//! In a conflict, the stack's key wins. The host's setting is always available as `chain.dev/KEY`. A spec is parsed before its stack is
//! known, so a key without that prefix is first read as the host's setting. [`ChainSpec::yield_keys`] corrects that later.

use std::collections::BTreeMap;
use std::mem::take;
use std::rc::Rc;

use plugin_yaml::{Kind, Node};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use super::ChainSpec;
use super::chain_spec::SHARED_KEYS;
use super::origin::ForeignTexts;

/// The prefix that marks a YAML key as a host setting, as in `chain.dev/addons`. A stack cannot use a key with this prefix.
pub const PREFIX: &str = "chain.dev/";

/// Returns the names of all host settings that may conflict with a stack's YAML keys.
pub fn keys() -> impl Iterator<Item = &'static str> {
    SHARED_KEYS.into_iter()
}

/// Returns whether `key` is the name of a host setting that may conflict with a stack's YAML key.
pub fn is_shared(key: &str) -> bool {
    keys().any(|shared| shared == key)
}

/// Adds the prefix `chain.dev/` to a setting's name. The prefixed name never conflicts with a stack's YAML keys.
pub fn qualified(key: &str) -> String {
    format!("{PREFIX}{key}")
}

/// Returns the value of a host setting in a stored spec. Looks for `chain.dev/KEY` first, and then for `KEY`.
pub fn host_value<'a>(spec: &'a Value, key: &str) -> Option<&'a Value> {
    spec.get(qualified(key)).or_else(|| spec.get(key))
}

/// Returns a copy of a chain file with some entries under `spec` removed. An entry stays if `is_kept` returns true for its YAML key.
pub(super) fn with_spec_keys(file: &Node, is_kept: impl Fn(&str) -> bool) -> Node {
    let mut file = file.clone();
    if let Kind::Map(entries) = &mut file.kind
        && let Some(spec) = entries.iter_mut().find(|entry| entry.key == "spec")
        && let Kind::Map(keys) = &mut Rc::make_mut(&mut spec.value).kind
    {
        keys.retain(|entry| is_kept(&entry.key));
    }
    file
}

impl ChainSpec {
    /// Parses a spec that comes from stored state or from a plugin. Marks all its values as untrusted, so they are never used as local file
    /// paths.
    ///
    /// A value that is invalid for a host setting is accepted if the stack may use the same YAML key. Any other invalid value is an error.
    pub fn from_json(mut spec: Value) -> Result<Self, serde_json::Error> {
        let foreign = ForeignTexts::of(&spec);
        let mut short = Vec::new();
        if let Some(fields) = spec.as_object_mut() {
            for key in keys() {
                let has_both = fields.contains_key(&qualified(key));
                fields.retain(|name, value| !value.is_null() || *name != qualified(key));
                let Some(value) = fields.get(key).cloned() else {
                    continue;
                };
                let is_of_stack =
                    has_both || serde_json::from_value::<Self>(json!({key: value})).is_err();
                if is_of_stack {
                    fields.remove(key);
                }
                short.push((key, value, is_of_stack));
            }
        }
        let mut parsed: Self = serde_json::from_value(spec)?;
        parsed.note_short_keys(short);
        parsed.origins.foreign = foreign;
        Ok(parsed)
    }

    /// Stores the values of the settings that were written without the prefix `chain.dev/`. Each entry has the YAML key, the value, and a
    /// boolean. The boolean is true if the value can only be meant for the stack.
    pub(super) fn note_short_keys(&mut self, short: Vec<(&str, Value, bool)>) {
        for (key, value, is_of_stack) in short {
            let values = if is_of_stack {
                &mut self.kinds
            } else {
                &mut self.origins.undecided
            };
            values.insert(key.to_owned(), value);
        }
    }

    /// Resolves name conflicts in favor of the stack. `of_stack` lists the stack's YAML keys. If such a key was parsed as a host setting,
    /// moves its value to the stack and resets the host setting.
    pub fn yield_keys<'a>(&mut self, of_stack: impl Iterator<Item = &'a str>) {
        for key in of_stack.filter(|key| is_shared(key)) {
            self.origins.of_stack.insert(key.to_owned());
            let Some(value) = self.origins.undecided.remove(key) else {
                continue;
            };
            self.kinds.insert(key.to_owned(), value);
            if let Ok(Value::Object(mut fields)) = self.host_fields()
                && fields.remove(key).is_some()
                && let Ok(reset) = serde_json::from_value(Value::Object(fields))
            {
                *self = Self {
                    kinds: take(&mut self.kinds),
                    origins: take(&mut self.origins),
                    ..reset
                };
            }
        }
    }

    /// Serializes the host's keys, without the stack's keys.
    fn host_fields(&self) -> serde_json::Result<Value> {
        let of_host = Self {
            kinds: BTreeMap::new(),
            ..self.clone()
        };
        Self::serialize(&of_host, serde_json::value::Serializer)
    }

    /// Returns whether the spec has an invalid host setting. An invalid value does not count if the stack uses the same YAML key.
    pub(super) fn has_stray_key(&self) -> bool {
        keys().any(|key| self.kinds.contains_key(key) && !self.origins.of_stack.contains(key))
    }
}

impl<'de> Deserialize<'de> for ChainSpec {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::deserialize(from)
    }
}

/// Serializes the spec. If the stack uses the same key as a host setting, also writes the key `chain.dev/KEY`, even if that setting has no
/// value. This lets readers parse the spec without knowing the stack.
impl Serialize for ChainSpec {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let is_of_stack =
            |key: &&str| self.kinds.contains_key(*key) || self.origins.of_stack.contains(*key);
        if !keys().any(|key| is_of_stack(&key)) {
            return Self::serialize(self, to);
        }
        let mut spec = self.host_fields().map_err(serde::ser::Error::custom)?;
        if let Some(fields) = spec.as_object_mut() {
            for key in keys().filter(is_of_stack) {
                let value = fields.remove(key).unwrap_or_default();
                fields.insert(qualified(key), value);
            }
            fields.extend(self.kinds.clone());
        }
        spec.serialize(to)
    }
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use std::collections::BTreeSet;

    use super::*;
    use crate::spec::{LoadedSpec, RawFile};

    fn load(spec: &Value) -> LoadedSpec {
        LoadedSpec::parse(RawFile {
            path: "chain.yaml".into(),
            text: json!({"spec": spec}).to_string(),
        })
        .unwrap()
    }

    #[test]
    fn a_stack_gets_its_key_whether_or_not_the_host_could_read_the_value() {
        for key in keys() {
            for value in [
                json!(2),
                json!(["a"]),
                json!([{"name": "a"}]),
                json!({"a": {}}),
                json!({}),
                json!("openshift"),
            ] {
                let written = json!({key: value});
                for mut spec in [
                    load(&written).file.spec,
                    ChainSpec::from_json(written).unwrap(),
                ] {
                    spec.yield_keys([key].into_iter());
                    assert_eq!(json!(spec), json!({key: value, qualified(key): null}));
                    assert_eq!(ChainSpec::from_json(json!(spec)).unwrap(), spec);
                    assert_eq!(load(&json!(spec)).file.spec, spec);
                }
            }
        }
    }

    #[test]
    fn an_invalid_setting_of_the_host_is_still_reported() {
        let error = load(&json!({"routes": {"gatewy": "a"}}))
            .check()
            .unwrap_err()
            .with_hints();
        assert!(
            error.starts_with("chain.yaml:1: ") && error.contains("did you mean `gateway`?"),
            "{error}"
        );
    }

    #[test]
    fn every_key_since_the_first_release_is_shared() {
        let first = "stack release nodes options services storage expose images placement clusters stopped patches";
        let schema = crate::spec::schema::host_schema();
        let keys = schema["properties"]["spec"]["properties"]
            .as_object()
            .unwrap()
            .keys();
        assert_eq!(
            keys.filter(|key| first.split(' ').all(|old| old != *key))
                .map(String::as_str)
                .collect::<BTreeSet<_>>(),
            super::keys().collect()
        );
    }
}
