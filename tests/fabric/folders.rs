//! Tests a spec that refers to a local folder. The folder's content is stored once with the chain, so later commands work without the
//! folder.

use std::collections::BTreeSet;
use std::fs;

use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::front::Front;
use super::plane::plane;

const CREATE: &str = "create built --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1 --channel main --chaincode kv=./kv";

async fn user_with_source(test: &str) -> Operator {
    let user = Operator::new(plane(), test).await;
    fs::create_dir(user.home.path().join("kv")).unwrap();
    user.write_file("kv/go.mod", "module kv\n");
    user.write_file("kv/main.go", "package main\n");
    user
}

/// Returns the names of the `ConfigMaps` that contain `infix`.
async fn config_maps(user: &Operator, infix: &str) -> BTreeSet<String> {
    let names = user.of_chain("", "ConfigMap").await.into_keys();
    names.filter(|name| name.contains(infix)).collect()
}

fn chaincode(user: &Operator) -> Value {
    let file: Value = serde_json::from_str(&user.run("get built -o json")).unwrap();
    file["spec"]["chaincodes"][0].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_is_noticed_and_later_commands_need_no_folder() {
    let user = user_with_source("folder-history").await;
    let home = user.home.path();
    let _front = Front::of(plane(), "built");
    user.run(CREATE);
    let (first, mounted) = (chaincode(&user), config_maps(&user, "-part-").await);
    assert_eq!(first["source"]["files"]["go.mod"], "module kv\n");
    assert_eq!(mounted.len(), 1);

    user.write_file("kv/main.go", "package main // edited\n");
    user.run("apply built --users 2");
    assert_eq!(chaincode(&user), first);
    let (code, _, errors) = user.output("diff built");
    assert_eq!(code, Some(1), "{errors}");
    errors.assert_contains("kv again");
    errors.assert_contains("source.digest");

    fs::remove_dir_all(home.join("kv")).unwrap();
    assert_eq!(user.output("diff built").0, Some(0));

    for name in ["ed25519", "ed25519.pub"] {
        fs::copy(format!("tests/fixtures/ssh/{name}"), home.join(name)).unwrap();
    }
    user.run("stop built --all");
    user.run("backup built -o built.age --volumes none -R ed25519.pub");
    user.run("delete built -y --purge");
    assert!(config_maps(&user, "built").await.is_empty());
    user.run("restore built.age -i ed25519");
    assert_eq!(config_maps(&user, "chain.built.f").await.len(), 1);
    assert_eq!(config_maps(&user, "-part-").await, mounted);

    let spec = user.run("apply built --chaincode kv=example/kv:1 -o spec");
    spec.assert_contains("image: example/kv:1");
    spec.assert_lacks("source:");
    let errors = user.fails("apply built --chaincode kv=./kv");
    errors.assert_contains("--chaincode: `source`: cannot pack `./kv`");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gitops_directory_contains_the_folder() {
    let user = user_with_source("folder-gitops").await;
    user.run(&format!("{CREATE} --output-dir out"));
    user.write_file("copy.yaml", &user.run(&format!("{CREATE} -o spec")));
    fs::remove_dir_all(user.home.path().join("kv")).unwrap();
    user.run("apply built --output-dir out --users 2");
    let objects = user.home.path().join("out/gitops/chain/objects.yaml");
    let objects = fs::read_to_string(objects).unwrap();
    objects.assert_contains("name: chain.built.f");
    objects.assert_contains("name: built-part-");

    let errors = user.fails("create -f copy.yaml");
    errors.assert_contains("chain `built` has no stored folder with digest");
}
