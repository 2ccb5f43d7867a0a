//! Checks that all nodes share one configuration, that keys are mounted by reference, and that versions compare numerically.

use super::*;
use chain_plugin_sdk::{Content, Source, TestHost};
use quorum_service::facts::PrivacyNode;
use quorum_service::fixture;
use serde_json::{Value, from_str};

const IMAGE: (&str, &str) = ("tessera", "quorumengineering/tessera:24.4.2");

fn session(nodes: u32) -> Tessera {
    Tessera::open(fixture::topology(nodes, 0)).unwrap()
}

fn host(enhanced: bool) -> TestHost {
    TestHost::new().fact(CHAIN, PRIVACY, &json!({"privacyEnhancements": enhanced}))
}

fn config(nodes: u32, image: &str, enhanced: bool) -> Result<Value, Diagnostics> {
    let call = TestHost::call(CHAIN, PRIVACY, &json!({}), &[("tessera", image)]);
    let rendered = session(nodes).render(&host(enhanced).at(&call))?;
    let Content::Bytes(bytes) = &rendered.files[0].content else {
        panic!("no bytes")
    };
    Ok(serde_json::from_slice(bytes).unwrap())
}

#[test]
fn a_key_is_born_once_and_known_by_its_public_half() {
    let host = TestHost::new();
    let call = TestHost::call("node/node0", PRIVACY, &json!({}), &[IMAGE]);
    let first = session(1).provision(&host.at(&call)).unwrap();
    let secret: Vec<(&str, bool)> = first
        .keep
        .iter()
        .map(|item| (item.name.as_str(), item.secret))
        .collect();
    let birth = ("birth.json", false);
    assert_eq!(secret, [(KEY, true), (PUBLIC_KEY, false), birth]);
    let host = host.kept("node/node0", PRIVACY, &first.keep[1..]);
    let again = session(1).provision(&host.at(&call)).unwrap();
    assert_eq!((again.keep.len(), &again.facts), (0, &first.facts));
    let facts: PrivacyNode = from_str(&first.facts).unwrap();
    assert_eq!(facts.public_key.as_bytes(), first.keep[1].bytes);
}

