//! Tests schedules, using only the permissions of each schedule's Role. The test control plane runs no containers.

use super::*;

fn chain_file(spec: &str, task: &str) -> String {
    let schedule = format!("cron: '0 0 29 2 *', image: 'chain:1', {task}");
    format!("metadata: {{name: demo}}\nspec: {{{spec}, schedules: {{task: {{{schedule}}}}}}}")
}

/// Returns the command of the schedule's pod.
fn scheduled_run(user: &Operator, pod: &str) -> String {
    let account = format!("system:serviceaccount:{}:demo-task", user.admin.namespace);
    format!("run-schedule task --chain demo --pod {pod} --as {account}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schedule_renews_only_certificates_that_are_due_and_finishes_an_interrupted_renewal() {
    let user = Operator::new(plane(), "renewal").await;
    let write = |days: u32| {
        let spec = format!(
            "stack: fabric, orgs: 1, peers: 1, orderers: 1, options: {{namespaces: one}}, services: {{msp: {{options: {{days: {days}}}}}}}"
        );
        user.write_file("chain.yaml", &chain_file(&spec, "renew: {daysBefore: 45}"));
    };
    write(40);
    user.run("create -f chain.yaml --wait");
    write(90);
    user.run("apply -f chain.yaml");
    let before = user.of_chain("apps", "StatefulSet").await;

    // Define a helper that replaces one verb in the schedule's RBAC Role. If that verb is replaced with `get`, the scheduled run can store
    // new certificates, but cannot prune the old files.
    let role = |verb: &str| {
        let patch = json!([{"op": "replace", "path": "/rules/0/verbs/5", "value": verb}]);
        user.kubectl(
            &["patch", "role/demo-task", "--type=json", "-p"],
            &patch.to_string(),
        );
    };
    role("get");
    user.fails(&scheduled_run(&user, "first"));
    user.output("status demo")
        .1
        .assert_contains("did not finish");
    role("delete");
    user.run(&scheduled_run(&user, "second"))
        .assert_contains("no certificates to renew");
    let status = user.output("status demo").1;
    assert!(!status.contains("did not finish"), "{status}");
    for (name, after) in user.of_chain("apps", "StatefulSet").await {
        assert_ne!(after["spec"], before[&name]["spec"], "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_admin_manages_a_schedule_and_sees_its_failures() {
    let user = Operator::new(plane(), "schedule").await;
    plane().user(&user.admin, "ann", "admin").await;
    let task = format!("backup: {{claim: backups, recipients: [{PUBLIC}]}}");
    user.write_file(
        "chain.yaml",
        &chain_file("nodes: 1, expose: {type: ClusterIP}", &task),
    );
    user.run("create -f chain.yaml --wait --as ann");
    user.run("diff -f chain.yaml");
    user.run("status demo").assert_contains("Scheduled   never");
    user.run("metrics demo")
        .assert_contains("ChainScheduleOverdue");

    let times = json!({"status": {"lastScheduleTime": jiff::Timestamp::now(), "lastSuccessfulTime": "2024-02-29T00:10:00Z"}});
    user.kubectl(
        &[
            "patch",
            "cronjob/demo-task",
            "--subresource=status",
            "--type=merge",
            "-p",
        ],
        &times.to_string(),
    );
    user.run("status demo").assert_contains("Failed");
    let (code, findings, _) = user.output("doctor demo --no-probe");
    assert_eq!(code, Some(1), "{findings}");
    findings.assert_contains("schedule task failed; its last successful run ended at 2024-02-29");
    findings.assert_contains("PersistentVolumeClaim backups is missing");

    user.run("stop demo --all");
    user.output("status demo").1.assert_contains("Suspended");
    user.fails(&scheduled_run(&user, "late"))
        .assert_contains("is stopped");
    user.run("delete demo --purge -y");
    assert_eq!(
        user.kubectl(
            &["get", "-oname", "-lchain.dev/schedule"],
            "cronjobs,roles,rolebindings,sa"
        ),
        ""
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_detects_damage_and_a_chain_may_be_named_verify() {
    let user = Operator::new(plane(), "verify").await;
    write_keys(&user);
    user.run("create verify --nodes 1 --expose-type ClusterIP");
    user.run("backup verify -o demo.age -R backup.pub --volumes none");
    let verify = "backup verify demo.age -i key.txt --kubeconfig missing";
    user.run(verify)
        .assert_contains("demo.age is valid\nChain:    verify");
    let path = user.home.path().join("demo.age");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes.pop();
    std::fs::write(path, bytes).unwrap();
    user.fails(verify)
        .assert_contains("is damaged or truncated");
}
