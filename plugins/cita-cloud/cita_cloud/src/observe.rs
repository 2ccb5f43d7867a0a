//! The `observe` hook, which reports node heights, the time and proposer of the newest block, and connections between nodes.
//!
//! The network service reports only a peer count. If the count equals the number of other nodes, the node is connected to all of them. If
//! the count is lower, the hook cannot tell which nodes are connected.

mod transactions;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join, join_all};
use chain_plugin_sdk::observe::{self, Ledger, Node};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::transactions::{Answer, Arguments};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, error};
use cita_cloud_service::{ChainInfo, query};

/// The name of the operation.
pub const NAME: &str = "observe";

/// Starts the hook.
pub fn start(
    all: Topology,
    what: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let asked: Arguments = serde_json::from_str(&what.args)
        .map_err(|fault| vec![error("args", "/ready", fault.to_string())])?;
    let chain = ChainInfo::new(all, host);
    let nodes = &chain.nodes;
    let query = Query {
        asked: nodes
            .own()
            .filter(|node| asked.observe.asks(&node.id))
            .map(|node| node.id.clone())
            .collect(),
        all: nodes.all().map(|node| node.id.clone()).collect(),
        chain,
        args: asked,
    };
    Ok(AsyncOperation::new(what.now_ms, |runner| query.run(runner)))
}

/// The inputs of one run of the hook.
struct Query {
    chain: ChainInfo,
    args: Arguments,
    /// The IDs of the nodes to query.
    asked: Vec<String>,
    /// The IDs of all nodes.
    all: Vec<String>,
}

