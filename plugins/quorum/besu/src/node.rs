//! The container of a node, and the files that it reads.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Rendered, RenderedBuilder, warning,
};
use quorum_formats::besu_releases::Feature;
use quorum_formats::node_list::NodeList;
use quorum_service::bootnodes;
use quorum_service::external_key::{self, ExternalKey};
use quorum_service::facts::{ClientChain, ClientFacts, ConsensusFacts, ConsensusNode};
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::members_call::check_same_client;
pub use quorum_service::nodes::min_peers;
use quorum_service::nodes::{is_rpc_node, plain_enode};
use quorum_service::rpc_policy::Policy;
use quorum_service::transitions::FILE as WITH_TRANSITIONS;

use quorum_service::{CHAIN, CLIENT, CONSENSUS, DATA_VOLUME, Nodes, P2P, container};
use quorum_service::{rpc_proxy, static_peers};
use serde_json::{Value, json};

use crate::allowlist;
use crate::discovery::Discovery;
use crate::options::{CHAIN_ID_CLAIM, CONTAINER, Options};
use crate::settings::{check, heap};
use crate::{arguments, genesis, keys, plugin_jars, schedule};

/// The client's data directory.
pub const DATA: &str = "/var/lib/besu";
/// The folder on the data volume that is mounted at [`DATA`], unless the option `dataAtRoot` is set.
pub const DATA_FOLDER: &str = "besu";
/// The directory in which public files are mounted.
pub const FILES: &str = "/etc/besu";
/// The name of the file that lists all nodes.
const LIST: &str = "nodes.json";
/// The script that starts the client.
const START: &str = "start.sh";
/// The script that watches the client's heap.
const HEAP: &str = "heap.sh";
/// The file that lists the RPC proxies to warn when the heap is exhausted.
const PROXIES: &str = "proxies";
/// The script that imports GoQuorum's blocks before the client starts.
const IMPORT: &str = "import.sh";
/// The file that lists the accounts allowed to send transactions. A node copies it to the data directory, because Besu rewrites it at each start
/// and exits if it cannot.
pub const PERMISSIONS: &str = "permissions.toml";

/// The time that the client has to flush its in-memory state on shutdown, in seconds.
const GRACE_PERIOD_SECONDS: u32 = 120;

/// The GraphQL port. It is open only if the user enables GraphQL.
pub const GRAPHQL_PORT: u16 = 8547;

/// Returns the ports that the client listens on.
pub fn ports() -> Vec<Port> {
    let at = |path: &str, port: Port| Port {
        path: path.to_owned(),
        ..port
    };
    vec![
        at("/", container::port("rpc", 8545, "clients", "rpc")),
        container::port("ws", 8546, "clients", "ws"),
        at(
            "/graphql",
            container::port("graphql", GRAPHQL_PORT, "clients", "graphql"),
        ),
        container::port(P2P, 30303, "peers", "p2p"),
        at(
            "/metrics",
            container::port("metrics", 9545, "peers", "metrics"),
        ),
    ]
}

/// Returns the container's default resources. The start script gives half of the memory limit to the heap.
pub fn resources() -> Value {
    json!({
        "requests": {"cpu": rpc_proxy::CPU_REQUEST, "memory": "1536Mi"},
        "limits": {"memory": "1536Mi"},
    })
}

/// Renders the files that all nodes share: the node list, the start script and the account allowlist.
pub fn render_chain(nodes: &Nodes, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
    check_same_client(nodes, at.host, true)?;
    external_key::check_distinct(nodes, at)?;
    let options = Options::of(at)?;
    let enodes = nodes.all().map(|node| {
        let facts: ClientFacts = at.fact(&node.id, CLIENT)?;
        let id = facts.node_id.parse().map_err(fault_at("node-id", ""))?;
        plain_enode(nodes, node, id)
    });
    let mut enodes = enodes.collect::<Result<Vec<_>, Diagnostics>>()?;
    let external = Discovery::of_chain(nodes, &options).bootnodes;
    enodes.extend(external.static_peers(&enodes, None));
    let list = NodeList::new(enodes).map_err(fault_at("node-list", ""))?;
    let accounts = allowlist::accounts(&options, at.host);
    let mut builder = rpc_proxy::add_files(RenderedBuilder::new(), nodes, at)?
        .file(LIST, list.render())
        .file(
            START,
            [
                if accounts.is_empty() {
                    ""
                } else {
                    allowlist::SCRIPT
                },
                pod_script::include!("start.sh"),
            ]
            .concat(),
        )
        .file(HEAP, pod_script::include!("heap.sh"))
        .file(PROXIES, rpc_proxy::guards(nodes))
        .file(static_peers::NAME, peers_script(nodes, &options));
    if !accounts.is_empty() {
        let text = format!("accounts-allowlist={}\n", json!(accounts));
        builder = builder.file(PERMISSIONS, text);
    }
    if let Some(text) = schedule::genesis_file(at)? {
        if let Some(note) = crate::config_values::short_timeout(&schedule::config_of(&text)) {
            builder = builder.note(note);
        }
        builder = builder.file(WITH_TRANSITIONS, text);
    }
    let warnings = schedule::warnings(nodes, at)?;
    let warnings = warnings.into_iter().chain(external.warnings());
    builder = warnings.fold(builder, RenderedBuilder::note);
    if options.from_goquorum {
        builder = builder.file(IMPORT, pod_script::include!("import.sh"));
    }
    // Reserve the chain ID in this cluster only for a new, standalone chain. A joined or migrated chain has the same ID as the original
    // chain, which may have reserved that ID already.
    if !options.from_goquorum && !bootnodes::is_shared(nodes, at.host) {
        let facts: ClientChain = at.fact(CHAIN, CLIENT)?;
        builder = builder.claim(format!("{CHAIN_ID_CLAIM}/{}", facts.chain_id));
    } else if let Some(note) = quorum_service::genesis_settings::ignored_chain_id(
        options.chain_id,
        at.fact::<ClientChain>(CHAIN, CLIENT)?.chain_id,
    ) {
        builder = builder.note(note);
    }
    Ok(builder.build())
}

