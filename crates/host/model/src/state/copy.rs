//! The mark of a chain that `clone` has made. It stays for the life of the copy, so no change of the spec can end the isolation.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Text, suggest, text};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Head;
use super::marks::CHAIN;
use crate::spec::{ChainSpec, Nodes};

const MARK: &str = "chain.dev/clone";

/// What a copy knows about its original.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyRecord {
    /// The original's primary namespace.
    pub original: String,
    /// The text that precedes the name of each other namespace of the original.
    pub prefix: String,
    /// The original's external addresses, by subject ID and port name.
    pub addresses: BTreeMap<String, BTreeMap<String, String>>,
    /// The original's `SERVICE.NAMESPACE:PORT` for each of these addresses.
    pub routes: BTreeMap<String, String>,
    /// The ports on which the original and its partners listen.
    pub ports: BTreeSet<u16>,
    /// The kinds of pods that dial the original's addresses.
    pub routed_kinds: BTreeSet<String>,
    /// The kinds of pods that may download from outside the copy.
    pub downloading_kinds: BTreeSet<String>,
    /// Whether the nodes have new keys. They then reject the original's blocks, and must start from the data of a peer.
    pub has_new_keys: bool,
    /// Whether `clone` has finished. The next `clone` or rehearsal replaces an unfinished copy.
    pub is_complete: bool,
}

impl CopyRecord {
    /// Returns the copy's namespace for a namespace of the original. `home` is the copy's primary namespace.
    pub fn namespace(&self, original: &str, home: &str) -> String {
        if original == self.original {
            home.to_owned()
        } else {
            format!("{}{original}", self.prefix)
        }
    }

    /// The inverse of [`Self::namespace`].
    pub fn original_namespace<'a>(&'a self, own: &'a str, home: &str) -> &'a str {
        if own == home {
            &self.original
        } else {
            own.strip_prefix(&self.prefix).unwrap_or(own)
        }
    }
}

/// Removes the settings that would make a copy write to the original's backups or volumes. Returns the keys that were set.
pub fn detach(spec: &mut ChainSpec) -> Vec<&'static str> {
    let mut storages = vec![&mut spec.storage];
    if let Some(Nodes::List(nodes)) = &mut spec.nodes {
        storages.extend(nodes.iter_mut().map(|node| &mut node.storage));
    }
    let mut claims = Vec::new();
    for storage in storages {
        claims.extend(storage.claim.take());
        claims.extend(
            storage
                .by_kind
                .values_mut()
                .filter_map(|of_kind| of_kind.claim.take()),
        );
    }
    let settings = [
        ("schedules", std::mem::take(&mut spec.schedules).is_empty()),
        (
            "nodeClaims",
            std::mem::take(&mut spec.node_claims).is_empty(),
        ),
        ("storage.claim", claims.is_empty()),
    ];
    settings
        .into_iter()
        .filter_map(|(key, is_unset)| (!is_unset).then_some(key))
        .collect()
}

/// Returns how to go on after an interrupted `clone`. `home` is the copy's primary namespace.
pub fn unfinished_hint(chain: &str, home: &str) -> Text {
    let purge = suggest!("delete", chain, "--purge").in_namespace(home);
    text!(
        "to make the copy again, repeat the command that began it; to discard the copy, run: {purge}"
    )
}

impl Head {
    /// Returns `None` unless the chain is a copy.
    pub fn copy(&self) -> Option<CopyRecord> {
        self.parsed_mark(CHAIN, MARK)
    }

    /// Returns whether `clone` has begun this chain, but has not finished it.
    pub fn is_unfinished_copy(&self) -> bool {
        self.copy().is_some_and(|copy| !copy.is_complete)
    }

    /// Returns whether a node without data must get it from a peer's volume. See [`CopyRecord::has_new_keys`].
    pub fn cannot_sync(&self) -> bool {
        self.copy().is_some_and(|copy| copy.has_new_keys)
    }

    /// Marks the chain as a copy. Older versions would remove its isolation, and are locked out.
    pub fn mark_copy(&mut self, copy: &CopyRecord) {
        self.set_mark(CHAIN, MARK, Some(json!(copy)));
        self.require_this_host();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_namespace_of_the_original_has_its_own_counterpart() {
        let copy = CopyRecord {
            original: "prod".into(),
            prefix: "try-".into(),
            ..CopyRecord::default()
        };
        for (original, own) in [("prod", "try"), ("org1", "try-org1"), ("try", "try-try")] {
            assert_eq!(copy.namespace(original, "try"), own);
            assert_eq!(copy.original_namespace(own, "try"), original);
        }
    }

    #[test]
    fn a_copy_uses_no_volume_of_the_original() {
        let spec = json!({"nodeClaims": {"node0": "old"}, "nodes": [{"storage": {"claim": "nfs", "size": "1Gi"}}]});
        let mut spec = ChainSpec::from_json(spec).unwrap();
        assert_eq!(detach(&mut spec), ["nodeClaims", "storage.claim"]);
        assert_eq!(json!(spec.nodes), json!([{"storage": {"size": "1Gi"}}]));
        assert!(detach(&mut spec).is_empty());
    }
}
