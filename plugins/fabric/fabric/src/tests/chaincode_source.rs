//! Chaincode whose source, collections and indexes come from local files.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::extra::{self, Chaincode, Language, Server};
use fabric_service::kind;
use serde_json::{Value, json};

use super::expand::spec;
use crate::expand::expand;

const INDEX: &str = r#"{"index": {"fields": ["owner"]}, "type": "json"}"#;
const COLLECTIONS: &str =
    r#"[{"name": "prices", "policy": "OR('Org1MSP.member')", "blockToLive": 3}]"#;

fn expanded(entry: &Value, existing: &[Subject]) -> Result<Vec<Subject>, Diagnostics> {
    let mut entry = entry.clone();
    entry["name"] = json!("basic");
    let kinds = json!({"orgs": 1, "peers": 1, "channels": ["trade"], "chaincodes": [entry]});
    expand(&spec(&kinds, &json!({})), existing, &BTreeMap::new(), 5)
}

fn chaincode(entry: &Value) -> Chaincode {
    let subjects = expanded(entry, &[]).unwrap();
    let found = subjects.iter().find(|found| found.kind == kind::CHAINCODE);
    extra::of(found.unwrap()).unwrap()
}

fn servers(subjects: &[Subject]) -> Vec<Server> {
    let servers = subjects.iter().filter(|found| found.kind == kind::SERVER);
    servers.map(|server| extra::of(server).unwrap()).collect()
}

fn folder(files: &Value) -> Value {
    json!({"digest": "aa", "files": files})
}

fn index_paths(chaincode: &Chaincode) -> Vec<String> {
    let indexes = chaincode.packaged_indexes().into_iter();
    indexes
        .map(|index| format!("{}/{}", index.collection.unwrap_or_default(), index.name))
        .collect()
}

#[test]
fn the_manifest_decides_the_language() {
    for (files, language) in [
        (json!({"go.mod": ""}), Language::Go),
        (json!({"package.json": "{}"}), Language::Node),
        (json!({"pom.xml": ""}), Language::Maven),
        (json!({"build.gradle": "", "pom.xml": ""}), Language::Gradle),
        (json!({"build.gradle.kts": ""}), Language::Gradle),
        (json!({"go.mod": "", "package.json": "{}"}), Language::Go),
    ] {
        let source = chaincode(&json!({"source": folder(&files)})).source;
        assert_eq!(source.unwrap().language, language);
    }
}

#[test]
fn an_edit_starts_a_server_for_a_new_package_beside_the_old_one() {
    let entry = |digest: &str| json!({"source": {"digest": digest, "files": {"go.mod": ""}}});
    let first = expanded(&entry("aa"), &[]).unwrap();
    assert_eq!(expanded(&entry("aa"), &first).unwrap(), first);
    let edited = servers(&expanded(&entry("bb"), &first).unwrap());
    let summary: Vec<_> = edited
        .iter()
        .map(|server| {
            let digest = server.source.as_ref().unwrap().digest.as_str();
            (server.address.as_str(), digest, server.draining)
        })
        .collect();
    assert_eq!(
        summary,
        [("basic--b:9999", "bb", false), ("basic:9999", "aa", true)]
    );
    assert!(edited[0].label.starts_with("basic_1.0_"));
    assert_ne!(edited[0].label, edited[1].label);
}

#[test]
fn collections_and_indexes_come_from_the_source_unless_the_entry_has_them() {
    let source = folder(&json!({
        "go.mod": "",
        "collections_config.json": COLLECTIONS,
        "META-INF/statedb/couchdb/indexes/owner.json": INDEX,
        "META-INF/statedb/couchdb/indexes/README.md": "text",
        "META-INF/statedb/couchdb/collections/prices/indexes/bid.json": INDEX,
    }));
    let whole = chaincode(&json!({"source": source}));
    assert_eq!(whole.collections[0].block_to_live, 3);
    assert_eq!(index_paths(&whole), ["/owner.json", "prices/bid.json"]);

    let own = json!({"index": {"fields": ["size"]}});
    let replaced =
        chaincode(&json!({"source": source, "collections": [], "indexes": {"owner": own}}));
    assert_eq!(index_paths(&replaced), ["/owner.json"]);
    assert_eq!(replaced.indexes["owner"], own);
    // When an operation rewrites the spec, the spec must still refer to the files. It must not contain a copy of their content.
    assert_eq!(
        whole.file_keys,
        Some(json!({"name": "", "source": {"digest": "aa"}}))
    );
}

