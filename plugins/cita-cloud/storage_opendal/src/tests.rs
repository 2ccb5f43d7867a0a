//! Tests the local and cloud backends, and the errors for incomplete object store settings.

use super::*;
use chain_plugin_sdk::serde_json::{Value, from_str};
use chain_plugin_sdk::{Call, TestHost};

const SECRET: &str = "a-key-of-the-store";

fn storage() -> Storage {
    Storage {
        chain: "test-chain".to_owned(),
    }
}

fn call(subject: &str, options: &Value) -> Call {
    TestHost::call(subject, "storage", options, &[("storage", "s:1")])
}

fn s3() -> Value {
    json!({
        "backend": "s3", "endpoint": "http://store.example", "bucket": "b", "region": "r",
        "accessKeyId": "id", "secretAccessKey": format!("{SECRET}\n"),
    })
}

fn section(options: &Value) -> Value {
    let host = TestHost::new();
    let given = storage()
        .provision(&host.at(&call("node/node0", options)))
        .unwrap();
    let facts: Value = from_str(&given.facts).unwrap();
    facts["config"]["storage_opendal"].clone()
}

#[test]
fn a_local_storage_has_an_empty_store_as_cloud_config_writes_it() {
    let section = section(&json!({"backend": "local"}));
    let store = section["cloud_storage"].as_object().unwrap();
    assert_eq!(store.len(), 7);
    assert!(store.values().all(|value| value == ""));
    assert_eq!(
        section["exporter"],
        json!({"base_path": "", "chain_name": "test-chain"})
    );
}

#[test]
fn the_password_of_a_store_is_kept_and_stands_nowhere_else() {
    let host = TestHost::new();
    let given = storage()
        .provision(&host.at(&call("chain", &s3())))
        .unwrap();
    assert_eq!(
        String::from_utf8(given.keep[0].bytes.clone()).unwrap(),
        format!("secret_access_key = \"{SECRET}\"\n")
    );
    assert!(given.keep[0].secret && !given.keep[1].secret);
    let host = TestHost::new().kept("chain", "storage", &given.keep[1..]);
    let again = storage()
        .provision(&host.at(&call("chain", &s3())))
        .unwrap();
    assert_eq!(again.keep.len(), 0);

    let section = section(&s3());
    assert!(!section.to_string().contains(SECRET));
    assert_eq!(section["cloud_storage"]["root"], "test-chain");
    assert_eq!(section["cloud_storage"].get("secret_access_key"), None);
    let rendered = storage()
        .render(&host.at(&call("node/node0", &s3())))
        .unwrap();
    assert_eq!(
        rendered.claims,
        ["opendal/http://store.example/b/test-chain"]
    );
    let pod = &rendered.fragments[0].body;
    assert!(pod.contains("storage_opendal.cloud_storage:/etc/cita-cloud/parts/cloud_storage.toml"));
}

#[test]
fn an_image_that_does_not_export_is_named() {
    let notes = |image: &str| {
        let options = json!({"exporter": "http://bridge.example"});
        let call = TestHost::call("chain", "storage", &options, &[("storage", image)]);
        let given = storage().provision(&TestHost::new().at(&call)).unwrap();
        given.notes.len()
    };
    assert_eq!(notes("m.example/citacloud/storage_opendal:v6.7.3"), 1);
    assert_eq!(notes("own/storage_opendal:v6.7.4"), 0);
}

#[test]
fn half_a_store_is_refused_with_the_field() {
    let refused = |subject: &str, options: Value| {
        let host = TestHost::new();
        let fault = storage()
            .provision(&host.at(&call(subject, &options)))
            .unwrap_err();
        fault[0].path.clone()
    };
    assert_eq!(refused("chain", json!({"bucket": "b"})), "/bucket");
    assert_eq!(refused("chain", json!({"backend": "s3"})), "/endpoint");
    for key in ["secretAccessKey", "region"] {
        let mut without = s3();
        without.as_object_mut().unwrap().remove(key);
        assert_eq!(refused("chain", without), format!("/{key}"));
    }
}
