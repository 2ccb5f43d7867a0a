//! `plugin check`: every plugin in this repository passes, and an invalid plugin gets an error with a hint.

mod cache;
mod chain_page;
mod client_script;
mod contract_page;
mod guide;
mod inheritance;
mod installed;
mod javascript;
mod limits;
mod mistakes;
mod oci_registry;
mod projects;
mod registry;
mod release_images;
mod replacement;
mod sandbox;
mod scaffolds;
mod schema;
mod signatures;
mod stacks;
mod template_stacks;
mod templates;
mod undeclared;

use std::path::Path;
use std::sync::Arc;

use assert_cmd::Command;
use chain_authoring::check::{self, Check, CheckedPlugin, FindingSeverity};
use chain_diagnostic::Diagnose as _;
use chain_plugin_toolchain::{CONTRACT_VERSION, section};
use chain_rehearsal::TextAssertions as _;
use chain_runtime::{Catalog, Plugin, SharedPlugin};
use serde_json::{Value, json};

use guests::{
    SampleNames, hostile_component, runtime, runtime_with_short_timeout, with_plugin_sections,
};

use crate::support::generated;
use crate::support::guests;
use crate::support::launcher;

async fn checked(plugin: &SharedPlugin, catalog: &Catalog, patient: bool) -> Vec<Check> {
    let subject = CheckedPlugin {
        plugin,
        catalog,
        against: None,
        chain: None,
    };
    let runtime = if patient {
        runtime()
    } else {
        runtime_with_short_timeout()
    };
    check::check(&subject, &runtime).await
}

/// Formats each finding as `CHECK SEVERITY PATH MESSAGE`.
fn found(checks: &[Check]) -> Vec<String> {
    let of = |check: &Check| {
        let name = check.name;
        let all = check.findings.iter().map(move |finding| {
            let severity = if finding.severity == FindingSeverity::Fault {
                "F"
            } else {
                "W"
            };
            format!("{name} {severity} {} {}", finding.path, finding.message)
        });
        all.collect::<Vec<_>>()
    };
    checks.iter().flat_map(of).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_built_in_plugin_passes_without_a_word() {
    let catalog = Catalog::built_in().unwrap();
    let mut said = Vec::new();
    let mut count = 0;
    for plugin in catalog.all() {
        let checks = checked(plugin, &catalog, true).await;
        for line in found(&checks) {
            said.push(format!("{}: {line}", plugin.name()));
        }
        let skipped: Vec<&str> = checks
            .iter()
            .filter(|check| check.skipped)
            .map(|check| check.name)
            .collect();
        assert!(skipped.is_empty(), "{}: {skipped:?}", plugin.name());
        count += 1;
    }
    // Ignore the warnings about two unused permissions. `volume:csi` is needed only for a node with an external key, and `externalIPs` only
    // for an orderer whose address has changed.
    said.retain(|line| !line.contains("`volume:csi` was not used"));
    said.retain(|line| {
        !(line.starts_with("fabric: ") && line.contains("`externalIPs` was not used"))
    });
    assert!(said.is_empty(), "{}", said.join("\n"));
    assert!(count >= 30, "{count}");
}

/// Returns a catalog with the sample stack. In this catalog, the given component fills the stack's `chorus` role.
fn among_pebbles(name: &str, component: Vec<u8>) -> (SharedPlugin, Catalog) {
    let mut catalog = Catalog::default();
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        catalog.add_file(&SampleNames::Pebble.plugin(name)).unwrap();
    }
    let plugin = Plugin::from_component(&format!("{name}.wasm"), component).unwrap();
    (catalog.add(plugin), catalog)
}

