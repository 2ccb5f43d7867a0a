//! Tests the add-on features that mirror Helm charts: existing Secrets, a shared password, Jobs, replicas, and data deletion.

use base64::prelude::*;
use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;
use crate::support::operator::Operator;

/// Installs `tests/fixtures/addon`, with these replacements in its files.
pub fn install_cache(user: &Operator, replacements: &[(&str, &str)]) {
    let mut files = BTreeMap::new();
    guests::collect("tests/fixtures/addon".as_ref(), "".as_ref(), &mut files);
    for (path, text) in files {
        let text = replacements
            .iter()
            .fold(text, |text, (from, to)| text.replace(from, to));
        guests::put(&user.home.path().join("cache").join(path), text.as_bytes());
    }
    user.run("plugin install ./cache -y");
}

/// Creates a user with the chain `demo`, which has the add-on.
pub async fn with_cache(test: &str, flags: &str) -> Operator {
    let user = Operator::new(plane(), test).await;
    install_cache(&user, &[]);
    user.run(&format!(
        "create demo --stack quorum --nodes 1 --addon cache {flags}"
    ));
    user
}

/// Replaces a Job with a failed Job. The replacement must not be managed by the Job controller, because simulated pods always succeed.
pub fn fail_job(user: &Operator, name: &str) {
    let mut job: Value =
        serde_json::from_str(&user.kubectl(&["get", "job", "-ojson"], name)).unwrap();
    job["metadata"] = json!({"name": name, "labels": job["metadata"]["labels"]});
    job["spec"] = json!({"managedBy": "example.com/test", "template": {"spec": job["spec"]["template"]["spec"]}});
    user.write_file("job.json", &job.to_string());
    user.kubectl(
        &["replace", "--force", "-f"],
        user.home.path().join("job.json").to_str().unwrap(),
    );
    let now = jiff::Timestamp::now();
    let conditions = ["FailureTarget", "Failed"]
        .map(|kind| json!({"type": kind, "status": "True", "lastTransitionTime": now}));
    let status = json!({"status": {"startTime": now, "conditions": conditions}});
    user.kubectl(
        &[
            "patch",
            "job",
            name,
            "--subresource=status",
            "--type=merge",
            "-p",
        ],
        &status.to_string(),
    );
}

async fn job(user: &Operator) -> (String, Value) {
    let mut jobs = user.of_chain("batch", "Job").await;
    assert_eq!(jobs.len(), 1);
    jobs.pop_first().unwrap()
}

/// Returns the password from the Job's environment, and asserts that the database's file has the same password.
async fn password(user: &Operator) -> String {
    let (secrets, (_, job)) = (user.of_chain("", "Secret").await, job(user).await);
    let source =
        &job["spec"]["template"]["spec"]["containers"][0]["env"][0]["valueFrom"]["secretKeyRef"];
    let encoded =
        &secrets[source["name"].as_str().unwrap()]["data"][source["key"].as_str().unwrap()];
    let password = text(&BASE64_STANDARD.decode(encoded.as_str().unwrap()).unwrap());
    let (_, files) = secrets
        .iter()
        .find(|(name, _)| name.starts_with("demo-cache-db"))
        .unwrap();
    files
        .to_string()
        .assert_contains(&BASE64_STANDARD.encode(format!("requirepass {password}\n")));
    password
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_job_runs_again_when_an_option_changes_and_replicas_survive_a_stop() {
    let user = with_cache("addon-job", "").await;
    let (first, _) = job(&user).await;
    user.run("apply demo").assert_lines_end_with(" unchanged");
    user.run("apply demo --addon-option cache.replicas=3 --wait");
    let (second, _) = job(&user).await;
    assert_ne!(first, second);
    for (command, replicas) in [
        ("stop demo --all", 0),
        ("apply demo", 0),
        ("start demo --all --wait", 3),
    ] {
        user.run(command);
        assert_eq!(
            user.of_chain("apps", "Deployment").await["demo-cache"]["spec"]["replicas"],
            replicas,
            "{command}"
        );
        assert_eq!(
            job(&user).await.1["spec"]["suspend"],
            replicas == 0,
            "{command}"
        );
        user.run("diff demo");
    }
    user.run("status demo")
        .assert_contains("1/1 nodes ready, 2/2 add-on pods ready");
    // The test pods cannot run commands, so ask for a missing container. The error shows that `exec` has selected a replica.
    user.fails("exec cache -c missing -- true")
        .assert_contains("has no container");
    fail_job(&user, &second);
    user.output("doctor demo --no-probe")
        .1
        .assert_contains(&format!("{second} failed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_of_a_removed_addon_can_be_purged() {
    let user = with_cache("addon-purge", "").await;
    let (first, purge) = (password(&user).await, "delete demo addon/cache --purge -y");
    user.fails(purge).assert_contains("--remove-addon cache");
    user.run("apply demo --remove-addon cache");
    user.run(&format!("{purge} --dry-run"))
        .assert_contains("demo-cache-db-cache-data");
    // Kill the command after it has updated the chain's state, but before it deletes the add-on's key Secret. The next run must delete that
    // Secret.
    user.command(purge)
        .env("CHAIN_CRASH_AT", "1,before,DELETE,secret/")
        .assert()
        .code(chain_process::crash::EXIT_CODE);
    user.run(purge)
        .assert_contains("secret/demo-vault-addon-cache");
    user.run(purge).assert_contains("unchanged");
    let claims = user.of_chain("", "PersistentVolumeClaim").await;
    assert!(!claims.is_empty() && claims.keys().all(|name| name.starts_with("demo-node0")));
    user.run("rollback demo");
    assert_ne!(password(&user).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_user_can_name_an_existing_object() {
    let user = Operator::new(plane(), "addon-existing").await;
    let volumes =
        "[{name: tls, secret: {secretName: node-tls}}, {name: ca, configMap: {name: company-ca}}]";
    let patch = format!(
        "{{target: {{kind: StatefulSet}}, patch: {{spec: {{template: {{spec: {{volumes: {volumes}}}}}}}}}}}"
    );
    user.write_file(
        "chain.yaml",
        &format!("spec: {{stack: quorum, nodes: 1, addons: [cache], patches: [{patch}]}}"),
    );
    let create = "create demo -f chain.yaml --dry-run=client -o yaml";
    let with_option = &format!("{create} --addon-option cache.tls=cache-tls");
    install_cache(&user, &[]);
    let objects = user.run(with_option);
    for name in ["node-tls", "company-ca", "name: cache-tls"] {
        objects.assert_contains(name);
    }
    for (replacement, line) in [
        (("{{ options.tls }}", "node-tls"), with_option.as_str()),
        (("format:", "default: node-tls, format:"), create),
    ] {
        install_cache(&user, &[replacement]);
        let error = user.fails(line);
        error.assert_contains("with `mounts` in a template");
        error.assert_lacks("binding");
    }
    for (helm, hint) in [
        (".Values.tls", "`options.NAME`"),
        ("options.tls | quote", "Helm filter"),
    ] {
        install_cache(&user, &[("options.tls }}", &format!("{helm} }}}}"))]);
        user.fails(with_option).assert_contains(hint);
    }
}
