//! Tests the workloads, PVCs, Services and budgets that the host builds, and its overrides of plugin output.

use serde_json::{Value, json};

use super::*;

#[test]
fn a_node_is_one_workload_with_its_account_claim_service_and_files() {
    let all = done(&layout(1), parts(1));
    let names: Vec<String> = names(&all)
        .into_iter()
        .map(|n| n.split("-files-").next().unwrap().to_owned())
        .collect();
    assert_eq!(
        names,
        [
            "serviceaccount/c-0",
            "service/c-0",
            "configmap/c-0",
            "configmap/c",
            "persistentvolumeclaim/c-0-data",
            "statefulset.apps/c-0"
        ]
    );
    let set = find(&all, "statefulset.apps/c-0");
    let spec = &set["spec"];
    assert_eq!(spec["replicas"], 1);
    assert_eq!(spec["podManagementPolicy"], "Parallel");
    assert_eq!(spec["serviceName"], "c-0");
    assert_eq!(
        spec["selector"]["matchLabels"],
        json!({"chain.dev/chain": "c", "chain.dev/workload": "c-0"})
    );
    let pod = &spec["template"]["spec"];
    assert_eq!(pod["automountServiceAccountToken"], false);
    assert_eq!(pod["enableServiceLinks"], false);
    assert_eq!(pod["serviceAccountName"], "c-0");
    assert_eq!(pod["terminationGracePeriodSeconds"], 30);
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    for name in ["net", "vote", "chain-init"] {
        assert_eq!(
            container(set, name)["securityContext"],
            json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}})
        );
    }
    assert_eq!(
        container(set, "chain-init")["image"],
        "registry.example/net:1"
    );
    assert_eq!(
        find(&all, "persistentvolumeclaim/c-0-data")["spec"]["resources"]["requests"]["storage"],
        "5Gi"
    );
    assert_eq!(
        find(&all, "service/c-0")["spec"]["selector"],
        json!({"chain.dev/chain": "c", "chain.dev/workload": "c-0"})
    );
}

#[test]
fn every_object_says_whose_it_is_and_no_selector_holds_it() {
    let all = done(&layout(2), parts(2));
    for object in &all.objects {
        let labels = &object.value["metadata"]["labels"];
        assert_eq!(
            labels["chain.dev/uid"],
            "6f1c1d6e-0000-4000-8000-000000000001"
        );
        assert!(
            labels["applyset.kubernetes.io/part-of"]
                .as_str()
                .unwrap()
                .starts_with("applyset-")
        );
        let spec = object.value["spec"].to_string();
        assert!(!spec.contains("applyset") && !spec.contains("chain.dev/uid"));
    }
}

#[test]
fn the_order_of_parts_never_matters() {
    let bytes = |all: Assembled| {
        all.objects
            .iter()
            .map(|o| o.value.to_string())
            .collect::<String>()
    };
    let straight = bytes(done(&layout(7), parts(7)));
    let mut seed = 12345_u64;
    for _ in 0..8 {
        let mut shuffled = parts(7);
        for at in (1..shuffled.len()).rev() {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            shuffled.swap(at, usize::try_from(seed >> 33).unwrap() % (at + 1));
        }
        assert_eq!(bytes(done(&layout(7), shuffled)), straight);
    }
}

