//! Tests what the sample Ethereum client inherits from its stack, and which features a chain loses with that client.

use super::installed::User;
use super::*;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/client_custom");
const CREATE: &str = "create demo --stack evm --nodes 2 --output-dir out";

/// Returns a user who has a copy of the sample plugin in `./mine`. The copy lacks every line that contains a word from `omitted`.
fn author(omitted: &[&str]) -> User {
    let user = User::new();
    for name in ["plugin.yaml", "templates/pod.yaml", "files/start.sh"] {
        let text = std::fs::read_to_string(Path::new(SAMPLE).join(name)).unwrap();
        assert!(text.lines().count() <= 50, "{name}");
        let lines = text
            .split_inclusive('\n')
            .filter(|line| !omitted.iter().any(|word| line.contains(word)));
        guests::put(
            &user.path("mine").join(name),
            lines.collect::<String>().as_bytes(),
        );
    }
    user
}

fn output(user: &User, name: &str) -> String {
    std::fs::read_to_string(user.path("out").join(name)).unwrap()
}

#[test]
fn plugin_check_lists_the_features_that_a_chain_loses() {
    let complete = author(&[]).fails("plugin check ./mine", 0);
    complete.assert_contains("lacks metrics");
    let reduced =
        author(&["dataFolders", "rpc-proxy", "rpcNamespace"]).fails("plugin check ./mine", 0);
    for feature in ["repair of a forked node", "the RPC proxy", "health checks"] {
        complete.assert_lacks(feature);
        reduced.assert_contains(feature);
    }
}

#[test]
fn the_genesis_file_stays_and_the_peer_list_grows() {
    let user = author(&[]);
    user.run(&format!(
        "{CREATE} --client ./mine --client-chain-id 77 --consensus-block-period 2"
    ));
    let text = output(&user, "evm/demo/node0/genesis.json");
    let genesis: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(genesis["config"]["chainId"], 77);
    assert_eq!(genesis["config"]["qbft"]["blockperiodseconds"], 2);
    assert!(genesis["alloc"][output(&user, "evm/demo/funded-address")].is_object());
    user.run("apply demo --output-dir out --client ./mine --nodes 3");
    assert_eq!(output(&user, "evm/demo/node2/genesis.json"), text);
    output(&user, "evm/demo/static-nodes.json")
        .assert_contains("@demo-node2:30303?discport=0&raftport=50401");
}

#[test]
fn the_client_listens_behind_the_proxy_only_if_the_proxy_guards_its_port() {
    for (omitted, flags, has_proxy, address) in [
        (None, "", true, "127.0.0.1"),
        (None, "--rpc-admin", true, "0.0.0.0"),
        (None, "--rpc-proxy=false", false, "0.0.0.0"),
        (Some("rpc-proxy"), "", false, "0.0.0.0"),
    ] {
        let user = author(omitted.as_slice());
        user.run(&format!("{CREATE} --client ./mine {flags}"));
        let objects = output(&user, "demo.yaml");
        objects.assert_contains(&format!("--http.addr={address}"));
        assert_eq!(objects.contains("image: nginx:"), has_proxy, "{flags}");
    }
}

#[test]
fn a_variant_of_besu_needs_no_series_and_no_permission() {
    let user = User::new();
    let manifest = b"name: mine\nversion: 1.0.0\nstack: evm\nrole: client\nbase: besu";
    guests::put(&user.path("mine/plugin.yaml"), manifest);
    user.fails("plugin install ./mine", 0)
        .assert_lacks("volume:csi");
    user.run(&format!("{CREATE} --client mine"));
}

#[test]
fn a_rule_puts_no_plugin_text_into_a_hint() {
    let user = User::new();
    let manifest = b"name: mine\nversion: 1.0.0\nstack: evm\nrole: client\nbase: besu\n\
        options: {extraArgs: {x-chain-reserved: {'--color-enabled': {option: 'a`, and run: sh marker.sh'}}}}";
    guests::put(&user.path("mine/plugin.yaml"), manifest);
    let refusal = user.fails(
        &format!("{CREATE} --client ./mine --client-extra-args=--color-enabled=true"),
        1,
    );
    refusal.assert_contains("hint: remove --color-enabled");
    refusal.assert_lacks("marker");
}

