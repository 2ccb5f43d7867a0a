//! Common mistakes in a new plugin: predictable keys, randomness outside `provision`, and panics.

use chain_model::spec::RawFile;
use chain_rehearsal::TextAssertions as _;

use super::*;

/// Checks the `mistakes` plugin with these options, and returns the findings.
async fn found_with(options: Value) -> Vec<String> {
    let mut catalog = Catalog::default();
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        catalog.add_file(&SampleNames::Pebble.plugin(name)).unwrap();
    }
    let plugin = catalog.add_file(guests::mistakes()).unwrap();
    let file = json!({"spec": {
        "stack": "pebble",
        "nodes": 2,
        "services": {"chorus": {"plugin": "mistakes", "options": options}},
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
    found(&check::check(&subject, &runtime()).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_of_any_length_is_random() {
    for options in [json!({}), json!({"mistake": "long"})] {
        assert_eq!(found_with(options).await, Vec::<String>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_that_does_not_come_from_entropy_is_none() {
    for (mistake, what) in [
        ("constant", "is the same in a chain with different entropy"),
        ("zeros", "is all zeros"),
    ] {
        let said = found_with(json!({"mistake": mistake})).await;
        assert_eq!(said.len(), 2, "one for each node: {said:?}");
        for line in said {
            line.assert_starts_with("rehearsal F  the secret `key` for node/");
            line.assert_ends_with(&format!("{what}, so it is predictable"));
        }
    }
    // Pass a private key as an option. The check must not report this key as predictable: it is the same in every run, but only the user
    // knows it.
    let given = json!({"key": "a key that its owner has had for years"});
    assert_eq!(found_with(given).await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn entropy_outside_of_provision_is_an_error_and_no_zeros() {
    let said = found_with(json!({"mistake": "late"})).await;
    assert_eq!(
        said,
        [
            "rehearsal F  plugin mistakes failed in configure chain: it requested 32 random bytes, but randomness is only available in `provision`"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_is_told_with_its_line() {
    let source = include_str!("../fixtures/mistakes/src/lib.rs");
    let line = source
        .lines()
        .position(|line| line.contains("panic!("))
        .unwrap()
        + 1;
    let said = found_with(json!({"mistake": "panic"})).await;
    assert_eq!(said.len(), 1, "{said:?}");
    let head = "rehearsal F  plugin mistakes failed in provision node/";
    assert!(said[0].starts_with(head), "{said:?}");
    assert!(said[0].contains(": it panicked at "), "{said:?}");
    let place = format!("src/lib.rs:{line}:");
    let (_, why) = said[0].split_once(&place).expect(&said[0]);
    why.assert_contains(": no key for node/");
}

#[test]
fn the_name_of_a_built_in_plugin_is_taken() {
    let built_in = Catalog::built_in().unwrap().known("qbft").unwrap();
    let home = tempfile::tempdir().unwrap();
    let mut descriptor = json!(built_in.descriptor);
    descriptor["summary"] = json!("another one");
    let path = home.path().join("mine.wasm");
    std::fs::write(&path, described(&descriptor)).unwrap();
    let path = path.display().to_string();
    let (code, out, said) = run(&["plugin", "check", &path], home.path());
    assert_eq!(code, Some(1), "{out}\n{said}");
    out.assert_contains("plugin/qbft identity failed");
    let taken =
        "error: qbft: /name: `qbft` is the name of a built-in plugin of stack quorum\nhint: ";
    said.assert_contains(taken);

    // With `--against`, the plugin counts as a newer version of `qbft`, so it may use that name.
    let words = ["plugin", "check", &path, "--against", "qbft"];
    let (_, out, said) = run(&words, home.path());
    assert!(out.contains("plugin/qbft identity passed"), "{out}\n{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_panics_or_returns_a_wrong_shape_fails_the_check() {
    let found = found_with(json!({"mistake": "hook-panic"})).await.concat();
    found.assert_starts_with("rehearsal F /operations/0 hook `status`, when no node responds: ");
    found.assert_contains("it panicked at");
    assert_eq!(
        found_with(json!({"mistake": "hook-shape"})).await,
        [
            "rehearsal F /operations/0 hook `status`, when nodes respond with `{}`: the table has none of the columns HEIGHT as a key"
        ]
    );
}
