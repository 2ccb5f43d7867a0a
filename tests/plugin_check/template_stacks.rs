//! Stacks that are made of templates: the samples, their keys and genesis files, and errors.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::signature::Ed25519KeyPair;
use sha2::{Digest as _, Sha256};

use super::installed::User;
use super::*;

/// Returns the files of a sample, by their paths.
fn sample(name: &str) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    guests::collect(
        &Path::new("sample-plugins").join(name),
        Path::new(""),
        &mut files,
    );
    files
}

/// Copies a sample to `./mine`, and replaces texts in its files.
fn copy(user: &User, name: &str, changes: &[(&str, &str)]) {
    let files = sample(name);
    for (old, _) in changes {
        assert!(files.values().any(|text| text.contains(old)), "{old}");
    }
    for (path, text) in files {
        let text = changes
            .iter()
            .fold(text, |text, (old, new)| text.replace(old, new));
        guests::put(&user.path("mine").join(path), text.as_bytes());
    }
}

fn output(user: &User, path: &str) -> String {
    std::fs::read_to_string(user.path("out/demo").join(path)).unwrap()
}

#[test]
fn the_samples_have_the_length_in_the_readme_and_pass_their_checks() {
    let readme = std::fs::read_to_string("README.md").unwrap();
    for (name, limit) in [("anvil", 50), ("cometbft", 130), ("litecoin", 120)] {
        let text: String = sample(name).into_values().collect();
        let lines = text.lines().count();
        assert!(lines <= limit && text.lines().all(|line| line.len() <= 120));
        readme.assert_contains(&format!("takes {lines}"));
        let user = User::new();
        copy(&user, name, &[]);
        user.fails("plugin check ./mine", 0).assert_lacks("warning");
    }
}

