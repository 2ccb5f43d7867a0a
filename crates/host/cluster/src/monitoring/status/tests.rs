//! Tests how node status is derived from workloads, pods and events, and how chains are compared with their records.

use super::*;
use crate::object_api::test_id;
use serde_json::json;

/// The objects listed in a namespace.
#[derive(Default)]
struct Listed {
    workloads: Vec<Value>,
    pods: Vec<Value>,
    others: Vec<(&'static str, &'static str, Value)>,
    events: Vec<Value>,
}

impl Listed {
    fn place(&self) -> NamespaceObjects {
        let workloads = self.workloads.iter().map(|workload| {
            let is_deployment = workload["kind"] == "Deployment";
            let kind = if is_deployment {
                "Deployment"
            } else {
                "StatefulSet"
            };
            ("apps", kind, workload.clone())
        });
        let pods = self.pods.iter().map(|pod| ("", "Pod", pod.clone()));
        let mut place =
            NamespaceObjects::of(workloads.chain(pods).chain(self.others.iter().cloned()));
        place.events.clone_from(&self.events);
        place
    }
}

fn assemble(listed: &Listed) -> Vec<ChainStatus> {
    let place = listed.place();
    let chains = place.chains().into_iter().map(|name| {
        let mut chain = ChainStatus::empty(name, "default");
        chain.add(&place);
        chain.finish();
        chain
    });
    chains.collect()
}

fn labels(chain: &str, node: &str) -> Value {
    json!({"chain.dev/chain": chain, "chain.dev/node": node, "chain.dev/workload": format!("{chain}-{node}")})
}

fn set(chain: &str, node: &str, ready: i64) -> Value {
    json!({"metadata": {"name": format!("{chain}-{node}"), "generation": 1, "labels": {"chain.dev/chain": chain},
            "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"replicas": 1, "template": {"metadata": {"labels": labels(chain, node)},
            "spec": {"containers": [{"name": "a"}, {"name": "b"}]}}},
        "status": {"observedGeneration": 1, "replicas": 1, "readyReplicas": ready, "updatedReplicas": 1}})
}

fn pod(chain: &str, node: &str, ready: bool) -> Value {
    json!({"metadata": {"name": format!("{chain}-{node}-0"), "labels": labels(chain, node),
            "creationTimestamp": "2026-01-02T00:00:00Z",
            "ownerReferences": [{"kind": "StatefulSet", "name": format!("{chain}-{node}")}]},
        "spec": {"nodeName": "worker-1", "containers": [{"name": "a"}, {"name": "b"}]},
        "status": {"phase": "Running", "podIP": "10.0.0.7", "containerStatuses": [
            {"name": "a", "ready": true, "restartCount": 1, "state": {"running": {}}},
            {"name": "b", "ready": ready, "restartCount": 2, "state": {"running": {}}}]}})
}

fn one(listed: &Listed) -> NodeStatus {
    let chains = assemble(listed);
    chains[0].nodes[0].clone()
}

#[test]
fn a_node_is_its_statefulset_with_its_pod() {
    let listed = Listed {
        workloads: vec![set("c", "node0", 1)],
        pods: vec![pod("c", "node0", true)],
        ..Listed::default()
    };
    let node = one(&listed);
    assert_eq!(
        (
            node.name.as_str(),
            node.workload.as_str(),
            node.pod.as_deref()
        ),
        ("node0", "c-node0", Some("c-node0-0"))
    );
    assert_eq!(
        (node.ready_containers, node.containers.len(), node.restarts),
        (2, 2, 3)
    );
    assert_eq!(
        (node.status.as_str(), node.why.as_deref(), node.is_ready),
        ("Running", None, true)
    );
    assert_eq!(node.created.as_deref(), Some("2026-01-02T00:00:00Z"));
    assert_eq!(node.host.as_deref(), Some("worker-1"));
}

#[test]
fn why_a_node_is_not_ready_is_said() {
    let mut bad = pod("c", "node0", false);
    bad["status"]["containerStatuses"][1]["state"] =
        json!({"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling image x:1"}});
    let listed = Listed {
        workloads: vec![set("c", "node0", 0)],
        pods: vec![bad],
        ..Listed::default()
    };
    let node = one(&listed);
    assert_eq!(node.status, "ImagePullBackOff");
    assert_eq!(node.ready_containers, 1);
    assert!(node.why.unwrap().contains("Back-off pulling image x:1"));
}

