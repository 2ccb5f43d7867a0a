use std::os::unix::fs::symlink;

use super::*;

const UID: &str = "0f9c1c52-uid";

struct Place(tempfile::TempDir);

impl Place {
    /// Creates a folder `out` with the state record of the chain `demo`.
    fn new() -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        place.put(
            "out/state/demo/head.json",
            &format!(r#"{{"uid": "{UID}"}}"#),
        );
        place
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn put(&self, path: &str, text: &str) {
        std::fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        std::fs::write(self.path(path), text).unwrap();
    }

    fn read(&self, path: &str) -> Option<String> {
        std::fs::read_to_string(self.path(path)).ok()
    }

    fn folder(&self) -> OutputFolder {
        OutputFolder::new(&self.path("out"), false)
    }

    fn write(&self, files: &[File<'_>]) -> Result<Changes, FileError> {
        self.folder().write("demo", Part::Main, files)
    }

    fn write_gitops(&self, files: &[File<'_>]) -> Result<Changes, FileError> {
        let part = Part::GitOps { unrecorded: &[] };
        self.folder().write("demo", part, files)
    }

    #[track_caller]
    fn assert_refused(&self, result: Result<Changes, FileError>, path: &str) {
        assert_eq!(result.unwrap_err().path, self.path(path));
    }
}

fn file<'a>(path: &str, text: &'a str) -> File<'a> {
    File::regular(path, text.as_bytes(), false)
}

fn key<'a>(path: &str, text: &'a str) -> File<'a> {
    let mut key = File::regular(path, text.as_bytes(), true);
    key.is_identity = true;
    key
}

#[test]
fn only_the_files_that_changed_are_written() {
    let place = Place::new();
    let numbered = |number| file(&format!("nodes/{number}/config"), "old");
    let mut files: Vec<File<'_>> = (0..100).map(numbered).collect();
    let link = Content::HardLink("nodes/7/config".to_owned());
    files.push(File::new("copy", link, false));
    assert_eq!(place.write(&files).unwrap().written.len(), 101);
    assert_eq!(place.write(&files).unwrap().written.len(), 0);

    place.put("out/nodes/7/.config.chain.tmp", "interrupted");
    files[7] = file("nodes/7/config", "new");
    let changed = [place.path("out/nodes/7/config"), place.path("out/copy")];
    assert_eq!(place.write(&files).unwrap().written, changed);
    assert_eq!(place.read("out/copy").unwrap(), "new");
    assert_eq!(place.path("out/nodes/7").read_dir().unwrap().count(), 1);
}

#[test]
fn a_batch_that_cannot_be_staged_changes_no_file_and_claims_no_later_file() {
    let place = Place::new();
    place.write(&[file("a", "old")]).unwrap();
    place.put("out/.b.chain.tmp/obstacle", "");
    let files = [file("a", "new"), file("b", "new")];
    place.assert_refused(place.write(&files), "out/b");
    assert_eq!(place.read("out/a").unwrap(), "old");
    assert!(!place.path("out/.a.chain.tmp").exists());

    std::fs::remove_dir_all(place.path("out/.b.chain.tmp")).unwrap();
    place.put("out/b", "mine");
    place.assert_refused(place.write(&files), "out/b");
    // Now give the file the content that the interrupted run planned to write. The next run may then overwrite the file.
    place.put("out/b", "new");
    place.write(&[file("b", "newer")]).unwrap();
}

#[test]
fn a_file_of_the_user_stops_the_write_before_any_change() {
    let place = Place::new();
    let files = [file("demo.yaml", UID), file("demo/README.md", "theirs")];
    place.put("out/demo/README.md", "mine");
    place.assert_refused(place.write(&files), "out/demo/README.md");
    assert_eq!(place.read("out/demo.yaml"), None);
    // Without the chain's UID, this file does not count as output of an earlier release.
    place.put("out/demo.yaml", "mine");
    place.assert_refused(place.write(&files), "out/demo.yaml");
    assert_eq!(place.read("out/demo/README.md").unwrap(), "mine");
}

#[test]
fn no_symbolic_link_is_followed() {
    let files = [file("demo/node0/config", "new"), key("demo/key", "new")];
    for link in [
        "out/demo",
        "out/demo/node0",
        "out/demo/node0/config",
        "out/.gitignore",
        "out/state",
        "out/state/demo",
        "out/state/demo/written.json",
    ] {
        let place = Place(tempfile::tempdir().unwrap());
        std::fs::create_dir_all(place.path("out/target")).unwrap();
        std::fs::create_dir_all(place.path(link).parent().unwrap()).unwrap();
        let target = disk::link_text(link.trim_start_matches("out/"), "target");
        symlink(target, place.path(link)).unwrap();
        place.assert_refused(place.write(&files), link);
        assert_eq!(place.path("out/target").read_dir().unwrap().count(), 0);
        let is_state = ["out/state", "out/state/demo"].contains(&link);
        assert_eq!(place.folder().store("demo").is_err(), is_state, "{link}");
    }
    let place = Place::new();
    symlink("out", place.path("out.secrets")).unwrap();
    let separate = OutputFolder::new(&place.path("out"), true);
    place.assert_refused(separate.write("demo", Part::Main, &files), "out.secrets");
}

