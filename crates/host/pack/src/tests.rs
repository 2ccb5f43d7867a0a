mod go;
mod java;

use std::fs;

use flate2::read::GzDecoder;
use tempfile::TempDir;

use super::*;

fn folder(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    root
}

fn listing(root: &TempDir, declared: &PathKey) -> Vec<String> {
    let (_, packed) = pack(root.path(), declared).unwrap();
    let mut archive = tar::Archive::new(GzDecoder::new(&*packed.archive));
    let entries = archive.entries().unwrap().map(Result::unwrap);
    let line = |entry: tar::Entry<'_, _>| {
        let name = entry.path().unwrap().display().to_string();
        match entry.link_name().unwrap() {
            Some(target) => format!("{name} -> {}", target.display()),
            None => name,
        }
    };
    entries.map(line).collect()
}

fn refusal(root: &TempDir, declared: &PathKey) -> String {
    pack(root.path(), declared).unwrap_err().to_string()
}

/// Pins the digest of a packed folder, to catch any change in the compressor's output. A different digest would redeploy the folders of
/// all users.
#[test]
fn the_digest_depends_only_on_names_and_content() {
    let text = "func main() {}\n".repeat(100);
    let files = [("b/main.go", text.as_str()), ("a.txt", "a\n")];
    let (first, second) = (folder(&files), folder(&[files[1], files[0], (".env", "x")]));
    let file = fs::File::options()
        .write(true)
        .open(second.path().join("a.txt"));
    file.unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    fs::create_dir(second.path().join("empty")).unwrap();
    let digest = |root: &TempDir| pack(root.path(), &PathKey::default()).unwrap().0.digest;
    assert_eq!(digest(&first), digest(&second));
    assert_eq!(
        digest(&first),
        "5a0bd1fafae06b0e43c2f9711cd26334c9b34b6a91212574df0c97cd6bbb8d5e"
    );
    fs::write(second.path().join("a.txt"), "b\n").unwrap();
    assert_ne!(digest(&first), digest(&second));
}

#[test]
fn the_users_patterns_override_the_plugins_and_the_defaults() {
    let root = folder(&[
        (
            ".chainignore",
            "# comment\r\n*.log\r\n/top\nbuild/\n!.babelrc\n!cache/keep\n",
        ),
        (".gitignore", "vendor\n"),
        (".babelrc", ""),
        (".env", ""),
        (".git/config", ""),
        ("a/node_modules/x", ""),
        ("a/b.log", ""),
        ("a/build", ""),
        ("a/top", ""),
        ("build/x", ""),
        ("cache/keep", ""),
        ("cache/other", ""),
        ("top", ""),
        ("vendor/x", ""),
    ]);
    assert_eq!(
        listing(&root, &PathKey::default().ignore(&["cache/*"])),
        [".babelrc", "a/build", "a/top", "cache/keep", "vendor/x"]
    );
}

#[test]
fn the_plugin_reads_the_files_that_match() {
    let root = folder(&[
        ("app.json", "\u{feff}{}"),
        ("lib/other.json", "[]"),
        ("meta/a/b/index", "1"),
    ]);
    let declared = PathKey::default().read(&["*.json", "meta/**"]);
    let files = pack(root.path(), &declared).unwrap().0.files;
    let files: Vec<_> = files
        .iter()
        .map(|(name, text)| (&**name, &**text))
        .collect();
    assert_eq!(files, [("app.json", "{}"), ("meta/a/b/index", "1")]);
    fs::write(root.path().join("app.json"), " ".repeat(MAX_READ_BYTES + 1)).unwrap();
    assert!(refusal(&root, &declared).contains("1 MiB or 1000 files at `app.json`"));
}

