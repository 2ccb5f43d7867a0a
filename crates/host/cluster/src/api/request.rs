//! Sends all requests to the API server, except streams.
//!
//! This module limits the number of concurrent requests. It retries a request after HTTP 429, HTTP 5xx or a broken connection, with bounded
//! exponential backoff and no jitter. Every failure becomes a [`ClusterError`] that names the object. Tests can stop the process before and
//! after each write; see [`chain_process::crash`].

mod call;
mod call_error;
mod foreign;
mod outage;
pub(crate) mod without_field;

use std::fmt::Write as _;

use bytes::Bytes;
use http::Method;
use serde_json::Value;

use self::call::Call;
pub use self::outage::tolerating_outages;
use self::without_field::{MANAGED_FIELDS, Skip};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::ApiKind;

/// The page size for list requests.
const PAGE: usize = 500;

const JSON: &str = "application/json";
const APPLY: &str = "application/apply-patch+yaml";
/// The `Accept` header that asks the server to return only the metadata of a written object. Content such as private keys is then not sent
/// back.
const METADATA: &str =
    "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";
const METADATA_LIST: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

/// Options for a server-side apply.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ApplyMode {
    /// Takes over fields that other field managers own.
    pub force: bool,
    /// Performs a dry run.
    pub dry_run: bool,
    /// Whether the object is a patch that restarts pods. Such a patch uses a separate field manager, so that later applies do not remove
    /// the restart annotation.
    pub restart: bool,
    /// Fails with a conflict if the object exists. See [`Connection::apply_object`].
    pub create_only: bool,
    /// Skips the check for unknown fields. That check is slow, because the API server must parse the object twice.
    pub lenient: bool,
}

/// Preconditions for deleting an object.
#[derive(Debug, Clone, Default)]
pub struct Preconditions {
    /// The expected UID.
    pub uid: Option<String>,
    /// The expected resource version.
    pub resource_version: Option<String>,
}

/// Filters for a list request.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListQuery<'a> {
    /// The label selector, or "" to match all objects.
    pub labels: &'a str,
    /// The field selector, or "" to match all objects.
    pub fields: &'a str,
    /// Requests only each object's `metadata`. This is cheaper, and avoids reading Secret data.
    pub metadata_only: bool,
    /// Skips `metadata.managedFields` while parsing. The server still sends the field, but parsing it is most of the cost of reading a
    /// pod.
    pub without_managed_fields: bool,
}

/// Parses one page of a list. A large page takes tens of milliseconds, so a separate thread parses it while the command's other
/// requests continue.
async fn parse_page(page: Bytes, skipped: &'static [Skip]) -> serde_json::Result<Value> {
    const LARGE_BYTES: usize = 64 << 10;
    let is_small = page.len() < LARGE_BYTES;
    let parse = move || without_field::parse(&page, &[Skip::Inside("items", skipped)]);
    if is_small {
        return parse();
    }
    tokio::task::spawn_blocking(parse)
        .await
        .map_err(serde::de::Error::custom)?
}

impl Connection {
    /// Sends a GET request to any path, such as the version or a discovery endpoint.
    pub async fn get_path(&self, path: &str) -> Result<Value, ClusterError> {
        self.call(&Call::new("get", Method::GET, path.to_owned()))
            .await
    }

    /// Sends a POST that stores nothing, such as a `SelfSubjectRulesReview`.
    pub(crate) async fn post_query(&self, path: &str, body: &Value) -> Result<Value, ClusterError> {
        self.call(&Call {
            body: bytes_of(body),
            ..Call::new("create", Method::POST, path.to_owned())
        })
        .await
    }

