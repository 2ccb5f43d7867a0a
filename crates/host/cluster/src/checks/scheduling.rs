//! Finds the Kubernetes nodes on which a pod can run. Resource requests and pod affinity are not considered.

use chain_model::object::{get, list, text};
use serde_json::Value;

use crate::labels::meta;
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use crate::{ClusterError, Connection};

/// Lists the Kubernetes nodes. Returns `None` if the user may not list them.
pub async fn hosts(
    connection: &Connection,
    metadata_only: bool,
) -> Result<Option<Vec<Value>>, ClusterError> {
    let Some(kind) = ApiKind::known("", "Node") else {
        return Ok(None);
    };
    let query = ListQuery {
        metadata_only,
        without_managed_fields: true,
        ..ListQuery::default()
    };
    permitted(connection.list(&kind, "", query).await)
}

/// Converts a "forbidden" (RBAC) error to `Ok(None)`.
pub(crate) fn permitted<T>(result: Result<T, ClusterError>) -> Result<Option<T>, ClusterError> {
    match result {
        Err(error) if error.is_forbidden() => Ok(None),
        result => result.map(Some),
    }
}

/// Reads an object of the core API group.
pub(crate) async fn read(
    connection: &Connection,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Result<Option<Value>, ClusterError> {
    connection
        .get(&connection.kind_of("v1", kind).await?, namespace, name)
        .await
}

/// Returns a field of one of an object's conditions, or "".
pub fn condition<'a>(object: &'a Value, kind: &str, field: &str) -> &'a str {
    let mut conditions = list(object, &["status", "conditions"]).iter();
    conditions
        .find(|condition| text(condition, &["type"]) == kind)
        .map_or("", |condition| text(condition, &[field]))
}

/// Returns the names of a pod's PVCs.
pub fn claims(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = list(pod, &["spec", "volumes"]).iter();
    volumes.filter_map(|volume| get(volume, &["persistentVolumeClaim", "claimName"])?.as_str())
}

/// Returns the node affinity of each volume of a pod, together with the name of its PVC. Skips volumes without a node affinity. Returns
/// `None` if the user may not read the volumes.
pub async fn volume_affinities(
    connection: &Connection,
    pod: &Value,
) -> Result<Option<Vec<(String, Value)>>, ClusterError> {
    let reading = async {
        let mut found = Vec::new();
        for name in claims(pod) {
            let claim = read(
                connection,
                "PersistentVolumeClaim",
                meta(pod, "namespace"),
                name,
            )
            .await?
            .unwrap_or_default();
            let volume = text(&claim, &["spec", "volumeName"]);
            if !volume.is_empty()
                && let Some(volume) = read(connection, "PersistentVolume", "", volume).await?
            {
                let affinity = get(&volume, &["spec", "nodeAffinity", "required"]);
                found.extend(affinity.map(|affinity| (name.to_owned(), affinity.clone())));
            }
        }
        Ok(found)
    };
    permitted(reading.await)
}

/// Returns whether a Kubernetes node matches the `nodeSelectorTerms` of a node affinity.
pub fn matches(host: &Value, affinity: &Value) -> bool {
    let label = |expression| {
        get(host, &["metadata", "labels", text(expression, &["key"])]).and_then(Value::as_str)
    };
    list(affinity, &["nodeSelectorTerms"]).iter().any(|term| {
        list(term, &["matchExpressions"])
            .iter()
            .all(|expression| satisfies(label(expression), expression))
            && list(term, &["matchFields"])
                .iter()
                .all(|expression| satisfies(Some(meta(host, "name")), expression))
    })
}

pub(crate) fn satisfies(value: Option<&str>, expression: &Value) -> bool {
    let values = list(expression, &["values"]);
    let is_listed = value.is_some_and(|value| values.iter().any(|listed| listed == value));
    let numbers = || {
        value?
            .parse::<i64>()
            .ok()
            .zip(values.first()?.as_str()?.parse::<i64>().ok())
    };
    match text(expression, &["operator"]) {
        "In" => is_listed,
        "NotIn" => !is_listed,
        "Exists" => value.is_some(),
        "Gt" => numbers().is_some_and(|(value, limit)| value > limit),
        "Lt" => numbers().is_some_and(|(value, limit)| value < limit),
        _ => value.is_none(),
    }
}

/// Returns whether a pod may run on a Kubernetes node, based on the labels and taints of that node. This also excludes cordoned and unready
/// Kubernetes nodes, because they have a taint.
pub fn admits(host: &Value, pod: &Value) -> bool {
    let is_tolerated = |taint: &Value| {
        list(pod, &["spec", "tolerations"])
            .iter()
            .any(|toleration| {
                let fits =
                    |field| ["", text(taint, &[field])].contains(&text(toleration, &[field]));
                fits("key")
                    && fits("effect")
                    && (text(toleration, &["operator"]) == "Exists"
                        || text(toleration, &["value"]) == text(taint, &["value"]))
            })
    };
    let mut selector = get(pod, &["spec", "nodeSelector"])
        .and_then(Value::as_object)
        .into_iter()
        .flatten();
    let affinity =
        pod.pointer("/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution");
    selector.all(|(key, value)| get(host, &["metadata", "labels", key]) == Some(value))
        && affinity.is_none_or(|affinity| matches(host, affinity))
        && list(host, &["spec", "taints"])
            .iter()
            .all(|taint| text(taint, &["effect"]) == "PreferNoSchedule" || is_tolerated(taint))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn labels_and_taints_decide_where_a_pod_can_run() {
        let taint = json!({"key": "team", "value": "a", "effect": "NoSchedule"});
        let host = json!({"metadata": {"labels": {"cores": "8"}}, "spec": {"taints": [taint]}});
        for (spec, expected) in [
            (json!({}), false),
            (json!({"tolerations": [taint]}), true),
            (json!({"tolerations": [{"operator": "Exists"}]}), true),
            (
                json!({"tolerations": [{"key": "team", "value": "b"}]}),
                false,
            ),
            (
                json!({"tolerations": [taint], "nodeSelector": {"cores": "4"}}),
                false,
            ),
        ] {
            assert_eq!(admits(&host, &json!({"spec": spec})), expected, "{spec}");
        }
        for (operator, expected) in [
            ("In", false),
            ("NotIn", true),
            ("Exists", true),
            ("DoesNotExist", false),
            ("Gt", true),
            ("Lt", false),
        ] {
            let term = json!({"matchExpressions": [{"key": "cores", "operator": operator, "values": ["4"]}]});
            assert_eq!(
                matches(&host, &json!({"nodeSelectorTerms": [term]})),
                expected,
                "{operator}"
            );
        }
    }
}
