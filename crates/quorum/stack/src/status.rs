//! The `status` hook, which reports a node's state, whether it is a consensus member, and whether the chain produces blocks.
//!
//! The hook sends five JSON-RPC requests concurrently. The client's facts provide the method that lists the members. If the consensus
//! produces blocks at a fixed interval, the hook polls the height until it grows or a block is long overdue. If this wait could take more
//! than a minute, the hook checks the age of the latest block instead.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Report, Request, Topology, error};
use quorum_formats::enode::NodeId;
use quorum_service::block_timing::{BlockTiming, ClientPace};
use quorum_service::facts::{ClientFacts, ConsensusFacts, known};
use quorum_service::members_call::MembersCall;
use quorum_service::operation::step;
use quorum_service::probe::{CLOCK_SKEW_MS, MAX_WATCH_MS, POLL_INTERVAL_MS};
use quorum_service::rpc::{self, RpcError};
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, identity};
use serde_json::{Value, json};

/// The columns that the hook adds to `kubectl chain status`.
pub const COLUMNS: [&str; 4] = ["HEIGHT", "PEERS", "VALIDATOR", "SYNCING"];

/// The request timeout in milliseconds.
const REQUEST_TIMEOUT_MS: u32 = 5000;

/// Starts the hook for one node.
pub fn start(all: Topology, what: Request, host: &dyn Host) -> AsyncOperation {
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let node: Option<ClientFacts> = known(host, &what.subject, CLIENT);
    let public_key = node.as_ref().and_then(|node| node.node_id.parse().ok());
    let names = node.into_iter().flat_map(|node| {
        [
            Some(node.node_id),
            Some(node.node_address),
            node.account_address,
        ]
        .into_iter()
        .flatten()
        .map(|name| name.to_ascii_lowercase())
    });
    let pace: ClientPace = known(host, &what.subject, CLIENT).unwrap_or_default();
    let (port, nodes) = (rpc::port(&all), Nodes::new(all));
    let query = StatusQuery {
        port,
        public_key,
        subject: what.subject,
        members: MembersCall::of_chain(&nodes, host),
        nodes,
        names: names.collect(),
        block_rate: consensus
            .as_ref()
            .and_then(|facts| BlockRate::of(facts, pace)),
    };
    AsyncOperation::new(what.now_ms, |runner| query.run(runner))
}

/// The expected block timing in milliseconds, for a consensus that produces blocks at a fixed interval.
#[derive(Debug, Clone, Copy)]
struct BlockRate {
    period: u64,
    /// The time without a new block after which the chain counts as stalled.
    max_gap: u64,
}

impl BlockRate {
    fn of(facts: &ConsensusFacts, pace: ClientPace) -> Option<Self> {
        let timing = BlockTiming::of(facts, pace);
        Some(Self {
            period: timing.idle_period_ms?,
            max_gap: timing.max_gap_ms(false, 1)?,
        })
    }

    /// Returns the error message for `gap` milliseconds without a block.
    fn stalled(self, gap: u64) -> String {
        format!(
            "no block was produced in {} s; expected one every {} s",
            gap / 1000,
            self.period.div_ceil(1000)
        )
    }
}

/// The inputs of the requests about one node.
struct StatusQuery {
    subject: String,
    port: String,
    nodes: Nodes,
    public_key: Option<NodeId>,
    members: Option<MembersCall>,
    /// The lowercase node ID and addresses that can identify the node in a member list.
    names: Vec<String>,
    block_rate: Option<BlockRate>,
}

