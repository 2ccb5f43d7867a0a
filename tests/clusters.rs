//! Tests a chain that spans two clusters, with one kubeconfig and one chain file, on two real control planes.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use operator::Operator;
use plane::{ControlPlane, plane, second_plane};

use crate::support::operator;
use crate::support::plane;
use crate::support::sample::sample;

/// The users of the two clusters that a chain spans. `home` uses the primary cluster, and has a kubeconfig for both clusters. `west` uses
/// the other cluster.
struct Two {
    chain: String,
    home: Operator,
    west: Operator,
}

impl Two {
    async fn new(second: &ControlPlane, test: &str) -> Self {
        let home = Operator::new(plane(), test)
            .await
            .with_context("west", second);
        let west = Operator::new(second, test).await;
        Self {
            chain: test.to_owned(),
            home,
            west,
        }
    }

    /// Writes the file of a Quorum chain with these nodes, each in the given cluster.
    fn file(&self, nodes: &[(&str, Option<&str>)], expose: &Value) {
        let of_stack = json!({"stack": "quorum", "services": {"consensus": "qbft"}});
        self.file_of(of_stack, nodes, expose);
    }

    /// Like `file`, but for the stack in `spec`.
    fn file_of(&self, mut spec: Value, nodes: &[(&str, Option<&str>)], expose: &Value) {
        let nodes: Vec<Value> = nodes
            .iter()
            .map(|(name, cluster)| json!({"name": name, "cluster": cluster}))
            .collect();
        spec["nodes"] = json!(nodes);
        spec["expose"] = expose.clone();
        spec["clusters"] = json!({"west": {
            "context": "west", "namespace": self.west.admin.namespace, "host": "west.example"}});
        let chain = json!({
            "apiVersion": "chain.dev/v1alpha1", "kind": "Chain",
            "metadata": {"name": self.chain}, "spec": spec,
        });
        self.home.write_file("chain.yaml", &chain.to_string());
    }

    async fn peers_of(&self, of: &Operator) -> String {
        of.file("permissioned-nodes.json").await
    }
}

async fn node_port(of: &Operator, service: &str, port: &str) -> u64 {
    let services = of.of_chain("", "Service").await;
    let ports = services[service]["spec"]["ports"].as_array().unwrap();
    let found = ports.iter().find(|entry| entry["name"] == port).unwrap();
    found["nodePort"].as_u64().unwrap()
}

async fn names(of: &Operator, group: &str, kind: &str) -> Vec<String> {
    of.of_chain(group, kind).await.into_keys().collect()
}

