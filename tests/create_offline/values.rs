//! Tests how input values are interpreted: values that Kubernetes would reject, counts combined with names, and flags of other stacks.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::*;

/// Returns the error that `create` prints for a file with this spec.
fn said_of(place: &Place, stack: &str, spec: &str) -> String {
    let file =
        format!("apiVersion: chain.dev/v1alpha1\nkind: Chain\nspec:\n  stack: {stack}\n  {spec}\n");
    place.write("chain.yaml", &file);
    place.refused("create x -f chain.yaml --dry-run=client -o name", 1)
}

/// Applies `flags` to a file with `spec`. Returns the resulting spec and stderr.
fn spec_after(place: &Place, spec: &Value, flags: &str) -> (Value, String) {
    let file = json!({"apiVersion": "chain.dev/v1alpha1", "kind": "Chain", "spec": spec});
    place.write("chain.yaml", &file.to_string());
    let line = format!("create x -f chain.yaml --dry-run=client -o spec {flags}");
    let output = place.command(&line).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{line}\n{said}");
    let file: Value = serde_yaml::from_slice(&output.stdout).unwrap();
    (file["spec"].clone(), said)
}

#[test]
fn a_flag_whose_value_no_cluster_takes_is_named_with_what_is_expected() {
    let place = Place::new();
    for (flags, said) in [
        (
            "--image-prefix https://mirror.example",
            "--image-prefix: images.prefix: `https://mirror.example`: an image must not start with `https://`; expected a prefix such as mirror.example/",
        ),
        (
            "--image-prefix mirror.example",
            "the prefix must end with `/`; expected a prefix such as mirror.example/",
        ),
        (
            "--seed-image a:",
            "--seed-image: images.seed: `a:`: invalid tag ``; expected an image such as registry.example/name:v1",
        ),
        (
            "--storage-size 0",
            "--storage-size: storage.size: `0`: expected a volume size, such as 10Gi",
        ),
        ("--storage-size 10", "a number without a unit means bytes"),
        ("--storage-size -5", "--storage-size: storage.size: `-5`"),
        (
            "--kms-image r.example/Kms:1",
            "--kms-image: services.kms.image: `r.example/Kms:1`: `Kms` must be lowercase",
        ),
        (
            "-n kube-system",
            "cannot place chain `x` in namespace `kube-system`, which is reserved for Kubernetes\nhint: use another namespace, such as -n x",
        ),
        (
            "--stack fabric --orgs kube-public,org2",
            "cannot place org/kube-public in namespace `kube-public`",
        ),
        (
            "--stack fabric --orgs -1",
            "--orgs `-1`: expected a count, such as 3, or comma-separated names",
        ),
        (
            "--stack fabric --nodes 3",
            "--nodes 3: stack `fabric` does not use this flag\nhint: set the count of each kind instead: --orderers, --peers",
        ),
        (
            "--controller-block-interval soon",
            "--controller-block-interval: controller_poc: option `blockInterval`: `soon`: expected an integer, e.g. 6",
        ),
    ] {
        let message = place.refused(&format!("create x --dry-run=client -o name {flags}"), 1);
        assert!(message.contains(said), "{flags}\n{message}");
    }
    for (flags, said) in [
        (
            "--nodes -1",
            "'-1' for '--nodes <N>': expected an integer, such as 3",
        ),
        ("--nodes many", "expected an integer, such as 3"),
        (
            "--expose-port 70000",
            "expected a port from 1 to 65535, such as 30004",
        ),
        (
            "--storage-class -fast",
            "to pass '-fast' as the value of --storage-class, use '--storage-class=-fast'",
        ),
    ] {
        let message = place.refused(&format!("create x --dry-run=client {flags}"), 2);
        assert!(message.contains(said), "{flags}\n{message}");
        message.assert_lacks("use '-- ");
    }
}

