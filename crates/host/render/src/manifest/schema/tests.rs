//! Tests typical plugin objects, both valid and with one error at a time.

use serde_json::json;

use super::*;

/// Returns the schema errors in a complete object.
fn found(object: Value) -> Vec<String> {
    let found = check(&object, Extent::Whole).expect("the table has the kind");
    found.iter().map(ToString::to_string).collect()
}

/// Returns the schema errors in a container fragment.
fn in_container(mut container: Value) -> Vec<String> {
    container["name"] = json!("a");
    let found = check_pod(&json!({"spec": {"containers": [container]}}));
    found.iter().map(ToString::to_string).collect()
}

fn stateful_set() -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": "c-0", "namespace": "n", "labels": {"chain.dev/chain": "c"}},
        "spec": {
            "replicas": 1, "serviceName": "c-0",
            "selector": {"matchLabels": {"chain.dev/chain": "c"}},
            "updateStrategy": {"type": "OnDelete"},
            "template": {
                "metadata": {"annotations": {"a.b/c": "1"}},
                "spec": {
                    "terminationGracePeriodSeconds": 60,
                    "securityContext": {"fsGroup": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
                    "volumes": [{"name": "tmp", "emptyDir": {"medium": "Memory", "sizeLimit": "64Mi"}}],
                    "containers": [{
                        "name": "a", "image": "b:1", "args": ["--x"],
                        "env": [{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
                        "ports": [{"name": "p", "containerPort": 80, "protocol": "TCP"}],
                        "readinessProbe": {"httpGet": {"path": "/", "port": "p"}, "periodSeconds": 5},
                        "resources": {"requests": {"cpu": "100m", "memory": "1Gi"}, "limits": {"cpu": 2}},
                        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
                    }],
                },
            },
        },
    })
}

#[test]
fn the_table_is_well_formed() {
    let text = include_str!("table.json");
    let table: Table<'_> = serde_json::from_str(text).unwrap();
    assert!(text.contains("Apache-2.0"), "whose data it is");
    for definition in table.kinds.values() {
        assert!(table.definitions.contains_key(definition), "{definition}");
    }
    for (name, fields) in &table.definitions {
        for (field, kind) in fields {
            let mut kind = kind.strip_prefix('!').unwrap_or(kind);
            while let Some(inner) = between(kind, '[', ']').or_else(|| between(kind, '{', '}')) {
                kind = inner;
            }
            let is_simple = kind == "any" || unmet(kind, &Value::Null).is_some();
            let is_choice = kind
                .strip_prefix('=')
                .is_some_and(|choices| !choices.is_empty());
            let known = is_simple || is_choice || table.definitions.contains_key(kind);
            assert!(known, "{name}.{field}: {kind}");
        }
    }
}

#[test]
fn the_table_has_all_kinds_of_the_allow_list() {
    for (api_version, kinds) in [
        (
            "v1",
            "ConfigMap PersistentVolumeClaim Secret Service ServiceAccount",
        ),
        ("apps/v1", "Deployment StatefulSet"),
        ("networking.k8s.io/v1", "Ingress NetworkPolicy"),
        ("policy/v1", "PodDisruptionBudget"),
        ("rbac.authorization.k8s.io/v1", "Role RoleBinding"),
    ] {
        for kind in kinds.split(' ') {
            let object = json!({"apiVersion": api_version, "kind": kind});
            assert_eq!(check(&object, Extent::Part), Some(Vec::new()), "{kind}");
        }
    }
}

#[test]
fn objects_as_they_should_be_are_left_in_peace() {
    for object in [
        stateful_set(),
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}, "spec": {
            "type": "NodePort", "clusterIP": "None", "selector": {"a": "b"},
            "ports": [{"name": "p", "port": 80, "targetPort": "p"}, {"port": 81, "targetPort": 81}]}}),
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"},
            "type": "Opaque", "data": {"key": "AAE="}, "stringData": {"more": "text"}}),
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "n"}, "spec": {
            "podSelector": {}, "policyTypes": ["Ingress"],
            "ingress": [{"from": [{"podSelector": {"matchExpressions": [{"key": "k", "operator": "In", "values": ["v"]}]}}],
                "ports": [{"protocol": "TCP", "port": 80}]}]}}),
        json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "b"},
            "spec": {"maxUnavailable": "30%", "selector": {"matchLabels": {"a": "b"}}}}),
    ] {
        assert_eq!(found(object.clone()), Vec::<String>::new(), "{object}");
    }
}

