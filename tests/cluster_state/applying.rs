//! Tests what apply creates, changes, leaves alone, refuses and waits for.

use super::*;
use crate::support::hints::hints_of;
use chain_diagnostic::Diagnose as _;
use chain_rehearsal::TextAssertions as _;

#[tokio::test]
async fn the_second_apply_writes_nothing_and_asks_for_nothing_but_secrets() {
    let connection = plane().namespace("apply").await;
    let objects = family(&connection, "c-0");
    let ear = Ear::default();
    let applied = apply(&connection, &plan(&objects, &[]), &ear)
        .await
        .unwrap();
    assert_eq!(applied.created, objects.len());
    assert!(
        ear.outcomes().values().all(|o| *o == Outcome::Created),
        "{:?}",
        ear.outcomes()
    );

    let mut before = BTreeMap::new();
    for object in &objects {
        let id = identify(object, "", &connection.namespace).unwrap();
        let live = get(&connection, &id.group, &id.kind, &id.name)
            .await
            .unwrap();
        assert!(
            is_unchanged(object, &live),
            "{} would be sent again:\n{live:#}",
            id.kind
        );
        if id.kind == "ConfigMap" || id.kind == "Secret" || id.kind == "Ingress" {
            before.insert(id.kind.clone(), version(&live));
        }
    }
    let ear = Ear::default();
    let applied = apply(&connection, &plan(&objects, &[]), &ear)
        .await
        .unwrap();
    assert_eq!(
        applied,
        Applied {
            unchanged: objects.len(),
            ..Applied::default()
        }
    );
    for (of, was) in before {
        let group = if of == "Ingress" {
            "networking.k8s.io"
        } else {
            ""
        };
        assert_eq!(
            version(&get(&connection, group, &of, "c-0").await.unwrap()),
            was,
            "{of}"
        );
    }
    assert_eq!(
        *ear.fences.lock().unwrap(),
        1,
        "only the wave with the Secret was not known to be unchanged"
    );
}

#[tokio::test]
async fn a_change_a_field_less_and_drift_by_hand_are_all_put_right() {
    let connection = plane().namespace("drift").await;
    let mut objects = vec![
        config_map(&connection, "a", "1"),
        config_map(&connection, "b", "1"),
    ];
    objects[0]["data"]["more"] = json!("x");
    apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap();

    objects[0]["data"] = json!({"key": "2"});
    let ear = Ear::default();
    apply(&connection, &plan(&objects, &[]), &ear)
        .await
        .unwrap();
    assert_eq!(ear.outcomes()["ConfigMap/a"], Outcome::Configured);
    assert_eq!(ear.outcomes()["ConfigMap/b"], Outcome::Unchanged);
    assert_eq!(
        get(&connection, "", "ConfigMap", "a").await.unwrap()["data"],
        json!({"key": "2"})
    );

    // A manual edit causes a conflict instead of being silently reverted. `--force-conflicts` reverts it.
    let maps = kind("", "ConfigMap");
    let mut live = get(&connection, "", "ConfigMap", "b").await.unwrap();
    live["data"]["key"] = json!("by hand");
    let hand = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": live["metadata"], "data": live["data"]});
    kubectl_replace(&connection, &maps, "b", &hand).await;
    let error = apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap_err();
    let ClusterError::FieldConflict { conflicts, .. } = &error else {
        panic!("{error}");
    };
    assert_eq!(conflicts[0].path, ".data.key");
    error
        .with_hints()
        .assert_contains("conflict with \"editor\"");
    let mut forced = plan(&objects, &[]);
    forced.options.force_conflicts = true;
    apply(&connection, &forced, &NoHooks).await.unwrap();
    assert_eq!(
        get(&connection, "", "ConfigMap", "b").await.unwrap()["data"]["key"],
        "1"
    );
}

/// Replaces an object with a PUT request from another field manager.
async fn kubectl_replace(connection: &Connection, kind: &ApiKind, name: &str, object: &Value) {
    let request = http::Request::put(format!(
        "{}/{name}?fieldManager=editor",
        kind.path(&connection.namespace)
    ))
    .header("content-type", "application/json")
    .body(serde_json::to_vec(object).unwrap())
    .unwrap();
    connection.client.request::<Value>(request).await.unwrap();
}

