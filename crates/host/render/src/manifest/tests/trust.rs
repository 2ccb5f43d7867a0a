//! Tests the allowlist through `assemble`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;

#[test]
fn what_is_not_on_the_list_needs_a_permission_of_that_plugin() {
    let privileged = || {
        one(|p| {
            p.rendered.fragments.push(pod(&json!({"spec": {"hostNetwork": true, "containers": [{"name": "net", "securityContext": {"privileged": true}}]}})));
        })
    };
    let mut layout = layout(1);
    let problems = assemble(&layout, privileged()).unwrap_err();
    assert_eq!(
        problems.iter().map(Problem::to_string).collect::<Vec<_>>(),
        [
            "statefulset.apps/c-0: spec.template.spec.containers[net].securityContext.privileged: plugin net: a privileged container requires the permission privileged",
            "statefulset.apps/c-0: spec.template.spec.hostNetwork: plugin net: hostNetwork requires the permission hostNetwork",
        ]
    );
    assert_eq!(
        problems[1].hint(&BTreeMap::new()).unwrap(),
        "kubectl chain plugin grant net hostNetwork"
    );
    let files = BTreeMap::from([("net".to_owned(), "./net.wasm".to_owned())]);
    assert_eq!(
        problems[1].hint(&files).unwrap(),
        "kubectl chain plugin grant ./net.wasm hostNetwork"
    );
    // Granting the permissions to another plugin has no effect.
    let all: BTreeSet<String> = ["privileged", "hostNetwork"].map(str::to_owned).into();
    layout.granted.insert("vote".to_owned(), all.clone());
    assert_eq!(messages(&layout, privileged()).len(), 2);
    layout.granted.insert("net".to_owned(), all);
    done(&layout, privileged());
}

#[test]
fn what_a_patch_adds_is_granted_to_patches() {
    let mut layout = layout(1);
    layout
        .granted
        .insert("net".to_owned(), ["hostNetwork".to_owned()].into());
    layout.patches.push(Patch {
        kind: "StatefulSet".to_owned(),
        name: "c-0".to_owned(),
        patch: json!({"spec": {"template": {"spec": {"hostNetwork": true}}}}),
    });
    let problems = assemble(&layout, parts(1)).unwrap_err();
    assert_eq!(
        problems[0].hint(&BTreeMap::new()).unwrap(),
        "run the command again with `--grant patches=hostNetwork`"
    );
    layout
        .granted
        .insert("patches".to_owned(), ["hostNetwork".to_owned()].into());
    done(&layout, parts(1));
}

#[test]
fn an_identity_never_runs_twice_and_nothing_foreign_is_referred_to() {
    let patched = |patch: Value| {
        let mut layout = layout(1);
        layout.patches.push(Patch {
            kind: "StatefulSet".to_owned(),
            name: "c-0".to_owned(),
            patch,
        });
        messages(&layout, parts(1))
    };
    assert_eq!(
        patched(json!({"spec": {"replicas": 2}})),
        [
            "statefulset.apps/c-0: spec.replicas: patches: running several replicas with the same identity or volume is never allowed"
        ]
    );
    let spec = |spec: Value| patched(json!({"spec": {"template": {"spec": spec}}}));
    for (body, kind) in [
        (
            json!({"volumes": [{"name": "x", "secret": {"secretName": "other-vault-node-0-abcdef-1"}}]}),
            "Secret other-vault-node-0-abcdef-1",
        ),
        (
            json!({"volumes": [{"name": "x", "persistentVolumeClaim": {"claimName": "other-data"}}]}),
            "PersistentVolumeClaim other-data",
        ),
    ] {
        let messages = spec(body);
        assert!(
            messages.len() == 1
                && messages[0]
                    .contains(&format!("{kind}, which it does not own, is never allowed")),
            "{messages:?}"
        );
    }
    // A pod may use an existing service account, because a secret store may trust that account. Mounting the account's token needs a
    // permission.
    assert!(spec(json!({"serviceAccountName": "admin"})).is_empty());
    let messages =
        spec(json!({"serviceAccountName": "admin", "automountServiceAccountToken": true}));
    assert!(
        messages.concat().contains("requires the permission token"),
        "{messages:?}"
    );
}