const NODE_PORT: fn() -> Value = || json!({"type": "NodePort"});

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_chain_lives_in_two_clusters_by_one_file() {
    let second = second_plane();
    let two = Two::new(second, "wide").await;
    let (home, west) = (&two.home, &two.west);
    two.file(&[("a", None), ("b", Some("west"))], &NODE_PORT());

    // A client dry run cannot know which node ports the servers will assign.
    let said = home.fails("create -f chain.yaml --dry-run=client");
    said.assert_contains("host");
    let told = home.run("create -f chain.yaml --dry-run=server");
    told.assert_contains("statefulset.apps/wide-b created in west (server dry run)");
    assert_eq!(names(west, "", "Service").await, [""; 0]);

    home.run("create -f chain.yaml --wait");
    assert_eq!(names(home, "apps", "StatefulSet").await, ["wide-a"]);
    assert_eq!(names(west, "apps", "StatefulSet").await, ["wide-b"]);
    // Each node's keys are stored only in its own cluster.
    let vaults = |all: Vec<String>| -> Vec<String> {
        let own = all
            .into_iter()
            .filter(|name| name.starts_with("wide-vault-node-"));
        own.collect()
    };
    let (here, there) = (
        vaults(names(home, "", "Secret").await),
        vaults(names(west, "", "Secret").await),
    );
    let of = |all: &[String], node: &str| {
        let prefix = format!("wide-vault-node-{node}-");
        !all.is_empty() && all.iter().all(|name| name.starts_with(&prefix))
    };
    assert!(of(&here, "a") && of(&there, "b"), "{here:?} {there:?}");
    // Each node's peer list has the node port that the other cluster assigned.
    let port = node_port(west, "wide-b-outside", "p2p").await;
    let list = two.peers_of(home).await;
    list.assert_contains(&format!("@west.example:{port}?"));
    assert_eq!(list, two.peers_of(west).await);
    assert_eq!(
        home.file("genesis.json").await,
        west.file("genesis.json").await
    );
    for side in [home, west] {
        assert_eq!(
            names(side, "networking.k8s.io", "NetworkPolicy").await,
            ["wide-nodes"]
        );
        let sets = side.of_chain("apps", "StatefulSet").await;
        let (_, set) = sets.first_key_value().unwrap();
        let marked = &set["metadata"]["annotations"]["chain.dev/cluster"];
        assert_eq!(
            marked.as_str(),
            (side.kubeconfig == west.kubeconfig).then_some("west")
        );
    }

    let again = home.run("apply -f chain.yaml");
    assert!(
        again.lines().all(|line| line.contains(" unchanged")),
        "{again}"
    );
    let shown = home.run("status wide");
    shown.assert_contains("2/2 nodes ready");
    assert!(
        shown
            .lines()
            .any(|line| line.starts_with('b') && line.contains("west")),
        "{shown}"
    );
    home.run("logs b --chain wide --tail=1");
    the_other_cluster_alone(home, west).await;

    // Add a node in the other cluster. Its Service is created first, and then every peer list is updated.
    two.file(
        &[("a", None), ("b", Some("west")), ("c", Some("west"))],
        &NODE_PORT(),
    );
    home.run("apply -f chain.yaml --wait");
    let port = node_port(west, "wide-c-outside", "p2p").await;
    for side in [home, west] {
        let list = two.peers_of(side).await;
        list.assert_contains(&format!("@west.example:{port}?"));
    }
    // A node cannot move to another cluster, because its keys stay where they are.
    two.file(
        &[("a", None), ("b", None), ("c", Some("west"))],
        &NODE_PORT(),
    );
    let said = home.fails("apply -f chain.yaml");
    said.assert_contains("of cluster \"west\"");
    said.assert_contains("cannot move");
    // Removing the node prunes its objects in the other cluster.
    two.file(&[("a", None), ("b", Some("west"))], &NODE_PORT());
    let told = home.run("apply -f chain.yaml");
    told.assert_contains("statefulset.apps/wide-c pruned in west");
    assert_eq!(names(west, "apps", "StatefulSet").await, ["wide-b"]);

    home.run("stop --all --chain wide");
    let sets = west.of_chain("apps", "StatefulSet").await;
    assert_eq!(sets["wide-b"]["spec"]["replicas"], 0);
    home.run("start --all --chain wide");

    home.run("delete wide -y");
    for side in [home, west] {
        assert_eq!(names(side, "apps", "StatefulSet").await, [""; 0]);
        assert!(!names(side, "", "PersistentVolumeClaim").await.is_empty());
    }
    home.run("create -f chain.yaml --wait");
    assert_eq!(
        vaults(names(west, "", "Secret").await).len(),
        there.len() + 1
    );
    home.run("delete wide -y --purge");
    for side in [home, west] {
        for kind in ["Secret", "ConfigMap", "PersistentVolumeClaim", "Service"] {
            assert_eq!(names(side, "", kind).await, [""; 0], "{kind}");
        }
    }
}

/// Checks that a user with access only to the other cluster sees the nodes there, and learns where the primary cluster is.
async fn the_other_cluster_alone(home: &Operator, west: &Operator) {
    let said = signpost(west, "chain-wide").await.unwrap();
    let namespace = &home.admin.namespace;
    let context = &home.admin.context_name;
    assert_eq!(said["home"]["namespace"], namespace.as_str());
    assert_eq!(said["home"]["context"], context.as_str());
    let uid = home.kubectl(
        &["get", "namespace", namespace, "-o"],
        "jsonpath={.metadata.uid}",
    );
    assert_eq!(said["home"]["uid"], uid.as_str());
    assert_eq!(
        signpost(home, "chain-wide").await,
        None,
        "the head is there"
    );

    let way = format!("--context {context} -n {namespace}");
    let shown = west.run("get");
    shown.assert_contains(&format!("primary: {way}"));
    assert_eq!(west.run("get -o name").trim(), "chain/wide");
    let all = west.run("get -A --no-headers");
    let of_wide = all.lines().filter(|line| line.contains(" wide ")).count();
    assert_eq!(of_wide, 1, "{all}");
    let (code, shown, said) = west.output("status wide");
    shown.assert_contains("1/1 nodes ready");
    assert!(
        code == Some(0) && said.contains("of another cluster") && said.contains(namespace.as_str()),
        "{said}"
    );
    west.run("logs b --chain wide --tail=1");
    let (code, _, said) = west.output("logs --tail=1 --all-containers");
    assert!(
        code == Some(0) && said.contains("of another cluster"),
        "{said}"
    );
    for line in [
        "run",
        "stop b",
        "start b --chain wide",
        "apply wide --nodes 3",
        "export wide",
        "get wide -o yaml",
        "delete wide -y --purge",
        "create wide --stack quorum",
    ] {
        let said = west.fails(line);
        assert!(said.contains("of another cluster"), "{line}: {said}");
        assert!(said.contains(&way), "{line}: {said}");
    }
    // Listing chains succeeds even though one chain cannot be read.
    let (code, shown, said) = west.output("get -o yaml");
    assert!(code == Some(0) && shown.contains("List"), "{shown}");
    said.assert_contains("of another cluster");
}

