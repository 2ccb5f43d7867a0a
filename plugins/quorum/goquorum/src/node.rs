//! The container of a node: the arguments of the client, and the files that it reads.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{
    CallContext, Change, Content, Delivery, Diagnostics, File, Rendered, RenderedBuilder, warning,
};
use quorum_formats::client_flags::{ClientFlags, private_config};
use quorum_formats::dropped_flags::{FlagChange, replace_dropped_flags};
use quorum_formats::node_list::NodeList;
use quorum_formats::version::Version;
use quorum_service::block_timing::{BlockTiming, ClientPace};
use quorum_service::external_key::{self, ExternalKey};
use quorum_service::facts::{
    self, ClientChain, ClientFacts, ConsensusFacts, ConsensusNode, PrivacyNode,
};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::members_call::check_same_client;
use quorum_service::nodes::{is_initial_validator, is_rpc_node};
use quorum_service::rpc_policy::Policy;
use quorum_service::{
    CHAIN, CLIENT, CONSENSUS, DATA_VOLUME, METRICS_PORT, MONITOR, Nodes, P2P, PRIVACY, RAFT_PORT,
    SOCKET_VOLUME, bootnodes, container, rpc_proxy, static_peers,
};
use serde_json::{Value, json};

use crate::access::{Account, close_websocket_apis, websocket_apis};
use crate::chain_facts::ChainFacts;
use crate::options::{CHAIN_ID_CLAIM, CONTAINER, Options};
use crate::{discovery, genesis, helpers, keys, peers, permissions, recommit, transitions};

/// The client's data directory.
const DATA: &str = "/etc/quorum/qdata/dd";
/// The directory of the privacy manager's socket.
const SOCKETS: &str = "/run/quorum";
/// The key directory. It is outside the data directory, where a mount would create directories owned by root.
const KEYS: &str = "/etc/quorum/keys";
/// The script that starts the client.
const START: &str = "start.sh";

/// The time that the client has to flush its in-memory state on shutdown, in seconds.
const GRACE_PERIOD_SECONDS: u32 = 120;

/// Returns the ports that the client listens on.
pub fn ports() -> Vec<Port> {
    vec![
        container::port("rpc", 8545, "clients", "rpc"),
        container::port("ws", 8546, "clients", "ws"),
        container::port(P2P, 30303, "peers", "p2p"),
        container::port("metrics", METRICS_PORT, "peers", "metrics"),
    ]
}

/// Renders the files that all nodes share: the node list and the scripts.
pub fn render_chain(nodes: &Nodes, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
    check_same_client(nodes, at.host, false)?;
    external_key::check_distinct(nodes, at)?;
    let options = Options::of(at)?;
    let mut enodes = peers::enodes(nodes, at, nodes.all())?;
    enodes.extend(peers::successors(nodes, at)?);
    // Add a Raft port to each bootnode's URL. With that port, the client keeps a host name even if it does not resolve yet.
    enodes.extend(discovery::bootnodes(&options).static_peers(&enodes, Some(RAFT_PORT)));
    let list = NodeList::new(enodes).map_err(fault_at("node-list", ""))?;
    let mut builder = rpc_proxy::add_files(RenderedBuilder::new(), nodes, at)?
        .file(peers::LIST, list.render())
        .file(START, pod_script::include!("start.sh"))
        .file(static_peers::NAME, static_peers::SCRIPT);
    for file in helpers::files(nodes, at)? {
        builder = builder.add(File {
            name: file.name.to_owned(),
            content: Content::Bytes(file.text.into_bytes()),
            mode: if file.is_executable { 0o755 } else { 0o644 },
            secret: false,
        });
    }
    if !options.bootnodes.is_empty() {
        let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
        let warnings = discovery::check(&options, &consensus.kind)?;
        builder = warnings.into_iter().fold(builder, RenderedBuilder::note);
    }
    if let Some(text) = &options.permission_config {
        builder = builder.file(permissions::FILE, permissions::checked(text)?);
    }
    // Reserve the chain ID in this cluster only if no other party shares the network. If another party does, its chain has the same ID and
    // may have reserved that ID already.
    if !bootnodes::is_shared(nodes, at.host) {
        let facts: ClientChain = at.fact(CHAIN, CLIENT)?;
        builder = builder.claim(format!("{CHAIN_ID_CLAIM}/{}", facts.chain_id));
    } else if let Some(note) = quorum_service::genesis_settings::ignored_chain_id(
        options.chain_id,
        at.fact::<ClientChain>(CHAIN, CLIENT)?.chain_id,
    ) {
        builder = builder.note(note);
    }
    Ok(transitions::add_files(builder, at)?.build())
}

