//! Tests that chains keep working when their plugins are updated or moved, or when a new built-in plugin takes the same name.

use std::path::Path;

use chain_plugin_toolchain::section;
use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::guests::SampleNames;
use super::*;

const CREATE: &str = "create demo --stack pebble --circles 1 --nodes 2";
/// A minisign public key.
const KEY: &str = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3";

/// A user who works in their home directory.
struct User(Tool);

impl User {
    async fn new(namespace: &str) -> Self {
        Self(Tool::new(&plane().namespace(namespace).await.namespace))
    }

    /// Installs the sample plugins, with `pebble_talker` in the given version.
    fn install_samples(&self, version: &str) {
        for name in ["pebble", "pebble_chorus"] {
            let file = SampleNames::Pebble.plugin(name);
            self.run(&format!("plugin install {} -y", file.display()));
        }
        self.write_talker(version);
        self.run("plugin install talker.wasm -y");
    }

    fn write_talker(&self, version: &str) {
        let sample = SampleNames::Pebble.plugin("pebble_talker");
        self.write_plugin("talker.wasm", &sample, "version", version);
    }

    /// Writes a copy of a plugin in which one field of the descriptor has another value.
    fn write_plugin(&self, file: &str, original: &Path, field: &str, value: &str) {
        let original = std::fs::read(original).unwrap();
        let descriptor = section::read(&original, section::DESCRIPTOR).unwrap();
        let mut descriptor: Value = serde_json::from_slice(descriptor.unwrap()).unwrap();
        descriptor[field] = json!(value);
        let mut copy = section::without(&original, &[section::DESCRIPTOR]).unwrap();
        section::append(
            &mut copy,
            section::DESCRIPTOR,
            descriptor.to_string().as_bytes(),
        );
        std::fs::write(self.0.path(file), copy).unwrap();
    }

    /// Runs a command. Returns whether it succeeded, and its stdout and stderr.
    fn attempt(&self, line: &str) -> (bool, String) {
        let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("installed");
        let mut command = self.0.command(line);
        command
            .current_dir(self.0.path(""))
            .env("KUBECTL_CHAIN_CACHE", cache);
        let output = command.output().unwrap();
        hints::check(line, &output);
        let printed = text(&output.stdout) + &text(&output.stderr);
        (output.status.success(), printed)
    }

    fn run(&self, line: &str) -> String {
        let (succeeded, printed) = self.attempt(line);
        assert!(succeeded, "{line}\n{printed}");
        printed
    }

    fn fails(&self, line: &str) -> String {
        let (succeeded, printed) = self.attempt(line);
        assert!(!succeeded, "{line}\n{printed}");
        printed
    }

    /// Saves the file of the chain `demo` as chain.yaml, after `edit` has changed its spec.
    fn save_chain(&self, edit: impl FnOnce(&mut Value)) {
        let mut file: Value = serde_json::from_str(&self.0.run("get demo -o json")).unwrap();
        edit(&mut file["spec"]);
        std::fs::write(self.0.path("chain.yaml"), file.to_string()).unwrap();
    }

    /// Returns the version of `pebble_talker` that the chain `demo` records.
    fn talker_version(&self) -> Value {
        let mut file: Value = serde_json::from_str(&self.0.run("get demo -o json")).unwrap();
        talker(&mut file["spec"])["version"].take()
    }
}

fn talker(spec: &mut Value) -> &mut Value {
    let mut plugins = spec["plugins"].as_array_mut().unwrap().iter_mut();
    plugins
        .find(|plugin| plugin["name"] == "pebble_talker")
        .unwrap()
}

