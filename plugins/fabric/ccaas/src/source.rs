//! Builds chaincode from source in an init container of its server, with the official image of its language.
//!
//! Ordinary chaincode calls the `Start` function of Fabric's shim library, which connects to a peer.
//! The build edits its own copy of the shim so that `Start` runs a server instead. The user's code therefore needs no change.
//! For Java, the build uses a different main class.

use chain_plugin_sdk::descriptor::Image;
use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, RenderedBuilder, Subject};
use fabric_service::extra::{Language, Server, Source};
use fabric_service::{Network, container};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::{CONTAINER, TLS_CERTIFICATE, TLS_KEY};

/// The name of the init container that builds the chaincode. The volume for the build output has the same name.
const BUILD: &str = "build";
const BUILD_DIR: &str = "/build";
const SOURCE_DIR: &str = "/source";
const SCRIPT_DIR: &str = "/scripts";
/// The file name and content of the wrapper script. The wrapper runs the language-specific build script and reports any errors.
const BUILD_SCRIPT: (&str, &str) = ("build.sh", pod_script::include!("source/build.sh"));

/// The port on which a Java server offers the downloads of its build.
const DOWNLOADS_PORT: u16 = 29_999;

/// How the chaincode of one language is built and started.
struct Toolchain {
    /// The name of the image in the descriptor.
    image: &'static str,
    default_image: &'static str,
    /// The name and content of the script that builds the chaincode.
    script: (&'static str, &'static str),
    /// The name and content of the code that starts the server.
    start: (&'static str, &'static str),
    command: &'static [&'static str],
}

const GO: Toolchain = Toolchain {
    image: "go",
    default_image: "golang:1.27.4-alpine3.24",
    script: ("go.sh", pod_script::include!("source/go.sh")),
    start: ("start.go", include_str!("source/start.go")),
    command: &["/build/chaincode"],
};

/// The toolchain for Go projects. It has its own build script, because a change to `go.sh` would restart existing chaincode servers.
const GO_PROJECT: Toolchain = Toolchain {
    script: (
        "go-project.sh",
        pod_script::include!("source/go-project.sh"),
    ),
    ..GO
};

const NODE: Toolchain = Toolchain {
    image: "node",
    default_image: "node:22.23.4-alpine3.24",
    script: ("node.sh", pod_script::include!("source/node.sh")),
    start: ("start.js", pod_script::include!("source/start.js")),
    // Start the chaincode with the same command as Fabric. The shim requires `--peer.address`, but never connects to that address.
    command: &[
        "npm",
        "start",
        "--cache=/tmp/npm",
        "--no-update-notifier",
        "--",
        "--peer.address=localhost:7052",
    ],
};

const MAVEN: Toolchain = Toolchain {
    image: "maven",
    default_image: "maven:3.9.16-eclipse-temurin-21",
    script: ("java.sh", pod_script::include!("source/java.sh")),
    start: ("StartServer.java", include_str!("source/StartServer.java")),
    command: &[
        "java",
        "-XX:+UseSerialGC",
        // Avoid CVE-2026-114938 in the Base64 decoder. Java 8 lacks the option.
        "-XX:+IgnoreUnrecognizedVMOptions",
        "-XX:-UseBASE64Intrinsics",
        "-cp",
        "/build/launcher:/build/lib/chaincode.jar:/build/lib/*",
        "StartServer",
        "/build/lib/chaincode.jar",
    ],
};

const GRADLE: Toolchain = Toolchain {
    image: "gradle",
    default_image: "gradle:9.7.1-jdk21",
    ..MAVEN
};

const fn toolchain(language: Language) -> &'static Toolchain {
    match language {
        Language::Go => &GO,
        Language::GoProject => &GO_PROJECT,
        Language::Node => &NODE,
        Language::Maven => &MAVEN,
        Language::Gradle => &GRADLE,
    }
}

/// Returns the default build images, which the plugin lists in its descriptor.
pub fn images() -> Vec<Image> {
    let declare = |toolchain: &Toolchain| Image {
        name: toolchain.image.to_owned(),
        default: toolchain.default_image.to_owned(),
    };
    [&GO, &NODE, &MAVEN, &GRADLE].map(declare).into()
}

/// The image that builds and runs `source`.
pub fn image(at: &CallContext<'_>, source: &Source) -> String {
    at.image(toolchain(source.language).image)
}

/// The environment variables with the TLS settings for Go's contract API, which starts its own server.
pub fn tls_variables(source: &Source) -> Vec<(&str, String)> {
    match source.language {
        Language::Go | Language::GoProject => vec![
            ("CORE_PEER_TLS_ENABLED", "true".to_owned()),
            ("CORE_TLS_CLIENT_CERT_FILE", TLS_CERTIFICATE.to_owned()),
            ("CORE_TLS_CLIENT_KEY_FILE", TLS_KEY.to_owned()),
        ],
        Language::Node | Language::Maven | Language::Gradle => Vec::new(),
    }
}

