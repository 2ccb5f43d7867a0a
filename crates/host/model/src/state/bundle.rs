//! A bundle is the file that one party of a chain gives to another. It describes the party's nodes and other subjects, including their
//! addresses. It also contains the output of the `configure` phase, such as the genesis file. A fingerprint lets both parties verify that
//! they share the same chain. A bundle contains only public data.
//!
//! Each value has a checksum, so that an error can name the field that changed in transit. The checksums are not a signature: the
//! receiver must authenticate the sender by other means, and compare the digest.

use std::collections::BTreeMap;

use chain_diagnostic::Diagnose;
use plugin_yaml::json_pointer;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::revision::ConfiguredResult;
use super::store::digest_of;
use crate::spec::OutsidePlugin;
use crate::spec::chain_spec::API_VERSION;

/// The `kind` of a bundle file.
pub const KIND: &str = "Bundle";
/// The number of hex digits in a value's checksum, which is enough to detect accidental changes.
const CHECKSUM_DIGITS: usize = 12;

/// Another party of the chain, as its bundle describes it. Stored with the chain's public data.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Party {
    /// The chain's UID in the other party's cluster, or "" if the file came from another tool.
    #[serde(default)]
    pub uid: String,
    /// The name of the stack.
    pub stack: String,
    /// The release of the stack.
    pub release: String,
    /// The chain's fingerprint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    /// The chain's creation time in milliseconds since 1970, or 0 if unknown. All parties have the same value.
    #[serde(default)]
    pub born_ms: u64,
    /// The results of `configure`, by subject and then by `role/instance`.
    #[serde(default)]
    pub configured: BTreeMap<String, BTreeMap<String, ConfiguredResult>>,
    /// The party's own subjects.
    pub subjects: Vec<ForeignSubject>,
    /// The chain's plugins that are not built in. A joining party needs the stack's plugin.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plugins: Vec<OutsidePlugin>,
}

/// A subject of another party.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ForeignSubject {
    /// The subject's ID in the other party's chain, such as `node/node0`.
    pub id: String,
    /// The subject's kind, such as `node`.
    pub kind: String,
    /// The subject's name in the other party's chain.
    pub name: String,
    /// The ID of the subject's parent in the other party's chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    /// The subject's ordinal in the other party's chain.
    #[serde(default)]
    pub ordinal: u32,
    /// The creation time in milliseconds since 1970.
    #[serde(default)]
    pub born_ms: u64,
    /// Stack-specific data.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub extra: Value,
    /// The endpoints at which other parties can reach the subject.
    #[serde(default)]
    pub endpoints: Vec<ForeignEndpoint>,
    /// The public values (facts) that plugins reported about the subject. The map key identifies the plugin as `role/instance`.
    #[serde(default)]
    pub facts: BTreeMap<String, Value>,
}

/// An endpoint of another party's subject.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ForeignEndpoint {
    /// The name of the port.
    pub port: String,
    /// The address to connect to, as `host:port`.
    pub address: String,
}

/// The contents of a bundle file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Bundle {
    /// Always [`API_VERSION`].
    pub api_version: String,
    /// Always [`KIND`].
    pub kind: String,
    /// The names of the chain and the party.
    pub metadata: BundleMetadata,
    /// The party that exported the bundle.
    pub spec: Party,
    /// The checksum of each value, by JSON pointer. Absent if another tool created the file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, String>,
    /// SHA-256 of `metadata` and `spec`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub digest: String,
}

/// The chain, and the party that exported the bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BundleMetadata {
    /// The chain's name in the exporting party's cluster.
    pub name: String,
    /// The party's name. Other parties include it in the names of this party's subjects.
    pub party: String,
}

/// An error from reading a bundle.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum BundleError {
    /// The file is not a valid bundle.
    #[error("{0}")]
    Shape(String),
    /// A value was changed after the export.
    #[error("{path}: {what}")]
    #[hint("ask the other party for a new copy; a bundle must not be edited")]
    Changed {
        /// The JSON pointer of the value.
        path: String,
        /// A description of the change.
        what: &'static str,
    },
}

impl Bundle {
    /// Creates a bundle and computes its checksums.
    pub fn new(name: &str, party: &str, spec: Party) -> Self {
        let mut bundle = Self {
            api_version: API_VERSION.to_owned(),
            kind: KIND.to_owned(),
            metadata: BundleMetadata {
                name: name.to_owned(),
                party: party.to_owned(),
            },
            spec,
            checks: BTreeMap::new(),
            digest: String::new(),
        };
        let content = bundle.content();
        bundle.checks = leaf_checksums(&content);
        bundle.digest = digest_of(content.to_string().as_bytes());
        bundle
    }

