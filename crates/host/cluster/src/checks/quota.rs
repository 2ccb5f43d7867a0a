//! Checks that the plan's new objects fit in the namespace's `ResourceQuota`s.
//!
//! The API server accepts a `StatefulSet` that exceeds a quota but never creates its pod, and a dry run counts each object separately. This
//! module therefore compares the sum of all new objects with the remaining quota, which already accounts for existing objects. If a
//! container sets no requests or limits, the values come from a dry run of the pod, which fills in the `LimitRange` defaults.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::apply::Samples;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::{ApiKind, split_api_version};
use crate::preflight::Finding;
use crate::request::ListQuery;
use chain_model::finding::Code;
use chain_model::object::is_sidecar;
use chain_model::state::ObjectId;

/// Amounts by quota resource name, such as `requests.cpu`. CPU is in cores, and memory and storage are in bytes.
pub(crate) type Amounts = BTreeMap<String, f64>;

/// Lists a namespace's quotas. The list is empty if the user may not read them.
pub(crate) async fn quotas(
    connection: &Connection,
    namespace: &str,
) -> Result<Vec<Value>, ClusterError> {
    let Some(kind) = ApiKind::known("", "ResourceQuota") else {
        return Ok(Vec::new());
    };
    match connection
        .list(&kind, namespace, ListQuery::default())
        .await
    {
        Err(error) if error.is_forbidden() || error.is_not_found() => Ok(Vec::new()),
        quotas => quotas,
    }
}

/// Compares what a plan adds to a namespace with the remaining quota. `objects` holds the plan's objects in this namespace.
pub(crate) fn check(
    namespace: &str,
    quotas: &[Value],
    objects: &[(ObjectId, &Value)],
    samples: &Samples,
) -> Vec<Finding> {
    if quotas.is_empty() {
        return Vec::new();
    }
    let pods: BTreeMap<&ObjectId, &Value> = samples
        .pods
        .iter()
        .filter_map(|sample| Some((&sample.workloads, sample.result.as_ref().ok()?.get("spec")?)))
        .flat_map(|(workloads, spec)| workloads.iter().map(move |id| (id, spec)))
        .collect();
    let class = default_class(objects, samples);
    let mut added = PlannedUsage::default();
    for (id, object) in objects {
        if samples.new_objects.contains(id) {
            added.object(object, class);
        }
        if samples.new_workloads.contains(id) {
            let template = object.pointer("/spec/template/spec");
            let spec = pods.get(id).copied().or(template);
            added.pods(object, spec.unwrap_or(&Value::Null));
        }
    }
    quotas
        .iter()
        .flat_map(|quota| exceeded(namespace, quota, &added.0))
        .collect()
}

/// Returns the default `StorageClass`. It is read from the dry run of a PVC without a class, where the API server fills it in.
fn default_class<'a>(objects: &[(ObjectId, &Value)], samples: &'a Samples) -> Option<&'a str> {
    samples.objects.iter().find_map(|preview| {
        let (_, own) = objects.iter().find(|(id, _)| *id == preview.id)?;
        let claim = preview.id.kind == "PersistentVolumeClaim" && class_of(own).is_none();
        class_of(preview.result.as_ref().ok()?).filter(|_| claim)
    })
}

fn class_of(claim: &Value) -> Option<&str> {
    claim.pointer("/spec/storageClassName")?.as_str()
}

/// The quota usage that a plan adds.
#[derive(Default)]
struct PlannedUsage(Amounts);

impl PlannedUsage {
    fn count(&mut self, name: impl Into<String>, amount: f64) {
        *self.0.entry(name.into()).or_default() += amount;
    }

    /// Counts a new object, excluding its pods.
    fn object(&mut self, object: &Value, default_class: Option<&str>) {
        let text = |key: &str| object.get(key).and_then(Value::as_str).unwrap_or_default();
        let (group, _) = split_api_version(text("apiVersion"));
        let kind = text("kind");
        let Some(known) = ApiKind::known(group, kind) else {
            return;
        };
        if group.is_empty() {
            self.count(format!("count/{}", known.plural), 1.0);
        } else {
            self.count(format!("count/{}.{group}", known.plural), 1.0);
        }
        // Quotas also count these kinds under a legacy name.
        let has_older_name = ["ConfigMap", "Secret", "Service", "PersistentVolumeClaim"];
        if group.is_empty() && has_older_name.contains(&kind) {
            self.count(known.plural, 1.0);
        }
        match kind {
            "Service" => self.service(object),
            "PersistentVolumeClaim" => {
                let size = object.pointer("/spec/resources/requests/storage");
                let size = size.and_then(quantity).unwrap_or(0.0);
                self.count("requests.storage", size);
                if let Some(class) = class_of(object).or(default_class) {
                    let class = format!("{class}.storageclass.storage.k8s.io");
                    self.count(format!("{class}/requests.storage"), size);
                    self.count(format!("{class}/persistentvolumeclaims"), 1.0);
                }
            }
            _ => {}
        }
    }

