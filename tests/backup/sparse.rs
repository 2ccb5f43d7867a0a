//! Sparse files keep their holes in `cp`, `backup` and `restore`. The pods run this computer's tar, which must be GNU tar.

#![cfg(target_os = "linux")]

use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use super::operator::Operator;
use super::plane::plane;
use super::{volumes, write_data, write_keys};
use chain_rehearsal::TextAssertions as _;

fn write_sparse(path: &Path) {
    let file = File::create(path).unwrap();
    file.set_len(16 << 20).unwrap();
    for region in 1..8 {
        file.write_all_at(b"data", region * 1_000_000).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn holes_are_preserved() {
    let store = volumes(plane());
    let user = Operator::new(plane(), "sparse").await;
    let (home, namespace) = (user.home.path(), &user.admin.namespace);
    let pods = plane().pods_folder().join(namespace);
    write_keys(&user);
    write_sparse(&home.join("source"));
    let content = std::fs::read(home.join("source")).unwrap();
    let assert_sparse = |path: &Path| {
        assert!(
            std::fs::read(path).unwrap() == content,
            "{}",
            path.display()
        );
        let allocated = path.metadata().unwrap().blocks() * 512;
        assert!(
            allocated < 1 << 20,
            "{} uses {allocated} bytes",
            path.display()
        );
    };
    user.run("create demo --nodes 1 --expose-type ClusterIP --wait");

    user.run("cp source node0:uploaded");
    assert_sparse(&pods.join("demo-0-0/uploaded"));
    user.run("cp node0:uploaded downloaded");
    assert_sparse(&home.join("downloaded"));

    write_data(&store, &user).await;
    let in_volume = store.join(namespace).join("demo-0-data/sparse");
    write_sparse(&in_volume);
    user.run("stop demo --all");
    user.run("backup demo -o demo.age -R backup.pub");
    user.run("delete demo -y --purge");
    std::fs::remove_file(&in_volume).unwrap();

    // BusyBox 1.35 prints this message for a sparse entry.
    let busybox = pods.join("demo-0-volumes/bin/tar");
    std::fs::create_dir_all(busybox.parent().unwrap()).unwrap();
    let script = "#!/bin/sh\necho 'tar: unknown typeflag: 0x53' >&2; exit 1\n";
    std::fs::write(&busybox, script).unwrap();
    std::fs::set_permissions(&busybox, std::fs::Permissions::from_mode(0o755)).unwrap();
    let stderr = user.fails("restore demo.age -i key.txt");
    stderr.assert_contains("an image that has GNU tar");
    // Ignore the error, because the folder may already have been deleted with the pod.
    let _ = std::fs::remove_file(busybox);

    user.run("restore demo.age -i key.txt");
    assert_sparse(&in_volume);
}
