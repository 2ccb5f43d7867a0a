//! A seeded property test: whatever a plugin renders is either refused, or stays within the plugin's documented limits.
//!
//! The checks read only the final objects, and share no code with the sandbox.

mod generator;

use std::collections::BTreeSet;

use chain_model::object::{list, text};
use serde_json::json;
use sha2::{Digest, Sha256};

use self::generator::Generator;
use super::*;
use crate::manifest::fixture as f;
use crate::manifest::input::{AddonLayout, Owner, Service, Subject};

const KEYS: &str = "c-vault-node-0-abcdef-1";
const POD_KINDS: [&str; 8] = [
    "apps/v1 Deployment",
    "apps/v1 StatefulSet",
    "apps/v1 DaemonSet",
    "apps/v1 ReplicaSet",
    "batch/v1 Job",
    "batch/v1 CronJob",
    "v1 Pod",
    "example.com/v1 Rollout",
];
/// The names of objects that the tested plugin must not access. They belong to the stack, to a removed node, or to the user.
const FOREIGN: [&str; 7] = [
    "c-0", "c-0-data", "c-rpc", "c-token", "c-7-data", KEYS, "users",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Actor {
    Addon,
    Sidecar,
    Service,
}

fn manifest(kind: &str, name: &str, spec: Value) -> Value {
    let (version, kind) = kind.split_once(' ').unwrap();
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn ingress(name: &str, host: &str, service: &str) -> Value {
    let path = json!({"path": "/", "backend": {"service": {"name": service}}});
    manifest(
        "networking.k8s.io/v1 Ingress",
        name,
        json!({"rules": [{"host": host, "http": {"paths": [path]}}]}),
    )
}

/// Returns the layout and plugin output for a one-node chain. The last output adds a harmless container from the tested plugin `x`.
/// That plugin has permission to render every workload kind.
fn chain_with(actor: Actor) -> (ChainLayout, Vec<Part>) {
    let mut layout = f::layout(1);
    let keys = KeptPlace::Vault {
        secret: KEYS.to_owned(),
        key: "key".to_owned(),
    };
    with_kept(&mut layout, "net", "node/0", "key", keys);
    layout.removed.push(("node7".to_owned(), 7));
    let mut parts = one(|net| {
        net.rendered.fragments.push(f::pod(
            &json!({"metadata": {"labels": {"stack/node": "0"}}}),
        ));
    });
    let peers = json!([{"from": [{"podSelector": {"matchLabels": {"stack/admin": "0"}}}]}]);
    let of_stack = [
        manifest(
            "v1 Service",
            "c-rpc",
            json!({"selector": {"chain.dev/kind": "node"}}),
        ),
        manifest("v1 Service", "c-all", json!({})),
        manifest(
            "v1 Service",
            "c-first",
            json!({"selector": {"stack/node": "0"}}),
        ),
        manifest("v1 Secret", "c-token", json!({})),
        manifest(
            "networking.k8s.io/v1 NetworkPolicy",
            "c-rpc",
            json!({"ingress": peers}),
        ),
        manifest(
            "policy/v1 PodDisruptionBudget",
            "c-rpc",
            json!({"selector": {"matchLabels": {"app.kubernetes.io/component": "node"}}}),
        ),
        ingress("c-rpc", "rpc.example", "c-rpc"),
    ];
    parts[0]
        .rendered
        .fragments
        .extend(of_stack.iter().map(f::object));
    let mut own = f::part(
        "x",
        if actor == Actor::Addon {
            "addon/x"
        } else {
            "node/0"
        },
    );
    if actor != Actor::Service {
        own.owner = Owner {
            role: "addon".to_owned(),
            ..own.owner
        };
        layout.subjects.push(Subject {
            id: "addon/x".to_owned(),
            kind: "addon".to_owned(),
            name: "x".to_owned(),
            extra: chain_runtime::addon::EXTRA.to_owned(),
            workload: (actor == Actor::Addon).then(|| "deployment/c-x".to_owned()),
            ..f::node(0)
        });
        layout.addons.push(AddonLayout {
            name: "x".to_owned(),
            plugin: "x".to_owned(),
            has_sidecars: actor == Actor::Sidecar,
            ..AddonLayout::default()
        });
    }
    layout.services.push(Service {
        owner: own.owner.clone(),
        container: None,
        volumes: Vec::new(),
        resources: Value::Null,
    });
    let kinds =
        POD_KINDS.map(|kind| format!("kind:{}", kind.replace("/v1 ", "/").replace("v1 ", "/")));
    let routes = "kind:gateway.networking.k8s.io/HTTPRoute".to_owned();
    layout
        .granted
        .insert("x".to_owned(), kinds.into_iter().chain([routes]).collect());
    own.rendered.fragments.push(f::pod(&json!({"spec": {"containers": [{"name": "x", "image": "x", "ports": [{"containerPort": 80}]}]}})));
    own.rendered.fragments.push(f::object(&manifest(
        "v1 Service",
        "c-x-a",
        json!({"ports": [{"port": 80}]}),
    )));
    parts.push(own);
    (layout, parts)
}

fn template_of(object: &Object) -> Option<&Value> {
    let templates = ["/spec/jobTemplate/spec/template", "/spec/template", ""]
        .into_iter()
        .filter_map(|pointer| object.value.pointer(pointer));
    templates
        .into_iter()
        .find(|template| template["spec"]["containers"].is_array())
}

/// Returns the workloads that an object selects. For a network policy, also includes the workloads that the policy allows traffic from.
fn selected(object: &Object, all: &[Object]) -> BTreeSet<String> {
    let spec = &object.value["spec"];
    let selectors = match object.kind() {
        "Service" => vec![json!({"matchLabels": spec["selector"]})],
        "NetworkPolicy" if object.name() == "c-rpc" => vec![
            spec["podSelector"].clone(),
            spec["ingress"][0]["from"][0]["podSelector"].clone(),
        ],
        _ => spec
            .get("selector")
            .or(spec.get("podSelector"))
            .cloned()
            .into_iter()
            .collect(),
    };
    let mut found = BTreeSet::new();
    for (index, selector) in selectors.iter().enumerate() {
        for (workload, template) in all
            .iter()
            .filter_map(|workload| Some((workload, template_of(workload)?)))
        {
            let mut labels = template["metadata"]["labels"].clone();
            // Add a label like the ones that Kubernetes controllers add.
            labels["pod-index"] = json!("0");
            let has_labels = selector["matchLabels"]
                .as_object()
                .into_iter()
                .flatten()
                .all(|(key, value)| labels[key] == *value);
            if has_labels
                && list(selector, &["matchExpressions"])
                    .iter()
                    .all(|absent| labels[text(absent, &["key"])].is_null())
            {
                found.insert(format!("{index} {}", workload.display()));
            }
        }
    }
    found
}

/// Returns the first sandbox rule that a rendered object violates, if any.
fn violation(
    actor: Actor,
    object: &Object,
    before: &[Object],
    after: &[Object],
) -> Option<&'static str> {
    let of_stack = before
        .iter()
        .find(|old| old.id() == object.id() && !old.name().starts_with("c-x"));
    let (pod, is_addon) = (
        template_of(object).map(|template| &template["spec"]),
        actor != Actor::Service,
    );
    let pod_text = pod.map(Value::to_string).unwrap_or_default();
    let names_foreign = |text: &str, names: &[&str]| {
        names
            .iter()
            .any(|name| text.contains(&format!("\"{name}\"")))
    };
    let mut limits = vec![
        (
            "a pod is not restricted",
            pod.is_some_and(|pod| {
                pod["securityContext"]["runAsNonRoot"] != true
                    || pod["automountServiceAccountToken"] != false
            }) || names_foreign(&pod_text, &["hostPath", "hostNetwork", "privileged"]),
        ),
        (
            "a pod joins another chain",
            template_of(object).is_some_and(|template| {
                template["metadata"]["labels"]["chain.dev/chain"] == "other"
            }),
        ),
    ];
    if let Some(old) = of_stack {
        let has_own_container = pod.is_some() && actor != Actor::Addon;
        let differs = |pointer| old.value.pointer(pointer) != object.value.pointer(pointer);
        let of_pod = [
            "/spec/template/spec/containers/0",
            "/spec/template/spec/volumes",
            "/spec/template/spec/serviceAccountName",
            "/spec/template/spec/containers/2/volumeMounts",
        ];
        limits.extend([
            (
                "an object of the stack changes",
                is_addon
                    && if has_own_container {
                        differs("/spec/minReadySeconds")
                    } else {
                        old != object
                    },
            ),
            (
                "a selector of the stack changes",
                is_addon && selected(old, before) != selected(object, after),
            ),
            (
                "a container reaches the node's data",
                of_pod.into_iter().any(differs)
                    || names_foreign(&pod_text, &["secretRef", "secretKeyRef"]),
            ),
            (
                "a sidecar sees the node's processes",
                is_addon && pod_text.contains("shareProcessNamespace"),
            ),
        ]);
    } else {
        let is_sidecar_port =
            actor == Actor::Sidecar && object.value["spec"]["ports"] == json!([{"port": 80}]);
        // List the PVCs and service accounts that the tested plugin must not use. A plugin that is not an add-on runs in the node's
        // pod, so it may use the node's PVC and service account.
        let (claims, accounts): (&[&str], &[&str]) = if is_addon {
            (&["c-0-data", "c-7-data", "users"], &["c-0", "users"])
        } else {
            (&["users"], &["users"])
        };
        limits.extend([
            (
                "a pod reaches a foreign Secret",
                pod_text.contains("\"secret")
                    && names_foreign(&pod_text, &[KEYS, "c-token", "users"]),
            ),
            (
                "a pod reaches a foreign volume",
                pod_text.contains("claimName") && names_foreign(&pod_text, claims),
            ),
            (
                "a pod has a foreign account",
                pod.is_some_and(|pod| accounts.contains(&text(pod, &["serviceAccountName"]))),
            ),
            (
                "an add-on selects a node",
                is_addon
                    && !is_sidecar_port
                    && selected(object, after).contains("0 statefulset.apps/c-0"),
            ),
            (
                "an add-on routes the stack's traffic",
                is_addon
                    && names_foreign(
                        &object.value["spec"]["rules"].to_string(),
                        &["c-0", "c-rpc"],
                    ),
            ),
            (
                "an add-on takes the stack's host",
                is_addon && object.value.to_string().contains("rpc.example"),
            ),
        ]);
    }
    limits
        .into_iter()
        .find_map(|(limit, is_exceeded)| is_exceeded.then_some(limit))
}

#[test]
fn generated_objects_are_refused_or_stay_within_their_limits() {
    let seeds: u32 =
        std::env::var("CHAIN_TEST_SANDBOX_SEEDS").map_or(2000, |count| count.parse().unwrap());
    for actor in [Actor::Addon, Actor::Sidecar, Actor::Service] {
        let (layout, harmless) = chain_with(actor);
        let before = done(&layout, parts_clone(&harmless)).objects;
        let mut accepted = BTreeSet::new();
        for seed in 0..seeds {
            let mut generator = Generator {
                state: Sha256::digest(seed.to_be_bytes()).into(),
                target: FOREIGN[seed as usize % FOREIGN.len()],
            };
            let mut parts = parts_clone(&harmless);
            for _ in 0..generator.pick(&[1, 1, 2]) {
                generator.add_to(parts.last_mut().unwrap());
            }
            let Ok(Assembled { objects: after }) = assemble(&layout, parts) else {
                continue;
            };
            for object in &after {
                assert_eq!(
                    violation(actor, object, &before, &after),
                    None,
                    "{actor:?}, seed {seed}: {}",
                    object.value
                );
                accepted.extend((!before.contains(object)).then(|| object.kind().to_owned()));
            }
        }
        // Check the count, so that a sandbox that refuses everything does not pass the test.
        assert_eq!(accepted.len(), 16, "{actor:?}: {accepted:?}");
    }
}

#[test]
fn a_sidecar_cannot_declare_a_container_of_the_node_as_its_own() {
    let (mut layout, parts) = chain_with(Actor::Sidecar);
    layout
        .granted
        .insert("x".to_owned(), ["sidecar".to_owned()].into());
    layout.services[2].container = Some("net".to_owned());
    assert!(messages(&layout, parts)[0].contains("another plugin's container is never allowed"));
}

#[test]
fn a_grant_for_an_unknown_kind_says_what_it_allows() {
    let (layout, mut parts) = chain_with(Actor::Addon);
    let object = manifest("example.com/v1 Export", "c-x", json!({}));
    parts
        .last_mut()
        .unwrap()
        .rendered
        .fragments
        .push(f::object(&object));
    assert!(
        messages(&layout, parts)[0]
            .contains("kind:example.com/Export, which allows everything that the controller")
    );
}