#[cfg(unix)]
#[test]
fn links_stay_inside_the_folder_and_sockets_are_skipped() {
    use std::os::unix::fs::symlink;
    let root = folder(&[("lib/a", ""), ("bin/b", ""), (".env", "")]);
    symlink("../lib/a", root.path().join("bin/a")).unwrap();
    symlink("lib", root.path().join("alias")).unwrap();
    std::os::unix::net::UnixListener::bind(root.path().join("socket")).unwrap();
    assert_eq!(
        listing(&root, &PathKey::default()),
        ["alias -> lib", "bin/a -> ../lib/a", "bin/b", "lib/a"]
    );
    let outside = folder(&[("file", "")]);
    let relative = Path::new("..").join(outside.path().file_name().unwrap());
    for target in [
        outside.path(),
        &relative,
        ".env".as_ref(),
        "missing".as_ref(),
        "link".as_ref(),
    ] {
        symlink(target, root.path().join("link")).unwrap();
        let message = refusal(&root, &PathKey::default());
        assert!(
            message.starts_with("`link` is a symbolic link"),
            "{message}"
        );
        fs::remove_file(root.path().join("link")).unwrap();
    }
}

#[test]
fn keys_and_empty_or_oversized_folders_are_refused() {
    let declared = PathKey::default();
    let pem = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----\r\n";
    assert!(
        refusal(&folder(&[("tls.pem", pem)]), &declared)
            .starts_with("`tls.pem` contains private keys")
    );
    let source = format!("const example = `\n{pem}`");
    assert_eq!(listing(&folder(&[("a.go", &source)]), &declared), ["a.go"]);
    let state = folder(&[("out/head.json", ""), ("out/vaults/a.json", "")]);
    assert!(refusal(&state, &declared).starts_with("`out/vaults` contains private keys"));
    let root = folder(&[(".env", "")]);
    assert!(refusal(&root, &declared).contains("no files"));
    let sparse = fs::File::create(root.path().join("huge")).unwrap();
    sparse.set_len(MAX_UNPACKED_BYTES + 1).unwrap();
    assert_eq!(
        refusal(&root, &declared),
        "the folder exceeds the limit of 256 MiB"
    );
}

#[test]
fn an_embedded_key_is_refused_unless_it_is_stored_or_included_by_path() {
    use chain_runtime::contract::Severity;
    let source = format!("privateKey = '{}'", "1f".repeat(32));
    for (rules, is_stored, expected) in [
        ("", false, Some(Severity::Error)),
        ("!*.js", false, Some(Severity::Error)),
        ("", true, Some(Severity::Warning)),
        ("!lib/a.js", false, Some(Severity::Warning)),
        ("lib/", false, None),
    ] {
        let root = folder(&[("main.js", ""), ("lib/a.js", &source), (IGNORE_FILE, rules)]);
        let (_, packed) = pack(root.path(), &PathKey::default()).unwrap();
        let found = embedded_keys::inspect(&packed, is_stored).unwrap();
        assert_eq!(found.map(|note| note.severity), expected, "{rules}");
    }
}

#[cfg(unix)]
#[test]
fn patterns_match_files_behind_links_to_directories() {
    let root = folder(&[("meta/other", ""), ("shared/a", "text")]);
    for (target, name) in [
        ("meta", "conf"),
        ("../shared", "meta/db"),
        (".", "shared/loop"),
    ] {
        std::os::unix::fs::symlink(target, root.path().join(name)).unwrap();
    }
    let (packed, _) = pack(root.path(), &PathKey::default().read(&["conf/db/**"])).unwrap();
    assert_eq!(packed.files.keys().collect::<Vec<_>>(), ["conf/db/a"]);
}

#[test]
fn a_conditional_pattern_applies_only_beside_its_file() {
    let declared = PathKey::folder("source").ignore(&["target/ if pom.xml", "!.mvn if pom.xml"]);
    let kept = [
        ".mvn/jvm.config",
        "app/pom.xml",
        "pom.xml",
        "src/target/A.java",
    ];
    let omitted = ["app/target/a.jar", "src/.mvn/a", "target/a.jar"];
    let files: Vec<_> = kept
        .iter()
        .chain(&omitted)
        .map(|name| (*name, ""))
        .collect();
    assert_eq!(listing(&folder(&files), &declared), kept);
}
