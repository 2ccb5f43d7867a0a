use std::fs::{self, File};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::*;

const FUTURE: &str = "99999999999\n";

/// A test volume on which a checkpoint has been requested. The container mounts the volume's folder `node`.
struct Volume(tempfile::TempDir);

impl Volume {
    /// Creates a volume with files of the given ages in seconds. Each file's content is its path.
    fn new(files: &[(&str, u64)], lease: &str) -> Self {
        let volume = Self(tempfile::tempdir().unwrap());
        for (name, age) in files {
            let path = volume.0.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, name).unwrap();
            let time = SystemTime::now() - Duration::from_secs(*age);
            File::open(path).unwrap().set_modified(time).unwrap();
        }
        fs::create_dir_all(volume.own("")).unwrap();
        fs::write(volume.own("request"), "").unwrap();
        fs::write(volume.own("lease"), lease).unwrap();
        volume
    }

    fn own(&self, name: &str) -> PathBuf {
        self.0.path().join("node/.chain-checkpoint").join(name)
    }

    fn start(&self, prelude: &str, rules: &[Rule]) {
        let checkpoint = Checkpoint {
            container: "",
            mount_path: "",
            call: call(self.0.path().to_str().unwrap(), "node", rules).unwrap(),
        };
        let script = format!("set -u\n{prelude}\n{}", script(&[checkpoint]));
        let status = pod_shell::inline(&script).status().unwrap();
        assert!(status.success() && !self.own("request").exists());
    }

    fn watch(&self, prelude: &str) {
        let script = compact(&[prelude, ROOM, include_str!("watch.sh"), "wait"]);
        let mut shell = pod_shell::inline(&script);
        shell.arg(HOOK_NAME).arg(self.0.path().join("node"));
        assert!(shell.status().unwrap().success());
    }
}

fn links(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.nlink())
}

/// Returns a shell function that mocks `df`. It reports an 8 GiB volume with the given free space.
fn free(kibibytes: u64) -> String {
    format!("df() {{ echo 'disk 8388608 1 {kibibytes} 1% /data'; }}")
}

#[test]
fn each_file_gets_the_action_of_its_first_rule() {
    let expected = [
        (".chain-seed", 90, 1),
        ("node/db/old table.ldb", 90, 2),
        ("node/db/MANIFEST-1", 60, 1),
        ("node/db/orphan.ldb", 30, 1),
        ("node/other/without-manifest.ldb", 90, 1),
        ("node/blocks/blockfile_0", 90, 2),
        ("node/blocks/blockfile_1", 60, 1),
        (".discarded/node/1.sst", 90, 2),
        ("node/cache/2.sst", 90, 0),
        ("node/1xsst", 90, 1),
        ("node/a.couch", 90, 0),
        ("lost+found/3.sst", 90, 0),
    ];
    let volume = Volume::new(&expected.map(|(name, age, _)| (name, age)), FUTURE);
    fs::DirBuilder::new()
        .mode(0o710)
        .create(volume.0.path().join("empty"))
        .unwrap();
    let rules = [
        Rule::omit("node/cache/*"),
        Rule::link("*.sst"),
        Rule::link("*.ldb").older_than("MANIFEST-*"),
        Rule::link("*/blockfile_*").older_than("blockfile_*"),
        Rule::append("*.couch"),
    ];
    volume.start(&free(2_000_000), &rules);
    assert_eq!(fs::read_to_string(volume.own("failed")).unwrap(), "");
    for (name, _, count) in expected {
        assert_eq!(links(&volume.own("data").join(name)), count, "{name}");
    }
    assert_eq!(
        fs::metadata(volume.own("data/empty")).unwrap().mode() & 0o777,
        0o710
    );
    assert_eq!(links(&volume.own("appended/node/a.couch")), 2);
    let ready = fs::read_to_string(volume.own("ready")).unwrap();
    assert!(ready.starts_with("12 ") && ready.ends_with(" ./node/a.couch\n"));
}

#[test]
fn a_checkpoint_that_cannot_be_made_lets_the_node_start() {
    for (file, prelude, reason) in [
        ("a.sst", free(1_500_000), "too little free space"),
        ("line\nbreak", free(2_000_000), "has a line break"),
        (
            "a.sst",
            format!(
                "{}\nxargs() {{ echo no links >&2; false; }}",
                free(2_000_000)
            ),
            "no links",
        ),
    ] {
        let volume = Volume::new(&[(file, 90)], FUTURE);
        volume.start(&prelude, &[Rule::link("*.sst")]);
        let failed = fs::read_to_string(volume.own("failed")).unwrap();
        assert!(failed.contains(reason), "{failed}");
        assert!(!volume.own("ready").exists() && !volume.own("data").exists());
    }
    let expired = Volume::new(&[("a.sst", 90)], "1\n");
    expired.start("", &[]);
    assert!(!expired.own("data").exists());
}

#[test]
fn the_hook_deletes_an_abandoned_checkpoint_and_one_that_fills_the_volume() {
    for (lease, kibibytes) in [("1\n", 2_000_000), (FUTURE, 1_000_000)] {
        let volume = Volume::new(&[("a.sst", 90)], FUTURE);
        volume.start(&free(2_000_000), &[Rule::link("*.sst")]);
        volume.watch(&format!("{}\nsleep() {{ exit; }}", free(2_000_000)));
        assert_eq!(links(&volume.0.path().join("a.sst")), 2);
        fs::write(volume.own("lease"), lease).unwrap();
        volume.watch(&free(kibibytes));
        assert!(!volume.own("").exists());
        assert_eq!(links(&volume.0.path().join("a.sst")), 1);
    }
}

#[test]
fn a_pattern_cannot_leave_its_quotes() {
    for pattern in ["a'; reboot; '", "a b", "$(x)", "a\n", "[a]"] {
        assert!(call("/v", "", &[Rule::link(pattern)]).is_err(), "{pattern}");
        assert!(call("/v", "", &[Rule::link("a").older_than(pattern)]).is_err());
    }
}