#[test]
fn a_field_that_does_not_exist_is_told_with_the_one_that_was_meant() {
    let mut object = stateful_set();
    let container = &mut object["spec"]["template"]["spec"]["containers"][0];
    container["imagePullpolicy"] = json!("Always");
    container["zzz"] = json!(1);
    assert_eq!(
        found(object),
        [
            "spec.template.spec.containers[a].imagePullpolicy: unknown field; did you mean `imagePullPolicy`?",
            "spec.template.spec.containers[a].zzz: unknown field",
        ]
    );
}

#[test]
fn a_value_of_another_type_is_told_without_the_value() {
    assert_eq!(
        in_container(
            json!({"env": [{"name": "PORT", "value": 8080}], "tty": "yes", "args": "--x"})
        ),
        [
            "spec.containers[a].args: expected a list, found a string",
            "spec.containers[a].env[PORT].value: expected a string, found a number",
            "spec.containers[a].tty: expected true or false, found a string",
        ]
    );
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "data": {"key": "no base64"}});
    assert_eq!(found(secret), ["data.key: expected base64, found a string"]);
}

#[test]
fn a_text_that_is_none_of_the_few_is_told_with_these() {
    assert_eq!(
        in_container(json!({"ports": [{"containerPort": 1, "protocol": "tcp"}]})),
        ["spec.containers[a].ports[0].protocol: expected SCTP, TCP or UDP, found `tcp`"]
    );
    // An empty string selects the default.
    let none = json!({"ports": [{"containerPort": 1, "protocol": ""}]});
    assert_eq!(in_container(none), Vec::<String>::new());
}

#[test]
fn what_is_missing_shows_in_whole_objects_and_in_entries_of_lists() {
    let part =
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"minReadySeconds": 5}});
    assert_eq!(check(&part, Extent::Part), Some(Vec::new()));
    assert_eq!(
        found(part),
        ["spec.selector is required", "spec.template is required",]
    );
    assert_eq!(
        in_container(json!({"volumeMounts": [{"name": "tmp"}]})),
        ["spec.containers[a].volumeMounts[tmp].mountPath is required"]
    );
}

#[test]
fn a_port_is_an_integer_or_a_name() {
    let probe =
        |port: Value| in_container(json!({"readinessProbe": {"tcpSocket": {"port": port}}}));
    assert_eq!(probe(json!(80)), Vec::<String>::new());
    assert_eq!(probe(json!("p2p")), Vec::<String>::new());
    for wrong in [json!(1.5), json!(true), json!(5_000_000_000_u64)] {
        assert_eq!(probe(wrong.clone()).len(), 1, "{wrong}");
    }
}

#[test]
fn a_quantity_is_a_number_or_a_text_with_a_unit() {
    let memory = |size: Value| in_container(json!({"resources": {"requests": {"memory": size}}}));
    for fine in [
        json!("1Gi"),
        json!("0.5"),
        json!("100m"),
        json!(2),
        json!("1e3"),
    ] {
        assert_eq!(memory(fine.clone()), Vec::<String>::new(), "{fine}");
    }
    assert_eq!(
        memory(json!("1 GB")),
        [
            "spec.containers[a].resources.requests.memory: expected a quantity such as 500m or 10Gi, found a string"
        ]
    );
}

#[test]
fn null_is_a_field_that_is_not_there() {
    assert_eq!(
        in_container(json!({"resources": null, "ports": [{"containerPort": null}]})),
        ["spec.containers[a].ports[0].containerPort is required"]
    );
    assert_eq!(
        in_container(json!({"args": [null]})),
        ["spec.containers[a].args[0]: expected a string, found null"]
    );
}

#[test]
fn fields_that_kubernetes_keeps_as_they_are_take_anything() {
    // `any` covers `x-kubernetes-preserve-unknown-fields` and values without a schema.
    let table: Table<'_> = serde_json::from_str(
        r#"{"kinds": {}, "definitions": {"Thing": {"free": "any", "map": "{any}"}}}"#,
    )
    .unwrap();
    let mut found = Vec::new();
    let thing = json!({"free": {"a": [1, {"b": null}]}, "map": {"c": 1, "d": {"e": "f"}}});
    table.check_fields("Thing", &thing, "", Extent::Whole, &mut found);
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn a_kind_that_is_not_in_the_table_is_not_judged() {
    let monitor = json!({"apiVersion": "monitoring.coreos.com/v1", "kind": "PodMonitor", "x": 1});
    assert_eq!(check(&monitor, Extent::Whole), None);
    // A Service in another API group is a different kind.
    let service = json!({"apiVersion": "serving.knative.dev/v1", "kind": "Service"});
    assert_eq!(check(&service, Extent::Whole), None);
    // A removed API version is an error.
    let old = json!({"apiVersion": "policy/v1beta1", "kind": "PodDisruptionBudget"});
    assert_eq!(
        found(old),
        ["apiVersion: expected policy/v1, found `policy/v1beta1`"]
    );
}
