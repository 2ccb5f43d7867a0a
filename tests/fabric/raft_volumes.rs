//! Tests that the volumes of the Raft logs have room for all channels.

use serde_json::{Value, json};

use super::Operator;
use super::plane::plane;

/// Writes a chain file with this many channels and this storage.
fn write(user: &Operator, channels: usize, storage: &Value) {
    let channels: Vec<Value> = (0..channels)
        .map(|number| json!({"name": format!("c{number}")}))
        .collect();
    let spec = json!({"stack": "fabric", "orgs": 1, "peers": 1, "orderers": 1, "options": {"namespaces": "one"},
        "channels": channels, "storage": storage});
    user.write_file(
        "chain.yaml",
        &json!({"metadata": {"name": "f"}, "spec": spec}).to_string(),
    );
}

async fn size(user: &Operator) -> Value {
    let mut claims = user.of_chain("", "PersistentVolumeClaim").await.into_iter();
    let (_, claim) = claims.find(|(name, _)| name.ends_with("-raft")).unwrap();
    claim["spec"]["resources"]["requests"]["storage"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_volumes_grow_with_the_channels_and_never_shrink() {
    let user = Operator::new(plane(), "raft-room").await;
    write(&user, 4, &json!({"size": "1Gi"}));
    user.run("create -f chain.yaml --wait=false");
    assert_eq!(size(&user).await, "2Gi");
    user.kubectl(
        &["wait", "pvc", "--all"],
        "--for=jsonpath={.status.phase}=Bound",
    );
    for channels in [8, 1] {
        write(&user, channels, &json!({"size": "1Gi"}));
        user.run("apply -f chain.yaml --wait=false --allow-quorum-loss");
        assert_eq!(size(&user).await, "4Gi");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_is_refused_if_the_volumes_cannot_grow() {
    let user = Operator::new(plane(), "raft-full").await;
    let storage = json!({"size": "1Gi", "class": "immediate"});
    write(&user, 3, &storage);
    user.run("create -f chain.yaml --wait=false");
    user.kubectl(
        &["wait", "pvc", "--all"],
        "--for=jsonpath={.status.phase}=Bound",
    );
    let before = user.run("get f -o yaml");
    write(&user, 4, &storage);
    let refusal = user.fails("apply -f chain.yaml --wait=false");
    assert!(refusal.contains("-raft"), "{refusal}");
    assert_eq!(user.run("get f -o yaml"), before);
}