#[test]
fn a_key_whose_value_no_cluster_takes_is_named_with_its_line() {
    let place = Place::new();
    for (spec, said) in [
        (
            "placement: {tolerations: [{key: a, operator: Exists, effect: NoSchedul}]}",
            "chain.yaml:5: placement.tolerations[0].effect: `NoSchedul`: expected NoSchedule, PreferNoSchedule or NoExecute; did you mean `NoSchedule`?",
        ),
        (
            "placement: {tolerations: [{key: a, efect: NoSchedule}]}",
            "placement.tolerations[0].efect: unknown field; did you mean `effect`?",
        ),
        (
            "placement: {tolerations: [{effect: NoSchedule}]}",
            "`key` is missing; set it, or use `operator: Exists`",
        ),
        (
            "placement: {byKind: {node: {nodeSelector: {disk: \"very fast\"}}}}",
            "placement.byKind.node.nodeSelector.disk: `very fast`: expected at most 63 letters",
        ),
        (
            "placement: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 0, podAffinityTerm: {topologyKey: a}}]}}}",
            "weight: `0`: expected an integer from 1 to 100",
        ),
        (
            "placement: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone}]}",
            "`whenUnsatisfiable` is missing",
        ),
        (
            "services: {kms: {resources: {requests: {cpu: 2}, limits: {cpu: 1}}}}",
            "services.kms.resources.requests.cpu: the request `2` exceeds the limit `1`",
        ),
        (
            "services: {kms: {resources: {requests: {cpus: 2}}}}",
            "requests.cpus: expected cpu, memory, ephemeral-storage",
        ),
        (
            "nodes: [{host: \"https://a.example\"}]",
            "nodes[0].host: `https://a.example`: a host must not start with `https://`",
        ),
        ("expose: {port: 70000}", "expected a number from 0 to 65535"),
        (
            "storage: {annotations: {\"a b\": c}}",
            "storage.annotations.a b: expected NAME or DOMAIN/NAME",
        ),
    ] {
        let message = said_of(&place, "cita-cloud", spec);
        assert!(message.contains(said), "{spec}\n{message}");
    }
    let head = "apiVersion: chain.dev/v1alpha1\nkind: Chain\nmetadata:\n  labels:\n";
    for (label, said) in [
        (
            "team: a b",
            "metadata.labels.team: `a b`: expected at most 63",
        ),
        (
            "chain.dev/record: head",
            "labels under chain.dev/ are reserved",
        ),
    ] {
        place.write("chain.yaml", &format!("{head}    {label}\n"));
        let message = place.refused("create x -f chain.yaml --dry-run=client -o name", 1);
        message.assert_contains("chain.yaml:5: ");
        message.assert_contains(said);
    }
}

#[test]
fn a_flag_of_another_stack_is_told_with_that_stack() {
    let place = Place::new();
    let line = "create x --dry-run=client -o name";
    let said = place.refused(&format!("{line} --client-image a:1"), 1);
    said.assert_contains("--client-image is a flag of stack `quorum`, but the chain uses stack `cita-cloud`\nhint: add --stack quorum");
    let said = place.refused(&format!("{line} --stack cita-cloud --client-image a:1"), 2);
    said.assert_contains("--client-image is a flag of stack 'quorum': add --stack quorum");
    said.assert_lacks("similar");
    let said = place.refused(&format!("{line} --stack quorum --privacy-image a:1"), 1);
    said.assert_contains("--privacy-image: the chain has no plugin for the role `privacy`\nhint: choose one: --privacy constellation or --privacy tessera");
}

#[test]
fn every_role_with_a_container_has_a_flag_for_its_image() {
    let place = Place::new();
    for (stack, flag, key) in [
        ("cita-cloud", "--kms-image", "kms"),
        ("cita-cloud", "--stack-image", "stack"),
        ("quorum", "--client-image", "client"),
        ("fabric", "--peer-image", "peer"),
        ("fabric", "--orderer-image", "orderer"),
    ] {
        let spec = json!({"stack": stack});
        let image = "registry.example/own:v24.4.1";
        let (spec, _) = spec_after(&place, &spec, &format!("{flag} {image}"));
        assert_eq!(spec["services"][key]["image"], image, "{flag}");
    }
}

