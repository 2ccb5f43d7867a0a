//! Simulates the host for `plugin run`. When the plugin asks for facts, keys or state, the answers come from the author's JSON input.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::level_name;
use super::readable::bytes_of;
use chain_render::resolve::{service_key, split_key};
use chain_runtime::GuestView;
use chain_runtime::contract::{Ref, host};

/// A two-level map. The outer key is a subject ID. The inner key is a service key (`role` or `role/instance`).
type ByService<T> = BTreeMap<String, BTreeMap<String, T>>;

/// The host's answers, and the plugin's log lines.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Answers {
    /// Facts as JSON.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub facts: ByService<Value>,
    /// The stored keys and certificates (kept items), and the files that `configure` produced, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub kept: ByService<BTreeMap<String, Value>>,
    /// The stored state of operations, by subject.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub state: BTreeMap<String, Value>,
    #[serde(skip)]
    lines: Arc<Mutex<Vec<String>>>,
}

impl Answers {
    /// Parses the `host` field of the author's input. `null` means that the simulated host has no data.
    pub fn read(value: Value) -> Result<Self, serde_json::Error> {
        if value.is_null() {
            return Ok(Self::default());
        }
        serde_json::from_value(value)
    }

    /// Returns the lines that the plugin has logged so far.
    pub fn lines(&self) -> Vec<String> {
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.clone()
    }
}

impl GuestView for Answers {
    fn facts(&self, subject: &str, role: &str) -> Result<Vec<(String, String)>, String> {
        let services = self.facts.get(subject).into_iter().flatten();
        let of_role = services.filter(|(key, _)| split_key(key).0 == role);
        Ok(of_role
            .map(|(key, facts)| (split_key(key).1.to_owned(), facts.to_string()))
            .collect())
    }

    fn kept(&self, from: &Ref) -> Result<Option<Vec<u8>>, String> {
        let services = self.kept.get(&from.subject);
        let items = services.and_then(|all| all.get(&service_key(&from.role, &from.instance)));
        let Some(item) = items.and_then(|all| all.get(&from.name)) else {
            return Ok(None);
        };
        let fault = || format!("`{}` in the input is neither text nor base64", from.name);
        bytes_of(item).map(Some).ok_or_else(fault)
    }

    fn state(&self, subject: &str) -> Option<String> {
        self.state.get(subject).map(Value::to_string)
    }

    fn log(&self, level: host::Level, message: &str) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.push(format!("{}: {message}", level_name(level)));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_input_answers_for_each_instance_of_a_role() {
        let answers = Answers::read(json!({
            "facts": {"chain": {"client": {"id": 1}, "chaincode/a": {"id": 2}, "chaincode/b": {"id": 3}}},
            "kept": {"node/a": {"client": {"key": "text", "raw": {"base64": "AAE="}}}},
            "state": {"chain": {"seat": 4}},
        }))
        .unwrap();
        let facts = answers.facts("chain", "chaincode").unwrap();
        let fact = |instance: &str, text: &str| (instance.to_owned(), text.to_owned());
        assert_eq!(facts, [fact("a", r#"{"id":2}"#), fact("b", r#"{"id":3}"#)]);
        assert!(answers.facts("node/a", "client").unwrap().is_empty());
        let kept = |name: &str| {
            let from = Ref {
                role: "client".to_owned(),
                instance: "client".to_owned(),
                subject: "node/a".to_owned(),
                name: name.to_owned(),
            };
            answers.kept(&from).unwrap()
        };
        assert_eq!(kept("key"), Some(b"text".to_vec()));
        assert_eq!(kept("raw"), Some(vec![0, 1]));
        assert_eq!(kept("none"), None);
        assert_eq!(answers.state("chain").unwrap(), r#"{"seat":4}"#);
        assert!(Answers::read(json!({"fact": {}})).is_err());
    }
}
