//! Tests installed plugins: every command finds them by name, and a chain keeps the builds that it was created with.

use std::path::PathBuf;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// A user with a temporary home directory.
pub struct User(tempfile::TempDir);

impl User {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Creates a user who has the plugins of the `pebble` stack as files.
    fn with_files() -> Self {
        let user = Self::new();
        for name in ["pebble", "pebble_talker", "pebble_chorus"] {
            let component = std::fs::read(SampleNames::Pebble.plugin(name)).unwrap();
            user.write(&format!("{name}.wasm"), &component);
        }
        user
    }

    /// Creates a user who has installed the plugins of the `pebble` stack.
    fn with_plugins() -> Self {
        let user = Self::with_files();
        user.run("plugin install pebble.wasm");
        user.run("plugin install pebble_talker.wasm");
        user.run("plugin install pebble_chorus.wasm --grant take:talker/seed");
        user
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, bytes: &[u8]) {
        std::fs::write(self.path(name), bytes).unwrap();
    }

    pub fn command(&self, line: &str) -> Command {
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut command = command(&words, self.0.path());
        let path = std::env::var("PATH").unwrap_or_default();
        // Share the cache between tests, so that each plugin is compiled only once.
        let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("installed");
        command
            .env("PATH", format!("{}:{path}", self.0.path().display()))
            .env("KUBECTL_CHAIN_CACHE", cache)
            .env_remove("DOCKER_CONFIG");
        command
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{line}\n{said}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs a command that must exit with `code`, and returns its stderr.
    pub fn fails(&self, line: &str, code: i32) -> String {
        let output = self.command(line).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{line}\n{said}");
        said
    }

    /// Turns a plugin's file into a different build, and returns the new digest.
    fn rebuild(&self, name: &str) -> String {
        let file = format!("{name}.wasm");
        let mut component = std::fs::read(self.path(&file)).unwrap();
        section::append(&mut component, "build", b"2");
        self.write(&file, &component);
        super::oci_registry::digest(&component)
    }
}

const CREATE: &str = "create demo --stack pebble --circles 1 --nodes 2";

#[test]
fn a_plugin_is_installed_with_what_the_user_grants() {
    let user = User::with_files();
    assert_eq!(
        user.run("plugin install pebble.wasm"),
        "plugin/pebble installed\n"
    );
    let said = user.fails("plugin install pebble_chorus.wasm", 1);
    said.assert_contains("requests:    take:talker/seed");
    said.assert_contains("hint: pass --grant PERMISSION");
    let said = user.fails("plugin install pebble_chorus.wasm --grant root", 1);
    said.assert_contains("it requests take:talker/seed");
    let said = user.run("plugin install pebble_chorus.wasm -y");
    assert_eq!(
        said,
        "plugin/pebble_chorus granted take:talker/seed\nplugin/pebble_chorus installed\n"
    );
    // The user's permission grant was stored for this build of the plugin, so the command does not ask for it again.
    assert_eq!(
        user.run("plugin install pebble_chorus.wasm"),
        "plugin/pebble_chorus unchanged\n"
    );
    let listed = user.run("plugin list --stack pebble");
    assert_eq!(listed.matches(" installed").count(), 2, "{listed}");
    assert_eq!(
        user.run("plugin list --stack pebble -o name"),
        "pebble\npebble_chorus\n"
    );
    user.run("plugin remove pebble_chorus");
    user.run("plugin list").assert_lacks("pebble_chorus");
    let said = user.fails("plugin remove pebble_chorus", 1);
    assert!(said.contains("plugin `pebble_chorus` is not installed"));
}

#[test]
fn a_chain_of_installed_plugins_goes_round_by_its_files() {
    let user = User::with_plugins();
    let help = user.run("create --stack pebble --help");
    help.assert_contains("--talker-greeting");
    let completed = user.run("__complete create --stack pebble --talker pe");
    completed.assert_starts_with("pebble_talker\t");
    // Installed plugins do not change the default stack.
    let spec = user.run("create --dry-run=client -o spec");
    assert!(!spec.contains("pebble") && !spec.contains("plugins:"));

    user.run(&format!("{CREATE} --output-dir out"));
    assert_eq!(
        user.run(&format!("{CREATE} --output-dir out")),
        "out unchanged\n"
    );
    user.run("apply demo --nodes 3 --output-dir out");

    let spec = user.run(&format!("{CREATE} --dry-run=client -o spec"));
    spec.assert_contains("plugins:");
    user.write("chain.yaml", spec.as_bytes());
    let again = "create -f chain.yaml --locked --dry-run=client -o spec";
    let digest = digest_in(&spec, "pebble_talker");
    assert_eq!(digest_in(&user.run(again), "pebble_talker"), digest);
    let said = user.fails(&format!("{CREATE} --locked --dry-run=client"), 1);
    said.assert_contains("--locked: the file does not pin a build");

    // If a plugin is missing, the error shows how to install it. The error does not wrongly report other options as invalid.
    user.run("plugin remove pebble_talker");
    user.fails("apply demo --nodes 3 --output-dir out", 1)
        .assert_contains("--accept-plugin pebble_talker@");
    for line in [
        again,
        "create -f chain.yaml --chorus pebble_chorus --dry-run=client",
    ] {
        let said = user.fails(line, 1);
        assert!(
            said.contains("plugin `pebble_talker` is not installed"),
            "{line}: {said}"
        );
        assert!(said.contains("run: kubectl chain plugin install FILE.wasm"));
    }
    user.run("plugin remove pebble pebble_chorus");
    let said = user.fails(again, 1);
    assert!(said.contains("plugin `pebble` is not installed"));
}

#[test]
fn another_build_of_a_plugin_is_refused_until_the_user_accepts_it() {
    let user = User::with_plugins();
    user.run(&format!("{CREATE} --output-dir out"));
    let spec = user.run(&format!("{CREATE} --dry-run=client -o spec"));
    user.write("chain.yaml", spec.as_bytes());
    let before = digest_in(&spec, "pebble_talker");
    let after = user.rebuild("pebble_talker");
    assert_eq!(
        user.run("plugin update pebble_talker"),
        "plugin/pebble_talker updated\n"
    );
    // The chain keeps using the plugin build that it recorded, as long as that build still exists on this computer.
    assert_eq!(
        user.run(&format!("{CREATE} --output-dir out")),
        "out unchanged\n"
    );
    user.run(&format!("plugin remove pebble_talker@{before}"));
    for line in [
        "apply demo --nodes 3 --output-dir out",
        &format!("{CREATE} --output-dir out"),
        "create -f chain.yaml --dry-run=client",
    ] {
        let said = user.fails(line, 1);
        for part in [&before, &after, "--accept-plugin pebble_talker"] {
            assert!(said.contains(part), "{line}: {said}");
        }
    }
    // `--accept-plugin` needs the plugin's name. The role's name has no effect.
    let said = user.fails("apply demo --accept-plugin talker --output-dir out", 1);
    assert!(said.contains("have not accepted"), "{said}");
    user.run("apply demo --accept-plugin pebble_talker --output-dir out");
    // The chain now uses the accepted build.
    user.run("apply demo --nodes 3 --output-dir out");
}

/// Returns the digest that a chain file pins for a plugin.
fn digest_in(spec: &str, plugin: &str) -> String {
    let file: Value = plugin_yaml::Node::parse(spec).unwrap().read().unwrap();
    let mut plugins = file["spec"]["plugins"].as_array().unwrap().iter();
    let found = plugins.find(|entry| entry["name"] == plugin).unwrap();
    found["digest"].as_str().unwrap().to_owned()
}

#[test]
fn plugins_are_carried_to_a_site_without_a_network() {
    let user = User::with_plugins();
    user.run("plugin save plugins.tgz pebble pebble_chorus");
    let other = User::new();
    std::fs::copy(user.path("plugins.tgz"), other.path("plugins.tgz")).unwrap();
    other
        .fails("plugin load plugins.tgz", 1)
        .assert_contains("-y to confirm and grant all");
    let said = other.run("plugin load plugins.tgz --grant pebble_chorus=take:talker/seed");
    said.assert_contains("plugin/pebble_chorus installed");
    assert_eq!(
        other.run("plugin list --stack pebble -o name"),
        "pebble\npebble_chorus\n"
    );
    other.write("plugins.tgz", b"apiVersion: v1\n");
    let said = other.fails("plugin load plugins.tgz", 1);
    said.assert_contains("is not an archive from");
}

#[test]
fn a_damaged_list_is_told_and_mended() {
    let user = User::with_plugins();
    let index = user.path(".local/share/kubectl-chain/plugins/index.json");
    std::fs::write(index, "{").unwrap();
    let output = user.command("plugin list -o name").output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    assert!(said.starts_with("warning: ") && said.contains("is corrupt"));
    let hint = "run: kubectl chain plugin list --rebuild";
    said.assert_contains(hint);
    user.fails("plugin remove pebble", 1).assert_contains(hint);
    let listed = user.run("plugin list --rebuild --stack pebble -o name");
    assert_eq!(listed.lines().count(), 3, "{listed}");
    user.run(&format!("{CREATE} --dry-run=client"));
}

#[test]
fn an_installed_plugin_takes_the_place_of_a_built_in_one_in_sight_of_the_user() {
    let user = User::new();
    user.run("create old --nodes 1 --output-dir old");
    // Build a newer version of a built-in plugin from its descriptor.
    let shown = user.run("plugin info kms_sm -o json");
    let mut descriptor: Value = serde_json::from_str(&shown).unwrap();
    descriptor["version"] = json!("9.9.9");
    user.write("kms.wasm", &described(&descriptor));
    let said = user.fails("plugin install kms.wasm", 1);
    assert!(said.contains("overrides the built-in plugin kms_sm"));
    user.run("plugin install kms.wasm -y");
    let listed = user.run("plugin list");
    let lines: Vec<&str> = listed
        .lines()
        .filter(|line| line.starts_with("kms_sm "))
        .collect();
    assert_eq!(lines.len(), 2, "{listed}");
    assert!(lines[0].ends_with(" installed") && lines[0].contains("9.9.9"));
    assert!(lines[1].ends_with(" overridden"), "{listed}");
    // The existing chain keeps the built-in plugin.
    user.run("apply old --nodes 2 --output-dir old");
    user.run("plugin remove kms_sm");
    user.run("apply old --nodes 2 --output-dir old");
}
