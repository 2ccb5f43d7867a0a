//! Plugins come from registries, web servers and indexes, whole and as they were meant, or not at all.

use std::os::unix::fs::PermissionsExt as _;

use super::installed::User;
use super::oci_registry::{OciRegistry, digest};
use super::*;

/// A user with a small plugin called `hostile`, and a registry that contains the plugin.
fn pushed() -> (User, OciRegistry, String) {
    let (user, registry) = (User::new(), OciRegistry::start());
    user.write("good.wasm", &hostile_component("good"));
    let artefact = format!("oci://{}/team/hostile:1", registry.address);
    let said = user.run(&format!("plugin push good.wasm {artefact}"));
    assert!(said.starts_with(&format!("{artefact}@sha256:")), "{said}");
    (user, registry, artefact)
}

#[test]
fn what_is_pushed_is_installed_elsewhere_and_updated() {
    let (user, registry, artefact) = pushed();
    let uploads = registry.count("POST");
    assert_eq!(uploads, 2);
    user.run(&format!("plugin push good.wasm {artefact}"));
    assert_eq!(registry.count("POST"), uploads, "the registry has it");

    let other = User::new();
    let said = other.run(&format!("plugin install {artefact}"));
    assert_eq!(said, "plugin/hostile installed\n");
    let shown = other.run("plugin info hostile -o json");
    let shown: Value = serde_json::from_str(&shown).unwrap();
    let component = hostile_component("good");
    assert_eq!(shown["digest"], digest(&component));
    assert_eq!(
        other.run("plugin update hostile"),
        "plugin/hostile unchanged\n"
    );

    let mut newer = component;
    section::append(&mut newer, "build", b"2");
    user.write("newer.wasm", &newer);
    user.run(&format!("plugin push newer.wasm {artefact}"));
    assert_eq!(other.run("plugin update"), "plugin/hostile updated\n");
    let shown = other.run("plugin info hostile -o json");
    assert!(shown.contains(&digest(&newer)), "{shown}");
}

#[test]
fn what_is_missing_cut_or_changed_is_not_installed() {
    let (user, registry, artefact) = pushed();
    let refused = |source: &str, why: &str| {
        let said = user.fails(&format!("plugin install {source}"), 1);
        assert!(said.contains(why), "{said}");
        assert_eq!(said.matches("error:").count(), 1, "{said}");
    };
    let other = format!("oci://{}/team/hostile:2", registry.address);
    refused(&other, "`2` not found in repository `team/hostile`");
    registry.set(|it| it.is_cut = true);
    refused(&artefact, "was interrupted after");
    registry.set(|it| {
        it.is_cut = false;
        for blob in it.blobs.values_mut() {
            blob.reverse();
        }
    });
    refused(&artefact, "digest mismatch for");
    let pinned = format!("{artefact}@{}", digest(b"another"));
    registry.set(|it| {
        let manifest = it.manifests["team/hostile:1"].clone();
        let key = format!("team/hostile:{}", digest(b"another"));
        it.manifests.insert(key, manifest);
    });
    refused(&pinned, "digest mismatch for");
    registry.set(|it| {
        let large = vec![b' '; 2 << 20];
        it.manifests.insert("team/hostile:1".to_owned(), large);
    });
    refused(&artefact, "is larger than the limit of 1 MiB");
    refused("oci://registry.example/x", "the tag is missing");
    assert!(!user.run("plugin list").contains("hostile"));
}

#[test]
fn a_login_is_that_of_docker() {
    let (user, registry, artefact) = pushed();
    registry.set(|it| it.is_closed = true);
    let install = format!("plugin install {artefact}");
    let said = user.fails(&install, 1);
    assert!(said.contains("who are you"), "{said}");
    let hint = format!("hint: docker login {}", registry.address);
    assert!(said.contains(&hint), "{said}");

    let config = |text: &str| {
        std::fs::create_dir_all(user.path(".docker")).unwrap();
        user.write(".docker/config.json", text.as_bytes());
    };
    let address = &registry.address;
    config(&format!(
        r#"{{"auths": {{"{address}": {{"username": "ann", "password": "secret"}}}}}}"#
    ));
    assert_eq!(user.run(&install), "plugin/hostile installed\n");

    // A program that asks for the registry's name, and answers as docker's own do.
    let helper = user.path("docker-credential-mock");
    let script = "#!/bin/sh\nread -r _\necho '{\"Username\": \"ann\", \"Secret\": \"secret\"}'\n";
    std::fs::write(&helper, script).unwrap();
    std::fs::set_permissions(&helper, std::fs::Permissions::from_mode(0o755)).unwrap();
    config(&format!(r#"{{"credHelpers": {{"{address}": "mock"}}}}"#));
    assert_eq!(user.run(&install), "plugin/hostile unchanged\n");
    config(r#"{"credsStore": "none"}"#);
    let said = user.fails(&install, 1);
    let expected = format!("cannot get credentials for {address} from docker-credential-none");
    assert!(said.contains(&expected), "{said}");
}

#[test]
fn an_index_leads_to_a_plugin_and_says_which_it_must_be() {
    let (user, registry) = (User::new(), OciRegistry::start());
    let component = hostile_component("good");
    let file = component.clone();
    registry.set(|it| {
        it.files.insert("/hostile.wasm".to_owned(), file);
    });
    let entry = |digest: &str| {
        let source = format!("http://{}/hostile.wasm", registry.address);
        let entry = format!(
            "summary = \"Means \\u001b[2Jharm\"\nstack = \"pebble\"\nrole = \"chorus\"\n[[versions]]\nversion = \"0.0.0\"\ndigest = \"{digest}\"\nsource = \"{source}\"\n"
        );
        user.write("index/hostile.toml", entry.as_bytes());
    };
    std::fs::create_dir(user.path("index")).unwrap();
    entry(&digest(b"another"));
    assert!(
        user.fails("plugin install hostile", 1)
            .contains("index add")
    );
    assert_eq!(
        user.run("plugin index add acme index"),
        "index/acme added\n"
    );
    let found = user.run("plugin search HARM");
    assert!(found.contains("acme/hostile") && !found.contains('\u{1b}'));
    let said = user.fails("plugin install hostile", 1);
    assert!(said.contains("digest mismatch for"), "{said}");
    entry(&digest(&component));
    assert_eq!(
        user.run("plugin install acme/hostile@0.0.0"),
        "plugin/hostile installed\n"
    );
    let said = user.fails("plugin install hostil", 1);
    assert!(said.contains("did you mean `hostile`?"), "{said}");
    let listed = user.run("plugin index list");
    assert!(listed.contains("acme"), "{listed}");
    user.run("plugin index remove acme");
    assert!(user.path("index/hostile.toml").exists());
}
