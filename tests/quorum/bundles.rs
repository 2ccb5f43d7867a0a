//! Tests what the bundles that parties exchange guarantee: a digest, the chain settings that all parties share, and addresses that stay
//! valid.

use chain_model::state::bundle::Bundle;
use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::Operator;
use super::parties::node_port;
use super::plane::{plane, second_plane};

const OUTDATED: &str = "the other parties need a new bundle";

/// Returns the messages of a command that must succeed.
#[track_caller]
pub(super) fn messages(user: &Operator, line: &str) -> String {
    let (code, _, messages) = user.output(line);
    assert_eq!(code, Some(0), "{line}: {messages}");
    messages
}

fn doctor(user: &Operator) -> String {
    user.output("doctor --no-probe --profile production -o json")
        .1
}

/// Asserts that a bundle cannot make `join` read a local file. Tries bundles that use a local path as an option value, as a plugin, and as
/// the stack.
fn assert_no_local_file_is_read(user: &Operator, bundle: &Bundle) {
    const PATH: &str = "./local.wasm";
    const JOIN: &str = "join -f paths.yaml --nodes 1 -o spec";
    user.write_file(PATH, "CANARY");
    let mut party = bundle.spec.clone();
    let rules = party.subjects[0].facts.get_mut("chain.dev/rules").unwrap();
    for key in ["plugin", "options/genesis", "options/nodeKeyFile"] {
        rules[format!("/services/client/{key}")] = json!(PATH);
    }
    let mut write = |stack: &str, plugins| {
        stack.clone_into(&mut party.stack);
        party.plugins = serde_json::from_value(plugins).unwrap();
        let edited = Bundle::new("rules", "alpha", party.clone());
        user.write_file("paths.yaml", &json!(edited).to_string());
    };
    write(
        "evm",
        json!([{"name": PATH}, {"name": "besu", "source": PATH}]),
    );
    let spec = user.run(JOIN);
    spec.assert_contains("minGasPrice: 1000");
    spec.assert_lacks("CANARY");
    spec.assert_lacks(PATH);
    write(PATH, json!([]));
    user.fails(JOIN).assert_contains("unknown stack");
    write(PATH, json!([{"name": PATH, "source": PATH}]));
    user.fails(JOIN).assert_contains("is not installed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bundle_has_a_digest_and_the_shared_rules() {
    let alpha = Operator::new(plane(), "rules-a").await;
    let beta = Operator::new(plane(), "rules-b").await;
    let client = "{minGasPrice: 1000, transitions: [{time: 4000000000, blockPeriod: 7}]}";
    alpha.write_file(
        "chain.yaml",
        &format!("spec: {{stack: evm, nodes: 1, services: {{client: {{options: {client}}}}}}}"),
    );
    alpha.run("create rules -f chain.yaml");
    let (_, text, exported) = alpha.output("export --party alpha --reach cluster");
    let bundle: Bundle = serde_yaml::from_str(&text).unwrap();
    assert_eq!(alpha.run("export"), text, "the flags are remembered");

    // The joining party inherits the shared chain settings from the bundle, unless it sets them itself.
    beta.write_file("alpha.yaml", &text);
    beta.run("join -f alpha.yaml --nodes 1 -o spec")
        .assert_contains("minGasPrice: 1000");
    assert_no_local_file_is_read(&beta, &bundle);
    let joined = messages(
        &beta,
        "join -f alpha.yaml --nodes 1 --client-min-gas-price 5",
    );
    for output in [&exported, &joined] {
        output.assert_contains(&format!("party): {}\n", bundle.digest));
    }
    let genesis = "genesis-with-transitions.json";
    assert_eq!(beta.file(genesis).await, alpha.file(genesis).await);
    for output in [joined, doctor(&beta)] {
        output.assert_contains("minGasPrice is 5, but 1000 in the bundle of party `alpha`");
    }

    // An existing chain keeps its own settings, even if a bundle has different shared settings.
    alpha.write_file(
        "beta.yaml",
        &beta.run("export --party beta --reach cluster"),
    );
    let joined = messages(&alpha, "join -f beta.yaml");
    joined.assert_contains("minGasPrice is 1000, but 5");
    joined.assert_lacks(OUTDATED);

    // Simulate a bundle from an earlier release, which contains no shared chain settings.
    let mut old = bundle.spec;
    old.subjects[0].facts.remove("chain.dev/rules").unwrap();
    beta.write_file(
        "old.yaml",
        &serde_json::to_string(&Bundle::new("rules", "alpha", old)).unwrap(),
    );
    messages(&beta, "join -f old.yaml").assert_lacks("minGasPrice");
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_ports_survive_rollback_and_restore() {
    let alpha = Operator::new(second_plane(), "ports-a").await;
    let beta = Operator::new(second_plane(), "ports-b").await;
    // Use low NodePorts, which Kubernetes does not assign automatically to the Services of other tests. The Services keep these ports even
    // after the spec stops setting them.
    alpha.write_file(
        "chain.yaml",
        "spec: {stack: evm, nodes: 1, expose: {type: NodePort}, options: {exposePeersOnly: false}}",
    );
    alpha.run("create ports -f chain.yaml --expose-port 30076");
    alpha.run("apply ports -f chain.yaml");
    doctor(&alpha).assert_contains("--expose-type=ClusterIP");
    let bundle = alpha.run("export --party alpha --host 192.0.2.1");
    beta.write_file("alpha.yaml", &bundle);
    beta.run("join -f alpha.yaml --nodes 1");
    alpha.write_file(
        "beta.yaml",
        &beta.run("export --party beta --reach cluster"),
    );
    alpha.run("join -f beta.yaml");

    let advice = doctor(&alpha);
    advice.assert_lacks("ClusterIP");
    advice.assert_contains("--expose-peers-only=true");
    messages(&alpha, "apply ports --expose-peers-only=true").assert_lacks(OUTDATED);
    for flag in ["--expose-type ClusterIP", "--expose-port 30068"] {
        alpha
            .fails(&format!("apply ports {flag}"))
            .assert_contains("the other parties (beta) could not connect");
    }
    messages(
        &alpha,
        "apply ports --expose-type ClusterIP --allow-quorum-loss",
    )
    .assert_contains("changed the address of node0");
    doctor(&alpha).assert_contains("bundle-outdated");
    messages(&alpha, "rollback ports").assert_lacks(OUTDATED);
    assert_eq!(node_port(&alpha, "node0", "p2p").await, 30078);
    alpha.run("apply ports").assert_lines_end_with(" unchanged");

    crate::backup::write_keys(&alpha);
    alpha.run("stop --all --allow-quorum-loss");
    alpha.run("backup ports -o ports.age -R backup.pub --volumes none");
    for is_taken in [false, true] {
        alpha.run("delete ports --purge -y --allow-quorum-loss");
        if is_taken {
            beta.kubectl(
                &["create", "service", "nodeport", "other", "--tcp=1"],
                "--node-port=30078",
            );
        }
        let restored = messages(&alpha, "restore ports.age -i key.txt --allow-data-loss");
        assert_eq!(restored.contains(OUTDATED), is_taken, "{restored}");
        assert_eq!(node_port(&alpha, "node0", "p2p").await != 30078, is_taken);
    }
    assert_ne!(alpha.run("export"), bundle);
    doctor(&alpha).assert_lacks(OUTDATED);
}
