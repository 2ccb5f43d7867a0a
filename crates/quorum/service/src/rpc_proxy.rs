//! The RPC proxy: a native sidecar of the client that serves JSON-RPC to applications.
//!
//! Besu and GoQuorum have one HTTP listener each, with one set of APIs, and operations need the administrative APIs. So the
//! stack publishes the port of this proxy instead, which forwards only the application APIs. The proxy also keeps the pod
//! unready while the node is behind, and closes keep-alive connections before the node stops.

use chain_plugin_sdk::descriptor::{Image, Port};
use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, RenderedBuilder, Subject};
use serde_json::{Value, json};

use crate::nodes::min_peers;
use crate::rpc_policy::Policy;
use crate::{CHAIN, Extra, Nodes, api_keys, container};

/// The name of the proxy's container, image and port. The port's `purpose` field has this value too.
pub const NAME: &str = "rpc-proxy";

/// The default CPU request of both the proxy and the client. If the proxy requested less than the client, it would delay each request on a
/// busy Kubernetes node. With this value, four blockchain nodes fit into a cluster with two CPUs.
pub const CPU_REQUEST: &str = "125m";

/// The folder of [`FILES`] in the container.
const FOLDER: &str = "/etc/rpc-proxy";

const FILES: [(&str, &str); 12] = [
    ("client.js", pod_script::include!("rpc_proxy/client.js")),
    ("filter.conf", pod_script::include!("rpc_proxy/filter.conf")),
    ("filter.js", pod_script::include!("rpc_proxy/filter.js")),
    ("guard.conf", pod_script::include!("rpc_proxy/guard.conf")),
    ("keys.conf", pod_script::include!("rpc_proxy/keys.conf")),
    ("keys.js", pod_script::include!("rpc_proxy/keys.js")),
    ("logs.js", pod_script::include!("rpc_proxy/logs.js")),
    ("nginx.conf", pod_script::include!("rpc_proxy/nginx.conf")),
    (
        "readiness.js",
        pod_script::include!("rpc_proxy/readiness.js"),
    ),
    ("start.sh", pod_script::include!("rpc_proxy/start.sh")),
    (
        "websocket.conf",
        pod_script::include!("rpc_proxy/websocket.conf"),
    ),
    (
        "websocket.sh",
        pod_script::include!("rpc_proxy/websocket.sh"),
    ),
];

/// The name of the file with the digests of the API keys, and its path in the container.
const DIGESTS: (&str, &str) = ("rpc-proxy-digests", "/etc/rpc-clients/digests");

/// The purpose and the number of each client port, and the number at which the proxy serves it to the holders of an API key.
const AUTHENTICATED: [(&str, u16, u16); 3] = [
    ("rpc", 8545, 8565),
    ("ws", 8546, 8566),
    ("graphql", 8547, 8567),
];

/// How many seconds the client keeps serving requests after its pod starts to terminate. In this time, Services remove the pod, and open
/// connections reach the proxy's `keepalive_time`. The kubelet stops the proxy only after the client has exited.
const DRAIN_SECONDS: u32 = 6;

/// The entry for the `images` of a client. The image must include the njs module. Images with a `slim` tag lack that module.
pub fn image() -> Image {
    Image {
        name: NAME.to_owned(),
        default: "nginx:1.30.8-alpine".to_owned(),
    }
}

/// Returns the proxy's port, for the `ports` list of a client descriptor. The port is declared as pod-internal. The stack plugin makes it
/// reachable from outside the pod only if the proxy is enabled.
pub fn port() -> Port {
    Port {
        operators: vec![crate::STACK_ROLE.to_owned()],
        ..container::port(NAME, 8555, "pod", NAME)
    }
}

/// Whether the stack option `rpcProxy` is set.
pub fn is_enabled(extra: &Extra) -> bool {
    extra.options.get("rpcProxy") == Some(&Value::Bool(true))
}

