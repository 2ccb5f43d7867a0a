//! The options of the controller.

use chain_plugin_sdk::schema::{JsonSchema, MAX_SAFE_INTEGER, SmartDefault, schemars};
use chain_plugin_sdk::{Diagnostics, error};
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::v6::family;
use serde::Deserialize;

/// The default `prevhash` of block 0.
const ZEROS: &str = "0x0000000000000000000000000000000000000000000000000000000000000000";

/// The chain's options. The defaults match `cloud-config`.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// seconds between blocks
    #[default = 3]
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to change a running chain, run: run set-block-interval seconds={value} --chain {chain}"))]
    pub block_interval: u32,
    /// maximum number of future blocks for which a transaction can be valid
    #[default = 100]
    #[schemars(range(min = 1, max = u32::MAX), extend("x-chain-fixed" = true))]
    pub block_limit: u64,
    /// maximum total quota (gas) of the transactions in a block
    #[default = 1_073_741_824]
    #[schemars(range(min = 1, max = u32::MAX), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to change a running chain, use `cldi admin set-quota-limit {value}` with the administrator's account"))]
    pub quota_limit: u64,
    /// chain ID: 64 hex digits, or `name` for the SM3 hash of the chain's name, as in cloud-config
    #[default = "name"]
    #[schemars(pattern("^(name|(0x)?[0-9a-fA-F]{64})$"), extend("x-chain-fixed" = true))]
    chain_id: String,
    // Not 0: the executor treats a block 0 with time 0 as unseen, and returns to it whenever the controller starts.
    /// genesis time in milliseconds since the Unix epoch; must be the same for all parties (default: the chain's creation time)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub genesis_timestamp: Option<u64>,
    /// parent hash of the genesis block: 0x followed by 64 hex digits (default: all zeros)
    #[schemars(pattern("^0x[0-9a-fA-F]{64}$"), extend("x-chain-fixed" = true))]
    prevhash: Option<String>,
    /// comma-separated addresses of the genesis validators of an imported chain, in their original order (default: all initial
    /// nodes)
    #[schemars(pattern("^(0x)?[0-9a-fA-F]+(,(0x)?[0-9a-fA-F]+)*$"), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to add a validator, run: run add-validator validator=NODE --chain {chain}"))]
    validators: Option<String>,
    /// accept validator addresses of an unexpected length, to repair a chain whose consensus is being changed
    pub danger: bool,
    /// keep pending transactions when the controller restarts
    pub tx_persistence: bool,
}

impl Options {
    /// Returns the ID of the chain named `name`, as 64 hex digits.
    pub fn chain_id(&self, name: &str) -> String {
        if self.chain_id == "name" {
            family::chain_id(name)
        } else {
            self.chain_id.trim_start_matches("0x").to_ascii_lowercase()
        }
    }

    /// Returns the genesis validators. Uses the `validators` option if it is set. The default is `founders`: the nodes that were created
    /// together with the chain.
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
        if !named.iter().any(|validator| founders.contains(validator)) {
            let message = "none of the validators is a node of this chain; import each node's account with `privateKeyFile`";
            return Err(refuse(message.to_owned()));
        }
        Ok(named)
    }

    /// Returns the `prevhash` of block 0 as hex text.
    pub fn prevhash_text(&self) -> &str {
        self.prevhash.as_deref().unwrap_or(ZEROS)
    }

    /// Returns the `prevhash` of block 0 as bytes.
    pub fn prevhash(&self) -> Result<[u8; 32], Diagnostics> {
        let text = self.prevhash_text();
        Genesis::parse_prevhash(text).ok_or_else(|| {
            let message =
                format!("invalid prevhash {text:?}: expected 0x followed by 64 hex digits");
            vec![error("prevhash", "/prevhash", message)]
        })
    }
}
