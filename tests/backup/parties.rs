//! Tests that one party's commands neither halt nor fork a network that it shares with another party.

use std::time::Duration;

use chain_cluster::ClusterStore;
use chain_model::state::Store as _;
use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::consistency::running;
use super::nodes::{Node, Results};
use super::{Operator, plane, volumes, write_data, write_keys};
use crate::support::browser::Browser;
use crate::support::dashboard::{Dashboard, check_layouts};

/// The test setup for party alpha, which runs three of the four validators. Its nodes are at block 9. Party beta runs the fourth validator.
struct Alpha {
    user: Operator,
    beta: Operator,
    results: [Results; 3],
    beta_enode: String,
    _routes: JoinSet<()>,
}

impl Alpha {
    async fn new(test: &str) -> Self {
        let (user, beta) = (
            Operator::new(plane(), &format!("{test}-a")).await,
            Operator::new(plane(), &format!("{test}-b")).await,
        );
        // Set a long block period, so that the health checks do not wait for a new block.
        let flags =
            "--stack quorum --consensus qbft --consensus-block-period 120 --expose-type ClusterIP";
        user.run(&format!("create q {flags} --nodes 3"));
        beta.write_file(
            "alpha.yaml",
            &user.run("export q --party alpha --reach cluster"),
        );
        beta.run(&format!("join -f alpha.yaml {flags} --nodes 1"));
        user.write_file(
            "beta.yaml",
            &beta.run("export q --party beta --reach cluster"),
        );
        user.run("join -f beta.yaml");
        user.run("wait q --for=condition=NodesReady");
        write_keys(&user);
        write_data(&volumes(plane()), &user).await;

        let store = ClusterStore::new(&user.admin, "q", "", &user.admin.namespace);
        let head = store.load_head().await.unwrap().unwrap().head;
        let store = store.with_uid(&head.uid);
        let revision = store.read_revision(head.revision).await.unwrap();
        let facts = store.read_public(&revision.public).await.unwrap().facts;
        let validators: Vec<&Value> = facts
            .values()
            .filter_map(|facts| facts.get("client")?.get("nodeAddress"))
            .collect();
        assert_eq!(validators.len(), 4);
        let results = [(); 3].map(|()| {
            Results::new(json!({"istanbul_getValidators": validators, "admin_peers": []}).into())
        });
        let (pods, mut routes) = (
            plane().pods_folder().join(&user.admin.namespace),
            JoinSet::new(),
        );
        for (index, results) in results.iter().enumerate() {
            let node =
                Node::with_results(&pods.join(format!("q-node{index}-0")), 9, results.clone())
                    .await;
            routes.spawn(async move {
                loop {
                    // Reconnect repeatedly, because the port routes are stored in the pod's folder, which is deleted with the pod.
                    node.try_connect().ok();
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            });
        }
        let key = facts["node/beta/node0"]["client"]["nodeId"]
            .as_str()
            .unwrap();
        Self {
            user,
            beta,
            results,
            beta_enode: format!("enode://{key}@beta.example:30303"),
            _routes: routes,
        }
    }

    /// Connects the node of party beta, which then reports this block height. With `None`, disconnects the node.
    fn set_beta(&self, height: Option<u64>) {
        let peer = height
            .map(|_| json!({"enode": self.beta_enode, "protocols": {"eth": {"head": "0x1"}}}));
        for results in &self.results {
            let mut results = results.lock().unwrap();
            results["admin_peers"] = peer.iter().cloned().collect();
            results["eth_getBlockByHash"] =
                json!({"number": format!("{:#x}", height.unwrap_or(0))});
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_commands_name_the_absent_validator_of_another_party() {
    let alpha = Alpha::new("absent").await;
    let user = &alpha.user;
    for line in [
        "stop node0",
        "stop q --all",
        "restart node0",
        "apply q --client-verbosity 2",
        "backup q -o q.age -R backup.pub",
        "delete q -y",
    ] {
        let error = user.fails(line);
        assert!(
            error.contains("beta-node0 of party beta is down"),
            "{line}: {error}"
        );
    }
    assert_eq!(running(user).await.len(), 3);
    assert_eq!(
        user.run("status q -o jsonpath={.otherParties.members[0].state}"),
        "down"
    );

    // Only node0 is connected to beta, so beta appears to be down whenever node0 stops.
    alpha.set_beta(Some(9));
    for results in &alpha.results[1..] {
        results.lock().unwrap()["admin_peers"] = json!([]);
    }
    let error = user.fails("backup q -o q.age -R backup.pub");
    error.assert_contains("the copy is postponed");
    error.assert_contains("beta-node0 of party beta is down");
    assert_eq!(running(user).await.len(), 3);

    alpha.set_beta(Some(9));
    user.run("stop node0 --wait");
    check_health_reports(&alpha);

    let mut hours = [user, &alpha.beta].map(|party| {
        let (_, advice, _) = party.output("doctor q --no-probe --profile production");
        let (_, cron) = advice.split_once("{cron: \"0 ").expect(&advice);
        cron.split(' ').next().unwrap().to_owned()
    });
    hours.sort();
    assert_eq!(hours, ["2", "6"]);
}

/// Checks the health reports while node0 is stopped, so that the quorum depends on beta.
fn check_health_reports(alpha: &Alpha) {
    let user = &alpha.user;
    user.run("status q")
        .assert_contains("fault tolerance: 0 voters");
    let (page, mut browser) = (Dashboard::start(user), Browser::start());
    let shows = |id: &str, text: &str| {
        format!("document.querySelector('#{id}')?.textContent.includes('{text}')")
    };
    browser.open(&page.url);
    browser.wait(&shows("verdict", "one failure can halt the chain"));
    browser.wait(&shows("members", "beta-node0 (voter)alive9"));

    alpha.set_beta(None);
    for line in ["status q", "status q --probe", "doctor q"] {
        let (code, output, _) = user.output(line);
        assert_eq!(code, Some(1), "{line}: {output}");
        output.assert_contains("stopped: node0; beta-node0 of party beta is down");
    }
    browser.wait(&shows("verdict", "Cannot commit"));
    browser.wait(&shows("members", "(voter)down"));
    check_layouts(&mut browser, "parties");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_restored_quorum_starts_only_when_no_other_party_is_ahead() {
    let alpha = Alpha::new("ahead").await;
    let user = &alpha.user;
    user.run("stop q --all --allow-quorum-loss");
    user.run("backup q -o q.age -R backup.pub");
    user.fails("delete q -y --purge")
        .assert_contains("the other parties would lose quorum");
    user.run("delete q -y --purge --allow-quorum-loss");

    let restore = "restore q.age -i key.txt";
    // Crash after the fourth StatefulSet write. The first three writes create the workloads, and the fourth write starts one of them.
    user.command(&format!("{restore} --timeout 30s"))
        .env("CHAIN_CRASH_AT", "4,after,statefulset")
        .assert()
        .code(chain_process::crash::EXIT_CODE);
    // Find the node that the restore has started to observe party beta. It is the node whose backup copy finished last. That can be any
    // node, because stopped nodes are copied in parallel.
    let [observer]: [String; 1] = running(user).await.try_into().unwrap();
    user.output("doctor q --fix --force-unlock")
        .1
        .assert_contains("kubectl chain restore FILE");
    let held = if observer == "q-node0" {
        "node1"
    } else {
        "node0"
    };
    for line in [
        "start q --all",
        &format!("start {held}"),
        &format!("repair {held} -y"),
    ] {
        user.fails(line).assert_contains("could fork the ledger");
    }
    let mut file: Value = serde_json::from_str(&user.run("get q -o json")).unwrap();
    file["spec"]["stopped"] = false.into();
    user.write_file("q.yaml", &file.to_string());
    user.run("apply -f q.yaml");
    user.run("wait q --for=jsonpath={.ready}=1");
    for (height, reason) in [(None, "is down"), (Some(12), "is ahead")] {
        alpha.set_beta(height);
        user.fails(&format!("{restore} --timeout 2s"))
            .assert_contains(&format!("beta-node0 of party beta {reason}"));
        assert_eq!(running(user).await.len(), 1);
    }

    alpha.set_beta(Some(9));
    user.run(restore);
    assert!(
        running(user).await.is_empty(),
        "the chain was stopped in the backup"
    );

    alpha.set_beta(Some(12));
    user.run("delete q -y --purge --allow-quorum-loss");
    user.run(&format!("{restore} --allow-data-loss"));
    user.run("start q --all");
    assert_eq!(running(user).await.len(), 3);
}