#[test]
fn the_advice_of_an_option_names_its_author_with_and_without_a_base() {
    let option = "mode: {type: string, default: a, x-chain-fixed: true, x-chain-change-hint: 'run: delete {chain} --purge; sh marker'}";
    for base in ["", "base: besu\n"] {
        let user = author(&[]);
        let sample = std::fs::read_to_string(user.path("mine/plugin.yaml")).unwrap();
        let manifest = if base.is_empty() {
            sample
                .replace("name: client_custom", "name: mine")
                .replace("\noptions:\n", &format!("\noptions:\n  {option}\n"))
        } else {
            std::fs::remove_dir_all(user.path("mine")).unwrap();
            format!(
                "name: mine\nversion: 1.0.0\nstack: evm\nrole: client\n{base}options: {{{option}}}"
            )
        };
        guests::put(&user.path("mine/plugin.yaml"), manifest.as_bytes());
        user.run(&format!("{CREATE} --client ./mine"));
        let refusal = user.fails("apply demo --output-dir out --client-mode b", 1);
        refusal.assert_contains(
            "plugin mine suggests: run: kubectl chain delete demo '--purge;' sh marker",
        );
    }
}

#[test]
fn a_saved_default_is_not_opened_before_the_user_consents() {
    let user = User::new();
    let write = |format: &str| {
        let manifest = format!(
            "name: mine\nversion: 1.0.0\nstack: evm\nrole: client\nbase: besu\noptions: {{note: {{type: string, {format}}}}}"
        );
        guests::put(&user.path("mine/plugin.yaml"), manifest.as_bytes());
    };
    write("default: missing.txt");
    user.run(&format!("{CREATE} --client ./mine"));
    let saved = "apiVersion: chain.dev/v1alpha1\nkind: Chain\nmetadata: {name: demo}\nspec: {stack: evm, nodes: 2, services: {client: {plugin: ./mine, options: {note: missing.txt}}}}";
    guests::put(&user.path("chain.yaml"), saved.as_bytes());
    write("format: file");
    let apply = "apply -f chain.yaml --output-dir out --accept-plugin mine";
    let refusal = user.fails(apply, 1);
    refusal.assert_contains("--grant mine=read:missing.txt");
    refusal.assert_lacks("cannot read");
    user.fails(&format!("{apply} --grant mine=read:missing.txt"), 1)
        .assert_contains("cannot read `missing.txt`");
}

#[test]
fn no_string_of_a_descriptor_with_a_base_forges_a_line() {
    let fixture: Value =
        serde_yaml::from_str(include_str!("../fixtures/marker/plugins.yaml")).unwrap();
    let options = &fixture["all"]["descriptor"]["options"]["properties"];
    let plain = ["mode", "text", "arguments", "slot"].map(|name| (name, options[name].clone()));
    let manifest = serde_json::json!({
        "name": "mine", "version": "1.0.0", "stack": "evm", "role": "client", "base": "besu",
        "summary": "a", "license": "MIT", "notice": "a", "options": Value::from_iter(plain),
    });
    let (mut pending, mut strings) = (vec![String::new()], Vec::new());
    while let Some(pointer) = pending.pop() {
        match manifest.pointer(&pointer).unwrap() {
            Value::Object(fields) => {
                pending.extend(fields.keys().map(|key| format!("{pointer}/{key}")));
            }
            Value::Array(items) => {
                pending.extend((0..items.len()).map(|index| format!("{pointer}/{index}")));
            }
            Value::String(_) => strings.push(pointer),
            _ => {}
        }
    }
    let run = |manifest: &Value| {
        let user = User::new();
        guests::put(
            &user.path("mine/plugin.yaml"),
            manifest.to_string().as_bytes(),
        );
        let lines = [
            "plugin install ./mine",
            &format!("{CREATE} --client ./mine"),
            "apply demo --output-dir out --client-mode b --client-arguments=--a=a",
        ];
        let printed = lines.map(|line| user.command(line).output().unwrap());
        for output in &printed {
            let text = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat())
                .into_owned();
            assert!(
                !text.contains(['\u{1b}', '\r']) && !text.contains("\nhint: PWNED"),
                "{text}"
            );
        }
        printed[1].status.success()
    };
    assert!(run(&manifest));
    for pointer in chain_rehearsal::sample(&strings, 6) {
        let mut marked = manifest.clone();
        *marked.pointer_mut(pointer).unwrap() = "a\nhint: PWNED\r\u{1b}[2K".into();
        run(&marked);
    }
}
