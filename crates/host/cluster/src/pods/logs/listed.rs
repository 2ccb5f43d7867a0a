//! Minimal pod and `StatefulSet` types, with only the fields needed to find a node's containers.
//!
//! For 100 nodes, the full Kubernetes types would use 20 MB more memory.

use std::collections::BTreeMap;

use kube::api::ListParams;
use kube::core::Request;
use serde::Deserialize;

/// A pod, a `StatefulSet` or a pod template.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Listed {
    pub metadata: Metadata,
    pub spec: Spec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Metadata {
    pub name: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    pub containers: Vec<Container>,
    pub init_containers: Vec<Container>,
    /// Set only for a `StatefulSet`.
    pub template: Option<Box<Listed>>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Container {
    pub name: String,
}

#[derive(Deserialize)]
struct List {
    items: Option<Vec<Listed>>,
}

/// Lists the objects at an API path that match a label selector.
pub(super) async fn list(
    client: &kube::Client,
    path: String,
    labels: &str,
) -> Result<Vec<Listed>, kube::Error> {
    let request = Request::new(path).list(&ListParams::default().labels(labels));
    let list: List = client
        .request(request.map_err(kube::Error::BuildRequest)?)
        .await?;
    Ok(list.items.unwrap_or_default())
}
