//! Go packages that need files outside their folder.

use super::*;

const MAIN: &str = "/* package doc */\npackage main // comment\nimport (\n\t\"x.io/app/util\"\n\tl \"x.io/lib/sub\"\n)\n";

/// Creates a Go workspace with the module `app` and three other modules. `directives` is appended to the `go.mod` of `app`.
fn workspace(directives: &str) -> TempDir {
    folder(&[
        (
            "go.work",
            "use (\n\t./app\n\t./lib // comment\n\t./deep\n)\nuse \"./other\"",
        ),
        ("app/go.mod", &format!("module x.io/app\n{directives}")),
        ("app/gen.go", "//go:build ignore\n\npackage main\n"),
        ("app/cmd/main.go", MAIN),
        ("app/cmd/conf/a", ""),
        ("lib/go.mod", "module x.io/lib"),
        ("lib/sub/a.go", "package sub; import \"x.io/deep\""),
        ("lib/.chainignore", "/notes"),
        ("lib/notes", ""),
        ("deep/go.mod", "module x.io/deep"),
        ("deep/a.go", "package deep"),
        ("other/go.mod", "module x.io"),
        ("other/a.go", "package other"),
    ])
}

/// Returns the text of the Go layout file, and the names in the archive that are not below `app`.
fn project(root: &TempDir, path: &str) -> [String; 2] {
    let (value, packed) = pack_project(&root.path().join(path), &PathKey::default()).unwrap();
    assert_eq!(packed.path, root.path().join(path));
    let mut archive = tar::Archive::new(GzDecoder::new(&*packed.archive));
    let entries = archive.entries().unwrap().map(Result::unwrap);
    let names = entries.map(|entry| entry.path().unwrap().display().to_string());
    let names: Vec<_> = names.filter(|name| !name.starts_with("app/")).collect();
    [value.files[GO_LAYOUT].clone(), names.join(" ")]
}

#[test]
fn a_module_that_builds_alone_keeps_its_digest() {
    let declared = PathKey::default().read(&["conf/*"]);
    for (replace, is_vendored) in [
        ("", false),
        ("replace x.io/unused => ../missing", false),
        ("replace x.io/lib v0.9.0 => ../lib", false),
        ("replace x.io/lib => x.io/fork v1.0.0", false),
        ("replace x.io/lib => ../lib", true),
    ] {
        let root = workspace(&format!("require x.io/lib v1.0.0\n{replace}"));
        let app = root.path().join("app");
        if is_vendored {
            fs::create_dir(app.join("vendor")).unwrap();
            fs::write(app.join("vendor/modules.txt"), "").unwrap();
        }
        let (value, _) = pack_project(&app, &declared).unwrap();
        assert_eq!(value.digest, pack(&app, &declared).unwrap().0.digest);
        assert_eq!(value.files.keys().collect::<Vec<_>>(), ["cmd/conf/a"]);
    }
}

#[test]
fn a_package_is_packed_with_its_module_and_replacements() {
    let root = workspace("require x.io/lib v1.0.0");
    assert_eq!(
        project(&root, "app/cmd"),
        [
            "cmd/\n\noff\n",
            "cmd/conf/a cmd/main.go gen.go go.mod .chain-go"
        ]
    );
    let root = workspace("require x.io/lib v0.0.0\r\nreplace (\r\n\tx.io/lib => ../lib/\r\n)");
    assert_eq!(
        project(&root, "app"),
        ["app/\napp/\noff\n", "lib/go.mod lib/sub/a.go .chain-go"]
    );
    fs::remove_file(root.path().join("lib/go.mod")).unwrap();
    let error = pack_project(&root.path().join("app"), &PathKey::default()).unwrap_err();
    assert!(error.to_string().contains("refers to `../lib/`"));
}

#[test]
fn a_workspace_adds_only_the_code_that_is_imported() {
    let names = "deep/a.go deep/go.mod go.work lib/go.mod lib/sub/a.go other/go.mod .chain-go";
    for directives in ["", "require x.io/lib v0.0.0"] {
        assert_eq!(
            project(&workspace(directives), "app/cmd"),
            ["app/cmd/\n\nauto\n", names]
        );
    }
}
