//! The objects of schedules, the schedules that are refused, and the alert rules of the monitor.

use serde_json::json;

use super::*;

const RECIPIENT: &str = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";
const RENDER: &str = "create -f chain.yaml --dry-run=client -o json";

/// Writes a chain with the schedule `nightly`, after merging `changes` into its spec.
fn write_chain(place: &Place, changes: &Value) {
    let backup = json!({"url": "s3://backups", "secret": "s3", "recipients": [RECIPIENT]});
    let mut spec =
        json!({"schedules": {"nightly": {"cron": "@daily", "image": "chain:1", "backup": backup}}});
    chain_model::object::override_with(&mut spec, changes);
    place.write(
        "chain.yaml",
        &json!({"metadata": {"name": "demo"}, "spec": spec}).to_string(),
    );
}

fn pod_patch(pod: &Value) -> Value {
    json!([{"target": {"kind": "CronJob"}, "patch": {"spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}}}}}])
}

#[test]
fn a_schedule_has_a_restricted_pod_and_a_role_in_each_namespace() {
    let place = Place::new();
    let patches = pod_patch(
        &json!({"containers": [{"name": "kubectl-chain", "env": [{"name": "A", "value": "b"}]}]}),
    );
    write_chain(
        &place,
        &json!({"stack": "fabric", "platform": "openshift", "patches": patches}),
    );
    let objects = objects(&place.run(RENDER));
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object["kind"] == kind);
    for node in of_kind("StatefulSet") {
        let role = of_kind("Role")
            .find(|role| role["metadata"]["namespace"] == node["metadata"]["namespace"]);
        let rules = role.unwrap()["rules"].to_string();
        assert!(
            !["rbac", "batch", "networking", "*"]
                .iter()
                .any(|word| rules.contains(word)),
            "{rules}"
        );
    }
    let pod =
        &of_kind("CronJob").next().unwrap()["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    assert_eq!(pod["securityContext"].get("runAsUser"), None);
    assert_eq!(
        pod["containers"][0]["securityContext"]["readOnlyRootFilesystem"],
        true
    );
    assert_eq!(pod["containers"][0]["env"].as_array().unwrap().len(), 3);
}

#[test]
fn invalid_schedules_are_refused() {
    let place = Place::new();
    let nightly = |changes: Value| json!({"schedules": {"nightly": changes}});
    let backup = |changes: Value| nightly(json!({"backup": changes}));
    for (changes, message) in [
        (
            nightly(json!({"cron": "at night"})),
            "expected a cron expression",
        ),
        (
            nightly(json!({"renew": {"daysBefore": 1}})),
            "either `backup` or `renew`",
        ),
        (
            backup(json!({"claim": "backups"})),
            "either `url` or `claim`",
        ),
        (
            backup(json!({"url": "s3://id:HIDDEN@backups"})),
            "expected s3://BUCKET",
        ),
        (backup(json!({"keep": 0})), "keep: expected at least 1"),
        (
            backup(json!({"recipients": ["AGE-SECRET-KEY-1HIDDEN"]})),
            "private key",
        ),
        (
            json!({"schedules": {"a": {"cron": "@daily", "renew": {"daysBefore": 1}}}}),
            "can run `cert-renew`",
        ),
        (
            json!({"patches": pod_patch(&json!({"hostNetwork": true}))}),
            "requires the permission hostNetwork",
        ),
        (
            json!({"patches": [{"target": {"kind": "Role"}, "patch": {"rules": []}}]}),
            "changing the permissions",
        ),
    ] {
        write_chain(&place, &changes);
        let error = place.refused(RENDER, 1);
        assert!(
            error.contains(message) && !error.contains("HIDDEN"),
            "{changes}: {error}"
        );
    }
}

#[test]
fn the_monitor_loads_the_alert_rules_of_its_client() {
    let place = Place::new();
    let objects = place.run("create --stack evm --monitor prometheus --dry-run=client -o yaml");
    objects.assert_contains("rule_files:");
    objects.assert_contains("max(delta(ethereum_blockchain_height[");
}

#[test]
fn the_example_recipient_of_the_age_specification_is_refused() {
    let place = Place::new();
    let published = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
    write_chain(
        &place,
        &json!({"schedules": {"nightly": {"backup": {"recipients": [published]}}}}),
    );
    for line in [RENDER, &format!("backup demo -o demo.age -r {published}")] {
        let refusal = place.refused(line, 1);
        assert!(refusal.contains("anyone can decrypt"), "{refusal}");
    }
}
