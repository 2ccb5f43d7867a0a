//! A mock host for native unit tests.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Call, CallContext, Host, Item, LogLevel, Ref, Subject, Topology};

/// A mock [`Host`] that returns the facts, items and state that a test sets. Its entropy is the sequence 1, 2, 3, …, so
/// results are reproducible.
///
/// ```
/// use chain_plugin_sdk::serde_json::{Value, json};
/// use chain_plugin_sdk::{Host, TestHost};
///
/// let host = TestHost::new().fact("node/node0", "network", &json!({"p2pPort": 40000}));
/// assert_eq!(host.facts("node/node0", "network")[0].1, r#"{"p2pPort":40000}"#);
///
/// let call = TestHost::call("node/node0", "storage", &json!({}), &[]);
/// let facts: Value = host.at(&call).fact("node/node0", "network").unwrap();
/// assert_eq!(facts["p2pPort"], 40000);
/// ```
#[derive(Debug, Default)]
pub struct TestHost {
    facts: BTreeMap<(String, String), Vec<(String, String)>>,
    kept: BTreeMap<(String, String, String), Vec<u8>>,
    state: BTreeMap<String, String>,
    counter: RefCell<u8>,
    lines: RefCell<Vec<String>>,
}

impl TestHost {
    /// Creates a host with no facts, items or state.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds facts about `subject` from the only instance of `role`.
    #[must_use]
    pub fn fact(mut self, subject: &str, role: &str, facts: &Value) -> Self {
        self.facts
            .entry((subject.to_owned(), role.to_owned()))
            .or_default()
            .push((role.to_owned(), facts.to_string()));
        self
    }

    /// Adds stored items, such as keys or certificates, that `role` created for `subject`. Assumes that `role` has only one instance.
    #[must_use]
    pub fn kept(mut self, subject: &str, role: &str, items: &[Item]) -> Self {
        for item in items {
            self.kept.insert(
                (subject.to_owned(), role.to_owned(), item.name.clone()),
                item.bytes.clone(),
            );
        }
        self
    }

    /// Sets the state that operations stored about `subject`.
    #[must_use]
    pub fn state(mut self, subject: &str, state: &Value) -> Self {
        self.state.insert(subject.to_owned(), state.to_string());
        self
    }

    /// Returns the lines that the plugin has logged, at all levels.
    pub fn lines(&self) -> Vec<String> {
        self.lines.borrow().clone()
    }

    /// Creates the input of a plugin call for `subject`. The call assumes that `role` has only one instance.
    pub fn call(subject: &str, role: &str, options: &Value, images: &[(&str, &str)]) -> Call {
        Call {
            subject: subject.to_owned(),
            role: role.to_owned(),
            instance: role.to_owned(),
            options: options.to_string(),
            images: images
                .iter()
                .map(|(name, image)| ((*name).to_owned(), (*image).to_owned()))
                .collect(),
            now_ms: 1_618_560_000_000,
            renew: Vec::new(),
        }
    }

    /// Creates a topology from pairs of kind and ID, such as `("node", "node/node0")`. Every subject except the chain
    /// has a workload.
    pub fn topology(subjects: &[(&str, &str)]) -> Topology {
        let subject = |(ordinal, (kind, id)): (usize, &(&str, &str))| {
            let name = id.rsplit('/').next().unwrap_or(id);
            let is_chain = *kind == "chain";
            Subject {
                id: (*id).to_owned(),
                kind: (*kind).to_owned(),
                name: name.to_owned(),
                parent: (!is_chain).then(|| "chain".to_owned()),
                ordinal: u32::try_from(ordinal).unwrap_or_default(),
                born_ms: 1_618_560_000_000,
                foreign: false,
                cluster: String::new(),
                namespace: "default".to_owned(),
                workload: (!is_chain).then(|| format!("statefulset/test-chain-{name}")),
                endpoints: Vec::new(),
                folder: name.to_owned(),
                extra: "{}".to_owned(),
            }
        };
        Topology {
            chain: "test-chain".to_owned(),
            stack: "test-stack".to_owned(),
            release: "v1".to_owned(),
            subjects: subjects.iter().enumerate().map(subject).collect(),
            host_features: Vec::new(),
            extra: "{}".to_owned(),
        }
    }

    /// Returns the context to pass to `provision`, `configure` or `render`.
    pub fn at<'a>(&'a self, call: &'a Call) -> CallContext<'a> {
        CallContext { call, host: self }
    }
}

impl Host for TestHost {
    fn log(&self, _level: LogLevel, message: &str) {
        self.lines.borrow_mut().push(message.to_owned());
    }

    fn entropy(&self, length: u32) -> Vec<u8> {
        let mut counter = self.counter.borrow_mut();
        (0..length)
            .map(|_| {
                *counter = counter.wrapping_add(1);
                *counter
            })
            .collect()
    }

    fn facts(&self, subject: &str, role: &str) -> Vec<(String, String)> {
        self.facts
            .get(&(subject.to_owned(), role.to_owned()))
            .cloned()
            .unwrap_or_default()
    }

    fn kept(&self, from: &Ref) -> Option<Vec<u8>> {
        self.kept
            .get(&(from.subject.clone(), from.role.clone(), from.name.clone()))
            .cloned()
    }

    fn state(&self, subject: &str) -> Option<String> {
        self.state.get(subject).cloned()
    }
}
