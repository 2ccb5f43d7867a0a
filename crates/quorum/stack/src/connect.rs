//! The hook `connect`: the URLs, the chain ID and the accounts that applications use.

mod snippets;

use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint, Variable};
use chain_plugin_sdk::descriptor::{Operation, Phase, Port, SecretRequest};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Severity, Subject, Topology, reference, warning,
};
use quorum_service::facts::{ClientChain, PrivacyNode, known};
use quorum_service::fault::{at as fault_at, info, refuse, refuse_with};
use quorum_service::operation::report;
use quorum_service::{CHAIN, CLIENT, Nodes, PRIVACY, STACK_ROLE, api_keys, funded_account};
use serde_json::json;

use crate::options::Options;
use crate::{ingress, names, rpc_service};

/// The name of the operation and of its hook.
pub const NAME: &str = "connect";

/// The name that `--user` accepts for the funded account.
pub const USER: &str = "funded";

/// The maximum number of nodes for which the hook returns an environment variable with the privacy manager's public key. The limit exists
/// because the host accepts only a limited number of variables.
const MAX_PRIVACY_KEYS: usize = 200;

/// The secret items that the hook reads.
const SECRETS: [&str; 2] = [funded_account::KEY, api_keys::KEY];

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    Operation {
        args: json!({"type": "object", "x-chain-addresses": true}),
        secrets: SECRETS.map(str::to_owned).into(),
        ..plugin_pods::descriptor::connect("show the URLs, chain ID and account for applications")
    }
}

/// Declares that the plugin needs to read the funded account's private key and the API keys during operations.
pub fn key_requests() -> Vec<SecretRequest> {
    let request = |item: &str| SecretRequest {
        role: CLIENT.to_owned(),
        item: item.to_owned(),
        phases: vec![Phase::Operate],
    };
    SECRETS
        .into_iter()
        .chain([funded_account::ALLOWED_KEY])
        .map(request)
        .collect()
}