impl StatusQuery {
    async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let none = json!([]);
        let members = async {
            let call = self.members.as_ref()?;
            Some(
                self.ask(&runner, &call.method, &call.params)
                    .await
                    .map(|result| MembersCall::members(&result)),
            )
        };
        let ((last, peers), ((syncing, info), members)) = join(
            join(
                self.ask(&runner, "eth_blockNumber", &none),
                self.ask(&runner, "net_peerCount", &none),
            ),
            join(
                join(
                    self.ask(&runner, "eth_syncing", &none),
                    self.ask(&runner, identity::METHOD, &none),
                ),
                members,
            ),
        )
        .await;
        let first = last.as_ref().ok().and_then(rpc::quantity);
        let (height, stalled) = match (first, self.block_rate) {
            (Some(first), Some(block_rate)) if block_rate.max_gap > MAX_WATCH_MS => {
                (Some(first), self.overdue(&runner, block_rate).await)
            }
            (Some(first), Some(block_rate)) => {
                self.wait_for_new_block(&runner, first, block_rate).await
            }
            (first, _) => (first, None),
        };
        let leaderless = members
            .as_ref()
            .and_then(|members| is_leaderless(members.as_ref().ok()?).then_some(()))
            .map(|()| "no blocks are produced: the members have no leader".to_owned());
        let answers = [Some(&last), Some(&peers), Some(&syncing), members.as_ref()];
        let silent = answers
            .into_iter()
            .flatten()
            .find_map(|answer| answer.as_ref().err())
            .map(|fault| fault.message().to_owned());
        let faults = [silent, stalled, leaderless].into_iter().flatten();
        let wrong_key = info
            .ok()
            .and_then(|info| identity::wrong_key(&info, self.public_key));
        let mismatch = wrong_key.map(|key| Diagnostic {
            path: String::new(),
            ..identity::mismatch(&self.nodes, &self.subject, key)
        });
        let shown = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let number = |number: u64| number.to_string();
        let height = shown(height.map(number));
        let peers = shown(peers.ok().as_ref().and_then(rpc::quantity).map(number));
        let syncing = shown(syncing.ok().map(|value| is_syncing(&value)));
        let members = members.and_then(Result::ok);
        let validator = members.and_then(|members| self.validator(&members));
        let validator = shown(validator.map(str::to_owned));
        let table = json!({
            "HEIGHT": height, "PEERS": peers, "VALIDATOR": validator, "SYNCING": syncing,
        });
        Ok(Report {
            text: format!(
                "height {height}, peers {peers}, validator: {validator}, syncing: {syncing}"
            ),
            table: table.to_string(),
            files: Vec::new(),
            notes: mismatch
                .into_iter()
                .chain(faults.map(|why| error("status", "", why)))
                .collect(),
        })
    }

    async fn ask(
        &self,
        runner: &StepRunner,
        method: &str,
        params: &Value,
    ) -> Result<Value, RpcError> {
        let act = rpc::request(&self.port, method, params);
        let outcome = runner
            .act(step(&self.subject, "", REQUEST_TIMEOUT_MS, act))
            .await;
        rpc::result(Some(&outcome))
    }

    /// Polls the height until it exceeds the initial height (`first`). Returns the last height, and an error message if the height did not
    /// grow.
    async fn wait_for_new_block(
        &self,
        runner: &StepRunner,
        first: u64,
        block_rate: BlockRate,
    ) -> (Option<u64>, Option<String>) {
        let mut waited = 0;
        while waited < block_rate.max_gap {
            runner.sleep(&self.subject, "", POLL_INTERVAL_MS).await;
            waited = waited.saturating_add(POLL_INTERVAL_MS.into());
            match self.ask(runner, "eth_blockNumber", &json!([])).await {
                Ok(height) => {
                    let height = rpc::quantity(&height);
                    if height.is_some_and(|height| height > first) {
                        return (height, None);
                    }
                }
                Err(fault) => return (Some(first), Some(fault.message().to_owned())),
            }
        }
        (Some(first), Some(block_rate.stalled(waited)))
    }

    /// Returns an error message if the latest block is too old. Allows an extra minute for clock skew.
    async fn overdue(&self, runner: &StepRunner, block_rate: BlockRate) -> Option<String> {
        let latest = json!(["latest", false]);
        let block = match self.ask(runner, "eth_getBlockByNumber", &latest).await {
            Ok(block) => block,
            Err(fault) => return Some(fault.message().to_owned()),
        };
        // The timestamp of block 0 comes from the genesis file, so it says nothing about age. Block 1 is due immediately.
        if rpc::quantity(block.get("number")?)? == 0 {
            return Some("no block has been produced yet".to_owned());
        }
        let made_ms = rpc::quantity(block.get("timestamp")?)?.saturating_mul(1000);
        let age = runner.now_ms().saturating_sub(made_ms);
        (age > block_rate.max_gap.saturating_add(CLOCK_SKEW_MS)).then(|| block_rate.stalled(age))
    }

    /// Returns the value of the `VALIDATOR` column for a member list: `yes`, `no` or `learner`.
    fn validator(&self, members: &Value) -> Option<&'static str> {
        let names = |text: &str| self.names.contains(&text.to_ascii_lowercase());
        let found = members.as_array()?.iter().find_map(|member| match member {
            Value::String(address) => names(address).then_some("yes"),
            member => {
                let id = member.get("nodeId").and_then(Value::as_str)?;
                let learner = member.get("role").and_then(Value::as_str) == Some("learner");
                names(id).then_some(if learner { "learner" } else { "yes" })
            }
        });
        Some(found.unwrap_or("no"))
    }
}

/// Returns whether the members have Raft roles but no leader.
fn is_leaderless(members: &Value) -> bool {
    let members = members.as_array().into_iter().flatten();
    let mut roles = members
        .filter_map(|member| member.get("role")?.as_str())
        .peekable();
    roles.peek().is_some() && roles.all(|role| role != "minter")
}

fn is_syncing(value: &Value) -> String {
    match value {
        Value::Bool(false) => "no".to_owned(),
        value => value
            .get("highestBlock")
            .and_then(rpc::quantity)
            .map_or_else(|| "yes".to_owned(), |to| format!("to {to}")),
    }
}