#[test]
fn a_key_that_is_brought_is_kept_and_another_type_of_file_refused() {
    let made = session(1)
        .provision(&TestHost::new().at(&TestHost::call(
            "node/node0",
            PRIVACY,
            &json!({}),
            &[IMAGE],
        )))
        .unwrap();
    let key = String::from_utf8(made.keep[0].bytes.clone()).unwrap();
    let brought = |file: &str| {
        let call = TestHost::call("node/node1", PRIVACY, &json!({"key": file}), &[IMAGE]);
        session(2).provision(&TestHost::new().at(&call))
    };
    let again = brought(&format!("{key}\n")).unwrap();
    assert_eq!((&again.keep, &again.facts), (&made.keep, &made.facts));
    let fault = brought(r#"{"type":"argon2sbox","data":{}}"#).unwrap_err();
    assert_eq!(fault[0].path, "/key");
    assert!(fault[0].message.contains("argon2sbox"));
}

#[test]
fn nodes_of_others_are_peers_where_they_are_reached() {
    let topology = fixture::with_foreign_nodes(PEERS, "192.0.2.7:31001");
    let call = TestHost::call(CHAIN, PRIVACY, &json!({}), &[IMAGE]);
    let rendered = Tessera::open(topology)
        .unwrap()
        .render(&host(true).at(&call))
        .unwrap();
    let Content::Bytes(bytes) = &rendered.files[0].content else {
        panic!("no bytes")
    };
    let config: Value = serde_json::from_slice(bytes).unwrap();
    let peers = json!([{"url": "http://demo-node0:9001"}, {"url": "http://192.0.2.7:31001"}]);
    assert_eq!(config["peer"], peers);
}

#[test]
fn the_configuration_names_every_node_and_no_key() {
    let config = config(3, IMAGE.1, true).unwrap();
    let peers: Vec<&str> = config["peer"]
        .as_array()
        .unwrap()
        .iter()
        .map(|peer| peer["url"].as_str().unwrap())
        .collect();
    assert_eq!(
        peers,
        [
            "http://demo-node0:9001",
            "http://demo-node1:9001",
            "http://demo-node2:9001"
        ]
    );
    assert_eq!(config["features"]["enablePrivacyEnhancements"], true);
    let servers = config["serverConfigs"].as_array().unwrap();
    assert_eq!(servers[1]["serverAddress"], "unix:/run/quorum/tm.ipc");
    assert_eq!(servers[2]["serverAddress"], "http://%TESSERA_HOST%:9001");
    assert_eq!(servers[2]["bindingAddress"], "http://0.0.0.0:9001");
    assert_eq!(
        config["keys"]["keyData"][0]["privateKeyPath"],
        "/etc/quorum/keys/tm.key"
    );
}

#[test]
fn versions_decide_on_shape_and_enhancements_and_must_be_known() {
    assert!(
        config(1, "t:0.7.3", false)
            .unwrap()
            .get("serverConfigs")
            .is_none()
    );
    let fault = config(1, "t:0.10.6", true).unwrap_err();
    assert!(
        fault[0]
            .message
            .contains("does not support privacy enhancements")
    );
    let fault = config(1, "t:latest", true).unwrap_err();
    assert_eq!(fault[0].path, "/version");
    assert!(
        fault[0]
            .hint
            .as_ref()
            .unwrap()
            .contains("--privacy-version")
    );
    for (image, enhanced) in [("t:0.10.6", false), ("t:10.0.0", true), ("t:24.4.2", true)] {
        let call = TestHost::call(CHAIN, PRIVACY, &json!({}), &[("tessera", image)]);
        let configured = session(1).configure(&TestHost::new().at(&call)).unwrap();
        let facts: PrivacyChain = from_str(&configured.facts).unwrap();
        assert_eq!(facts.privacy_enhancements, enhanced, "{image}");
    }
}

#[test]
fn a_nodes_pod_is_the_same_whoever_else_there_is_and_its_key_goes_by_reference() {
    let rendered = |nodes: u32| {
        let call = TestHost::call("node/node0", PRIVACY, &json!({}), &[IMAGE]);
        session(nodes).render(&host(true).at(&call)).unwrap()
    };
    let three = rendered(3);
    assert_eq!(three, rendered(4));
    assert!(three.files.is_empty());
    let keys = three
        .bindings
        .iter()
        .filter_map(|binding| match &binding.source {
            Source::File(from) if from.name == KEY => Some(from.subject.as_str()),
            _ => None,
        });
    assert_eq!(keys.collect::<Vec<_>>(), ["node/node0"]);
}

#[test]
fn the_script_puts_the_nodes_name_in_and_takes_an_old_socket_away() {
    use std::fs;
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::write(at("tessera.sh"), include_str!("tessera.sh")).unwrap();
    fs::write(at("template"), "{\"url\": \"http://%TESSERA_HOST%:9001\"}").unwrap();
    fs::write(at("socket"), "").unwrap();
    pod_shell::stub(at("program"), r#"echo "$*""#);
    let run = || {
        let mut command = pod_shell::file(at("tessera.sh"));
        command.env("TESSERA_HOST", "demo-node1.ns");
        for (name, file) in [
            ("CHAIN_TEMPLATE", "template"),
            ("CHAIN_CONFIG", "config"),
            ("CHAIN_SOCKET", "socket"),
            ("TESSERA_PROGRAM", "program"),
        ] {
            command.env(name, at(file));
        }
        command.output().unwrap()
    };
    let output = run();
    let told = format!("-configfile {}\n", at("config").display());
    assert_eq!(String::from_utf8_lossy(&output.stdout), told);
    assert!(!at("socket").exists());
    let config = fs::read_to_string(at("config")).unwrap();
    assert_eq!(config, "{\"url\": \"http://demo-node1.ns:9001\"}");
    fs::remove_file(at("template")).unwrap();
    assert!(!run().status.success());
}

/// Creates a node with this version and these options. Returns a test host that holds the node's stored items, to simulate a later run.
fn born(version: &str, options: &Value) -> TestHost {
    let image = [("tessera", format!("t:{version}"))];
    let images = [(image[0].0, image[0].1.as_str())];
    let call = TestHost::call("node/node0", PRIVACY, options, &images);
    let made = session(1).provision(&TestHost::new().at(&call)).unwrap();
    host(true).kept("node/node0", PRIVACY, &made.keep)
}

#[test]
fn an_image_that_cannot_read_the_database_is_refused_until_it_was_moved() {
    let render = |host: &TestHost, image: &str, options: &Value| {
        let call = TestHost::call("node/node0", PRIVACY, options, &[("tessera", image)]);
        session(1).render(&host.at(&call))
    };
    for (written, image, works) in [
        ("21.7.0", "t:21.10.2", true),
        ("21.10.2", "t:22.1.0", false),
        ("21.10.2", "t:24.4.2", false),
        ("22.1.0", "t:24.4.1", true),
        ("24.4.1", "t:24.4.2", false),
        ("24.4.2", "t:24.4.2", true),
    ] {
        let host = born(written, &json!({}));
        let rendered = render(&host, image, &json!({}));
        assert_eq!(rendered.is_ok(), works, "{written} {image}");
        if let Err(fault) = rendered {
            let version = image.trim_start_matches("t:");
            let moved = json!({"databaseVersion": version});
            assert_eq!(fault[0].path, "/databaseVersion");
            assert!(render(&host, image, &moved).is_ok());
            let elsewhere = json!({"jdbcUrl": "jdbc:postgresql://db/tm"});
            assert!(render(&host, image, &elsewhere).is_ok());
        }
    }
    // A node from an earlier plugin version has no creation record, and its pod stays the same.
    let before = render(&host(true), IMAGE.1, &json!({})).unwrap();
    assert_eq!(
        before,
        render(&born("24.4.2", &json!({})), IMAGE.1, &json!({})).unwrap()
    );
}

#[test]
fn tls_needs_the_certificates_of_all() {
    let pem = |what: &str| format!("-----BEGIN {what}-----\nAA==\n-----END {what}-----\n");
    let chain = json!({"tlsAuthority": pem("CERTIFICATE")});
    let call = TestHost::call(CHAIN, PRIVACY, &chain, &[IMAGE]);
    let rendered = session(2).render(&host(true).at(&call)).unwrap();
    let Content::Bytes(bytes) = &rendered.files[0].content else {
        panic!("no bytes")
    };
    let config: Value = serde_json::from_slice(bytes).unwrap();
    assert_eq!(config["peer"][1]["url"], "https://demo-node1:9001");
    assert_eq!(config["serverConfigs"][2]["sslConfig"]["tls"], "STRICT");

    let node = json!({"tlsAuthority": pem("CERTIFICATE"), "tlsCertificate": pem("CERTIFICATE")});
    let render = |host: &TestHost| {
        let call = TestHost::call("node/node0", PRIVACY, &node, &[IMAGE]);
        session(2).render(&host.at(&call))
    };
    let with_key = born("24.4.2", &json!({"tlsKey": pem("PRIVATE KEY")}));
    assert_eq!(render(&with_key).unwrap().files.len(), 1);
    let fault = render(&born("24.4.2", &json!({}))).unwrap_err();
    assert_eq!(fault[0].path, "/tlsCertificate");
}

#[test]
fn each_node_has_a_database_of_its_own_and_its_password_arrives_as_it_is() {
    use std::fs;
    let shared = |url: &str| {
        let options = json!({"jdbcUrl": url, "multiplePrivateStates": true});
        let call = TestHost::call(CHAIN, PRIVACY, &options, &[IMAGE]);
        session(2).render(&host(true).at(&call))
    };
    let fault = shared("jdbc:postgresql://db/tm").unwrap_err();
    assert_eq!(fault[0].path, "/jdbcUrl");
    let rendered = shared("jdbc:postgresql://db/{node}").unwrap();
    let Content::Bytes(config) = &rendered.files[0].content else {
        panic!("no bytes")
    };

    let password = r#"a|b&c\d"e/f$g"#;
    let options = json!({"jdbcPassword": format!("{password}\n")});
    let call = TestHost::call("node/node0", PRIVACY, &options, &[IMAGE]);
    let made = session(1).provision(&TestHost::new().at(&call)).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    for item in &made.keep {
        fs::write(at(&item.name), &item.bytes).unwrap();
    }
    fs::write(at("shared"), config).unwrap();
    fs::write(at("settings.sh"), include_str!("settings.sh")).unwrap();
    fs::write(at("start"), "cat \"$CHAIN_TEMPLATE\"\n").unwrap();
    let run = || {
        let output = pod_shell::file(at("settings.sh"))
            .env("TESSERA_NODE", "node0")
            .env("CHAIN_SHARED", at("shared"))
            .env("CHAIN_OWN", at("own"))
            .env("CHAIN_KEYS", folder.path())
            .env("CHAIN_START", at("start"))
            .output()
            .unwrap();
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    let own = run();
    assert_eq!(own["jdbc"]["url"], "jdbc:postgresql://db/node0");
    assert_eq!(own["jdbc"]["password"], password);
    let key = String::from_utf8(made.keep[1].bytes.clone()).unwrap();
    assert_eq!(own["residentGroups"][0]["members"], json!([key]));
    fs::remove_file(at("database.sed")).unwrap();
    assert_eq!(run()["jdbc"]["password"], "");
}
