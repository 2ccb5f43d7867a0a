//! Tests `dashboard` and `graph` on a real control plane, and in a real browser if one is installed.

mod nodes;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use chain_cluster::object_api::ApiKind;
use chain_rehearsal::TextAssertions as _;
use dashboard::{Dashboard, show};
use operator::Operator;
use plane::plane;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::dashboard;
use crate::support::operator;
use crate::support::plane;
use crate::support::relay::{Handshake, Relay};

/// Sends a GET request, and returns the status code and the body.
fn get(url: &str, headers: &str) -> (u16, String) {
    let rest = url.strip_prefix("http://").unwrap();
    let (host, path) = rest.split_once('/').unwrap();
    let mut stream = TcpStream::connect(host).unwrap();
    let host = if headers.to_lowercase().contains("host:") {
        String::new()
    } else {
        format!("Host: {host}\r\n")
    };
    let request = format!("GET /{path} HTTP/1.1\r\n{host}{headers}Connection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    let code = head.split(' ').nth(1).unwrap().parse().unwrap();
    (code, body.to_owned())
}

/// Polls the dashboard's state until the first chain satisfies the predicate (`is_there`), and returns that chain.
fn state(page: &Dashboard, is_there: impl Fn(&Value) -> bool) -> Value {
    let mut version = 0;
    for _ in 0..40 {
        let (code, body) = get(&format!("{}state?after={version}", page.url), "");
        assert_eq!(code, 200, "{body}");
        let mut state: Value = serde_json::from_str(&body).unwrap();
        if is_there(&state["chains"][0]) {
            return state["chains"][0].take();
        }
        version = state["version"].as_u64().unwrap();
    }
    panic!("it does not come");
}

/// Creates a chain of four validators with mock nodes that answer queries.
async fn quorum(test: &str) -> Operator {
    ethereum(test, "quorum").await
}

async fn ethereum(test: &str, stack: &str) -> Operator {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), test).await;
    one.run(&format!(
        "create tide --stack {stack} --consensus qbft --nodes 4 --expose-type ClusterIP --wait"
    ));
    let told: Value =
        serde_yaml::from_str(&one.run("export tide --party here --reach cluster")).unwrap();
    let subjects = told["spec"]["subjects"].as_array().unwrap().iter();
    let facts = subjects.filter_map(|subject| subject["facts"]["client"].as_object());
    let facts: Vec<_> = facts
        .filter(|client| client.contains_key("enode"))
        .collect();
    let all = |name: &str| -> Vec<String> {
        let all = facts
            .iter()
            .map(|client| client[name].as_str().unwrap().to_owned());
        all.collect()
    };
    let port = nodes::ethereum(all("enode"), all("nodeAddress")).await;
    nodes::lead(&pods, &one.admin.namespace, 8545, port);
    one
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_has_what_the_nodes_say_and_nobody_else_reads_it() {
    let one = quorum("seen").await;
    let page = Dashboard::start(&one);
    let chain = state(&page, |chain| {
        let links = chain["links"].as_array();
        links.is_some_and(|links| links.len() == 6) && chain["ledgers"][0]["leader"].is_string()
    });
    assert_eq!(
        (&chain["name"], &chain["ready"]),
        (&json!("tide"), &json!(4))
    );
    let node = &chain["nodes"][0];
    assert_eq!(node["health"], "ready");
    assert_eq!(node["ledgers"][0]["part"], "validator");
    assert!(node["endpoints"][0]["inside"].is_string(), "{node}");
    let newest = &chain["transactions"][0];
    let reverts = newest["id"].as_str().unwrap().ends_with('7');
    assert_eq!(newest["status"], if reverts { "failed" } else { "success" });
    chain["endpoints"][0]["url"]
        .to_string()
        .assert_contains(".svc:8545");
    chain["connectCommand"]
        .to_string()
        .assert_contains("kubectl chain connect tide");

    let (code, log) = get(&format!("{}log?chain=tide&node=node0", page.url), "");
    let log: Value = serde_json::from_str(&log).unwrap();
    assert!(code == 200 && log["lines"][0]["text"].is_string(), "{log}");
    let (_, log) = get(&format!("{}log?chain=tide&node=nobody", page.url), "");
    log.assert_contains("problem");
    log.assert_contains("nobody");

    let state = format!("{}state", page.url);
    assert_eq!(get(&state, "Host: evil.example\r\n").0, 421);
    assert_eq!(get(&state, "Origin: http://evil.example\r\n").0, 403);
    let (without_token, _) = page.url.trim_end_matches('/').rsplit_once('/').unwrap();
    assert_eq!(get(&format!("{without_token}/state"), "").0, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_picture_is_the_same_for_other_tools() {
    let one = quorum("drawn").await;
    let text = one.run("graph");
    text.assert_starts_with("graph LR\n");
    assert_eq!(text.matches(" --- ").count(), 6, "{text}");
    assert_eq!(text.matches(", leader").count(), 1, "{text}");
    assert_eq!(one.run("graph tide -o dot").matches(" -- ").count(), 6);
    assert_eq!(one.run("graph -o svg").matches("<path ").count(), 6);
    let quiet = one.run("graph --offline");
    quiet.assert_contains("node3");
    quiet.assert_lacks(" --- ");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_server_takes_what_metrics_prints() {
    let one = Operator::new(plane(), "metrics").await;
    one.run("create tide --stack quorum --nodes 2 --client-metrics --expose-type ClusterIP");
    let (_, manifests, said) = one.output("metrics tide --scrape annotations --label team=sea");
    assert_eq!(said, "", "all is served");
    one.write_file("metrics.yaml", &manifests);
    let file = one.home.path().join("metrics.yaml");
    let taken = one.kubectl(&["apply", "-f"], file.to_str().unwrap());
    for object in [
        "service/tide-metrics-node",
        "networkpolicy.networking.k8s.io/tide-metrics-node",
        "configmap/tide-alerts",
        "configmap/tide-dashboard",
    ] {
        taken.assert_contains(&format!("{object} created"));
    }
    // The monitoring objects do not belong to the chain, so `apply` does not prune them.
    one.run("apply tide --nodes 3");
    let found = one.kubectl(&["get", "-f"], file.to_str().unwrap());
    assert_eq!(found.matches("tide-").count(), 4, "{found}");
    let by_operator = one.run("metrics tide --scrape operator");
    assert!(by_operator.contains("kind: PodMonitor") && by_operator.contains("ChainStandsStill"));

    one.run("apply tide --network-policy=false");
    one.kubectl(
        &["wait", "--for=delete", "--timeout=100s"],
        "networkpolicy/tide-metrics-node",
    );
    one.run("metrics tide").assert_lacks("NetworkPolicy");

    // Simulate a NetworkPolicy from version 0.2.0, which printed the policy without an owner reference.
    let policy = manifests
        .split("---\n")
        .find(|object| object.contains("kind: NetworkPolicy"));
    let mut policy: serde_json::Value = serde_yaml::from_str(policy.unwrap()).unwrap();
    policy["metadata"]["ownerReferences"].take();
    one.write_file("metrics.yaml", &policy.to_string());
    one.kubectl(&["apply", "-f"], file.to_str().unwrap());
    let remedy = "kubectl delete networkpolicy tide-metrics-node -n ";
    one.output("doctor tide --no-probe")
        .1
        .assert_contains(remedy);
    one.fails("restart tide --all").assert_contains(remedy);
    one.run("apply tide --network-policy=true");
    one.output("doctor tide --no-probe").1.assert_lacks(remedy);
    one.fails("apply tide --network-policy=false")
        .assert_contains(remedy);
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_of_cita_cloud_are_counted_where_its_release_serves_metrics() {
    let one = Operator::new(plane(), "counted").await;
    let small = "--nodes 1 --expose-type ClusterIP";
    one.run(&format!(
        "create six --release 6.7 --controller-block-interval 10 {small}"
    ));
    let manifests = one.run("metrics six --scrape operator");
    for part in [
        "port: executor-m",
        "max(rate(controller_to_Exec_count{",
        "no block was produced in 200 s",
    ] {
        assert!(manifests.contains(part), "{part}\n{manifests}");
    }
    one.run(&format!("create four {small}"));
    let (_, manifests, said) = one.output("metrics four --scrape operator");
    said.assert_contains("v4.0.0 does not serve metrics");
    assert!(manifests.contains("ChainNodeDown") && !manifests.contains("PodMonitor"));
}

/// Creates an event whose texts contain HTML.
async fn record_event(one: &Operator) {
    let event = json!({
        "apiVersion": "v1", "kind": "Event", "type": "Warning", "reason": "<b>Bold</b>",
        "metadata": {"name": "markup", "namespace": one.admin.namespace},
        "message": "<img src=x onerror='window.broken = 1'>",
        "involvedObject": {"kind": "Pod", "name": "tide-node0-0", "namespace": one.admin.namespace},
        "lastTimestamp": jiff::Timestamp::now().to_string(),
    });
    let kind = ApiKind::known("", "Event").unwrap();
    one.admin
        .create(&kind, &one.admin.namespace, &event)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_chain_is_looked_at_in_a_browser_by_keyboard_and_on_a_phone() {
    let one = quorum("browser").await;
    record_event(&one).await;
    let page = Dashboard::start(&one);
    // Wait for a few blocks, so that the page has data to show.
    state(&page, |chain| {
        let blocks = chain["ledgers"][0]["blocks"].as_array();
        blocks.is_some_and(|blocks| blocks.len() > 8)
    });
    let mut browser = show(&page, "quorum");
    browser.wait("document.querySelector('#events').textContent.includes('<img src=x')");
    assert_eq!(browser.evaluate("typeof window.broken"), "undefined");
    assert_eq!(
        browser.evaluate("document.querySelectorAll('#events b, #events img').length"),
        0
    );

    browser
        .wait("document.querySelector('#transactions').textContent.includes('<b>0xb2</b>success')");
    browser.wait("/tide.*svc:8545/.test(document.querySelector('#connect').innerText)");

    browser.wait("document.querySelector('.chart').innerText.includes('Time between blocks')");
    browser.wait("/^0 to [0-9.]+ m?s$/.test(document.querySelector('.chart .scale').innerText)");
    browser.wait("document.querySelector('#links').textContent.startsWith('4 of 4 nodes ready')");
    browser.wait("document.querySelector('#verdict').textContent.includes('the loss of 1 voter')");

    // The height and the chart update automatically.
    let height = "document.querySelector('#ledgers .height').textContent";
    let before = browser.evaluate(height);
    browser.wait(&format!("{height} !== {before}"));

    browser.wait("document.querySelector('#about').textContent.startsWith('goquorum ')");
    for width in [1000, 1240, 1280] {
        browser.look(width, 800, false);
        browser.wait("[...document.querySelectorAll('th.wide')].every((column) => column.offsetWidth > 0 \
            && column.getBoundingClientRect().right <= document.querySelector('section.nodes').getBoundingClientRect().right + 1)");
    }
    browser.evaluate("document.querySelector('#search').value = '1'.repeat(64); document.querySelector('#search').focus()");
    browser.press("Enter");
    browser.wait(
        "document.querySelector('#found').textContent.includes('expected a string that matches')",
    );
    browser.evaluate("document.querySelector('#search').value = '0x' + '1'.repeat(64); document.querySelector('#search').focus()");
    browser.press("Enter");
    browser.wait("/committed.*42/s.test(document.querySelector('#found').textContent)");

    // Open a node's details without using the mouse.
    browser.evaluate("document.querySelector('#nodes button').focus()");
    browser.press("Enter");
    browser.wait("document.querySelector('dialog').open");
    browser.wait("document.querySelector('#log').textContent.length > 10");
    assert_eq!(
        browser.evaluate("document.querySelector('#node-name').textContent"),
        "node0"
    );
    browser.wait("document.querySelector('#endpoints').innerText.includes(':8545')");
    browser.wait(
        "document.querySelector('#endpoints').innerText.includes('rpc (shared with other nodes)')",
    );
    browser.evaluate("getSelection().selectAllChildren(document.querySelector('#log'))");
    browser.wait("document.querySelector('#log-title').textContent.includes('paused') && !getSelection().isCollapsed");
    browser.evaluate("document.querySelector('dialog').dispatchEvent(new MouseEvent('click', {clientX: innerWidth - 5}))");
    assert_eq!(
        browser.evaluate("document.querySelector('dialog').open"),
        true,
        "a click in the margin keeps the panel open"
    );
    browser.look(390, 844, false);
    let inside = "document.querySelector('dialog').getBoundingClientRect().width <= innerWidth";
    assert_eq!(browser.evaluate(inside), true);
    browser.press("Escape");
    browser.wait("!document.querySelector('dialog').open");
    let focused = browser.evaluate("document.activeElement.textContent");
    assert_eq!(focused, "node0", "the focus returns to the node");

    browser.open(&format!("{}#chain=nope", page.url.trim_end_matches('/')));
    browser.wait("document.querySelector('#notice')?.textContent.includes('nope is not') && document.querySelector('main').hidden");
    browser.evaluate("location.hash = 'chain=tide'");
    one.run("stop node2 node3 --allow-quorum-loss -y");
    browser.wait(
        "document.title.startsWith('Halted: tide') && document.querySelector('#nodes tr.stopped')",
    );
    browser.evaluate("document.querySelector('#nodes tr.stopped').click()");
    browser.wait("document.querySelector('#log').textContent === 'Stopped'");
    browser.wait("/kubectl chain start node[23] --chain tide -n /.test(document.querySelector('#node-hint').textContent)");

    browser.press("Escape");
    one.run("start node2 node3");
    one.run("wait tide --for=condition=NodesReady");
    let (pods, namespace) = (plane().pods_folder(), &one.admin.namespace);
    let port = std::fs::read_to_string(pods.join(namespace).join("tide-node0-0/ports/8545"));
    nodes::lead(&pods, namespace, 8545, port.unwrap().parse().unwrap());
    browser.wait("document.querySelector('#verdict').textContent.startsWith('Enough nodes') && !document.title.includes('Halted')");
    browser.wait("!document.querySelector('#faults').textContent.includes('chain start')");
    browser
        .wait("document.querySelector('#transactions tr.failed')?.textContent.includes('failed')");

    one.kubectl(
        &["set", "image", "statefulset/tide-node3"],
        "*=example/crashloop:1",
    );
    one.kubectl(
        &["delete", "pod", "--ignore-not-found", "--wait=false"],
        "tide-node3-0",
    );
    browser.wait(
        "document.querySelector('#nodes tr.failed')?.textContent.includes('CrashLoopBackOff')",
    );

    // The page shows a notice when the program exits.
    drop(page);
    browser.wait("document.querySelector('#notice').textContent.includes('Cannot connect')");
    assert_eq!(
        browser.evaluate("document.querySelector('#verdict').textContent"),
        ""
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_a_besu_chain_is_not_healthy_while_its_data_is_stale() {
    let one = ethereum("stale", "evm").await;
    let server = Relay::start(&one.admin.server, Handshake::None).await;
    let page = Dashboard::start(&one.through(&format!("https://127.0.0.1:{}", server.port)));
    let mut browser = show(&page, "besu");
    browser.wait("document.querySelector('#about').textContent.startsWith('besu ')");
    let healthy = "document.querySelector('#verdict').textContent.startsWith('Enough nodes') && document.querySelector('#notice').hidden";
    let stale = |notice: &str| {
        format!(
            "document.querySelector('#verdict').textContent === '' && !document.querySelector('#notice').hidden \
             && /{notice}/.test(document.querySelector('#notice').textContent)"
        )
    };
    browser.wait(healthy);

    server.set_paused(true);
    browser.wait(&stale("API server"));
    let chain = state(&page, |_| true);
    assert_eq!(chain["ready"], chain["nodeCount"], "{chain}");
    server.set_paused(false);
    browser.wait(healthy);

    // The page's request hangs.
    page.signal(Signal::STOP);
    browser.wait(&stale("out of date"));
    page.signal(Signal::CONT);
    browser.wait(healthy);
    browser.wait("!document.querySelector('#more-transactions').hidden");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_stack_shows_the_same() {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), "cita").await;
    one.run("create reed --nodes 4 --expose-type ClusterIP --wait");
    let port = nodes::services(3).await;
    for number in [50000, 50004] {
        nodes::lead(&pods, &one.admin.namespace, number, port);
    }
    let page = Dashboard::start(&one);
    let chain = state(&page, |chain| {
        let links = chain["links"].as_array();
        links.is_some_and(|links| links.len() == 6)
    });
    assert!(chain["ledgers"][0]["height"].as_u64().unwrap() > 1_000_000);
    show(&page, "cita-cloud");
}
