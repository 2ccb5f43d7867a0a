//! Maven and Gradle modules that need files outside their folder.

use super::*;

const CONTRACT: &str =
    "import org.hyperledger.fabric.contract.annotation.*;\n@Contract(name = \"a\")\nclass A {}";
const LIBRARY: &str =
    "// Each @Contract extends this class.\nabstract class Base implements ContractInterface {}";

/// Returns the layout, the names in the archive, and the other files that the plugin reads.
fn project(root: &TempDir, path: &str) -> [String; 3] {
    let declared = PathKey::default().read(&["META-INF/statedb/**"]);
    let (mut value, packed) = pack_project(&root.path().join(path), &declared).unwrap();
    let mut archive = tar::Archive::new(GzDecoder::new(&*packed.archive));
    let entries = archive.entries().unwrap().map(Result::unwrap);
    let names = entries.map(|entry| entry.path().unwrap().display().to_string());
    [
        value.files.remove(".chain-java").unwrap_or_default(),
        names.collect::<Vec<_>>().join(" "),
        value.files.into_keys().collect::<Vec<_>>().join(" "),
    ]
}

fn pom(artifact: &str, rest: &str) -> String {
    format!(
        "<project xmlns='http://maven.apache.org/POM/4.0.0'><artifactId>{artifact}</artifactId>{rest}</project>"
    )
}

#[test]
fn a_gradle_module_is_packed_with_the_build_that_includes_it() {
    let root = folder(&[
        (
            "app/settings.gradle.kts",
            "include(\":cc:a\", \"b\")\n// include(\"own\")\nincludeBuild(\"../lib\")",
        ),
        ("app/cc/a/build.gradle.kts", ""),
        ("app/b/src/main/java/B.java", CONTRACT),
        ("app/own/build.gradle", ""),
        ("lib/build.gradle", ""),
        ("unrelated/file", ""),
    ]);
    let [layout, names, _] = project(&root, "app/cc/a");
    assert_eq!(layout, "app/cc/a/\napp/\napp/cc/a/\ngradle\n");
    assert!(names.contains("lib/build.gradle") && !names.contains("unrelated"));
    assert_eq!(project(&root, "app/b")[0], "app/b/\napp/\napp/b/\ngradle\n");
    assert_eq!(project(&root, "app/own"), ["", "build.gradle", ""]);
}

#[test]
fn a_maven_module_is_packed_with_its_reactor_or_its_parent() {
    let parent = "<parent><artifactId>all</artifactId></parent>";
    let dependency =
        "<dependencies><dependency><artifactId>a</artifactId></dependency></dependencies>";
    let modules = "<modules><module>a</module><module>cc/b/pom.xml</module><module>alone</module><!-- <module>c</module> --></modules>";
    let root = folder(&[
        ("pom.xml", &pom("all", modules)),
        ("a/pom.xml", &pom("a", parent)),
        ("cc/b/pom.xml", &pom("b", dependency)),
        ("c/pom.xml", &pom("c", parent)),
        (
            "alone/pom.xml",
            &pom(
                "alone",
                "<parent><artifactId>published</artifactId></parent>",
            ),
        ),
    ]);
    assert_eq!(project(&root, "a")[0], "a/\n\na/\nmaven\n");
    assert_eq!(project(&root, "cc/b")[0], "cc/b/\n\ncc/b/\nmaven\n");
    assert_eq!(
        project(&root, "c"),
        ["c/\nc/\nc/\nmaven\n", "c/pom.xml pom.xml .chain-java", ""]
    );
    assert_eq!(project(&root, "alone"), ["", "pom.xml", ""]);
}

#[test]
fn a_root_stands_for_its_only_chaincode() {
    let mut files = vec![
        ("settings.gradle", "include 'a', 'b', 'lib'"),
        ("a/src/main/java/A.java", CONTRACT),
        ("b/src/test/java/B.java", CONTRACT),
        ("lib/src/main/java/Base.java", LIBRARY),
    ];
    assert_eq!(project(&folder(&files), "")[0], "\n\na/\ngradle\n");
    files.push((
        "b/src/main/java/B.java",
        "class B\n  extends ChaincodeBase {}",
    ));
    let error = pack_project(folder(&files).path(), &PathKey::default()).unwrap_err();
    assert!(error.to_string().ends_with("modules `a/`, `b/`"), "{error}");
}

#[test]
fn indexes_are_read_from_subfolders_but_not_from_copies_or_other_modules() {
    let root = folder(&[
        ("settings.gradle", "include 'a', 'b'"),
        ("a/src/main/resources/META-INF/statedb/i", ""),
        ("a/src/test/resources/META-INF/statedb/i", ""),
        ("a/bin/main/META-INF/statedb/i", ""),
        ("b/META-INF/statedb/i", ""),
    ]);
    assert_eq!(
        project(&root, "a")[2],
        "a/src/main/resources/META-INF/statedb/i"
    );
}
