//! Tests the outputs of `backup` and `report` that are no regular files.

use std::os::unix::fs::FileTypeExt as _;

use super::{Operator, plane, write_keys};

#[tokio::test(flavor = "multi_thread")]
async fn standard_output_a_pipe_and_a_link_receive_the_archive_and_stay() {
    let user = Operator::new(plane(), "outputs").await;
    write_keys(&user);
    user.run("create demo --nodes 1 --expose-type ClusterIP");
    let path = |name: &str| user.home.path().join(name);
    assert_cmd::Command::new("mkfifo")
        .arg(path("pipe"))
        .assert()
        .success();
    std::os::unix::fs::symlink("target", path("link")).unwrap();
    for (command, magic) in [
        (
            "backup demo -R backup.pub --volumes none",
            &b"age-encryption.org/"[..],
        ),
        ("report demo --force", b"\x1f\x8b"),
    ] {
        let printed = user.command(&format!("{command} -o -")).assert().success();
        let pipe = path("pipe");
        let reader = std::thread::spawn(move || std::fs::read(pipe).unwrap());
        user.run(&format!("{command} -o pipe"));
        user.run(&format!("{command} -o link"));
        let linked = std::fs::read(path("target")).unwrap();
        for archive in [
            &printed.get_output().stdout,
            &reader.join().unwrap(),
            &linked,
        ] {
            assert!(archive.starts_with(magic), "{command}");
            if command.starts_with("backup") {
                std::fs::write(path("received.age"), archive).unwrap();
                user.run("backup verify received.age -i key.txt");
            }
        }
        assert!(path("pipe").metadata().unwrap().file_type().is_fifo());
        assert!(path("link").is_symlink() && !path("-").exists());
    }
}
