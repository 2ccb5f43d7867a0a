//! Add-ons: their objects, their permissions, and their independence from the nodes.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;
use crate::support::operator::Operator;

const GATEWAY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/gateway");
const BLOCKSCOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/blockscout");

/// Writes the add-on `./probe`, which works with any stack. `kind` selects the pods to change, such as the pods of nodes. The add-on adds
/// one container with the given mounts to each of those pods.
fn write_probe(user: &Operator, kind: &str, permissions: &str, mounts: &str) {
    std::fs::create_dir_all(user.home.path().join("probe/templates")).unwrap();
    let descriptor = format!(
        "name: probe\nversion: 1.0.0\nstack: '*'\nrole: addon\non: {{render: [{kind}]}}\n\
         images: {{probe: 'probe:1'}}\npermissions: [{permissions}]\nvolumes: [{{name: data, size: 3Gi}}]\n"
    );
    user.write_file("probe/plugin.yaml", &descriptor);
    let pod = format!(
        "kind: Pod\nspec:\n  containers:\n    - name: probe\n      image: {{{{ images.probe }}}}\n      mounts: [{mounts}]\n"
    );
    user.write_file("probe/templates/pod.yaml", &pod);
}

async fn specs(user: &Operator, group: &str, kind: &str) -> BTreeMap<String, Value> {
    let all = user.of_chain(group, kind).await.into_iter();
    all.map(|(name, object)| (name, object["spec"].clone()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_addon_comes_and_goes_without_changing_a_node() {
    let user = Operator::new(plane(), "addon-gateway").await;
    user.run("create demo --stack quorum --nodes 2");
    let nodes = specs(&user, "apps", "StatefulSet").await;
    let refused = user.fails(&format!("apply demo --addon {GATEWAY}"));
    refused.assert_contains("requires the permission connect");
    user.run(&format!("plugin grant {GATEWAY} connect"));
    user.run(&format!(
        "apply demo --addon {GATEWAY} --addon partner={GATEWAY} --addon-option partner.rate=7 --wait"
    ));
    assert_eq!(specs(&user, "apps", "StatefulSet").await, nodes);
    let status = user.run("status demo");
    status.assert_contains("2/2 nodes ready, 2/2 add-on pods ready");
    let files = json!(user.of_chain("", "ConfigMap").await).to_string();
    let upstream = format!(
        "proxy_pass http://demo-rpc.{}.svc:8545;",
        user.admin.namespace
    );
    files.assert_contains(&upstream);
    files.assert_contains("rate=7r/s");
    let services = specs(&user, "", "Service").await;
    assert_eq!(services["demo-partner"]["ports"][0]["port"], 8080);
    let policies = specs(&user, "networking.k8s.io", "NetworkPolicy").await;
    let of_clients = &policies["demo-gateway-addon"]["ingress"][0];
    assert_eq!(
        (&of_clients["from"][0], &of_clients["ports"][0]["port"]),
        (&json!({"podSelector": {}}), &json!(8080)),
        "only the chain's namespace reaches an add-on that is not published"
    );

    let (_, script, warnings) = user.output("connect demo -o env");
    script.assert_contains("export ETH_RPC_URL=");
    script.assert_contains("export CHAIN_PLUGIN_GATEWAY_URL=");
    script.assert_lacks("export GATEWAY_");
    warnings.assert_contains("env:PARTNER_GATEWAY_URL");
    user.run("connect demo -- env").assert_lacks("\nGATEWAY_");
    user.run(&format!("plugin install {GATEWAY} -y"));
    user.run("plugin grant gateway env:PARTNER_GATEWAY_API_KEY");
    user.run("connect demo -o env")
        .assert_contains("export PARTNER_GATEWAY_API_KEY=");

    let key = || {
        let settings: Value = serde_json::from_str(&user.run("connect demo -o json")).unwrap();
        let variables = &settings["variables"];
        assert_ne!(
            variables["GATEWAY_API_KEY"],
            variables["PARTNER_GATEWAY_API_KEY"]
        );
        variables["GATEWAY_API_KEY"].as_str().unwrap().to_owned()
    };
    let first_key = key();
    assert!(!files.contains(&first_key));
    let bundle = user.run("export demo --party alpha --reach cluster");
    assert!(!bundle.contains("addon/"), "{bundle}");

    user.run("stop gateway --chain demo");
    user.run("apply demo --remove-addon gateway --remove-addon partner");
    assert_eq!(specs(&user, "apps", "StatefulSet").await, nodes);
    assert!(
        !specs(&user, "", "Service")
            .await
            .contains_key("demo-gateway")
    );
    assert!(!user.run("get demo -o yaml").contains("addons"));
    user.run(&format!("apply demo --addon {GATEWAY}"));
    assert_eq!(key(), first_key);

    user.run("apply demo --network-policy=false");
    let policies = specs(&user, "networking.k8s.io", "NetworkPolicy").await;
    assert_eq!(
        policies["demo-gateway-addon"]["ingress"][0],
        json!({"ports": [{"port": 8080, "protocol": "TCP"}]})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_admit_an_addon_and_protect_its_database() {
    let user = Operator::new(plane(), "addon-policies").await;
    let file = format!(
        "metadata: {{name: demo}}\nspec:\n  stack: quorum\n  nodes: 1\n  options: {{networkPolicy: true}}\n  \
         storage: {{size: 500Gi}}\n  addons: [{{name: explorer, plugin: '{BLOCKSCOUT}', expose: {{type: LoadBalancer}}}}]\n"
    );
    user.write_file("chain.yaml", &file);
    user.run("create -f chain.yaml --grant blockscout=connect");
    let policies = specs(&user, "networking.k8s.io", "NetworkPolicy").await;
    let of_nodes = &policies["demo-nodes"];
    let absent = json!([{"key": "chain.dev/addon", "operator": "DoesNotExist"}]);
    assert_eq!(of_nodes["podSelector"]["matchExpressions"], absent);
    let owner =
        |rule: &Value| rule["from"][0]["podSelector"]["matchLabels"]["chain.dev/addon"].clone();
    let admitted = of_nodes["ingress"].as_array().unwrap().last().unwrap();
    assert_eq!(
        (owner(admitted), &admitted["ports"][0]["port"]),
        (json!("explorer"), &json!(8545))
    );
    let database = &policies["demo-explorer-db-addon"]["ingress"][0];
    assert_eq!(
        (owner(database), &database["ports"][0]["port"]),
        (json!("explorer"), &json!(5432))
    );
    let explorer = &policies["demo-explorer-addon"];
    assert_eq!(
        explorer["ingress"][0],
        json!({"ports": [{"port": 8080, "protocol": "TCP"}]})
    );
    let tunnel = &explorer["ingress"][1];
    assert_eq!(owner(tunnel), "explorer");
    assert_eq!(tunnel["ports"][0]["port"], 15008);
    assert_eq!(explorer["egress"][2]["ports"][0]["port"], 15012);
    assert_eq!(explorer["egress"][1]["ports"][0]["port"], 53);

    let services = specs(&user, "", "Service").await;
    assert_eq!(services["demo-explorer-outside"]["type"], "LoadBalancer");
    assert!(!services.contains_key("demo-explorer-db-outside"));
    let claims = specs(&user, "", "PersistentVolumeClaim").await;
    let claim = &claims["demo-explorer-db-explorer-data"];
    assert_eq!(claim["resources"]["requests"]["storage"], "20Gi");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sidecar_joins_every_pod_of_a_third_party_stack() {
    let user = Operator::new(plane(), "addon-sidecar").await;
    let create = format!("{} --addon ./probe", operations::pebble("create", "brook"));
    write_probe(&user, "node", "connect", "");
    let error = user.fails(&create);
    error.assert_contains(
        "add-on probe needs the chain's connection settings: stack `pebble` does not provide",
    );
    write_probe(&user, "node", "sidecar", "{path: /cache, volume: data}");
    user.fails(&create)
        .assert_contains("requires the permission sidecar");
    user.run(&format!("{create} --grant probe=sidecar"));
    let workloads = specs(&user, "apps", "StatefulSet").await;
    let claims = specs(&user, "", "PersistentVolumeClaim").await;
    assert!(workloads.len() >= 3);
    for (name, spec) in workloads {
        let containers = spec["template"]["spec"]["containers"].as_array().unwrap();
        assert_eq!(containers.last().unwrap()["name"], "probe");
        assert!(claims.contains_key(&format!("{name}-probe-data")), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_need_their_own_permission_and_stay_in_secrets() {
    let user = Operator::new(plane(), "addon-credentials").await;
    let create = "create demo --stack quorum --nodes 1 --addon ./probe";
    let mount = "{env: KEY, file: connect/env/PRIVATE_KEY}";
    write_probe(&user, "addon", "connect", mount);
    let error = user.fails(&format!("{create} --grant probe=connect"));
    error.assert_contains("does not provide connect/env/PRIVATE_KEY");
    write_probe(&user, "addon", "'connect:credentials'", mount);
    let error = user.fails(&format!("{create} --grant probe=connect"));
    error.assert_contains("requires the permission connect:credentials");
    user.run(&format!("{create} --grant probe=connect:credentials"));
    let workloads = specs(&user, "apps", "StatefulSet").await;
    let variable = &workloads["demo-probe"]["template"]["spec"]["containers"][0]["env"][0];
    assert!(
        variable["valueFrom"]["secretKeyRef"].is_object(),
        "{variable}"
    );
    let settings: Value = serde_json::from_str(&user.run("connect demo -o json")).unwrap();
    let key = settings["variables"]["PRIVATE_KEY"].as_str().unwrap();
    let public = json!(user.of_chain("", "ConfigMap").await).to_string();
    assert!(!public.contains(key.trim_start_matches("0x")));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_addon_mounts_the_files_of_a_fabric_user() {
    let user = Operator::new(plane(), "addon-files").await;
    let mount = "{path: {{ connect.dir }}, file: connect/files/}";
    write_probe(&user, "addon", "'connect:credentials'", mount);
    let objects = user.run(
        "create demo --stack fabric --orgs org1 --peers 1 --addon ./probe --grant probe=connect:credentials --dry-run=client -o json",
    );
    let objects: Value = serde_json::from_str(&objects).unwrap();
    let mut all = objects["items"].as_array().unwrap().iter();
    let probe = all.find(|object| {
        object["kind"] == "StatefulSet" && object["metadata"]["name"] == "demo-probe"
    });
    let pod = probe.unwrap()["spec"]["template"]["spec"].to_string();
    pod.assert_contains("/etc/chain-connect");
    pod.assert_contains("User1@org1/msp/keystore");
}

#[test]
fn argo_cd_syncs_an_addon_after_the_nodes() {
    let tool = Tool::new("team");
    let out = tool.path("out");
    let folder = format!("--output-dir {}", out.display());
    tool.run(&format!("create demo --stack quorum --nodes 2 {folder}"));
    tool.run(&format!(
        "apply demo --addon {GATEWAY} --grant gateway=connect {folder}"
    ));
    let objects = std::fs::read_to_string(out.join("gitops/chain/objects.yaml")).unwrap();
    let gateway = objects
        .split("\n---")
        .find(|document| document.contains("kind: Deployment"));
    let wave = gateway
        .unwrap()
        .lines()
        .find(|line| line.contains("sync-wave"));
    assert!(wave.unwrap().contains('3'), "{wave:?}");
}

#[test]
fn invalid_addons_are_refused() {
    let tool = Tool::new("team");
    for (flags, expected) in [
        ("--addon nothing", "--addon: unknown add-on `nothing`"),
        (
            "--addon qbft",
            "has the role `consensus`, and is not an add-on",
        ),
        ("--addon Big=GATEWAY", "invalid add-on name"),
        ("--addon node0=GATEWAY", "already used by `node/node0`"),
        (
            "--addon rpc=GATEWAY",
            "two objects in namespace team have this name",
        ),
        (
            "--addon GATEWAY --stack fabric",
            "supports stack quorum, but the chain uses fabric",
        ),
        (
            "--addon GATEWAY --addon-option rate=1",
            "expected NAME.OPTION=VALUE",
        ),
        (
            "--addon GATEWAY --addon-option gateway.rat=1",
            "has no option `rat`",
        ),
        (
            "--addon GATEWAY --addon-option gateway.rate=0",
            "--addon-option gateway.rate: ",
        ),
        ("--remove-addon gateway", "the chain has no add-ons"),
    ] {
        let stack = if flags.contains("--stack") {
            ""
        } else {
            "--stack quorum"
        };
        let flags = flags.replace("GATEWAY", GATEWAY);
        let line = format!("create demo {stack} {flags} --grant gateway=connect --dry-run=client");
        text(&tool.output(&line).stderr).assert_contains(expected);
    }
}

#[test]
fn the_samples_pass_their_checks_and_golden_tests() {
    let tool = Tool::new("team");
    for sample in [GATEWAY, BLOCKSCOUT] {
        tool.run(&format!("plugin check {sample}"));
        tool.run(&format!("plugin test {sample} --dir {sample}/tests/golden"));
    }
    let explorer = BLOCKSCOUT.replace("blockscout", "fabric_explorer");
    let cases = format!("{explorer}/tests/golden");
    tool.run(&format!(
        "plugin check {explorer} -f {cases}/fabric/chain.yaml"
    ));
    tool.run(&format!("plugin test {explorer} --dir {cases}"));
}
