//! Tests the checks of a plugin's output: valid Kubernetes fields, no secrets in readable places, and no unused permissions.

use std::path::PathBuf;
use std::sync::OnceLock;

use chain_model::spec::RawFile;
use chain_rehearsal::TextAssertions as _;

use super::guests::{build_plugins, target};
use super::*;

/// Builds the plugin in `tests/fixtures/careless`. The plugin renders incorrect output on purpose, and its `mistake` option selects the
/// error.
fn careless() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/careless");
        let folder = target().join("sample-plugins");
        build_plugins(&[home], &folder);
        folder.join("careless.wasm")
    })
}

/// Runs all checks on the plugin with this mistake, in a chain of two nodes.
async fn checks_with(mistake: &str) -> Vec<Check> {
    let mut catalog = Catalog::default();
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        catalog.add_file(&SampleNames::Pebble.plugin(name)).unwrap();
    }
    let plugin = catalog.add_file(careless()).unwrap();
    let file = json!({"spec": {
        "stack": "pebble",
        "nodes": 2,
        "services": {"chorus": {"plugin": "careless", "options": {"mistake": mistake}}},
    }});
    let chain = RawFile {
        path: "chain.yaml".into(),
        text: file.to_string(),
    };
    let subject = CheckedPlugin {
        plugin: &plugin,
        catalog: &catalog,
        against: None,
        chain: Some(&chain),
    };
    check::check(&subject, &runtime()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_in_an_object_is_told_once_with_its_path() {
    for (mistake, what, told) in [
        (
            "field",
            "pod",
            "spec.containers[careless].imagePullpolicy: unknown field; did you mean `imagePullPolicy`?",
        ),
        (
            "missing",
            "pod",
            "spec.containers[careless].ports[sing].containerPort is required",
        ),
        (
            "type",
            "Service",
            "spec.ports[0].port: expected a 32-bit integer, found a string",
        ),
    ] {
        let said = found(&checks_with(mistake).await);
        assert_eq!(said.len(), 1, "{said:?}");
        let head = format!("rehearsal F  the {what} of node/");
        assert!(said[0].starts_with(&head), "{said:?}");
        assert!(said[0].ends_with(&format!(": {told}")), "{said:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_that_others_can_read_is_found_wherever_it_stands() {
    for (mistake, place, secret) in [
        (
            "environment",
            "spec.containers[careless].env[SEED].value",
            "the secret `seed` of chorus for node/",
        ),
        (
            "annotation",
            "metadata.annotations.example.com/seed",
            "random bytes generated for node/",
        ),
        (
            "log",
            "a message shown to users",
            "random bytes generated for node/",
        ),
    ] {
        let said = found(&checks_with(mistake).await);
        assert_eq!(said.len(), 2, "one for each node: {said:?}");
        for line in said {
            line.assert_starts_with("rehearsal F  ");
            let told = format!("{place} contains {secret}");
            line.assert_contains(&told);
            line.assert_ends_with(" (hex)");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_permission_that_nothing_used_is_named_and_one_that_is_used_is_not() {
    let checks = checks_with("").await;
    assert_eq!(
        found(&checks),
        ["rehearsal W /permissions/0 `hostPath` was not used in the rehearsal"]
    );
    // The fields of a custom resource cannot be checked, because its schema is unknown.
    let detail = &checks.last().unwrap().detail;
    let skipped = ", fields of PodMonitor of monitoring.coreos.com/v1 not checked";
    detail.assert_ends_with(skipped);

    let said = found(&checks_with("folder of the node").await);
    assert_eq!(said, Vec::<String>::new());
}
