//! The options of the controller.

use chain_plugin_sdk::schema::{JsonSchema, MAX_SAFE_INTEGER, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, error};
use cita_cloud_formats::chain_id::ChainId;
use cita_cloud_formats::controller_config::check_block_delay_number;
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::sys_config::SysConfig;
use serde::Deserialize;

/// The options of the chain.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Options {
    /// seconds between blocks; the actual interval can be up to one second longer
    #[default(SysConfig::BLOCK_INTERVAL)]
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to change a running chain, run: run set-block-interval seconds={value} --chain {chain}"))]
    pub block_interval: u32,
    /// blocks between proposal and finality; must be 0, because this release produces no blocks with any other value
    #[schemars(range(max = u32::MAX))]
    pub block_delay_number: u32,
    /// chain ID: `seed` for 1, as in runner_k8s; `name` for the SHA-256 hash of the chain's name, which prevents replay of
    /// transactions from other chains; or 0x followed by 64 hex digits
    #[default = "seed"]
    #[schemars(pattern("^(seed|name|0x[0-9a-fA-F]{64})$"), extend("x-chain-fixed" = true))]
    pub chain_id: String,
    /// genesis time in milliseconds since the Unix epoch; must be the same for all parties (default: the chain's creation time)
    #[schemars(range(max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub genesis_timestamp: Option<u64>,
    /// parent hash of the genesis block: 0x followed by 64 hex digits (default: all zeros)
    #[schemars(pattern("^0x[0-9a-fA-F]{64}$"), extend("x-chain-fixed" = true))]
    pub prevhash: Option<String>,
}

impl Options {
    /// Parses the options of the current call. Rejects a block delay that would keep the chain at height 0.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        let options: Self = at.options()?;
        check_block_delay_number(options.block_delay_number).map_err(|fault| {
            vec![
                error("block-delay", "/blockDelayNumber", fault.to_string())
                    .hint("omit the option"),
            ]
        })?;
        Ok(options)
    }

    /// Returns the ID of the chain named `name`.
    pub fn chain_id(&self, name: &str) -> Result<ChainId, Diagnostics> {
        match self.chain_id.as_str() {
            "seed" => Ok(ChainId::SEED),
            "name" => Ok(ChainId::of_name(name)),
            text => text
                .parse()
                .map_err(|fault| vec![error("chain-id", "/chainId", format!("{fault}"))]),
        }
    }

    /// Returns the `prevhash` of block 0.
    pub fn prevhash(&self) -> Result<[u8; 32], Diagnostics> {
        match &self.prevhash {
            None => Ok([0; 32]),
            Some(text) => Genesis::parse_prevhash(text).ok_or_else(|| {
                let message =
                    format!("invalid prevhash {text:?}: expected 0x followed by 64 hex digits");
                vec![error("prevhash", "/prevhash", message)]
            }),
        }
    }
}