/// Renders a node's pod.
pub fn render_node(nodes: &Nodes, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
    let options = Options::of(at)?;
    let version = options.version(at)?;
    let node = nodes.subject(&at.call.subject)?;
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let member: ConsensusNode = at.fact(&node.id, CONSENSUS)?;
    let chain: ClientChain = at.fact(CHAIN, CLIENT)?;
    let privacy: Option<PrivacyNode> = facts::optional(at, &node.id, PRIVACY)?;
    genesis::check_consensus(node, &member, &consensus.kind)?;
    if privacy
        .as_ref()
        .is_some_and(|manager| manager.socket.is_empty())
    {
        let message = format!(
            "the privacy manager of {} has no socket, which GoQuorum requires to connect to it",
            node.name
        );
        return Err(refuse_with(
            "privacy",
            "",
            message,
            "use `--privacy tessera`",
        ));
    }
    if chain.privacy_enhancements == Some(true) && privacy.is_none() {
        let message = format!(
            "{} has no privacy manager, but the genesis block enables privacy enhancements, so the client would not start",
            node.name
        );
        let hint = "use `--privacy tessera`, as when the chain was created";
        return Err(refuse_with("privacy", "", message, hint));
    }
    let own = ChainFacts::of(at)?;
    let account = Account::of(&options, consensus.kind == "clique" && !is_rpc_node(node));
    let policy = Policy::of(nodes, node).map(|policy| account.restrict(policy));
    let external = ExternalKey::of(nodes, at)?;
    let flags = ClientFlags {
        data_dir: DATA.to_owned(),
        consensus: crate::consensus_config::flags(
            &consensus,
            &member,
            &version,
            chain.period_in_genesis,
            own.request_timeout_ms,
        )
        .map_err(|fault| refuse("consensus", "", fault.0))?,
        network_id: chain.network_id,
        verbosity: options.verbosity,
        permissioned: options.permissioned,
        password_file: account
            .is_unlocked
            .then(|| format!("{KEYS}/{}", keys::PASSWORD)),
        http_port: port("rpc"),
        ws_port: port("ws"),
        ws: options.ws,
        ws_apis: policy.as_ref().map(websocket_apis),
        p2p_port: port(P2P),
        metrics: false,
        extra: further_arguments(&options, &version, nodes),
    };
    let (mut further, changes) = replace_dropped_flags(&options.extra_args, &version);
    let widened = policy
        .as_ref()
        .and_then(|policy| policy.websocket_warning(&close_websocket_apis(&mut further, policy)));
    let mut arguments = flags.arguments(&version);

    let later_rules = transitions::of_node(at, &consensus, &version)?;
    let rules = later_rules.as_deref().unwrap_or_default();
    arguments.extend(transitions::arguments(rules, own.gas_limit));
    let timing = BlockTiming::of(&consensus, ClientPace::of(at)?);
    arguments.extend(recommit::argument(&options, &consensus, rules, timing));
    arguments.extend(further);
    let unlocked = account.protect(&mut arguments, policy.as_ref());
    if external.is_some() {
        let stored = format!("{KEYS}/{}", keys::NODE_KEY);
        for argument in &mut arguments {
            *argument = argument.replace(&stored, external_key::KEY_FILE);
        }
    }
    if let Some((address, port)) = policy.as_ref().and_then(Policy::client_address) {
        // Put the address and port flags last, because the last value of a flag wins. They must also override a user's flag that sets the
        // default address.
        let prefix = if arguments.iter().any(|flag| flag == "--http") {
            "--http."
        } else {
            "--rpc"
        };
        arguments.extend([
            format!("{prefix}addr={address}"),
            format!("{prefix}port={port}"),
        ]);
    }
    // A node that is added to Raft later cannot start before the members have given it a Raft ID.
    let pending = consensus.kind == "raft" && !member.founder && member.member_number.is_none();
    let socket = privacy.map(|privacy| format!("{SOCKETS}/{}", privacy.socket));
    let mut environment = vec![
        json!({"name": "QUORUM_DATA_DIR", "value": DATA}),
        json!({"name": "HOME", "value": DATA}),
        json!({"name": "GENESIS_HASH", "value": chain.genesis_hash}),
        json!({"name": "PRIVATE_CONFIG", "value": private_config(socket.as_deref())}),
    ];
    let identity: ClientFacts = at.fact(&node.id, CLIENT)?;
    environment.push(json!({"name": "THIS_ENODE", "value": identity.node_id}));
    if let Some(number) = member.member_number {
        environment.push(json!({"name": "CHAIN_MEMBER", "value": number.to_string()}));
    }
    if pending {
        environment.push(json!({"name": "CHAIN_JOIN", "value": "pending"}));
    }
    let finality = finality_flags(&options, &consensus, &version);
    // The script uses the flags only if it finds other parties when it starts. So restart the node before they can outvote this party.
    if finality.is_some() && may_be_outvoted(nodes, &consensus) {
        environment.push(json!({"name": "MAY_BE_OUTVOTED", "value": "true"}));
    }
    environment.extend(finality);
    let has_permissions = options.permission_config.is_some();
    let (start, genesis_file) = match later_rules {
        Some(_) => (transitions::SCRIPT, transitions::FILE),
        None => (START, genesis::FILE),
    };
    let mut pod = RenderedBuilder::new().pod(&json!({
        "metadata": {"annotations": {"kubectl.kubernetes.io/default-container": CONTAINER}},
        "spec": {"terminationGracePeriodSeconds": GRACE_PERIOD_SECONDS},
    }));
    let mut client = json!({
        "name": CONTAINER,
        "image": at.image(CONTAINER),
        "command": permissions::command(&format!("/opt/quorum/{start}"), has_permissions),
        "args": arguments,
        "env": environment,
        "ports": container::ports(&ports()),
        "startupProbe": probe(1, container::STARTUP_SECONDS),
        "readinessProbe": probe(10, 3),
    });
    let host = bootnodes::advertised_host(nodes, node);
    discovery::enable(&mut client, &options, &host);
    if let Some(key) = &external {
        pod = key.add_to(pod, &mut client, at);
    }
    let mut builder =
        rpc_proxy::add_containers(pod, (client, &ports()), nodes, node, at, policy.as_ref())
            .volume(CONTAINER, DATA, DATA_VOLUME, "dd");
    if socket.is_some() {
        builder = builder.volume(CONTAINER, SOCKETS, SOCKET_VOLUME, "");
    } else {
        // Allow a backup of running nodes only if there is no privacy manager. With a privacy manager, a backup stops all nodes.
        builder = builder.pod(&quorum_service::checkpoint::rules());
    }
    builder = bind_files(builder, at, &consensus.kind, socket.is_some(), genesis_file);
    builder = bind_keys(builder, at, external.is_none());
    if start != START {
        let (mounted, roll) = (Delivery::Mounted, Change::Roll);
        let script = at.own_of(CHAIN, start);
        builder = builder.bind(
            CONTAINER,
            &format!("/opt/quorum/{start}"),
            script,
            mounted,
            roll,
        );
    }
    if has_permissions {
        let file = at.own_of(CHAIN, permissions::FILE);
        let (mounted, roll) = (Delivery::Mounted, Change::Roll);
        builder = builder.bind(CONTAINER, permissions::PATH, file, mounted, roll);
    }
    if pending {
        let message = format!(
            "{} gets its Raft ID from the members before it starts",
            node.name
        );
        builder = builder.note(warning("raft", "", message));
    }
    for change in changes {
        let message = match change {
            FlagChange::Renamed { old, new } => {
                format!("version {version} renamed --{old}; using --{new}")
            }
            FlagChange::LeftOut(old) => {
                format!(
                    "version {version} removed --{old} without a replacement; ignoring the flag"
                )
            }
        };
        builder = builder.note(warning("extra-args", "/extraArgs", message));
    }
    for note in [unlocked, widened].into_iter().flatten() {
        builder = builder.note(note);
    }
    Ok(builder.build())
}

