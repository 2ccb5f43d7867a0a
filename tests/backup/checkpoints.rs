//! Tests that a backup copies a running node from a checkpoint. The test pods run no containers, so the node's fake `sh` also does the work
//! of the `chain-init` container.

#![cfg(target_os = "linux")]

use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, SystemTime};

use chain_rehearsal::TextAssertions as _;

use super::operator::Operator;
use super::plane::plane;
use super::{volumes, write_keys};
use crate::support::guests::put;

const TABLE: &str = "dd/geth/chaindata/000001.ldb";
const GROWING: &str = "dd/geth/chaindata/ancient/bodies.0000.cdat";
const JOURNAL: &str = "dd/geth/chaindata/000002.log";
const CACHE: &str = "dd/geth/triecache/data";

/// Backs up a node and restores it. `after_start` is a script that the node runs in its volume. Returns the output of the backup, and the
/// restored files.
async fn back_up_and_restore(name: &str, after_start: &str) -> (String, [String; 4]) {
    let store = volumes(plane());
    let user = Operator::new(plane(), name).await;
    write_keys(&user);
    user.run("create q --stack quorum --nodes 1 --expose-type ClusterIP --wait");
    let volume = store.join(&user.admin.namespace).join("q-node0-data");
    let files = [TABLE, GROWING, JOURNAL, CACHE];
    for name in files {
        put(&volume.join(name), b"old");
        let file = std::fs::File::open(volume.join(name)).unwrap();
        file.set_modified(SystemTime::now() - Duration::from_mins(1))
            .unwrap();
    }
    put(&volume.join("dd/geth/chaindata/MANIFEST-000003"), b"");

    let maps = user.of_chain("", "ConfigMap").await.into_values();
    let texts = maps.flat_map(|map| map["data"].as_object().cloned().unwrap_or_default());
    let mut texts = texts.map(|(_, text)| text.as_str().unwrap().to_owned());
    let init = texts.find_map(|text| Some(text[text.find("has_room() {")?..].to_owned()));
    let (root, home) = (volume.display(), user.home.path().display());
    let init = init
        .unwrap()
        .replace("/chain/volumes/data", &root.to_string());
    user.write_file(
        "init",
        &format!("df() {{ echo disk 9999 0 9999 0% /; }}\n{init}"),
    );
    let programs = plane().exec_folder();
    let shell = programs.join(&user.admin.namespace).join("sh");
    let script = format!(
        r#"#!/bin/sh
[ "$CONTAINER_NAME" = volumes ] && exec '{}/sh' "$@"
for word; do shift; [ "$word" != /etc/quorum/qdata/dd ] || word='{root}/dd'; set -- "$@" "$word"; done
case $2 in *'cat ready'*) [ ! -e '{root}/dd/.chain-checkpoint/request' ] || (/bin/sh '{home}/init'; cd '{root}'; {after_start}) ;; esac
exec /bin/sh "$@"
"#,
        programs.display()
    );
    put(&shell, script.as_bytes());
    std::fs::set_permissions(shell, std::fs::Permissions::from_mode(0o755)).unwrap();

    let (code, _, stderr) = user.output("backup q -o q.age -R backup.pub --allow-quorum-loss");
    assert_eq!(code, Some(0), "{stderr}");
    assert!(!volume.join("dd/.chain-checkpoint").exists());
    user.run("delete q -y --purge");
    std::fs::remove_dir_all(&volume).unwrap();
    user.run("restore q.age -i key.txt");
    let read = |name| std::fs::read_to_string(volume.join(name)).unwrap_or_default();
    (stderr, files.map(read))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_has_the_volume_as_it_was_at_the_restart() {
    let work = format!("rm {TABLE}; printf new >>{GROWING}; printf new >{JOURNAL}");
    let (stderr, files) = back_up_and_restore("checkpoint", &work).await;
    assert!(!stderr.contains("stays stopped"), "{stderr}");
    assert_eq!(files, ["old", "old", "old", ""]);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_wrong_rule_or_a_deleted_checkpoint_never_reaches_the_backup() {
    for (name, work, reason, expected) in [
        (
            "changed-link",
            format!("printf new >{TABLE}"),
            "000001.ldb changed after the checkpoint",
            ["new", "old", "old", "old"],
        ),
        (
            "rewound-link",
            format!("printf newer >{GROWING}"),
            "bodies.0000.cdat changed after the checkpoint",
            ["old", "newer", "old", "old"],
        ),
        (
            "lost-checkpoint",
            "rm -r dd/.chain-checkpoint".to_owned(),
            "has not created the checkpoint, or has deleted it",
            ["old"; 4],
        ),
    ] {
        let (stderr, files) = back_up_and_restore(name, &work).await;
        stderr.assert_contains(reason);
        stderr.assert_contains("node0 stays stopped for its whole copy");
        assert_eq!(files, expected);
    }
}
