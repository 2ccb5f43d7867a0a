//! Tests `backup` and `restore` on two real control planes: the commands of the backup guide, and the failure cases. Volumes are local
//! folders, which the copy pod reaches through a wrapper around `sh`.
#![allow(
    clippy::disallowed_methods,
    reason = "a test forges the lock of another command"
)]

mod checkpoints;
mod clone;
mod consistency;
mod encryption;
mod formats;
mod incomplete;
pub mod nodes;
mod outputs;
mod parties;
mod resuming;
mod schedules;
mod sparse;

use std::collections::BTreeMap;
use std::path::PathBuf;

use chain_cluster::ClusterStore;
use chain_model::state::lock::LockRequest;
use chain_model::state::store::update_head;
use chain_model::state::{Head, StoreError};
use chain_rehearsal::TextAssertions as _;
use operator::Operator;
use plane::{ControlPlane, plane, second_plane};
use serde_json::{Value, json};

use crate::support::operator;
use crate::support::pages;
use crate::support::plane;

/// The example key from the age specification, which opens the backups in `tests/fixtures`.
const PUBLISHED: &str =
    "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
const PRIVATE: &str = "AGE-SECRET-KEY-1KLHQNM0Q3NAF3F7UQH36WCQHWY7D070A5HJ3NXJ5HVK9N5N4URESTAKSRJ";
pub const PUBLIC: &str = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";

/// Returns the folder that holds the volumes of a test control plane. Each volume is a subfolder `NAMESPACE/PVC_NAME`.
fn volumes(plane: &ControlPlane) -> PathBuf {
    let programs = plane.exec_folder();
    let store = programs.with_file_name("store");
    std::fs::create_dir_all(&store).unwrap();
    // The last argument is the volume's folder. Create it, because a real pod would have it mounted at startup.
    let script = format!(
        "#!/bin/sh\nif [ \"$CONTAINER_NAME\" = volumes ]; then\n\tfor last; do :; done\n\tmkdir -p \"{0}/$POD_NAMESPACE/$last\"\n\tcd \"{0}/$POD_NAMESPACE\" || exit\nfi\nexec /bin/sh \"$@\"\n",
        store.display()
    );
    let program = programs.join("sh");
    let temporary = programs.join(format!("sh-{:?}", std::thread::current().id()));
    std::fs::write(&temporary, script).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&temporary, mode).unwrap();
    std::fs::rename(temporary, program).unwrap();
    store
}

/// Reads the content of each volume in a namespace, and returns it by PVC name.
fn data(store: &std::path::Path, of: &Operator) -> BTreeMap<String, String> {
    let folder = store.join(&of.admin.namespace);
    let claims = std::fs::read_dir(folder).into_iter().flatten();
    claims
        .map(|entry| entry.unwrap().path())
        .map(|volume| {
            let name = volume.file_name().unwrap().to_string_lossy().into_owned();
            (
                name,
                std::fs::read_to_string(volume.join("deep/file")).unwrap(),
            )
        })
        .collect()
}

/// Writes test data to each volume of a chain.
async fn write_data(store: &std::path::Path, of: &Operator) {
    for claim in of.of_chain("", "PersistentVolumeClaim").await.into_keys() {
        let folder = store.join(&of.admin.namespace).join(&claim).join("deep");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("file"), format!("blocks of {claim}")).unwrap();
    }
}

pub fn write_keys(of: &Operator) {
    of.write_file("key.txt", &format!("# a comment\n{PRIVATE}\n{PUBLISHED}\n"));
    of.write_file("backup.pub", &format!("{PUBLIC}\n"));
}

/// Returns the path of the only incomplete backup in the user's folder.
pub fn incomplete_backup(of: &Operator) -> PathBuf {
    let paths = std::fs::read_dir(of.home.path())
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let found: Vec<PathBuf> = paths
        .filter(|path| path.to_string_lossy().contains(".incomplete-"))
        .collect();
    let [path] = found.try_into().unwrap();
    path
}

/// Returns the digest of each key Secret, by name.
async fn keys(of: &Operator) -> BTreeMap<String, Value> {
    let secrets = of.of_chain("", "Secret").await.into_iter();
    let vaults = secrets.filter(|(_, secret)| secret["type"] == "chain.dev/vault");
    vaults
        .map(|(name, secret)| {
            (
                name,
                secret["metadata"]["annotations"]["chain.dev/digest"].clone(),
            )
        })
        .collect()
}