#[test]
fn host_keys_win_over_plugins_and_patches_over_all() {
    let mut layout = layout(1);
    layout.settings.insert(
        "node/0".to_owned(),
        SubjectSettings {
            stopped: true,
            placement: json!({"nodeSelector": {"disk": "fast"}, "priorityClassName": "high"}),
            pull_secrets: vec!["regcred".to_owned()],
            pull_policy: Some("Always".to_owned()),
            roles: [(
                ("net".to_owned(), "net".to_owned()),
                RoleSettings {
                    resources: json!({"requests": {"cpu": "2"}, "limits": {"memory": "200Mi"}}),
                    ..RoleSettings::default()
                },
            )]
            .into(),
            ..SubjectSettings::default()
        },
    );
    layout.patches.push(Patch {
        kind: "StatefulSet".to_owned(),
        name: "*".to_owned(),
        patch: json!({"spec": {"template": {"spec": {"priorityClassName": "low", "containers": [{"name": "vote", "image": "mine"}]}}}}),
    });
    let parts = one(|p| {
        p.rendered.fragments.push(pod(&json!({"spec": {"containers": [{"name": "net", "resources": {"requests": {"cpu": "1", "memory": "1Gi"}}}], "terminationGracePeriodSeconds": 5}})));
    });
    let all = done(&layout, parts);
    let set = find(&all, "statefulset.apps/c-0");
    let spec = &set["spec"]["template"]["spec"];
    assert_eq!(set["spec"]["replicas"], 0);
    assert_eq!(spec["nodeSelector"], json!({"disk": "fast"}));
    assert_eq!(spec["priorityClassName"], "low");
    assert_eq!(spec["terminationGracePeriodSeconds"], 5);
    assert_eq!(spec["imagePullSecrets"], json!([{"name": "regcred"}]));
    assert_eq!(
        container(set, "net")["resources"],
        json!({"requests": {"cpu": "2", "memory": "200Mi"}, "limits": {"memory": "200Mi"}})
    );
    assert_eq!(
        container(set, "vote")["resources"],
        json!({"requests": {"cpu": "100m"}})
    );
    assert_eq!(container(set, "vote")["image"], "mine");
    assert_eq!(container(set, "chain-init")["imagePullPolicy"], "Always");
}

fn budget(limit: Limit, description: Option<&str>) -> Budget {
    Budget {
        cluster: String::new(),
        namespace: "ns".to_owned(),
        limit,
        description: description.map(ToOwned::to_owned),
    }
}

#[test]
fn a_patch_of_one_limit_of_a_budget_replaces_the_other() {
    for (ours, patch, wanted) in [
        (
            Limit::MinAvailable(3),
            json!({"maxUnavailable": 2}),
            json!({"maxUnavailable": 2}),
        ),
        (
            Limit::MinAvailable(3),
            json!({"minAvailable": 1}),
            json!({"minAvailable": 1}),
        ),
        (
            Limit::MaxUnavailable(1),
            json!({"minAvailable": 1}),
            json!({"minAvailable": 1}),
        ),
        (
            Limit::MinAvailable(3),
            json!({"maxUnavailable": null, "minAvailable": 1}),
            json!({"minAvailable": 1}),
        ),
    ] {
        let mut layout = layout(1);
        layout.groups.push(DisruptionGroup {
            name: "voters".to_owned(),
            subjects: vec!["node/0".to_owned()],
            budgets: vec![budget(ours, None)],
        });
        layout.patches.push(Patch {
            kind: "PodDisruptionBudget".to_owned(),
            name: "*".to_owned(),
            patch: json!({"spec": patch}),
        });
        let all = done(&layout, parts(1));
        let spec = &find(&all, "poddisruptionbudget.policy/c-voters")["spec"];
        let limits = ["minAvailable", "maxUnavailable"];
        let found = limits
            .iter()
            .filter_map(|key| Some(((*key).to_owned(), spec.get(key)?.clone())));
        assert_eq!(Value::Object(found.collect()), wanted);
    }
}

#[test]
fn a_disruption_group_has_one_budget_over_all_its_workloads() {
    let mut layout = layout(3);
    layout.groups.push(DisruptionGroup {
        name: "voters".to_owned(),
        subjects: vec!["node/0".to_owned(), "node/1".to_owned()],
        budgets: vec![budget(Limit::MinAvailable(1), Some("why"))],
    });
    let all = done(&layout, parts(3));
    let budget = find(&all, "poddisruptionbudget.policy/c-voters");
    assert_eq!(
        budget["spec"],
        json!({
            "minAvailable": 1,
            "selector": {"matchLabels": {"chain.dev/chain": "c", "chain.dev/group": "voters"}},
            "unhealthyPodEvictionPolicy": "AlwaysAllow",
        })
    );
    let why = &budget["metadata"]["annotations"]["kubernetes.io/description"];
    assert_eq!(why, "why");
    let group = |i| {
        find(&all, &format!("statefulset.apps/c-{i}"))["spec"]["template"]["metadata"]["labels"]["chain.dev/group"].clone()
    };
    assert_eq!((group(1), group(2)), (json!("voters"), Value::Null));
}