#[test]
fn an_image_takes_collections_and_indexes_from_files() {
    let indexes = json!({"statedb/couchdb/collections/prices/indexes/bid.json": INDEX});
    let entry =
        json!({"image": "basic:1", "collectionsFile": COLLECTIONS, "metaInf": folder(&indexes)});
    assert_eq!(index_paths(&chaincode(&entry)), ["prices/bid.json"]);
}

#[test]
fn an_error_names_the_key_and_the_file() {
    let with =
        |name: &str, text: &str| json!({"source": folder(&json!({"go.mod": "", name: text}))});
    for (entry, key, text) in [
        (
            json!({"source": folder(&json!({}))}),
            "source",
            "no go.mod, package.json, pom.xml, build.gradle or",
        ),
        (
            json!({"source": folder(&json!({"go.mod": ""})), "image": "basic:1"}),
            "source",
            "both `source` and `image`",
        ),
        (
            json!({"image": "basic:1", "collections": [], "collectionsFile": "[]"}),
            "collectionsFile",
            "both `collections` and `collectionsFile`",
        ),
        (
            with("collections_config.json", "[{\"nam\": 1}]"),
            "source",
            "invalid collections_config.json: unknown field `nam`",
        ),
        (
            with("META-INF/statedb/couchdb/indexes/a.json", "{}"),
            "source",
            "indexes/a.json: expected a JSON object with a key `index`",
        ),
        (
            with("META-INF/statedb/couchdb/a.json", INDEX),
            "source",
            "an index must be in",
        ),
        (json!({"image": "./basic"}), "image", "is a path"),
    ] {
        let error = expanded(&entry, &[]).unwrap_err().remove(0);
        assert_eq!(error.path, format!("/chaincodes/0/{key}"));
        assert!(error.message.contains(text), "{}", error.message);
    }
}

#[test]
fn indexes_beside_the_main_package_are_used() {
    let mut files = json!({
        "go.mod": "",
        "META-INF/statedb/couchdb/indexes/module.json": INDEX,
        "cmd/META-INF/statedb/couchdb/indexes/main.json": INDEX,
        "cmd/collections_config.json": COLLECTIONS,
    });
    let module = chaincode(&json!({"source": folder(&files)}));
    assert_eq!(index_paths(&module), ["/main.json", "/module.json"]);
    assert!(module.collections.is_empty());

    files[".chain-go"] = json!("cmd/\n\noff\n");
    let package = chaincode(&json!({"source": folder(&files)}));
    assert_eq!(index_paths(&package), ["/main.json"]);
    assert_eq!(package.collections.len(), 1);
    assert_eq!(package.source.unwrap().language, Language::GoProject);
}

#[test]
fn a_java_module_has_its_own_indexes_and_collections() {
    let files = json!({
        ".chain-java": "b/\n\nb/\nmaven\n",
        "package.json": "{}",
        "META-INF/statedb/couchdb/indexes/project.json": INDEX,
        "b/src/main/resources/META-INF/statedb/couchdb/indexes/first.json": INDEX,
        "b/config/META-INF/statedb/couchdb/indexes/second.json": INDEX,
        "b/collections_config.json": COLLECTIONS,
    });
    let module = chaincode(&json!({"source": folder(&files)}));
    assert_eq!(index_paths(&module), ["/first.json", "/second.json"]);
    assert_eq!(module.collections.len(), 1);
    assert_eq!(module.source.unwrap().language, Language::Maven);
}
