use serde_json::json;

use super::*;
use crate::options::Options;

/// Builds a node's options. `arguments` becomes the `extraArgs` option. `variables` holds `NAME=VALUE` entries for the `env` option.
fn options(arguments: &[&str], variables: &[&str]) -> Options {
    let variables = variables.iter().map(|variable| {
        let (name, value) = variable.split_once('=').unwrap();
        json!({"name": name, "value": value})
    });
    let container = json!({"env": variables.collect::<Value>(), "memoryLimit": 1536 << 20});
    serde_json::from_value(json!({"extraArgs": arguments, "x-chain-container": container})).unwrap()
}

/// Returns the code of each note.
fn codes(version: &str, arguments: &[&str], variables: &[&str]) -> Vec<String> {
    let options = options(arguments, variables);
    let notes = check::notes(&options, version.parse().ok().as_ref(), &options.extra_args);
    notes.into_iter().map(|note| note.code).collect()
}

#[test]
fn a_setting_replaces_a_flag_or_extends_a_list_from_either_source() {
    let own = ["--logging=INFO", "--rpc-http-api=ETH", "--host-allowlist=*"];
    let merged = |arguments: &[&str], variables: &[&str]| {
        let settings = options(arguments, variables).settings();
        settings
            .merge(own.map(str::to_owned).into(), &json!({}))
            .join(" ")
    };
    assert_eq!(
        merged(&["-l", "DEBUG"], &[]),
        "--rpc-http-api=ETH --host-allowlist=* -l DEBUG"
    );
    assert_eq!(
        merged(&[], &["BESU_LOGGING=DEBUG"]),
        "--rpc-http-api=ETH --host-allowlist=*"
    );
    let with_trace = format!("{} --rpc-http-api=TRACE", own.join(" "));
    assert_eq!(merged(&["--rpc-http-api=TRACE"], &[]), with_trace);
    assert_eq!(merged(&[], &["BESU_RPC_HTTP_APIS=TRACE"]), with_trace);
    // Besu exits if an allowlist contains both `*` and another item.
    assert_eq!(merged(&["--host-allowlist=*"], &[]), own.join(" "));
}

#[test]
fn the_websocket_apis_have_no_name_twice() {
    let settings = options(&["--rpc-ws-api=ETH,TRACE", "--rpc-ws-apis", "net"], &[]).settings();
    let merged = settings.merge(vec!["--rpc-ws-api=ETH,NET".to_owned()], &json!({}));
    assert_eq!(merged, ["--rpc-ws-api=ETH,NET", "--rpc-ws-api=TRACE"]);
}

#[test]
fn a_removed_setting_is_invalid_only_from_its_release_on() {
    let contract = "permissions-nodes-contract-enabled";
    let (flag, variable) = (
        format!("--{contract}"),
        "BESU_PERMISSIONS_NODES_CONTRACT_ENABLED=true",
    );
    assert!(codes("24.12.1", &[&flag], &[]).is_empty());
    assert_eq!(codes("25.6.0", &[&flag], &[]), ["invalid-setting"]);
    assert_eq!(codes("latest", &[], &[variable]), ["invalid-setting"]);
    assert_eq!(
        codes("26.8.0", &[], &["BESU_RPC_WS_API=ETH,PRIV"]),
        ["invalid-setting"]
    );
    // Besu ignores an unknown variable, but exits because of an unknown flag.
    assert_eq!(
        codes("26.8.0", &[], &["BESU_MINER_ENABLED=true"]),
        ["unused"]
    );
    assert_eq!(
        codes("26.8.0", &["--miner-enabled"], &[]),
        ["invalid-setting"]
    );
}

#[test]
fn a_variable_behind_a_flag_has_no_effect() {
    assert_eq!(
        codes("26.8.0", &["--max-peers=5"], &["BESU_MAX_PEERS=9"]),
        ["unused"]
    );
    assert!(codes("26.8.0", &[], &["BESU_MAX_PEERS=9"]).is_empty());
}

#[test]
fn a_heap_must_fit_the_memory_limit() {
    for (variable, is_left_to_user, notes) in [
        ("JAVA_OPTS=-Xmx1g", true, &[][..]),
        ("BESU_OPTS=-Xmx1g", false, &[]),
        ("JAVA_TOOL_OPTIONS=-XX:MaxRAMPercentage=75.0", true, &[]),
        ("JAVA_OPTS=-Xmx4g", false, &["heap"]),
        ("BESU_OPTS=-Xmx4G", false, &["heap"]),
        ("BESU_OPTS=-Xms1g", false, &["invalid-setting"]),
    ] {
        let container = options(&[], &[variable]).container;
        assert_eq!(
            heap::is_left_to_user(&container),
            is_left_to_user,
            "{variable}"
        );
        assert_eq!(codes("26.8.0", &[], &[variable]), notes, "{variable}");
    }
}

#[test]
fn settings_that_keep_besu_from_starting_are_reported() {
    for (version, argument, expected) in [
        (
            "26.8.0",
            "--permissions-nodes-config-file-enabled",
            "invalid-setting",
        ),
        (
            "26.8.0",
            "--permissions-accounts-config-file-enabled=true",
            "invalid-setting",
        ),
        ("26.8.0", "--tx-pool-min-gas-price=1", "invalid-setting"),
        ("26.8.0", "--plugin-hsm-key-alias=a", ""),
        ("26.10.2", "--plugin-hsm-key-alias=a", "plugin-api"),
        ("26.10.2", "--plugin-continue-on-error", ""),
    ] {
        assert_eq!(
            codes(version, &[argument], &[]).concat(),
            expected,
            "{argument}"
        );
    }
}