/// Adds the build to the pod of `server`, and makes its container run the result.
pub fn render(
    mut builder: RenderedBuilder,
    at: &CallContext<'_>,
    server: &Server,
    source: &Source,
) -> RenderedBuilder {
    let toolchain = toolchain(source.language);
    let path = |(name, _): (&str, &str)| format!("{SCRIPT_DIR}/{name}");
    for file in [BUILD_SCRIPT, toolchain.script, toolchain.start] {
        let (name, content) = file;
        builder = builder.file(name, content).bind(
            BUILD,
            &path(file),
            at.own(name),
            Delivery::Mounted,
            Change::Roll,
        );
    }
    // Omit an empty list. The API server would drop it, and every later comparison would then find a change.
    let variables = crate::user_variables(server);
    if !variables.is_empty() {
        let build = json!({"name": BUILD, "env": variables});
        builder = builder.pod(&json!({"spec": {"initContainers": [build]}}));
    }
    let mounts = json!([{"name": BUILD, "mountPath": BUILD_DIR}]);
    builder.folder(BUILD, SOURCE_DIR, &source.digest).pod(&json!({
        // This annotation makes the CLI print the termination message as soon as the build container or the chaincode container fails.
        "metadata": {"annotations": {"chain.dev/fail-fast": format!("{BUILD},{CONTAINER}")}},
        "spec": {
            "volumes": [{"name": BUILD, "emptyDir": {}}],
            "initContainers": [{
                "name": BUILD,
                "image": image(at, source),
                "command": ["sh", path(BUILD_SCRIPT), SOURCE_DIR, path(toolchain.script), "/dev/termination-log"],
                "workingDir": BUILD_DIR,
                "resources": container::requests("100m", "256Mi"),
                "terminationMessagePolicy": "FallbackToLogsOnError",
                "volumeMounts": mounts,
            }],
            "containers": [{
                "name": CONTAINER,
                "command": toolchain.command,
                "workingDir": format!("{BUILD_DIR}/app"),
                "terminationMessagePolicy": "FallbackToLogsOnError",
                "volumeMounts": mounts,
            }],
        },
    }))
}