#[tokio::test]
async fn a_strangers_object_is_refused_and_adopted_only_on_request() {
    let connection = plane().namespace("foreign").await;
    let maps = kind("", "ConfigMap");
    let stranger = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"theirs": "1"}});
    connection
        .create(&maps, &connection.namespace, &stranger)
        .await
        .unwrap();
    let objects = [
        config_map(&connection, "a", "1"),
        config_map(&connection, "b", "1"),
    ];

    let previews = preview(&connection, &plan(&objects, &[]), true)
        .await
        .unwrap();
    assert!(
        matches!(
            previews[0].result,
            Err(ClusterError::NotOwnedByChain { .. })
        ),
        "{previews:?}"
    );
    assert!(previews[1].result.is_ok());
    assert!(
        get(&connection, "", "ConfigMap", "b").await.is_none(),
        "a preview writes nothing"
    );

    let error = apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap_err();
    assert!(
        matches!(error, ClusterError::NotOwnedByChain { .. }),
        "{error}"
    );
    assert!(hints_of(&error).unwrap().contains("--adopt"));
    assert_eq!(
        get(&connection, "", "ConfigMap", "a").await.unwrap()["data"],
        json!({"theirs": "1"})
    );

    let mut adopting = plan(&objects, &[]);
    adopting.options.adopt = true;
    apply(&connection, &adopting, &NoHooks).await.unwrap();
    assert_eq!(
        get(&connection, "", "ConfigMap", "a").await.unwrap()["data"],
        json!({"theirs": "1", "key": "1"})
    );
}

#[tokio::test]
async fn what_a_chain_owns_is_adopted_only_once_it_is_gone_for_good() {
    let connection = plane().namespace("owned").await;
    let maps = kind("", "ConfigMap");
    let mut theirs = config_map(&connection, "a", "theirs");
    theirs["metadata"]["labels"][labels::CHAIN] = json!("other");
    theirs["metadata"]["labels"][labels::UID] = json!("u-other");
    connection
        .create(&maps, &connection.namespace, &theirs)
        .await
        .unwrap();
    let objects = [config_map(&connection, "a", "1")];
    let mut adopting = plan(&objects, &[]);
    adopting.options.adopt = true;
    // Force conflicts. The existing object was not created with server-side apply, so applying its fields would otherwise cause a conflict.
    adopting.options.force_conflicts = true;
    adopting.options.name_taken = "call it otherwise".to_owned();
    let refused = async || match apply(&connection, &adopting, &NoHooks).await {
        Err(error @ ClusterError::OwnedByOtherChain { .. }) => {
            let hint = hints_of(&error).unwrap();
            hint.assert_starts_with("call it otherwise");
            (error.with_hints(), hint)
        }
        other => panic!("{other:?}"),
    };
    // Test each possible location of the chain that owns the object. In the first two cases, this namespace is the owner's primary
    // namespace, and the owner is either live or deleted. In the other cases, the owner's primary namespace is elsewhere, and this
    // namespace may or may not have a reference ConfigMap.
    let store = ClusterStore::new(&connection, "other", "u-other", &connection.namespace);
    let HeadCreation::Created(mut version) =
        store.create_head(&head("other", "u-other")).await.unwrap()
    else {
        panic!("the name was free");
    };
    let (said, hint) = refused().await;
    said.assert_contains("chain \"other\", with primary namespace");
    hint.assert_lacks("--purge");
    let mut deleted = head("other", "u-other");
    deleted.phase = Phase::Tombstone;
    if let HeadPut::Written(next) = store.put_head(&deleted, &version).await.unwrap() {
        version = next;
    }
    let (said, hint) = refused().await;
    said.assert_contains("still has its keys and volumes");
    hint.assert_contains("delete other --purge");
    let _ = store.delete_head(&version).await.unwrap();
    let home = plane().namespace("ownedhome").await;
    let store = ClusterStore::new(&home, "other", "u-other", &home.namespace);
    let HeadCreation::Created(version) =
        store.create_head(&head("other", "u-other")).await.unwrap()
    else {
        panic!("the name was free");
    };
    let (said, _) = refused().await;
    said.assert_contains(&home.namespace);
    // Once the owner is purged, the object can be adopted.
    let _ = store.delete_head(&version).await.unwrap();
    apply(&connection, &adopting, &NoHooks).await.unwrap();
    let now = get(&connection, "", "ConfigMap", "a").await.unwrap();
    assert_eq!(now["metadata"]["labels"][labels::UID], UID);
}

