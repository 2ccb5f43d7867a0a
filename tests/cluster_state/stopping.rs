//! Tests the stop order: a workload stops only after the workloads that depend on it have terminated.

use super::*;

const BROKER: &str = "c-broker";
const KEEPER: &str = "c-keeper";

fn order() -> StopOrder {
    StopOrder::new([["broker".to_owned(), "keeper".to_owned()].as_slice()])
}

/// Returns a StatefulSet whose pods have a kind label derived from `name`.
fn workload(connection: &Connection, name: &str, replicas: u8) -> Value {
    let mut set = stateful_set(connection, name, "x/node:v1");
    set["spec"]["replicas"] = json!(replicas);
    let of_pod = &mut set["spec"]["template"]["metadata"]["labels"];
    of_pod[labels::KIND] = json!(name.trim_start_matches("c-"));
    of_pod[labels::WORKLOAD] = json!(name);
    set
}

fn both(connection: &Connection, replicas: u8) -> [Value; 2] {
    [BROKER, KEEPER].map(|name| workload(connection, name, replicas))
}

/// Sets the finalizers of the broker's pod. A finalizer keeps the pod in the terminating state.
async fn hold(connection: &Connection, finalizers: Value) {
    let pods = kind("", "Pod").path(&connection.namespace);
    let patch = json!({"metadata": {"finalizers": finalizers}});
    let request = http::Request::patch(format!("{pods}/{BROKER}-0?fieldManager=editor"))
        .header("content-type", "application/merge-patch+json")
        .body(serde_json::to_vec(&patch).unwrap())
        .unwrap();
    connection.client.request::<Value>(request).await.unwrap();
}

/// Starts both workloads, with a finalizer that blocks the broker's termination.
async fn started(namespace: &str) -> Connection {
    let connection = plane().namespace(namespace).await;
    let objects = both(&connection, 1);
    apply(&connection, &plan(&objects, &[]), &NoHooks)
        .await
        .unwrap();
    let members: Vec<ObjectId> = inventory(&connection, &objects).into_iter().collect();
    wait_ready(&connection, "c", &members, Duration::from_mins(1), |_| {})
        .await
        .unwrap();
    hold(&connection, json!(["chain.dev/test"])).await;
    connection
}

/// Reads the StatefulSet of the `keeper` workload while the broker's pod is terminating. Then removes the finalizer, so that the broker can
/// exit.
async fn keeper_meanwhile(connection: &Connection) -> Option<Value> {
    let ends = async {
        let pod = format!("{BROKER}-0");
        while get(connection, "", "Pod", &pod)
            .await
            .is_none_or(|pod| pod["metadata"].get("deletionTimestamp").is_none())
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let ends = tokio::time::timeout(Duration::from_secs(40), ends).await;
    // Wait long enough that a faulty implementation would have stopped the `keeper` workload too early.
    tokio::time::sleep(Duration::from_millis(700)).await;
    let keeper = get(connection, "apps", "StatefulSet", KEEPER).await;
    hold(connection, json!([])).await;
    ends.expect("the broker does not stop");
    keeper
}

#[tokio::test]
async fn a_chain_stops_in_the_order_of_its_stack() {
    let connection = started("stop-order").await;
    let objects = both(&connection, 0);
    let mut plan = plan(&objects, &[]);
    plan.options.stop_order = order();
    let (applied, keeper) = tokio::join!(
        apply(&connection, &plan, &NoHooks),
        keeper_meanwhile(&connection)
    );
    assert_eq!(keeper.unwrap()["spec"]["replicas"], json!(1));
    assert_eq!(applied.unwrap().configured, 2);
    let keeper = get(&connection, "apps", "StatefulSet", KEEPER).await;
    assert_eq!(keeper.unwrap()["spec"]["replicas"], json!(0));
}

#[tokio::test]
async fn a_chain_is_deleted_in_the_order_of_its_stack() {
    let connection = started("delete-order").await;
    let namespaces = BTreeSet::from([connection.namespace.clone()]);
    let inventory = inventory(&connection, &both(&connection, 1));
    let plan = DeletePlan {
        cluster: "",
        chain: "c",
        uid: UID,
        namespaces: &namespaces,
        inventory: &inventory,
        stop_order: &order(),
        purge: false,
        timeout: Duration::from_mins(1),
    };
    let (deleted, keeper) = tokio::join!(
        delete_objects(&connection, &plan, &NoHooks),
        keeper_meanwhile(&connection)
    );
    let keeper = keeper.expect("the keeper went before the broker");
    assert!(keeper["metadata"].get("deletionTimestamp").is_none());
    assert_eq!(deleted.unwrap(), 2);
}
