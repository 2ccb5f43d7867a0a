//! The options of the controller, and those of the stack that it reads.

use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::{Diagnostics, Topology, error};
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::v6::family;
use serde::Deserialize;

/// The hash before block 0 when the user says nothing.
const ZEROS: &str = "0x0000000000000000000000000000000000000000000000000000000000000000";

/// The options of the chain. Defaults are those of `cloud-config`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// Seconds between blocks.
    pub block_interval: u32,
    /// For how many blocks a transaction may be valid.
    pub block_limit: u64,
    /// Most quota (gas) of a block.
    pub quota_limit: u64,
    /// `name`, or an id.
    chain_id: String,
    /// Time of block 0 in milliseconds since 1970; when the chain was created if absent.
    pub genesis_timestamp: Option<u64>,
    /// Hash of the block before the first.
    prevhash: Option<String>,
    /// Addresses of the validators of the genesis, separated by commas.
    validators: Option<String>,
    /// Whether the controller takes validators of odd length.
    pub danger: bool,
    /// Whether waiting transactions outlive the process.
    pub tx_persistence: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            block_interval: 3,
            block_limit: 100,
            quota_limit: 1_073_741_824,
            chain_id: "name".to_owned(),
            genesis_timestamp: None,
            prevhash: None,
            validators: None,
            danger: false,
            tx_persistence: false,
        }
    }
}

/// The schema of the options, without the log level.
pub fn schema() -> Value {
    let usual = Options::default();
    json!({
        "blockInterval": {
            "type": "integer", "minimum": 1, "maximum": 86400, "default": usual.block_interval, "x-chain-fixed": true,
            "description": "seconds between blocks",
        },
        "blockLimit": {
            "type": "integer", "minimum": 1, "maximum": u32::MAX, "default": usual.block_limit, "x-chain-fixed": true,
            "description": "maximum number of future blocks for which a transaction can be valid",
        },
        "quotaLimit": {
            "type": "integer", "minimum": 1, "maximum": u32::MAX, "default": usual.quota_limit, "x-chain-fixed": true,
            "description": "maximum total quota (gas) of the transactions in a block",
        },
        "chainId": {
            "type": "string", "pattern": "^(name|(0x)?[0-9a-fA-F]{64})$", "default": "name", "x-chain-fixed": true,
            "description": "chain ID: 64 hex digits, or `name` for the SM3 hash of the chain's name, as in cloud-config",
        },
        // The executor takes a block 0 of time 0 for one that it has not seen, and goes back to it whenever the controller starts.
        "genesisTimestamp": {
            "type": "integer", "minimum": 1, "maximum": 9_007_199_254_740_991_u64, "x-chain-fixed": true,
            "description": "genesis time in milliseconds since the Unix epoch; must be the same for all parties (default: the chain's creation time)",
        },
        "prevhash": {
            "type": "string", "pattern": "^0x[0-9a-fA-F]{64}$", "x-chain-fixed": true,
            "description": "parent hash of the genesis block: 0x followed by 64 hex digits (default: all zeros)",
        },
        "validators": {
            "type": "string", "pattern": "^(0x)?[0-9a-fA-F]+(,(0x)?[0-9a-fA-F]+)*$", "x-chain-fixed": true,
            "description": "comma-separated addresses of the genesis validators of an imported chain, in their original order (default: all initial nodes)",
        },
        "danger": {
            "type": "boolean", "default": false,
            "description": "accept validator addresses of an unexpected length, to repair a chain whose consensus is being changed",
        },
        "txPersistence": {
            "type": "boolean", "default": false,
            "description": "keep pending transactions when the controller restarts",
        },
    })
}

impl Options {
    /// The id of the chain called `name`: 64 hex digits.
    pub fn chain_id(&self, name: &str) -> String {
        if self.chain_id == "name" {
            family::chain_id(name)
        } else {
            self.chain_id.trim_start_matches("0x").to_ascii_lowercase()
        }
    }

    /// The validators of the genesis: those that the user names, or else the `founders`, the nodes that were created with the chain.
    pub fn validators(&self, founders: Vec<String>) -> Result<Vec<String>, Diagnostics> {
        let Some(text) = &self.validators else {
            return Ok(founders);
        };
        let refuse = |message: String| vec![error("validators", "/validators", message)];
        let length = founders.first().map_or(0, String::len);
        let mut named = Vec::new();
        for word in text.split(',') {
            let address = word.trim_start_matches("0x").to_ascii_lowercase();
            if address.len() != length {
                return Err(refuse(format!(
                    "invalid validator address {word}: this consensus requires {length} hex digits"
                )));
            }
            if named.contains(&address) {
                return Err(refuse(format!("{word} is listed twice")));
            }
            named.push(address);
        }
        if !named.iter().any(|it| founders.contains(it)) {
            let message = "none of the validators is a node of this chain; import each node's account with `privateKeyFile`";
            return Err(refuse(message.to_owned()));
        }
        Ok(named)
    }

    /// The hash of the block before the first, as it is written.
    pub fn prevhash_text(&self) -> &str {
        self.prevhash.as_deref().unwrap_or(ZEROS)
    }

    /// The same as bytes.
    pub fn prevhash(&self) -> Result<[u8; 32], Diagnostics> {
        let text = self.prevhash_text();
        Genesis::parse_prevhash(text).ok_or_else(|| {
            let message =
                format!("invalid prevhash {text:?}: expected 0x followed by 64 hex digits");
            vec![error("prevhash", "/prevhash", message)]
        })
    }
}

/// The options of the stack that the controller reads.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StackOptions {
    /// Address of the super admin, if the user has one.
    pub super_admin: Option<String>,
}

impl StackOptions {
    /// The options of the stack in a topology.
    pub fn of(topology: &Topology) -> Result<Self, Diagnostics> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Extra {
            options: Option<StackOptions>,
        }
        let extra: Extra = serde_json::from_str(&topology.extra).map_err(|fault| {
            let message = format!("invalid stack options: {fault}");
            vec![error("options", "", message)]
        })?;
        Ok(extra.options.unwrap_or_default())
    }
}