/// Lets a Java build copy Maven's and Gradle's downloads from a running server of the same chaincode and organization.
///
/// Each edit starts a new pod beside the old pod, possibly on another Kubernetes node, so the two cannot share a volume. The transfer
/// relies on the organization's `NetworkPolicy`, like the chaincode's own port. A chaincode with `tls` does not rely on that policy, so
/// its builds share nothing.
pub fn share_downloads(
    builder: RenderedBuilder,
    network: &Network,
    subject: &Subject,
    server: &Server,
) -> Result<RenderedBuilder, Diagnostics> {
    let language = server.source.as_ref().map(|source| source.language);
    let is_java = matches!(language, Some(Language::Maven | Language::Gradle));
    if !is_java || server.tls || server.port == Some(DOWNLOADS_PORT) {
        return Ok(builder);
    }
    let (chain, org) = (&network.topology.chain, &network.org(subject)?.id);
    let owner = format!("{chain} {org} {}", server.chaincode);
    let name = format!("{chain}-cache-{:.8}", hex::encode(Sha256::digest(owner)));
    let labels = json!({"fabric/downloads": name});
    let env = container::environment(&[("CHAIN_DOWNLOADS", format!("{name}:{DOWNLOADS_PORT}"))]);
    let builder = builder.pod(&json!({
        "metadata": {"labels": labels},
        "spec": {"initContainers": [{"name": BUILD, "env": env}], "containers": [{"name": CONTAINER, "env": env}]},
    }));
    // All versions and replicas share one Service, which the current main server renders.
    if server.draining || Network::replica_of(subject).is_some() {
        return Ok(builder);
    }
    Ok(builder.object(&json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name},
        "spec": {
            "type": "ClusterIP",
            "selector": {"chain.dev/chain": chain, "fabric/downloads": name},
            "ports": [{"name": "tcp-downloads", "port": DOWNLOADS_PORT, "targetPort": DOWNLOADS_PORT, "protocol": "TCP"}],
        },
    })))
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::{BUILD_SCRIPT, GO, GO_PROJECT, MAVEN};

    /// Runs the wrapper script `build.sh` in the directory `root`, and returns whether it succeeded.
    /// `steps` is the content of the language-specific script that the wrapper calls.
    fn build(root: &Path, steps: &str) -> bool {
        fs::create_dir_all(root.join("source")).unwrap();
        fs::write(root.join("source/main.txt"), "code").unwrap();
        fs::write(root.join("steps.sh"), steps).unwrap();
        let output = pod_shell::inline(BUILD_SCRIPT.1)
            .arg(BUILD_SCRIPT.0)
            .args(["source", "steps.sh", "message"].map(|name| root.join(name)))
            .current_dir(root)
            .output();
        output.unwrap().status.success()
    }

    #[test]
    #[ignore = "needs Go"]
    fn needs_tools_go_downloads_a_toolchain_only_if_the_module_requires_it() {
        for (script, workspace) in [
            (GO.script.1, "off"),
            (GO_PROJECT.script.1, "off"),
            (GO_PROJECT.script.1, "on"),
        ] {
            for (versions, expected) in [
                ("go 1.999.0", "download go1.999.0"),
                ("go 1.22\ntoolchain go1.999.0", "the chaincode must use"),
            ] {
                let root = tempfile::tempdir().unwrap();
                let source = root.path().join("source");
                fs::create_dir(&source).unwrap();
                fs::write(
                    source.join("go.mod"),
                    format!("module example\n{versions}\n"),
                )
                .unwrap();
                fs::write(source.join("go.work"), format!("{versions}\nuse .\n")).unwrap();
                fs::write(source.join(".chain-go"), format!(".\n.\n{workspace}\n")).unwrap();
                // Keep the workstation's `PATH`, because the script needs `go` even when it runs with BusyBox.
                let path = std::env::var("PATH").unwrap();
                let steps =
                    format!("export PATH=\"$PATH:{path}\" GOTOOLCHAIN=local GOPROXY=off\n{script}");
                assert!(!build(root.path(), &steps));
                let message = fs::read_to_string(root.path().join("message")).unwrap();
                assert!(message.contains(expected), "{message}");
            }
        }
    }

    /// Runs the Java build of `files`, in which the shell code `tool` replaces Maven and Gradle. Returns the JAR's content or the error.
    fn build_java(files: &[(&str, &str)], tool: &str) -> Result<String, String> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join("source").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let stubs = format!(
            "mvn() {{ {tool}; }}; gradle() {{ mvn; }}; javac() {{ :; }}; java() {{ echo 'openjdk version \"21.0.8\"' >&2; }}
            jar() {{ [ -f \"$2\" ] && echo org/hyperledger/fabric/shim/Chaincode.class; }}"
        );
        let read = |name| fs::read_to_string(root.path().join(name)).unwrap();
        if build(root.path(), &format!("{stubs}\n{}", MAVEN.script.1)) {
            Ok(read("lib/chaincode.jar"))
        } else {
            Err(read("message"))
        }
    }

    #[test]
    fn the_named_java_module_is_built_whatever_its_size() {
        let tool =
            "mkdir a/target b/target; seq 999 >a/target/a.jar; echo \"$1 $2 $3\" >b/target/b.jar";
        let mut files = vec![("pom.xml", ""), ("a/pom.xml", ""), ("b/pom.xml", "")];
        let error = build_java(&files, tool).unwrap_err();
        assert!(error.ends_with("one module:\na\nb\n"), "{error}");
        files.push((".chain-java", "b/\n\nb/\nmaven\n"));
        assert_eq!(
            build_java(&files, tool).unwrap(),
            "--projects b --also-make\n"
        );
    }

    #[test]
    fn a_failed_gradle_build_names_an_image_that_fits() {
        for (version, error, expected) in [
            (
                "7.4.2",
                "major version 65",
                "images.gradle to gradle:7-jdk17",
            ),
            ("5.6", "ReflectionCache", "images.gradle to gradle:6-jdk11"),
            (
                "8.10",
                "{languageVersion=11, vendor=any}",
                "images.gradle to gradle:jdk11",
            ),
            ("8.10", "cannot find symbol", "cannot find symbol"),
        ] {
            let url = format!("distributionUrl=https\\://example.com/gradle-{version}-bin.zip\r\n");
            let files = [
                ("build.gradle", ""),
                ("gradle/wrapper/gradle-wrapper.properties", &url),
            ];
            let message = build_java(&files, &format!("echo '{error}'; false")).unwrap_err();
            assert!(
                message.lines().next().unwrap().ends_with(expected),
                "{message}"
            );
        }
    }

    #[test]
    fn a_failed_build_reports_its_first_errors() {
        let root = tempfile::tempdir().unwrap();
        let steps =
            "echo 'go: downloading x'; echo 'main.go:3: undefined: x' >&2; seq 5000; false; true";
        assert!(!build(root.path(), steps));
        let message = fs::read_to_string(root.path().join("message")).unwrap();
        assert!(message.starts_with("main.go:3: undefined: x\n1\n"));
        assert_eq!(message.len(), 4000);
    }

    #[test]
    fn a_retry_starts_from_the_source_and_a_finished_build_is_kept() {
        let root = tempfile::tempdir().unwrap();
        assert!(!build(root.path(), "echo patch >>main.txt; false"));
        assert!(build(root.path(), "cp main.txt ../result"));
        assert!(build(root.path(), "rm ../result; false"));
        let result = fs::read_to_string(root.path().join("result"));
        assert_eq!(result.unwrap(), "code");
    }
}
