//! `env` and `resources` of services and chaincodes.

use serde_json::json;

use super::*;

const CREATE: &str = "create x -f chain.yaml --dry-run=client -o json";

fn write_spec(place: &Place, spec: &str) {
    place.write("chain.yaml", &format!("spec: {{{spec}}}"));
}

/// Returns the containers of this name, in the order of their workloads.
fn containers(place: &Place, name: &str) -> Vec<Value> {
    let objects = objects(&place.run(CREATE));
    let pods = objects
        .iter()
        .filter_map(|object| object.pointer("/spec/template/spec/containers")?.as_array());
    pods.flatten()
        .filter(|container| container["name"] == name)
        .cloned()
        .collect()
}

fn variable<'a>(container: &'a Value, name: &str) -> &'a Value {
    let mut variables = container["env"].as_array().unwrap().iter();
    variables.find(|variable| variable["name"] == name).unwrap()
}

#[test]
fn a_node_overrides_single_variables_of_its_service() {
    let place = Place::new();
    write_spec(
        &place,
        "stack: evm, nodes: [{name: a}, {name: b, services: {client: {env: [{name: A, value: 1.10}]}}}],
        services: {client: {resources: {limits: {memory: 3Gi}},
            env: [{name: A, value: on}, {name: B, valueFrom: {secretKeyRef: {name: mine, key: b}}}]}}",
    );
    let rendered = containers(&place, "besu");
    for (container, value) in rendered.iter().zip(["on", "1.10"]) {
        assert_eq!(variable(container, "A")["value"], value);
        assert_eq!(
            variable(container, "B")["valueFrom"]["secretKeyRef"],
            json!({"name": "mine", "key": "b"})
        );
        assert_eq!(container["resources"]["limits"]["memory"], "3Gi");
    }
    place.write(
        "chain.yaml",
        &place.run("create x -f chain.yaml --dry-run=client -o spec"),
    );
    let variables = |containers: &[Value]| -> Vec<Value> {
        containers
            .iter()
            .map(|container| variable(container, "A").clone())
            .collect()
    };
    assert_eq!(variables(&containers(&place, "besu")), variables(&rendered));
    assert_eq!(rendered.len(), 2);
}

#[test]
fn a_variable_that_cannot_work_is_refused() {
    let place = Place::new();
    for (variables, expected) in [
        ("[], evn: []", "resources, env"),
        ("[{name: HOME, value: /x}]", "would replace a variable"),
        (
            "[{name: BESU_DATA_PATH, value: /x}]",
            "the argument --data-path",
        ),
        (
            "[{name: BESU_PERMISSIONS_NODES_CONTRACT_ENABLED, value: true}]",
            "--client-plugin-images",
        ),
        (
            "[{name: BESU_RPC_HTTP_TLS_ENABLED, value: true}]",
            "the argument --rpc-http-tls-enabled",
        ),
        (
            "[{name: A, valueFrom: {secretKeyRef: {name: y-vault-chain-0a1b2c-1, key: a}}}]",
            "vault",
        ),
        (
            "[{name: A, valueFrom: {fileKeyRef: {}}}]",
            "unknown field `fileKeyRef`",
        ),
        ("[{name: A, valueFrom: {}}]", "exactly one source"),
        ("[{name: A}, {name: A}]", "listed twice"),
        ("[{name: A=b}]", "invalid name"),
        ("{A: {b: c}}", "env: [{name: NAME, value: VALUE}]"),
        ("[{name: A, valeu: b}]", "did you mean `value`"),
        ("[{nmae: A, value: b}]", "unknown field `nmae`"),
        ("[A=1, {A: 2}]", "listed twice"),
    ] {
        write_spec(
            &place,
            &format!("stack: evm, nodes: 1, services: {{client: {{env: {variables}}}}}"),
        );
        place.refused(CREATE, 1).assert_contains(expected);
    }
}

