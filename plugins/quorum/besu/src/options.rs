//! The options of the client.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::quantity::Quantity;
use quorum_service::fault::at as fault_at;
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the container and of its image.
pub const CONTAINER: &str = "besu";

/// The kind of the claim on a chain id: two chains with the same id would accept each other's transactions. It is that of the
/// other clients of the stack.
pub const CHAIN_ID_CLAIM: &str = "quorum-chain-id";

/// What each of `accounts` has in the genesis block, in wei.
const BALANCE: &str = "1000000000000000000000000000";

/// Gas limit of the genesis block.
const GAS_LIMIT: u64 = 0xE000_0000;

/// The rules of the virtual machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fork {
    /// Those that GoQuorum has, too.
    #[default]
    Berlin,
    /// Those that compilers of contracts expect today, from block 1 on.
    Shanghai,
}

/// The options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// The number that transactions are signed for; made from the chain's name when absent.
    pub chain_id: Option<u64>,
    /// The number by which peers know the network; the chain's when absent.
    pub network_id: Option<u64>,
    /// Addresses that have a balance in the genesis block.
    pub accounts: Vec<String>,
    /// What each of them has, in wei.
    pub balance: String,
    /// Gas limit of the genesis block.
    pub gas_limit: u64,
    /// The rules of the virtual machine.
    pub fork: Fork,
    /// The genesis file of a chain that is there already.
    pub genesis: Option<String>,
    /// The genesis file is GoQuorum's, and the first nodes wait for its blocks.
    pub from_goquorum: bool,
    /// Besu's own set of defaults; `none` for those of public networks.
    pub profile: String,
    /// How the state is stored.
    pub storage_format: String,
    /// Wei for a unit of gas below which a transaction is not taken.
    pub min_gas_price: u64,
    /// Addresses that may send transactions; anybody when empty.
    pub allowed_accounts: Vec<String>,
    /// Enode URLs of nodes elsewhere by which others are discovered.
    pub bootnodes: Vec<String>,
    /// Answer on the web socket.
    pub ws: bool,
    /// Answer GraphQL.
    pub graphql: bool,
    /// Origins of web pages that may ask.
    pub cors_origins: String,
    /// Serve metrics, also without a monitor.
    pub metrics: bool,
    /// How much the client logs.
    pub logging: String,
    /// Further arguments, last.
    pub extra_args: Vec<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            chain_id: None,
            network_id: None,
            accounts: Vec::new(),
            balance: BALANCE.to_owned(),
            gas_limit: GAS_LIMIT,
            fork: Fork::Berlin,
            genesis: None,
            from_goquorum: false,
            profile: "enterprise".to_owned(),
            storage_format: "forest".to_owned(),
            min_gas_price: 0,
            allowed_accounts: Vec::new(),
            bootnodes: Vec::new(),
            ws: true,
            graphql: false,
            cors_origins: String::new(),
            metrics: false,
            logging: "info".to_owned(),
            extra_args: Vec::new(),
        }
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    let most = 9_007_199_254_740_991_u64;
    let address = json!({"type": "string", "pattern": "^0x[0-9a-fA-F]{40}$"});
    json!({
        "type": "object", "additionalProperties": false,
        "properties": {
            "chainId": {
                "type": "integer", "minimum": 1, "maximum": most, "x-chain-fixed": true, "x-chain-claim": CHAIN_ID_CLAIM,
                "description": "chain ID used to sign transactions (default: derived from the chain name, to prevent replay from other chains)",
            },
            "networkId": {
                "type": "integer", "minimum": 1, "maximum": most, "x-chain-fixed": true,
                "description": "network ID that peers must share (default: the chain ID)",
            },
            "accounts": {
                "type": "array", "items": address, "default": [], "x-chain-fixed": true,
                "description": "addresses to fund in the genesis block; not needed while gas is free",
            },
            "balance": {
                "type": "string", "pattern": "^(0x[0-9a-fA-F]+|[0-9]+)$", "default": BALANCE, "x-chain-fixed": true,
                "description": "genesis balance of each address in `accounts`, in wei",
            },
            "gasLimit": {
                "type": "integer", "minimum": 5000, "maximum": most, "default": GAS_LIMIT, "x-chain-fixed": true,
                "description": "gas limit of the genesis block",
            },
            "fork": {
                "type": "string", "enum": ["berlin", "shanghai"], "default": "berlin", "x-chain-fixed": true,
                "description": "EVM version; compile contracts for this fork",
            },
            "genesis": {
                "type": "string", "format": "file", "x-chain-fixed": true,
                "description": "genesis file of an existing chain, used unchanged (default: generated)",
            },
            "fromGoquorum": {
                "type": "boolean", "x-chain-fixed": true,
                "description": "migrate a GoQuorum chain: translate `genesis`, and make the initial nodes wait for its blocks",
            },
            "transitions": quorum_service::transitions::schema(),
            "nodeKey": {
                "type": "string", "x-chain-secret": true,
                "description": "existing node key, as 64 hex digits (default: generated)",
            },
            "profile": {
                "type": "string", "enum": ["enterprise", "none"], "default": "enterprise",
                "description": "Besu configuration profile: `enterprise` sets defaults for private networks; `none` keeps the defaults for public networks",
            },
            "storageFormat": {
                "type": "string", "enum": ["forest", "bonsai"], "default": "forest", "x-chain-fixed": true,
                "description": "state storage format: forest keeps the state of every block, bonsai is smaller and keeps the latest state",
            },
            "minGasPrice": {
                "type": "integer", "minimum": 0, "maximum": most, "default": 0,
                "description": "minimum gas price for a transaction, in wei; 0 makes gas free",
            },
            "allowedAccounts": {
                "type": "array", "items": address, "default": [],
                "description": "addresses that may send transactions; an empty list allows all",
            },
            "bootnodes": {
                "type": "array", "items": {"type": "string", "pattern": "^enode://[0-9a-fA-F]{128}@[^ ,?]+([?]discport=[0-9]+)?$"},
                "default": [],
                "description": "enode URLs of external bootnodes for peer discovery; requires `--network-policy=false`",
            },
            "ws": {"type": "boolean", "default": true, "description": "serve WebSocket on port 8546"},
            "graphql": {"type": "boolean", "default": false, "description": "serve GraphQL on port 8547 at /graphql"},
            "corsOrigins": {
                "type": "string", "default": "", "description": "comma-separated list of allowed CORS origins; `*` allows all",
            },
            "metrics": {
                "type": "boolean", "default": false, "description": "serve metrics on port 9545 even if the chain has no monitor",
            },
            "logging": {
                "type": "string", "enum": ["off", "error", "warn", "info", "debug", "trace"], "default": "info",
                "description": "log level of the client",
            },
            "extraArgs": {
                "type": "array", "items": {"type": "string"}, "default": [],
                "description": "extra arguments to append to the client's command line",
            },
        },
    })
}

impl Options {
    /// The options of this call.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.options()
    }

    /// The number that transactions of the chain called `name` are signed for: the user's, or seven to ten digits that
    /// follow from the name.
    pub fn chain_id(&self, name: &str) -> u64 {
        self.chain_id.unwrap_or_else(|| {
            // FNV-1a: short, stable, and nothing here has to withstand an attack.
            let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
            });
            1_000_000 + hash % 2_000_000_000
        })
    }

    /// What each of `accounts` has.
    pub fn balance(&self) -> Result<Quantity, Diagnostics> {
        self.balance
            .parse()
            .map_err(fault_at("balance", "/balance"))
    }
}