/// Returns the script that dials the other nodes. During a takeover, the script prefers the host name of a node's old pod. That name
/// resolves only while the old pod runs. The new pods must dial, because the old pods know only the names of other old pods.
fn peers_script(nodes: &Nodes, options: &Options) -> String {
    let cases = nodes.own().filter_map(|node| {
        let former = options.former_hosts.get(&node.name)?;
        let (host, _) = nodes.address(None, node, P2P).ok()?;
        Some(format!(
            "\t{host}) command getent \"$1\" {former} && return ;;\n"
        ))
    });
    let cases: String = cases.collect();
    if cases.is_empty() {
        return static_peers::SCRIPT.to_owned();
    }
    let lookup = format!("getent() {{\n\tcase $2 in\n{cases}\tesac\n\tcommand getent \"$@\"\n}}");
    format!("#!/bin/sh\n{lookup}\n{}", static_peers::SCRIPT)
}

/// Renders a node's pod.
pub fn render_node(nodes: &Nodes, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
    let options = Options::of(at)?;
    let node = nodes.subject(&at.call.subject)?;
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let member: ConsensusNode = at.fact(&node.id, CONSENSUS)?;
    if member.kind != consensus.kind {
        let message = format!(
            "{} is set to {}, but the chain uses {}: all nodes must use the same consensus",
            node.name, member.kind, consensus.kind
        );
        let hint = format!(
            "use {} for all nodes; another consensus needs a new chain",
            consensus.kind
        );
        return Err(refuse_with("mixed-consensus", "", message, hint));
    }
    let memory = if heap::is_left_to_user(&options.container) {
        json!({"name": "CHAIN_MEMORY_MIB", "value": "0"})
    } else {
        json!({"name": "CHAIN_MEMORY_MIB", "valueFrom": {"resourceFieldRef": {
            "containerName": CONTAINER, "resource": "limits.memory", "divisor": "1Mi",
        }}})
    };
    let version = options.release(&at.image(CONTAINER));
    // If the RPC proxy is enabled, the proxy checks the sync state, so Besu only needs to be alive. Unlike Besu's readiness check, the
    // proxy keeps a node in the Service when the node's last peer stops.
    let ready = if rpc_proxy::is_enabled(&nodes.extra) {
        "/liveness".to_owned()
    } else {
        format!("/readiness?minPeers={}", min_peers(nodes, node))
    };
    // Only the initial nodes import GoQuorum's blocks. A node that is added later syncs the blocks from its peers.
    let imports = options.from_goquorum && nodes.is_founder(node);
    let script = if imports { IMPORT } else { START };
    let pod = RenderedBuilder::new().pod(&json!({
        "metadata": {"annotations": {"kubectl.kubernetes.io/default-container": CONTAINER}},
        "spec": {"terminationGracePeriodSeconds": GRACE_PERIOD_SECONDS},
    }));
    let (folder, rules) = if options.data_at_root {
        ("", quorum_service::checkpoint::root_rules())
    } else {
        (DATA_FOLDER, quorum_service::checkpoint::rules())
    };
    let discovery = Discovery::of_chain(nodes, &options);
    let identity: ClientFacts = at.fact(&node.id, CLIENT)?;
    let mut policy = Policy::of(nodes, node);
    let mut arguments =
        arguments::of_node(nodes, at, &options, &discovery, &consensus, policy.as_ref())?;
    let external = ExternalKey::of(nodes, at)?;
    if let Some(key) = &external {
        arguments::use_external_key(&mut arguments, key);
    }
    let widened = policy.as_mut().and_then(|policy| {
        let added = arguments::enforce(policy, &mut arguments);
        policy.limits_logs = !is_rpc_node(node);
        if policy.limits_logs && policy.guards_node {
            policy.guarded_ports = arguments::move_behind_proxy(&mut arguments);
        }
        policy.websocket_warning(&added)
    });
    let mut warnings = check::notes(&options, version.as_ref(), &arguments);
    warnings.extend(widened);
    let has_token =
        external.is_some() && arguments.iter().any(|word| word == "--security-module=hsm");
    if has_token && !Feature::HsmPlugin.is_in(version.as_ref()) {
        let first = Feature::HsmPlugin.first_release();
        let message =
            format!("the HSM plugin needs Java 25, which Besu's images have since {first}");
        warnings.push(
            warning("external-key", "/keyLabel", message)
                .hint("upgrade Besu before you move a key into a token"),
        );
    }
    warnings.extend(schedule::withdrawals_bug(at, version.as_ref())?);
    let pod = warnings
        .into_iter()
        .fold(pod.pod(&rules), RenderedBuilder::note);
    let mut client = json!({
        "name": CONTAINER,
        "image": at.image(CONTAINER),
        "command": ["sh", format!("{FILES}/{script}")],
        "args": arguments,
        "env": [
            {"name": "CHAIN_DATA", "value": DATA},
            {"name": "CHAIN_NODES", "value": format!("{FILES}/nodes/{LIST}")},
            memory,
            {"name": "HOME", "value": DATA},
            {"name": "THIS_ENODE", "value": identity.node_id},
        ],
        "ports": container::ports(&ports()),
        "startupProbe": probe("/liveness", container::STARTUP_SECONDS),
        "livenessProbe": liveness_probe(nodes),
        "readinessProbe": probe(&ready, 10),
    });
    if discovery.peering.discovery {
        bootnodes::add_discovery(&mut client, &ports());
    }
    let mut pod = plugin_jars::add(pod, &mut client, &options.plugin_images);
    if let Some(key) = &external {
        pod = key.add_to(pod, &mut client, at);
    }
    let mut builder =
        rpc_proxy::add_containers(pod, (client, &ports()), nodes, node, at, policy.as_ref())
            .volume(CONTAINER, DATA, DATA_VOLUME, folder);
    if imports {
        let (path, file) = (format!("{FILES}/{IMPORT}"), at.own_of(CHAIN, IMPORT));
        builder = builder.bind(CONTAINER, &path, file, Delivery::Mounted, Change::Roll);
    }
    schedule::check_image(at)?;
    let genesis_file = if schedule::extends_genesis(at)? {
        WITH_TRANSITIONS
    } else {
        genesis::FILE
    };
    builder = bind_files(builder, at, &options, genesis_file);
    if external.is_none() {
        let (path, key) = (
            format!("{FILES}/keys/{}", keys::NODE_KEY),
            at.own(keys::NODE_KEY),
        );
        builder = builder.bind(CONTAINER, &path, key, Delivery::Mounted, Change::Roll);
    }
    Ok(builder.build())
}

