//! Finds the pods of something that has several versions, such as a Fabric chaincode. Each version runs under its own name: the servers
//! of `kv` are `kv.org1`, `kv--b.org1` and so on.

use chain_model::state::Head;
use chain_model::state::head::name_of_id;

/// A name on the command line that selects all versions, such as `kv` or `kv.org1`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    /// The chain that has the name.
    pub chain: String,
    stem: String,
    /// The part after the first dot, which selects one organization.
    suffix: Option<String>,
}

/// Splits a name at its first dot, and spells the first part as in a pod's name.
fn split(name: &str) -> (String, Option<&str>) {
    let (stem, suffix) = name.split_once('.').unzip();
    (
        stem.unwrap_or(name).to_ascii_lowercase().replace('_', "-"),
        suffix,
    )
}

impl Versions {
    /// Returns `None` unless `name` starts with the name of a subject that has no pod itself, and pods are named after that subject.
    pub fn of(head: &Head, name: &str) -> Option<Self> {
        let (stem, suffix) = split(name);
        let versions = Self {
            chain: head.chain.clone(),
            stem,
            suffix: suffix.map(str::to_owned),
        };
        let names = |has_pod| {
            let subjects = head
                .subjects
                .iter()
                .filter(move |(_, subject)| subject.pod == has_pod && !subject.retired);
            subjects.map(|(id, _)| name_of_id(id))
        };
        let is_defined = names(false).any(|name| split(name).0 == versions.stem);
        (is_defined && names(true).any(|name| versions.includes(name))).then_some(versions)
    }

    /// Whether the node with this name is one of the versions.
    pub fn includes(&self, node: &str) -> bool {
        let (stem, suffix) = split(node);
        stem.split("--").next() == Some(&self.stem)
            && (self.suffix.is_none() || self.suffix.as_deref() == suffix)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_chaincode_name_selects_the_servers_of_all_its_versions() {
        let pods = [
            "my-kv--b.org1",
            "my-kv--b--2.org1",
            "my-kv.org2",
            "my-kv2.org1",
            "peer0.org1",
        ];
        let subject =
            |pod| json!({"kind": "k", "ordinal": 0, "bornMs": 1, "namespace": "n", "pod": pod});
        let subjects = pods
            .iter()
            .map(|name| (format!("server/{name}"), subject(true)));
        let others = ["chaincode/My_kv", "org/org1"].map(|id| (id.to_owned(), subject(false)));
        let head: Head = serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": subjects.chain(others).collect::<Value>(), "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        let selected = |name| {
            let versions = Versions::of(&head, name)?;
            let included = pods.into_iter().filter(|pod| versions.includes(pod));
            Some(included.collect::<Vec<_>>())
        };
        assert_eq!(selected("My_kv").unwrap(), pods[..3]);
        assert_eq!(selected("my-kv.org1").unwrap(), pods[..2]);
        for name in ["my-kv--b.org1", "my-kv.org3", "peer0", "org1"] {
            assert_eq!(selected(name), None, "{name}");
        }
    }
}