#[test]
fn a_number_of_nodes_goes_together_with_their_names() {
    let place = Place::new();
    for stack in ["cita-cloud", "quorum"] {
        let spec = json!({"stack": stack, "nodes": [{"name": "a"}, {"name": "b"}]});
        let (grown, said) = spec_after(&place, &spec, "--nodes 3");
        assert_eq!(grown["nodes"], json!([{"name": "a"}, {"name": "b"}, {}]));
        said.assert_lacks("removes");
        let (less, said) = spec_after(&place, &spec, "--nodes 1");
        assert_eq!(less["nodes"], json!([{"name": "a"}]));
        said.assert_contains("--nodes 1 removes b");
    }
}

#[test]
fn numbers_of_a_fabric_network_go_together_with_its_entries() {
    let place = Place::new();
    // This spec has the form that operations write: the ordering organization is listed under `orgs`, and every node count is explicit.
    let spec = json!({"stack": "fabric", "channels": [{"name": "c", "orgs": ["org1", "org2"]}], "orgs": [
        {"name": "orderer", "ordering": true, "orderers": 3, "peers": 0, "users": 0},
        {"name": "org1", "peers": 2, "users": ["User1", "alice"]},
        {"name": "org2", "peers": 2, "users": 1},
    ]});
    let (after, said) = spec_after(&place, &spec, "--peers 3 --orderers 5 --orgs 4");
    assert_eq!(
        after["orgs"],
        json!([
            {"name": "orderer", "ordering": true, "orderers": 5, "peers": 0, "users": 0},
            {"name": "org1", "peers": 3, "users": ["User1", "alice"]},
            {"name": "org2", "peers": 3, "users": 1},
            {"name": "org3"}, {"name": "org4"},
        ])
    );
    said.assert_lacks("removes");
    let names = place.run("create x -f chain.yaml --dry-run=client -o name --peers 3 --orgs 4");
    assert_eq!(
        names.matches("statefulset.apps/x-peer").count(),
        12,
        "{names}"
    );

    let (after, said) = spec_after(&place, &spec, "--users 1 --orgs org2,org1 --channel c,d");
    assert_eq!(
        after["orgs"][2],
        json!({"name": "org1", "peers": 2, "users": ["User1"]}),
        "names keep what is said of them"
    );
    assert_eq!(
        after["channels"],
        json!([{"name": "c", "orgs": ["org1", "org2"]}, {"name": "d"}])
    );
    said.assert_contains("--users 1 removes alice of org1");
}

#[test]
fn a_flag_never_removes_a_whole_list_by_accident() {
    let place = Place::new();
    place.run("create x --stack fabric --peers 1 --orderers 1 --channel c --chaincode a=example/a:1,b=example/b:1 --output-dir out");
    let apply = |flags: &str, code: i32| {
        let result = place
            .command(&format!("apply x {flags} --output-dir out"))
            .assert()
            .code(code);
        String::from_utf8_lossy(&result.get_output().stderr).into_owned()
    };
    apply("--orgs org3", 1).assert_contains("apply x --orgs org1,org2,org3");
    apply("--channel d,d", 1).assert_contains("apply x --channel c,d --");
    apply("--channel d", 1).assert_contains("apply x --channel c,d");
    apply("--orgs org1=a.example", 1).assert_contains("org1=a.example,org2");
    apply("--peers p9", 1).assert_contains("apply x --peers peer0,p9");
    let messages = apply(
        "--channel c,d --chaincode a=example/a:2 --orgs org1,org2,org3 --max-message-count 50",
        0,
    );
    messages.assert_contains("`maxMessageCount` applies only to new channels");
    messages.assert_contains("run channel-update CHANNEL maxMessageCount=50 --chain x");
    let manifests = std::fs::read_to_string(place.path().join("out/x.yaml")).unwrap();
    manifests.assert_contains("example/a:2");
    manifests.assert_contains("example/b:1");
    apply("", 0).assert_lacks("applies only");
    apply("--chaincode new=example/new:1", 1).assert_contains("must specify a channel");
}

