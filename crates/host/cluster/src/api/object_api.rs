//! Maps object kinds to API paths.
//!
//! Common kinds come from a built-in table and need no discovery request. Any other kind, such as a custom resource that the user has
//! allowed, is discovered once and cached for the run.

use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex};

use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use chain_model::state::ObjectId;

/// A kind of Kubernetes object, with the information needed to build its API path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ApiKind {
    /// The API group, or "" for the core group.
    pub group: String,
    /// The API version, such as `v1`.
    pub version: String,
    /// The kind, such as `StatefulSet`.
    pub kind: String,
    /// The plural name used in paths, such as `statefulsets`.
    pub plural: String,
    /// Whether the kind is namespaced.
    pub namespaced: bool,
}

/// The built-in kinds, as (group, version, kind, plural, namespaced).
const KNOWN_KINDS: &[(&str, &str, &str, &str, bool)] = &[
    ("", "v1", "ConfigMap", "configmaps", true),
    ("", "v1", "Event", "events", true),
    ("", "v1", "Namespace", "namespaces", false),
    ("", "v1", "Node", "nodes", false),
    ("", "v1", "PersistentVolume", "persistentvolumes", false),
    (
        "",
        "v1",
        "PersistentVolumeClaim",
        "persistentvolumeclaims",
        true,
    ),
    ("", "v1", "Pod", "pods", true),
    ("", "v1", "ResourceQuota", "resourcequotas", true),
    ("", "v1", "Secret", "secrets", true),
    ("", "v1", "Service", "services", true),
    ("", "v1", "ServiceAccount", "serviceaccounts", true),
    ("apps", "v1", "Deployment", "deployments", true),
    ("apps", "v1", "StatefulSet", "statefulsets", true),
    ("batch", "v1", "CronJob", "cronjobs", true),
    ("batch", "v1", "Job", "jobs", true),
    (
        "discovery.k8s.io",
        "v1",
        "EndpointSlice",
        "endpointslices",
        true,
    ),
    ("networking.k8s.io", "v1", "Ingress", "ingresses", true),
    (
        "networking.k8s.io",
        "v1",
        "NetworkPolicy",
        "networkpolicies",
        true,
    ),
    (
        "policy",
        "v1",
        "PodDisruptionBudget",
        "poddisruptionbudgets",
        true,
    ),
    ("rbac.authorization.k8s.io", "v1", "Role", "roles", true),
    (
        "rbac.authorization.k8s.io",
        "v1",
        "RoleBinding",
        "rolebindings",
        true,
    ),
    (
        "storage.k8s.io",
        "v1",
        "StorageClass",
        "storageclasses",
        false,
    ),
];

/// The cache of discovered kinds.
static DISCOVERED_KINDS: LazyLock<Mutex<BTreeMap<DiscoveryKey, ApiKind>>> =
    LazyLock::new(Mutex::default);

/// The server URL, `apiVersion` and kind.
type DiscoveryKey = (String, String, String);

impl ApiKind {
    /// Looks up a kind in the built-in table.
    pub fn known(group: &str, kind: &str) -> Option<Self> {
        KNOWN_KINDS
            .iter()
            .find(|(g, _, k, _, _)| *g == group && *k == kind)
            .map(|(group, version, kind, plural, namespaced)| Self {
                group: (*group).to_owned(),
                version: (*version).to_owned(),
                kind: (*kind).to_owned(),
                plural: (*plural).to_owned(),
                namespaced: *namespaced,
            })
    }

    /// Returns the `apiVersion`, such as `v1` or `apps/v1`.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.clone()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// Returns the kind in the form that kube's dynamic API takes.
    pub(crate) fn resource(&self) -> kube::api::ApiResource {
        kube::api::ApiResource {
            group: self.group.clone(),
            version: self.version.clone(),
            api_version: self.api_version(),
            kind: self.kind.clone(),
            plural: self.plural.clone(),
        }
    }

    /// Returns the collection path in `namespace`, or for the whole cluster if `namespace` is "".
    pub fn path(&self, namespace: &str) -> String {
        let root = if self.group.is_empty() {
            format!("/api/{}", self.version)
        } else {
            format!("/apis/{}/{}", self.group, self.version)
        };
        if self.namespaced && !namespace.is_empty() {
            format!("{root}/namespaces/{namespace}/{}", self.plural)
        } else {
            format!("{root}/{}", self.plural)
        }
    }

    /// Formats an object of this kind like kubectl does, such as `statefulset.apps/NAME` or `service/NAME`.
    pub fn show(&self, name: &str) -> String {
        show(&self.group, &self.kind, name)
    }

    /// Formats the kind for an `ApplySet`, such as `StatefulSet.apps` or `Service`.
    pub fn group_kind(&self) -> String {
        if self.group.is_empty() {
            self.kind.clone()
        } else {
            format!("{}.{}", self.kind, self.group)
        }
    }
}

fn show(group: &str, kind: &str, name: &str) -> String {
    let kind = kind.to_lowercase();
    if group.is_empty() {
        format!("{kind}/{name}")
    } else {
        format!("{kind}.{group}/{name}")
    }
}

/// Formats an object like kubectl does, such as `statefulset.apps/test-chain-0`.
pub(crate) fn show_object(id: &ObjectId) -> String {
    show(&id.group, &id.kind, &id.name)
}