#[tokio::test]
async fn labels_that_no_record_has_are_found_on_the_objects() {
    let connection = plane().namespace("common").await;
    let mut objects = vec![
        config_map(&connection, "a", "1"),
        config_map(&connection, "b", "1"),
    ];
    for object in &mut objects {
        object["metadata"]["labels"]["team"] = json!("blue");
        object["metadata"]["annotations"] = json!({"example.com/on-call": "ann"});
    }
    objects[0]["metadata"]["labels"]["own"] = json!("x");
    apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap();
    let found = common_metadata(&connection, &head("c", UID)).await.unwrap();
    assert_eq!(found.labels, [("team".into(), "blue".into())].into());
    let annotations = [("example.com/on-call".into(), "ann".into())];
    assert_eq!(found.annotations, annotations.into());
}

#[tokio::test]
async fn an_object_that_is_being_deleted_is_waited_for_and_made_anew() {
    let connection = plane().namespace("gone").await;
    let maps = kind("", "ConfigMap");
    let objects = [config_map(&connection, "a", "1")];
    apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap();
    let mut live = get(&connection, "", "ConfigMap", "a").await.unwrap();
    let uid = live["metadata"]["uid"].clone();
    live["metadata"]["finalizers"] = json!(["chain.dev/test"]);
    kubectl_replace(&connection, &maps, "a", &live).await;
    connection
        .delete(&maps, &connection.namespace, "a", &Preconditions::default())
        .await
        .unwrap();

    let mut short = plan(&objects, &[]);
    short.options.timeout = Duration::from_millis(300);
    let error = apply(&connection, &short, &NoHooks).await.unwrap_err();
    error.with_hints().assert_contains("chain.dev/test");

    let ear = Ear::default();
    let plan = plan(&objects, &[]);
    let (applied, ()) = tokio::join!(apply(&connection, &plan, &ear), async {
        let waits = async {
            while ear.waited.lock().unwrap().is_empty() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let waits = tokio::time::timeout(Duration::from_secs(40), waits).await;
        waits.expect("nobody waits for the object");
        let mut live = get(&connection, "", "ConfigMap", "a").await.unwrap();
        live["metadata"]["finalizers"] = json!([]);
        kubectl_replace(&connection, &maps, "a", &live).await;
    });
    assert_eq!(applied.unwrap().created, 1);
    assert_eq!(ear.waited.lock().unwrap().len(), 1);
    let now = get(&connection, "", "ConfigMap", "a").await.unwrap();
    assert_ne!(now["metadata"]["uid"], uid);
    assert!(now["metadata"].get("deletionTimestamp").is_none());
}

#[tokio::test]
async fn a_typo_is_refused_with_its_field() {
    let connection = plane().namespace("strict").await;
    let mut wrong = config_map(&connection, "a", "1");
    wrong["dta"] = json!({});
    let error = apply(&connection, &plan(&[wrong], &[]), &NoHooks)
        .await
        .unwrap_err();
    error.with_hints().assert_contains("dta");
}

#[tokio::test]
async fn a_scale_by_hand_is_a_conflict_that_names_stop_and_start() {
    let connection = plane().namespace("scale").await;
    let objects = [stateful_set(&connection, "c-0", "x/node:v1")];
    apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap();
    let path = format!(
        "{}/c-0/scale?fieldManager=kubectl",
        kind("apps", "StatefulSet").path(&connection.namespace)
    );
    let body = json!({"spec": {"replicas": 2}}).to_string().into_bytes();
    let request = http::Request::patch(path)
        .header("content-type", "application/merge-patch+json")
        .body(body)
        .unwrap();
    connection.client.request::<Value>(request).await.unwrap();
    let error = apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap_err();
    error.with_hints().assert_contains(".spec.replicas");
    assert!(hints_of(&error).unwrap().contains("kubectl chain stop"));
}
