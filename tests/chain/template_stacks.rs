//! The hooks of a template stack, with simulated `CometBFT` and Litecoin nodes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;
use crate::fabric::front;
use crate::scenarios::servers::Server;
use crate::support::operator::Operator;

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins");

/// Installs a sample, with texts in its files replaced.
fn install(user: &Operator, name: &str, changes: &[(&str, &str)]) {
    let mut files = BTreeMap::new();
    guests::collect(
        format!("{SAMPLES}/{name}").as_ref(),
        "".as_ref(),
        &mut files,
    );
    for (path, text) in files {
        let text = changes
            .iter()
            .fold(text, |text, (old, new)| text.replace(old, new));
        guests::put(&user.home.path().join(name).join(path), text.as_bytes());
    }
    user.run(&format!("plugin install ./{name} -y"));
}

#[derive(Default)]
struct Network {
    height: u64,
    is_halted: bool,
    isolated: Option<usize>,
    /// The index of a node that stays at block 1.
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

/// Connects a port of each node to its server, until the task is aborted.
fn route(user: &Operator, servers: Vec<Server>, port: u16) -> tokio::task::JoinHandle<()> {
    // Rewrite the routes in a loop, because they are stored in the pod's folder, which is deleted with the pod.
    let pods = plane().kubeconfig.with_file_name("pods");
    let pods = pods.join(&user.admin.namespace);
    tokio::spawn(async move {
        loop {
            for (node, server) in servers.iter().enumerate() {
                front::route(&pods.join(format!("demo-node{node}-0")), port, server.port);
            }
            tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        }
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_declared_requests_feed_every_check() {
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
    let routing = route(&user, servers, 26657);
    // Shorten the time after which a halt is reported.
    install(&user, "cometbft", &[("blockTime + 20", "blockTime + 1")]);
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
    user.run("stop node3");
    user.kubectl(&["delete", "pvc", "--wait=false"], "demo-node3-data");
    user.fails("repair node3").assert_contains("double signing");
    user.run("repair node3 -y");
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

/// The state of simulated Litecoin nodes.
#[derive(Default)]
struct Ledger {
    height: u64,
    has_wallet: bool,
    /// A method that fails with an error that quotes the request.
    failing: &'static str,
    credentials: BTreeSet<String>,
    imported: String,
}

impl Ledger {
    fn answer(&mut self, authorization: &str, call: &Value) -> Value {
        self.credentials.insert(authorization.to_owned());
        let method = call["method"].as_str().unwrap();
        if method == self.failing {
            let params = call["params"].to_string().replace("key(", "");
            return json!({"error": format!("{authorization} {params}")});
        }
        let result = match method {
            "getblockcount" => json!(self.height),
            "getconnectioncount" => json!(2),
            "generatetoaddress" => {
                self.height += call["params"][0].as_u64().unwrap();
                json!([])
            }
            "createwallet" if std::mem::replace(&mut self.has_wallet, true) => {
                return json!({"error": "Database already exists."});
            }
            "importprivkey" => {
                call["params"][0]
                    .as_str()
                    .unwrap()
                    .clone_into(&mut self.imported);
                Value::Null
            }
            "sendtoaddress" => json!("5c50"),
            "gettransaction" if call["params"][0] == "5c50" => json!({"blockheight": self.height}),
            _ => json!({}),
        };
        json!({"result": result})
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_authenticate_and_never_show_their_keys() {
    let user = Operator::new(plane(), "template-keys").await;
    let ledger = Arc::new(Mutex::new(Ledger {
        failing: "generatetoaddress",
        ..Ledger::default()
    }));
    let mut servers = Vec::new();
    for _ in 0..3 {
        let ledger = Arc::clone(&ledger);
        let server = Server::start(false, move |request| {
            let authorization = request.headers()["authorization"].to_str().unwrap();
            let call = serde_json::from_slice(request.body()).unwrap();
            Some(
                ledger
                    .lock()
                    .unwrap()
                    .answer(authorization, &call)
                    .to_string()
                    .into(),
            )
        });
        servers.push(server.await);
    }
    let routing = route(&user, servers, 19443);
    // Wrap the private key in other text. The nodes' errors then quote only a part of the parameter, and the key must still be redacted.
    let wrapped = [
        ("{{ (payload ~ (payload", "key({{ (payload ~ (payload"),
        ("b58encode }}", "b58encode }})"),
    ];
    install(&user, "litecoin", &wrapped);
    let mut shown = user.fails("create demo --stack litecoin --wait -v=9");
    shown.assert_contains("generatetoaddress failed: \"Basic ***");
    ledger.lock().unwrap().failing = "";
    user.run("apply demo --wait");
    assert_eq!(ledger.lock().unwrap().height, 101);
    ledger.lock().unwrap().height = 7;
    for line in [
        "run setup",
        "restart node0",
        "status demo --probe",
        "doctor demo",
    ] {
        user.run(line);
    }
    assert_eq!(ledger.lock().unwrap().height, 7, "the setup runs once");
    for _ in 0..2 {
        user.run("test demo").assert_contains("5c50");
    }
    ledger.lock().unwrap().failing = "importprivkey";
    let failure = user.fails("test demo -v=9");
    failure.assert_contains("importprivkey failed");
    shown.push_str(&failure);
    shown.push_str(&json!(user.of_chain("", "ConfigMap").await).to_string());

    let settings: Value = serde_json::from_str(&user.run("connect demo -o json")).unwrap();
    let variable = |name: &str| settings["variables"][name].as_str().unwrap();
    let basic = BASE64_STANDARD.encode(format!("chain:{}", variable("RPC_PASSWORD")));
    let ledger = ledger.lock().unwrap();
    assert_eq!(ledger.credentials, [format!("Basic {basic}")].into());
    for secret in [
        variable("RPC_PASSWORD"),
        variable("MINER_KEY"),
        &basic,
        ledger
            .imported
            .trim_start_matches("key(")
            .trim_end_matches(')'),
    ] {
        shown.assert_lacks(secret);
    }
    routing.abort();
}