    fn service(&mut self, service: &Value) {
        let kind = service.pointer("/spec/type").and_then(Value::as_str);
        if kind == Some("LoadBalancer") {
            self.count("services.loadbalancers", 1.0);
        }
        if !matches!(kind, Some("NodePort" | "LoadBalancer")) {
            return;
        }
        // Kubernetes allocates a node port for every port of a `LoadBalancer` Service. If `allocateLoadBalancerNodePorts` is false, only
        // the explicitly set node ports count.
        let assigned = service.pointer("/spec/allocateLoadBalancerNodePorts");
        let only_named = kind == Some("LoadBalancer") && assigned == Some(&Value::Bool(false));
        let ports = service.pointer("/spec/ports").and_then(Value::as_array);
        let counted = ports.into_iter().flatten().filter(|port| {
            let named = port.get("nodePort").and_then(Value::as_u64);
            !only_named || named.is_some_and(|port| port != 0)
        });
        self.count("services.nodeports", as_amount(counted.count()));
    }

    /// Counts the pods of a workload, which all have this `spec`.
    fn pods(&mut self, workload: &Value, spec: &Value) {
        let replicas = workload.pointer("/spec/replicas").and_then(Value::as_f64);
        let replicas = replicas.unwrap_or(1.0);
        self.count("pods", replicas);
        self.count("count/pods", replicas);
        for (name, amount) in pod_amounts(spec) {
            self.count(name, amount * replicas);
        }
    }
}

/// Returns a pod's effective requests and limits: the sum over its containers, or the largest init container if that is more.
pub(crate) fn pod_amounts(spec: &Value) -> Amounts {
    let mut amounts = Amounts::new();
    for sort in ["requests", "limits"] {
        for resource in ["cpu", "memory", "ephemeral-storage"] {
            let of = |container: &Value| {
                container
                    .pointer(&format!("/resources/{sort}/{resource}"))
                    // The request defaults to the limit.
                    .or_else(|| container.pointer(&format!("/resources/limits/{resource}")))
                    .and_then(quantity)
                    .unwrap_or(0.0)
            };
            let list = |name: &str| {
                spec.get(name)
                    .and_then(Value::as_array)
                    .into_iter()
                    .flatten()
            };
            // A native sidecar keeps running while all later init containers and the regular containers run, so its resources add to
            // theirs.
            let (mut sidecars, mut starting) = (0.0, 0.0_f64);
            for init in list("initContainers") {
                starting = starting.max(sidecars + of(init));
                if is_sidecar(init) {
                    sidecars += of(init);
                }
            }
            let running: f64 = list("containers").map(of).sum();
            let amount = starting.max(running + sidecars);
            amounts.insert(format!("{sort}.{resource}"), amount);
            if sort == "requests" {
                amounts.insert(resource.to_owned(), amount);
            }
        }
    }
    amounts
}

fn exceeded(namespace: &str, quota: &Value, added: &Amounts) -> Vec<Finding> {
    // A quota with scopes applies only to some pods. Only the API server knows whether it applies to the chain's pods.
    let scoped = quota
        .pointer("/spec/scopes")
        .and_then(Value::as_array)
        .is_some_and(|scopes| !scopes.is_empty())
        || quota.pointer("/spec/scopeSelector").is_some();
    let hard = quota.pointer("/status/hard").and_then(Value::as_object);
    let mut findings = Vec::new();
    for (name, limit) in hard.into_iter().flatten() {
        let (Some(limit), Some(more)) = (quantity(limit), added.get(name)) else {
            continue;
        };
        let used = quota
            .pointer("/status/used")
            .and_then(|used| used.get(name))
            .and_then(quantity)
            .unwrap_or(0.0);
        if used + more <= limit {
            continue;
        }
        let message = format!(
            "namespace {namespace:?}: quota {:?} limits {name} to {}, with {} in use, but the chain needs {} more",
            crate::labels::meta(quota, "name"),
            show(limit),
            show(used),
            show(*more)
        );
        let hint = "ask an administrator for a larger quota, or use fewer nodes or fewer resources"
            .to_owned();
        findings.push(if scoped {
            Code::Quota.warning(message).hint(hint)
        } else {
            Code::Quota.error(message).hint(hint)
        });
    }
    findings
}

