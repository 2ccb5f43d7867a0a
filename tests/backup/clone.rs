//! Tests `clone` and `reset`. The control plane has no network, so a stand-in for `nc` plays the network plugin.

use super::*;

/// Each test pod first dials a pod that it must reach, and then one that a policy must block. Policies have no effect in a namespace whose
/// name ends with `open`.
const NETWORK: &str = r#"#!/bin/sh
[ "$1" != -ll ] || exit 0
turn="${0%/*}/turn-$POD_NAMESPACE-$POD_NAME"
[ -e "$turn" ] || exec touch "$turn"
rm "$turn"
case $POD_NAMESPACE in *open) exit 0 ;; esac
exit 1
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_has_the_data_and_stays_isolated() {
    let (store, network) = (volumes(plane()), plane().exec_folder().join("nc"));
    std::fs::write(&network, NETWORK).unwrap();
    std::fs::set_permissions(network, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let (original, copy) = (
        Operator::new(plane(), "cloned").await,
        Operator::new(plane(), "clone").await,
    );
    let (to, open) = (
        &copy.admin.namespace,
        format!("{}-open", original.admin.namespace),
    );
    write_keys(&original);
    original.run("create demo --nodes 3 --expose-type NodePort --wait");
    write_data(&store, &original).await;
    original.run("backup demo -o demo.age -R backup.pub --allow-quorum-loss");
    let clone = |to: &str| format!("clone --from-backup demo.age -i key.txt --to {to}");

    original
        .fails(&clone(&original.admin.namespace))
        .assert_contains("a copy needs namespaces of its own");
    original
        .fails(&clone(&open))
        .assert_contains("does not enforce NetworkPolicies for outgoing connections");
    assert!(!store.join(&open).join("demo-0-data").exists());
    let (_, said) = run(
        &original,
        &["status", "demo", "-n", &open].map(str::to_owned),
    );
    said.assert_contains("no chain");

    original.run(&clone(to));
    let copied = std::fs::read_to_string(store.join(to).join("demo-0-data/deep/file")).unwrap();
    assert_eq!(copied, "blocks of demo-0-data");
    copy.run("apply demo --expose-type LoadBalancer --clients-from anywhere");
    assert_eq!(
        Vec::from_iter(
            copy.of_chain("networking.k8s.io", "NetworkPolicy")
                .await
                .into_keys()
        ),
        ["demo-isolation"]
    );
    for service in copy.of_chain("", "Service").await.values() {
        assert_eq!(service["spec"]["type"], "ClusterIP");
    }
    original
        .fails(&clone(to))
        .assert_contains(&format!("-n {to}"));
    copy.fails("export demo").assert_contains("isolated copy");
    copy.fails("reset demo -y").assert_contains("it is a copy");
    original
        .run("status demo")
        .assert_contains("3/3 nodes ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_needs_a_confirmation_and_keeps_the_keys() {
    let user = Operator::new(plane(), "reset").await;
    user.run("create demo --nodes 3 --expose-type ClusterIP --wait");
    let before = keys(&user).await;
    let has_reset_script = async || {
        json!(user.of_chain("", "ConfigMap").await)
            .to_string()
            .contains("resets=1")
    };
    user.fails("reset demo")
        .assert_contains("needs a confirmation");
    assert!(!has_reset_script().await);
    user.run("reset demo -y")
        .assert_contains("chain/demo reset");
    assert!(has_reset_script().await);
    assert_eq!(keys(&user).await, before);
    user.run("apply demo").assert_lines_end_with(" unchanged");
}
