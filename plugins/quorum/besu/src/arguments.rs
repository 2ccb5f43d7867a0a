//! The command line of a node.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::besu_releases::{Feature, LEGACY_FLAG, LEGACY_IDENTITY};
use quorum_formats::version::Version;
use quorum_service::external_key::{self, ExternalKey};
use quorum_service::facts::{ClientChain, ConsensusFacts};
use quorum_service::fault::refuse_with;
use quorum_service::rpc_policy::{ADMIN_APIS, Policy};
use quorum_service::{CHAIN, CLIENT, MONITOR, Nodes, admission, bootnodes};
use serde_json::{Value, json};

use crate::discovery::Discovery;
use crate::node::{DATA, FILES, GRAPHQL_PORT, PERMISSIONS};
use crate::options::{CONTAINER, Options};
use crate::settings::{Setting, Settings, canonical};
use crate::{genesis, keys, pool};

/// Returns the command-line arguments for this call's node, including the user's extra arguments.
pub fn of_node(
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    discovery: &Discovery,
    consensus: &ConsensusFacts,
    policy: Option<&Policy>,
) -> Result<Vec<String>, Diagnostics> {
    let node = nodes.subject(&at.call.subject)?;
    let (version, mut settings) = (options.release(&at.image(CONTAINER)), options.settings());
    let version = version.as_ref();
    let mut peering = discovery.arguments(bootnodes::advertised_host(nodes, node));
    peering.extend(admission_arguments(options, nodes, at)?);
    let mut pool = pool::arguments(options, consensus.block_period_ms, version);
    // Add these flags only for newer nodes, so that the pods of nodes from earlier releases do not change.
    if quorum_service::funded_account::has_keys_since(3, at) {
        pool.extend(pool::free_gas(options, version));
    }
    let chain: ClientChain = at.fact(CHAIN, CLIENT)?;
    let mut own = own_arguments(
        options,
        &chain,
        &consensus.kind,
        (nodes, policy),
        version,
        &pool,
        &peering,
    );
    // Remove the legacy encoding flag from the user's arguments, and treat it like the plugin option instead. The flag is added back only
    // for releases that support it, because other releases would exit.
    let legacy = canonical(LEGACY_FLAG);
    settings.0.retain(|setting| setting.flag != legacy);
    if options.writes_legacy() && Feature::BothEncodings.is_in(version) {
        own.push(format!("--{LEGACY_FLAG}=true"));
        own.push(format!("--identity={LEGACY_IDENTITY}"));
    }
    Ok(settings.merge(own, &reserved()))
}

/// Makes a node's `arguments` obey its `policy`, whatever the user has set. A flag overrides a variable and a configuration file.
/// Returns the namespaces that the user's settings add to WebSocket.
pub fn enforce(policy: &Policy, arguments: &mut Vec<String>) -> Vec<String> {
    let mut all = Settings::new(arguments, &[]).0;
    let lists = all.iter().filter(|setting| setting.flag == "rpc-ws-api");
    let (allowed, added): (Vec<String>, _) = lists
        .flat_map(Setting::items)
        .map(str::to_owned)
        .partition(|api| policy.serves(api));
    let mut apis = websocket_apis(policy);
    let named = allowed.iter().map(|api| api.to_ascii_uppercase());
    let named: Vec<String> = named.filter(|api| !apis.contains(api)).collect();
    apis.extend(named);
    let has_websocket = policy.has_websocket && !apis.is_empty();
    let mut fixed = Vec::new();
    if let Some((address, port)) = policy.client_address() {
        fixed.extend([
            ("rpc-http-host", address.to_owned()),
            ("rpc-http-port", port.to_owned()),
        ]);
        // Without the flag, Besu would take the list from a variable or a configuration file.
        fixed.extend(has_websocket.then(|| ("rpc-ws-api", apis.join(","))));
    }
    for (flag, is_open) in [
        ("rpc-ws-enabled", has_websocket),
        ("graphql-http-enabled", policy.serves("eth")),
    ] {
        fixed.extend((!is_open).then(|| (flag, "false".to_owned())));
    }
    all.retain(|setting| {
        let is_unused = !has_websocket && setting.flag.starts_with("rpc-ws-");
        !is_unused && fixed.iter().all(|(flag, _)| setting.flag != *flag)
    });
    let fixed = fixed
        .iter()
        .map(|(flag, value)| format!("--{flag}={value}"));
    *arguments = all
        .into_iter()
        .flat_map(|setting| setting.words)
        .chain(fixed)
        .collect();
    added
}

