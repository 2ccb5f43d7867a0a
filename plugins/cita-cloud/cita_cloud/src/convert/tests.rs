//! Tests the conversion of `service-config.toml`, both as published and with typical user changes.

use super::*;

/// The file as published with `runner_k8s`, including its commented-out entries.
const PUBLISHED: &str = r#"
[[services]]
name = "network"
docker_image = "citacloud/network_p2p"
cmd = "network run -p 50000 -k /network/network-key"
[[services]]
name = "consensus"
docker_image = "citacloud/consensus_raft"
cmd = "consensus run -p 50001"
#[[services]]
#name = "executor"
#docker_image = "citacloud/executor_chaincode"
#cmd = "executor run -p 50002"
[[services]]
name = "executor"
docker_image = "citacloud/executor_evm"
cmd = "executor run -p 50002"
[[services]]
name = "storage"
docker_image = "citacloud/storage_sqlite"
cmd = "storage run -p 50003"
[[services]]
name = "controller"
docker_image = "citacloud/controller_poc"
cmd = "controller run -p 50004"
[[services]]
name = "kms"
docker_image = "citacloud/kms_sm"
cmd = "kms run -p 50005 -k /kms/key_file"
"#;

fn read(text: &str) -> Result<(Value, Vec<String>), Diagnostics> {
    let file = Blob {
        name: "service-config.toml".to_owned(),
        bytes: text.as_bytes().to_vec(),
    };
    let (chain, notes) = Converter::read(SERVICE_CONFIG, vec![file])?;
    let told = notes.into_iter().map(|note| note.message).collect();
    Ok((
        chain_plugin_sdk::serde_json::from_str(&chain).unwrap(),
        told,
    ))
}

fn refused(text: &str) -> String {
    read(text).unwrap_err().remove(0).message
}

#[test]
fn six_services_are_six_roles() {
    let (chain, notes) = read(PUBLISHED).unwrap();
    assert_eq!(
        chain,
        json!({"metadata": {}, "spec": {
            "stack": "cita-cloud", "release": "v4.0.0",
            "services": {
                "network": {"plugin": "network_p2p"}, "consensus": {"plugin": "consensus_raft"},
                "executor": {"plugin": "executor_evm"}, "storage": {"plugin": "storage_sqlite"},
                "controller": {"plugin": "controller_poc"}, "kms": {"plugin": "kms_sm"},
            },
        }})
    );
    assert_eq!(notes.len(), 7, "a tag for each: {notes:#?}");
    assert!(
        notes[0].starts_with(
            "service-config.toml line 4: /services/0/docker_image: an image without a tag"
        ),
        "{notes:#?}"
    );
}

#[test]
fn images_are_those_of_the_file() {
    let text = PUBLISHED
        .replace("citacloud/kms_sm", "citacloud/kms_sm:v4.0.0")
        .replace("citacloud/network_p2p", "registry.example:5000/network_p2p")
        .replace(
            "citacloud/controller_poc",
            "registry.example:5000/own/controller:v4.0.0-2",
        )
        .replace(
            "citacloud/storage_sqlite",
            "citacloud/storage_rocksdb:v6.3.0",
        )
        .replace(
            "citacloud/consensus_raft",
            "citacloud/consensus_raft:v5.0.0",
        )
        .replace("citacloud/executor_evm", "citacloud/executor_evm@sha256:00");
    let (chain, notes) = read(&text).unwrap();
    let image = |role: &str| chain["spec"]["services"][role]["image"].clone();
    assert_eq!(image("kms"), "citacloud/kms_sm:v4.0.0");
    assert_eq!(image("network"), "registry.example:5000/network_p2p");
    assert_eq!(
        image("controller"),
        "registry.example:5000/own/controller:v4.0.0-2"
    );
    assert_eq!(image("storage"), "citacloud/storage_rocksdb:v6.3.0");
    assert_eq!(image("consensus"), "citacloud/consensus_raft:v5.0.0");
    assert_eq!(image("executor"), "citacloud/executor_evm@sha256:00");
    let told: Vec<(&str, &str)> = [
        ("line 4: ", "the latest image"),
        ("line 8: ", "major version 5"),
        ("line 20: ", "is not storage_sqlite"),
        ("line 24: ", "is not controller_poc"),
    ]
    .into();
    for (line, part) in &told {
        let has = |note: &String| note.contains(line) && note.contains(part);
        assert!(notes.iter().any(has), "{line}{part}: {notes:#?}");
    }
    assert_eq!(notes.len(), told.len() + 1, "{notes:#?}");
}