    /// Parses a bundle. Fails with the path of the first value that was changed, added or removed since the export.
    pub fn read(tree: &Value) -> Result<Self, BundleError> {
        let changed = |path: &str, what| BundleError::Changed {
            path: path.to_owned(),
            what,
        };
        let checks: BTreeMap<String, String> = tree
            .get("checks")
            .cloned()
            .and_then(|checks| serde_json::from_value(checks).ok())
            .ok_or_else(|| changed("/checks", "the checksums are missing or invalid"))?;
        let whole = |key: &str| tree.get(key).cloned().unwrap_or_default();
        let content = content(&whole("metadata"), &whole("spec"));
        let found = leaf_checksums(&content);
        let intact = tree.get("digest").and_then(Value::as_str)
            == Some(digest_of(content.to_string().as_bytes()).as_str());
        for (path, check) in &found {
            match checks.get(path) {
                Some(known) if known == check => {}
                _ if intact => {
                    return Err(changed(
                        &format!("/checks/{}", json_pointer::escape(path)),
                        "this checksum was changed after the export",
                    ));
                }
                Some(_) => return Err(changed(path, "this value was changed after the export")),
                None => return Err(changed(path, "this value was added after the export")),
            }
        }
        if let Some(path) = checks.keys().find(|path| !found.contains_key(*path)) {
            return Err(if intact {
                changed(
                    &format!("/checks/{}", json_pointer::escape(path)),
                    "this checksum was added after the export",
                )
            } else {
                changed(path, "this value was removed after the export")
            });
        }
        if !intact {
            return Err(changed("/digest", "the digest does not match the bundle"));
        }
        for (key, expected) in [("apiVersion", API_VERSION), ("kind", KIND)] {
            if tree.get(key).and_then(Value::as_str) != Some(expected) {
                return Err(changed(
                    &format!("/{key}"),
                    "this value was changed after the export",
                ));
            }
        }
        let known = ["apiVersion", "kind", "metadata", "spec", "checks", "digest"];
        let mut keys = tree.as_object().into_iter().flatten();
        if let Some((key, _)) = keys.find(|(key, _)| !known.contains(&key.as_str())) {
            return Err(changed(
                &format!("/{key}"),
                "this value was added after the export",
            ));
        }
        serde_json::from_value(tree.clone()).map_err(|fault| {
            BundleError::Shape(format!(
                "the file is not a bundle that this version can read: {fault}"
            ))
        })
    }

    fn content(&self) -> Value {
        let value = |part: serde_json::Result<Value>| part.unwrap_or_default();
        content(
            &value(serde_json::to_value(&self.metadata)),
            &value(serde_json::to_value(&self.spec)),
        )
    }
}

fn content(metadata: &Value, spec: &Value) -> Value {
    serde_json::json!({"metadata": metadata, "spec": spec})
}

/// Returns the checksums of all scalars, empty lists and empty maps, by JSON pointer.
fn leaf_checksums(tree: &Value) -> BTreeMap<String, String> {
    fn walk(path: &str, value: &Value, into: &mut BTreeMap<String, String>) {
        match value {
            Value::Object(map) if !map.is_empty() => {
                for (key, value) in map {
                    walk(
                        &format!("{path}/{}", json_pointer::escape(key)),
                        value,
                        into,
                    );
                }
            }
            Value::Array(list) if !list.is_empty() => {
                for (index, value) in list.iter().enumerate() {
                    walk(&format!("{path}/{index}"), value, into);
                }
            }
            leaf => {
                let mut digest = digest_of(leaf.to_string().as_bytes());
                digest.truncate(CHECKSUM_DIGITS);
                into.insert(path.to_owned(), digest);
            }
        }
    }
    let mut into = BTreeMap::new();
    walk("", tree, &mut into);
    into
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn bundle() -> Value {
        let party = Party {
            uid: "u".to_owned(),
            stack: "pebble".to_owned(),
            release: "1".to_owned(),
            fingerprint: Some("f".to_owned()),
            born_ms: 1_700_000_000_000,
            configured: [(
                "chain".to_owned(),
                [("talker".to_owned(), ConfiguredResult::default())].into(),
            )]
            .into(),
            subjects: vec![ForeignSubject {
                id: "node/node0".to_owned(),
                kind: "node".to_owned(),
                name: "node0".to_owned(),
                endpoints: vec![ForeignEndpoint {
                    port: "talk".to_owned(),
                    address: "10.0.0.1:30001".to_owned(),
                }],
                facts: [("talker".to_owned(), json!({"id": "ab/cd", "n": 1}))].into(),
                ..ForeignSubject::default()
            }],
            plugins: Vec::new(),
        };
        serde_json::to_value(Bundle::new("demo", "alpha", party)).unwrap()
    }

    /// Returns the paths of all leaf values.
    fn paths(tree: &Value) -> Vec<String> {
        leaf_checksums(tree).into_keys().collect()
    }

    #[test]
    fn what_was_exported_is_taken() {
        let read = Bundle::read(&bundle()).unwrap();
        assert_eq!(read.metadata.party, "alpha");
        assert_eq!(read.spec.subjects.len(), 1);
    }

    #[test]
    fn an_edit_of_any_one_value_is_told_by_its_path() {
        for path in paths(&bundle()) {
            let mut tree = bundle();
            let place = tree.pointer_mut(&path).unwrap();
            *place = match &*place {
                Value::String(text) => Value::String(format!("{text}x")),
                Value::Number(number) => Value::from(number.as_u64().unwrap() + 1),
                other => json!([other.clone()]),
            };
            match Bundle::read(&tree) {
                Err(BundleError::Changed { path: reported, .. }) => {
                    assert!(
                        reported == path || reported.starts_with(&path),
                        "{path}: {reported}"
                    );
                }
                other => panic!("{path}: {other:?}"),
            }
        }
    }

    #[test]
    fn what_is_added_or_taken_away_is_told_by_its_path() {
        let refused = |change: &dyn Fn(&mut Value)| {
            let mut tree = bundle();
            change(&mut tree);
            Bundle::read(&tree).unwrap_err().to_string()
        };
        let added = refused(&|tree| tree["spec"]["subjects"][0]["secret"] = json!("x"));
        assert!(added.starts_with("/spec/subjects/0/secret: "), "{added}");
        let taken = refused(&|tree| {
            tree["spec"]["subjects"][0]["endpoints"] = json!([]);
        });
        assert!(taken.starts_with("/spec/subjects/0/endpoints"), "{taken}");
        assert!(refused(&|tree| tree["x"] = json!(1)).starts_with("/x: "));
        assert!(refused(&|tree| tree["checks"] = json!({})).starts_with("/checks"));
    }
}