/// Returns the proxy's port that leads to `port` and requires an API key, if there is one.
pub fn authenticated(port: &Port) -> Option<Port> {
    let mut all = AUTHENTICATED.into_iter();
    let (_, _, number) =
        all.find(|(purpose, inner, _)| port.purpose == *purpose && port.number == *inner)?;
    Some(Port {
        name: format!("{}-auth", port.name),
        number,
        ..port.clone()
    })
}

/// Adds the proxy's files to the client's output for the chain, if the proxy is enabled.
pub fn add_files(
    builder: RenderedBuilder,
    nodes: &Nodes,
    at: &CallContext<'_>,
) -> Result<RenderedBuilder, Diagnostics> {
    if !is_enabled(&nodes.extra) {
        return Ok(builder);
    }
    let builder = builder.file(DIGESTS.0, api_keys::digests(nodes, at)?);
    Ok(FILES.iter().fold(builder, |builder, (name, text)| {
        builder.file(&format!("{NAME}-{name}"), *text)
    }))
}

/// Returns the host and port of each proxy that must learn when a node runs out of heap, one per line.
pub fn guards(nodes: &Nodes) -> String {
    let is_guarded = is_enabled(&nodes.extra) && !nodes.has_rpc_nodes;
    let lines = nodes.own().filter(|_| is_guarded).filter_map(|node| {
        let service = &node.endpoints.first()?.service;
        Some(format!("{service}.{} {}\n", node.namespace, port().number))
    });
    lines.collect()
}

/// Adds the container `client` with its `ports` to the pod of a node. Also adds the proxy, if the node has a `policy`.
pub fn add_containers(
    builder: RenderedBuilder,
    (mut client, ports): (Value, &[Port]),
    nodes: &Nodes,
    node: &Subject,
    at: &CallContext<'_>,
    policy: Option<&Policy>,
) -> RenderedBuilder {
    let (Some(policy), Some(fields)) = (policy, client.as_object_mut()) else {
        return builder.container(&client);
    };
    let drain = json!({"preStop": {"sleep": {"seconds": DRAIN_SECONDS}}});
    fields.insert("lifecycle".to_owned(), drain);
    // The Service `<chain>-rpc` leads to the pods that declare its ports. So a validator leaves it with its restart, after the RPC nodes
    // are ready. The client's container declares them, because Services resolve the port names of sidecars only since Kubernetes 1.33.
    if let Value::Array(declared) = fields.entry("ports").or_insert_with(|| json!([])) {
        if policy.apis.is_empty() {
            declared.retain(|port| port.get("name").is_none_or(|name| name != "ws"));
        } else {
            let own = [port()]
                .into_iter()
                .chain(ports.iter().filter_map(authenticated));
            declared.extend(container::ports(&own.collect::<Vec<_>>()));
        }
    }
    add_sidecar(builder.container(&client), nodes, node, at, policy)
}