#[test]
fn a_fixed_option_names_the_way_to_change_a_running_chain() {
    for (stack, flag, remedy) in [
        (
            "evm",
            "--consensus-block-period 2",
            "blockPeriod: 2} to the client's option `transitions`",
        ),
        (
            "evm",
            "--client-gas-limit 9000000",
            "apply x --client-target-gas-limit 9000000",
        ),
        (
            "quorum --consensus istanbul",
            "--consensus qbft",
            "consensus: qbft} to the client's option",
        ),
        (
            "cita-cloud",
            "--controller-block-interval 2",
            "run set-block-interval seconds=2 --chain x",
        ),
    ] {
        let place = Place::new();
        place.run(&format!(
            "create x --stack {stack} --nodes 1 --output-dir out"
        ));
        let error = place.refused(&format!("apply x {flag} --output-dir out"), 1);
        error.assert_contains(remedy);
        error.assert_lacks("new chain");
    }
}

#[test]
fn kubernetes_notation_keeps_its_meaning() {
    let place = Place::new();
    let patches = |pod: &str| {
        format!(
            "patches: [{{target: {{kind: StatefulSet}}, patch: {{spec: {{template: {{spec: {pod}}}}}}}}}]"
        )
    };
    let pod = "{containers: [{name: peer, workingDir: /patched}], volumes: [{name: v, secret: {secretName: s, defaultMode: 0440, items: [{key: k, path: p, mode: 0400}]}}]}";
    let chaincode = "{name: a, image: 'example/a:1', env: [{name: UNIT, value: kg}]}";
    place.write("chain.yaml", &format!("spec: {{stack: fabric, orgs: 1, peers: 1, channels: [c], chaincodes: [{chaincode}], {}}}", patches(pod)));
    let objects = place.run("create x -f chain.yaml --users Ann,Bo --dry-run=client -o yaml");
    assert_eq!(objects.matches("/patched").count(), 1);
    for expected in ["defaultMode: 288", "mode: 256", "name: UNIT", "user-ann"] {
        objects.assert_contains(expected);
    }
    for (pod, error) in [
        (
            "{containers: [{name: pear, workingDir: /}]}",
            "no pod has the container `pear`",
        ),
        (
            "{containers: [{name: peer, env: [{name: A, value: 1}]}]}",
            "expected a string, found a number",
        ),
    ] {
        said_of(&place, "fabric", &patches(pod)).assert_contains(error);
    }
}

#[test]
fn client_arguments_stay_whole() {
    let place = Place::new();
    let spec = json!({"stack": "evm", "services": {"client": {"options": {"extraArgs": "--identity=a,b"}}}});
    for (flags, expected) in [
        ("", json!(["--identity=a,b"])),
        (
            "--client-extra-args=--a=1,2 --client-extra-args=--b",
            json!(["--a=1,2", "--b"]),
        ),
    ] {
        assert_eq!(
            spec_after(&place, &spec, flags).0["services"]["client"]["options"]["extraArgs"],
            expected
        );
    }
    place
        .run(
            "create x --stack evm --client-image hyperledger/besu:23.10.2 --dry-run=client -o yaml",
        )
        .assert_lacks("--profile");
}

#[test]
fn a_field_of_a_container_under_a_service_leads_to_a_patch_that_works() {
    let place = Place::new();
    let create = "create -f chain.yaml --stack evm --nodes 1 --dry-run=client -o yaml";
    place.write("chain.yaml", "spec: {services: {client: {envFrom: []}}}");
    let error = place.refused(create, 1).replace("CONTAINER", "besu");
    let (_, patch) = error.trim().split_once("`spec.patches`: ").unwrap();
    place.write("chain.yaml", &format!("spec: {{patches: [{patch}]}}"));
    place.run(create).assert_contains("name: NAME");
}
