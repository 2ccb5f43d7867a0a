//! Tests an output folder inside a Git work tree, and its manifests for kubectl.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command as Program;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Returns the files that `git add -A` stages in the test's folder.
fn taken(place: &Place) -> String {
    let git = |words: &[&str]| {
        let output = Program::new("git")
            .args(words)
            .current_dir(place.path())
            .env("HOME", place.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    git(&["init", "-q"]);
    git(&["add", "-A"]);
    git(&["ls-files"])
}

#[test]
fn no_private_key_is_taken_by_git() {
    let place = Place::new();
    for stack in [
        "cita-cloud",
        "quorum --privacy tessera",
        "fabric --channel c",
    ] {
        let name = stack.split_whitespace().next().unwrap();
        let line = format!("create demo --stack {stack} --output-dir {name}");
        let output = place.command(&line).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        said.assert_contains(&format!(
            "{name}/.gitignore excludes the private keys in its directory from Git"
        ));
    }
    place.run("create demo --output-dir apart --no-secrets");
    let taken = taken(&place);
    assert!(
        taken.contains("fabric/demo.yaml") && taken.contains("quorum/quorum/demo/genesis.json")
    );
    taken.assert_lacks("apart.secrets");
    for file in taken.lines() {
        let meta = std::fs::symlink_metadata(place.path().join(file)).unwrap();
        let open = meta.is_symlink() || meta.permissions().mode() & 0o077 != 0;
        assert!(open, "{file} is for its owner alone");
        file.assert_lacks("secrets");
        file.assert_lacks("/state/");
    }
}

#[test]
fn a_trailing_slash_does_not_move_the_keys() {
    let place = Place::new();
    place.run("create demo --output-dir out/ --no-secrets");
    place.run("apply demo --output-dir out --no-secrets");
    // An earlier release put them here.
    std::fs::rename(
        place.path().join("out.secrets"),
        place.path().join("out/.secrets"),
    )
    .unwrap();
    for folder in ["out", "out/"] {
        place.run(&format!("apply demo --output-dir {folder} --no-secrets"));
    }
    assert!(!place.path().join("out.secrets").exists());
}

#[test]
fn git_ignores_a_generated_account_key() {
    let place = Place::new();
    place.run("run account-create --stack cita-cloud");
    let (written, taken) = (files(place.path()), taken(&place));
    assert!(written.len() > 1, "{:?}", written.keys());
    assert_eq!(taken, ".gitignore\n");
}

#[test]
fn manifests_are_alone_in_a_folder_and_an_older_folder_gets_it() {
    let place = Place::new();
    place.run("create demo --stack fabric --orgs 1 --output-dir out");
    let names = || -> Vec<String> {
        files(&place.path().join("out/manifests"))
            .into_keys()
            .collect()
    };
    assert_eq!(
        names(),
        ["demo-namespaces.yaml", "demo-secrets.yaml", "demo.yaml"]
    );
    let before = files(&place.path().join("out"));
    let text = |name: &str| String::from_utf8_lossy(&before[name]).into_owned();
    assert_eq!(text("manifests/demo.yaml"), text("demo.yaml"));
    assert_eq!(
        text("manifests/demo-namespaces.yaml")
            .matches("kind: Namespace")
            .count(),
        2
    );
    // Simulate the output of a version that wrote no `manifests` folder.
    std::fs::remove_dir_all(place.path().join("out/manifests")).unwrap();
    std::fs::remove_file(place.path().join("out/.gitignore")).unwrap();
    let said = place.run("create demo --stack fabric --orgs 1 --output-dir out");
    assert_eq!(said.lines().count(), 4, "{said}");
    assert_eq!(files(&place.path().join("out")), before);
    place
        .run("create demo --stack fabric --orgs 1 --output-dir out")
        .assert_contains("unchanged");
}

#[test]
fn a_failed_write_releases_the_lock() {
    let place = Place::new();
    let obstacle = place.path().join("out/demo-secrets.yaml");
    std::fs::create_dir_all(obstacle.join("file")).unwrap();
    let create = "create demo --output-dir out";
    assert!(!place.command(create).output().unwrap().status.success());
    let state = std::fs::read_to_string(place.path().join("out/state/demo/head.json")).unwrap();
    state.assert_lacks("\"lock\"");
    std::fs::remove_dir_all(&obstacle).unwrap();
    place.run(create);
    assert!(obstacle.is_file());
}

#[test]
fn the_gitops_folder_keeps_the_files_of_the_user() {
    let place = Place::new();
    let path = |name: &str| place.path().join("out/gitops").join(name);
    let create = "create demo --stack evm --nodes 3 --output-dir out";
    std::fs::create_dir_all(path("first-start")).unwrap();
    place.write("out/gitops/first-start/notes.md", "mine");
    place.write("out/gitops/kustomization.yaml", "resources: [mine.yaml]");
    let refusal = place.refused(create, 1);
    refusal.assert_contains("gitops/kustomization.yaml: the file exists");
    let kept = std::fs::read_to_string(path("kustomization.yaml")).unwrap();
    assert_eq!(kept, "resources: [mine.yaml]");
    std::fs::remove_file(path("kustomization.yaml")).unwrap();
    place.run(create);

    let edited = "first-start/demo-node0.default/kustomization.yaml";
    std::fs::write(path(edited), "mine").unwrap();
    let warnings = place.messages("apply demo --nodes 2 --output-dir out");
    warnings.assert_contains(&format!("{edited} is obsolete"));
    let left: Vec<String> = files(&path("first-start")).into_keys().collect();
    assert_eq!(left, ["demo-node0.default/kustomization.yaml", "notes.md"]);
    assert!(!path("workloads/demo-node2.default").exists());
    let removed_node = files(&place.path().join("out/evm/demo/node2"));
    assert!(removed_node.contains_key("nodekey") && !removed_node.contains_key("start.sh"));
}

#[test]
fn a_refused_first_run_does_not_look_like_an_earlier_release() {
    let place = Place::new();
    let create = "create demo --stack evm --nodes 1 --output-dir out";
    std::fs::create_dir_all(place.path().join("out/evm/demo")).unwrap();
    place.write("out/evm/demo/start.sh", "mine");
    place.refused(create, 1);
    place.write("out/demo.yaml", "mine");
    place.refused(create, 1).assert_contains("did not write it");
    let all = files(&place.path().join("out"));
    assert!(all["demo.yaml"] == b"mine" && all["evm/demo/start.sh"] == b"mine");
}

#[test]
fn the_gitops_folder_of_an_earlier_release_is_adopted() {
    let place = Place::new();
    place.run("create demo --stack evm --nodes 3 --output-dir out");
    std::fs::remove_file(place.path().join("out/state/demo/written.json")).unwrap();
    let output = place.run("apply demo --nodes 2 --output-dir out");
    output.assert_contains("gitops/kustomization.yaml written");
    assert!(!place.path().join("out/gitops/first-start").exists());
    place.run("apply demo --nodes 3 --output-dir out");
}

#[test]
fn the_state_is_not_written_through_a_link() {
    let place = Place::new();
    for folder in ["out", "elsewhere"] {
        std::fs::create_dir(place.path().join(folder)).unwrap();
    }
    std::os::unix::fs::symlink("../elsewhere", place.path().join("out/state")).unwrap();
    let refusal = place.refused("create demo --nodes 1 --output-dir out", 1);
    refusal.assert_contains("symbolic links are not followed");
    assert_eq!(
        place.path().join("elsewhere").read_dir().unwrap().count(),
        0
    );
}
