//! Converts a reference to a chain's primary namespace to and from a `ConfigMap`. This `ConfigMap` has the same name and labels as a state
//! `ConfigMap`, so it is the parent of the namespace's `ApplySet`. Only the label `chain.dev/record` differs: its value is `signpost`.

use serde_json::{Value, json};

use crate::labels::{HOME_REFERENCE, meta};
use crate::state::head_object::{applyset_parent, to_text, with_content};
use chain_model::state::store::{from_json, to_json};
use chain_model::state::{HomeReference, StoreError};

const KEY: &str = "signpost.json";

/// Builds a reference `ConfigMap`. Pass `version` for a PUT, and `None` for a POST.
pub(crate) fn to_object(
    reference: &HomeReference,
    namespace: &str,
    version: Option<&str>,
) -> Result<Value, StoreError> {
    let what = format!("the reference ConfigMap of chain {:?}", reference.chain);
    let text = to_text(&what, to_json(&what, reference)?)?;
    let HomeReference {
        chain,
        uid,
        group_kinds,
        ..
    } = reference;
    let object = applyset_parent(HOME_REFERENCE, chain, uid, namespace, group_kinds);
    Ok(with_content(object, "data", json!({ KEY: text }), version))
}

/// Parses a reference `ConfigMap`.
pub(crate) fn from_object(object: &Value) -> Result<HomeReference, StoreError> {
    let what = format!(
        "configmap {:?} in namespace {:?}",
        meta(object, "name"),
        meta(object, "namespace")
    );
    let text = object
        .get("data")
        .and_then(|data| data.get(KEY))
        .and_then(Value::as_str)
        .ok_or_else(|| StoreError::Damaged {
            what: what.clone(),
            why: format!("{KEY} is missing"),
        })?;
    from_json(&what, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::labels::{
        APPLYSET_GROUP_KINDS, APPLYSET_ID, RECORD, annotation, applyset_id, label,
    };
    use chain_model::state::HomeLocation;

    #[test]
    fn it_comes_back_and_is_no_head() {
        let reference = HomeReference {
            schema: 1,
            minimum_host: "0.1.0".into(),
            uid: "u-1".into(),
            chain: "c".into(),
            stack: "s".into(),
            home: HomeLocation {
                namespace: "home".into(),
                uid: "n-1".into(),
                context: Some("east".into()),
            },
            group_kinds: ["Service".to_owned(), "StatefulSet.apps".to_owned()].into(),
        };
        let object = to_object(&reference, "team", Some("7")).unwrap();
        assert_eq!(from_object(&object).unwrap(), reference);
        assert_eq!(meta(&object, "name"), "chain-c");
        assert_eq!(meta(&object, "resourceVersion"), "7");
        assert_eq!(label(&object, RECORD), "signpost");
        assert_eq!(label(&object, APPLYSET_ID), applyset_id("c", "team"));
        assert_eq!(
            annotation(&object, APPLYSET_GROUP_KINDS),
            "Service,StatefulSet.apps"
        );
        assert!(crate::state::head_object::from_object(&object).is_err());
    }
}
