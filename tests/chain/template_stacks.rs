//! The hooks of a template stack, with simulated `CometBFT` nodes.

use std::sync::{Arc, Mutex};

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;
use crate::fabric::front;
use crate::scenarios::servers::Server;
use crate::support::operator::Operator;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/cometbft");

#[derive(Default)]
struct Network {
    height: u64,
    is_halted: bool,
    isolated: Option<usize>,
    /// A node that stays at block 1.
    behind: Option<usize>,
}

impl Network {
    fn answer(&mut self, node: usize, path: &str) -> Value {
        let is_behind = self.behind == Some(node);
        match path {
            "/status" => {
                self.height += u64::from(!self.is_halted);
                let height = if is_behind { 1 } else { self.height };
                json!({"sync_info": {"latest_block_height": height.to_string(), "catching_up": false}})
            }
            "/net_info" if self.isolated == Some(node) => json!({"peers": []}),
            "/net_info" => json!({"peers": [{"node_info": {"id": "a"}}]}),
            "/tx" => json!({"height": "7"}),
            _ => json!({"hash": "ABCD"}),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_declared_requests_feed_every_check() {
    let user = Operator::new(plane(), "template-stack").await;
    let network = Arc::new(Mutex::new(Network::default()));
    let mut servers = Vec::new();
    for node in 0..4 {
        let network = Arc::clone(&network);
        let server = Server::start(false, move |request| {
            let result = network.lock().unwrap().answer(node, request.uri().path());
            Some(json!({"result": result}).to_string().into())
        });
        servers.push(server.await);
    }
    // The folder of a pod is deleted with the pod.
    let pods = plane()
        .kubeconfig
        .with_file_name("pods")
        .join(&user.admin.namespace);
    let routing = tokio::spawn(async move {
        loop {
            for (node, server) in servers.iter().enumerate() {
                front::route(&pods.join(format!("demo-node{node}-0")), 26657, server.port);
            }
            tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        }
    });
    // A halt is reported after this time.
    let plugin = user.home.path().join("cometbft");
    let mut files = BTreeMap::new();
    guests::collect(SAMPLE.as_ref(), "".as_ref(), &mut files);
    for (name, text) in files {
        guests::put(
            &plugin.join(name),
            text.replace("blockTime + 20", "blockTime + 1").as_bytes(),
        );
    }
    user.run("plugin install ./cometbft -y");
    user.run("create demo --stack cometbft --wait");
    let status = user.run("status demo --probe");
    status.assert_contains("HEIGHT   PEERS   SYNCED");
    status.assert_contains("fault tolerance: 1 voter");
    user.run("doctor demo");
    user.run("test demo").assert_contains("ABCD");
    user.run("connect demo -o env").assert_contains("RPC_URL=");
    user.fails("stop node0 node1")
        .assert_contains("of 4 validators, 3 must run");
    user.run("restart node0");
    let refusal = user.fails("export demo");
    refusal.assert_contains("publishes only its client ports");
    refusal.assert_lacks("NodePort");

    network.lock().unwrap().isolated = Some(2);
    user.fails("stop node1")
        .assert_contains("node2 is down (no peers)");
    let (code, report, _) = user.output("doctor demo");
    assert_eq!(
        (code, report.matches("no peers").count()),
        (Some(1), 1),
        "{report}"
    );

    *network.lock().unwrap() = Network {
        height: 100,
        behind: Some(3),
        ..Network::default()
    };
    user.fails("stop node1")
        .assert_contains("node3 is catching up (block 1 of");
    user.output("doctor demo")
        .1
        .assert_contains("node3 receives no blocks");

    *network.lock().unwrap() = Network {
        is_halted: true,
        ..Network::default()
    };
    let report: Value = serde_json::from_str(&user.output("doctor demo -o json").1).unwrap();
    assert_eq!(report["commits"]["state"], "no", "{report:#}");
    routing.abort();
}