#[test]
fn keys_ids_and_the_genesis_fit_together_and_survive_changes() {
    let user = User::new();
    copy(&user, "cometbft", &[]);
    user.run("create demo --stack ./mine --output-dir out");
    let parse = |path: &str| serde_json::from_str::<Value>(&output(&user, path)).unwrap();
    let public_key = |path: &str| {
        let pair = BASE64_STANDARD
            .decode(parse(path)["priv_key"]["value"].as_str().unwrap())
            .unwrap();
        Ed25519KeyPair::from_seed_and_public_key(&pair[..32], &pair[32..]).unwrap();
        pair[32..].to_vec()
    };
    let genesis = parse("genesis.json");
    assert_eq!(genesis["validators"].as_array().unwrap().len(), 4);
    let key = BASE64_STANDARD.encode(public_key("node2/validator_key.json"));
    assert_eq!(genesis["validators"][2]["pub_key"]["value"], key);
    let created: jiff::Timestamp = genesis["genesis_time"].as_str().unwrap().parse().unwrap();
    assert!(
        jiff::Timestamp::now()
            .duration_since(created)
            .abs()
            .as_secs()
            < 3600
    );
    let id = hex::encode(&Sha256::digest(public_key("node1/node_key.json"))[..20]);
    let config = output(&user, "node0/config.toml");
    let peers = toml::from_str::<Value>(&config).unwrap()["p2p"]["persistent_peers"].take();
    let peers: Vec<&str> = peers.as_str().unwrap().split(',').collect();
    assert_eq!(
        (peers.len(), peers[0]),
        (3, &*format!("{id}@demo-node1:26656"))
    );

    copy(&user, "cometbft", &[(r#""power": "1""#, r#""power": "2""#)]);
    user.run("plugin install ./mine");
    user.run("apply demo --accept-plugin cometbft --nodes 5 --output-dir out");
    assert_eq!(parse("node4/genesis.json"), genesis);
    assert_eq!(output(&user, "node0/config.toml"), config);
    output(&user, "node4/config.toml").assert_contains("@demo-node3:");
    // Check the `PodDisruptionBudget`. It covers all five nodes, and allows the eviction of one node.
    output(&user, "../demo.yaml").assert_contains("minAvailable: 4");
}

#[test]
fn a_program_can_write_to_a_stored_file_on_its_volume() {
    let user = User::new();
    copy(&user, "anvil", &[]);
    let manifests = user.run("create demo --stack ./mine --dry-run=client -o yaml");
    manifests.assert_contains("once\t0644\t");
}

#[test]
fn a_changed_genesis_fails_the_comparison_with_the_earlier_version() {
    let user = User::new();
    copy(&user, "cometbft", &[]);
    user.run("plugin build ./mine");
    let check = "plugin check ./mine --against cometbft.wasm";
    copy(
        &user,
        "cometbft",
        &[("keys:\n", "keys:\n  another: {type: random}\n")],
    );
    user.run(check);
    copy(
        &user,
        "cometbft",
        &[("node: {type: ed25519}", "node: {type: p256}")],
    );
    user.fails(check, 1)
        .assert_contains("key `node` changed from ed25519 (hex) to p256 (hex)");
    copy(&user, "cometbft", &[(r#""power": "1""#, r#""power": "2""#)]);
    user.fails(check, 1)
        .assert_contains("`genesis.json` has changed");
    copy(&user, "cometbft", &[]);
    user.write("mine/once/second.json", b"{}");
    user.fails(check, 1).assert_contains("`second.json` is new");

    // `plugin check` must report a changed genesis template in `files/`, because existing chains would render that template again and get a
    // different genesis.
    std::fs::remove_dir_all(user.path("mine/once")).unwrap();
    user.write("mine/files/genesis.json", b"{}");
    user.run("plugin build ./mine");
    user.write("mine/files/genesis.json", b"[]");
    user.fails(check, 1)
        .assert_contains("would get another genesis");
}

#[test]
fn byte_filters_match_published_vectors() {
    let user = User::new();
    copy(&user, "anvil", &[]);
    let vectors = [
        // This test vector is from RFC 4648, section 10.
        ("'Zm9vYmFy' | b64decode | hexencode", "666f6f626172"),
        // This test vector is from draft-msporny-base58, section 5.
        ("'0x0000287fb4cd' | hexdecode | b58encode", "11233QC4"),
        // This test vector is from FIPS 180-2, appendix B.1.
        ("('616263' | hexdecode | sha256)[:16]", "ba7816bf8f01cfea"),
        // The expected value is the function selector of ERC-20's `transfer`.
        ("('transfer(address,uint256)' | keccak256)[:8]", "a9059cbb"),
        ("'00ff' | hexdecode | list", "[0,255]"),
        // This test vector is test case 2 of RFC 4231.
        (
            "('what do ya want for nothing?' | hmac_sha256('Jefe'))[:16]",
            "5bdcc146bf60754e",
        ),
        // The authors' test vector for RIPEMD-160.
        (
            "'abc' | ripemd160",
            "8eb208f7e05d987a9b044a8e98c6b087f15a0bfc",
        ),
    ];
    let template = vectors.map(|(expression, _)| format!("{{{{ {expression} }}}}"));
    user.write("mine/once/vectors", template.join(" ").as_bytes());
    user.run("create demo --stack ./mine --output-dir out");
    assert_eq!(
        output(&user, "vectors"),
        vectors.map(|(_, result)| result).join(" ")
    );
}

#[test]
fn mistakes_are_reported_with_their_line() {
    for (old, new, flags, expected) in [
        (
            "role",
            "role",
            "--nodes 2",
            "this stack runs at most 1 node, but the chain has 2",
        ),
        ("{max: 1}", "{min: 2}", "--nodes 1", "at least 2 nodes"),
        (
            "{max: 1}",
            "{default: 2, max: 1}",
            "",
            "plugin.yaml:6: nodes: expected",
        ),
        (
            "role: stack",
            "role: a\nstack: a",
            "",
            "nodes: only a plugin with `role: stack`",
        ),
        (
            "  height: {method",
            "  heigth: {method",
            "",
            "did you mean `height`?",
        ),
        (
            "method: eth_blockNumber",
            "method: GET",
            "",
            "plugin.yaml:14: requests.height: `method` is a JSON-RPC",
        ),
        (
            "method: eth_blockNumber",
            "path: /a, port: b",
            "",
            "`port` must name an entry of `ports`",
        ),
        (
            "pointer: /result",
            "pointer: result",
            "",
            "must start with `/`",
        ),
        (
            "  receipt:",
            "  peers:",
            "",
            "needs both `send` and `receipt`",
        ),
        ("connect:", "quorum: half\nconnect:", "", "plugin.yaml:21"),
        (
            "| ethaddress }}\":",
            "| hexdecode }}\":",
            "",
            "once/state.json:5: cannot print bytes",
        ),
        (
            "connect:",
            "quorum: 2\nconnect:",
            "",
            "a number must be from 1 to `nodes.min`",
        ),
        ("{{ transaction }}", "{{ tx }}", "", "plugin.yaml:20"),
        (
            "\"storage\": {}}",
            "\"storage\": {}},",
            "",
            "once/state.json: the result is not JSON",
        ),
        (
            "keys.account.publicKey | ethaddress }}\":",
            "(('ff' | hexdecode) ~ 'a') | hexencode }}\":",
            "",
            "`~` cannot join bytes",
        ),
        (
            "kinds: [chain]",
            "replaceable: true",
            "",
            "a key pair cannot be `replaceable`",
        ),
        ("command:", "comand:", "", "did you mean `command`?"),
    ] {
        let user = User::new();
        copy(&user, "anvil", &[(old, new)]);
        user.fails(
            &format!("create demo --stack ./mine --dry-run=client {flags}"),
            1,
        )
        .assert_contains(expected);
    }
}

#[test]
fn a_volume_that_nothing_mounts_is_reported() {
    let user = User::new();
    let volumes = "volumes: [{name: logs, size: 1Gi}, ";
    copy(&user, "cometbft", &[("volumes: [", volumes)]);
    let warning = "no container mounts the volume `logs`";
    let report = user.fails("plugin check ./mine", 0);
    report.assert_contains(warning);
    report.assert_lacks("volume `data`");
    let create = "create demo --stack ./mine --dry-run=client";
    user.fails(create, 0).assert_contains(warning);
}

#[test]
fn a_probe_needs_a_declared_port() {
    let user = User::new();
    copy(
        &user,
        "cometbft",
        &[("/health, port: rpc", "/health, port: web")],
    );
    user.fails("plugin check ./mine", 1)
        .assert_contains("readinessProbe of container cometbft uses the undeclared port `web`");
}

#[test]
fn mistakes_in_authenticated_requests_are_reported() {
    for (old, new, expected) in [
        (
            "~ secrets.password",
            "~ secrets.other",
            "`secrets.other` must name an entry of `keys`",
        ),
        (
            "password, kinds: [chain]",
            "password",
            "with `kinds: [chain]`",
        ),
        (
            "- results.height",
            "- results.hieght",
            "`results.hieght` must be the `name` of an earlier call",
        ),
        (
            "ignoreError:",
            "ignoreErorr:",
            "did you mean `ignoreError`?",
        ),
        (
            "{method: getconnectioncount",
            "{name: a, method: getconnectioncount",
            "only the calls of `send` and `setup`",
        ),
        ("[1, \"{{ facts(", "[1, \"{{ fact(", "plugin.yaml:"),
    ] {
        let user = User::new();
        copy(&user, "litecoin", &[(old, new)]);
        user.fails("create demo --stack ./mine --dry-run=client", 1)
            .assert_contains(expected);
    }
}
