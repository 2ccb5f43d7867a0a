//! A local folder in the spec: it is stored once with the chain, and later commands work without it.

use std::collections::BTreeSet;
use std::fs;

use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::plane::plane;

const CREATE: &str = "create demo --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1 --channel main --chaincode kv=./kv";

async fn user_with_source(test: &str) -> Operator {
    let user = Operator::new(plane(), test).await;
    fs::create_dir(user.home.path().join("kv")).unwrap();
    user.write_file("kv/go.mod", "module kv\n");
    user.write_file("kv/main.go", "package main\n");
    user
}

/// The names of the `ConfigMaps` that contain `infix`.
async fn config_maps(user: &Operator, infix: &str) -> BTreeSet<String> {
    let names = user.of_chain("", "ConfigMap").await.into_keys();
    names.filter(|name| name.contains(infix)).collect()
}

fn chaincode(user: &Operator) -> Value {
    let file: Value = serde_json::from_str(&user.run("get demo -o json")).unwrap();
    file["spec"]["chaincodes"][0].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_is_applied_and_rollback_and_restore_need_no_folder() {
    let user = user_with_source("folder-history").await;
    let home = user.home.path();
    user.run(CREATE);
    let (first, mounted) = (chaincode(&user), config_maps(&user, "-part-").await);
    assert_eq!(first["source"]["files"]["go.mod"], "module kv\n");
    assert_eq!(mounted.len(), 1);

    user.write_file("kv/main.go", "package main // edited\n");
    user.run("apply demo --users 2");
    assert_eq!(chaincode(&user), first);
    let (code, _, errors) = user.output("apply demo");
    assert_eq!(code, Some(0), "{errors}");
    errors.assert_contains("kv again");
    assert_ne!(chaincode(&user), first);
    assert_eq!(config_maps(&user, "chain.demo.f").await.len(), 2);

    fs::remove_dir_all(home.join("kv")).unwrap();
    for name in ["ed25519", "ed25519.pub"] {
        fs::copy(format!("tests/fixtures/ssh/{name}"), home.join(name)).unwrap();
    }
    user.run("backup demo -o demo.age --volumes none -R ed25519.pub");
    user.run("delete demo -y --purge");
    assert!(config_maps(&user, "demo").await.is_empty());
    user.run("restore demo.age -i ed25519");
    user.run("rollback demo");
    assert_eq!(chaincode(&user), first);
    assert!(config_maps(&user, "-part-").await.is_superset(&mounted));

    user.run("apply demo --chaincode kv=example/kv:1");
    assert_eq!(chaincode(&user)["source"], Value::Null);
    let errors = user.fails("apply demo --chaincode kv=./kv");
    errors.assert_contains("--chaincode: `source`: cannot pack `./kv`");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gitops_directory_contains_the_folder() {
    let user = user_with_source("folder-gitops").await;
    user.run(&format!("{CREATE} --output-dir out"));
    user.write_file("copy.yaml", &user.run(&format!("{CREATE} -o spec")));
    fs::remove_dir_all(user.home.path().join("kv")).unwrap();
    user.run("apply demo --output-dir out --users 2");
    let objects = user.home.path().join("out/gitops/chain/objects.yaml");
    let objects = fs::read_to_string(objects).unwrap();
    objects.assert_contains("name: chain.demo.f");
    objects.assert_contains("name: demo-part-");

    let errors = user.fails("create -f copy.yaml");
    errors.assert_contains("chain `demo` has no stored folder with digest");
}