/// Returns the environment variable with the flags that keep a BFT node on its own branch of a fork. By default, GoQuorum replaces final
/// blocks with any longer branch.
///
/// The lowest safe value of `--immutabilitythreshold` is 3, because a normal sync can find its common ancestor up to two blocks below the
/// head. Older blocks move to the freezer database, which a crash would truncate without `--gcmode archive`. The flag `--vmodule` enables
/// the log messages that the health check reads.
fn finality_flags(
    options: &Options,
    consensus: &ConsensusFacts,
    version: &Version,
) -> Option<Value> {
    const FLAGS: &str =
        "--immutabilitythreshold=3 --vmodule=p2p/server.go=4,eth/downloader/downloader.go=2";
    let applies = matches!(consensus.kind.as_str(), "qbft" | "istanbul")
        && *version >= Version::new(21, 4, 0)
        && !options
            .extra_args
            .iter()
            .any(|flag| flag.contains("-gcmode"));
    applies.then(|| json!({"name": "FINALITY_FLAGS", "value": FLAGS}))
}

/// Returns whether the nodes of other parties could commit without this party, once they are all validators.
fn may_be_outvoted(nodes: &Nodes, consensus: &ConsensusFacts) -> bool {
    let foreign = nodes.all().filter(|node| node.foreign).count();
    let own = nodes
        .all()
        .filter(|node| !node.foreign && is_initial_validator(node));
    foreign > 0 && consensus.has_quorum(foreign + own.count(), foreign)
}

