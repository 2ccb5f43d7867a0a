//! Converts a chain's state to and from its `ConfigMap`, which is also the parent of the namespace's `ApplySet`.
//!
//! A small state is stored as plain JSON, so that `kubectl get configmap -o yaml` shows it. A larger state is compressed. Labels and
//! annotations duplicate parts of the state.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use crate::labels::{
    APPLYSET_GROUP_KINDS, APPLYSET_ID, APPLYSET_TOOLING, CHAIN, GITOPS, HEAD, MANAGED_BY, MANAGER,
    RECORD, UID, annotation, applyset_id, head_name, meta,
};
use crate::state::git_head;
use crate::state::parts::{OBJECT_LIMIT, gunzip, gzip};
use chain_model::state::store::{digest_of, from_json, to_json};
use chain_model::state::{Head, HeadVersion, StoreError, StoredHead};

const PLAIN_KEY: &str = "head.json";
const PACKED_KEY: &str = "head.json.gz";
/// A state larger than this many bytes is compressed.
const PLAIN_LIMIT: usize = 256 * 1024;

/// Builds the state `ConfigMap`. Pass `version` for a PUT, and `None` for a POST.
pub(crate) fn to_object(
    head: &Head,
    namespace: &str,
    version: Option<&HeadVersion>,
) -> Result<Value, StoreError> {
    if let Some(version) = version
        && let Some(applied) = &version.from_git
    {
        return git_head::to_object(head, applied, &version.token);
    }
    let what = format!("the state ConfigMap of chain {:?}", head.chain);
    let bytes = to_json(&what, head)?;
    let object = applyset_parent(HEAD, &head.chain, &head.uid, namespace, &head.group_kinds);
    let (map, key, value, size) = if bytes.len() <= PLAIN_LIMIT {
        let size = bytes.len();
        ("data", PLAIN_KEY, to_text(&what, bytes)?, size)
    } else {
        let packed = gzip(&bytes);
        (
            "binaryData",
            PACKED_KEY,
            BASE64.encode(&packed),
            packed.len(),
        )
    };
    if size > OBJECT_LIMIT {
        return Err(StoreError::TooLarge {
            what,
            bytes: size,
            limit: OBJECT_LIMIT,
        });
    }
    let content = json!({ key: value });
    let version = version.map(|version| version.token.as_str());
    Ok(with_content(object, map, content, version))
}

/// Converts JSON bytes to a string for a `ConfigMap`'s `data`.
pub(crate) fn to_text(what: &str, json: Vec<u8>) -> Result<String, StoreError> {
    String::from_utf8(json).map_err(|_| StoreError::CannotStore {
        what: what.to_owned(),
        why: "the JSON is not valid UTF-8".to_owned(),
    })
}

/// Adds `content` to a `ConfigMap` that [`applyset_parent`] has built. The argument `map` names the target field: `data` or `binaryData`.
/// Pass `version` for a PUT, and `None` for a POST.
pub(crate) fn with_content(
    mut object: Value,
    map: &str,
    content: Value,
    version: Option<&str>,
) -> Value {
    if let Value::Object(object) = &mut object {
        object.insert(map.to_owned(), content);
    }
    if let (Some(version), Some(Value::Object(metadata))) = (version, object.get_mut("metadata")) {
        metadata.insert("resourceVersion".to_owned(), version.into());
    }
    object
}

/// Builds a state or reference `ConfigMap` without its data. The object is the parent of the chain's `ApplySet` in the namespace.
pub(crate) fn applyset_parent(
    record: &str,
    chain: &str,
    uid: &str,
    namespace: &str,
    group_kinds: &BTreeSet<String>,
) -> Value {
    let kinds: Vec<&str> = group_kinds.iter().map(String::as_str).collect();
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": head_name(chain),
            "namespace": namespace,
            "labels": {
                CHAIN: chain,
                UID: uid,
                RECORD: record,
                MANAGED_BY: MANAGER,
                APPLYSET_ID: applyset_id(chain, namespace),
            },
            "annotations": {
                APPLYSET_TOOLING: format!("{MANAGER}/{}", env!("CARGO_PKG_VERSION")),
                APPLYSET_GROUP_KINDS: kinds.join(","),
            },
        },
    })
}

