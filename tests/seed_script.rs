//! Tests `seed.sh`, the script with which a pod's init container copies files to its volume. The tests run it on local folders.
//!
//! The script guarantees that only one pod runs an identity, that a volume belongs to one subject, and that a file is either complete or
//! absent.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use chain_rehearsal::TextAssertions as _;
use chain_render::manifest::seed::{CHECKING_SCRIPT, SCRIPT};
use tempfile::TempDir;

/// A simulated pod with one volume and two source files. The file `key` is copied to the volume once, and the file `config` is copied at
/// each start.
struct Pod {
    home: TempDir,
    volume: PathBuf,
    chain: &'static str,
    subject: &'static str,
    name: &'static str,
    user: Option<u32>,
}

impl Pod {
    fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::set_permissions(home.path(), fs::Permissions::from_mode(0o755)).unwrap();
        let volume = home.path().join("volume");
        fs::create_dir(&volume).unwrap();
        fs::write(home.path().join("key"), "KEY-ONE").unwrap();
        fs::write(home.path().join("config"), "config 1\n").unwrap();
        fs::write(home.path().join("seed.sh"), SCRIPT).unwrap();
        Self {
            home,
            volume,
            chain: "uid-1",
            subject: "node/0",
            name: "c-0-0",
            user: None,
        }
    }

    fn source(&self, name: &str, text: impl AsRef<[u8]>) {
        fs::write(self.home.path().join(name), text).unwrap();
    }

    fn start(&self) -> Output {
        let home = self.home.path().display();
        let volume = self.volume.display();
        let manifest = format!(
            "pod\tc-0-0\nchain\t{}\nsubject\t{}\nvolume\t{volume}\ndir\t0750\t{volume}/logs\n\
             dir\t0755\t{volume}/a/b\nstart\t0644\t{home}/config\t{volume}/conf/config\n\
             once\t0600\t{home}/key\t{volume}/keys/node key\n",
            self.chain, self.subject
        );
        fs::write(self.home.path().join("manifest"), manifest).unwrap();
        let mut command = pod_shell::file(self.home.path().join("seed.sh"));
        if let Some(user) = self.user {
            command.uid(user).gid(user);
        }
        command
            .arg(self.home.path().join("manifest"))
            .env("POD_NAME", self.name)
            .output()
            .unwrap()
    }

    fn starts(&self) {
        let out = self.start();
        let said = String::from_utf8_lossy(&out.stderr);
        assert!(out.status.success(), "{said}");
        assert!(said.is_empty(), "{said}");
    }

    /// Asserts that the script fails, and that its error message contains the given text (`because`).
    fn refuses(&self, because: &str) {
        let out = self.start();
        let said = String::from_utf8_lossy(&out.stderr).into_owned();
        assert!(!out.status.success());
        said.assert_contains("chain-init: ");
        said.assert_contains(because);
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.volume.join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
    }

    fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.volume.join(name)).unwrap().mode() & 0o777
    }
}

/// Lists the relative paths of all files under a folder.
fn files(at: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(at).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            found.extend(files(&path).into_iter().map(|f| format!("{name}/{f}")));
        } else {
            found.push(path.file_name().unwrap().to_string_lossy().into_owned());
        }
    }
    found.sort();
    found
}

#[test]
fn the_first_start_makes_folders_and_files_with_their_modes_and_a_marker() {
    let pod = Pod::new();
    pod.starts();
    assert_eq!(
        files(&pod.volume),
        [".chain-seed", "conf/config", "keys/node key"]
    );
    assert_eq!(
        (pod.read("keys/node key"), pod.mode("keys/node key")),
        ("KEY-ONE".to_owned(), 0o600)
    );
    assert_eq!(
        (pod.read("conf/config"), pod.mode("conf/config")),
        ("config 1\n".to_owned(), 0o644)
    );
    assert_eq!((pod.mode("logs"), pod.mode("a/b")), (0o750, 0o755));
    let marker = pod.read(".chain-seed");
    marker.assert_starts_with("chain uid-1\nsubject node/0\nonce keys/node key sha256 ");
}