#[test]
fn a_refused_pod_shows_the_event_of_its_statefulset() {
    let event = json!({"type": "Warning", "reason": "FailedCreate", "message": "violates PodSecurity \"restricted\"",
        "lastTimestamp": "2026-01-02T00:00:00Z", "involvedObject": {"kind": "StatefulSet", "name": "c-node0"}});
    let mut refused = set("c", "node0", 0);
    refused["status"]["replicas"] = json!(0);
    let listed = Listed {
        workloads: vec![refused],
        events: vec![event],
        ..Listed::default()
    };
    let node = one(&listed);
    assert_eq!(
        (node.status.as_str(), node.containers.len(), node.pod),
        ("FailedCreate", 2, None)
    );
    assert!(node.why.unwrap().contains("violates PodSecurity"));
}

#[test]
fn a_stopped_node_is_stopped_and_not_broken() {
    let mut stopped = set("c", "node0", 0);
    stopped["spec"]["replicas"] = json!(0);
    stopped["status"]["replicas"] = json!(0);
    let listed = Listed {
        workloads: vec![stopped],
        ..Listed::default()
    };
    let node = one(&listed);
    assert_eq!(
        (node.status.as_str(), node.why, node.is_stopped),
        ("Stopped", None, true)
    );
    assert!(assemble(&listed)[0].is_ready());
}

fn deployment(replicas: i64) -> Value {
    let mut deployment = set("c", "kv", replicas);
    deployment["kind"] = json!("Deployment");
    deployment["spec"]["replicas"] = json!(replicas);
    deployment
}

fn pod_of_replica_set(hash: &str, created: &str, ready: bool) -> Value {
    let mut pod = pod("c", "kv", ready);
    pod["metadata"]["name"] = json!(format!("c-kv-{hash}-x"));
    pod["metadata"]["creationTimestamp"] = json!(created);
    pod["metadata"]["ownerReferences"] =
        json!([{"kind": "ReplicaSet", "name": format!("c-kv-{hash}")}]);
    pod
}

#[test]
fn a_deployment_is_a_node_with_the_pod_that_tells_most() {
    let gone = {
        let mut gone = pod_of_replica_set("c", "2026-01-04T00:00:00Z", true);
        gone["metadata"]["deletionTimestamp"] = json!("2026-01-05T00:00:00Z");
        gone
    };
    let listed = Listed {
        workloads: vec![deployment(1)],
        pods: vec![
            pod_of_replica_set("a", "2026-01-02T00:00:00Z", true),
            pod_of_replica_set("b", "2026-01-03T00:00:00Z", false),
            gone,
        ],
        ..Listed::default()
    };
    let chains = assemble(&listed);
    assert_eq!(chains[0].nodes.len(), 1);
    let node = one(&listed);
    assert_eq!(
        (node.name.as_str(), node.pod.as_deref()),
        ("kv", Some("c-kv-b-x"))
    );
}

#[test]
fn a_deployment_without_a_pod_is_stopped_or_says_why() {
    let mut stopped = deployment(0);
    stopped["status"]["replicas"] = json!(0);
    let mut refused = deployment(1);
    refused["status"] = json!({"observedGeneration": 1, "conditions": [{"type": "ReplicaFailure", "status": "True",
        "reason": "FailedCreate", "message": "pods \"c-kv-a-x\" is forbidden: exceeded quota: small"}]});
    let of = |workload: Value| {
        one(&Listed {
            workloads: vec![workload],
            ..Listed::default()
        })
    };
    let stopped = of(stopped);
    assert_eq!(
        (stopped.status.as_str(), stopped.is_stopped, stopped.why),
        ("Stopped", true, None)
    );
    let refused = of(refused);
    assert_eq!(
        (refused.status.as_str(), refused.is_ready),
        ("FailedCreate", false)
    );
    assert!(refused.why.unwrap().contains("exceeded quota: small"));
}

#[test]
fn chains_are_kept_apart_and_nodes_sorted_as_people_count() {
    let sets = ["node10", "node2", "node1"]
        .iter()
        .map(|node| set("b", node, 0));
    let listed = Listed {
        workloads: sets.chain([set("a", "x", 0)]).collect(),
        ..Listed::default()
    };
    let chains = assemble(&listed);
    assert_eq!(
        chains
            .iter()
            .map(|chain| chain.name.as_str())
            .collect::<Vec<_>>(),
        ["a", "b"]
    );
    let names: Vec<&str> = chains[1]
        .nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    assert_eq!(names, ["node1", "node2", "node10"]);
}

/// Returns the state of a three-node chain. The argument `more` overrides individual fields.
fn head(more: Value) -> Head {
    let node = |ordinal: u8| json!({"kind": "node", "ordinal": ordinal, "bornMs": 1, "namespace": "default", "pod": true, "parent": "chain"});
    let mut head = json!({
        "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
        "phase": "formed", "next": {}, "bornMs": 1, "revision": 1, "applied": 1, "subjects": {
            "chain": {"kind": "chain", "ordinal": 0, "bornMs": 1, "namespace": "default"},
            "node/node0": node(0), "node/node1": node(1), "node/node2": node(2),
        }
    });
    if let (Value::Object(all), Value::Object(more)) = (&mut head, more) {
        all.extend(more);
    }
    serde_json::from_value(head).unwrap()
}

