//! The `observe` hook, which reports each node's latest block, its producer, the consensus members and the peer connections. It sends
//! one batch request to each node and does not wait for new blocks.

mod transactions;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join_all};
use chain_plugin_sdk::observe::{Answer, Ledger, Node};
use chain_plugin_sdk::transactions::{Answer as FullAnswer, Arguments, Batch};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use quorum_service::facts::{ConsensusFacts, known};
use quorum_service::fault::at as fault_at;
use quorum_service::members_call::MembersCall;
use quorum_service::operation::step;
use quorum_service::probe::identities;
use quorum_service::rpc;
use quorum_service::{CHAIN, CONSENSUS, Nodes};
use serde_json::{Value, json};

/// The request timeout in milliseconds.
const REQUEST_TIMEOUT_MS: u32 = 4000;

/// The method that returns the latest block.
const BLOCK: &str = "eth_getBlockByNumber";

/// The method that returns the author of the latest block, for GoQuorum's BFT protocols.
const SIGNERS: &str = "istanbul_getSignersFromBlock";

/// The method that lists a node's peers.
const PEERS: &str = "admin_peers";

/// The consensus whose block timestamps are in nanoseconds.
const RAFT: &str = "raft";

/// Starts the hook.
pub fn start(
    all: Topology,
    what: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let asked: Arguments = serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
    let port = rpc::port(&all);
    let nodes = Nodes::new(all);
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let query = Query {
        port,
        names: identities(&nodes, host),
        members: MembersCall::of_chain(&nodes, host),
        in_nanoseconds: consensus.is_some_and(|facts| facts.kind == RAFT),
        asked: nodes
            .own()
            .filter(|node| asked.observe.asks(&node.id))
            .map(|node| node.id.clone())
            .collect(),
        args: asked,
    };
    Ok(AsyncOperation::new(what.now_ms, |runner| query.run(runner)))
}

/// The inputs of the hook's requests.
struct Query {
    port: String,
    /// Maps lowercase public keys and addresses to node IDs.
    names: BTreeMap<String, String>,
    members: Option<MembersCall>,
    in_nanoseconds: bool,
    args: Arguments,
    /// The IDs of the nodes to query.
    asked: Vec<String>,
}