#[track_caller]
fn assert_has(printed: &str, parts: &[&str]) {
    for part in parts {
        assert!(printed.contains(part), "no `{part}` in:\n{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_chain_uses_its_recorded_build_until_an_upgrade_is_accepted() {
    let user = User::new("versions-update").await;
    user.install_samples("0.9.0");
    user.run(&format!("{CREATE} --wait"));
    user.write_talker("0.10.0");
    assert_has(&user.run("plugin update pebble_talker"), &["updated"]);

    let (_, probed) = user.attempt("status demo --probe");
    probed.assert_contains("node1");
    probed.assert_lacks("sha256:");
    user.run("stop demo --all");
    std::fs::write(user.0.path("passphrase"), "correct horse battery staple").unwrap();
    user.run("backup demo -o demo.age --passphrase-file passphrase --volumes none");
    user.run("start demo --all");
    user.save_chain(|spec| drop(spec.as_object_mut().unwrap().remove("plugins")));
    let applied = user.run("apply -f chain.yaml");
    assert_has(
        &applied,
        &["uses plugin `pebble_talker` 0.9.0", "to upgrade"],
    );
    assert_eq!(user.talker_version(), "0.9.0");

    user.save_chain(|_| ());
    let upgraded = user.run("apply demo --accept-plugin pebble_talker");
    assert_has(&upgraded, &["upgrade of plugin `pebble_talker`"]);
    assert_eq!(user.talker_version(), "0.10.0");
    assert_has(
        &user.fails("apply -f chain.yaml"),
        &[
            "chain.yaml pins plugin `pebble_talker` 0.9.0",
            "but chain `demo` uses 0.10.0",
            "to downgrade the chain",
        ],
    );
    assert_has(
        &user.run("rollback demo"),
        &["plan: plugin pebble_talker: 0.10.0 -> 0.9.0"],
    );
    assert_eq!(user.talker_version(), "0.9.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_unused_builds_are_pruned() {
    let user = User::new("versions-prune").await;
    user.install_samples("0.10.0");
    user.run(CREATE);
    user.write_talker("0.9.0");
    let installed = user.run("plugin install talker.wasm");
    assert_has(&installed, &["is a downgrade from 0.10.0", "downgraded"]);
    user.write_talker("1.0.0");
    user.run("plugin update pebble_talker");
    user.run("plugin prune --dry-run");
    assert_has(
        &user.fails("plugin prune"),
        &["unused: pebble_talker 0.9.0"],
    );
    assert_has(&user.run("plugin list --kept"), &["0.9.0", "0.10.0"]);

    assert_eq!(user.run("plugin prune -y").matches(" removed").count(), 1);
    user.run("apply demo");
    user.run("plugin remove pebble_talker@sha256:");
    assert_has(
        &user.fails("apply demo"),
        &[
            "the chain uses plugin `pebble_talker` 0.10.0",
            "to upgrade to your build 1.0.0",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_install_hint_has_the_signer_of_the_recorded_build() {
    let user = User::new("versions-signer").await;
    user.install_samples("0.9.0");
    // Record a source and a signer, as `plugin install URL --key KEY` does.
    let path = user.0.path(".local/share/kubectl-chain/plugins/index.json");
    let mut index: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    index["plugins"][2]["address"] = json!("oci://registry.example/talker:1");
    index["plugins"][2]["signedBy"] = json!(KEY);
    std::fs::write(path, index.to_string()).unwrap();
    user.run(CREATE);

    let hint =
        format!("kubectl chain plugin install oci://registry.example/talker:1 --key {KEY}\n");
    user.run("plugin remove pebble_talker");
    assert_has(&user.fails("stop demo --all"), &[&hint]);
    user.write_talker("0.10.0");
    user.run("plugin install talker.wasm");
    assert_has(&user.fails("stop demo --all"), &[&hint]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_that_was_created_from_files_works_without_them() {
    let user = User::new("versions-path").await;
    let files = ["pebble", "pebble_talker", "pebble_chorus"].map(|name| {
        let copy = user.0.path(&format!("{name}.wasm"));
        std::fs::copy(SampleNames::Pebble.plugin(name), &copy).unwrap();
        copy
    });
    let create = "create demo --stack pebble.wasm --talker pebble_talker.wasm --chorus pebble_chorus.wasm --circles 1 --nodes 2";
    user.run("plugin grant pebble_chorus.wasm take:talker/seed");
    user.run(&format!("{create} --dry-run=client"));
    assert_has(&user.run("plugin list --kept"), &["no kept builds"]);
    user.run(create);
    for file in files {
        std::fs::remove_file(file).unwrap();
    }
    user.run("stop demo --all");
    user.run("apply demo --talker-greeting hello");
    user.run("plugin list").assert_lacks("pebble");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_takes_precedence_over_a_built_in_plugin_with_its_name() {
    let user = User::new("versions-name").await;
    // This plugin is built from source code that was written for the first release.
    let client = super::guests::first_release_client();
    user.write_plugin("besu.wasm", &client, "name", "besu");
    let create =
        "create demo --stack quorum --consensus qbft --client ./besu.wasm --output-dir out";
    let warning = "warning: ./besu.wasm takes precedence over the built-in plugin `besu`";
    assert_has(&user.run(create), &[warning]);

    // Simulate a revision from the first release, which did not record which plugins were built in.
    let path = user.0.path("out/state/demo/revisions/1.json");
    let mut revision: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    revision.as_object_mut().unwrap().remove("command");
    revision["spec"].as_object_mut().unwrap().remove("plugins");
    std::fs::write(path, revision.to_string()).unwrap();
    let other = Tool::new(&user.0.namespace);
    let apply = format!("apply demo --output-dir {}", user.0.path("out").display());
    let refused = other.fails(&apply, 1);
    assert_has(
        &refused,
        &["the chain uses plugin `besu`", "but the built-in plugin is"],
    );

    std::fs::remove_file(user.0.path("besu.wasm")).unwrap();
    user.run(&apply);
    let manifests = std::fs::read_to_string(user.0.path("out/demo.yaml")).unwrap();
    assert!(manifests.contains("plain-client"));
}

/// Runs the command under a limit on virtual memory.
#[cfg(target_os = "linux")]
fn with_address_space(gib: u64, tool: &Tool, line: &str) -> Output {
    let script = format!(
        "ulimit -v {} && exec \"$0\" {line} -n {}",
        gib << 20,
        tool.namespace
    );
    let mut shell = launcher::process("sh", tool.path(""));
    shell
        .args(["-c", &script, launcher::PROGRAM])
        .env("KUBECONFIG", &plane().kubeconfig);
    shell.output().unwrap()
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn commands_work_under_a_limit_on_virtual_memory() {
    let User(tool) = User::new("versions-ulimit").await;
    for (gib, line) in [
        (32, "create demo --dry-run=client -o name"),
        (8, "create demo --stack fabric --dry-run=client -o name"),
        (
            16,
            "create demo --stack evm --nodes 7 --expose-type ClusterIP",
        ),
    ] {
        let output = with_address_space(gib, &tool, line);
        assert!(output.status.success(), "{line}\n{}", text(&output.stderr));
    }
    let probed = with_address_space(16, &tool, "status demo --probe");
    let printed = text(&probed.stdout) + &text(&probed.stderr);
    printed.assert_contains("node6");
    printed.assert_lacks("reserve");

    let refused = with_address_space(4, &tool, "create demo --dry-run=client");
    assert_has(
        &text(&refused.stderr),
        &["the limit is 4096 MiB", "ulimit -v 16777216"],
    );
}