impl Query {
    async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let asked = self.asked.iter().map(|id| self.ask(&runner, id));
        let nodes = join_all(asked.collect::<Vec<_>>()).await;
        let mut nodes: BTreeMap<String, Node> = self.asked.iter().cloned().zip(nodes).collect();
        let height = |node: &Node| node.ledgers.get("").map(|ledger| ledger.height);
        let highest = nodes
            .iter()
            .filter_map(|(id, node)| Some((height(node)?, id)));
        let mut batch = None;
        if let Some((height, id)) = highest.max().map(|(height, id)| (height, id.clone())) {
            let header = query::header(&runner, &id, height).await;
            let proposer = self
                .chain
                .node_at(&header.proposer)
                .map(|node| node.id.clone());
            let ledgers = nodes
                .values_mut()
                .flat_map(|node| node.ledgers.values_mut());
            for ledger in ledgers.filter(|ledger| ledger.height == height) {
                ledger.time_ms = header.time_ms;
                ledger.leader.clone_from(&proposer);
            }
            if self.args.cursors.is_some() {
                batch = transactions::recent(&runner, (&id, height), header, self.args.cursor(""))
                    .await;
            }
        }
        let answering = nodes.values().filter(|node| node.fault.is_empty()).count();
        let answer = Answer {
            observe: observe::Answer {
                called: String::new(),
                nodes,
            },
            transactions: batch
                .into_iter()
                .map(|batch| (String::new(), batch))
                .collect(),
        };
        Ok(plugin_pods::operation::report(
            format!("{answering} of {} nodes respond", self.asked.len()),
            &json!(answer),
            Vec::new(),
        ))
    }

    async fn ask(&self, runner: &StepRunner, id: &str) -> Node {
        let peers = async {
            if !self.args.observe.peers {
                return None;
            }
            let count = query::peer_count(runner, id).await?;
            let count = count.saturating_sub(usize::from(self.chain.is_current()));
            let others = self.all.iter().filter(|other| *other != id);
            let others: Vec<String> = others.cloned().collect();
            match count {
                0 => Some(Vec::new()),
                _ => (count >= others.len()).then_some(others),
            }
        };
        let (newest, peers) = join(query::height(runner, id), peers).await;
        match newest {
            Ok(height) => Node {
                ledgers: [(
                    String::new(),
                    Ledger {
                        height,
                        ..Ledger::default()
                    },
                )]
                .into(),
                peers,
                fault: String::new(),
            },
            Err(fault) => Node {
                fault,
                ..Node::default()
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Act, Failure, Outcome, Response, Subject, TestHost, Turn};
    use cita_cloud_formats::protobuf::{
        BlockHeader, BlockNumber, CompactBlock, CompactBlockBody, Message as _,
        NetworkStatusResponse,
    };
    use cita_cloud_service::fixture;
    use cita_cloud_service::rpc::{self, GET_NETWORK_STATUS as PEERS};

    use super::*;

    fn node(name: &str) -> Subject {
        fixture::subject(&format!("node/{name}"), "node", name)
    }

    /// Wraps a message in a gRPC frame.
    fn framed(message: &[u8]) -> Vec<u8> {
        let mut frame = vec![0, 0, 0, 0, u8::try_from(message.len()).unwrap()];
        frame.extend(message);
        frame
    }

    fn height(block_number: u64) -> Vec<u8> {
        BlockNumber { block_number }.encode_to_vec()
    }

    fn peers(peer_count: u64) -> Vec<u8> {
        NetworkStatusResponse { peer_count }.encode_to_vec()
    }

    #[test]
    fn release_6_7_names_proposers_by_their_votes() {
        let facts = json!({"grpcPort": 1, "config": {}, "validatorAddress": "0C".repeat(48)});
        let host = TestHost::new().fact("node/node0", "consensus", &facts);
        let mut topology = TestHost::topology(&[("node", "node/node0"), ("node", "node/node1")]);
        "6.7".clone_into(&mut topology.release);
        let chain = ChainInfo::new(topology, &host);
        assert_eq!(chain.node_at(&[0x0c; 20]).unwrap().id, "node/node0");
        assert!(chain.node_at(&[0x0d; 20]).is_none());
    }

    /// Observes three nodes: node0 reports two peers, node1 reports one, and node2 is down.
    fn observed(release: &str) -> Answer {
        let topology = fixture::topology(
            "c",
            "s",
            release,
            vec![node("node0"), node("node1"), node("node2")],
        );
        let facts = |address: &str| json!({"address": format!("0x{address}"), "keyId": 1});
        let host = TestHost::new()
            .fact("node/node0", "kms", &facts(&"0a".repeat(20)))
            .fact("node/node1", "kms", &facts(&"0b".repeat(20)));
        let request = fixture::request(
            "observe",
            "chain",
            "stack",
            &json!({"peers": true, "cursors": {"": 7}}),
        );
        let header = Some(BlockHeader {
            timestamp: 1_700_000_000_000,
            proposer: vec![0x0b; 20],
            ..BlockHeader::default()
        });
        let body = Some(CompactBlockBody {
            tx_hashes: vec![vec![0xab, 0x01]],
        });
        let block = CompactBlock { header, body }.encode_to_vec();
        let mut run = start(topology, &request, &host).unwrap();
        let mut turn = run.next(Vec::new());
        let report = loop {
            let steps = match turn {
                Turn::Steps(steps) => steps,
                Turn::Done(report) => break report,
                Turn::Failed(why) => panic!("{why:?}"),
            };
            let outcomes = steps.iter().map(|step| {
                let Act::Http(http) = &step.act else {
                    panic!("{step:?}")
                };
                let message = match (step.on.as_str(), http.path.as_str()) {
                    ("node/node2", _) => None,
                    ("node/node1", PEERS) => Some(peers(1)),
                    (_, PEERS) => Some(peers(2)),
                    (_, rpc::GET_BLOCK) => Some(block.clone()),
                    ("node/node0", _) => Some(height(8)),
                    _ => Some(height(9)),
                };
                Outcome {
                    at_ms: 0,
                    answer: message
                        .map(|message| Response {
                            code: 200,
                            body: framed(&message),
                            more: "{}".to_owned(),
                        })
                        .ok_or(Failure {
                            kind: "refused".to_owned(),
                            message: "connection refused".to_owned(),
                        }),
                }
            });
            turn = run.next(outcomes.collect());
        };
        serde_json::from_str(&report.table).unwrap()
    }

    #[test]
    fn a_node_of_6_7_is_not_its_own_peer() {
        let answer = observed("6.7").observe;
        assert_eq!(answer.nodes["node/node0"].peers, None, "with one of two");
        assert_eq!(answer.nodes["node/node1"].peers, Some(Vec::new()));
    }

    #[test]
    fn transactions_come_from_the_blocks_after_the_cursor() {
        let batch = &observed("6.7").transactions[""];
        let items: Vec<_> = batch
            .items
            .iter()
            .map(|item| (item.block, item.id.as_str()))
            .collect();
        assert_eq!(items, [(8, "0xab01"), (9, "0xab01")]);
        assert_eq!(batch.cursor, 9);
    }

    #[test]
    fn the_proposer_of_the_newest_block_leads() {
        let answer = observed("v4.0.0").observe;
        let newest = &answer.nodes["node/node1"].ledgers[""];
        assert_eq!(newest.height, 9);
        assert_eq!(newest.leader.as_deref(), Some("node/node1"));
        assert_eq!(newest.time_ms, Some(1_700_000_000_000));
        let behind = &answer.nodes["node/node0"];
        assert_eq!(behind.ledgers[""].height, 8);
        assert_eq!(behind.ledgers[""].leader, None);
        let all = ["node/node1", "node/node2"].map(str::to_owned).to_vec();
        assert_eq!(behind.peers, Some(all));
        assert_eq!(answer.nodes["node/node1"].peers, None, "with one of two");
        assert!(
            answer.nodes["node/node2"]
                .fault
                .ends_with("connection refused")
        );
    }
}
