//! Builds an organization's entry under `orgs`.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::names;

/// A converted orderer or peer.
#[derive(Debug)]
pub struct Node {
    /// The name in the chain file.
    pub name: String,
    /// The names that the source files use for the node.
    pub known: Vec<String>,
    /// Additional subject alternative names.
    pub sans: Vec<String>,
    /// Whether the node is an anchor peer.
    pub anchor: bool,
}

/// A converted organization.
#[derive(Debug)]
pub struct Org<'a> {
    /// The name in the chain file.
    pub name: String,
    /// The MSP ID.
    pub id: String,
    /// The original MSP ID in `configtx.yaml`.
    pub said: Option<&'a str>,
    /// The Kubernetes namespace.
    pub namespace: String,
    /// The domain used in certificates.
    pub domain: String,
    /// Whether this is an ordering organization.
    pub ordering: bool,
    /// The orderers, if the files define them.
    pub orderers: Option<Vec<Node>>,
    /// The peers, if the files define them.
    pub peers: Option<Vec<Node>>,
    /// The number of users, if the files define it.
    pub users: Option<u64>,
    /// The names of the users in the folder with existing keys, without Admin.
    pub imported_users: BTreeSet<String>,
    /// Whether certificates encode roles as organizational units (node OUs).
    pub node_ous: bool,
    /// The country, province and locality in the organization's certificates.
    pub subject: [Option<String>; 3],
}

impl Org<'_> {
    /// Returns the entry for `orgs`, omitting default values.
    pub fn entry(&self) -> Value {
        let mut entry = Map::new();
        let mut put = |key: &str, value: Value| {
            entry.insert(key.to_owned(), value);
        };
        put("name", json!(self.name));
        if self.id != names::msp_id(&self.name) {
            put("mspId", json!(self.id));
        }
        if self.namespace != self.name {
            put("namespace", json!(self.namespace));
        }
        if self.domain != self.namespace {
            put("domain", json!(self.domain));
        }
        if self.ordering {
            put("ordering", json!(true));
        }
        for (key, word, nodes) in [
            ("orderers", "orderer", &self.orderers),
            ("peers", "peer", &self.peers),
        ] {
            if let Some(nodes) = nodes {
                // An ordering organization has no peers by default.
                if !(nodes.is_empty() && self.ordering && key == "peers") {
                    put(key, listed(word, nodes));
                }
            }
        }
        if !self.imported_users.is_empty() {
            let mut users = self.imported_users.clone();
            users.extend((1..=self.users.unwrap_or(0)).map(|number| format!("User{number}")));
            put("users", json!(users));
        } else if let Some(users) = self.users {
            put("users", json!(users));
        }
        if !self.node_ous {
            put("nodeOus", json!(false));
        }
        let keys = ["country", "province", "locality"];
        for (key, value) in keys.into_iter().zip(&self.subject) {
            if let Some(value) = value {
                put(key, json!(value));
            }
        }
        Value::Object(entry)
    }
}

/// Returns the node count if all nodes have default settings, or else a list of the nodes.
fn listed(word: &str, nodes: &[Node]) -> Value {
    let plain = |(index, node): (usize, &Node)| {
        node.name == format!("{word}{index}") && node.sans.is_empty() && !node.anchor
    };
    if nodes.iter().enumerate().all(plain) {
        return json!(nodes.len());
    }
    let entries = nodes.iter().map(|node| {
        let mut entry = json!({"name": node.name});
        if let Some(map) = entry.as_object_mut() {
            if !node.sans.is_empty() {
                map.insert("sans".to_owned(), json!(node.sans));
            }
            if node.anchor {
                map.insert("anchor".to_owned(), json!(true));
            }
        }
        entry
    });
    Value::Array(entries.collect())
}
