//! The options of the client.

use chain_plugin_sdk::schema::{self, JsonSchema, MAX_SAFE_INTEGER, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::quantity::Quantity;
use quorum_service::fault::at as fault_at;
use quorum_service::genesis_settings::{Imported, Settings};
use quorum_service::{alloc, funded_account, gas_limit};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::keys::ImportedKey;
use crate::schedule::Schedule;

/// The name of the container and of its image.
pub const CONTAINER: &str = "besu";

/// The kind of the claim on a chain id: two chains with the same id would accept each other's transactions. It is that of the
/// other clients of the stack.
pub const CHAIN_ID_CLAIM: &str = "quorum-chain-id";

/// What each of `accounts` has in the genesis block, in wei.
const BALANCE: &str = "1000000000000000000000000000";

/// The pattern of an account address.
const ADDRESS: &str = "^0x[0-9a-fA-F]{40}$";

/// The options.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option")]
pub struct Options {
    /// chain ID used to sign transactions (default: derived from the chain name, to prevent replay from other chains)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-claim" = CHAIN_ID_CLAIM, "x-chain-fixed" = true))]
    pub chain_id: Option<u64>,
    /// network ID that peers must share (default: the chain ID)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub network_id: Option<u64>,
    /// addresses to fund in the genesis block; not needed while gas is free
    #[schemars(inner(pattern(ADDRESS)), extend("x-chain-fixed" = true))]
    pub accounts: Vec<String>,
    /// genesis balance of the generated account and of each address in `accounts`, in wei
    #[default(BALANCE.to_owned())]
    #[schemars(pattern("^(0x[0-9a-fA-F]+|[0-9]+)$"), extend("x-chain-fixed" = true))]
    pub balance: String,
    /// gas limit of the genesis block (default: 100000000; higher with Raft, or GoQuorum before 22.7)
    #[schemars(range(min = 5000, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true, "x-chain-previous-default" = gas_limit::PREVIOUS))]
    #[schemars(extend("x-chain-change-hint" = "to change the limit of new blocks, run: apply {chain} --client-target-gas-limit {value}"))]
    pub gas_limit: Option<u64>,
    /// block gas limit that the validators approach, by 1/1024 per block (default: keep the current limit)
    #[schemars(range(min = 1_000_000, max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    pub target_gas_limit: Option<u64>,
    /// maximum size of a deployed contract, in bytes (default: 24576)
    #[schemars(range(min = 1, max = i32::MAX), extend("x-chain-fixed" = true))]
    pub contract_size_limit: Option<u64>,
    /// genesis file of an existing chain, used unchanged (default: generated)
    #[schemars(extend("format" = "file", "x-chain-fixed" = true, "x-chain-bulk" = ["alloc"], "x-chain-private-fields" = alloc::PRIVATE_FIELDS, "x-chain-selects" = consensus_rules()))]
    pub genesis: Option<String>,
    /// use `genesis` as a template for a new chain: replace its `extraData` with the initial validators
    #[schemars(extend("x-chain-fixed" = true, "default" = null))]
    pub generate_extra_data: bool,
    /// migrate a GoQuorum chain: translate `genesis`, and make the initial nodes wait for its blocks
    #[schemars(extend("x-chain-fixed" = true, "default" = null))]
    pub from_goquorum: bool,
    /// Besu configuration profile: `enterprise` sets defaults for private networks; `none` keeps the defaults for public networks
    #[default = "enterprise"]
    #[schemars(extend("enum" = ["enterprise", "none"]))]
    pub profile: String,
    /// state storage format: forest keeps the state of every block, bonsai is smaller and keeps the latest state
    #[default = "forest"]
    #[schemars(extend("enum" = ["forest", "bonsai"], "x-chain-fixed" = true))]
    pub storage_format: String,
    /// minimum gas price for a transaction, in wei; 0 makes gas free
    #[schemars(range(max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    pub min_gas_price: u64,
    /// addresses that may send transactions; an empty list allows all
    #[schemars(inner(pattern(ADDRESS)))]
    pub allowed_accounts: Vec<String>,
    /// accept connections only from the chain's nodes, other parties' nodes and `bootnodes`
    #[schemars(extend("default" = null))]
    pub permissioned: bool,
    /// enode URLs of nodes outside the chain; with `genesis`, the chain joins their network
    #[schemars(inner(pattern(quorum_service::bootnodes::PATTERN)))]
    pub bootnodes: Vec<String>,
    /// use the bootnodes of the genesis file if `bootnodes` is empty; off for chains that were created without it
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `genesis`", "x-chain-enabled-by" = "genesis"))]
    pub genesis_bootnodes: bool,
    /// serve WebSocket on port 8546
    #[default = true]
    pub ws: bool,
    /// serve GraphQL on port 8547 at /graphql
    pub graphql: bool,
    /// comma-separated list of allowed CORS origins; `*` allows all
    pub cors_origins: String,
    /// serve metrics on port 9545 even if the chain has no monitor
    pub metrics: bool,
    /// log level of the client
    #[default = "info"]
    #[schemars(extend("enum" = ["off", "error", "warn", "info", "debug", "trace"]))]
    pub logging: String,
    /// extra arguments to append to the client's command line
    #[schemars(extend("x-chain-reserved" = crate::node::reserved_arguments()))]
    pub extra_args: Vec<String>,
}

/// The rules by which a genesis file selects the consensus plugin. A file with both keys has migrated to QBFT.
fn consensus_rules() -> Value {
    json!({"consensus": [
        {"plugin": "qbft", "when": {"/config/qbft": null}},
        {"plugin": "ibft2", "when": {"/config/ibft2": null}},
    ]})
}

/// The vulnerabilities that matter most in a private network. See <https://github.com/besu-eth/besu/security/advisories>.
fn advisories() -> Value {
    json!({CONTAINER: [
        {"id": "GHSA-p4h2-gvh4-pv6j", "introduced": "24.5.2", "fixed": "26.8.1", "summary": "one QBFT validator can mint ether"},
        {"id": "GHSA-m886-r6ch-pjvr", "fixed": "26.8.1", "summary": "a peer can stall consensus"},
        {"id": "GHSA-g5j7-4r2x-rx9j", "fixed": "26.9.0", "summary": "a peer can halt QBFT"},
        {"id": "CVE-2026-114938", "fixed": "26.11.1", "summary": "memory corruption in Java"},
    ]})
}

/// The schema of the options.
pub fn schema() -> Value {
    let transitions = json!({"properties": {"transitions": quorum_service::transitions::schema()}});
    let mut options = schema::of::<Options>();
    if let Some(keywords) = options.as_object_mut() {
        keywords.insert("x-chain-advisories".to_owned(), advisories());
        // Besu records its version in the data folder, and exits if a newer version has opened that folder.
        let argument = "--version-compatibility-protection=false";
        let one_way = json!({"option": "extraArgs", "argument": argument});
        keywords.insert("x-chain-one-way".to_owned(), one_way);
    }
    schema::merge([
        options,
        schema::of::<Schedule>(),
        schema::of::<alloc::Options>(),
        schema::of::<funded_account::Options>(),
        schema::of::<ImportedKey>(),
        transitions,
    ])
}

impl Options {
    /// The options of this call.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.options()
    }

    /// The number that transactions of the chain called `name` are signed for: the user's, or seven to ten digits that
    /// follow from the name.
    pub fn chain_id(&self, name: &str) -> u64 {
        self.chain_id
            .unwrap_or_else(|| quorum_service::genesis_settings::default_chain_id(name))
    }

    /// The value of a flag in `extraArgs`, given as `NAME=VALUE` or as two arguments.
    pub fn extra_arg(&self, name: &str) -> Option<&str> {
        let words = self
            .extra_args
            .iter()
            .flat_map(|argument| argument.splitn(2, '='));
        words.skip_while(|word| *word != name).nth(1)
    }

    /// Whether `extraArgs` names a file with settings, which a flag would override.
    pub fn has_config_file(&self) -> bool {
        ["--profile", "--config-file"]
            .iter()
            .any(|flag| self.extra_arg(flag).is_some())
    }

    /// The consensus settings of an imported genesis file.
    pub fn imported(&self) -> Imported {
        let read = if self.from_goquorum {
            Settings::of_goquorum
        } else {
            Settings::of_besu
        };
        Imported::of(self.genesis.as_deref(), read)
    }

    /// What each of `accounts` has.
    pub fn balance(&self) -> Result<Quantity, Diagnostics> {
        self.balance
            .parse()
            .map_err(fault_at("balance", "/balance"))
    }
}
