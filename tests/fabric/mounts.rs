//! Resolves what a container sees at startup: the environment variables of its template, and the files mounted from `ConfigMap`s and
//! Secrets.

use std::collections::BTreeMap;

use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use fabric_rehearsal::pod::{Container, from_spec, sources};
use serde_json::Value;

/// The pod of a node.
#[derive(Debug, Clone)]
pub struct Pod {
    /// The kind and name of the subject, such as `peer/peer0.org1`.
    pub id: String,
    pub namespace: String,
    pub name: String,
    /// The kind of the pod's subject.
    pub kind: String,
    spec: Value,
}

fn text<'a>(of: &'a Value, path: &str) -> &'a str {
    of.pointer(path).and_then(Value::as_str).unwrap_or_default()
}

fn list<'a>(of: &'a Value, path: &str) -> impl Iterator<Item = &'a Value> {
    of.pointer(path)
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}

/// Returns the running pods of a chain's orderers, peers and chaincode servers, by UID.
pub async fn pods(connection: &Connection, chain: &str) -> BTreeMap<String, Pod> {
    let kind = ApiKind::known("", "Pod").unwrap();
    let labels = format!("chain.dev/chain={chain},app.kubernetes.io/name=fabric");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    // Ignore errors, because requests fail while the control plane shuts down.
    let all = connection.list(&kind, "", query).await.unwrap_or_default();
    of_nodes(
        all.iter()
            .filter(|pod| text(pod, "/status/phase") == "Running"),
    )
}

/// Returns the orderers, peers and chaincode servers among `pods` that are not terminating, by UID.
pub fn of_nodes<'a>(pods: impl Iterator<Item = &'a Value>) -> BTreeMap<String, Pod> {
    pods.filter(|pod| pod.pointer("/metadata/deletionTimestamp").is_none())
        .filter_map(|object| {
            let kind = text(object, "/metadata/labels/chain.dev~1kind").to_owned();
            let node = text(object, "/metadata/labels/chain.dev~1node");
            let pod = Pod {
                id: format!("{kind}/{node}"),
                namespace: text(object, "/metadata/namespace").to_owned(),
                name: text(object, "/metadata/name").to_owned(),
                spec: object["spec"].clone(),
                kind,
            };
            let known = ["orderer", "peer", "server"].contains(&pod.kind.as_str());
            known.then(|| (text(object, "/metadata/uid").to_owned(), pod))
        })
        .collect()
}

/// Returns the container of a pod's node, or `None` if a ConfigMap or Secret is still missing.
pub async fn container(connection: &Connection, pod: &Pod) -> Option<Container> {
    let mut objects = Vec::new();
    for (kind, name, _) in list(&pod.spec, "/volumes")
        .flat_map(sources)
        .collect::<Vec<_>>()
    {
        let api_kind = ApiKind::known("", kind).unwrap();
        let found = connection.get(&api_kind, &pod.namespace, name).await;
        objects.push(found.ok().flatten()?);
    }
    from_spec(&pod.spec, &objects).unwrap().remove(&pod.kind)
}