#[test]
fn a_restart_keeps_what_was_copied_once_and_renews_what_is_copied_at_start() {
    let pod = Pod::new();
    pod.starts();
    let marker = (
        pod.read(".chain-seed"),
        fs::metadata(pod.volume.join(".chain-seed")).unwrap().ino(),
    );
    fs::write(
        pod.volume.join("keys/node key"),
        "KEY-ONE and what the service added",
    )
    .unwrap();
    fs::write(pod.volume.join("conf/config"), "migrated").unwrap();
    fs::write(pod.volume.join("logs/log"), "line").unwrap();
    pod.source("config", "config 2\n");
    pod.starts();
    pod.starts();
    assert_eq!(
        pod.read("keys/node key"),
        "KEY-ONE and what the service added"
    );
    assert_eq!(pod.read("conf/config"), "config 2\n");
    assert_eq!(pod.read("logs/log"), "line");
    // The script does not rewrite the volume's marker file if the content is unchanged.
    assert_eq!(
        marker,
        (
            pod.read(".chain-seed"),
            fs::metadata(pod.volume.join(".chain-seed")).unwrap().ino()
        )
    );
}

#[test]
fn only_the_first_pod_of_the_set_runs() {
    let mut pod = Pod::new();
    pod.name = "c-0-1";
    pod.refuses("this is pod c-0-1, and only c-0-0 may run: an identity must never run twice");
    assert_eq!(files(&pod.volume), Vec::<String>::new());
    pod.name = "";
    pod.refuses("only c-0-0 may run");
}

#[test]
fn a_volume_of_another_chain_or_subject_is_refused_and_left_alone() {
    let mut pod = Pod::new();
    pod.starts();
    pod.source("key", "KEY-TWO");
    pod.source("config", "other");
    pod.chain = "uid-2";
    pod.refuses("this volume belongs to another chain (uid-1), not to uid-2");
    pod.chain = "uid-1";
    pod.subject = "node/1";
    pod.refuses("this volume belongs to node/0, not to node/1");
    assert_eq!(
        (pod.read("keys/node key"), pod.read("conf/config")),
        ("KEY-ONE".to_owned(), "config 1\n".to_owned())
    );
}

#[test]
fn another_key_than_the_one_on_the_volume_is_refused() {
    let pod = Pod::new();
    pod.starts();
    pod.source("key", "KEY-TWO");
    pod.refuses("keys/node key was made from other content than is kept now: this volume and the vault do not belong together");
    assert_eq!(pod.read("keys/node key"), "KEY-ONE");
    pod.source("key", "KEY-ONE");
    pod.starts();
}

#[test]
fn a_lost_file_is_copied_again() {
    let pod = Pod::new();
    pod.starts();
    fs::remove_file(pod.volume.join("keys/node key")).unwrap();
    pod.starts();
    assert_eq!(pod.read("keys/node key"), "KEY-ONE");
}

#[test]
fn a_start_that_was_interrupted_before_the_marker_goes_on() {
    let pod = Pod::new();
    pod.starts();
    fs::remove_file(pod.volume.join(".chain-seed")).unwrap();
    fs::write(pod.volume.join("keys/.chain-init.new"), "half of a k").unwrap();
    fs::remove_file(pod.volume.join("keys/node key")).unwrap();
    pod.starts();
    assert_eq!(
        files(&pod.volume),
        [".chain-seed", "conf/config", "keys/node key"]
    );
}

#[test]
fn an_unmarked_volume_with_another_key_is_refused() {
    let pod = Pod::new();
    fs::create_dir(pod.volume.join("keys")).unwrap();
    fs::write(pod.volume.join("keys/node key"), "KEY-OF-SOMEBODY").unwrap();
    pod.refuses("keys/node key is already there, and this volume has no marker");
    assert_eq!(pod.read("keys/node key"), "KEY-OF-SOMEBODY");
}

#[test]
fn a_marker_without_text_is_a_damaged_volume() {
    let pod = Pod::new();
    pod.starts();
    fs::write(pod.volume.join(".chain-seed"), "").unwrap();
    pod.refuses("is empty: this volume was damaged");
}

#[test]
fn a_folder_in_the_place_of_a_file_is_refused() {
    let pod = Pod::new();
    fs::create_dir_all(pod.volume.join("conf/config")).unwrap();
    pod.refuses("conf/config: a folder is there");
}

#[test]
fn an_unknown_step_and_a_missing_source_are_refused() {
    let pod = Pod::new();
    fs::remove_file(pod.home.path().join("key")).unwrap();
    pod.refuses("cannot read");
    let manifest = pod.home.path().join("m");
    fs::write(&manifest, "explode\tnow\n").unwrap();
    let out = pod_shell::file(pod.home.path().join("seed.sh"))
        .arg(&manifest)
        .output()
        .unwrap();
    assert!(!out.status.success());
    assert!(String::from_utf8_lossy(&out.stderr).contains("unknown step: explode"));
}

