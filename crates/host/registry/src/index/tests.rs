//! Tests for indexes in folders and Git repositories, including invalid content.

use super::*;
use chain_diagnostic::Diagnose as _;

const DIGEST: &str = "sha256:2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";

fn entry(versions: &[&str]) -> String {
    let versions = versions
        .iter()
        .map(|version| format!("[[versions]]\nversion = \"{version}\"\ndigest = \"{DIGEST}\"\n"));
    format!("summary = \"A stone\"\n{}", versions.collect::<String>())
}

fn reference(text: &str) -> IndexReference {
    match super::super::source::Source::parse(text).unwrap() {
        super::super::source::Source::Index(reference) => reference,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_plugin_is_found_in_the_one_index_that_has_it() {
    let base = tempfile::tempdir().unwrap();
    let indexes = PluginIndexes {
        path: base.path().join("indexes"),
    };
    assert!(indexes.all().is_empty());
    let fault = indexes.entry(&reference("stone")).unwrap_err().with_hints();
    assert!(fault.contains("plugin index add NAME URL"), "{fault}");
    for name in ["acme", "brook"] {
        let folder = base.path().join(name);
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("stone.toml"), entry(&["1.0", "1.1"])).unwrap();
        std::fs::write(folder.join("README.md"), "").unwrap();
        indexes.add(name, folder.to_str().unwrap()).unwrap();
    }
    assert!(indexes.add("acme", "/").is_err());
    assert!(indexes.add("../acme", "/").is_err());
    let fault = indexes.entry(&reference("stone")).unwrap_err().with_hints();
    assert!(fault.ends_with("acme/stone, brook/stone"), "{fault}");
    let (index, entry) = indexes.entry(&reference("acme/stone")).unwrap();
    assert_eq!(index.plugins(), ["stone"]);
    assert_eq!(entry.version(None).unwrap().version, "1.1");
    assert_eq!(entry.version(Some("1.0")).unwrap().version, "1.0");
    let fault = entry.version(Some("2")).unwrap_err().with_hints();
    assert!(fault.ends_with("available versions: 1.0, 1.1"), "{fault}");

    indexes.remove("acme").unwrap();
    assert!(
        base.path().join("acme/stone.toml").exists(),
        "it is no copy"
    );
    assert!(indexes.entry(&reference("stone")).is_ok());
    let fault = indexes.entry(&reference("stome")).unwrap_err().with_hints();
    assert!(fault.ends_with("did you mean `stone`?"), "{fault}");
}

#[test]
fn an_entry_that_is_wrong_or_too_large_is_told_by_its_file() {
    let base = tempfile::tempdir().unwrap();
    let index = PluginIndex {
        name: "acme".to_owned(),
        path: base.path().to_path_buf(),
    };
    let told = |text: &str| {
        std::fs::write(base.path().join("stone.toml"), text).unwrap();
        index.entry("stone").unwrap_err().with_hints()
    };
    for (text, why) in [
        ("summary = ", "stone.toml: "),
        ("summary = \"x\"", "no `[[versions]]`"),
        (
            "[[versions]]\nversion = \"1\"",
            "version `1` has no valid `digest`",
        ),
        (&" ".repeat(2 << 20), "is larger than the limit of 1 MiB"),
    ] {
        let fault = told(text);
        assert!(fault.contains(why), "{fault}");
    }
    // An index cannot be used to read files outside its folder.
    std::fs::write(base.path().join("secret"), "x").unwrap();
    let inner = base.path().join("inner");
    std::fs::create_dir(&inner).unwrap();
    std::os::unix::fs::symlink("../secret", inner.join("stone.toml")).unwrap();
    let index = PluginIndex {
        path: inner,
        ..index
    };
    assert!(matches!(
        index.entry("stone"),
        Err(RegistryError::File { .. })
    ));
    assert!(index.component("sha256:../../x", 1).is_err());
}

#[test]
fn a_repository_is_cloned_and_updated() {
    let base = tempfile::tempdir().unwrap();
    let repository = base.path().join("repository");
    std::fs::create_dir(&repository).unwrap();
    let commit = |versions: &[&str]| {
        std::fs::write(repository.join("stone.toml"), entry(versions)).unwrap();
        let name = ["-c", "user.name=a", "-c", "user.email=a@b.example"];
        for words in [
            &["init", "--quiet"][..],
            &["add", "--all"],
            &["commit", "--quiet", "--message", "x"],
        ] {
            let within = ["-C", repository.to_str().unwrap()];
            let words = within.iter().chain(&name).chain(words).map(OsStr::new);
            git(&words.collect::<Vec<_>>()).unwrap();
        }
    };
    commit(&["1.0"]);
    let indexes = PluginIndexes {
        path: base.path().join("indexes"),
    };
    let url = format!("file://{}", repository.display());
    let index = indexes.add("acme", &url).unwrap();
    assert_eq!(index.place(), url);
    let newest = || {
        let (_, entry) = indexes.entry(&reference("acme/stone")).unwrap();
        entry.version(None).unwrap().version.clone()
    };
    assert_eq!(newest(), "1.0");
    assert!(!index.update().unwrap());
    commit(&["1.0", "1.1"]);
    assert!(index.update().unwrap());
    assert_eq!(newest(), "1.1");

    let nowhere = format!("file://{}/none", base.path().display());
    let fault = indexes.add("other", &nowhere).unwrap_err().with_hints();
    assert!(fault.starts_with("git failed: "), "{fault}");
    assert_eq!(indexes.all().len(), 1);
    assert_eq!(std::fs::read_dir(&indexes.path).unwrap().count(), 1);
}