#[test]
fn services_that_a_plugin_marks_are_exposed_as_the_user_says() {
    let mut layout = layout(1);
    let expose = |kind: &str| SubjectSettings {
        expose: Expose {
            kind: Some(kind.to_owned()),
            annotations: [("lb".to_owned(), "token".to_owned())].into(),
            spec: json!({"externalTrafficPolicy": "Local"}),
        },
        ..SubjectSettings::default()
    };
    let parts = || {
        one(|p| {
            p.rendered
                .fragments
                .push(object(&json!({"apiVersion": "v1", "kind": "Service",
                "metadata": {"name": "c-0-rpc", "annotations": {"chain.dev/expose": "rpc"}},
                "spec": {"type": "NodePort", "ports": [{"port": 50004, "nodePort": 30004}]}})));
        })
    };
    layout
        .settings
        .insert("node/0".to_owned(), expose("LoadBalancer"));
    let all = done(&layout, parts());
    let service = find(&all, "service/c-0-rpc");
    assert_eq!(
        (
            &service["spec"]["type"],
            &service["metadata"]["annotations"]["lb"]
        ),
        (&json!("LoadBalancer"), &json!("token"))
    );
    assert_eq!(find(&all, "service/c-0")["spec"]["type"], Value::Null);
    layout
        .settings
        .insert("node/0".to_owned(), expose("ClusterIP"));
    assert_eq!(
        find(&done(&layout, parts()), "service/c-0-rpc")["spec"]["ports"],
        json!([{"port": 50004}])
    );
}

#[test]
fn every_object_is_one_that_the_api_knows() {
    use k8s_openapi::api::{
        apps::v1 as apps, core::v1 as core, networking::v1 as networking, policy::v1 as policy,
    };
    fn there_and_back<T: serde::de::DeserializeOwned + serde::Serialize>(value: &Value) {
        let typed: T =
            serde_json::from_value(value.clone()).unwrap_or_else(|e| panic!("{e}: {value:#}"));
        assert_eq!(serde_json::to_value(typed).unwrap(), *value);
    }
    let mut layout = layout(2);
    with_kept(&mut layout, "net", "node/0", "tree/a", vault("net.tree-a"));
    with_kept(
        &mut layout,
        "net",
        "node/0",
        "tree/b",
        KeptPlace::PublicData(b"b".to_vec()),
    );
    layout.groups.push(DisruptionGroup {
        name: "all".to_owned(),
        subjects: vec!["node/0".to_owned()],
        budgets: vec![budget(Limit::MaxUnavailable(1), None)],
    });
    let mut parts = parts(2);
    let net = parts.iter_mut().find(|p| p.owner.role == "net").unwrap();
    net.rendered.files.push(File {
        secret: true,
        content: Content::Bytes(vec![0xff]),
        ..file("password", "")
    });
    net.rendered.files.push(File {
        content: Content::Bytes(vec![0xff]),
        ..file("binary", "")
    });
    net.rendered.bindings.extend([
        binding("net", "/tree", "net", "node/0", "tree/"),
        volume("net", "/tmp", "tmp", ""),
        Binding {
            target: Target::Env("A".to_owned()),
            ..binding("net", "", "net", "node/0", "password")
        },
        Binding {
            delivery: Delivery::SeedOnce,
            ..binding("net", "/data/x", "net", "node/0", "binary")
        },
    ]);
    net.rendered.fragments.push(object(
        &json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": "c-0"}, "spec": {"policyTypes": ["Ingress"]}}),
    ));
    let all = done(&layout, parts);
    for object in &all.objects {
        let value = &object.value;
        match object.kind() {
            "StatefulSet" => there_and_back::<apps::StatefulSet>(value),
            "ServiceAccount" => there_and_back::<core::ServiceAccount>(value),
            "Service" => there_and_back::<core::Service>(value),
            "ConfigMap" => there_and_back::<core::ConfigMap>(value),
            "Secret" => there_and_back::<core::Secret>(value),
            "PersistentVolumeClaim" => there_and_back::<core::PersistentVolumeClaim>(value),
            "NetworkPolicy" => there_and_back::<networking::NetworkPolicy>(value),
            "PodDisruptionBudget" => there_and_back::<policy::PodDisruptionBudget>(value),
            other => panic!("{other}"),
        }
    }
    assert_eq!(all.objects.len(), 14);
}