/// Parses a state `ConfigMap`.
pub(crate) fn from_object(object: &Value) -> Result<StoredHead, StoreError> {
    let what = name_of(object);
    let bytes = stored_json(object)?;
    let head = git_head::with_changes(object, &digest_of(&bytes), from_json(&what, &bytes)?)?;
    let mut version = HeadVersion::of(meta(object, "resourceVersion"), &head);
    if annotation(object, GITOPS) == "true" {
        version.from_git = Some(Arc::new(object.clone()));
    }
    Ok(StoredHead { head, version })
}

/// Returns the JSON of a state `ConfigMap` in its original form. For a chain that is managed through Git, this excludes later changes in
/// the cluster, which [`git_head`] stores separately.
pub(crate) fn stored_json(object: &Value) -> Result<Vec<u8>, StoreError> {
    let what = name_of(object);
    let damaged = |why: &str| StoreError::Damaged {
        what: what.clone(),
        why: why.to_owned(),
    };
    let entry = |map: &str, key: &str| {
        object
            .get(map)
            .and_then(|m| m.get(key))
            .and_then(Value::as_str)
    };
    if let Some(text) = entry("data", PLAIN_KEY) {
        Ok(text.as_bytes().to_vec())
    } else if let Some(packed) = entry("binaryData", PACKED_KEY) {
        let packed = BASE64
            .decode(packed)
            .map_err(|_| damaged("head.json.gz is not valid base64"))?;
        gunzip(&what, &packed)
    } else {
        Err(damaged(
            "head.json is missing, so this is not the state ConfigMap of a chain",
        ))
    }
}

/// Describes the `ConfigMap` for messages.
pub(crate) fn name_of(object: &Value) -> String {
    format!(
        "configmap {:?} in namespace {:?}",
        meta(object, "name"),
        meta(object, "namespace")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    use chain_model::state::{Phase, SubjectRecord};

    fn head(subjects: u32) -> Head {
        Head {
            schema: 1,
            minimum_host: "0.1.0".into(),
            uid: "u-1".into(),
            chain: "c".into(),
            stack: "s".into(),
            release: "r".into(),
            phase: Phase::Forming,
            subjects: (0..subjects)
                .map(|n| {
                    let subject = SubjectRecord {
                        kind: "node".into(),
                        ordinal: n,
                        born_ms: 1,
                        namespace: "team".into(),
                        ..SubjectRecord::default()
                    };
                    (format!("node-{n}"), subject)
                })
                .collect(),
            next: BTreeMap::new(),
            born_ms: 1,
            revision: 0,
            clusters: BTreeMap::new(),
            fingerprint: None,
            group_kinds: ["Service".to_owned(), "StatefulSet.apps".to_owned()].into(),
            claims: vec![],
            chosen: BTreeMap::new(),
            applied: 0,
            lock: None,
        }
    }

    #[test]
    fn small_heads_are_plain_and_large_ones_packed() {
        for (subjects, map) in [(3, "data"), (10_000, "binaryData")] {
            let head = head(subjects);
            let mut object = to_object(&head, "team", Some(&HeadVersion::of("7", &head))).unwrap();
            assert!(object.get(map).is_some());
            assert_eq!(
                object
                    .pointer("/metadata/annotations/applyset.kubernetes.io~1contains-group-kinds"),
                Some(&json!("Service,StatefulSet.apps"))
            );
            let stored = from_object(&object).unwrap();
            assert_eq!(stored.head, head);
            assert_eq!(stored.version, HeadVersion::of("7", &head));
            object["data"] = json!({});
            object["binaryData"] = json!({});
            assert!(from_object(&object).is_err());
        }
    }
}
