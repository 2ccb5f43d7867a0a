use std::collections::BTreeMap;

use super::*;
use chain_model::state::labels::{CHAIN, WORKLOAD};

fn subject(name: &str) -> Subject {
    Subject {
        id: format!("node/{name}"),
        kind: "node".to_owned(),
        name: name.to_owned(),
        parent: None,
        ordinal: 0,
        born_ms: 0,
        foreign: false,
        cluster: String::new(),
        namespace: "team".to_owned(),
        workload: Some(format!("statefulset/demo-{name}")),
        endpoints: Vec::new(),
        folder: String::new(),
        extra: "{}".to_owned(),
    }
}

fn object(api: &str, kind: &str, name: &str, more: Value) -> Object {
    let mut value = json!({
        "apiVersion": api, "kind": kind,
        "metadata": {"name": name, "namespace": "team", "labels": {CHAIN: "demo"}},
    });
    if let (Value::Object(value), Value::Object(more)) = (&mut value, more) {
        value.extend(more);
    }
    plain(value)
}

/// Returns the objects of a two-node chain: a workload and a PVC per node, and some shared objects.
fn objects() -> Vec<Object> {
    let workload = |name: &str| {
        let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": name}}]);
        let template =
            json!({"metadata": {"labels": {WORKLOAD: name}}, "spec": {"volumes": volumes}});
        let spec = json!({"spec": {"template": template}});
        object("apps/v1", "StatefulSet", name, spec)
    };
    vec![
        object(
            "v1",
            "ConfigMap",
            "files",
            json!({"data": {"run.sh": "echo ${HOME}"}}),
        ),
        object("v1", "PersistentVolumeClaim", "demo-0", json!({})),
        object("v1", "PersistentVolumeClaim", "demo-1", json!({})),
        workload("demo-0"),
        workload("demo-1"),
        object("apps/v1", "Deployment", "demo-explorer", json!({})),
        object("batch/v1", "CronJob", "demo-nightly", json!({})),
        object("networking.k8s.io/v1", "Ingress", "demo", json!({})),
    ]
}

fn written(is_running: bool) -> BTreeMap<String, String> {
    let objects = objects();
    let (subjects, rollout) = (
        [subject("0"), subject("1")],
        [Rollout {
            name: "validators".to_owned(),
            kinds: vec!["node".to_owned()],
            max_unavailable: "third".to_owned(),
        }],
    );
    let secret = json!({
        "type": "chain.dev/vault", "immutable": true, "data": {"key": "aHVzaA=="},
    });
    let source = GitOpsSource {
        chain: "demo",
        namespace: "team",
        objects: objects.iter().collect(),
        secrets: &[object("v1", "Secret", "demo-vault", secret)],
        rollout: &rollout,
        subjects: &subjects,
        is_running,
    };
    let files = source.files().unwrap().into_iter();
    files
        .map(|file| (file.path, String::from_utf8(file.bytes.unwrap()).unwrap()))
        .collect()
}

#[test]
fn a_workload_and_its_claim_are_one_step() {
    let files = written(true);
    let names: Vec<&str> = files.keys().map(String::as_str).collect();
    assert_eq!(
        names,
        [
            "gitops/chain/objects.yaml",
            "gitops/external/keys.yaml",
            "gitops/flux/kustomizations.yaml",
            "gitops/kustomization.yaml",
            "gitops/workloads/demo-0.team/objects.yaml",
            "gitops/workloads/demo-1.team/objects.yaml",
        ]
    );
    let second = &files["gitops/workloads/demo-1.team/objects.yaml"];
    assert!(second.contains("kind: PersistentVolumeClaim") && second.contains("kind: StatefulSet"));
    assert_eq!(second.matches("sync-wave").count(), 2, "{second}");
    assert_eq!(
        second.matches("Prune=false,Delete=false").count(),
        1,
        "the claim stays"
    );
    let common = &files["gitops/chain/objects.yaml"];
    assert!(common.contains("kind: Deployment") && !common.contains("kind: StatefulSet"));
    let listed = &files["gitops/kustomization.yaml"];
    assert!(
        listed.contains("- workloads/demo-0.team/objects.yaml"),
        "{listed}"
    );
    let flux = &files["gitops/flux/kustomizations.yaml"];
    assert_eq!(flux.matches("- name: demo-0.team").count(), 1, "{flux}");
    assert_eq!(flux.matches("- name: chain-demo.team").count(), 2, "{flux}");
}

#[test]
fn a_failed_schedule_cannot_block_the_nodes() {
    let files = written(true);
    let mut common = files["gitops/chain/objects.yaml"].split("---\n");
    let schedule = common
        .find(|object| object.contains("kind: CronJob"))
        .unwrap();
    let schedule: Value = serde_yaml::from_str(schedule).unwrap();
    assert_eq!(schedule["metadata"]["annotations"][SYNC_WAVE], "3");
}

#[test]
fn a_chain_starts_as_a_whole() {
    let files = written(false);
    let all: String = files.values().cloned().collect();
    assert!(
        !all.contains("sync-wave") && !all.contains("- name: demo-0.team"),
        "{all}"
    );
}

#[test]
fn no_byte_of_a_secret_is_in_the_folder() {
    let files = written(true);
    let all: String = files.values().cloned().collect();
    assert!(!all.contains("aHVzaA") && !all.contains("hush"));
    assert!(files["gitops/external/keys.yaml"].contains("chain.dev/vault"));
}

#[test]
fn long_names_stay_labels_and_differ() {
    let workload = "w".repeat(52);
    let names = [
        step_name("one-namespace", &workload),
        step_name("two-namespace", &workload),
    ];
    assert!(names.iter().all(|name| name.len() <= MAX_NAME) && names[0] != names[1]);
}