/// Adds the proxy to the pod of a node.
pub fn add_sidecar(
    builder: RenderedBuilder,
    nodes: &Nodes,
    node: &Subject,
    at: &CallContext<'_>,
    policy: &Policy,
) -> RenderedBuilder {
    // Require at least one peer if the node joins a running network. Without a peer, such a node cannot be in sync, even if it is the only
    // node in this chain's spec.
    let joins = crate::bootnodes::node_joins_network(nodes, at.host, node);
    let peers = min_peers(nodes, node).max(joins.into());
    let if_set = |is_set: bool, value: &str| is_set.then(|| value.to_owned());
    let guarded = policy.guarded_ports.iter();
    let guarded = guarded.map(|(outer, inner)| format!("{outer}:{inner}"));
    let variables = [
        ("PORT", Some(port().number.to_string())),
        ("RPC_APIS", Some(policy.apis.join(","))),
        ("MIN_PEERS", Some(peers.to_string())),
        (
            "CLIENT_PORT",
            policy.client_address().map(|(_, port)| port.to_owned()),
        ),
        ("ONLY_RPC_APIS", if_set(policy.is_exact, "true")),
        ("WEBSOCKET", if_set(policy.has_websocket, "true")),
        ("SIGNING", if_set(policy.refuses_signing, "refused")),
        ("LIMIT_LOGS", if_set(policy.limits_logs, "true")),
        ("GUARDED_PORTS", Some(guarded.collect::<Vec<_>>().join(" "))),
    ];
    let environment: Vec<Value> = variables
        .into_iter()
        .filter_map(|(name, value)| {
            Some(json!({"name": name, "value": value.filter(|value| !value.is_empty())?}))
        })
        .collect();
    let proxy = json!({
        "name": NAME,
        "image": at.image(NAME),
        "restartPolicy": "Always",
        "command": ["sh", format!("{FOLDER}/start.sh")],
        "env": environment,
        "resources": {
            "requests": {"cpu": CPU_REQUEST, "memory": "64Mi"},
            "limits": {"cpu": "500m", "memory": "256Mi"},
        },
        "readinessProbe": {
            "httpGet": {"path": "/rpc-proxy/ready", "port": port().number},
            "periodSeconds": 1,
            "timeoutSeconds": 5,
            "failureThreshold": 5,
        },
        "volumeMounts": [{"name": NAME, "mountPath": "/tmp"}],
    });
    let builder = builder.pod(&json!({"spec": {
        "initContainers": [proxy],
        "volumes": [{"name": NAME, "emptyDir": {}}],
    }}));
    let digests = at.own_of(CHAIN, DIGESTS.0);
    let builder = builder.bind(NAME, DIGESTS.1, digests, Delivery::Live, Change::Wait);
    FILES.iter().fold(builder, |builder, (name, _)| {
        let file = at.own_of(CHAIN, &format!("{NAME}-{name}"));
        builder.bind(
            NAME,
            &format!("{FOLDER}/{name}"),
            file,
            Delivery::Mounted,
            Change::Roll,
        )
    })
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;

    use super::*;
    use crate::{CLIENT, fixture};

    fn containers(options: &Value) -> Vec<Value> {
        let mut topology = fixture::topology(2, 0);
        topology.extra = json!({"options": options}).to_string();
        let nodes = Nodes::new(topology);
        let node = nodes.subject("node/node1").unwrap();
        let call = TestHost::call(&node.id, CLIENT, &json!({}), &[(NAME, "nginx:1")]);
        let (host, client) = (TestHost::new(), json!({"name": "client"}));
        let builder = add_containers(
            RenderedBuilder::new(),
            (client, &[]),
            &nodes,
            node,
            &host.at(&call),
            Policy::of(&nodes, node).as_ref(),
        );
        let fragments = builder.build().fragments.into_iter();
        let pods = fragments.map(|fragment| serde_json::from_str::<Value>(&fragment.body).unwrap());
        let first = |pod: Value| {
            let container = pod.pointer("/spec/containers/0");
            container.or(pod.pointer("/spec/initContainers/0")).cloned()
        };
        pods.filter_map(first).collect()
    }

    #[test]
    fn without_the_option_the_client_is_unchanged() {
        for options in [json!({}), json!({"rpcProxy": false, "rpcApis": ["eth"]})] {
            assert_eq!(containers(&options), [json!({"name": "client"})]);
        }
    }

    #[test]
    fn the_proxy_gets_the_apis_and_serves_until_the_client_stops() {
        let both = containers(&json!({"rpcProxy": true, "rpcApis": ["eth", "debug"]}));
        assert_eq!(both[1]["env"][1]["value"], "eth,debug");
        assert_eq!(both[1]["restartPolicy"], "Always");
        assert_eq!(both[0]["lifecycle"]["preStop"]["sleep"]["seconds"], 6);
        let port = json!({"name": "rpc-proxy", "containerPort": 8555, "protocol": "TCP"});
        assert_eq!(both[0]["ports"], json!([port]));
    }
}
