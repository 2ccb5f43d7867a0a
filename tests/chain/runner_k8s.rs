//! A running chain of `runner_k8s` is taken over with its Services, keys and folders.

#![cfg(target_os = "linux")]

use base64::Engine as _;
use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use crate::support::operator::Operator;
use crate::support::plane::plane;

const FOLDER: &str = "cita-cloud/test-chain/node0";
const CONVERT: &str = "convert service-config.toml live.yaml cita-cloud/test-chain/node0/genesis.toml \
    cita-cloud/test-chain/node0/init_sys_config.toml";

/// Applies the objects that the original script generates, and writes its working folder.
async fn start_original(name: &str, first_port: u64) -> Operator {
    let user = Operator::new(plane(), name).await;
    user.write_file("password", "123456");
    user.run("create test-chain --kms-password-file password --output-dir out");
    let home = user.home.path();
    std::fs::rename(home.join("out/cita-cloud"), home.join("cita-cloud")).unwrap();

    let vectors: Value =
        serde_json::from_str(include_str!("../fixtures/cita-cloud/vectors.json")).unwrap();
    let local = &vectors["golden_seed_runner_k8s"]["scenarios"]["local"];
    let mut items = local["k8s"]["test-chain.yaml"].as_array().unwrap().clone();
    let mut services = String::new();
    for (index, item) in items.iter_mut().enumerate() {
        if let Some(key) = item.pointer_mut("/data/network-key") {
            let text = format!("0x{:064x}", index + 1);
            *key = json!(base64::engine::general_purpose::STANDARD.encode(text));
        }
        if let Some(port) = item.pointer_mut("/spec/ports/0/nodePort") {
            *port = json!(port.as_u64().unwrap() - 30004 + first_port);
        }
        let containers = item.pointer("/spec/template/spec/containers");
        if let Some(Value::Array(containers)) = containers.filter(|_| services.is_empty()) {
            services.extend(containers.iter().skip(1).map(|container| {
                let (name, image) = (&container["name"], &container["image"]);
                format!("[[services]]\nname = {name}\ndocker_image = {image}\n")
            }));
        }
    }
    items.push(json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "local-pvc"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}},
    }));
    user.write_file("service-config.toml", &services);
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    user.write_file("test-chain.yaml", &list.to_string());
    let path = home.join("test-chain.yaml");
    user.kubectl(&["apply", "-f"], path.to_str().unwrap());
    let live = user.kubectl(&["get", "-o", "yaml", "-f"], path.to_str().unwrap());
    user.write_file("live.yaml", &live);
    user
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_services_keep_their_addresses_while_a_node_moves_and_returns() {
    let user = start_original("runner", 32600).await;
    let address = || {
        user.kubectl(
            &["get", "service", "test-chain-0", "-o"],
            "jsonpath={.spec.clusterIP}",
        )
    };
    let pods = || {
        user.kubectl(
            &["get", "pods", "-o", "name", "-l"],
            "node_name=test-chain-0",
        )
    };
    let before = address();
    user.write_file("chain.yaml", &user.run(CONVERT));
    user.run("create -f chain.yaml");
    assert!(user.of_chain("", "Service").await.is_empty());
    for name in ["genesis.toml", "init_sys_config.toml"] {
        let original = std::fs::read_to_string(user.home.path().join(FOLDER).join(name));
        assert_eq!(user.file(name).await, original.unwrap());
    }
    user.fails("start test-chain --all")
        .assert_contains("is still running");
    let (_, findings, _) = user.output("doctor test-chain");
    findings.assert_contains("to continue the takeover, run: kubectl chain take-over test-chain");

    let (_, status, _) = user.output("status test-chain --probe -o json");
    status.assert_contains("NotMoved");

    let calls = plane().stub(&user.admin.namespace, "find");
    // The takeover times out, because the test pods run no containers and the new node never catches up.
    user.fails("take-over test-chain node0 --timeout 20s --allow-quorum-loss")
        .assert_contains("take-over node0 --back");
    assert_eq!(pods().trim(), "pod/test-chain-0-0");
    let chown = format!("/volumes/local-pvc/{FOLDER} ! -user 1000 -exec chown -h 1000:1000");
    std::fs::read_to_string(calls)
        .unwrap()
        .assert_starts_with(&chown);
    user.run("take-over test-chain node0 --back --allow-quorum-loss");
    assert!(pods().trim().len() > "pod/test-chain-0-0".len());

    let delete = [
        "delete",
        "service",
        "executor-test-chain-0",
        "executor-test-chain-1",
    ];
    user.kubectl(&delete, "executor-test-chain-2");
    user.run("apply test-chain --original-services=false --adopt --force-conflicts");
    user.fails("rollback test-chain")
        .assert_contains("would delete the Services");
    assert_eq!(address(), before);
    let services = user.of_chain("", "Service").await;
    for (name, port) in [
        ("test-chain-node-port", 32600),
        ("test-chain-2-executor", 32615),
    ] {
        assert_eq!(services[name]["spec"]["ports"][0]["nodePort"], port);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn incomplete_or_unsupported_input_is_refused() {
    let user = start_original("runner-input", 32620).await;
    user.fails("convert service-config.toml live.yaml")
        .assert_contains("no file has the genesis setting `timestamp`");
    user.run(CONVERT);
    let home = user.home.path();
    let live = std::fs::read_to_string(home.join("live.yaml")).unwrap();
    for (old, new, error) in [
        (
            "kms_sm",
            "kms_sm:v5.0.0",
            "differs from service-config.toml",
        ),
        (
            "test-chain-node-port",
            "all-test-chain-0",
            "`local_cluster`",
        ),
        ("secretName: kms-secret", "secretName: x", "secret `x`"),
    ] {
        user.write_file("live.yaml", &live.replace(old, new));
        user.fails(CONVERT).assert_contains(error);
    }
}