impl Query {
    async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let asked = self.asked.iter().map(|id| self.ask(&runner, id));
        let nodes = join_all(asked.collect::<Vec<_>>()).await;
        let nodes: BTreeMap<String, Node> = self.asked.iter().cloned().zip(nodes).collect();
        let answering = nodes.values().filter(|node| node.fault.is_empty()).count();
        let batch = self.transactions(runner, &nodes).await;
        let answer = FullAnswer {
            observe: Answer {
                called: String::new(),
                nodes,
            },
            transactions: batch
                .into_iter()
                .map(|batch| (String::new(), batch))
                .collect(),
        };
        Ok(Report {
            text: format!("{answering} of {} nodes respond", self.asked.len()),
            table: json!(answer).to_string(),
            files: Vec::new(),
            notes: Vec::new(),
        })
    }

    /// Reads the new transactions from the node with the greatest block height. Returns `None` if the host has not asked for transactions.
    async fn transactions(
        &self,
        runner: StepRunner,
        nodes: &BTreeMap<String, Node>,
    ) -> Option<Batch> {
        self.args.cursors.as_ref()?;
        let heights = nodes
            .iter()
            .filter_map(|(id, node)| Some((id.as_str(), node.ledgers.get("")?.height)));
        let highest = heights.max_by_key(|(_, height)| *height)?;
        let client = rpc::Client::new(runner, self.port.clone(), REQUEST_TIMEOUT_MS);
        transactions::recent(&client, highest, self.args.cursor(""), |time| {
            self.to_ms(time)
        })
        .await
    }

    /// Converts the timestamp of a block to milliseconds.
    fn to_ms(&self, time: u64) -> u64 {
        if self.in_nanoseconds {
            time / 1_000_000
        } else {
            time.saturating_mul(1000)
        }
    }

    async fn ask(&self, runner: &StepRunner, id: &str) -> Node {
        let mut calls = vec![(BLOCK, json!(["latest", false]))];
        if let Some(call) = &self.members {
            calls.push((call.method.as_str(), call.params.clone()));
            if call.method.starts_with("istanbul_") {
                calls.push((SIGNERS, json!([])));
            }
        }
        if self.args.observe.peers {
            calls.push((PEERS, json!([])));
        }
        let act = rpc::batch(&self.port, &calls);
        let outcome = runner.act(step(id, "", REQUEST_TIMEOUT_MS, act)).await;
        match rpc::results(&outcome) {
            Ok(results) => self.node(id, &results),
            Err(fault) => Node {
                fault: fault.message().to_owned(),
                ..Node::default()
            },
        }
    }

    fn node(&self, id: &str, results: &BTreeMap<String, Value>) -> Node {
        let block = results.get(BLOCK);
        let number = |key: &str| block.and_then(|block| rpc::quantity(block.get(key)?));
        let Some(height) = number("number") else {
            return Node {
                fault: "the node did not report its latest block".to_owned(),
                ..Node::default()
            };
        };
        let call = self.members.as_ref();
        let members = call
            .and_then(|call| results.get(&call.method))
            .map(MembersCall::members);
        let members = members.as_ref().and_then(Value::as_array);
        let part = members.and_then(|members| self.part(id, members));
        let leader = match results.get(SIGNERS) {
            Some(signers) => signers.get("author").and_then(Value::as_str),
            None if call.is_some_and(|call| call.miner_is_author) => {
                block.and_then(|block| block.get("miner")?.as_str())
            }
            None => members.and_then(|members| {
                minter(members).or_else(|| in_turn(members, height, number("difficulty")?))
            }),
        };
        let time_ms = number("timestamp").map(|time| self.to_ms(time));
        let ledger = Ledger {
            height,
            time_ms,
            part: part.unwrap_or_default().to_owned(),
            leader: leader.and_then(|name| self.names.get(&name.to_ascii_lowercase()).cloned()),
        };
        let peers = results.get(PEERS).and_then(Value::as_array);
        Node {
            ledgers: [(String::new(), ledger)].into(),
            peers: peers.map(|all| all.iter().filter_map(|peer| self.peer(peer)).collect()),
            fault: String::new(),
        }
    }

    /// Returns whether the public key or address `name` belongs to the node `id`.
    fn is(&self, id: &str, name: &str) -> bool {
        let known = self.names.get(&name.to_ascii_lowercase());
        known.is_some_and(|known| known == id)
    }

    /// Returns a node's role in the consensus, or `None` if it is not a member.
    fn part<'a>(&self, id: &str, members: &'a [Value]) -> Option<&'a str> {
        members.iter().find_map(|member| match member {
            Value::String(address) => self.is(id, address).then_some("validator"),
            member => {
                let name = member.get("nodeId")?.as_str()?;
                self.is(id, name)
                    .then(|| member.get("role")?.as_str())
                    .flatten()
            }
        })
    }

    /// Returns the ID of a peer, or the first 16 digits of its key if the peer is unknown.
    fn peer(&self, peer: &Value) -> Option<String> {
        let url = peer.get("enode")?.as_str()?.strip_prefix("enode://")?;
        let key = url.split('@').next()?.to_ascii_lowercase();
        let known = self.names.get(&key).cloned();
        known.or_else(|| Some(key.get(..16)?.to_owned()))
    }
}

/// Returns the node ID of the Raft leader, which produces all blocks.
fn minter(members: &[Value]) -> Option<&str> {
    let role = |member: &Value| member.get("role").and_then(Value::as_str) == Some("minter");
    members
        .iter()
        .find(|member| role(member))?
        .get("nodeId")?
        .as_str()
}