#[test]
fn a_link_in_place_of_a_recorded_file_or_folder_is_not_followed() {
    let place = Place::new();
    place
        .write(&[file("a", "old"), file("b/c", "old")])
        .unwrap();
    place.put("out/mine/c", "old");
    std::fs::remove_file(place.path("out/a")).unwrap();
    symlink("mine/c", place.path("out/a")).unwrap();
    std::fs::remove_dir_all(place.path("out/b")).unwrap();
    symlink("mine", place.path("out/b")).unwrap();
    place.assert_refused(place.write(&[file("b/c", "new")]), "out/b");
    place.write(&[file("a", "new")]).unwrap();
    assert_eq!(place.read("out/a").unwrap(), "new");
    assert_eq!(place.read("out/mine/c").unwrap(), "old");
}

#[test]
fn an_obsolete_file_is_removed_unless_it_is_modified_shared_or_a_key() {
    let place = Place::new();
    let mut certificate = file("node/cert", "x");
    certificate.is_identity = true;
    let link = Content::SymbolicLink("node/key".to_owned());
    let files = [
        file("plain/deep/config", "x"),
        file("node/edited", "x"),
        file("addons/shared", "x"),
        File::new("link", link, false),
        File::regular("node/password", b"x", true),
        key("node/key", "x"),
        certificate,
    ];
    place.write(&files).unwrap();
    place.write_gitops(&[file("gitops/a", "x")]).unwrap();
    place.put("out/state/other/head.json", "{}");
    let shared = [file("addons/shared", "x")];
    place.folder().write("other", Part::Main, &shared).unwrap();
    place.put("out/node/edited", "mine");

    let changes = place.write(&[]).unwrap();
    let removed = ["out/link", "out/plain/deep/config"];
    assert_eq!(changes.removed, removed.map(|path| place.path(path)));
    assert_eq!(changes.modified, [place.path("out/node/edited")]);
    assert!(!place.path("out/plain").exists());
    for path in [
        "node/key",
        "node/password",
        "node/cert",
        "addons/shared",
        "gitops/a",
    ] {
        assert_eq!(place.read(&format!("out/{path}")).unwrap(), "x");
    }
    // The modified file now belongs to the user.
    place.assert_refused(place.write(&files), "out/node/edited");
}

#[test]
fn a_secret_does_not_claim_its_path_in_the_public_folder() {
    let place = Place::new();
    let folder = OutputFolder::new(&place.path("out"), true);
    place.put("out/demo/a", "mine");
    folder
        .write("demo", Part::Main, &[key("demo/a", "x")])
        .unwrap();
    let public = folder.write("demo", Part::Main, &[file("demo/a", "x")]);
    place.assert_refused(public, "out/demo/a");
}

#[test]
fn a_folder_without_a_record_is_adopted_once() {
    let place = Place::new();
    let manifest = format!("uid: {UID}");
    place.put("out/demo.yaml", &manifest);
    for path in ["config", "key", "later"] {
        place.put(&format!("out/demo/{path}"), "old");
    }
    let files = [file("demo.yaml", UID), file("demo/config", "new")];
    let with = |more| [&files[..], &[more]].concat();
    place.assert_refused(place.write(&with(key("demo/key", "new"))), "out/demo/key");
    place.write(&files).unwrap();
    assert_eq!(place.read("out/demo/config").unwrap(), "new");
    let later = with(file("demo/later", "new"));
    place.assert_refused(place.write(&later), "out/demo/later");

    // The first release wrote no GitOps folder.
    let gitops = [
        file("gitops/kustomization.yaml", "new"),
        file("gitops/chain/objects.yaml", UID),
    ];
    place.put("out/gitops/kustomization.yaml", "old");
    place.assert_refused(place.write_gitops(&gitops), "out/gitops/kustomization.yaml");
    place.put("out/gitops/chain/objects.yaml", &manifest);
    assert_eq!(place.write_gitops(&gitops).unwrap().written.len(), 2);
}

#[test]
fn the_list_of_an_earlier_release_is_adopted_but_its_files_are_never_removed() {
    let place = Place::new();
    place.put("out/state/demo/files", "demo.yaml\ndemo/a\ndemo/old\n");
    for path in ["demo.yaml", "demo/a", "demo/old", "demo/mine"] {
        place.put(&format!("out/{path}"), UID);
    }
    place.assert_refused(place.write(&[file("demo/mine", "new")]), "out/demo/mine");
    for text in ["new", "newer"] {
        let changes = place.write(&[file("demo/a", text)]).unwrap();
        assert_eq!(changes.written, [place.path("out/demo/a")]);
        assert!(changes.removed.is_empty() && place.read("out/demo/old").is_some());
    }
    assert_eq!(place.read("out/state/demo/files"), None);
}