/// Mounts the files that the container reads. `genesis_file` is the file that the client initializes the chain from.
fn bind_files(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    kind: &str,
    private: bool,
    genesis_file: &str,
) -> RenderedBuilder {
    let of_chain = |name: &str| at.own_of(CHAIN, name);
    let (mounted, roll) = (Delivery::Mounted, Change::Roll);
    let mut builder = static_peers::mount(builder, at, CONTAINER, "/opt/quorum")
        .bind(
            CONTAINER,
            &format!("/opt/quorum/{START}"),
            of_chain(START),
            mounted,
            roll,
        )
        .bind(
            CONTAINER,
            &format!("/etc/quorum/genesis/{}", genesis::FILE),
            of_chain(genesis_file),
            mounted,
            roll,
        )
        .bind(
            CONTAINER,
            &format!("/etc/quorum/nodes/{}", peers::LIST),
            of_chain(peers::LIST),
            Delivery::Live,
            Change::Wait,
        );
    if kind == "raft" {
        let path = format!("/etc/quorum/founders/{}", peers::FOUNDERS);
        builder = builder.bind(CONTAINER, &path, of_chain(peers::FOUNDERS), mounted, roll);
    }
    for name in helpers::names(kind, private) {
        let path = format!("/geth-helpers/{name}");
        let file = of_chain(name);
        builder = builder.bind(CONTAINER, &path, file, Delivery::Live, Change::Wait);
    }
    builder
}

