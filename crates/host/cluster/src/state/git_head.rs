//! The state `ConfigMap` of a chain that Argo CD or Flux applies from Git.
//!
//! The GitOps tool owns the entry `head.json` and reverts any change to it. Commands still need to record changes, such as the state of
//! operations and which plugin hooks were called. They therefore store the complete modified state in a second entry, which the GitOps tool
//! ignores. That entry includes the digest of the `head.json` that it overrides. When Git delivers a new `head.json`, the new state takes
//! precedence. Only the data that exists solely in the cluster is carried over.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::state::head_object::{name_of, stored_json};
use crate::state::parts::{OBJECT_LIMIT, gunzip, gzip};
use chain_model::state::store::{digest_of, from_json, to_json};
use chain_model::state::{Head, StoreError};

/// The key in `binaryData` that holds the state as modified in the cluster.
const CHANGED_KEY: &str = "changed.json.gz";

/// The chain's state as modified in the cluster.
#[derive(Serialize, Deserialize)]
struct Changed {
    /// The SHA-256 digest of the `head.json` from Git that this state overrides.
    replaces: String,
    head: Head,
}

/// Builds the `ConfigMap` for a PUT request. Starts from the object that the GitOps tool applied (`applied`), and adds the modified chain
/// state (`head`). Keeps the data from Git. Also keeps the labels and annotations that the GitOps tool uses to track the object.
pub(crate) fn to_object(head: &Head, applied: &Value, token: &str) -> Result<Value, StoreError> {
    let what = name_of(applied);
    let git = stored_json(applied)?;
    let changed = Changed {
        replaces: digest_of(&git),
        head: head.clone(),
    };
    let packed = gzip(&to_json(&what, &changed)?);
    // Use the compressed size of `head.json` for the size check. A large state is stored compressed, and a small state is far below the
    // limit anyway.
    let bytes = gzip(&git).len() + packed.len();
    if bytes > OBJECT_LIMIT {
        return Err(StoreError::TooLarge {
            what,
            bytes,
            limit: OBJECT_LIMIT,
        });
    }
    let mut object = applied.clone();
    if let Value::Object(map) = &mut object {
        // The items of a list response lack these two fields.
        map.insert("apiVersion".to_owned(), json!("v1"));
        map.insert("kind".to_owned(), json!("ConfigMap"));
        let data = map.entry("binaryData").or_insert(Value::Null);
        if data.is_null() {
            *data = Value::Object(Map::new());
        }
        if let Value::Object(data) = data {
            data.insert(CHANGED_KEY.to_owned(), BASE64.encode(&packed).into());
        }
        if let Some(Value::Object(metadata)) = map.get_mut("metadata") {
            metadata.remove("managedFields");
            metadata.insert("resourceVersion".to_owned(), token.into());
        }
    }
    Ok(object)
}

/// Combines the chain state from Git (`stored`) with any changes that commands have made in the cluster. `digest` is the digest of
/// `head.json`, the entry that holds the state from Git.
pub(crate) fn with_changes(object: &Value, digest: &str, stored: Head) -> Result<Head, StoreError> {
    let data = object
        .get("binaryData")
        .and_then(|data| data.get(CHANGED_KEY));
    let Some(text) = data.and_then(Value::as_str) else {
        return Ok(stored);
    };
    let what = name_of(object);
    let packed = BASE64.decode(text).map_err(|_| StoreError::Damaged {
        what: what.clone(),
        why: format!("{CHANGED_KEY} is not valid base64"),
    })?;
    let changed: Changed = from_json(&what, &gunzip(&what, &packed)?)?;
    if changed.replaces == digest {
        return Ok(changed.head);
    }
    if changed.head.uid != stored.uid {
        // The changes belong to an earlier chain of the same name.
        return Ok(stored);
    }
    Ok(merge(stored, changed.head))
}

/// Adds the data that exists only in the cluster to the state from Git. This data is the lock, the state of operations, the observed
/// addresses, and the record of called plugin hooks.
fn merge(mut git: Head, mut known: Head) -> Head {
    for (id, record) in &mut git.subjects {
        let Some(known) = known.subjects.remove(id) else {
            continue;
        };
        record.state = known.state;
        record.observed = known.observed;
        if record.retired == known.retired {
            record.due = known.due;
        }
    }
    git.lock = known.lock;
    git
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::labels::GITOPS;
    use crate::state::head_object;

    fn head(revision: u32, nodes: u32) -> Head {
        let subject = |n: u32| {
            let record = json!({"kind": "node", "ordinal": n, "bornMs": 1, "namespace": "team", "due": ["after-ready"]});
            (format!("node/{n}"), record)
        };
        let subjects: Map<String, Value> = (0..nodes).map(subject).collect();
        serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": subjects, "next": {}, "bornMs": 1, "revision": revision, "applied": revision
        }))
        .unwrap()
    }

    /// Returns the state `ConfigMap` as a GitOps tool would apply it, including the tool's own label.
    fn applied(head: &Head) -> Value {
        let mut object = head_object::to_object(head, "team", None).unwrap();
        object["metadata"]["annotations"][GITOPS] = json!("true");
        object["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/name"] = json!("c");
        object["metadata"]["resourceVersion"] = json!("7");
        object
    }

    #[test]
    fn what_the_tool_owns_stays_as_it_is() {
        let object = applied(&head(1, 2));
        let mut stored = head_object::from_object(&object).unwrap();
        assert!(stored.version.is_from_git());
        let record = stored.head.subjects.get_mut("node/0").unwrap();
        record.due.clear();
        let written = head_object::to_object(&stored.head, "team", Some(&stored.version)).unwrap();
        assert_eq!(written["data"], object["data"]);
        assert_eq!(written["metadata"], object["metadata"]);
        let back = head_object::from_object(&written).unwrap();
        assert_eq!(back.head, stored.head);
    }

    #[test]
    fn a_change_in_git_counts_and_the_cluster_keeps_what_it_knows() {
        let mut stored = head_object::from_object(&applied(&head(1, 2))).unwrap();
        let record = stored.head.subjects.get_mut("node/0").unwrap();
        record.due.clear();
        record.state.insert("stack".to_owned(), json!("joined"));
        let written = head_object::to_object(&stored.head, "team", Some(&stored.version)).unwrap();
        let mut next = applied(&head(2, 3));
        next["binaryData"] = written["binaryData"].clone();
        let read = head_object::from_object(&next).unwrap().head;
        assert_eq!((read.revision, read.subjects.len()), (2, 3));
        assert_eq!(read.subjects["node/0"].state["stack"], "joined");
        assert!(read.subjects["node/0"].due.is_empty());
        assert!(!read.subjects["node/2"].due.is_empty());
    }
}