/// Returns the namespaces of WebSocket. A node's own list adds no administrative namespace, because a take-over copies that list from HTTP.
fn websocket_apis(policy: &Policy) -> Vec<String> {
    let is_withheld = |api: &str| policy.is_exact && ADMIN_APIS.contains(&api);
    let apis = policy.apis.iter().filter(|api| !is_withheld(api));
    apis.map(|api| api.to_ascii_uppercase()).collect()
}

/// Moves WebSocket and GraphQL behind the proxy, if `arguments` serve them to other pods. Returns each port, and its replacement.
pub fn move_behind_proxy(arguments: &mut Vec<String>) -> Vec<(u16, u16)> {
    let mut moved = Vec::new();
    for (name, port, inner) in [("rpc-ws", 8546, 8536), ("graphql-http", GRAPHQL_PORT, 8537)] {
        let [enabled, host, number] =
            ["enabled", "host", "port"].map(|end| format!("{name}-{end}"));
        let all = Settings::new(arguments, &[]);
        let has = |flag: &str, value: &str| all.get(flag).is_some_and(|setting| setting.is(value));
        if has(&enabled, "true")
            && all.has(&host)
            && !["127.0.0.1", "localhost", "::1"]
                .iter()
                .any(|local| has(&host, local))
        {
            replace(
                arguments,
                &[format!("--{host}=127.0.0.1"), format!("--{number}={inner}")],
            );
            moved.push((port, inner));
        }
    }
    moved
}

/// Appends `new`, and removes the earlier settings of the same flags.
fn replace(arguments: &mut Vec<String>, new: &[String]) {
    let (replacements, mut all) = (Settings::new(new, &[]), Settings::new(arguments, &[]).0);
    all.retain(|setting| !replacements.has(&setting.flag));
    let kept = all.into_iter().flat_map(|setting| setting.words);
    *arguments = kept.chain(new.iter().cloned()).collect();
}

/// Replaces the arguments that select the node's key.
pub fn use_external_key(arguments: &mut Vec<String>, key: &ExternalKey) {
    let mut own = key.token_arguments();
    own.push(format!(
        "--node-private-key-file={}",
        external_key::KEY_FILE
    ));
    replace(arguments, &own);
}

/// Returns the arguments that decide which nodes may connect.
///
/// Besu's own allowlist compares addresses instead of keys, so it fails behind NAT. Static peers are known by their keys, and are
/// exempt from the peer limit. A peer limit of 0 therefore admits only static peers.
fn admission_arguments(
    options: &Options,
    nodes: &Nodes,
    at: &CallContext<'_>,
) -> Result<Vec<(&'static str, String)>, Diagnostics> {
    let mut arguments = Vec::new();
    let mut banned = quorum_service::rotation::banned_node_ids(at.host);
    if options.permissioned {
        if let Some(limit) = options.settings().get("max-peers") {
            let message = format!("{} would turn off `permissioned`", limit.describe());
            let hint = "remove that setting, because nodes in the node list are exempt from the peer limit; to admit other nodes, add them to `bootnodes`";
            return Err(refuse_with("permissioned", "/permissioned", message, hint));
        }
        arguments.push(("max-peers", "0".to_owned()));
    } else {
        banned.extend(admission::former_node_ids(nodes, at.host));
    }
    arguments.extend((!banned.is_empty()).then(|| ("banned-node-ids", banned.join(","))));
    Ok(arguments)
}