/// Returns the connection settings for applications: URLs, chain ID and accounts. Fails if the user names an unknown account.
pub fn describe(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<Report, Diagnostics> {
    let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let nodes = Nodes::new(topology);
    let options = Options::of(&nodes.extra.options)?;
    let mut answer = Answer::default();
    answer
        .users
        .extend(client_item(host, funded_account::ADDRESS).map(|_| USER.to_owned()));
    answer
        .users
        .extend(api_keys::clients(&nodes).map(|client| client.name.clone()));
    check_user(&args, &answer.users, &nodes)?;
    let client = api_keys::clients(&nodes).find(|client| Some(&client.name) == args.user.as_ref());
    let key = client.filter(|_| args.credentials).map(|client| {
        let missing = || {
            refuse(
                "user",
                "",
                format!("cannot read the API key of {}", client.name),
            )
        };
        item_of(host, &client.id, api_keys::KEY).ok_or_else(missing)
    });
    let key = key.transpose()?;
    for (name, role, purpose, scheme, variable) in [
        ("rpc", CLIENT, "rpc", "http", "ETH_RPC_URL"),
        ("ws", CLIENT, "ws", "ws", "ETH_WS_URL"),
        ("tessera", PRIVACY, "third-party", "http", "TESSERA_URL"),
    ] {
        let port = nodes.extra.port(role, purpose);
        let found = port.and_then(|port| endpoint(&nodes, &options, port, name, scheme));
        let Some(endpoint) = found else { continue };
        // The holder of an API key gets the published address, and needs no forwarded port.
        if client.is_some() && role == CLIENT && !endpoint.outside.is_empty() {
            answer.variables.extend(
                key.iter()
                    .map(|key| Variable::private(variable, with_key(&endpoint.outside, key))),
            );
        } else {
            answer
                .variables
                .push(Variable::new(variable, args.url(&endpoint)));
            answer.endpoints.push(endpoint);
        }
    }
    // Set the environment variables that select the network in Foundry and Hardhat. Without them, `forge script` and Hardhat silently use a
    // simulated chain and report success.
    if let Some(rpc) = answer
        .variables
        .first()
        .filter(|first| first.name == "ETH_RPC_URL")
        .cloned()
    {
        answer.variables.extend([
            Variable {
                name: "FOUNDRY_ETH_RPC_URL".to_owned(),
                ..rpc
            },
            Variable::new("HARDHAT_NETWORK", nodes.topology.chain.clone()),
        ]);
    }
    if let Some(chain) = known::<ClientChain>(host, CHAIN, CLIENT) {
        let id = chain.chain_id.to_string();
        answer.variables.push(Variable::new("ETH_CHAIN_ID", id));
    }
    answer
        .variables
        .extend(key.map(|key| Variable::private("RPC_API_KEY", key)));
    let mut remarks = Vec::new();
    if client.is_none() {
        remarks = add_account(&mut answer, &args, host)?;
        remarks.extend(key_note(&answer, &nodes, &options));
    }
    answer.variables.extend(privacy_keys(&nodes, host));
    answer.snippets = snippets::all(&nodes, host);
    Ok(report("", &json!(answer), remarks))
}

/// The nodes that serve applications, in the order of preference: those in the primary cluster first.
fn preferred_nodes(nodes: &Nodes) -> Vec<&Subject> {
    let mut own: Vec<&Subject> = nodes
        .own()
        .filter(|node| nodes.serves_applications(node))
        .collect();
    own.sort_by_key(|node| !node.cluster.is_empty());
    own
}

fn endpoint(
    nodes: &Nodes,
    options: &Options,
    port: &Port,
    name: &str,
    scheme: &str,
) -> Option<Endpoint> {
    let mut serving = preferred_nodes(nodes);
    let first = *serving.first()?;
    // With a privacy manager, offer only one node. Each node then has its own private state, so the nodes are not interchangeable.
    if nodes.extra.service(PRIVACY).is_some() {
        serving.truncate(1);
    }
    let shared = rpc_service::for_applications(nodes);
    let service = shared.unwrap_or_else(|| names::workload_of(first).to_owned());
    let published = || {
        let (host, number) = nodes.address_outside(first, &port.name)?;
        Some(format!("{scheme}://{host}:{number}"))
    };
    let outside = ingress::url(nodes, first, options, port, scheme).or_else(published);
    Some(Endpoint {
        name: name.to_owned(),
        scheme: scheme.to_owned(),
        port: port.number,
        local_port: port.number,
        nodes: serving.iter().map(|node| node.id.clone()).collect(),
        service: format!("{service}.{}.svc:{}", first.namespace, port.number),
        outside: outside.unwrap_or_default(),
    })
}

/// Reads a stored chain-wide value, such as the funded account's address. Normally the client plugin stores the value. For a third-party
/// client, the stack plugin may have stored it instead.
pub fn client_item(host: &dyn Host, name: &str) -> Option<String> {
    item_of(host, CHAIN, name)
}

fn item_of(host: &dyn Host, subject: &str, name: &str) -> Option<String> {
    let bytes = [STACK_ROLE, CLIENT]
        .into_iter()
        .find_map(|role| host.kept(&reference(role, subject, name)));
    String::from_utf8(bytes?).ok()
}

fn check_user(args: &Arguments, users: &[String], nodes: &Nodes) -> Result<(), Diagnostics> {
    let Some(user) = args.user.as_ref().filter(|user| !users.contains(user)) else {
        return Ok(());
    };
    let existing = match users {
        [] => "the chain has no funded account".to_owned(),
        [only] => format!("the only user is {only}"),
        all => format!("the users are {}", all.join(", ")),
    };
    let message = format!("user {user} does not exist: {existing}");
    Err(refuse_with("user", "", message, nodes.chain_command(NAME)))
}

fn with_key(url: &str, key: &str) -> String {
    let has_path = url.matches('/').count() > 2;
    format!("{url}{}?key={key}", if has_path { "" } else { "/" })
}

/// Returns the note that tells the user how to get the key for a published URL.
fn key_note(answer: &Answer, nodes: &Nodes, options: &Options) -> Diagnostics {
    let is_needed = options.rpc_auth
        && answer
            .endpoints
            .first()
            .is_some_and(|rpc| !rpc.outside.is_empty());
    let note = api_keys::clients(nodes)
        .next()
        .filter(|_| is_needed)
        .map(|client| {
            let command = nodes.chain_command(&format!("{NAME} --user {} -o env", client.name));
            info("api-key", "the published addresses need an API key")
                .hint(format!("to get the URLs with a key, run: {command}"))
        });
    Vec::from_iter(note)
}

/// Adds the funded account, or returns a note if the chain has none.
fn add_account(
    answer: &mut Answer,
    args: &Arguments,
    host: &dyn Host,
) -> Result<Diagnostics, Diagnostics> {
    let Some(address) = client_item(host, funded_account::ADDRESS) else {
        let message = "the chain has no funded account; set PRIVATE_KEY to a key of your own";
        return Ok(vec![Diagnostic {
            severity: Severity::Info,
            ..warning("account", "", message)
        }]);
    };
    answer.variables.push(Variable::new("ETH_FROM", address));
    if args.credentials {
        let key = client_item(host, funded_account::KEY)
            .ok_or_else(|| refuse("account", "", "cannot read the key of the funded account"))?;
        let keys = funded_account::private_keys(&key)?;
        answer.variables.extend([
            Variable::private("PRIVATE_KEY", key),
            Variable::private("PRIVATE_KEYS", keys),
        ]);
    }
    Ok(Vec::new())
}

/// Returns environment variables that hold the public keys of the privacy managers. There is one variable per node, with the node's name in
/// the variable name. An extra variable holds the key of the node that the connection URLs point to.
fn privacy_keys(nodes: &Nodes, host: &dyn Host) -> Vec<Variable> {
    let key = |node: &Subject| Some(known::<PrivacyNode>(host, &node.id, PRIVACY)?.public_key);
    let own = preferred_nodes(nodes).first().and_then(|node| key(node));
    let own = own.map(|key| Variable::new("TESSERA_PUBLIC_KEY", key));
    let named = nodes.all().filter_map(|node| {
        let suffix = node.name.to_ascii_uppercase().replace('-', "_");
        let name = format!("TESSERA_PUBLIC_KEY_{suffix}");
        Some(Variable::new(name, key(node)?))
    });
    let named = named.take(MAX_PRIVACY_KEYS);
    own.into_iter().chain(named).collect()
}