/// Returns the signer of a Clique block, if the block was signed by the signer whose turn it was. Such a block has a difficulty of 2.
/// Returns `None` for any other block.
fn in_turn(signers: &[Value], height: u64, difficulty: u64) -> Option<&str> {
    let turn = height.checked_rem(u64::try_from(signers.len()).ok()?)?;
    let signer = signers.get(usize::try_from(turn).ok()?)?;
    signer.as_str().filter(|_| difficulty == 2)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Act, Failure, Outcome, Response, Turn};
    use quorum_service::{CLIENT, STACK_ROLE, fixture};

    use super::*;

    /// Runs the hook on two nodes. `answer` provides each node's response to each method. A node without any response is unreachable.
    fn observed(
        client: &Value,
        kind: &str,
        peers: bool,
        answer: impl Fn(&str, &str) -> Option<Value>,
    ) -> Answer {
        let consensus = json!({"kind": kind, "blockPeriodMs": 1000, "identity": "node", "members": [],
            "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}});
        let host = fixture::host(3)
            .fact(CHAIN, CLIENT, client)
            .fact(CHAIN, CONSENSUS, &consensus);
        let args = json!({"ready": ["node/node0", "node/node1"], "peers": peers});
        let request = fixture::request(STACK_ROLE, "observe", CHAIN, &args);
        let mut run = start(fixture::topology(3, 0), &request, &host).unwrap();
        let Turn::Steps(steps) = run.next(Vec::new()) else {
            panic!("no steps")
        };
        assert_eq!(steps.len(), 2, "one request for each node that is asked");
        let outcomes = steps.iter().map(|step| {
            let Act::Http(http) = &step.act else {
                panic!("{step:?}")
            };
            let calls: Vec<Value> = serde_json::from_slice(&http.body).unwrap();
            let answers: Vec<Value> = calls
                .iter()
                .filter_map(|call| {
                    let result = answer(&step.on, call["method"].as_str()?)?;
                    Some(json!({"id": call["id"], "result": result}))
                })
                .collect();
            let refused = || Failure {
                kind: "refused".to_owned(),
                message: "connection refused".to_owned(),
            };
            let response = (!answers.is_empty()).then(|| Response {
                code: 200,
                body: json!(answers).to_string().into_bytes(),
                more: "{}".to_owned(),
            });
            Outcome {
                at_ms: 0,
                answer: response.ok_or_else(refused),
            }
        });
        let Turn::Done(report) = run.next(outcomes.collect()) else {
            panic!("not done")
        };
        serde_json::from_str(&report.table).unwrap()
    }

    /// Returns the client's facts about the chain, with `method` as the method that lists the members.
    fn client(method: &str) -> Value {
        json!({"chainId": 1, "networkId": 1, "genesisHash": "0x0", "membersMethod": method})
    }

    #[test]
    fn blocks_of_a_client_that_names_its_methods_name_who_made_them() {
        let votes = json!({"list": "qbft_getValidatorsByBlockNumber", "pending": "", "propose": "", "discard": ""});
        let client = json!({"chainId": 1, "networkId": 1, "genesisHash": "0x0", "votes": votes});
        let address = |index: u32| fixture::client(index).node_address.to_lowercase();
        let answer = observed(&client, "qbft", false, |_, method| {
            Some(match method {
                BLOCK => {
                    json!({"number": "0x2", "timestamp": "0x1", "difficulty": "0x1", "miner": address(1)})
                }
                SIGNERS => panic!("a method of GoQuorum"),
                _ => json!([address(0), address(1)]),
            })
        });
        let ledger = |node: &str| answer.nodes[node].ledgers[""].clone();
        assert_eq!(ledger("node/node0").leader.as_deref(), Some("node/node1"));
        assert_eq!(ledger("node/node0").part, "validator");
    }

    #[test]
    fn who_made_the_newest_block_leads() {
        let address = |index: u32| fixture::client(index).node_address.to_lowercase();
        let answer = observed(
            &client("istanbul_getValidators"),
            "qbft",
            true,
            |node, method| {
                Some(match method {
                    _ if node == "node/node1" => return None,
                    BLOCK => {
                        json!({"number": "0x1f", "timestamp": "0x65000000", "difficulty": "0x1"})
                    }
                    SIGNERS => json!({"author": address(0)}),
                    PEERS => {
                        let key = fixture::client(2).node_id;
                        let stranger = "ab".repeat(64);
                        json!([{"enode": format!("enode://{key}@10.0.0.1:30303")}, {"enode": format!("enode://{stranger}@10.0.0.9:1")}])
                    }
                    _ => json!([address(0), address(1)]),
                })
            },
        );
        let node = &answer.nodes["node/node0"];
        let ledger = Ledger {
            height: 31,
            time_ms: Some(0x6500_0000 * 1000),
            part: "validator".to_owned(),
            leader: Some("node/node0".to_owned()),
        };
        assert_eq!(node.ledgers, [(String::new(), ledger)].into());
        let peers = node.peers.clone().unwrap();
        assert_eq!(peers, ["node/node2", "abababababababab"]);
        assert_eq!(answer.nodes["node/node1"].fault, "connection refused");
    }

    #[test]
    fn members_of_raft_have_a_minter_and_count_in_nanoseconds() {
        let answer = observed(&client("raft_cluster"), RAFT, false, |_, method| {
            Some(match method {
                BLOCK => json!({"number": "0x2", "timestamp": "0xf4240"}),
                _ => json!([
                    {"nodeId": fixture::client(0).node_id, "role": "verifier"},
                    {"nodeId": fixture::client(1).node_id, "role": "minter"},
                ]),
            })
        });
        let ledger = |node: &str| answer.nodes[node].ledgers[""].clone();
        assert_eq!(ledger("node/node0").part, "verifier");
        assert_eq!(ledger("node/node0").leader.as_deref(), Some("node/node1"));
        assert_eq!(ledger("node/node1").time_ms, Some(1));
        assert_eq!(answer.nodes["node/node0"].peers, None, "nobody asked");
    }

    #[test]
    fn signers_take_turns() {
        let signers = ["a", "b", "c"].map(Value::from);
        assert_eq!(in_turn(&signers, 7, 2), Some("b"));
        assert_eq!(in_turn(&signers, 7, 1), None, "somebody else was faster");
        assert_eq!(in_turn(&[], 7, 2), None);
    }
}