/// Returns the content of a reference ConfigMap, if it exists.
async fn signpost(of: &Operator, name: &str) -> Option<Value> {
    let maps = of.of_chain("", "ConfigMap").await;
    let text = maps.get(name)?["data"]["signpost.json"].as_str()?;
    Some(serde_json::from_str(text).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_place_that_is_anothers_is_refused_before_anything_is_written() {
    let second = second_plane();
    let two = Two::new(second, "taken").await;
    let (home, west) = (&two.home, &two.west);
    two.file(&[("a", None), ("b", Some("west"))], &NODE_PORT());
    west.kubectl(&["create", "configmap"], "chain-taken");
    for line in [
        "create -f chain.yaml",
        "create -f chain.yaml --dry-run=server",
    ] {
        let said = home.fails(line);
        assert!(
            said.contains("of cluster \"west\"")
                && said.contains("does not belong to a known chain"),
            "{line}: {said}"
        );
        let typed = format!(
            "kubectl delete configmap chain-taken --context west -n {}",
            west.admin.namespace
        );
        assert!(said.contains(&typed), "{line}: {said}");
    }
    assert_eq!(names(home, "", "ConfigMap").await, [""; 0]);
    west.kubectl(&["delete", "configmap"], "chain-taken");
    // The namespace in the other cluster is already the primary namespace of a different chain with the same name.
    west.run("create taken --stack quorum --nodes 1 --expose-type ClusterIP");
    let said = home.fails("create -f chain.yaml");
    said.assert_contains("holds the state of another chain");
    assert_eq!(names(home, "", "ConfigMap").await, [""; 0]);
    west.run("delete taken -y --purge");
    home.run("create -f chain.yaml --wait");

    // The next apply recreates a reference ConfigMap that was deleted, or that an older build never created.
    west.kubectl(&["delete", "configmap"], "chain-taken");
    let again = home.run("apply -f chain.yaml");
    assert!(
        again.lines().all(|line| line.contains(" unchanged")),
        "{again}"
    );
    assert!(signpost(west, "chain-taken").await.is_some());
    let version = |maps: std::collections::BTreeMap<String, Value>| {
        maps["chain-taken"]["metadata"]["resourceVersion"].clone()
    };
    let was = version(west.of_chain("", "ConfigMap").await);
    home.run("apply -f chain.yaml");
    assert_eq!(version(west.of_chain("", "ConfigMap").await), was);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_reached_or_is_another_is_told() {
    let second = second_plane();
    let two = Two::new(second, "apart").await;
    let (home, west) = (&two.home, &two.west);
    let nodes = [("a", None), ("b", Some("west"))];

    // Use ClusterIP Services, and give only one cluster an external host. The node in the other cluster is then unreachable.
    two.file(&nodes, &json!({"type": "ClusterIP"}));
    let said = home.fails("create -f chain.yaml");
    said.assert_contains("port p2p of node/a");
    said.assert_contains("--expose-type");
    // Running the command again with a corrected file finishes creating the chain.
    two.file(&nodes, &NODE_PORT());
    home.run("create -f chain.yaml --wait");

    // If the context points to the wrong cluster, commands write nothing there and report the problem.
    let text = std::fs::read_to_string(&home.kubeconfig).unwrap();
    let mut config: Value = serde_json::from_str(&text).unwrap();
    config["contexts"][1]["context"]["cluster"] =
        config["contexts"][0]["context"]["cluster"].clone();
    config["contexts"][1]["context"]["user"] = config["contexts"][0]["context"]["user"].clone();
    std::fs::write(&home.kubeconfig, config.to_string()).unwrap();
    let namespace = &west.admin.namespace;
    home.kubectl(&["create", "namespace"], namespace);
    for line in [
        "apply -f chain.yaml",
        "delete apart -y",
        "stop b --chain apart",
    ] {
        let said = home.fails(line);
        assert!(
            said.contains("points to a different cluster") && said.contains(namespace.as_str()),
            "{line}: {said}"
        );
    }
    let (code, shown, _) = home.output("status apart");
    assert_eq!(code, Some(1));
    shown.assert_contains("1/1 nodes ready");
    shown.assert_contains("points to a different cluster");
    // The reachable node is probed. Its simulated pod does not respond.
    for line in ["status apart --probe", "doctor apart"] {
        let (code, shown, _) = home.output(line);
        assert_eq!(code, Some(1), "{line}");
        shown.assert_contains("points to a different cluster");
        shown.assert_contains("a: ");
    }
    let (code, shown, _) = west.output("status apart --probe");
    assert_eq!(code, Some(1));
    shown.assert_contains("the nodes were not probed");
    let (code, _, said) = home.output("logs a --chain apart --tail=1");
    assert!(
        code == Some(0) && said.contains("points to a different cluster"),
        "{said}"
    );

    // The context does not exist.
    config["contexts"].as_array_mut().unwrap().truncate(1);
    std::fs::write(&home.kubeconfig, config.to_string()).unwrap();
    let said = home.fails("apply -f chain.yaml");
    said.assert_contains("cluster \"west\"");
    said.assert_contains("context \"west\"");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_run_that_stopped_between_services_and_all_else_is_finished() {
    let second = second_plane();
    // Crash the command at a sample of its first 18 crash points. They cover the writes of the state ConfigMap, the reference ConfigMap,
    // the Services in both clusters, the addresses, and some later objects.
    for at in sample(1..=18) {
        let two = Two::new(second, &format!("cut{at}")).await;
        two.file(&[("a", None), ("b", Some("west"))], &NODE_PORT());
        let mut command = two.home.command("create -f chain.yaml");
        let stopped = command
            .env("CHAIN_CRASH_AT", at.to_string())
            .output()
            .unwrap();
        assert_eq!(stopped.status.code(), Some(86), "{at}: it did not stop");
        two.home.run("create -f chain.yaml");
        let port = node_port(&two.west, &format!("cut{at}-b-outside"), "p2p").await;
        let list = two.peers_of(&two.home).await;
        assert!(
            list.contains(&format!("@west.example:{port}?")),
            "{at}: {list}"
        );
        assert_eq!(list, two.peers_of(&two.west).await, "{at}");
        let said = signpost(&two.west, &format!("chain-cut{at}"))
            .await
            .unwrap();
        assert_eq!(
            said["home"]["namespace"],
            two.home.admin.namespace.as_str(),
            "{at}"
        );
        assert!(
            said["groupKinds"].to_string().contains("StatefulSet.apps"),
            "{at}: {said}"
        );
        let again = two.home.run("apply -f chain.yaml");
        assert!(
            again.lines().all(|line| line.contains(" unchanged")),
            "{at}: {again}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn balancers_are_waited_for_and_file_exchange_crosses_clusters() {
    let second = second_plane();
    let two = Two::new(second, "spread").await;
    let spec = json!({"stack": "cita-cloud"});
    let nodes = [("a", None), ("b", Some("west"))];
    two.file_of(spec, &nodes, &json!({"type": "LoadBalancer"}));
    // No load balancer assigns an address, so the command creates only the Services and reports why.
    let said = two.home.fails("create -f chain.yaml --timeout 3s");
    said.assert_contains("port network of node/a");
    said.assert_contains("load balancer");
    for side in [&two.home, &two.west] {
        assert_eq!(names(side, "apps", "StatefulSet").await, [""; 0]);
        assert_eq!(names(side, "", "Secret").await, [""; 0]);
    }
    for (side, node, address) in [
        (&two.home, "a", "203.0.113.1"),
        (&two.west, "b", "203.0.113.2"),
    ] {
        side.set_load_balancer(
            &format!("service/spread-{node}-peers"),
            &json!({"ip": address}),
        );
    }
    two.home.run("create -f chain.yaml --wait");
    let of_west = format!("peers_west_{}.toml", two.west.admin.namespace);
    for (side, list, other) in [
        (&two.home, "peers.toml", "203.0.113.2"),
        (&two.west, &of_west, "203.0.113.1"),
    ] {
        let peers = side.file(list).await;
        peers.assert_contains(&format!("ip = \"{other}\""));
        peers.assert_contains("port = 40000");
        let maps = side.of_chain("", "ConfigMap").await;
        let exchange = maps
            .values()
            .find(|map| map["data"].to_string().contains("<device"))
            .map_or_else(String::new, Value::to_string);
        exchange.assert_contains(&format!("tcp://{other}:22000"));
        assert!(
            names(side, "", "Service")
                .await
                .contains(&"spread-node-port".to_owned())
        );
    }
    // After the next apply, every peer list has the changed address.
    two.west
        .set_load_balancer("service/spread-b-peers", &json!({"ip": "203.0.113.9"}));
    two.home.run("apply -f chain.yaml");
    let peers = two.home.file("peers.toml").await;
    peers.assert_contains("203.0.113.9");
    peers.assert_lacks("203.0.113.2");
}
