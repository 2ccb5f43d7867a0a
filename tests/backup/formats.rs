//! Restores both formats of the archive.

use chain_rehearsal::TextAssertions as _;

use super::operator::Operator;
use super::plane::plane;
use super::{data, volumes, write_data, write_keys};

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_in_format_1_is_restored_with_its_volumes() {
    let store = volumes(plane());
    let user = Operator::new(plane(), "format-1").await;
    write_keys(&user);
    let backup = user.home.path().join("old.age");
    std::fs::copy("tests/fixtures/backups/format-1.age", backup).unwrap();
    user.run("restore old.age -i key.txt --original-is-gone");
    let restored = data(&store, &user);
    assert_eq!(restored.len(), 3);
    for (claim, content) in restored {
        assert_eq!(content, format!("blocks of {claim}"));
    }
    let large = store
        .join(&user.admin.namespace)
        .join("old-node0-data/large");
    assert!(std::fs::read(large).unwrap() == vec![b'x'; 5_000_000]);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_stopped_nodes_that_are_copied_in_parallel_get_their_own_data_back() {
    let store = volumes(plane());
    let user = Operator::new(plane(), "format-2").await;
    write_keys(&user);
    user.run("create demo --stack quorum --nodes 6 --expose-type ClusterIP");
    user.run("stop demo --all --wait");
    write_data(&store, &user).await;
    let folder = store.join(&user.admin.namespace);
    for claim in data(&store, &user).into_keys() {
        let lines: Vec<_> = (0..250_000).map(|line| format!("{claim} {line}")).collect();
        std::fs::write(folder.join(claim).join("deep/file"), lines.join("\n")).unwrap();
    }
    let saved = data(&store, &user);
    user.run("backup demo -o demo.age -R backup.pub");
    user.run("backup verify demo.age -i key.txt")
        .assert_contains("Volumes:  6");
    user.run("delete demo -y --purge");
    std::fs::remove_dir_all(&folder).unwrap();

    // Replace one volume with a file, so that its node fails while the other volumes are being restored.
    let broken = folder.join("demo-node1-data");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(&broken, "").unwrap();
    user.fails("restore demo.age -i key.txt")
        .assert_contains("cannot restore demo-node1-data");
    let kind = chain_cluster::object_api::ApiKind::known("", "Pod").unwrap();
    let pods = user.admin.list(
        &kind,
        &user.admin.namespace,
        chain_cluster::request::ListQuery::default(),
    );
    assert_eq!(pods.await.unwrap().len(), 0);

    std::fs::remove_file(broken).unwrap();
    user.run("restore demo.age -i key.txt");
    assert!(data(&store, &user) == saved);
}
