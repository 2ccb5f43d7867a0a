//! Simulates block production and the failures of real nodes: forks, lost connections, long rounds after an outage, and restarted
//! validators that have all blocks but do not sign yet.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::pool::{Pool, quantity};

/// After this many failed attempts to produce one block, the running validators back off. They are then in a high consensus round.
/// Validators that start later need a long time to reach that round.
const ATTEMPTS_UNTIL_BACKOFF: u32 = 30;

/// The blocks of a simulated chain. Also records which nodes are lagging, stuck, forked or isolated. Nodes are identified by ID.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    /// The hash of block 0.
    pub genesis_hash: String,
    /// The number of the newest block.
    pub height: u64,
    /// The Unix time of the newest block, in milliseconds.
    pub time_ms: u64,
    /// The address that proposed each block.
    pub proposers: BTreeMap<u64, String>,
    /// The extra data of the blocks that contain a vote.
    pub extra_data: BTreeMap<u64, String>,
    /// Whether the chain produces a block only when a transaction is pending.
    pub on_demand: bool,
    /// Whether other transactions are pending, in addition to the transactions in `pool`.
    pub pending: bool,
    /// The signed transactions.
    pub pool: Pool,
    /// The gas limit of the genesis block.
    pub gas_limit: u64,
    /// How much the gas limit falls with each block.
    pub gas_limit_step: u64,
    /// Nodes that import blocks, with the number of blocks by which they lag.
    pub lagging: BTreeMap<String, u64>,
    /// Nodes that import no blocks, with their heights.
    pub stuck: BTreeMap<String, u64>,
    /// The forked nodes, each with the first height at which its blocks differ.
    pub forked: BTreeMap<String, u64>,
    /// Nodes without peers.
    pub isolated: BTreeSet<String>,
    /// Validators that import blocks but do not sign yet, each with the time at which it starts to sign.
    pub passive_until: BTreeMap<String, u64>,
    /// The validators that are waiting for a long consensus round to time out. Only a restart of the validator ends the wait early.
    pub backed_off: BTreeSet<String>,
    failed_attempts: u32,
}

impl Ledger {
    /// Tries to produce a block. `needed` is the number of voters that a block requires. `running` holds the IDs and addresses of the
    /// running voters.
    pub fn try_block(&mut self, now_ms: u64, running: &[(String, String)], needed: usize) -> bool {
        if self.on_demand && !self.pending && self.pool.select().is_empty() {
            return false;
        }
        let signs = |id: &String| {
            let is_passive = self.passive_until.get(id).is_some_and(|end| now_ms < *end);
            !is_passive && !self.backed_off.contains(id) && !self.isolated.contains(id)
        };
        let signers: Vec<_> = running.iter().filter(|(id, _)| signs(id)).collect();
        if signers.len() < needed {
            self.failed_attempts += 1;
            if self.failed_attempts == ATTEMPTS_UNTIL_BACKOFF && running.len() < needed {
                self.backed_off = running.iter().map(|(id, _)| id.clone()).collect();
            }
            return false;
        }
        (self.height, self.time_ms) = (self.height + 1, now_ms);
        (self.pending, self.failed_attempts) = (false, 0);
        self.pool.commit(self.height);
        let turn = usize::try_from(self.height).unwrap_or_default();
        if let Some((_, address)) = signers.get(turn % signers.len().max(1)) {
            self.proposers.insert(self.height, address.clone());
        }
        true
    }

    /// Handles a JSON-RPC call. The `on` argument is the ID of the node that receives the call, and `peers` is the number of its running
    /// peers. Returns `None` if the method does not concern blocks or peers.
    pub fn answer(&self, on: &str, peers: usize, method: &str, params: &Value) -> Option<Value> {
        let head = self.head(on);
        let digits = params
            .get(0)
            .and_then(|tag| tag.as_str()?.strip_prefix("0x"));
        let number = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok());
        let number = number.unwrap_or(head);
        Some(match method {
            "net_peerCount" if self.isolated.contains(on) => quantity(0),
            "net_peerCount" => quantity(peers as u64),
            "eth_blockNumber" => quantity(head),
            "eth_syncing" => json!(false),
            "txpool_status" => {
                json!({"pending": quantity(u64::from(self.pending) + self.pool.waiting().count() as u64)})
            }
            "eth_getBlockByNumber" if number > head => Value::Null,
            "eth_getBlockByNumber" => {
                let hash = self.hash(on, number);
                let included = self
                    .pool
                    .transactions
                    .iter()
                    .filter(|tx| tx.block == Some(number));
                let hashes: Vec<&String> = included.map(|tx| &tx.hash).collect();
                json!({
                    "number": quantity(number), "hash": hash, "miner": self.proposers.get(&number),
                    "timestamp": quantity(self.time_ms / 1000), "transactions": hashes,
                    "gasLimit": quantity(self.gas_limit - number * self.gas_limit_step),
                    "totalDifficulty": quantity(number + 1), "extraData": self.extra_data.get(&number),
                })
            }
            "eth_getBlockByHash" => {
                let hash = params.get(0)?;
                let found = (0..=head).rfind(|number| *hash == self.hash(on, *number));
                json!(found.map(|number| json!({"number": quantity(number)})))
            }
            "clique_getSnapshot" => {
                json!({"recents": {number.to_string(): self.proposers.get(&number)}})
            }
            "istanbul_getSignersFromBlock" => json!({"author": self.proposers.get(&number)}),
            _ => return None,
        })
    }

    /// Returns the `admin_peers` entry for the node `id`.
    pub fn peer(&self, id: &str, enode: &str) -> Value {
        let head = self.head(id);
        let status = if self.pool.is_besu {
            json!({"head": self.hash(id, head), "difficulty": "0x0", "latestBlock": head})
        } else {
            json!({"head": self.hash(id, head), "difficulty": head + 1})
        };
        json!({"enode": enode, "protocols": {"eth": status}})
    }

    fn head(&self, id: &str) -> u64 {
        let newest = self.height - self.lagging.get(id).unwrap_or(&0);
        self.stuck.get(id).copied().unwrap_or(newest)
    }

    fn hash(&self, id: &str, number: u64) -> String {
        match self.forked.get(id) {
            _ if number == 0 => self.genesis_hash.clone(),
            Some(first) if number >= *first => format!("{number}-of-{id}"),
            _ => format!("{number}-of-all"),
        }
    }
}