/// Mounts the files that the container reads. `genesis_file` is the file to mount as the genesis file.
fn bind_files(
    mut builder: RenderedBuilder,
    at: &CallContext<'_>,
    options: &Options,
    genesis_file: &str,
) -> RenderedBuilder {
    let (mounted, roll) = (Delivery::Mounted, Change::Roll);
    for (name, file) in [(START, START), (HEAP, HEAP), (genesis::FILE, genesis_file)] {
        let path = format!("{FILES}/{name}");
        builder = builder.bind(CONTAINER, &path, at.own_of(CHAIN, file), mounted, roll);
    }
    if !options.allowed_accounts.is_empty() {
        let path = format!("{FILES}/nodes/{PERMISSIONS}");
        let file = at.own_of(CHAIN, PERMISSIONS);
        builder = builder.bind(CONTAINER, &path, file, Delivery::Live, Change::Wait);
    }
    for name in [LIST, PROXIES] {
        let (path, file) = (format!("{FILES}/nodes/{name}"), at.own_of(CHAIN, name));
        builder = builder.bind(CONTAINER, &path, file, Delivery::Live, Change::Wait);
    }
    static_peers::mount(builder, at, CONTAINER, FILES)
}

/// Returns the liveness probe. If the RPC proxy is enabled, the probe uses the proxy, which also detects a stalled sync.
fn liveness_probe(nodes: &Nodes) -> Value {
    let request = if rpc_proxy::is_enabled(&nodes.extra) {
        json!({"path": "/rpc-proxy/alive", "port": rpc_proxy::port().number})
    } else {
        json!({"path": "/liveness", "port": "rpc"})
    };
    // A stalled Besu saves its transaction pool at once, and then never completes its shutdown.
    json!({"httpGet": request, "periodSeconds": 30, "timeoutSeconds": 5, "failureThreshold": 10, "terminationGracePeriodSeconds": 15})
}

fn probe(path: &str, failures: u32) -> Value {
    json!({
        "httpGet": {"path": path, "port": "rpc"},
        "periodSeconds": 1,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}
