//! Tests OpenShift, CPU architectures and routes with plugins that are unaware of them.

use chain_model::spec::RouteType;
use serde_json::json;

use super::*;

const WORKLOAD: &str = "statefulset.apps/c-0";

fn parts_with(fragments: impl IntoIterator<Item = chain_runtime::contract::Fragment>) -> Vec<Part> {
    let mut parts = parts(1);
    parts[1].rendered.fragments.extend(fragments);
    parts
}

fn patch(kind: &str, patch: Value) -> Vec<Patch> {
    let (kind, name) = (kind.to_owned(), "*".to_owned());
    vec![Patch { kind, name, patch }]
}

#[test]
fn openshift_removes_ids_unless_a_container_needs_root() {
    let mut layout = layout(1);
    layout.openshift.insert(String::new());
    layout
        .granted
        .insert("net".to_owned(), ["root".to_owned()].into());
    let render = |user: u32| {
        let container =
            json!({"name": "tool", "image": "tool:1", "securityContext": {"runAsUser": user}});
        let parts = parts_with([pod(&json!({"spec": {"initContainers": [container]}}))]);
        find(&done(&layout, parts), WORKLOAD).to_string()
    };
    assert!(!render(7).contains("runAsUser"));
    assert!(render(0).contains(r#""runAsUser":1000"#));
}

#[test]
fn openshift_opens_the_port_of_its_dns_pods() {
    let mut layout = layout(1);
    layout.openshift.insert(String::new());
    let policy = object(&json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "c-0"},
        "spec": {"egress": [{"ports": [{"port": 53, "protocol": "UDP"}]}, {"ports": [{"port": 80}]}]},
    }));
    let all = done(&layout, parts_with([policy]));
    let egress = &find(&all, "networkpolicy.networking.k8s.io/c-0")["spec"]["egress"];
    assert_eq!(
        egress[0]["ports"][1],
        json!({"port": 5353, "protocol": "UDP"})
    );
    assert_eq!(egress[1], json!({"ports": [{"port": 80}]}));
}

#[test]
fn every_affinity_term_requires_the_architectures_that_all_images_have() {
    const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
    let mut layout = layout(1);
    let declare = |start: &str, names: &str| {
        (
            start.to_owned(),
            names.split(' ').map(str::to_owned).collect(),
        )
    };
    layout.architectures = vec![
        declare("net:", "amd64 arm64"),
        declare("vote:", "arm64 s390x"),
        declare("et:", "s390x"),
    ];
    let term = json!({"matchExpressions": [{"key": "zone", "operator": "Exists"}]});
    let affinity = json!({"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term, term]}}});
    layout.patches = patch(
        "StatefulSet",
        json!({"spec": {"template": {"spec": {"affinity": affinity}}}}),
    );
    let workload = find(&done(&layout, parts(1)), WORKLOAD).to_string();
    assert_eq!(workload.matches(r#""values":["arm64"]"#).count(), 2);
    layout.architectures.push(declare("vote:1", "s390x"));
    assert!(messages(&layout, parts(1))[0].contains("no CPU architecture in common"));
}

#[test]
fn routes_reach_only_what_the_ingress_may_reach() {
    let mut layout = layout(1);
    layout.routes.kind = Some(RouteType::Route);
    let ingress = |service: &str, extra: Value| {
        let path = |path| json!({"path": path, "backend": {"service": {"name": service, "port": {"number": 4000}}}});
        let mut body = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "c-0"},
            "spec": {"rules": [{"host": "a.example", "http": {"paths": [path("/a"), path("/b")]}}]},
        });
        chain_model::object::override_with(&mut body, &extra);
        parts_with([object(&body)])
    };
    let all = done(&layout, ingress("c-0", json!({})));
    assert_eq!(
        find(&all, "route.route.openshift.io/c-0-p2p-1")["spec"]["path"],
        "/b"
    );
    let login = json!({"nginx.ingress.kubernetes.io/auth-type": "basic"});
    for (service, extra, expected) in [
        ("other", json!({}), "not a port of a Service of this chain"),
        (
            "c-0",
            json!({"spec": {"tls": [{"secretName": "other"}]}}),
            "Secret other, which it does not own",
        ),
        (
            "c-0",
            json!({"metadata": {"annotations": login}}),
            "auth-type has no equivalent",
        ),
    ] {
        let found = messages(&layout, ingress(service, extra));
        assert!(found[0].contains(expected), "{found:?}");
    }
    layout.patches = patch("Route", json!({"spec": {"to": {"name": "other"}}}));
    assert!(
        messages(&layout, ingress("c-0", json!({})))[0]
            .contains("Service other, which it does not own")
    );
}
