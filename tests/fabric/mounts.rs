//! What a pod's container has when its program begins: the variables of its template, and the files that `ConfigMap`s and
//! Secrets bring into it.

use std::collections::BTreeMap;

use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use fabric_rehearsal::pod::{Container, from_spec, sources};
use serde_json::Value;

/// A pod of a node.
#[derive(Debug, Clone)]
pub struct Pod {
    /// Kind and name of the subject, as in `peer/peer0.org1`.
    pub id: String,
    /// Where it is.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The kind of its subject.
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

/// The running pods of a chain's orderers, peers and chaincode servers, by UID.
pub async fn pods(connection: &Connection, chain: &str) -> BTreeMap<String, Pod> {
    let kind = ApiKind::known("", "Pod").unwrap();
    let labels = format!("chain.dev/chain={chain},app.kubernetes.io/name=fabric");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    // A control plane that stops ends whoever asks it.
    let all = connection.list(&kind, "", query).await.unwrap_or_default();
    of_nodes(
        all.iter()
            .filter(|it| text(it, "/status/phase") == "Running"),
    )
}

/// The orderers, peers and chaincode servers among `pods` that are not terminating, by UID.
pub fn of_nodes<'a>(pods: impl Iterator<Item = &'a Value>) -> BTreeMap<String, Pod> {
    pods.filter(|it| it.pointer("/metadata/deletionTimestamp").is_none())
        .filter_map(|it| {
            let kind = text(it, "/metadata/labels/chain.dev~1kind").to_owned();
            let node = text(it, "/metadata/labels/chain.dev~1node");
            let pod = Pod {
                id: format!("{kind}/{node}"),
                namespace: text(it, "/metadata/namespace").to_owned(),
                name: text(it, "/metadata/name").to_owned(),
                spec: it["spec"].clone(),
                kind,
            };
            let known = ["orderer", "peer", "server"].contains(&pod.kind.as_str());
            known.then(|| (text(it, "/metadata/uid").to_owned(), pod))
        })
        .collect()
}

/// The container of a pod's node, or `None` if a ConfigMap or Secret is still missing.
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
