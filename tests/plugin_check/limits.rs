//! Tests the rules that apply to a whole chain, regardless of plugin: the memory budget, the limits of defaults, and `sourceRanges`.

use std::collections::BTreeMap;

use super::installed::User;
use super::*;

const POD: &str =
    "kind: Pod\nspec:\n  containers:\n    - name: node\n      image: {{ images.node }}\n";

/// Writes the stack `./mine`. Appends the text in `fields` to the stack's `plugin.yaml`, and the text in `pod` to its container definition.
fn stack(user: &User, fields: &str, pod: &str) {
    let manifest = format!(
        "name: mine\nversion: 1.0.0\nrole: stack\nports: [{{name: rpc, number: 80, reach: clients}}]\n{fields}"
    );
    guests::put(&user.path("mine/plugin.yaml"), manifest.as_bytes());
    let pod = format!("{POD}{pod}");
    guests::put(&user.path("mine/templates/pod.yaml"), pod.as_bytes());
}

const IMAGES: &str = "images: {node: 'example/node:1'}\n";
const CREATE: &str = "create demo --stack ./mine --dry-run=client";

#[test]
fn a_default_has_the_limits_of_its_flag() {
    for (fields, expected) in [
        (
            format!("{IMAGES}nodes: {{default: 10001}}"),
            "at most 10000",
        ),
        (
            format!("{IMAGES}nodes: {{min: 4000000000}}"),
            "at most 10000",
        ),
        ("images: {node: 'Not An Image'}".to_owned(), "image `node`"),
        (
            format!("{IMAGES}volumes: [{{name: data, size: '10'}}]"),
            "volume `data`",
        ),
        (
            format!("{IMAGES}options: {{count: {{type: integer, maximum: 3, default: 4}}}}"),
            "option `count`",
        ),
    ] {
        let user = User::new();
        stack(&user, &fields, "");
        user.fails(CREATE, 1).assert_contains(expected);
    }
}

#[test]
fn the_output_of_all_calls_shares_one_budget() {
    let user = User::new();
    // Make the plugin return 1.2 MB of JSON for each node. Parsing that JSON would take 250 MB of memory.
    let pod = "---\nkind: ConfigMap\napiVersion: v1\nmetadata: {name: 'demo-{{ subject.name }}'}\n\
        data: {{ [{}] * 400000 }}\n";
    stack(&user, IMAGES, pod);
    let error = user.fails(&format!("{CREATE} --nodes 500"), 1);
    error.assert_contains("plugin mine: node/node");
    error.assert_contains("GiB of memory");
}

#[test]
fn source_ranges_cover_every_load_balancer() {
    let user = User::new();
    let service = |name: &str, spec: &str| {
        format!(
            "---\napiVersion: v1\nkind: Service\nmetadata: {{name: '{name}'}}\nspec: {{ports: [{{port: 80}}], {spec}}}\n"
        )
    };
    let open = "type: LoadBalancer, loadBalancerSourceRanges: [0.0.0.0/0]";
    stack(
        &user,
        IMAGES,
        &service("demo-{{ subject.name }}-extra", open),
    );
    let addon = format!(
        "name: web\nversion: 1.0.0\nstack: '*'\nrole: addon\n{IMAGES}ports: [{{name: http, number: 80, reach: clients}}]"
    );
    guests::put(&user.path("web/plugin.yaml"), addon.as_bytes());
    let pod = format!("{POD}{}", service("demo-web-extra", "type: LoadBalancer"));
    guests::put(&user.path("web/templates/pod.yaml"), pod.as_bytes());
    let ranges = |kind: &str| -> BTreeMap<String, Value> {
        let spec = json!({"spec": {
            "stack": "./mine",
            "nodes": 2,
            "expose": {"type": kind, "sourceRanges": ["192.0.2.0/24"], "nodes": {"node1": {"sourceRanges": ["10.1.0.0/16"]}}},
            "addons": [{"plugin": "./web", "expose": {"type": "LoadBalancer"}}],
            "patches": [{"target": {"kind": "Service", "name": "demo-node0"}, "patch": {"spec": {"type": "LoadBalancer"}}}],
        }});
        user.write("chain.yaml", spec.to_string().as_bytes());
        let list = user.run("create demo -f chain.yaml --dry-run=client -o json");
        let list: Value = serde_json::from_str(&list).unwrap();
        let objects = list["items"].as_array().unwrap().iter();
        let services = objects.filter(|object| object["kind"] == "Service");
        let range = |service: &Value| {
            let name = service["metadata"]["name"].as_str().unwrap().to_owned();
            (name, service["spec"]["loadBalancerSourceRanges"].clone())
        };
        services.map(range).collect()
    };
    let all = json!(["192.0.2.0/24"]);
    let mut expected = json!({
        "demo-rpc": all, "demo-node0": all, "demo-node0-extra": all, "demo-web-extra": all, "demo-web-outside": all,
        "demo-node1-extra": ["10.1.0.0/16"], "demo-node1": null, "demo-web": null,
    });
    assert_eq!(json!(ranges("LoadBalancer")), expected);
    expected["demo-rpc"] = Value::Null;
    assert_eq!(json!(ranges("ClusterIP")), expected);
}