/// Returns the commands of the backup guide. The guide's namespaces are replaced with the namespaces of this test.
fn commands(home: &Operator, west: &Operator) -> Vec<Vec<String>> {
    let page = std::fs::read_to_string("docs/guides/backup.md").unwrap();
    let blocks = pages::blocks(&page);
    let lines = blocks.iter().flat_map(|block| pages::commands(block));
    let typed = |line: String| {
        let mut words = pages::words(home.home.path(), &line);
        match words.iter_mut().find(|word| *word == "blocks") {
            Some(word) => west.admin.namespace.clone_into(word),
            None => words.extend(["-n".to_owned(), home.admin.namespace.clone()]),
        }
        words
    };
    lines.map(typed).collect()
}

/// Runs the program with exactly these arguments.
fn run(of: &Operator, words: &[String]) -> (Option<i32>, String) {
    let output = of.program().args(words).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said).into_owned();
    (output.status.code(), said)
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_page_moves_a_chain_to_another_cluster() {
    let (second, here) = (second_plane(), volumes(plane()));
    let there = volumes(second);
    let home = Operator::new(plane(), "saved").await;
    let home = home.with_context("west", second);
    let west = Operator::new(second, "moved").await;
    write_keys(&home);
    home.run("create demo --nodes 3 --expose-type ClusterIP --wait");
    write_data(&here, &home).await;
    let (saved, had) = (keys(&home).await, data(&here, &home));
    assert!(saved.len() >= 3 && had.len() >= 3, "{saved:?} {had:?}");

    let all = commands(&home, &west);
    let [backup, verify, _rehearsal, stop, restore, delete] = all.as_slice() else {
        panic!("the page has other commands: {all:?}");
    };
    let (code, said) = run(&home, backup);
    assert_eq!(code, Some(0), "{said}");
    said.assert_contains("chain/demo saved in demo.age");
    assert!(!home.home.path().join("demo.age.part").exists());
    home.run("status demo").assert_contains("3/3 nodes ready");
    run(&home, verify).1.assert_contains("demo.age is valid");

    // The restore is refused while the original chain is running.
    let (code, said) = run(&home, restore);
    assert_eq!(code, Some(1), "{said}");
    said.assert_contains("is still running");
    said.assert_contains("stop demo --all");
    assert!(west.of_chain("", "ConfigMap").await.is_empty());

    for line in [stop, restore] {
        let (code, said) = run(&home, line);
        assert_eq!(code, Some(0), "{line:?}\n{said}");
    }
    assert_eq!(keys(&west).await, saved, "it is who it was");
    assert_eq!(data(&there, &west), had);
    west.run("status demo").assert_contains("3/3 nodes ready");
    let again = west.run("apply demo");
    again.assert_lines_end_with(" unchanged");
    // The original chain refuses to start, because its copy runs in the other cluster.
    let stderr = home.fails("start demo --all");
    let copy = format!("status demo --context west -n {}", west.admin.namespace);
    stderr.assert_contains(&copy);
    // The restore leaves the objects in the original cluster alone.
    assert!(!home.of_chain("", "Service").await.is_empty());
    let (code, said) = run(&home, restore);
    assert_eq!(code, Some(1), "{said}");
    said.assert_contains("chain `demo` already exists");
    let (code, said) = run(&home, delete);
    assert_eq!(code, Some(0), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_opened_changes_nothing() {
    let here = volumes(plane());
    let home = Operator::new(plane(), "opened").await;
    write_keys(&home);
    home.write_file("words", "correct horse\n");
    home.write_file("wrong", "battery staple\n");
    home.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    write_data(&here, &home).await;
    // The backup is refused, because it would have to stop the only node, and the chain would lose quorum.
    let said = home.fails("backup demo -o demo.age -R backup.pub");
    said.assert_contains("--allow-quorum-loss");
    home.run("status demo").assert_contains("1/1 nodes ready");
    assert!(!home.home.path().join("demo.age").exists());

    home.run("backup demo -o secret.age --passphrase-file words --volumes none");
    home.run("stop demo --all");
    home.run("backup demo -o demo.age -R backup.pub");
    home.run("delete demo -y --purge");
    let whole = std::fs::read(home.home.path().join("demo.age")).unwrap();
    let write = |name: &str, bytes: &[u8]| {
        std::fs::write(home.home.path().join(name), bytes).unwrap();
    };
    write(
        "cut.age",
        &whole[..whole.len() - 70_000.min(whole.len() / 2)],
    );
    write("other.age", b"PK\x03\x04 of another program");
    for (line, expected) in [
        (
            "secret.age --passphrase-file wrong",
            "the passphrase is wrong",
        ),
        ("secret.age -i key.txt", "is encrypted with a passphrase"),
        (
            "demo.age --passphrase-file words",
            "is encrypted with a key",
        ),
        ("cut.age -i key.txt", "is damaged or truncated"),
        ("other.age -i key.txt", "is not a backup"),
        ("none.age -i key.txt", "cannot read none.age"),
    ] {
        let said = home.fails(&format!("restore {line}"));
        assert!(said.contains(expected), "{line}: {said}");
    }
    assert!(home.of_chain("", "ConfigMap").await.is_empty());
    assert!(home.of_chain("", "Secret").await.is_empty());
    home.run("restore demo.age -i key.txt");
    let said = home.fails("restore demo.age -i key.txt");
    said.assert_contains("chain `demo` already exists");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_restore_starts_nobody_and_goes_on() {
    let here = volumes(plane());
    let home = Operator::new(plane(), "cut").await;
    write_keys(&home);
    home.run("create demo --nodes 2 --expose-type ClusterIP --wait");
    write_data(&here, &home).await;
    let had = data(&here, &home);
    home.run("stop demo --all");
    home.run("backup demo -o demo.age -R backup.pub");
    home.run("delete demo -y --purge");
    std::fs::remove_dir_all(here.join(&home.admin.namespace)).unwrap();
    // Crash at four points: while the command writes the state ConfigMap, the records, the Kubernetes objects, and the pods that fill the
    // volumes.
    for at in [2, 6, 12, 30] {
        let mut command = home.command("restore demo.age -i key.txt");
        let stopped = command.env("CHAIN_CRASH_AT", at.to_string()).output();
        assert_eq!(stopped.unwrap().status.code(), Some(86), "{at}");
        let (code, _, said) = home.output("start demo --all");
        assert_ne!(code, Some(0), "{at}: {said}");
    }
    // Check that this command does not touch the volumes while another command holds the chain's lock.
    let store = ClusterStore::new(&home.admin, "demo", "", &home.admin.namespace);
    let lock_of_other = |is_held: bool| {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis();
        let lock = LockRequest {
            holder: "elsewhere".to_owned(),
            by: "ann@laptop".to_owned(),
            operation: "restore".to_owned(),
        };
        let lock = lock.lock(u64::try_from(now).unwrap(), 600_000);
        let store = &store;
        async move {
            let locking = update_head(store, |head: &mut Head| {
                head.lock = is_held.then(|| lock.clone());
                Ok::<(), StoreError>(())
            });
            locking.await.unwrap();
        }
    };
    lock_of_other(true).await;
    let said = home.fails("restore demo.age -i key.txt");
    said.assert_contains("is being changed by ann@laptop");
    lock_of_other(false).await;
    home.run("restore demo.age -i key.txt");
    assert_eq!(data(&here, &home), had);
    home.run("start demo --all");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_starts_what_a_killed_one_has_left_and_not_what_the_user_has_stopped() {
    let home = Operator::new(plane(), "meant").await;
    write_keys(&home);
    home.run("create demo --nodes 4 --expose-type ClusterIP --wait");
    for is_meant in [false, true] {
        home.run("stop node3 --chain demo");
        let store = ClusterStore::new(&home.admin, "demo", "", &home.admin.namespace);
        let killed = update_head(&store, |head: &mut Head| {
            let ids: Vec<String> = head.subjects.keys().cloned().collect();
            for id in ids.iter().filter(|id| id.ends_with("/node3")) {
                head.mark_for_backup(id, true);
            }
            Ok::<(), StoreError>(())
        });
        let head = killed.await.unwrap().head;
        assert_eq!(head.stopped_for_backup().len(), 1);
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "demo-left-volumes",
                "labels": {"chain.dev/uid": head.uid, "chain.dev/record": "volumes"}},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [{"name": "volumes", "image": "x"}]}});
        home.write_file("pod.json", &pod.to_string());
        let path = home.home.path().join("pod.json");
        home.kubectl(&["apply", "-f"], &path.display().to_string());
        if is_meant {
            home.run("stop node3 --chain demo");
        }
        home.run("backup demo -o demo.age -R backup.pub --volumes none");
        let sets = home.of_chain("apps", "StatefulSet").await.into_values();
        let stopped = sets.filter(|set| set["spec"]["replicas"] == 0).count();
        assert_eq!(stopped, usize::from(is_meant));
        let left = home.kubectl(&["get", "pods", "-o", "name", "-l"], "chain.dev/record");
        assert_eq!(left, "", "the pod holds a volume");
    }
    let path = home.home.path().join("pod.json");
    home.kubectl(&["apply", "-f"], &path.display().to_string());
    home.run("delete demo -y --purge");
    let left = home.kubectl(&["get", "pods", "-o", "name", "-l"], "chain.dev/record");
    assert_eq!(left, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_does_not_take_the_organizations_of_the_original() {
    let home = Operator::new(plane(), "orgs").await;
    let copy = Operator::new(plane(), "orgscopy").await;
    write_keys(&home);
    home.run("create net --stack fabric --orgs savedp --orderer-org savedo --peers 1 --orderers 1");
    home.run("stop net --all");
    home.run("backup net -o net.age -R backup.pub --volumes none");
    let line = format!("restore net.age -i key.txt -n {}", copy.admin.namespace);
    let words: Vec<String> = line.split(' ').map(ToOwned::to_owned).collect();
    let (code, said) = run(&home, &words);
    assert_eq!(code, Some(1), "{said}");
    let way = format!("delete net --purge -n {}", home.admin.namespace);
    said.assert_contains("would overwrite keys and volumes");
    said.assert_contains(&way);
    assert!(copy.of_chain("", "ConfigMap").await.is_empty());
    home.run("delete net -y --purge");
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_without_a_record_become_the_chain_again() {
    let home = Operator::new(plane(), "bare").await;
    let create = "create bare --stack quorum --nodes 4 --expose-type ClusterIP";
    home.run(&format!("{create} --wait"));
    let (had, genesis) = (keys(&home).await, home.file("genesis.json").await);
    // Simulate a backup tool that restores only Secrets and volumes.
    home.kubectl(&["delete", "configmap,statefulset"], "--all");
    let said = home.fails("create bare --stack quorum --nodes 5 --expose-type ClusterIP");
    said.assert_contains("the keys of node/node4 are missing");
    let (code, out, said) = home.output(create);
    assert_eq!(code, Some(0), "{out}{said}");
    said.assert_contains("recreating the chain with these keys");
    assert_eq!(keys(&home).await, had, "no key is made twice");
    assert_eq!(home.file("genesis.json").await, genesis);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_snapshots_no_node_is_stopped() {
    // Use the second control plane, because the snapshot CRDs would affect every backup test on the first.
    let second = second_plane();
    let here = volumes(second);
    let home = Operator::new(second, "frozen").await;
    write_keys(&home);
    for (kind, plural, scope) in [
        ("VolumeSnapshot", "volumesnapshots", "Namespaced"),
        ("VolumeSnapshotClass", "volumesnapshotclasses", "Cluster"),
    ] {
        let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{plural}.snapshot.storage.k8s.io"),
                "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"}},
            "spec": {"group": "snapshot.storage.k8s.io", "scope": scope,
                "names": {"kind": kind, "plural": plural, "singular": kind.to_lowercase()},
                "versions": [{"name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": schema}}]},
        });
        home.write_file("definition.json", &definition.to_string());
        let path = home.home.path().join("definition.json");
        home.kubectl(&["apply", "-f"], &path.display().to_string());
        let name = format!("crd/{plural}.snapshot.storage.k8s.io");
        home.kubectl(&["wait", "--for=condition=Established"], &name);
    }
    let class = json!({"apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshotClass",
        "metadata": {"name": "frozen"}, "driver": "chain.test/none", "deletionPolicy": "Delete"});
    home.write_file("class.json", &class.to_string());
    let path = home.home.path().join("class.json");
    home.kubectl(&["apply", "-f"], &path.display().to_string());
    home.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    write_data(&here, &home).await;
    let pods = || async {
        let pods = home.of_chain("", "Pod").await.into_iter();
        let uids = pods.map(|(name, pod)| (name, pod["metadata"]["uid"].clone()));
        uids.collect::<BTreeMap<_, _>>()
    };
    let before = pods().await;
    let mut saving = home.start("backup demo -o demo.age -R backup.pub", &[]);
    // Act as the snapshot controller.
    let status = saving_is_served(&home, &mut saving).await;
    assert!(status.success());
    assert_eq!(pods().await, before, "nobody was stopped");
    // Without a snapshot controller, the backup would have to stop nodes instead. It fails, because this chain cannot tolerate a stopped
    // node.
    let stderr = home.fails("backup demo -o demo.age -R backup.pub --timeout 1s");
    stderr.assert_contains("cannot copy node0 from a snapshot");
    stderr.assert_contains("--allow-quorum-loss");
    let left = home.kubectl(&["get", "volumesnapshots", "-o"], "name");
    assert_eq!(left, "");
}

/// Marks every snapshot as ready until the command exits.
async fn saving_is_served(
    home: &Operator,
    saving: &mut std::process::Child,
) -> std::process::ExitStatus {
    loop {
        if let Some(status) = saving.try_wait().unwrap() {
            return status;
        }
        for name in home
            .kubectl(&["get", "volumesnapshots", "-o"], "name")
            .lines()
        {
            let patch = r#"{"status": {"readyToUse": true, "restoreSize": "1Gi"}}"#;
            // Ignore a failure of kubectl, because the snapshot may already have been deleted.
            let _ = std::process::Command::new("kubectl")
                .args(["patch", name, "--type=merge", "-p", patch])
                .args(["-n", &home.admin.namespace])
                .env("KUBECONFIG", &home.kubeconfig)
                .output();
        }
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
}