#[test]
#[ignore = "needs root; run make test-integration as root"]
fn needs_root_a_full_disk_leaves_nothing_half() {
    let pod = Pod::new();
    let mounted = Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=64k", "tmpfs"])
        .arg(&pod.volume)
        .status()
        .is_ok_and(|s| s.success());
    assert!(mounted, "cannot mount a tmpfs");
    pod.source("key", vec![b'k'; 200_000]);
    let out = pod.start();
    let left = files(&pod.volume);
    pod.source("key", "KEY-ONE");
    let again = pod.start();
    let healed = files(&pod.volume);
    Command::new("umount").arg(&pod.volume).status().unwrap();
    let said = String::from_utf8_lossy(&out.stderr);
    assert!(!out.status.success());
    said.assert_contains("cannot copy to");
    said.assert_contains("is there space left on the volume?");
    assert_eq!(left, ["conf/config"]);
    assert!(
        again.status.success(),
        "{}",
        String::from_utf8_lossy(&again.stderr)
    );
    assert_eq!(healed, [".chain-seed", "conf/config", "keys/node key"]);
}

#[test]
#[ignore = "needs root; run make test-integration as root"]
fn needs_root_an_ordinary_user_can_seed_only_a_writable_volume() {
    let mut pod = Pod::new();
    pod.user = Some(1000);
    pod.source("key", "KEY-ONE");
    // Make the file group-readable but not world-readable, as the kubelet does for a Secret.
    fs::set_permissions(
        pod.home.path().join("key"),
        fs::Permissions::from_mode(0o440),
    )
    .unwrap();
    std::os::unix::fs::chown(pod.home.path().join("key"), Some(0), Some(1000)).unwrap();
    pod.refuses("as user 1000");
    std::os::unix::fs::chown(&pod.volume, Some(0), Some(1000)).unwrap();
    fs::set_permissions(&pod.volume, fs::Permissions::from_mode(0o2775)).unwrap();
    pod.starts();
    assert_eq!(pod.mode("keys/node key"), 0o600);
    assert_eq!(
        fs::metadata(pod.volume.join("keys/node key"))
            .unwrap()
            .uid(),
        1000
    );
    pod.starts();
}

#[test]
fn on_a_shared_pvc_nothing_is_written_into_the_folder_of_another_tool() {
    // Test with a different key and with the pod's own key (`KEY-ONE`). The keys are equal if the user has imported the key from the tool
    // that owns the folder.
    for key in ["OTHER-KEY", "KEY-ONE"] {
        let pod = Pod::new();
        pod.source("seed.sh", CHECKING_SCRIPT);
        let existing = [("conf/config", "another genesis"), ("keys/node key", key)];
        for (name, text) in existing {
            crate::support::guests::put(&pod.volume.join(name), text.as_bytes());
        }
        pod.refuses("nothing was written");
        pod.refuses("conf/config");
        assert_eq!(fs::read_dir(&pod.volume).unwrap().count(), 2);
        assert!(existing.iter().all(|(name, text)| pod.read(name) == *text));
    }
}

#[test]
fn on_a_shared_pvc_files_that_cannot_be_compared_are_kept() {
    let pod = Pod::new();
    pod.source(
        "seed.sh",
        format!("cksum() {{ return 127; }}\n{CHECKING_SCRIPT}"),
    );
    crate::support::guests::put(&pod.volume.join("conf/config"), b"another genesis");
    pod.refuses("use a --seed-image that has cksum");
    assert_eq!(pod.read("conf/config"), "another genesis");
}

#[test]
fn on_a_shared_pvc_a_folder_stays_with_the_chain_that_first_wrote_to_it() {
    let mut pod = Pod::new();
    pod.source("seed.sh", CHECKING_SCRIPT);
    crate::support::guests::put(&pod.volume.join("keys/node key"), b"KEY-ONE");
    // Make the first start fail after it has written the configuration file. The file's content then changes before the second start.
    fs::write(pod.volume.join("a"), "not a folder").unwrap();
    pod.refuses("cannot make folder");
    fs::remove_file(pod.volume.join("a")).unwrap();
    crate::support::guests::put(&pod.volume.join("conf/config"), b"config 0");
    pod.starts();
    assert_eq!(pod.read("conf/config"), "config 1\n");
    pod.chain = "uid-2";
    pod.refuses("belongs to another chain (uid-1); if that chain was purged, delete the folder");
}
