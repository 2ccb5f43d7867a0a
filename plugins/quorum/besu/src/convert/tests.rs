use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::*;

const GENESIS: &str =
    include_str!("../../../../../tests/fixtures/quorum/besu-genesis-release.yaml");
const RELEASE: &str = include_str!("../../../../../tests/fixtures/quorum/besu-release.yaml");

fn release(number: u8) -> String {
    let key = STANDARD.encode(format!("{number:064x}"));
    let text = RELEASE.replace("RELEASE", &format!("v{number}"));
    text.replace("NODE_KEY", &key)
}

fn read(texts: &[&str]) -> Result<(Value, Diagnostics), Diagnostics> {
    let blob = |text: &&str| Blob {
        name: "file".to_owned(),
        bytes: text.as_bytes().to_vec(),
    };
    let (chain, notes) = <Besu as Convert>::read(CONFIG_FILE, texts.iter().map(blob).collect())?;
    Ok((serde_json::from_str(&chain).unwrap(), notes))
}

fn convert_file(text: &str) -> Result<(Value, Diagnostics), Diagnostics> {
    read(&[text])
}

fn messages(notes: &Diagnostics) -> String {
    let lines: Vec<&str> = notes.iter().map(|note| note.message.as_str()).collect();
    lines.join("\n")
}

#[test]
fn each_node_keeps_its_key_volume_image_and_storage_format() {
    let forest = release(5).replace("p2p-port=30303", "data-storage-format=\"FOREST\"");
    let (chain, notes) = read(&[GENESIS, &release(1), &release(2), &forest]).unwrap();
    let spec = &chain["spec"];
    let client = &spec["services"]["client"];
    assert_eq!(client["image"], "hyperledger/besu:24.12.1");
    assert_eq!(client["env"], json!([{"name": "TZ", "value": "UTC"}]));
    assert_eq!(client["options"]["storageFormat"], "bonsai");
    assert_eq!(client["options"]["minGasPrice"], 0);
    assert_eq!(
        client["options"]["extraArgs"],
        json!([
            "--max-peers=40",
            "--revert-reason-enabled=true",
            "--rpc-http-api=ETH,NET,ADMIN,DEBUG,QBFT,TRACE"
        ])
    );
    assert_eq!(client["options"].get("bootnodes"), None);
    assert_eq!(spec["services"]["consensus"]["plugin"], "qbft");
    assert_eq!(spec["nodeClaims"]["v2"], "data-besu-node-v2-0");
    assert_eq!(spec["storage"]["size"], "20Gi");
    let key = |number: u8| format!("{number:064x}");
    assert_eq!(
        spec["nodes"][0],
        json!({"name": "v1", "services": {"client": {"options": {"nodeKey": key(1)}}}})
    );
    assert_eq!(
        spec["nodes"][2],
        json!({
            "name": "v5",
            "options": {"validator": false},
            "services": {"client": {"options": {"nodeKey": key(5), "storageFormat": "forest"}}},
        })
    );
    assert_eq!(
        spec["patches"][0]["patch"]["spec"]["template"]["metadata"]["labels"],
        json!({"app.kubernetes.io/release": "v1"})
    );
    assert!(messages(&notes).contains("rpc-http-api=PRIV"));
}

#[test]
fn a_node_with_a_secret_store_keeps_its_class_and_service_account() {
    let with_store = |number| {
        let csi =
            "csi: {driver: secrets-store.csi.k8s.io, volumeAttributes: {secretProviderClass: own}}";
        let text = release(number).replace(
            &format!("secret: {{secretName: besu-node-v{number}-keys}}"),
            csi,
        );
        text.replace(
            "          volumes:",
            "          serviceAccountName: quorum-sa\n          volumes:",
        )
    };
    let (chain, notes) = read(&[GENESIS, &with_store(1)]).unwrap();
    let options = &chain["spec"]["nodes"][0]["services"]["client"]["options"];
    assert_eq!(
        [&options["secretProviderClass"], &options["keyFileName"]],
        ["own", "nodekey"]
    );
    assert!(
        options["publicKey"]
            .as_str()
            .unwrap()
            .starts_with("79be667e")
    );
    assert_eq!(options.get("nodeKey"), None);
    assert_eq!(
        chain["spec"]["patches"][0]["patch"]["spec"]["template"]["spec"]["serviceAccountName"],
        "quorum-sa"
    );
    assert!(!messages(&notes).contains("private keys"));
    let refusal = read(&[GENESIS, &with_store(2)]).unwrap_err();
    assert!(messages(&refusal).contains("its public key is not in its node list"));
}