#[test]
fn a_plugin_cannot_use_or_extend_the_permissions_of_a_schedule() {
    let mut layout = layout(1);
    let spec = serde_json::from_value(json!({"schedules": {"task": {"cron": "@daily"}}})).unwrap();
    layout.schedules = crate::schedules::objects(&spec, &layout, false);
    assert_eq!(messages(&layout, parts(1)), Vec::<String>::new());
    let with = |layout: &ChainLayout, value: &Value| {
        messages(
            layout,
            one(|part| part.rendered.fragments.push(object(value))),
        )
        .join("\n")
    };
    let api = "rbac.authorization.k8s.io/v1";
    let role = json!({"apiVersion": api, "kind": "Role", "metadata": {"name": "c-task"}});
    assert!(with(&layout, &role).contains("requires the permission rbac"));

    layout
        .granted
        .insert("net".to_owned(), ["rbac".to_owned()].into());
    assert!(with(&layout, &role).contains("two objects"));
    let binding = json!({"apiVersion": api, "kind": "RoleBinding", "metadata": {"name": "c-own"}, "roleRef": {"kind": "Role", "name": "c-task"}});
    assert!(with(&layout, &binding).contains("Role c-task, which it does not own"));
    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "c-tool"},
        "spec": {"template": {"spec": {"serviceAccountName": "c-task", "containers": [{"name": "a", "image": "b"}]}}}});
    assert!(with(&layout, &workload).contains("ServiceAccount c-task, which it does not own"));
}

#[test]
fn names_and_namespaces_are_the_chains() {
    let with = |name: &str, namespace: &str| {
        messages(
            &layout(1),
            one(|p| {
                p.rendered.fragments.push(object(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace}})));
            }),
        )
    };
    assert_eq!(with("c-more", "ns"), Vec::<String>::new());
    assert_eq!(
        with("executor-c-0", "ns"),
        [
            "configmap/executor-c-0: metadata.name: plugin net: a name that does not start with c- is never allowed"
        ]
    );
    // Objects with these names must be rejected. The names belong to the chain's state `ConfigMap` and to a key Secret.
    for name in ["chain-c", "chain-c-node-0-v1"] {
        assert_eq!(with(name, "ns").len(), 1);
    }
    assert!(with("c-more", "kube-system")[0].contains(
        "namespace kube-system, which is not a namespace of this chain, is never allowed"
    ));
}

#[test]
fn a_workload_of_a_plugin_is_hardened_and_reaches_no_vault() {
    let with = |volume: Value| {
        let mut layout = layout(1);
        with_kept(&mut layout, "vote", "node/0", "key", vault("vote.key"));
        let parts = one(|p| {
            p.rendered.fragments.push(object(
                &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c-tool"}}),
            ));
            p.rendered.fragments.push(object(&json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "c-tool"},
                "spec": {"template": {"spec": {"volumes": [volume], "containers": [{"name": "a", "image": "b"}]}}}})));
        });
        assemble(&layout, parts)
    };
    let all = with(json!({"name": "m", "configMap": {"name": "c-tool"}})).unwrap();
    let tool = find(&all, "deployment.apps/c-tool");
    assert_eq!(
        tool["spec"]["template"]["spec"]["automountServiceAccountToken"],
        false
    );
    assert_eq!(
        container(tool, "a")["securityContext"]["allowPrivilegeEscalation"],
        false
    );
    assert_eq!(
        tool["spec"]["selector"]["matchLabels"]["chain.dev/chain"],
        "c"
    );
    let problems =
        with(json!({"name": "m", "secret": {"secretName": "chain-c-node-0-v1"}})).unwrap_err();
    assert!(
        problems[0]
            .to_string()
            .contains("Secret chain-c-node-0-v1, which it does not own"),
        "{problems:?}"
    );
}

#[test]
fn names_that_are_too_long_are_refused_before_the_cluster_accepts_them() {
    let mut layout = layout(0);
    let long = "c-".to_owned() + &"x".repeat(51);
    let mut subject = node(0);
    subject.workload = Some(format!("statefulset/{long}"));
    layout.subjects = vec![chain(), subject];
    assert!(messages(&layout, parts(1))[0].contains("has 53 characters; the limit is 52"));
}

#[test]
fn all_problems_are_found_in_one_run() {
    let parts = one(|p| {
        p.rendered
            .bindings
            .push(binding("net", "/proc/x", "net", "node/0", "own.toml"));
        p.rendered
            .bindings
            .push(binding("net", "/y", "net", "node/0", "nothing"));
        p.rendered
            .fragments
            .push(pod(&json!({"spec": {"hostPID": true}})));
    });
    assert_eq!(messages(&layout(1), parts).len(), 3);
    assert_eq!(owner("net").plugin, "net");
}

#[test]
fn a_secret_is_found_in_the_pod_of_a_workload() {
    let parts = one(|part| {
        let container = json!({"name": "net", "args": ["--key=the secret key"]});
        let fragment = pod(&json!({"spec": {"containers": [container]}}));
        part.rendered.fragments.push(fragment);
    });
    let secrets = Scanner::new([("key".to_owned(), &b"the secret key"[..])]);
    let problems = crate::manifest::assemble(&layout(1), parts, &secrets).unwrap_err();
    let [Problem::Leak { object, path, .. }] = problems.as_slice() else {
        panic!("{problems:?}")
    };
    assert_eq!(object, "statefulset.apps/c-0");
    assert_eq!(path, "spec.template.spec.containers[net].args[0]");
}
