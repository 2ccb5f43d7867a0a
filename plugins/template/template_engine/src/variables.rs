//! The variables that templates can read.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use chain_plugin_sdk::{CallContext, Host, Subject, Topology};
use minijinja::Value;
use serde_json::{Map, Value as Json};

use crate::bundle::Bundle;
use crate::convert::{from_json, parse};
use crate::keys::{Key, PublicKeys};
use crate::{Failure, stack};

/// Variables by name.
pub type Scope = BTreeMap<&'static str, Value>;

/// The template variables that have the same value in every call from the host to this plugin instance.
pub struct Variables {
    shared: Scope,
    /// Maps the ID of each subject (such as a node) to the subject and to the value that templates see for it.
    subjects: BTreeMap<String, (Subject, Value)>,
    /// The IDs of the nodes, in the order of the spec.
    nodes: Vec<String>,
    chain: String,
    validators: OnceCell<Value>,
}

impl Variables {
    pub fn new(topology: Topology) -> Self {
        let mut chain: Map<String, Json> =
            serde_json::from_str(&topology.extra).unwrap_or_default();
        chain.insert("name".to_owned(), topology.chain.clone().into());
        chain.insert("stack".to_owned(), topology.stack.into());
        chain.insert("release".to_owned(), topology.release.into());
        let (mut all, mut nodes, mut subjects) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut node_ids = Vec::new();
        for subject in topology.subjects {
            if subject.id == stack::CHAIN {
                chain.insert("created".to_owned(), timestamp(subject.born_ms).into());
                chain.insert("createdMs".to_owned(), subject.born_ms.into());
            }
            let value = subject_value(&subject);
            all.push(value.clone());
            if subject.kind == "node" {
                nodes.push(value.clone());
                node_ids.push(subject.id.clone());
            }
            subjects.insert(subject.id.clone(), (subject, value));
        }
        let connect = chain.remove("connect");
        let mut shared = Scope::from([
            ("chain", from_json(&Json::Object(chain))),
            ("subjects", Value::from(all)),
            ("nodes", Value::from(nodes)),
        ]);
        shared.extend(connect.map(|connect| ("connect", from_json(&connect))));
        Self {
            shared,
            subjects,
            nodes: node_ids,
            chain: topology.chain,
            validators: OnceCell::new(),
        }
    }

    pub fn chain(&self) -> &str {
        &self.chain
    }

    pub fn get(&self, subject: &str) -> Option<&(Subject, Value)> {
        self.subjects.get(subject)
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Subject> {
        self.nodes.iter().filter_map(|id| Some(&self.get(id)?.0))
    }

    /// Returns the chain's initial nodes as a template value. Omits the nodes that have since been removed.
    pub fn validators(&self, host: &dyn Host) -> Value {
        let find = || {
            // Read the stored IDs of the initial nodes. While the chain is being created, no IDs are stored yet, so use all nodes.
            let ids = stack::validators(host).unwrap_or_else(|| self.nodes.clone());
            let found = ids.iter().filter_map(|id| self.get(id));
            found.map(|(_, value)| value.clone()).collect()
        };
        self.validators.get_or_init(find).clone()
    }

    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.subjects.values().map(|(subject, _)| subject)
    }

    pub fn kind(&self, subject: &str) -> &str {
        self.subjects
            .get(subject)
            .map_or("", |(found, _)| &found.kind)
    }

    /// Returns the ID of the subject that owns the secret `key`. Checks the given subject first, then its ancestors, nearest first. If none
    /// of them has the key, picks the first subject in the chain that has it.
    pub fn owner(&self, key: &Key, subject: &str) -> Option<&str> {
        let find = |id: &str| self.subjects.get(id).map(|(subject, _)| subject);
        let lineage = std::iter::successors(find(subject), |child| find(child.parent.as_deref()?));
        let mut candidates = lineage.chain(self.subjects());
        let owner = candidates.find(|candidate| key.belongs_to(&candidate.kind))?;
        Some(&owner.id)
    }

    /// Returns the template variables for one call from the host. The variables contain no secrets.
    pub fn of_call(
        &self,
        context: &CallContext<'_>,
        bundle: &Bundle,
        public_keys: &PublicKeys,
    ) -> Result<Scope, Failure> {
        let call = context.call;
        let (_, subject) = self
            .subjects
            .get(&call.subject)
            .ok_or_else(|| format!("the topology has no subject {}", call.subject))?;
        let mut options: Map<String, Json> =
            serde_json::from_str(&call.options).unwrap_or_default();
        for secret in bundle.keys.values().filter_map(|key| key.option.as_ref()) {
            options.remove(secret);
        }
        let images = call.images.iter().cloned();
        let keys = public_keys
            .iter()
            .map(|(name, key)| (name, Value::from_pairs([("publicKey", key)])));
        let mut scope = self.shared.clone();
        scope.extend([
            ("subject", subject.clone()),
            ("options", from_json(&Json::Object(options))),
            ("images", Value::from_pairs(images)),
            ("keys", Value::from_pairs(keys)),
            ("role", Value::from(&call.role)),
            ("instance", Value::from(&call.instance)),
        ]);
        Ok(scope)
    }
}

/// Formats milliseconds since the Unix epoch as RFC 3339, in UTC.
fn timestamp(ms: u64) -> String {
    let time = i64::try_from(ms).ok();
    let time = time.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.unwrap_or_default().to_string()
}

fn subject_value(subject: &Subject) -> Value {
    let endpoints = subject.endpoints.iter().map(|endpoint| {
        let fields = [
            ("service", Value::from(&endpoint.service)),
            ("number", Value::from(endpoint.number)),
            ("outside", Value::from(endpoint.outside.as_deref())),
        ];
        (&endpoint.port, Value::from_pairs(fields))
    });
    Value::from_pairs([
        ("id", Value::from(&subject.id)),
        ("kind", Value::from(&subject.kind)),
        ("name", Value::from(&subject.name)),
        ("parent", Value::from(subject.parent.as_deref())),
        ("ordinal", Value::from(subject.ordinal)),
        ("foreign", Value::from(subject.foreign)),
        ("cluster", Value::from(&subject.cluster)),
        ("namespace", Value::from(&subject.namespace)),
        ("workload", Value::from(subject.workload.as_deref())),
        ("endpoints", Value::from_pairs(endpoints)),
        ("extra", parse(&subject.extra)),
    ])
}