fn own_arguments(
    options: &Options,
    chain: &ClientChain,
    kind: &str,
    (nodes, policy): (&Nodes, Option<&Policy>),
    version: Option<&Version>,
    pool: &[(&str, String)],
    peering: &[(&str, String)],
) -> Vec<String> {
    let api = genesis::namespace(kind).to_ascii_uppercase();
    let permissions = if options.allowed_accounts.is_empty() {
        ""
    } else {
        ",PERM"
    };
    let apis = format!("ETH,NET,WEB3,ADMIN,DEBUG,TXPOOL,{api}{permissions}");
    let mut all = Vec::new();
    let mut set = |name: &str, value: &str| all.push(format!("--{name}={value}"));
    for (name, value) in pool::profile(options, version) {
        set(name, &value);
    }
    set("data-path", DATA);
    set("genesis-file", &format!("{FILES}/{}", genesis::FILE));
    set("network-id", &chain.network_id.to_string());
    set(
        "node-private-key-file",
        &format!("{FILES}/keys/{}", keys::NODE_KEY),
    );
    set("static-nodes-file", &format!("{DATA}/static-nodes.json"));
    for (name, value) in peering {
        set(name, value);
    }
    set("nat-method", "NONE");
    set("sync-mode", "FULL");
    set(
        "data-storage-format",
        &options.storage_format.to_ascii_uppercase(),
    );
    set("min-gas-price", &options.min_gas_price.to_string());
    for (name, value) in pool {
        set(name, value);
    }
    set("logging", &options.logging.to_ascii_uppercase());
    set("host-allowlist", "*");
    set("rpc-http-enabled", "true");
    set("rpc-http-host", "0.0.0.0");
    set("rpc-http-api", &apis);
    // Set the limit higher than the number of connections that the RPC proxy can open. If Besu reached its limit, it would also refuse the
    // kubelet's probes.
    set("rpc-http-max-active-connections", "2560");
    // Remove the limit on the block range of log queries, because applications query events from block 0. With Besu's default limit of
    // 5,000 blocks, these queries fail once the chain is seven hours old.
    if Feature::LogRange.is_in(version) && !options.settings().has_config_file() {
        set("rpc-max-logs-range", "0");
    }
    // Besu limits this cache by count. Full blocks would exhaust the heap of all validators at the same time.
    if Feature::BlockCache.is_in(version) {
        set("cache-last-blocks", "0");
    }
    if options.ws {
        set("rpc-ws-enabled", "true");
        set("rpc-ws-host", "0.0.0.0");
        let published = policy.map_or(apis, |policy| websocket_apis(policy).join(","));
        set("rpc-ws-api", &published);
        // Besu's default is 80.
        if Feature::WebSocketLimit.is_in(version) {
            set("rpc-ws-max-active-connections", "2048");
        }
    }
    if options.graphql {
        set("graphql-http-enabled", "true");
        set("graphql-http-host", "0.0.0.0");
    }
    if !options.cors_origins.is_empty() {
        set("rpc-http-cors-origins", &options.cors_origins);
        if options.graphql {
            set("graphql-http-cors-origins", &options.cors_origins);
        }
    }
    if options.metrics || nodes.extra.service(MONITOR).is_some() {
        set("metrics-enabled", "true");
        set("metrics-host", "0.0.0.0");
    }
    if !options.allowed_accounts.is_empty() {
        set("permissions-accounts-config-file-enabled", "true");
        set(
            "permissions-accounts-config-file",
            &format!("{DATA}/{PERMISSIONS}"),
        );
    }
    all
}

/// Returns the arguments that are reserved for the plugin. The volume, the node key, the Services, the probes and the operations depend on
/// their values.
pub fn reserved() -> Value {
    let file = |path: String| json!({"values": [path], "required": true});
    json!({
        "--data-path": {"values": [DATA], "required": true, "ledger": true},
        "--key-value-storage": {"values": ["rocksdb"], "ledger": true},
        "--data-storage-format": {"option": "storageFormat"},
        "--genesis-file": file(format!("{FILES}/{}", genesis::FILE)),
        "--node-private-key-file": {"values": [format!("{FILES}/keys/{}", keys::NODE_KEY), external_key::KEY_FILE], "required": true},
        "--static-nodes-file": file(format!("{DATA}/static-nodes.json")),
        "--security-module": {"values": ["localfile"]},
        "--network": {},
        "--network-id": {"option": "networkId"},
        "--min-gas-price": {"option": "minGasPrice"},
        "--p2p-enabled": {"values": ["true"]},
        "--p2p-port": {"values": ["30303"]},
        "--rpc-http-enabled": {"values": ["true"]},
        "--rpc-http-host": {"values": ["0.0.0.0", "127.0.0.1"]},
        "--rpc-http-port": {"values": ["8545", "8544"]},
        "--rpc-http-authentication-enabled": {"values": ["false"]},
        "--rpc-http-tls-enabled": {"values": ["false"]},
        "--rpc-ws-port": {"values": ["8546", "8536"]},
        "--graphql-http-port": {"values": ["8547", "8537"]},
        "--metrics-port": {"values": ["9545"]},
    })
}
