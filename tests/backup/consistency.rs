//! Tests that restoring a backup of a running network replaces no blocks, and that two copies of a node never run with the same private
//! keys.

use std::path::Path;

use super::nodes::Node;
use super::plane::wait_until_gone;
use super::{Operator, plane, run, volumes, write_data, write_keys};
use chain_rehearsal::TextAssertions as _;

/// Returns the nodes in the order in which a backup reports their volumes.
fn copy_order(stderr: &str) -> Vec<&str> {
    let copies = stderr.lines().filter(|line| line.ends_with('B'));
    let mut names: Vec<&str> = copies.filter_map(|line| line.split(": ").next()).collect();
    names.dedup();
    names
}

/// Returns the StatefulSets that have a pod.
pub async fn running(operator: &Operator) -> Vec<String> {
    let sets = operator.of_chain("apps", "StatefulSet").await.into_iter();
    let running = sets.filter(|(_, set)| set["spec"]["replicas"] == 1);
    running.map(|(name, _)| name).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_restore_forms_no_quorum_without_the_newest_copy() {
    let store = volumes(plane());
    let home = Operator::new(plane(), "newest").await;
    write_keys(&home);
    home.run("create q --stack quorum --consensus qbft --nodes 4 --expose-type ClusterIP --wait");
    write_data(&store, &home).await;
    let pods = plane().pods_folder().join(&home.admin.namespace);
    let mut nodes = Vec::new();
    for (index, height) in [5, 9, 9, 9].into_iter().enumerate() {
        nodes.push(Node::serve(&pods.join(format!("q-node{index}-0")), height).await);
    }
    let stderr = home.fails("backup q -o q.age -R backup.pub --timeout 1s");
    stderr.assert_contains("node0 is not catching up with the other nodes (block 5 of 9)");
    assert_eq!(running(&home).await.len(), 4);

    nodes[0].set_height(9);
    let (code, _, stderr) = home.output("backup q -o q.age -R backup.pub");
    assert_eq!(code, Some(0), "{stderr}");
    assert_eq!(copy_order(&stderr), ["node0", "node1", "node2", "node3"]);
    home.run("delete q -y --purge");
    for index in 0..4 {
        wait_until_gone(&home.admin, &format!("q-node{index}-0")).await;
    }

    // Make the restored nodes report fewer blocks than the backup recorded. The restore must fail, even for the node that has the newest
    // data in the backup.
    for node in &nodes {
        node.set_height(7);
        node.connect();
    }
    let restore = "restore q.age -i key.txt --timeout 4s";
    let stderr = home.fails(restore);
    stderr.assert_contains("node3 does not have the newest blocks of the backup (block 7 of 9)");
    assert_eq!(running(&home).await, ["q-node3"]);

    for line in [
        "backup q -o half.age -R backup.pub",
        "scale q --nodes 5",
        "rotate node1",
        "run remove-validator node1",
    ] {
        home.fails(line)
            .assert_contains("kubectl chain restore FILE");
    }

    // The node with the oldest data must stay stopped until a quorum of the other nodes has caught up.
    nodes[3].set_height(9);
    let stderr = home.fails(restore);
    stderr.assert_contains("node1 does not have the newest blocks");
    assert!(
        copy_order(&stderr).is_empty(),
        "the volumes are filled once: {stderr}"
    );
    assert_eq!(running(&home).await, ["q-node1", "q-node2", "q-node3"]);

    nodes[1].set_height(9);
    nodes[2].set_height(10);
    home.run(restore);
    assert_eq!(running(&home).await.len(), 4);
    home.fails(restore)
        .assert_contains("chain `q` already exists");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_bft_orderers_get_the_newest_ledger_without_its_votes() {
    let store = volumes(plane());
    let home = Operator::new(plane(), "bft").await;
    write_keys(&home);
    home.write_file("chain.yaml", "spec: {options: {namespaces: one}}");
    home.run("create net -f chain.yaml --stack fabric --release 3.1 --orderer orderer_bft --orderers 4 --orgs 1 --peers 1");
    write_data(&store, &home).await;
    let folder = store.join(&home.admin.namespace);
    let pods = plane().pods_folder().join(&home.admin.namespace);
    let votes = |index| folder.join(format!("net-orderer{index}-orderer-bft/wal/main/1.wal"));
    for index in 0..4 {
        crate::support::guests::put(&votes(index), b"votes");
        Node::serve(&pods.join(format!("net-orderer{index}-orderer-0")), 9).await;
    }
    let (code, _, stderr) = home.output("backup net -o net.age -R backup.pub --allow-quorum-loss");
    assert_eq!(code, Some(0), "{stderr}");
    assert_eq!(copy_order(&stderr).last(), Some(&"orderer3.orderer"));
    home.run("delete net -y --purge");
    std::fs::remove_dir_all(&folder).unwrap();

    home.run("restore net.age -i key.txt");
    let restored = super::data(&store, &home);
    for index in 0..4 {
        assert_eq!(
            restored[&format!("net-orderer{index}-orderer-ledger")],
            "blocks of net-orderer3-orderer-ledger"
        );
        assert_eq!(votes(index).exists(), index == 3);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_are_copied_before_orderers() {
    volumes(plane());
    let home = Operator::new(plane(), "order").await;
    write_keys(&home);
    home.run(
        "create net --stack fabric --orgs copiedp --orderer-org copiedo --peers 1 --orderers 1",
    );
    let (code, _, stderr) = home.output("backup net -o net.age -R backup.pub --allow-quorum-loss");
    assert_eq!(code, Some(0), "{stderr}");
    let order = copy_order(&stderr);
    let kinds: Vec<&str> = order
        .iter()
        .filter_map(|name| name.split('0').next())
        .collect();
    assert_eq!(kinds, ["peer", "orderer"], "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn private_state_is_backed_up_only_from_a_stopped_chain() {
    volumes(plane());
    let home = Operator::new(plane(), "private").await;
    write_keys(&home);
    home.run("create p --stack quorum --nodes 1 --privacy tessera --expose-type ClusterIP");
    let stderr = home.fails("backup p -o p.age -R backup.pub");
    let hint = format!("kubectl chain stop p --all -n {}", home.admin.namespace);
    stderr.assert_contains("private");
    stderr.assert_contains(&hint);
    home.run("backup p -o keys.age -R backup.pub --volumes none");
    home.run("backup p -o p.age -R backup.pub --consistent");
    assert_eq!(running(&home).await, ["p-node0"]);
    home.run("stop p --all");
    home.run("backup p -o p.age -R backup.pub");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_copy_of_a_chain_runs() {
    let home = Operator::new(plane(), "original").await;
    let copy = Operator::new(plane(), "copy").await;
    write_keys(&home);
    home.run("create demo --nodes 1 --expose-type ClusterIP");
    home.run("stop demo --all");
    home.run("backup demo -o demo.age -R backup.pub --volumes none");
    let line = format!("restore demo.age -i key.txt -n {}", copy.admin.namespace);
    let words: Vec<String> = line.split(' ').map(ToOwned::to_owned).collect();
    let (code, output) = run(&home, &words);
    assert_eq!(code, Some(0), "{output}");
    let hint = format!(
        "kubectl chain start demo --all -n {}\n",
        copy.admin.namespace
    );
    output.assert_contains(&hint);

    copy.run("start demo --all");
    let refused = |operator: &Operator, line: &str, other: &Operator| {
        let stderr = operator.fails(line);
        let reason = format!("is running in namespace `{}`", other.admin.namespace);
        assert!(stderr.contains(&reason), "{line}: {stderr}");
    };
    for line in [
        "start demo --all",
        "start node0",
        "start demo --all --other-copy-is-gone",
    ] {
        refused(&home, line, &copy);
    }
    for line in ["status demo --probe", "delete demo -y", "status demo"] {
        let (_, stdout, stderr) = home.output(line);
        let output = stdout + &stderr;
        assert!(
            output.contains("a copy of this chain was restored"),
            "{line}: {output}"
        );
        assert!(
            !output.contains("chain start") && !output.contains("chain create"),
            "{line}: {output}"
        );
    }
    refused(&home, "create demo", &copy);
    assert!(running(&home).await.is_empty());

    copy.run("stop demo --all");
    home.run("create demo");
    refused(&copy, "start demo --all", &home);
}

/// Replaces the `tar` program of one pod with a script.
pub(super) fn replace_tar(pod: &Path, script: &str) {
    let program = pod.join("bin/tar");
    std::fs::create_dir_all(pod.join("bin")).unwrap();
    std::fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(program, mode).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_node_that_does_not_recover_discards_only_an_incomplete_backup() {
    let store = volumes(plane());
    for (name, node, flags, is_complete) in [
        ("first", 0, "--allow-quorum-loss", false),
        ("last", 1, "--allow-quorum-loss", true),
        ("together", 0, "--consistent", true),
    ] {
        let home = Operator::new(plane(), &format!("recover-{name}")).await;
        write_keys(&home);
        home.run("create q --stack quorum --nodes 2 --expose-type ClusterIP --wait");
        write_data(&store, &home).await;
        let hold = home.home.path().join("hold");
        let pods = plane().pods_folder().join(&home.admin.namespace);
        let script = format!(
            r#"hold='{}'; : >"$hold"; while [ -e "$hold" ]; do sleep 0.1; done; command -p tar "$@""#,
            hold.display()
        );
        replace_tar(&pods.join(format!("q-node{node}-volumes")), &script);
        let line = format!("backup q -o q.age -R backup.pub --timeout 15s {flags}");
        let mut command = home.command(&line);
        let backup = tokio::task::spawn_blocking(move || command.output().unwrap());
        while !backup.is_finished() {
            if hold.exists() {
                let workload = format!("statefulset/q-node{node}");
                home.kubectl(&["set", "image", &workload], "*=neverready");
                std::fs::remove_file(&hold).unwrap();
            }
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
        let output = backup.await.unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{stderr}");
        let is_saved = home.home.path().join("q.age").exists();
        assert_eq!(is_saved, is_complete, "{name}: {stderr}");
        if is_complete {
            stderr.assert_contains("q.age is complete, but the chain did not recover");
            home.run("backup verify q.age -i key.txt");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_or_stalled_tar_ends_the_command() {
    let store = volumes(plane());
    let home = Operator::new(plane(), "full").await;
    let namespace = &home.admin.namespace;
    write_keys(&home);
    home.run("create demo --nodes 1 --expose-type ClusterIP --wait");
    let pods = plane().pods_folder().join(namespace);
    let full = "head -c 100000 >/dev/null; echo 'No space left on device' >&2; exit 2";
    // The file is larger than all buffers between the command and the pod.
    let large = vec![0; 48 << 20];
    std::fs::write(home.home.path().join("large"), &large).unwrap();

    replace_tar(&pods.join("demo-0-0"), full);
    let stderr = home.fails("cp large node0:large");
    stderr.assert_contains("exit code 2: No space left on device");
    // Truncate the tar stream between two entries, while the pod still reports success. Test a pod with a shell and a pod without a shell.
    let pod = pods.join("demo-0-0");
    crate::support::guests::put(&pod.join("folder/file"), b"data");
    for (shell, tar, error) in [
        (
            r#"/bin/sh "$@" </dev/null | head -c 512"#,
            r#"/bin/tar "$@""#,
            "lost the connection",
        ),
        (
            "exit 127",
            r#"/bin/tar "$@" | head -c 512"#,
            "the end of the archive was lost",
        ),
    ] {
        replace_tar(&pod, shell);
        std::fs::rename(pod.join("bin/tar"), pod.join("bin/sh")).unwrap();
        replace_tar(&pod, tar);
        home.fails("cp node0:folder folder").assert_contains(error);
    }
    std::fs::remove_file(pod.join("bin/tar")).unwrap();
    home.run("cp node0:folder folder");
    assert!(home.home.path().join("folder/file").exists());
    std::fs::remove_file(pod.join("bin/sh")).unwrap();
    replace_tar(&pods.join("demo-0-0"), "sleep 8");
    for line in ["cp large node0:large", "cp node0:large back"] {
        let stderr = home.fails(&format!("{line} --timeout 1s"));
        assert!(
            stderr.contains("transferred no data for 1 s"),
            "{line}: {stderr}"
        );
    }

    write_data(&store, &home).await;
    std::fs::write(store.join(namespace).join("demo-0-data/large"), &large).unwrap();
    home.run("stop demo --all");
    home.run("backup demo -o demo.age -R backup.pub");
    home.run("delete demo -y --purge");
    replace_tar(&pods.join("demo-0-volumes"), full);
    let stderr = home.fails("restore demo.age -i key.txt");
    stderr.assert_contains("cannot restore demo-0-data of node0");
    stderr.assert_contains("No space left on device");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_minimal_backup_copies_the_member_and_restores_all_without_its_key() {
    let store = volumes(plane());
    let home = Operator::new(plane(), "minimal").await;
    write_keys(&home);
    home.write_file(
        "chain.yaml",
        "spec: {nodes: [{name: node0}, {name: node1, options: {validator: false}}]}",
    );
    home.run(
        "create q -f chain.yaml --stack quorum --minimal-backups --expose-type ClusterIP --wait",
    );
    write_data(&store, &home).await;
    let folder = store.join(&home.admin.namespace);
    let key = |node: &str| folder.join(format!("q-{node}-data/dd/geth/nodekey"));
    crate::support::guests::put(&key("node1"), b"key");
    let pods = plane().pods_folder().join(&home.admin.namespace);
    for pod in ["q-node0-0", "q-node1-0"] {
        Node::serve(&pods.join(pod), 9).await;
    }
    let (code, _, stderr) = home.output("backup q -o q.age -R backup.pub");
    assert_eq!(code, Some(0), "{stderr}");
    assert_eq!(copy_order(&stderr), ["node1"]);
    home.run("delete q -y --purge");
    std::fs::remove_dir_all(&folder).unwrap();
    wait_until_gone(&home.admin, "q-node0-0").await;
    Node::serve(&pods.join("q-node0-0"), 9).await;
    home.run("restore q.age -i key.txt");
    let restored: Vec<_> = super::data(&store, &home).into_values().collect();
    assert_eq!(restored, ["blocks of q-node1-data"; 2]);
    assert!(key("node1").exists() && !key("node0").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_node_with_a_truncated_copy_stays_stopped() {
    let store = volumes(plane());
    let home = Operator::new(plane(), "incomplete").await;
    write_keys(&home);
    home.run("create q --stack quorum --nodes 4 --expose-type ClusterIP --wait");
    write_data(&store, &home).await;
    let pods = plane().pods_folder().join(&home.admin.namespace);
    for index in 0..4 {
        Node::serve(&pods.join(format!("q-node{index}-0")), 9).await;
    }
    // Truncate the output of `tar`, but keep the end marker that follows the output. The stream then looks complete. The same happens with
    // a truncated backup from a release that wrote no end markers.
    let pod = pods.join("q-node1-volumes");
    replace_tar(&pod, r#"command -p tar "$@" | head -c 515"#);
    home.run("backup q -o q.age -R backup.pub");
    let (code, _, warning) = home.output("backup verify q.age -i key.txt");
    assert_eq!(code, Some(0));
    warning.assert_contains("the copy of node/node1 is truncated");
    home.run("delete q -y --purge");
    for pod in ["q-node0-0", "q-node2-0", "q-node3-0"] {
        wait_until_gone(&home.admin, pod).await;
        Node::serve(&pods.join(pod), 9).await;
    }
    let stderr = home.fails("restore q.age -i key.txt");
    stderr.assert_contains("repair node1 --chain q");
    assert_eq!(running(&home).await, ["q-node0", "q-node2", "q-node3"]);
}
