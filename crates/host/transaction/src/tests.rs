use futures::FutureExt as _;
use serde_json::json;

use super::*;
use chain_model::state::lock::{LockError, LockRequest};
use chain_model::state::memory::MemoryStore;
use chain_model::state::{Head, Inventory, Phase, PublicData, Revision, Store};

fn request(user: &str) -> LockRequest {
    LockRequest {
        holder: user.into(),
        by: user.into(),
        operation: "backup".into(),
    }
}

async fn chain() -> (MemoryStore, Transaction) {
    let head = json!({
        "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r", "phase": "forming",
        "subjects": {"chain": {"kind": "chain", "ordinal": 0, "bornMs": 0, "namespace": "n", "future": [1]}},
        "next": {}, "bornMs": 0, "revision": 0, "future": {"a": true},
    });
    let store = MemoryStore::new("c");
    let created = Transaction::create(
        &store,
        request("alice"),
        serde_json::from_value(head).unwrap(),
    )
    .await;
    (store, created.unwrap().unwrap())
}

async fn head(store: &MemoryStore) -> Head {
    store.load_head().await.unwrap().unwrap().head
}

async fn commit(
    transaction: &Transaction,
    store: &MemoryStore,
    base: &Head,
    spec: serde_json::Value,
) -> Result<(), CommitError> {
    let revision = json!({
        "number": base.revision + 1, "createdMs": 0, "by": "", "tool": "", "spec": spec, "lock": {}, "public": "", "inventory": [],
    });
    let commit = Commit {
        base: Some(base),
        head: base,
        revision: &serde_json::from_value::<Revision>(revision).unwrap(),
        public: &PublicData::default(),
        folders: Vec::new(),
        vaults: Vec::new(),
        found: Vec::new(),
        claims: &[].into(),
        contested: [].into(),
        previous: &Inventory::new(),
        phase: Phase::Formed,
        fingerprint: None,
    };
    transaction.commit(store, &commit).await
}

#[tokio::test]
async fn a_second_command_fails_until_the_first_has_ended() {
    let (store, alice) = chain().await;
    let refused = Transaction::begin(&store, request("bob"), WhenBusy::Fail).await;
    assert!(matches!(refused, Err(LockError::Held { by, .. }) if by == "alice"));
    alice.end(&store).await.unwrap();
    assert!(alice.edit(&store, |head| head.applied = 7).await.is_err());
    let bob = Transaction::begin(&store, request("bob"), WhenBusy::Fail).await;
    assert_eq!(bob.unwrap().replaced(), None);
}

#[tokio::test]
async fn a_failed_write_releases_the_lock() {
    let (store, alice) = chain().await;
    let outdated = head(&store).await;
    commit(&alice, &store, &outdated, json!({})).await.unwrap();
    let conflicting = commit(&alice, &store, &outdated, json!({"nodes": 2}));
    let result = alice.end_after(&store, conflicting).await;
    assert!(matches!(result, Err(CommitError::Conflict(_))));
    assert_eq!(head(&store).await.lock, None);
}

#[tokio::test]
async fn the_former_holder_cannot_write_after_a_takeover() {
    let (store, alice) = chain().await;
    assert!(alice.lost().now_or_never().is_none());
    let bob = Transaction::begin(&store, request("bob"), WhenBusy::TakeOver).await;
    assert_eq!(bob.unwrap().replaced().unwrap().by, "alice");
    let taken = head(&store).await;
    assert!(alice.check(&store).await.is_err());
    assert!(matches!(alice.lost().await, LockError::Held { by, .. } if by == "bob"));
    assert!(alice.edit(&store, |head| head.applied = 7).await.is_err());
    assert!(alice.delete(&store).await.is_err());
    alice.end(&store).await.unwrap();
    assert_eq!(head(&store).await, taken);
}

#[tokio::test]
async fn a_commit_preserves_unknown_fields_and_concurrent_plugin_state() {
    let (store, alice) = chain().await;
    let base = head(&store).await;
    remember(&store, "chain", "client", &json!({"nonce": 4}))
        .await
        .unwrap();
    commit(&alice, &store, &base, json!({})).await.unwrap();
    let stored = json!(head(&store).await);
    assert_eq!(stored["revision"], 1);
    assert_eq!(stored["future"], json!({"a": true}));
    assert_eq!(stored["subjects"]["chain"]["future"], json!([1]));
    assert_eq!(
        stored["subjects"]["chain"]["state"],
        json!({"client": {"nonce": 4}})
    );
}

#[tokio::test]
async fn a_commit_from_an_outdated_state_is_refused() {
    let (store, alice) = chain().await;
    let base = head(&store).await;
    commit(&alice, &store, &base, json!({"nodes": 4}))
        .await
        .unwrap();
    let outdated = commit(&alice, &store, &base, json!({"nodes": 3})).await;
    assert!(matches!(outdated, Err(CommitError::Conflict(_))));
    let amended = amend::amended_spec(&store, &json!({"release": "2"}))
        .await
        .unwrap();
    assert_eq!(
        (&json!(amended)["nodes"], amended.release),
        (&json!(4), Some("2".into()))
    );
}