#[test]
fn a_besu_configuration_file_adds_to_the_chain_file() {
    let place = Place::new();
    write_spec(
        &place,
        "nodes: 1, services: {client: {options: {logging: warn, permissioned: false}, env: [{name: BESU_MAX_PEERS, value: 7}]}}",
    );
    let create = format!("{CREATE} -f config.toml");
    place.write(
        "config.toml",
        "data-path=\"/d\"\nlogging=\"DEBUG\"\nrevert-reason-enabled=true\n",
    );
    let output = place.run(&create);
    output.assert_contains("--revert-reason-enabled=true");
    output.assert_contains("--logging=WARN");
    place
        .refused("apply x -f config.toml --dry-run=client", 1)
        .assert_contains("only some settings");

    place.write("config.toml", "[Rpc]\nrpc-http-tls-enabled=true\n[Privacy]\nprivacy-enabled=true\ntx-pool-disable-locals=true\n");
    let refusal = place.refused(&create, 1);
    for key in [
        "--rpc-http-tls-enabled",
        "--privacy-enabled",
        "use --tx-pool-no-local-priority",
    ] {
        refusal.assert_contains(key);
    }
}

#[test]
fn other_arguments_do_not_replace_imported_ones() {
    let place = Place::new();
    place.write("config.toml", "rpc-gas-cap=7\n");
    write_spec(
        &place,
        "nodes: [{services: {client: {options: {extraArgs: [--identity=a]}}}}]",
    );
    for files in [
        "chain.yaml -f config.toml",
        "config.toml --client-extra-args=--identity=a",
    ] {
        let output = place.run(&format!("create demo -f {files} --dry-run=client -o yaml"));
        output.assert_contains("--rpc-gas-cap=7");
        output.assert_contains("--identity=a");
    }
}

#[test]
fn a_price_bump_is_refused_with_a_zero_base_fee() {
    let place = Place::new();
    let create = "create demo --stack evm --nodes 1 --client-extra-args=--tx-pool-price-bump=5";
    place
        .refused(&format!("{create} --dry-run=client"), 1)
        .assert_contains("zero base fee");
    place.run(&format!("{create} --client-fork berlin --output-dir out"));
    let upgrade = "apply demo --client-shanghai-time 4000000000 --output-dir out";
    place.refused(upgrade, 1).assert_contains("zero base fee");
}

#[test]
fn a_setting_that_reaches_no_pod_is_refused() {
    let place = Place::new();
    for (service, expected) in [
        (
            "chaincode: {plugin: k8s_builder, resources: {limits: {memory: 1Gi}}}",
            "`resources` of chaincode reaches no pod",
        ),
        ("msp: {env: [{name: A}]}", "`env` of msp reaches no pod"),
    ] {
        write_spec(
            &place,
            &format!("stack: fabric, orgs: 1, services: {{{service}}}"),
        );
        place.refused(CREATE, 1).assert_contains(expected);
    }
    // This spec is accepted although it has no chaincode, because a chaincode that is added later will get these resources.
    write_spec(
        &place,
        "stack: fabric, orgs: 1, services: {chaincode: {resources: {limits: {memory: 1Gi}}}}",
    );
    place.run(CREATE);
}

#[test]
fn a_chaincode_has_its_own_resources_and_secret_variables() {
    let place = Place::new();
    let write = |secret: &str| {
        let env = format!(
            "[{{name: A, value: 1}}, {{name: B, valueFrom: {{secretKeyRef: {{name: {secret}, key: b}}}}}}]"
        );
        let spec = format!(
            "stack: fabric, orgs: 1, channels: [c], services: {{chaincode: {{resources: {{limits: {{cpu: 2, memory: 1Gi}}}}}}}},
            chaincodes: [{{name: a, image: 'a:1', resources: {{limits: {{memory: 32Mi}}}}, env: {env}}}, {{name: b, image: 'b:1'}}]"
        );
        write_spec(&place, &spec);
    };
    write("mine");
    let servers = containers(&place, "chaincode");
    let server = |image: &str| {
        servers
            .iter()
            .find(|server| server["image"] == image)
            .unwrap()
    };
    let own = server("a:1");
    assert_eq!(own["resources"]["limits"]["memory"], "32Mi");
    assert_eq!(own["resources"]["requests"]["memory"], "32Mi");
    assert_eq!(variable(own, "A")["value"], "1");
    assert_eq!(
        variable(own, "B")["valueFrom"]["secretKeyRef"]["name"],
        "mine"
    );
    assert_eq!(server("b:1")["resources"]["limits"]["memory"], "1Gi");
    write("x-vault-chain-0a1b2c-1");
    place.refused(CREATE, 1).assert_contains("secretKeyRef");
}

