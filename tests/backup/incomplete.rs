//! Tests that a backup has every key and volume, or says what it lacks.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::{Operator, incomplete_backup, keys, plane, volumes, write_keys};
use crate::support::guests::put;

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_without_a_key_never_replaces_the_complete_one() {
    let user = Operator::new(plane(), "incomplete").await;
    write_keys(&user);
    user.run("create f --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1");
    let backup = "backup f -o f.age -R backup.pub --volumes none";
    user.run(backup);
    let (path, all) = (user.home.path().join("f.age"), keys(&user).await);
    let complete = std::fs::read(&path).unwrap();
    let secret = all.keys().find(|name| name.contains("-org-org1-")).unwrap();
    user.kubectl(&["delete", "secret"], secret);

    let gap = format!("the keys of org/org1 (secret/{secret})");
    user.fails(backup).assert_contains(&gap);
    assert_eq!(std::fs::read(&path).unwrap(), complete);
    let incomplete = incomplete_backup(&user).display().to_string();
    user.fails(&format!("backup verify {incomplete} -i key.txt"))
        .assert_contains(&gap);
    user.fails(&format!("restore {incomplete} -i key.txt"))
        .assert_contains(secret);

    user.run("backup verify f.age -i key.txt")
        .assert_contains("is valid");
    user.run("restore f.age -i key.txt");
    assert_eq!(keys(&user).await, all);
    user.run(backup);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ledgers_on_a_shared_claim_are_saved_and_restored() {
    let user = Operator::new(plane(), "shared").await;
    let volume = volumes(plane()).join(&user.admin.namespace).join("shared");
    write_keys(&user);
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "shared"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}});
    user.write_file("claim.json", &claim.to_string());
    user.kubectl(
        &["create", "-f"],
        &user.home.path().join("claim.json").display().to_string(),
    );
    user.run("create s --stack evm --nodes 2 --storage-claim shared --wait");
    let sets = user.of_chain("apps", "StatefulSet").await;
    let ledgers: Vec<_> = sets
        .values()
        .map(|set| {
            let mounts = set["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
                .as_array()
                .unwrap();
            let data = mounts.iter().find(|mount| mount["name"] == "data").unwrap();
            volume
                .join(data["subPath"].as_str().unwrap())
                .join("ledger")
        })
        .collect();
    for ledger in &ledgers {
        put(ledger, ledger.as_os_str().as_encoded_bytes());
    }
    put(&volume.join("other/file"), b"old");
    user.run("stop s --all");
    user.run("backup s -o s.age -R backup.pub");
    user.run("delete s -y --purge");
    put(&volume.join("other/file"), b"new");

    let refusal = user.fails("restore s.age -i key.txt");
    refusal.assert_contains("--allow-data-loss");
    for ledger in &ledgers {
        std::fs::remove_dir_all(ledger.parent().unwrap()).unwrap();
    }
    user.run("restore s.age -i key.txt --allow-data-loss");
    for ledger in &ledgers {
        assert_eq!(
            std::fs::read(ledger).unwrap(),
            ledger.as_os_str().as_encoded_bytes()
        );
    }
    assert_eq!(std::fs::read(volume.join("other/file")).unwrap(), b"new");
}