/// Returns whether the existing pods already use more than a quota allows. In that case, Kubernetes cannot replace a pod that stops.
pub(crate) fn is_exceeded_by_pods(quota: &Value) -> bool {
    let amount = |part: &str, name: &str| quantity(quota.get("status")?.get(part)?.get(name)?);
    let resources = pod_amounts(&Value::Null);
    let names = resources.keys().map(String::as_str);
    names.chain(["pods", "count/pods"]).any(|name| {
        let amounts = amount("used", name).zip(amount("hard", name));
        amounts.is_some_and(|(used, hard)| used > hard)
    })
}

fn show(amount: f64) -> String {
    let rounded = (amount * 1000.0).round() / 1000.0;
    format!("{rounded}")
}

#[allow(clippy::cast_precision_loss)] // Counts of ports are small.
fn as_amount(count: usize) -> f64 {
    count as f64
}

/// Parses a Kubernetes quantity, such as `500m`, `2Gi`, `1e3` or a plain JSON number.
pub(crate) fn quantity(value: &Value) -> Option<f64> {
    match value {
        Value::String(text) => chain_model::spec::names::quantity(text.trim()),
        _ => value.as_f64(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn quantities_are_read_as_kubernetes_writes_them() {
        let close =
            |text: &str, wanted: f64| (quantity(&json!(text)).unwrap() - wanted).abs() < 1e-9;
        assert!(close("500m", 0.5));
        assert!(close("2Gi", 2_147_483_648.0));
        assert!(close("1e3", 1000.0));
        assert!(close("12", 12.0));
        assert!(quantity(&json!("many")).is_none());
    }

    #[test]
    fn what_exceeds_a_quota_is_told_with_numbers() {
        let sts = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a"},
            "spec": {"replicas": 1, "template": {"spec": {
                "containers": [{"resources": {"requests": {"cpu": "500m"}}}, {"resources": {"requests": {"cpu": "250m"}}}],
                "initContainers": [{"resources": {"requests": {"cpu": "600m"}}}]}}}});
        let mut added = PlannedUsage::default();
        for _ in 0..2 {
            added.pods(&sts, sts.pointer("/spec/template/spec").unwrap());
        }
        let quota = json!({"metadata": {"name": "q"}, "status": {
            "hard": {"requests.cpu": "2", "pods": "10"}, "used": {"requests.cpu": "900m", "pods": "1"}}});
        let found = exceeded("n", &quota, &added.0);
        assert_eq!(found.len(), 1);
        assert_eq!(
            found[0].message,
            "namespace \"n\": quota \"q\" limits requests.cpu to 2, with 0.9 in use, but the chain needs 1.5 more".into()
        );
    }

    #[test]
    fn native_sidecars_add_to_the_containers_and_to_later_init_containers() {
        let cpu = |init: u32| {
            let requests = |cpu: u32| json!({"requests": {"cpu": cpu}});
            pod_amounts(&json!({
                "initContainers": [{"restartPolicy": "Always", "resources": requests(1)}, {"resources": requests(init)}],
                "containers": [{"resources": requests(4)}],
            }))["cpu"]
                .to_string()
        };
        assert_eq!([cpu(2), cpu(8)], ["5", "9"]);
    }

    #[test]
    fn a_load_balancer_has_node_ports_unless_it_does_without() {
        let nodeports = |spec: Value| {
            let mut added = PlannedUsage::default();
            added.object(
                &json!({"apiVersion": "v1", "kind": "Service", "spec": spec}),
                None,
            );
            added.0.get("services.nodeports").copied()
        };
        let ports = json!([{"port": 1}, {"port": 2, "nodePort": 30_004}]);
        let with = |kind: &str| json!({"type": kind, "ports": ports});
        assert_eq!(nodeports(with("ClusterIP")), None);
        assert_eq!(nodeports(with("NodePort")), Some(2.0));
        assert_eq!(nodeports(with("LoadBalancer")), Some(2.0));
        let mut without = with("LoadBalancer");
        without["allocateLoadBalancerNodePorts"] = json!(false);
        assert_eq!(nodeports(without), Some(1.0));
    }

    #[test]
    fn a_claim_counts_for_its_class_also_when_the_server_gives_it() {
        let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "spec": {"resources": {"requests": {"storage": "1Gi"}}}});
        let mut added = PlannedUsage::default();
        added.object(&claim, Some("fast"));
        let of_class = |name: &str| added.0[&format!("fast.storageclass.storage.k8s.io/{name}")];
        assert!((of_class("persistentvolumeclaims") - 1.0).abs() < 1e-9);
        assert!((of_class("requests.storage") - 1_073_741_824.0).abs() < 1e-9);
    }
}