/// Returns an object's ID. `cluster` is the cluster's name in the spec, or "" for the primary cluster. An object without a namespace
/// gets `default_namespace` if its kind is namespaced or unknown.
///
/// Fails if the object lacks `apiVersion`, `kind` or `metadata.name`.
pub fn identify(
    object: &Value,
    cluster: &str,
    default_namespace: &str,
) -> Result<ObjectId, ClusterError> {
    let text = |pointer: &str| {
        object
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let what = format!("{} {}", text("/kind"), text("/metadata/name"));
    for (pointer, field) in [
        ("/apiVersion", "apiVersion"),
        ("/kind", "kind"),
        ("/metadata/name", "metadata.name"),
    ] {
        if text(pointer).is_empty() {
            return Err(ClusterError::IncompleteObject { field, what });
        }
    }
    let (group, _) = split_api_version(text("/apiVersion"));
    let kind = text("/kind");
    let namespaced = ApiKind::known(group, kind).is_none_or(|k| k.namespaced);
    let namespace = match (namespaced, text("/metadata/namespace")) {
        (false, _) => "",
        (true, "") => default_namespace,
        (true, given) => given,
    };
    Ok(ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: text("/metadata/name").to_owned(),
        cluster: cluster.to_owned(),
    })
}

/// Splits an `apiVersion` into group and version.
pub fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

impl Connection {
    /// Resolves a kind from the built-in table, or else through cached API discovery. Fails if the cluster does not serve the kind.
    pub async fn kind_of(&self, api_version: &str, kind: &str) -> Result<ApiKind, ClusterError> {
        let (group, version) = split_api_version(api_version);
        if let Some(known) = ApiKind::known(group, kind).filter(|k| k.version == version) {
            return Ok(known);
        }
        let key = (self.server.clone(), api_version.to_owned(), kind.to_owned());
        let remembered = DISCOVERED_KINDS
            .lock()
            .ok()
            .and_then(|found| found.get(&key).cloned());
        if let Some(found) = remembered {
            return Ok(found);
        }
        let unknown = || ClusterError::UnknownKind {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
        };
        let path = if group.is_empty() {
            format!("/api/{version}")
        } else {
            format!("/apis/{group}/{version}")
        };
        let answer = match self.get_path(&path).await {
            Err(error) if error.is_not_found() => return Err(unknown()),
            other => other?,
        };
        let resource = answer
            .get("resources")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .find(|r| {
                let name = r.get("name").and_then(Value::as_str).unwrap_or_default();
                r.get("kind").and_then(Value::as_str) == Some(kind) && !name.contains('/')
            })
            .ok_or_else(unknown)?;
        let found = ApiKind {
            group: group.to_owned(),
            version: version.to_owned(),
            kind: kind.to_owned(),
            plural: resource
                .get("name")
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned(),
            namespaced: resource
                .get("namespaced")
                .and_then(Value::as_bool)
                .unwrap_or(true),
        };
        if let Ok(mut all) = DISCOVERED_KINDS.lock() {
            all.insert(key, found.clone());
        }
        Ok(found)
    }

    /// Like [`Connection::kind_of`], but takes an object ID, which has no version. Kinds outside the built-in table use the preferred
    /// version of their group.
    pub async fn kind_of_id(&self, id: &ObjectId) -> Result<ApiKind, ClusterError> {
        if let Some(known) = ApiKind::known(&id.group, &id.kind) {
            return Ok(known);
        }
        let unknown = || ClusterError::UnknownKind {
            api_version: id.group.clone(),
            kind: id.kind.clone(),
        };
        let group = match self.get_path(&format!("/apis/{}", id.group)).await {
            Err(error) if error.is_not_found() => return Err(unknown()),
            other => other?,
        };
        let api_version = group
            .pointer("/preferredVersion/groupVersion")
            .and_then(Value::as_str)
            .ok_or_else(unknown)?
            .to_owned();
        self.kind_of(&api_version, &id.kind).await
    }
}

/// The ID of an object in the primary cluster.
#[cfg(test)]
pub(crate) fn test_id(group: &str, kind: &str, namespace: &str, name: &str) -> ObjectId {
    ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        cluster: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn paths_are_those_of_the_api() {
        let sts = ApiKind::known("apps", "StatefulSet").unwrap();
        assert_eq!(
            sts.path("team"),
            "/apis/apps/v1/namespaces/team/statefulsets"
        );
        assert_eq!(sts.path(""), "/apis/apps/v1/statefulsets");
        assert_eq!(sts.group_kind(), "StatefulSet.apps");
        assert_eq!(sts.show("c-0"), "statefulset.apps/c-0");
        let pv = ApiKind::known("", "PersistentVolume").unwrap();
        assert_eq!(pv.path("team"), "/api/v1/persistentvolumes");
    }

    #[test]
    fn an_object_without_namespace_is_in_the_default_one() {
        let object = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "x"}});
        assert_eq!(identify(&object, "", "team").unwrap().namespace, "team");
        let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "x"}});
        assert_eq!(identify(&class, "", "team").unwrap().namespace, "");
        let nameless = json!({"apiVersion": "v1", "kind": "Service"});
        assert!(
            identify(&nameless, "", "team")
                .unwrap_err()
                .to_string()
                .contains("metadata.name")
        );
    }
}
