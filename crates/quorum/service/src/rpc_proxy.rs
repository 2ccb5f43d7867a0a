//! The RPC proxy: a native sidecar of the client that serves JSON-RPC to applications.
//!
//! Besu and GoQuorum have one HTTP listener each, with one set of APIs, and operations need the administrative APIs. So the
//! stack publishes the port of this proxy instead, which forwards only the application APIs. The proxy also keeps the pod
//! unready while the node is behind, and closes keep-alive connections before the node stops.

use chain_plugin_sdk::descriptor::{Image, Port};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostic, RenderedBuilder, Subject, warning,
};
use serde_json::{Value, json};

use crate::nodes::min_peers;
use crate::{CHAIN, Extra, Nodes, container};

/// The name of the proxy's container, image and port. The port's `purpose` field has this value too.
pub const NAME: &str = "rpc-proxy";

/// The default of the stack option `rpcApis`.
pub const APPLICATION_APIS: [&str; 4] = ["eth", "net", "web3", "txpool"];

/// The default CPU request of both the proxy and the client. If the proxy requested less than the client, it would delay each request on a
/// busy Kubernetes node. With this value, four blockchain nodes fit into a cluster with two CPUs.
pub const CPU_REQUEST: &str = "125m";

/// The folder of [`FILES`] in the container.
const FOLDER: &str = "/etc/rpc-proxy";

const FILES: [(&str, &str); 4] = [
    ("filter.js", include_str!("rpc_proxy/filter.js")),
    ("nginx.conf", include_str!("rpc_proxy/nginx.conf")),
    ("readiness.js", include_str!("rpc_proxy/readiness.js")),
    ("start.sh", include_str!("rpc_proxy/start.sh")),
];

/// The filter of a node that refuses the methods that sign with its account. It has its own file, because an edit of `filter.js` would
/// restart the nodes of every chain.
const FILTER_WITHOUT_SIGNING: &str = concat!(
    include_str!("rpc_proxy/signing.js"),
    include_str!("rpc_proxy/filter.js")
);

/// The namespaces that administer a node, vote, or sign with its account.
const ADMIN_APIS: [&str; 12] = [
    "admin",
    "clique",
    "debug",
    "ibft",
    "istanbul",
    "miner",
    "perm",
    "personal",
    "plugins",
    "qbft",
    "quorumPermission",
    "raft",
];

/// Whether the proxy forwards the methods that sign with the node's account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signing {
    /// The client has no account, or the user has asked for these methods.
    Forwarded,
    /// The proxy refuses the methods.
    Refused,
}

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

/// Returns whether the proxy also takes over the node's own JSON-RPC port. That port then no longer offers the administrative methods.
pub fn guards_node(extra: &Extra) -> bool {
    is_enabled(extra) && extra.options.get("rpcAdmin") == Some(&Value::Bool(false))
}

/// Returns the loopback address and port on which the client must serve HTTP JSON-RPC when the proxy uses the default port. Returns `None`
/// if the client keeps the default port. The two need different port numbers, because Besu checks at startup that its port is free on all
/// addresses.
pub fn client_address(extra: &Extra) -> Option<(&'static str, &'static str)> {
    guards_node(extra).then_some(("127.0.0.1", "8544"))
}

/// The namespaces that applications may call, separated by commas. `None` if the proxy is disabled.
pub fn apis(extra: &Extra) -> Option<String> {
    let listed = extra.options.get("rpcApis").and_then(Value::as_array);
    let names = listed.map_or_else(
        || APPLICATION_APIS.to_vec(),
        |names| names.iter().filter_map(Value::as_str).collect(),
    );
    is_enabled(extra).then(|| names.join(","))
}

/// Returns whether WebSocket must not serve a namespace. WebSocket bypasses the proxy, so it may serve an administrative namespace only
/// with `rpcAdmin`, or if `rpcApis` lists it.
pub fn is_closed_on_websocket(extra: &Extra, namespace: &str) -> bool {
    let is_it = |name: &str| name.eq_ignore_ascii_case(namespace.trim());
    guards_node(extra)
        && ADMIN_APIS.into_iter().any(is_it)
        && !apis(extra).is_some_and(|listed| listed.split(',').any(is_it))
}

/// Returns the warning about the namespaces that the user's settings name, but that WebSocket does not serve.
pub fn websocket_warning(closed: &[String]) -> Option<Diagnostic> {
    (!closed.is_empty()).then(|| {
        let names = closed.join(", ");
        let message = format!("WebSocket does not serve {names}, because `rpcAdmin` is off");
        warning("websocket-apis", "/extraArgs", message)
            .hint("to serve a namespace to all applications, add it to `rpcApis`")
    })
}

/// Adds the proxy's files to the client's output for the chain, if the proxy is enabled.
pub fn add_files(builder: RenderedBuilder, nodes: &Nodes) -> RenderedBuilder {
    let files = FILES.iter().filter(|_| is_enabled(&nodes.extra));
    files.fold(builder, |builder, (name, text)| {
        builder.file(&format!("{NAME}-{name}"), *text)
    })
}

/// Adds the container `client` to the pod of a node, and the proxy if it is enabled.
pub fn add_containers(
    builder: RenderedBuilder,
    mut client: Value,
    nodes: &Nodes,
    node: &Subject,
    at: &CallContext<'_>,
    signing: Signing,
) -> RenderedBuilder {
    if let Some(fields) = client.as_object_mut().filter(|_| is_enabled(&nodes.extra)) {
        let drain = json!({"preStop": {"sleep": {"seconds": DRAIN_SECONDS}}});
        fields.insert("lifecycle".to_owned(), drain);
        // Declare the proxy's port on the client's container. Before Kubernetes 1.33, Services do not resolve the port names of
        // sidecars.
        if let Value::Array(ports) = fields.entry("ports").or_insert_with(|| json!([])) {
            ports.extend(container::ports(&[port()]));
        }
    }
    add_sidecar(builder.container(&client), nodes, node, at, signing)
}

/// Adds the proxy to the pod of a node, if it is enabled.
pub fn add_sidecar(
    builder: RenderedBuilder,
    nodes: &Nodes,
    node: &Subject,
    at: &CallContext<'_>,
    signing: Signing,
) -> RenderedBuilder {
    let Some(apis) = apis(&nodes.extra) else {
        return builder;
    };
    // Require at least one peer if the node joins a running network. Without a peer, such a node cannot be in sync, even if it is the only
    // node in this chain's spec.
    let joins = crate::bootnodes::node_joins_network(nodes, at.host, node);
    let peers = min_peers(nodes, node).max(joins.into());
    let mut environment = vec![
        json!({"name": "PORT", "value": port().number.to_string()}),
        json!({"name": "RPC_APIS", "value": apis}),
        json!({"name": "MIN_PEERS", "value": peers.to_string()}),
    ];
    environment.extend(
        client_address(&nodes.extra).map(|(_, port)| json!({"name": "CLIENT_PORT", "value": port})),
    );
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
    FILES.iter().fold(builder, |builder, (name, _)| {
        let (stored, path) = (format!("{NAME}-{name}"), format!("{FOLDER}/{name}"));
        let (builder, file) = if signing == Signing::Refused && *name == "filter.js" {
            (
                builder.file(&stored, FILTER_WITHOUT_SIGNING),
                at.own(&stored),
            )
        } else {
            (builder, at.own_of(CHAIN, &stored))
        };
        builder.bind(NAME, &path, file, Delivery::Mounted, Change::Roll)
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
            client,
            &nodes,
            node,
            &host.at(&call),
            Signing::Forwarded,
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