#[test]
fn invalid_resources_of_a_chaincode_are_refused() {
    let place = Place::new();
    for (resources, error) in [
        ("{limits: {memory: 1GB}}", "invalid memory `1GB`"),
        (
            "{requests: {cpu: 2}, limits: {cpu: 1}}",
            "exceeds its limit",
        ),
    ] {
        let chaincode = format!("{{name: a, image: 'a:1', resources: {resources}}}");
        let spec = format!("spec: {{stack: fabric, channels: [c], chaincodes: [{chaincode}]}}");
        place.write("chain.yaml", &spec);
        let message = place.refused("create x -f chain.yaml --dry-run=client", 1);
        assert!(message.contains(error), "{message}");
    }
}

#[test]
fn the_default_container_of_a_peer_with_couchdb_is_the_peer() {
    let place = Place::new();
    let command = "create x --stack fabric --state-db couchdb --dry-run=client -o json";
    let objects = objects(&place.run(command));
    let pods = objects.iter().map(|object| &object["spec"]["template"]);
    let defaults: Vec<_> = pods
        .filter(|pod| pod["spec"]["containers"][1].is_object())
        .map(|pod| &pod["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"])
        .collect();
    assert_eq!(defaults, ["peer"; 4]);
}

#[test]
fn variables_may_be_written_as_in_docker_compose() {
    let place = Place::new();
    for env in [
        "{A: 1.10, B: 'x=y', C: null}",
        "[A=1.10, B=x=y, C=]",
        "[{A: 1.10}, B=x=y, {name: C}]",
    ] {
        let spec = format!("stack: fabric, orgs: 1, services: {{peer: {{env: {env}}}}}");
        write_spec(&place, &spec);
        let peer = &containers(&place, "peer")[0];
        assert_eq!(variable(peer, "A")["value"], "1.10", "{env}");
        assert_eq!(variable(peer, "B")["value"], "x=y", "{env}");
        assert_eq!(*variable(peer, "C"), json!({"name": "C"}), "{env}");
    }
    write_spec(
        &place,
        "stack: fabric, orgs: 1, channels: [c], chaincodes: [{name: a, image: 'a:1', env: [B=x=y]}]",
    );
    let server = &containers(&place, "chaincode")[0];
    assert_eq!(variable(server, "B")["value"], "x=y");
}

#[test]
fn a_preset_timeout_can_be_replaced() {
    let place = Place::new();
    for (role, name) in [
        ("orderer", "ORDERER_GENERAL_CLUSTER_RPCTIMEOUT"),
        ("peer", "CORE_PEER_KEEPALIVE_MININTERVAL"),
    ] {
        let spec = format!("stack: fabric, orgs: 1, services: {{{role}: {{env: [{name}=42s]}}}}");
        write_spec(&place, &spec);
        let container = &containers(&place, role)[0];
        assert_eq!(variable(container, name)["value"], "42s");
        assert_eq!(container["env"].to_string().matches(name).count(), 1);
        assert_eq!(container["resources"].as_object().unwrap().len(), 1);
    }
}

/// Returns the entry of `spec.patches` that an error suggests.
fn suggested_patch(error: &str) -> &str {
    let start = error.find("{target:").unwrap();
    error[start..].lines().next().unwrap()
}