#[test]
fn other_commands_and_keys_have_no_effect() {
    let text =
        PUBLISHED.replace("-p 50003", "-p 50003 -e basic-pd:2379") + "is_need_network_key = true\n";
    let (_, notes) = read(&format!("title = 'mine'\n{text}")).unwrap();
    for part in [
        "line 1: /title: ignored: unknown key",
        "line 22: /services/3/cmd: ignored: the service always starts with `storage run -p 50003`",
        "line 31: /is_need_network_key: ignored: unknown key",
    ] {
        assert!(
            notes.iter().any(|note| note.contains(part)),
            "{part}: {notes:#?}"
        );
    }
}

#[test]
fn a_file_that_the_original_refuses_is_refused_with_its_place() {
    for (text, part) in [
        ("[[services]", "service-config.toml line 1: invalid TOML: "),
        ("", "missing services: network, consensus, executor"),
        (
            &PUBLISHED.replace("\"kms\"", "\"crypto\""),
            "line 27: /services/5/name: unknown service \"crypto\"",
        ),
        (
            &PUBLISHED.replace("\"kms\"", "\"storage\""),
            "line 26: /services/5: the service storage is defined twice",
        ),
        (
            &PUBLISHED.replace("docker_image = \"citacloud/kms_sm\"", ""),
            "/services/5/docker_image: missing required key",
        ),
        (
            &PUBLISHED.replace("name = \"kms\"", ""),
            "/services/5: the service has no name",
        ),
    ] {
        let said = refused(text);
        assert!(said.contains(part), "{part}: {said}");
    }
    let fault = Converter::read("helm", Vec::new()).unwrap_err();
    assert_eq!(fault[0].message, "unknown format helm");
    let fault = Converter::read(SERVICE_CONFIG, Vec::new()).unwrap_err();
    assert_eq!(fault[0].message, "expected one file, got 0");
}

#[test]
fn other_implementations_are_their_plugins_and_a_tikv_keeps_its_place() {
    let text = PUBLISHED
        .replace("citacloud/kms_sm", "citacloud/kms_eth")
        .replace("citacloud/storage_sqlite", "citacloud/storage_tikv")
        .replace("-p 50003", "-p 50003 -e basic-pd:2379");
    let (chain, notes) = read(&text).unwrap();
    let services = &chain["spec"]["services"];
    assert_eq!(services["kms"], json!({"plugin": "kms_eth"}));
    assert_eq!(
        services["storage"],
        json!({"plugin": "storage_tikv", "options": {"endpoints": "basic-pd:2379"}})
    );
    assert!(
        !notes.iter().any(|note| note.contains("ignored")),
        "{notes:#?}"
    );
}

#[test]
fn the_chaincode_executor_keeps_its_image_without_a_warning() {
    for image in ["executor_chaincode", "executor_chaincode:v0.2.0"] {
        let (chain, notes) = read(&PUBLISHED.replace("executor_evm", image)).unwrap();
        let executor = &chain["spec"]["services"]["executor"];
        assert_eq!(executor["image"], format!("citacloud/{image}"));
        assert!(notes.iter().all(|note| !note.contains("/services/2")));
    }
}

#[test]
fn images_of_v5_select_that_release_and_its_plugins() {
    let text = PUBLISHED
        .replace("consensus_raft", "consensus_bft:v5.0.0")
        .replace("controller_poc", "controller:v5.0.0");
    let (chain, notes) = read(&text).unwrap();
    assert_eq!(chain["spec"]["release"], "v5.0.0");
    assert_eq!(
        chain["spec"]["services"]["consensus"]["plugin"],
        "consensus_bft"
    );
    assert!(
        notes.iter().all(|note| !note.contains("will start with")),
        "{notes:#?}"
    );
}