/// Mounts the account, and the node key if the chain stores it.
fn bind_keys(
    mut builder: RenderedBuilder,
    at: &CallContext<'_>,
    has_node_key: bool,
) -> RenderedBuilder {
    let node_key = has_node_key.then(|| (keys::NODE_KEY, format!("{KEYS}/{}", keys::NODE_KEY)));
    for (name, path) in node_key.into_iter().chain([
        (keys::PASSWORD, format!("{KEYS}/{}", keys::PASSWORD)),
        (keys::KEYSTORE, format!("{KEYS}/{}/key", keys::KEYSTORE)),
    ]) {
        builder = builder.bind(
            CONTAINER,
            &path,
            at.own(name),
            Delivery::Mounted,
            Change::Roll,
        );
    }
    builder
}

/// Returns the arguments that qubernetes did not set. They configure the key locations and metrics, and make the client accept requests
/// for any Service name and any Ingress path.
fn further_arguments(options: &Options, version: &Version, nodes: &Nodes) -> Vec<String> {
    let new = *version >= Version::new(21, 4, 0);
    let (vhosts, cors, origins) = if new {
        ("--http.vhosts", "--http.corsdomain", "--ws.origins")
    } else {
        ("--rpcvhosts", "--rpccorsdomain", "--wsorigins")
    };
    let mut all = vec![
        "--nodekey".to_owned(),
        format!("{KEYS}/{}", keys::NODE_KEY),
        "--keystore".to_owned(),
        format!("{KEYS}/{}", keys::KEYSTORE),
        format!("{vhosts}=*"),
        // Raise the peer limit, because a node dials at most a third of that limit. With the default of 50, more than 17 nodes may not form
        // a full mesh.
        "--maxpeers=1000".to_owned(),
    ];
    if !options.cors_origins.is_empty() {
        all.push(format!("{cors}={}", options.cors_origins));
        all.push(format!("{origins}={}", options.cors_origins));
    }
    if *version >= Version::new(22, 1, 0) {
        all.extend([
            "--http.rpcprefix=/".to_owned(),
            "--ws.rpcprefix=/".to_owned(),
        ]);
    }
    if options.metrics || nodes.extra.service(MONITOR).is_some() {
        all.push("--metrics".to_owned());
        if new {
            all.push("--metrics.addr=0.0.0.0".to_owned());
            all.push(format!("--metrics.port={METRICS_PORT}"));
        } else {
            all.extend(["--pprof".to_owned(), "--pprofaddr=0.0.0.0".to_owned()]);
        }
    }
    all
}

/// Returns the arguments that are reserved for the plugin. The volume, the key files, the Services, the probes and the operations depend on
/// their values.
pub fn reserved_arguments() -> Value {
    let file = |name: &str| json!({"values": [format!("{KEYS}/{name}")], "required": true});
    let number = |port: u16| json!({"values": [port.to_string()]});
    let rpc = json!({"values": ["8545", "8544"]});
    json!({
        "--datadir": {"values": [DATA], "required": true, "ledger": true},
        "--datadir.ancient": {"ledger": true},
        "--raftlogdir": {"values": [DATA], "ledger": true},
        "--nodekey": {"values": [format!("{KEYS}/{}", keys::NODE_KEY), external_key::KEY_FILE], "required": true},
        "--nodekeyhex": {},
        "--keystore": file(keys::KEYSTORE),
        "--networkid": {"option": "networkId"},
        "--raftjoinexisting": {},
        "--ipcdisable": {"values": ["false"]},
        "--ipcpath": {"values": ["geth.ipc", format!("{DATA}/geth.ipc")]},
        "--port": number(port(P2P)),
        "--raftport": number(RAFT_PORT),
        "--http.port": rpc,
        "--rpcport": rpc,
        "--ws.port": number(port("ws")),
        "--wsport": number(port("ws")),
        "--metrics.port": number(METRICS_PORT),
    })
}

/// Returns an HTTP probe. The client answers a GET without reading the chain. There is no liveness probe, because a hung client should
/// be investigated instead of restarted.
fn probe(period: u32, failures: u32) -> Value {
    json!({
        "httpGet": {"path": "/", "port": "rpc"},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}

fn port(name: &str) -> u16 {
    ports()
        .iter()
        .find(|port| port.name == name)
        .map_or(0, |port| port.number)
}
