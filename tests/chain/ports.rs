//! Tests values that must be unique per chain, such as node ports. Each new chain picks values that no other chain uses, and keeps them.

use std::collections::BTreeSet;

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;

/// Serializes the tests that use the default node ports, because all tests share one control plane.
pub static USUAL_PORTS: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The first default node port.
const USUAL: u64 = 30_004;

/// Returns the first node port of a CITA-Cloud chain.
async fn first_port(connection: &Connection, chain: &str) -> u64 {
    let services = of_chain(connection, "", "Service").await;
    let service = &services[&format!("{chain}-node-port")];
    service["spec"]["ports"][0]["nodePort"].as_u64().unwrap()
}

/// Returns all node ports in use in the cluster.
async fn node_ports(connection: &Connection) -> BTreeSet<u64> {
    let kind = ApiKind::known("", "Service").unwrap();
    let all = connection.list(&kind, "", ListQuery::default()).await;
    let ports = all.unwrap().into_iter().flat_map(|service| {
        let ports = service["spec"]["ports"].as_array().cloned();
        ports.into_iter().flatten()
    });
    ports.filter_map(|port| port["nodePort"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_each_chain_of_a_cluster_has_node_ports_of_its_own_for_good() {
    let _usual = USUAL_PORTS.lock().await;
    let (one, two) = (
        plane().namespace("port-a").await,
        plane().namespace("port-b").await,
    );
    let (first, second) = (Tool::new(&one.namespace), Tool::new(&two.namespace));
    let alone = !node_ports(&one).await.contains(&USUAL);
    first.run("create first --nodes 1 --publish-executor");
    let had = first_port(&one, "first").await;
    assert!(!alone || had == USUAL, "alone in its cluster: {had}");

    let made = second.output("create second --nodes 1 --publish-executor");
    let said = text(&made.stderr);
    assert!(made.status.success(), "{said}");
    let port = first_port(&two, "second").await;
    assert_ne!(port, had);
    let told = format!("info: expose.port is set to {port}, because ");
    assert_eq!(said.matches(&told).count(), 1, "{said}");
    assert!(
        second
            .run("get second -o yaml")
            .contains(&format!("port: {port}\n")),
        "its file does not say the port"
    );

    // Applying a file without ports, or repeating the `create` command, keeps the chain's ports.
    let file = second.path("chain.yaml");
    std::fs::write(
        &file,
        json!({"kind": "Chain", "apiVersion": "chain.dev/v1alpha1", "metadata": {"name": "second"},
               "spec": {"nodes": 1}})
        .to_string(),
    )
    .unwrap();
    for line in [
        format!("apply -f {}", file.display()),
        format!("apply -f {} --dry-run=server", file.display()),
        "create second --nodes 1 --publish-executor".to_owned(),
    ] {
        let said = second.run(&line);
        assert!(
            said.lines().all(|line| line.contains(" unchanged")),
            "{said}"
        );
    }

    // A deleted chain's ports stay reserved.
    first.run("delete first -y");
    second.run("create third --nodes 1 --publish-executor");
    assert!(![had, port].contains(&first_port(&two, "third").await));
    first.run("create first --nodes 1 --publish-executor");
    assert_eq!(first_port(&one, "first").await, had);
    second.run("delete second -y");
    second.run("create second --nodes 1 --publish-executor");
    assert_eq!(first_port(&two, "second").await, port);

    // An explicit port that is taken is refused, and the hint names the flag that the user typed.
    for flag in ["--expose-port", "--node-port"] {
        let said = first.fails(
            &format!("create fourth --nodes 1 --publish-executor {flag} {port}"),
            1,
        );
        said.assert_contains("of chain \"second\"");
        let hint = said
            .lines()
            .find(|line| line.starts_with("hint: "))
            .unwrap();
        assert!(hint.contains(&format!("{flag} 3")), "{said}");
    }
    // Move the chain's node ports to another range. This must work even if the new range overlaps the current range.
    let moved = 32_004;
    second.run(&format!("apply second --nodes 3 --node-port {moved}"));
    second.run(&format!("apply second --node-port {}", moved + 5));
    assert_eq!(first_port(&two, "second").await, moved + 5);
    for (tool, chain) in [(&first, "first"), (&second, "second"), (&second, "third")] {
        tool.run(&format!("delete {chain} -y --purge"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_editor_of_one_namespace_finds_ports_without_seeing_the_others() {
    let _usual = USUAL_PORTS.lock().await;
    let (one, two) = (
        plane().namespace("port-c").await,
        plane().namespace("port-d").await,
    );
    plane().user(&two, "edith", "edit").await;
    let (first, second) = (Tool::new(&one.namespace), Tool::new(&two.namespace));
    first.run("create first --nodes 1 --publish-executor");
    second.run("create second --nodes 1 --publish-executor --as edith");
    let (had, port) = (
        first_port(&one, "first").await,
        first_port(&two, "second").await,
    );
    assert_ne!(had, port);
    let said = second.fails(
        &format!("create third --nodes 1 --publish-executor --expose-port {had} --as edith"),
        1,
    );
    said.assert_contains("that you cannot list");
    said.assert_contains("--expose-port 3");
    first.run("delete first -y --purge");
    second.run("delete second -y --purge --as edith");
}

/// Runs a command in two namespaces concurrently.
fn both(tools: &[Tool; 2], line: &str) {
    std::thread::scope(|scope| {
        for tool in tools {
            scope.spawn(|| tool.run(line));
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_two_that_are_made_at_once_share_neither_ports_nor_an_id() {
    let _usual = USUAL_PORTS.lock().await;
    let places = [
        plane().namespace("staging").await,
        plane().namespace("prod").await,
    ];
    let tools = [0, 1].map(|at: usize| Tool::new(&places[at].namespace));
    both(&tools, "create twin --nodes 3 --publish-executor");
    let ports = [
        first_port(&places[0], "twin").await,
        first_port(&places[1], "twin").await,
    ];
    assert_ne!(ports[0], ports[1]);
    both(&tools, "apply twin --nodes 4");
    both(&tools, "delete twin -y --purge");

    both(&tools, "create net --stack quorum --nodes 1");
    let mut ids = Vec::new();
    for (place, tool) in places.iter().zip(&tools) {
        let heads = of_chain(place, "", "ConfigMap").await;
        let head: Value =
            serde_json::from_str(heads["chain-net"]["data"]["head.json"].as_str().unwrap())
                .unwrap();
        ids.push(head["claims"].clone());
        let said = tool.run("apply net --nodes 1");
        said.assert_lines_end_with(" unchanged");
    }
    assert_eq!(ids[0].as_array().unwrap().len(), 1, "{ids:?}");
    assert_ne!(ids[0], ids[1]);
    both(&tools, "delete net -y --purge");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_of_one_name_in_another_namespace_has_an_id_of_its_own_for_good() {
    let (one, two) = (
        plane().namespace("id-a").await,
        plane().namespace("id-b").await,
    );
    let (first, second) = (Tool::new(&one.namespace), Tool::new(&two.namespace));
    first.run("create same --stack quorum --nodes 1");
    let made = second.output("create same --stack quorum --nodes 1");
    let said = text(&made.stderr);
    assert!(made.status.success(), "{said}");
    let place = "info: services.client.options.chainId is set to ";
    let id = said
        .split(place)
        .nth(1)
        .and_then(|rest| rest.split(',').next());
    let id = id.unwrap_or_else(|| panic!("{said}"));
    let stored = second.run("get same -o yaml");
    stored.assert_contains(&format!("chainId: {id}\n"));
    let said = second.run("create same --stack quorum --nodes 1");
    said.assert_lines_end_with(" unchanged");
    second.run("delete same -y");
    second.run("create same --stack quorum --nodes 1");
    assert_eq!(second.run("get same -o yaml"), stored);

    let said = second.fails(
        &format!("create other --stack quorum --nodes 1 --client-chain-id {id}"),
        1,
    );
    said.assert_contains("hint: choose another value with --client-chain-id");
}