fn id(group: &str, kind: &str, name: &str) -> ObjectId {
    test_id(group, kind, "default", name)
}

/// Returns the status of a chain whose revision has three `StatefulSet`s and a Service.
fn compared(head: &Head, stopped: Value, listed: &Listed) -> ChainStatus {
    let mut inventory: chain_model::state::Inventory = ["c-node0", "c-node1", "c-node2"]
        .map(|name| id("apps", "StatefulSet", name))
        .into();
    inventory.insert(id("", "Service", "c"));
    // These kinds were not listed.
    inventory.insert(id("", "ConfigMap", "c"));
    inventory.insert(id("", "PersistentVolumeClaim", "c-node0-data"));
    let applied_objects = (1..head.revision)
        .contains(&head.applied)
        .then(|| inventory.clone());
    inventory.insert(id("", "PersistentVolumeClaim", "c-node1-data"));
    let revision = chain_model::state::Revision {
        settings: None,
        number: 1,
        created_ms: 1,
        by: String::new(),
        tool: String::new(),
        command: None,
        metadata: None,
        spec: json!({"stopped": stopped}),
        lock: BTreeMap::new(),
        public: String::new(),
        inventory,
        omitted: BTreeMap::new(),
    };
    let place = listed.place();
    let mut chain = ChainStatus::empty("c", "default");
    chain.add(&place);
    let record = RecordedChain {
        head,
        home: "default",
        revision: (head.revision > 0).then_some(Ok(revision)),
        applied_objects,
        now_ms: 1000,
    };
    record.compare(&mut chain, &[&place]);
    chain.finish();
    chain
}

#[test]
fn a_container_is_stuck_if_it_stays_unready_after_another_has_restarted() {
    for (case, storage, controller, expected) in [
        ("hung", (false, 0, "running"), (false, 1, "running"), true),
        ("new", (false, 0, "running"), (false, 0, "running"), false),
        (
            "reboot",
            (false, 1, "running"),
            (false, 1, "running"),
            false,
        ),
        (
            "restart",
            (true, 0, "running"),
            (false, 1, "running"),
            false,
        ),
        ("crash", (false, 0, "running"), (false, 1, "Error"), false),
    ] {
        let containers =
            [storage, controller].map(|(is_ready, restarts, state)| super::node::ContainerStatus {
                name: String::new(),
                is_ready,
                restarts,
                state: state.to_owned(),
            });
        let node = NodeStatus {
            containers: containers.into(),
            ..NodeStatus::default()
        };
        assert_eq!(node.has_stuck_container(), expected, "{case}");
    }
}

#[test]
fn a_volume_that_an_interrupted_run_has_not_created_is_not_lost() {
    let listed = Listed {
        others: vec![(
            "",
            "PersistentVolumeClaim",
            json!({"metadata": {"name": "other"}}),
        )],
        ..Listed::default()
    };
    for (applied, expected) in [(0, [false, false]), (1, [true, false]), (2, [true, true])] {
        let head = head(json!({"revision": 2, "applied": applied}));
        let faults = compared(&head, json!(false), &listed).faults;
        let lost = ["c-node0-data", "c-node1-data"].map(|name| {
            let fault = faults
                .iter()
                .find(|fault| fault.message.to_string().contains(name));
            fault.unwrap().code == chain_model::finding::Code::VolumeLost
        });
        assert_eq!(lost, expected, "applied revision {applied}");
    }
}

#[test]
fn a_lost_volume_belongs_to_the_node_in_its_own_namespace() {
    let mut listed = whole(&[("node0", 1)]);
    let claim = json!({"metadata": {"name": "other"}});
    listed.others.push(("", "PersistentVolumeClaim", claim));
    for (namespace, is_owner) in [("default", true), ("org2", false)] {
        let mut head = head(json!({}));
        head.subjects.get_mut("node/node0").unwrap().namespace = namespace.to_owned();
        let faults = compared(&head, json!(false), &listed).faults;
        let lost = faults
            .iter()
            .find(|fault| fault.message.to_string().contains("c-node0-data"));
        let repair = chain_model::finding::Remedy::Repair {
            node: "node0".to_owned(),
        };
        assert_eq!(lost.unwrap().remedy == repair, is_owner, "{namespace}");
    }
}

