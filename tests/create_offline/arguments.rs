//! Tests extra arguments and patches that would override a container argument that `kubectl chain` depends on.

use serde_json::json;

use super::*;

fn write_spec(place: &Place, spec: &Value) {
    place.write("chain.yaml", &json!({"spec": spec}).to_string());
}

fn with_arguments(stack: &str, arguments: &str) -> Value {
    let arguments: Vec<&str> = arguments.split(' ').collect();
    json!({"stack": stack, "nodes": 1, "services": {"client": {"options": {"extraArgs": arguments}}}})
}

const CREATE: &str = "create x -f chain.yaml --dry-run=client -o json";

#[test]
fn a_new_use_of_a_reserved_argument_is_refused() {
    let place = Place::new();
    for (stack, arguments, expected) in [
        (
            "evm",
            "--data-path=/opt/besu/data",
            "the ledger can leave its volume",
        ),
        (
            "evm",
            "--data-storage-format BONSAI",
            "use the option `storageFormat`",
        ),
        (
            "evm",
            "--rpc-http-tls-enabled",
            "remove --rpc-http-tls-enabled",
        ),
        (
            "quorum",
            "-datadir /data",
            "replaces the argument --datadir",
        ),
    ] {
        write_spec(&place, &with_arguments(stack, arguments));
        place.refused(CREATE, 1).assert_contains(expected);
    }
    let mut spec = with_arguments("evm", "");
    spec["services"]["client"]["options"]["extraArgs"] = json!(["--data-path /x"]);
    write_spec(&place, &spec);
    place.refused(CREATE, 1).assert_contains("--data-path");
    let mut spec = with_arguments("evm", "--nat-method=NONE");
    spec["nodes"] = json!([{"services": with_arguments("evm", "--p2p-port=1")["services"]}]);
    write_spec(&place, &spec);
    place.refused(CREATE, 1).assert_contains("--p2p-port");
}

#[test]
fn a_patch_must_keep_the_reserved_arguments() {
    let place = Place::new();
    for (stack, harmless) in [
        ("evm", "--p2p-port=30303 --min-gas-price 0"),
        ("quorum", "--port 30303"),
    ] {
        let mut spec = with_arguments(stack, harmless);
        write_spec(&place, &spec);
        let rendered = objects(&place.run(CREATE));
        let set = rendered
            .iter()
            .find(|object| object["kind"] == "StatefulSet")
            .unwrap();
        let client = &set["spec"]["template"]["spec"]["containers"][0];
        let mut patch = |args: &Value| {
            let pod = json!({"containers": [{"name": client["name"], "args": args}]});
            spec["patches"] = json!([{"target": {"kind": "StatefulSet"}, "patch": {"spec": {"template": {"spec": pod}}}}]);
            write_spec(&place, &spec);
        };
        // This also checks that the plugin's rules match the arguments that it renders.
        patch(&client["args"]);
        place.run(CREATE);
        patch(&json!(["--verbose"]));
        place
            .refused(CREATE, 1)
            .assert_contains("a patch of `args` removes the argument --data");
    }
}

#[test]
fn an_existing_chain_keeps_its_argument_and_is_told_how_to_move_the_ledger() {
    let place = Place::new();
    write_spec(&place, &with_arguments("evm", "--identity=/opt/data"));
    place.run("create x -f chain.yaml --output-dir out");
    for file in ["chain.yaml", "out/state/x/revisions/1.json"] {
        let text = std::fs::read_to_string(place.path().join(file)).unwrap();
        place.write(file, &text.replace("--identity=", "--data-path="));
    }
    let apply = "apply x -f chain.yaml --output-dir out";
    let output = place.command(apply).assert().success();
    let warning = String::from_utf8_lossy(&output.get_output().stderr);
    warning.assert_contains("to move the ledger, remove --data-path");
    warning.assert_contains("/opt/data /var/lib/besu");
    warning.assert_contains("then apply with --allow-data-loss");

    write_spec(&place, &with_arguments("evm", "--data-path=/opt/other"));
    place.refused(apply, 1).assert_contains("--data-path");
}

#[test]
fn only_new_nodes_on_a_shared_pvc_get_the_checking_init_script() {
    let place = Place::new();
    let checking = || {
        let objects = std::fs::read_to_string(place.path().join("out/x.yaml")).unwrap();
        objects.matches("check_folders() (").count()
    };
    place.run("create x --nodes 2 --storage-claim shared --output-dir out");
    assert_eq!(checking(), 2);
    // Simulate the state that an earlier release stored, by renaming the `chain.dev/checks-claim` entry. Earlier releases did not write
    // that entry.
    let head = "out/state/x/head.json";
    let text = std::fs::read_to_string(place.path().join(head)).unwrap();
    place.write(
        head,
        &text.replace("chain.dev/checks-claim", "example.com/other"),
    );
    place.run("apply x --nodes 3 --output-dir out");
    assert_eq!(checking(), 1);
}