#[test]
fn one_error_names_all_variables_and_a_way_that_works() {
    let place = Place::new();
    write_spec(
        &place,
        "stack: fabric, orgs: 1, services: {
            peer: {env: [CORE_PEER_ID=a, FABRIC_LOGGING_SPEC=debug, CORE_OPERATIONS_TLS_ENABLED=TRUE, CORE_PEER_TLS_ENABLED=true]},
            orderer: {env: {ORDERER_OPERATIONS_TLS_ENABLED: 1}},
            ca: {plugin: fabric_ca, env: {FABRIC_CA_SERVER_TLS_ENABLED: false, FABRIC_CA_SERVER_PORT: 8054}}}",
    );
    let error = place.refused(CREATE, 1);
    for expected in [
        "6 settings cannot be used",
        "CORE_PEER_ID in `env` of peer would replace",
        "use the option `logging`",
        "CORE_OPERATIONS_TLS_ENABLED in `env` of peer would break the node",
        "ORDERER_OPERATIONS_TLS_ENABLED in `env` of orderer would break the node",
        "use the option `tls`",
        "port 7054",
    ] {
        error.assert_contains(expected);
    }
    let patch = suggested_patch(&error).replace("NAME", "CORE_PEER_ID");
    write_spec(
        &place,
        &format!(
            "stack: fabric, orgs: 1, patches: [{patch}], services: {{
            orderer: {{env: {{ORDERER_OPERATIONS_TLS_ENABLED: false}}}},
            ca: {{plugin: fabric_ca, env: {{FABRIC_CA_SERVER_TLS_ENABLED: true}}}}}}"
        ),
    );
    let peer = &containers(&place, "peer")[0];
    assert_eq!(variable(peer, "CORE_PEER_ID")["value"], "VALUE");
}

#[test]
fn the_error_for_a_variable_of_one_fabric_node_has_its_patch() {
    let place = Place::new();
    let chain = "stack: fabric, orgs: [{name: mill, peers: 2}]";
    let node = "{name: peer1, org: mill, services: {peer: {env: [A=b]}}}";
    write_spec(&place, &format!("{chain}, nodes: [{node}]"));
    let error = place.refused(CREATE, 1);
    error.assert_contains("does not use `nodes`");
    let patch = suggested_patch(&error);
    write_spec(&place, &format!("{chain}, patches: [{patch}]"));
    let peers = containers(&place, "peer");
    let has_variable = |peer: &Value| peer["env"].to_string().contains("VALUE");
    assert_eq!(
        peers.iter().map(has_variable).collect::<Vec<_>>(),
        [false, true]
    );
}

#[test]
fn a_configuration_folder_must_be_mounted() {
    let place = Place::new();
    let patch = "{target: {kind: StatefulSet, name: 'x-peer*'}, patch: {spec: {template: {spec: {
        volumes: [{name: own, configMap: {name: own}}],
        containers: [{name: peer, volumeMounts: [{name: own, mountPath: /own/core.yaml, subPath: core.yaml}]}]}}}}}";
    for (path, is_missing) in [
        ("/etc/hyperledger/peercfg", true),
        ("/etc/hyperledger/fabric/", false),
        ("/own", false),
    ] {
        let services = format!("{{peer: {{env: [FABRIC_CFG_PATH={path}]}}}}");
        let spec = format!("stack: fabric, orgs: 1, services: {services}, patches: [{patch}]");
        write_spec(&place, &spec);
        let messages = place.messages(CREATE);
        assert_eq!(
            messages.contains("nothing mounts"),
            is_missing,
            "{messages}"
        );
    }
}

#[test]
fn load_balancer_settings_are_explained() {
    let place = Place::new();
    let write = |expose: &str, patch: &str| {
        let spec = format!(
            "stack: evm, nodes: 1, expose: {{type: LoadBalancer, {expose}}}, patches: [{patch}]"
        );
        write_spec(&place, &spec);
    };
    for field in [
        "externalTrafficPolicy",
        "loadBalancerClass",
        "loadBalancerIP",
    ] {
        write(&format!("{field}: a"), "");
        let error = place.refused(CREATE, 1);
        write(
            "",
            &suggested_patch(&error).replace("SERVICE", "x-node0-outside"),
        );
        place.run(CREATE).assert_contains(field);
    }
    write("nodes: {node0: {sourceRanges: []}}", "");
    let messages = place.messages(CREATE);
    messages.assert_contains("opens node0 to all addresses");
}

#[test]
fn a_node_cannot_claim_the_volume_of_another() {
    let place = Place::new();
    place.write(
        "chain.yaml",
        "spec: {stack: evm, nodeClaims: {node0: x-node1-data}}",
    );
    place
        .refused("create x -f chain.yaml --dry-run=client", 1)
        .assert_contains("gives PVC x-node1-data to node0 and node1");
}