#[test]
fn a_listed_peer_of_another_operator_becomes_a_bootnode() {
    let (chain, _) = read(&[GENESIS, &release(2)]).unwrap();
    let bootnodes = &chain["spec"]["services"]["client"]["options"]["bootnodes"];
    assert!(
        bootnodes[0]
            .as_str()
            .unwrap()
            .starts_with("enode://79be667e")
    );
}

#[test]
fn one_run_names_every_node_that_cannot_move() {
    let sidecar = "containers:\n            - {name: tessera, image: tessera}";
    let faults = read(&[
        GENESIS,
        &release(1).replace("containers:", sidecar),
        &release(2).replace("p2p-port=30303", "p2p-port=30304"),
        &release(3).replace("exec /opt", "./prepare.sh; exec /opt"),
        &release(4).replace("kind: Secret", "kind: Other"),
        &release(5).replace("mountPath: /data}", "mountPath: /data, subPath: a}"),
    ]);
    assert_eq!(
        messages(&faults.unwrap_err()),
        "statefulset/besu-node-v1 has the container tessera, which the chain cannot run\n\
         statefulset/besu-node-v2 sets p2p-port to other than Besu's default ports\n\
         statefulset/besu-node-v3 runs a script that does more than start Besu\n\
         statefulset/besu-node-v4 needs the Secret with its node key, which the objects do not include\n\
         statefulset/besu-node-v5 does not keep its data at the root of a PVC"
    );
}

#[test]
fn a_configuration_file_becomes_options_and_arguments() {
    let (chain, notes) = convert_file(
        "data-path='/d'\nminer-enabled=false\nlogging='DEBUG'\n[TxPool]\ntx-pool-price-bump=0\n\
         [Rpc]\nrpc-ws-enabled=false\nrpc-http-port=9000\nXplugins-external-enabled=true",
    )
    .unwrap();
    assert_eq!(
        chain["spec"]["services"]["client"]["options"],
        json!({"logging": "debug", "ws": false, "extraArgs": ["--Xplugins-external-enabled=true"]})
    );
    let text = messages(&notes);
    for key in [
        "data-path",
        "miner-enabled",
        "rpc-http-port",
        "tx-pool-price-bump",
    ] {
        assert!(text.contains(&format!("ignoring {key}:")), "{text}");
    }
}

#[test]
fn an_error_does_not_quote_the_file() {
    let faults = convert_file("logging='INFO'\npassword=hunter2\n").unwrap_err();
    let text = messages(&faults);
    assert!(
        text.starts_with("invalid TOML in line 2") && !text.contains("hunter2"),
        "{text}"
    );
}