async fn hostile(name: &str) -> Vec<String> {
    let (plugin, catalog) = among_pebbles(name, hostile_component(name));
    found(&checked(&plugin, &catalog, false).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_that_does_as_it_should_passes_and_one_that_counts_does_not() {
    // The plugin has no license, which causes a warning.
    assert_eq!(
        hostile("good").await,
        ["identity W /license must not be empty"]
    );
    let said = hostile("session_counts").await.join("\n");
    for way in [
        "with a separate session for each call",
        "in a different order",
    ] {
        let line = "rehearsal F  the rendered output for node/";
        said.assert_contains(line);
        said.assert_contains(way);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guests_that_mean_harm_fail_their_check_and_nothing_else() {
    let said = hostile("render_loop").await;
    assert!(
        said.iter()
            .any(|line| line.starts_with("rehearsal F") && line.contains("timed out after 1 s")),
        "{said:?}"
    );
    let said = hostile("forbidden_import").await;
    let wasi = "contract F  the plugin imports wasi:cli/environment@0.2.0, which the host does not provide";
    assert!(said.contains(&wasi.to_owned()), "{said:?}");
    // The host must not start a plugin that violates the contract. If it started `start_loop`, this test would hang.
    for guest in ["start_loop", "missing_export"] {
        let said = hostile(guest).await;
        let fault = "contract F  the component does not export the interface `plugin`".to_owned();
        assert!(said.contains(&fault), "{guest}: {said:?}");
        assert!(
            !said.iter().any(|line| line.starts_with("describe F")),
            "{said:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_section_that_says_otherwise_than_the_plugin_is_found() {
    let mut component = hostile_component("good");
    let text = b"means harm";
    let places: Vec<usize> = (0..component.len() - text.len())
        .filter(|at| component[*at..].starts_with(text))
        .collect();
    // The text appears twice: in the plugin's data, and in the custom section after it.
    assert_eq!(places.len(), 2);
    component[places[1]..][..text.len()].copy_from_slice(b"means well");
    let (plugin, catalog) = among_pebbles("good", component);
    let said = found(&checked(&plugin, &catalog, false).await);
    assert!(
        said.contains(
            &"describe F  the section `chain:descriptor` does not match the result of `describe`"
                .to_owned()
        ),
        "{said:?}"
    );
}

fn command(words: &[&str], home: &Path) -> Command {
    let mut command = launcher::command(home);
    command.args(words).current_dir(home);
    command
}

/// Runs the program, and returns its exit code, stdout and stderr.
fn run(words: &[&str], home: &Path) -> (Option<i32>, String, String) {
    let output = command(words, home).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (
        output.status.code(),
        text(&output.stdout),
        text(&output.stderr),
    )
}

#[test]
fn an_author_sees_a_line_for_each_check() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| SampleNames::Pebble.plugin(name).display().to_string();
    let (talker, stack, chorus) = (path("pebble_talker"), path("pebble"), path("pebble_chorus"));
    let (code, out, said) = run(&["plugin", "check", &talker, &stack, &chorus], home.path());
    assert_eq!(code, Some(0), "{out}\n{said}");
    let lines: Vec<&str> = out.lines().collect();
    assert_eq!(lines.len(), 12, "{out}");
    assert!(
        lines
            .iter()
            .all(|line| line.starts_with("plugin/pebble_talker ") && line.contains(" passed")),
        "{out}"
    );
    assert_eq!(
        lines[0],
        "plugin/pebble_talker contract passed (1.0.0; exports operate, plugin)"
    );
    assert!(
        lines[11].starts_with("plugin/pebble_talker rehearsal passed (pebble first: "),
        "{out}"
    );

    // Without its stack, the plugin is unusable and most checks cannot run.
    let (code, out, said) = run(&["plugin", "check", &talker], home.path());
    assert_eq!(code, Some(1), "{out}\n{said}");
    out.assert_contains("plugin/pebble_talker stack failed");
    said.assert_contains(
        "error: pebble_talker: /stack: stack `pebble` not found\nhint: pass the stack's .wasm file",
    );

    let (code, out, _) = run(
        &["plugin", "check", &talker, &stack, &chorus, "-o", "json"],
        home.path(),
    );
    assert_eq!(code, Some(0));
    let all: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(all["kind"], "PluginCheck");
    assert_eq!(all["passed"], true);
    assert_eq!(all["checks"].as_array().unwrap().len(), 12);

    assert_eq!(run(&["plugin", "check"], home.path()).0, Some(2));
    assert_eq!(run(&["plugin", "check", "nobody"], home.path()).0, Some(1));
}

/// Builds a component that has a descriptor but no working code.
fn described(descriptor: &Value) -> Vec<u8> {
    // Cut off the component's existing plugin sections. If two sections have the same name, the host reads only the first.
    let bare = hostile_component("missing_export");
    let at = bare
        .windows(14)
        .position(|window| window == b"chain:contract")
        .unwrap()
        - 3;
    with_plugin_sections(
        bare[..at].to_vec(),
        CONTRACT_VERSION,
        &descriptor.to_string(),
    )
}

#[test]
fn a_new_version_is_held_against_the_one_before() {
    let home = tempfile::tempdir().unwrap();
    let stamp = |name: &str, change: &dyn Fn(&mut Value)| {
        let bytes = std::fs::read(SampleNames::Pebble.plugin("pebble_chorus")).unwrap();
        let text = section::read(&bytes, section::DESCRIPTOR).unwrap().unwrap();
        let mut descriptor: Value = serde_json::from_slice(text).unwrap();
        change(&mut descriptor);
        let bytes = described(&descriptor);
        let path = home.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path.display().to_string()
    };
    let old = stamp("old.wasm", &|descriptor| {
        descriptor["kept"] = json!([{"name": "seal", "kinds": ["node"], "secret": true}]);
        descriptor["options"] = json!({"properties": {"pace": {"type": "integer"}}});
        descriptor["permissions"] = json!([]);
    });
    let new = stamp("new.wasm", &|descriptor| {
        descriptor["kept"] = json!([]);
        descriptor["options"] = json!({"properties": {"pace": {"type": "string"}}});
        descriptor["permissions"] = json!(["root"]);
    });
    let (code, out, said) = run(&["plugin", "check", &new, "--against", &old], home.path());
    assert_eq!(code, Some(1), "{out}\n{said}");
    out.assert_contains(" against failed");
    said.assert_contains(
        "error: pebble_chorus: /kept: `seal` was removed\nhint: kept items are append-only",
    );
    said.assert_contains("warning: pebble_chorus: /options/properties/pace/type: `pace`: changed from \"integer\" to \"string\"");
    said.assert_contains("warning: pebble_chorus: /permissions: the plugin now requests root");
}

#[test]
fn a_plugin_that_takes_a_flag_of_the_hosts_is_refused_wherever_it_is_loaded() {
    let home = tempfile::tempdir().unwrap();
    let descriptor = json!({"name": "greedy", "stack": "greedy", "series": [],
        "options": {"properties": {"context": {"type": "string"}}}});
    let bytes = described(&descriptor);
    let fault = Plugin::from_component("greedy.wasm", bytes.clone())
        .map(Arc::new)
        .unwrap_err();
    assert!(
        fault
            .with_hints()
            .contains("/options/properties/context in the descriptor conflicts with the built-in flag --context"),
        "{fault}"
    );
    let path = home.path().join("greedy.wasm");
    std::fs::write(&path, bytes).unwrap();
    let path = path.display().to_string();
    for words in [
        vec!["plugin", "check", path.as_str()],
        vec!["plugin", "info", path.as_str()],
        vec![
            "create",
            "--stack",
            path.as_str(),
            "--dry-run=client",
            "-n",
            "x",
        ],
    ] {
        let (code, out, said) = run(&words, home.path());
        assert_eq!(code, Some(1), "{words:?}\n{out}\n{said}");
        assert!(
            said.contains("conflicts with the built-in flag --context"),
            "{words:?}\n{said}"
        );
    }
}
