//! Reads the state of a chain's namespaces, and creates missing namespaces.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CREATED_FOR, annotation, meta};
use crate::object_api::ApiKind;

/// The state of a namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NamespaceState {
    /// The namespace exists. Its UID also identifies the cluster. Commands use a kubeconfig context only if this UID matches the UID in the
    /// chain's state.
    Exists {
        /// The namespace's UID.
        uid: String,
        /// The namespace's labels.
        labels: BTreeMap<String, String>,
        /// The value of [`CREATED_FOR`], or "" if no command has created the namespace.
        created_for: String,
    },
    /// The namespace does not exist.
    Missing,
    /// The user may not read the namespace, so it is assumed to exist.
    Unknown,
}

/// Reads the state of a namespace.
pub async fn namespace_state(
    connection: &Connection,
    name: &str,
) -> Result<NamespaceState, ClusterError> {
    let Some(kind) = ApiKind::known("", "Namespace") else {
        return Ok(NamespaceState::Unknown);
    };
    match connection.get(&kind, "", name).await {
        Ok(None) => Ok(NamespaceState::Missing),
        Ok(Some(object)) => Ok(exists(&object)),
        Err(error) if error.is_forbidden() => Ok(NamespaceState::Unknown),
        Err(error) => Err(error),
    }
}

/// Returns the UID of `kube-system`, which identifies the cluster. Returns "" if the user may not read that namespace.
pub async fn cluster_uid(connection: &Connection) -> Result<String, ClusterError> {
    Ok(match namespace_state(connection, "kube-system").await? {
        NamespaceState::Exists { uid, .. } => uid,
        NamespaceState::Missing | NamespaceState::Unknown => String::new(),
    })
}

fn exists(object: &Value) -> NamespaceState {
    let labels = object
        .pointer("/metadata/labels")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
        .filter_map(|(k, v)| Some((k.clone(), v.as_str()?.to_owned())))
        .collect();
    NamespaceState::Exists {
        uid: meta(object, "uid").to_owned(),
        labels,
        created_for: annotation(object, CREATED_FOR).to_owned(),
    }
}

/// Creates a namespace if it is missing. Returns its resulting state and whether it was created.
///
/// The namespace gets `created_for` as its annotation [`CREATED_FOR`], and is never modified or deleted afterward.
pub async fn ensure_namespace(
    connection: &Connection,
    name: &str,
    created_for: &str,
) -> Result<(NamespaceState, bool), ClusterError> {
    let state = namespace_state(connection, name).await?;
    let Some(kind) = ApiKind::known("", "Namespace").filter(|_| state == NamespaceState::Missing)
    else {
        return Ok((state, false));
    };
    let metadata = serde_json::json!({"name": name, "annotations": {CREATED_FOR: created_for}});
    let object = serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    match connection.create(&kind, "", &object).await {
        Ok(made) => Ok((exists(&made), true)),
        Err(ClusterError::AlreadyExists { .. }) => {
            Ok((namespace_state(connection, name).await?, false))
        }
        Err(error) => Err(error),
    }
}