#[test]
fn a_node_gains_no_administrative_api() {
    let with = |index, apis| release(index).replace(r#""ADMIN", "DEBUG", "QBFT", "#, apis);
    let lists = [release(1), with(2, ""), with(3, r#""QBFT", "#)];
    let (chain, _) = read(&[GENESIS, &lists[0], &lists[1], &lists[2]]).unwrap();
    let spec = &chain["spec"];
    assert_eq!(spec["options"]["rpcAdmin"], true);
    assert_eq!(
        json!([0, 1, 2].map(|index| &spec["nodes"][index]["options"]["rpcApis"])),
        json!([
            null,
            ["eth", "net", "trace"],
            ["eth", "net", "qbft", "trace"]
        ])
    );
}

#[test]
fn the_proxy_serves_the_harmless_apis_of_a_configuration_file() {
    let file =
        "rpc-http-enabled=true\nrpc-http-host='0.0.0.0'\nrpc-http-api=['ETH', 'TRACE', 'ADMIN']";
    let apis = |file: &str| convert_file(file).unwrap().0["spec"]["options"]["rpcApis"].take();
    assert_eq!(apis(file), json!(["eth", "net", "web3", "txpool", "trace"]));
    assert_eq!(apis(&file.replace("0.0.0.0", "127.0.0.1")), Value::Null);
}

const ACCOUNT: &str = "0xfe3b557e8fb62b89f4916b721be55ceb828dbd73";
const ENABLED: &str = "--permissions-accounts-config-file-enabled=true";

/// Returns a release with more lines in its configuration file.
fn with_settings(number: u8, lines: &[&str]) -> String {
    release(number).replace("privacy-enabled=false", &lines.join("\n        "))
}

fn client_options(texts: &[&str]) -> Value {
    read(texts).unwrap().0["spec"]["services"]["client"]["options"].take()
}

#[test]
fn the_account_list_comes_from_a_file_or_the_objects_and_is_never_lost() {
    let lines = [
        &ENABLED[2..],
        "permissions-accounts-config-file='/data/list.toml'",
    ];
    let node = with_settings(1, &lines);
    let options = client_options(&[GENESIS, &node]);
    assert_eq!(options.get("allowedAccounts"), None);
    assert!(options["extraArgs"].to_string().contains(ENABLED));

    let file = format!("accounts-allowlist=['{}']", ACCOUNT.replace('f', "F"));
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "list"}, "data": {"list.toml": file}});
    let volume = "volumes:\n            - {name: list, configMap: {name: list}}";
    let (map, with_volume) = (map.to_string(), node.replace("volumes:", volume));
    for texts in [
        [file.as_str(), GENESIS, &node],
        [GENESIS, &map, &with_volume],
    ] {
        let options = client_options(&texts);
        assert_eq!(options["allowedAccounts"], json!([ACCOUNT]));
        assert!(!options["extraArgs"].to_string().contains("permissions"));
    }
    assert_eq!(
        client_options(&[&file]),
        json!({"allowedAccounts": [ACCOUNT]})
    );
}

#[test]
fn a_node_list_becomes_permissioned() {
    let file = "permissions-nodes-config-file-enabled=true\nmax-peers=25";
    assert_eq!(client_options(&[file]), json!({"permissioned": true}));
}

#[test]
fn scratch_volumes_and_the_files_of_disabled_features_are_not_needed() {
    let key = "rpc-http-authentication-jwt-public-key-file='/jwt/key.pem'";
    let with_volume = |node: String, path: &str, source: &str| {
        let mount = format!("volumeMounts:\n                - {{name: more, mountPath: {path}}}");
        let volume = format!("volumes:\n            - {{name: more, {source}}}");
        let node = node
            .replace("volumeMounts:", &mount)
            .replace("volumes:", &volume);
        read(&[GENESIS, &node])
            .map(drop)
            .map_err(|faults| messages(&faults))
    };
    let secret = "secret: {secretName: jwt}";
    assert_eq!(with_volume(release(1), "/tmp", "emptyDir: {}"), Ok(()));
    assert_eq!(
        with_volume(with_settings(1, &[key]), "/jwt", secret),
        Ok(())
    );
    let enabled = with_settings(1, &[key, "rpc-http-authentication-enabled=true"]);
    let faults = with_volume(enabled, "/jwt", secret).unwrap_err();
    assert!(
        faults.contains("mounts /jwt") && faults.contains("RPC authentication"),
        "{faults}"
    );
}

#[test]
fn a_script_keeps_repeated_flags_and_may_not_compute_settings() {
    let with = |flags| release(1).replace("--Xdns-enabled=true", flags);
    let node = with("--p2p-host=$POD_IP --metrics-category=JVM --metrics-category=RPC");
    let arguments = client_options(&[GENESIS, &node])["extraArgs"].to_string();
    assert!(
        arguments.contains("--metrics-category=JVM,RPC"),
        "{arguments}"
    );
    for flags in ["$MORE", "--logging=$LEVEL", "@arguments.txt"] {
        assert!(read(&[GENESIS, &with(flags)]).is_err(), "{flags}");
    }
}