    /// Reads an object. Returns `None` if it does not exist.
    pub async fn get(
        &self,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Value>, ClusterError> {
        let path = format!("{}/{}", kind.path(namespace), name);
        let call = Call::new("get", Method::GET, path).about(kind, namespace, name);
        match self.call(&call).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists the objects in `namespace`, or in the whole cluster if `namespace` is "". Reads all pages.
    pub async fn list(
        &self,
        kind: &ApiKind,
        namespace: &str,
        query: ListQuery<'_>,
    ) -> Result<Vec<Value>, ClusterError> {
        let skipped: &[Skip] = if query.without_managed_fields {
            &[MANAGED_FIELDS]
        } else {
            &[]
        };
        self.list_without(kind, namespace, query, skipped).await
    }

    /// Like [`list`](Self::list), but omits exactly the fields in `skipped` from each object. The query does not affect which fields are
    /// skipped.
    pub(crate) async fn list_without(
        &self,
        kind: &ApiKind,
        namespace: &str,
        query: ListQuery<'_>,
        skipped: &'static [Skip],
    ) -> Result<Vec<Value>, ClusterError> {
        let mut items = Vec::new();
        let mut next = String::new();
        loop {
            let mut path = format!("{}?limit={PAGE}", kind.path(namespace));
            for (key, value) in [
                ("labelSelector", query.labels),
                ("fieldSelector", query.fields),
                ("continue", &next),
            ] {
                if !value.is_empty() {
                    let _ = write!(path, "&{key}={}", escape(value));
                }
            }
            let call = Call {
                accept: if query.metadata_only {
                    METADATA_LIST
                } else {
                    JSON
                },
                ..Call::new("list", Method::GET, path).about(kind, namespace, "")
            };
            let answer = match self.call_for_bytes(&call).await {
                // The `continue` token expired between two pages, so start over.
                Err(ClusterError::Refused { code: 410, .. }) if !next.is_empty() => {
                    items.clear();
                    next.clear();
                    continue;
                }
                other => other?,
            };
            let answer = parse_page(answer, skipped).await;
            let mut answer = answer.map_err(|source| call.invalid_response(source))?;
            if let Some(Value::Array(mut page)) = answer.get_mut("items").map(Value::take) {
                // List items lack `apiVersion` and `kind`.
                for item in page.iter_mut().filter_map(Value::as_object_mut) {
                    item.insert("apiVersion".to_owned(), kind.api_version().into());
                    item.insert("kind".to_owned(), kind.kind.as_str().into());
                }
                items.extend(page);
            }
            answer
                .pointer("/metadata/continue")
                .and_then(Value::as_str)
                .unwrap_or_default()
                .clone_into(&mut next);
            if next.is_empty() {
                return Ok(items);
            }
        }
    }

    /// Creates an object with POST and returns its metadata.
    ///
    /// Fails with [`ClusterError::AlreadyExists`] if the name is taken. If the request was retried, its own first attempt may have created
    /// the existing object. The caller should therefore compare the existing object with the object that it sent.
    pub async fn create(
        &self,
        kind: &ApiKind,
        namespace: &str,
        object: &Value,
    ) -> Result<Value, ClusterError> {
        let path = format!(
            "{}?fieldManager={FIELD_MANAGER}&fieldValidation=Strict",
            kind.path(namespace)
        );
        let name = object.pointer("/metadata/name").and_then(Value::as_str);
        let name = name.unwrap_or_default();
        self.call(&Call {
            accept: METADATA,
            body: bytes_of(object),
            writes: true,
            ..Call::new("create", Method::POST, path).about(kind, namespace, name)
        })
        .await
    }

    /// Creates an object in a dry run, and returns it with the API server's defaults. Fails if the object is rejected.
    pub(crate) async fn try_create(
        &self,
        kind: &ApiKind,
        namespace: &str,
        object: &Value,
    ) -> Result<Value, ClusterError> {
        let path = format!("{}?dryRun=All", kind.path(namespace));
        self.call(&Call {
            body: bytes_of(object),
            ..Call::new("create", Method::POST, path).about(kind, namespace, "")
        })
        .await
    }

    /// Replaces an object with PUT and returns its metadata. The object must have `metadata.resourceVersion`.
    ///
    /// Fails with [`ClusterError::Conflict`] if that version is stale, and with [`ClusterError::NotFound`] if the object was deleted.
    pub async fn replace(
        &self,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
        object: &Value,
    ) -> Result<Value, ClusterError> {
        let path = format!(
            "{}/{name}?fieldManager={FIELD_MANAGER}&fieldValidation=Strict",
            kind.path(namespace)
        );
        self.call(&Call {
            accept: METADATA,
            body: bytes_of(object),
            writes: true,
            ..Call::new("update", Method::PUT, path).about(kind, namespace, name)
        })
        .await
    }

    /// Applies an object with server-side apply as field manager `kubectl-chain`. Validation is strict unless `mode.lenient` is set.
    /// Returns the whole object for a dry run, and otherwise its metadata.
    ///
    /// With `create_only`, the request carries a resource version that no object has. The API server then creates a missing object, but
    /// responds with 409 if the object exists. This prevents merging into another owner's object, without an extra request.
    pub(crate) async fn apply_object(
        &self,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
        object: &Value,
        mode: ApplyMode,
    ) -> Result<Value, ClusterError> {
        let validation = if mode.lenient { "Ignore" } else { "Strict" };
        let manager = if mode.restart {
            RESTART_MANAGER
        } else {
            FIELD_MANAGER
        };
        let mut path = format!(
            "{}/{name}?fieldManager={manager}&fieldValidation={validation}",
            kind.path(namespace)
        );
        if mode.force {
            path.push_str("&force=true");
        }
        if mode.dry_run {
            path.push_str("&dryRun=All");
        }
        let body = if mode.create_only {
            let mut object = object.clone();
            if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
                metadata.insert("resourceVersion".to_owned(), NONEXISTENT_VERSION.into());
            }
            bytes_of(&object)
        } else {
            bytes_of(object)
        };
        self.call(&Call {
            content_type: APPLY,
            accept: if mode.dry_run { JSON } else { METADATA },
            body,
            writes: !mode.dry_run,
            ..Call::new("patch", Method::PATCH, path).about(kind, namespace, name)
        })
        .await
    }

    /// Deletes an object and returns whether it existed. Fails with [`ClusterError::Conflict`] if a precondition does not hold.
    pub async fn delete(
        &self,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
        preconditions: &Preconditions,
    ) -> Result<bool, ClusterError> {
        self.delete_within(kind, namespace, name, preconditions, None)
            .await
    }

    /// Deletes a pod without waiting for its kubelet. Its containers may keep running.
    pub async fn force_delete_pod(&self, pod: &Value) -> Result<(), ClusterError> {
        let field = |name| crate::labels::meta(pod, name);
        let conditions = Preconditions {
            uid: Some(field("uid").to_owned()),
            resource_version: None,
        };
        let kind = self.kind_of("v1", "Pod").await?;
        match self
            .delete_within(
                &kind,
                field("namespace"),
                field("name"),
                &conditions,
                Some(0),
            )
            .await
        {
            // Kubernetes has already replaced the pod.
            Err(ClusterError::Conflict { .. }) => Ok(()),
            result => result.map(drop),
        }
    }

    /// Like [`Self::delete`], but a pod gets only this many seconds to stop.
    pub async fn delete_within(
        &self,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
        preconditions: &Preconditions,
        grace_seconds: Option<u32>,
    ) -> Result<bool, ClusterError> {
        let mut conditions = serde_json::Map::new();
        if let Some(uid) = &preconditions.uid {
            conditions.insert("uid".to_owned(), uid.as_str().into());
        }
        if let Some(version) = &preconditions.resource_version {
            conditions.insert("resourceVersion".to_owned(), version.as_str().into());
        }
        let body = serde_json::json!({
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "propagationPolicy": "Background",
            "preconditions": conditions,
            "gracePeriodSeconds": grace_seconds,
        });
        let path = format!("{}/{name}", kind.path(namespace));
        let call = Call {
            body: bytes_of(&body),
            writes: true,
            ..Call::new("delete", Method::DELETE, path).about(kind, namespace, name)
        };
        match self.call(&call).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// The field manager for all applied objects.
pub const FIELD_MANAGER: &str = "kubectl-chain";

/// The field manager for the restart annotation.
const RESTART_MANAGER: &str = "kubectl-chain-restart";

/// A resource version that no chain object can have, because the API server's own objects use etcd's first revisions.
const NONEXISTENT_VERSION: &str = "1";

fn bytes_of(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}

/// Percent-encodes a query value.
pub(crate) fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            out.push(char::from(byte));
        } else {
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn small_and_large_pages_are_parsed_alike() {
        use serde_json::json;
        for count in [1, 5000] {
            let list =
                |metadata: Value| json!({"items": vec![json!({"metadata": metadata}); count]});
            let full = list(json!({"name": "a", "managedFields": []}));
            let page = Bytes::from(full.to_string());
            assert_eq!(parse_page(page.clone(), &[]).await.unwrap(), full);
            let reduced = parse_page(page.clone(), &[MANAGED_FIELDS]).await.unwrap();
            assert_eq!(reduced, list(json!({"name": "a"})));
            let truncated = parse_page(page.slice(..page.len() - 1), &[MANAGED_FIELDS]).await;
            assert!(truncated.unwrap_err().is_eof());
        }
    }

    #[test]
    fn selectors_are_escaped() {
        assert_eq!(escape("a.b/c=d,e!=f"), "a.b%2Fc%3Dd%2Ce%21%3Df");
    }
}
