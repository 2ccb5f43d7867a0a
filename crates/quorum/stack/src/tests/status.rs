//! Tests for how the `status` hook interprets a node's responses.

use super::*;

/// Runs the hook on a node whose JSON-RPC responses come from `answer`. `None` means that the node does not respond.
fn status(
    subject: &str,
    chain: &[(&str, Value)],
    mut answer: impl FnMut(&str) -> Option<Value>,
) -> (Value, Vec<String>) {
    use chain_plugin_sdk::{Act, Failure, Outcome, Response, Severity};
    use quorum_service::fixture;
    let host = chain.iter().fold(fixture::host(2), |host, (role, facts)| {
        host.fact(CHAIN, role, facts)
    });
    let request = fixture::request(STACK_ROLE, "status", subject, &json!({}));
    let mut run = RunningOperation::start(fixture::topology(2, 0), request, &host).unwrap();
    let mut outcomes = Vec::new();
    loop {
        let steps = match run.next(std::mem::take(&mut outcomes), &host) {
            Turn::Steps(steps) => steps,
            Turn::Done(report) => {
                let errors = report.notes.into_iter();
                let errors = errors.filter(|note| note.severity == Severity::Error);
                let errors = errors.map(|note| note.message).collect();
                return (from_str(&report.table).unwrap(), errors);
            }
            Turn::Failed(why) => panic!("{why:?}"),
        };
        for step in steps {
            let body = match &step.act {
                Act::Sleep(_) => Some(Vec::new()),
                Act::Http(http) => {
                    let asked: Value = serde_json::from_slice(&http.body).unwrap();
                    answer(asked["method"].as_str().unwrap()).map(|result| {
                        let body = json!({"jsonrpc": "2.0", "id": 1, "result": result});
                        body.to_string().into_bytes()
                    })
                }
                other => panic!("{other:?}"),
            };
            let answer = body.map(|body| Response {
                code: 200,
                body,
                more: "{}".to_owned(),
            });
            outcomes.push(Outcome {
                at_ms: BORN,
                answer: answer.ok_or_else(|| Failure {
                    kind: "refused".to_owned(),
                    message: "connection refused".to_owned(),
                }),
            });
        }
    }
}

/// Returns the client's facts about the chain, with the method that lists the members.
fn client_chain(members_method: &str) -> Value {
    json!({"chainId": 1, "networkId": 1, "genesisHash": "0x0", "membersMethod": members_method})
}

#[test]
fn status_reads_what_a_node_says() {
    use quorum_service::fixture;
    let chain = [(CLIENT, client_chain("istanbul_getValidators"))];
    let answer = |method: &str| {
        Some(match method {
            "eth_blockNumber" => json!("0x1f"),
            "net_peerCount" => json!("0x1"),
            "eth_syncing" => json!(false),
            _ => json!([fixture::client(0).node_address.to_lowercase()]),
        })
    };
    let node0 = json!({"HEIGHT": "31", "PEERS": "1", "VALIDATOR": "yes", "SYNCING": "no"});
    assert_eq!(status("node/node0", &chain, answer), (node0, Vec::new()));
    assert_eq!(status("node/node1", &chain, answer).0["VALIDATOR"], "no");
    let (table, errors) = status("node/node1", &chain, |_| None);
    assert_eq!(table["HEIGHT"], "-");
    assert_eq!(errors, ["connection refused"]);
}

#[test]
fn a_height_that_stays_is_an_error_where_blocks_are_made_by_the_clock() {
    let consensus = |kind: &str, period: u64| {
        json!({"kind": kind, "blockPeriodMs": period, "requestTimeoutMs": 4000, "identity": "node",
            "members": [], "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}})
    };
    let play = |kind: &str, period: u64, grows_at: u64| {
        let mut asked = 0;
        let chain = [(CONSENSUS, consensus(kind, period))];
        let (table, errors) = status("node/node0", &chain, |method| {
            asked += u64::from(method == "eth_blockNumber");
            Some(match method {
                "eth_syncing" => json!(false),
                _ if asked >= grows_at => json!("0x8"),
                _ => json!("0x7"),
            })
        });
        (table["HEIGHT"].clone(), errors, asked)
    };
    let stands = "no block was produced in 8 s; expected one every 2 s".to_owned();
    assert_eq!(play("qbft", 2000, 99), (json!("7"), vec![stands], 33));
    assert_eq!(play("qbft", 2000, 3), (json!("8"), Vec::new(), 3));
    // If only transactions trigger blocks, no block is ever overdue.
    assert_eq!(play("clique", 0, 99), (json!("7"), Vec::new(), 1));
    assert_eq!(play("raft", 50, 99), (json!("7"), Vec::new(), 1));
}

#[test]
fn members_without_a_leader_make_no_blocks() {
    let chain = [(CLIENT, client_chain("raft_cluster"))];
    let play = |role: &str| {
        let answer = |method: &str| {
            Some(match method {
                "raft_cluster" => {
                    json!([{"nodeId": "a", "role": role}, {"nodeId": "b", "role": "verifier"}])
                }
                "eth_syncing" => json!(false),
                _ => json!("0x7"),
            })
        };
        status("node/node0", &chain, answer).1
    };
    assert_eq!(play("minter"), [""; 0]);
    assert_eq!(
        play("verifier"),
        ["no blocks are produced: the members have no leader"]
    );
}

#[test]
fn status_asks_by_the_method_that_the_client_names() {
    use quorum_service::fixture;
    let votes = json!({"list": "qbft_getValidatorsByBlockNumber", "pending": "", "propose": "", "discard": ""});
    let chain = json!({"chainId": 1, "networkId": 1, "genesisHash": "0x0", "votes": votes});
    let answer = |method: &str| {
        Some(match method {
            "eth_syncing" => json!(false),
            "qbft_getValidatorsByBlockNumber" => json!([fixture::client(0).node_address]),
            _ => json!("0x1"),
        })
    };
    let (table, errors) = status("node/node0", &[(CLIENT, chain)], answer);
    assert_eq!((&table["VALIDATOR"], errors.len()), (&json!("yes"), 0));
}

#[test]
fn a_chain_whose_blocks_are_minutes_apart_is_judged_by_the_age_of_the_newest() {
    let consensus = json!({"kind": "qbft", "blockPeriodMs": 5000, "emptyBlockPeriodMs": 600_000, "identity": "node",
        "members": [], "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}});
    let errors = |number: &str, age: u64| {
        let block = json!({"number": number, "timestamp": format!("{:#x}", BORN / 1000 - age)});
        let answer = |method: &str| match method {
            "eth_getBlockByNumber" => Some(block.clone()),
            _ => Some(json!(number)),
        };
        status("node/node0", &[(CONSENSUS, consensus.clone())], answer).1
    };
    assert!(errors("0x7", 590).is_empty());
    assert_eq!(
        errors("0x7", 700),
        ["no block was produced in 700 s; expected one every 600 s"]
    );
    assert_eq!(errors("0x0", 700), ["no block has been produced yet"]);
}
