//! `report`: the content of the archive for healthy and broken chains, and with limited permissions.

use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;

use super::logging::{assert_no_key, encodings, keys};
use super::*;
use chain_rehearsal::TextAssertions as _;

/// Runs `report` and returns the archive's files by path, and the command's stderr.
fn report(tool: &Tool, arguments: &str) -> (BTreeMap<String, String>, String) {
    let path = tool.path("report.tar.gz");
    let output = tool.output(&format!("report {arguments} -o {}", path.display()));
    assert!(output.status.success(), "{}", text(&output.stderr));
    let file = std::fs::File::open(path).unwrap();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(file));
    let mut files = BTreeMap::new();
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = text(&entry.path_bytes()).replace(&tool.namespace, "NS");
        let mut content = String::new();
        entry.read_to_string(&mut content).unwrap();
        files.insert(
            path.strip_prefix("demo-report/").unwrap().to_owned(),
            content,
        );
    }
    (files, text(&output.stderr))
}

#[track_caller]
fn assert_file(files: &BTreeMap<String, String>, path: &str, part: &str) {
    let content = files
        .get(path)
        .unwrap_or_else(|| panic!("no {path} in {:?}\n{}", files.keys(), files["problems.txt"]));
    assert!(content.contains(part), "no {part:?} in {path}:\n{content}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_has_the_whole_chain_and_no_key() {
    let admin = plane().namespace("report").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    let keys = keys(&admin).await;
    let pod = of_chain(&admin, "", "Pod")
        .await
        .into_keys()
        .next()
        .unwrap();
    let pods = plane().pods_folder();
    let path = pods
        .join(&admin.namespace)
        .join(&pod)
        .join("controller.log");
    let mut log = std::fs::File::options().append(true).open(path).unwrap();
    // Simulate a node that logs its keys. A log line of the container runtime cannot contain a newline or exceed 16 KiB.
    let forms = keys.values().flat_map(|key| encodings(key));
    for form in forms.filter(|form| !form.contains(&b'\n') && form.len() < 16_000) {
        let line = [
            b"2036-01-31T12:00:00.000000000Z stdout F key=",
            &form[..],
            b" loaded\n",
        ];
        log.write_all(&line.concat()).unwrap();
    }

    let (files, stderr) = report(&tool, "-v=9");
    assert_eq!(files["problems.txt"], "");
    let log_path = format!("namespaces/NS/logs/{pod}/controller.log");
    for (path, part) in [
        ("version.yaml", "serverVersion: v1."),
        ("chain.yaml", "nodes: 1"),
        ("state.yaml", "phase: formed"),
        ("revision.yaml", "inventory:"),
        ("status.yaml", "ready: 1"),
        ("history.yaml", "command: create"),
        ("doctor.txt", "chain/demo in "),
        ("namespaces/NS/pod.yaml", "phase: Running"),
        ("namespaces/NS/statefulset.apps.yaml", "containers:"),
        ("namespaces/NS/secret.yaml", "<redacted>"),
        ("namespaces/NS/events.txt", "SuccessfulCreate"),
        (&log_path, "2036-01-31T12:00:00.000Z key=<redacted> loaded"),
    ] {
        assert_file(&files, path, part);
    }
    assert_no_key(&keys, stderr.as_bytes());
    assert_no_key(&keys, files.into_values().collect::<String>().as_bytes());

    let path = tool.path("report.tar.gz");
    let before = std::fs::read(&path).unwrap();
    let error = tool.fails(&format!("report demo -o {}", path.display()), 1);
    error.assert_contains("already exists");
    assert_eq!(std::fs::read(&path).unwrap(), before);

    plane().user(&admin, "viewer", "view").await;
    let (files, stderr) = report(&tool, "demo --force --tail 1 --as viewer");
    assert_file(
        &files,
        "problems.txt",
        "namespaces/NS/secret.yaml"
            .replace("NS", &admin.namespace)
            .as_str(),
    );
    stderr.assert_contains("may remain in the report");
    assert_file(&files, "status.yaml", "ready: 1");
    assert_eq!(files[&log_path].lines().count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crashing_chain_without_its_state_has_a_report() {
    let admin = plane().namespace("broken").await;
    let tool = Tool::new(&admin.namespace);
    let path = tool.path("none.tar.gz");
    let error = tool.fails(&format!("report demo -o {}", path.display()), 1);
    error.assert_contains("no chain `demo`");
    assert!(!path.exists() && !tool.path("none.tar.gz.part").exists());

    tool.run("create demo --nodes 1 --expose-type ClusterIP --controller-image crashloop:1");
    let mut crashing = None;
    for _ in 0..600 {
        let mut pods = of_chain(&admin, "", "Pod").await.into_iter();
        crashing = pods.find(|(_, pod)| pod["status"].to_string().contains("CrashLoopBackOff"));
        if crashing.is_some() {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    let (pod, _) = crashing.expect("a crashing pod");
    let pods = plane().pods_folder();
    let previous = pods
        .join(&admin.namespace)
        .join(&pod)
        .join("controller.previous.log");
    std::fs::write(
        previous,
        "2026-01-31T12:00:00.000000000Z stderr F out of memory\n",
    )
    .unwrap();
    let log_path = format!("namespaces/NS/logs/{pod}/controller.previous.log");
    let (files, _) = report(&tool, "demo");
    assert_file(&files, "doctor.txt", "CrashLoopBackOff");
    assert_file(&files, &log_path, "out of memory");

    let deleted = std::process::Command::new("kubectl")
        .args([
            "delete",
            "configmap",
            "-l",
            "chain.dev/record=head",
            "-n",
            &admin.namespace,
        ])
        .env("KUBECONFIG", &plane().kubeconfig)
        .output();
    assert!(deleted.unwrap().status.success());
    let (files, _) = report(&tool, "demo --force");
    assert_file(&files, "problems.txt", "state.yaml: no chain `demo`");
    assert_file(&files, "namespaces/NS/pod.yaml", "CrashLoopBackOff");
    assert_file(&files, &log_path, "out of memory");
}
