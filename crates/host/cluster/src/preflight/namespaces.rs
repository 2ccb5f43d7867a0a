//! The namespaces of a chain: reads their state, and creates those that are missing.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::object_api::ApiKind;

/// The state of a namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NamespaceState {
    /// It exists. Its UID identifies the cluster, too: a context is used only if the UID matches the recorded one.
    Exists {
        /// Its UID.
        uid: String,
        /// Its labels.
        labels: BTreeMap<String, String>,
    },
    /// It is not there.
    Missing,
    /// The user may not read it; it is assumed to exist.
    Unknown,
}

/// Reads the state of a namespace.
///
/// # Errors
/// The server does not answer.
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

/// What tells a cluster from others: the UID of a namespace that each has. "" where the user may not read it.
///
/// # Errors
/// The server does not answer.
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
    }
}

/// Creates a namespace if it does not exist. It gets no label of ours and is never changed or deleted. Returns its
/// state afterwards, and whether it was created.
///
/// # Errors
/// It does not exist and may not be created.
pub async fn ensure_namespace(
    connection: &Connection,
    name: &str,
) -> Result<(NamespaceState, bool), ClusterError> {
    let state = namespace_state(connection, name).await?;
    let Some(kind) = ApiKind::known("", "Namespace").filter(|_| state == NamespaceState::Missing)
    else {
        return Ok((state, false));
    };
    let object =
        serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    match connection.create(&kind, "", &object).await {
        Ok(made) => Ok((exists(&made), true)),
        Err(ClusterError::AlreadyExists { .. }) => {
            Ok((namespace_state(connection, name).await?, false))
        }
        Err(error) => Err(error),
    }
}
