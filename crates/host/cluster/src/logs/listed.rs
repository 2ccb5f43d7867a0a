//! Pods and `StatefulSet`s, as far as is needed to find a node's containers.
//!
//! All else in the server's answer is passed over: as the types of Kubernetes, those of a hundred nodes take 20 MB more.

use std::collections::BTreeMap;

use kube::api::ListParams;
use kube::core::Request;
use serde::Deserialize;

/// A pod, a `StatefulSet`, or the template of its pods.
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
    /// Of a `StatefulSet`.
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

/// The objects at a path of the API that have these labels.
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