/// Returns a node's `StatefulSet` and, unless it is scaled to zero, its pod.
fn of_node(name: &str, replicas: i64) -> (Value, Option<Value>) {
    let mut set = set("c", name, replicas);
    set["spec"]["replicas"] = json!(replicas);
    set["status"]["replicas"] = json!(replicas);
    set["spec"]["template"]["metadata"]["labels"]["chain.dev/kind"] = json!("node");
    let mut pod = pod("c", name, true);
    pod["metadata"]["labels"]["chain.dev/kind"] = json!("node");
    (set, (replicas > 0).then_some(pod))
}

fn whole(nodes: &[(&str, i64)]) -> Listed {
    let (workloads, pods): (Vec<_>, Vec<_>) = nodes
        .iter()
        .map(|(name, replicas)| of_node(name, *replicas))
        .unzip();
    let service = json!({"metadata": {"name": "c"}});
    Listed {
        workloads,
        pods: pods.into_iter().flatten().collect(),
        others: vec![("", "Service", service)],
        events: Vec::new(),
    }
}

fn words(chain: &ChainStatus) -> Vec<&str> {
    chain
        .nodes
        .iter()
        .map(|node| node.status.as_str())
        .collect()
}

#[test]
fn a_chain_that_is_as_it_is_remembered_has_no_fault() {
    let all = whole(&[("node0", 1), ("node1", 1), ("node2", 1)]);
    let chain = compared(&head(json!({})), json!(null), &all);
    assert!(chain.is_ready(), "{chain:?}");
    assert_eq!((chain.ready, chain.phase.as_deref()), (3, Some("formed")));
}

#[test]
fn who_should_run_and_does_not_is_missed() {
    let mut left = whole(&[("node0", 1), ("node1", 0)]);
    left.others.clear();
    let chain = compared(&head(json!({})), json!(null), &left);
    assert_eq!(words(&chain), ["Running", "Scaled", "Missing"]);
    assert_eq!((chain.ready, chain.is_ready()), (1, false));
    assert_eq!(chain.faults.len(), 1, "{:?}", chain.faults);
    assert_eq!(
        chain.faults[0].message,
        "missing: service/c, statefulset.apps/c-node2".into()
    );
    let hint = Some("kubectl chain apply c --force-conflicts -n default".to_owned());
    assert_eq!(chain_diagnostic::joined_hints(&chain.faults[0].hints), hint);
    assert_eq!(chain_diagnostic::joined_hints(&chain.nodes[1].hints), hint);
    // A pod that outlives its workload has no controller to recreate it.
    let mut orphan = whole(&[("node0", 1), ("node1", 1), ("node2", 1)]);
    orphan.workloads.pop();
    let chain = compared(&head(json!({})), json!(null), &orphan);
    assert_eq!((chain.ready, words(&chain)[2]), (2, "Missing"));
}

#[test]
fn only_those_whom_the_record_stops_are_stopped() {
    let down = whole(&[("node0", 0), ("node1", 0), ("node2", 1)]);
    let shown = |head: Value, stopped: Value| {
        let chain = compared(&self::head(head), stopped, &down);
        let words: Vec<String> = words(&chain).into_iter().map(str::to_owned).collect();
        (words.join(" "), chain.is_ready())
    };
    let as_said = ("Stopped Stopped Running".to_owned(), true);
    assert_eq!(shown(json!({}), json!(["node0", "node/node1"])), as_said);
    let all = shown(json!({"phase": "stopped"}), json!(true));
    assert_eq!(all, ("Stopped Stopped Scaled".to_owned(), false));
    let by_parent = shown(json!({}), json!(["chain"]));
    assert_eq!(by_parent.0, "Stopped Stopped Scaled");
    let none = shown(json!({}), json!(false));
    assert_eq!(none, ("Scaled Scaled Running".to_owned(), false));
}

#[test]
fn what_is_on_its_way_is_not_missing_and_what_was_interrupted_is_told() {
    let lock = |until: u64| {
        json!({"phase": "forming", "revision": 0, "applied": 0,
            "lock": {"holder": "h", "by": "a@b", "operation": "create", "expiresMs": until}})
    };
    let nothing = Listed::default();
    let making = compared(&head(lock(2000)), json!(null), &nothing);
    assert_eq!(making.activity.as_deref(), Some("create by a@b"));
    assert_eq!(making.faults, []);
    assert_eq!((making.nodes.len(), making.is_ready()), (3, false));
    let killed = compared(&head(lock(999)), json!(null), &nothing);
    assert_eq!(killed.activity, None);
    assert_eq!(killed.faults.len(), 1);
    assert_eq!(
        killed.faults[0].message,
        "create by a@b was interrupted".into()
    );
}
