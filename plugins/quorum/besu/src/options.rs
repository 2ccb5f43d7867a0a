//! The options of the client.

use std::collections::BTreeMap;

use chain_plugin_sdk::container::{self, Container};
use chain_plugin_sdk::schema::{self, JsonSchema, MAX_SAFE_INTEGER, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::besu_releases::{self, LEGACY_FLAG};
use quorum_formats::quantity::Quantity;
use quorum_formats::version::Version;
use quorum_service::fault::at as fault_at;
use quorum_service::genesis_settings::{self, Imported};
use quorum_service::{alloc, external_key, funded_account, gas_limit};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::keys::ImportedKey;
use crate::schedule::Schedule;
use crate::settings::Settings;

/// The name of the container and of its image.
pub const CONTAINER: &str = "besu";

/// The default image.
pub const DEFAULT_IMAGE: &str = "hyperledger/besu:26.11.2";

/// A chain reserves its chain ID in the cluster by creating a record (a claim) of this kind. IDs must be unique, because two chains with
/// the same ID would accept each other's transactions. The stack's other clients use the same kind.
pub const CHAIN_ID_CLAIM: &str = "quorum-chain-id";

/// The default genesis balance of each address in `accounts`, in wei.
const BALANCE: &str = "1000000000000000000000000000";

/// The pattern of an account address.
const ADDRESS: &str = "^0x[0-9a-fA-F]{40}$";

/// The pattern of a host name. It allows only safe characters, because a shell script uses the name without quotes.
const HOST: &str = "^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$";

/// The encoding in which validators with Besu 26.6 or later write their messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum BftEncoding {
    Auto,
    Legacy,
    Transitional,
}

/// The options of the `besu` plugin.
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
    /// accept connections only from the chain's nodes, other parties' nodes and `bootnodes` (default: true for a new network)
    #[schemars(extend("default" = null))]
    pub permissioned: bool,
    /// enode URLs of nodes outside the chain; with `genesis`, the chain joins their network
    #[schemars(inner(pattern(quorum_service::bootnodes::PATTERN)), extend("x-chain-list-file" = quorum_service::bootnodes::ENTRY))]
    pub bootnodes: Vec<String>,
    /// use the bootnodes of the genesis file if `bootnodes` is empty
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
    #[schemars(extend("x-chain-reserved" = crate::arguments::reserved()))]
    pub extra_args: Vec<String>,
    /// Besu version of an image whose tag names none (default: the newest)
    #[schemars(pattern("^[0-9]{2}[.][0-9]{1,2}[.][0-9]{1,2}$"))]
    pub version: Option<String>,
    /// encoding of BFT messages: `legacy` suits validators before Besu 26.1; with `auto`, `apply` sets and removes `transitional`
    /// during an upgrade (default: auto)
    pub bft_encoding: Option<BftEncoding>,
    /// images with Besu plugin JARs in /plugins or /opt/besu/plugins; each needs `sh` and `cp`
    #[schemars(length(max = 8), inner(pattern("^[a-zA-Z0-9][a-zA-Z0-9._:/@-]{0,511}$")), extend("default" = null))]
    pub plugin_images: Vec<String>,
    /// keep the data at the root of the volume instead of in its folder `besu`; `convert` sets this for a takeover
    #[schemars(extend("x-chain-fixed" = true, "default" = null))]
    pub data_at_root: bool,
    /// host names of the pods that nodes replace, by node name; `convert` sets this for a takeover
    #[schemars(extend("additionalProperties" = {"type": "string", "pattern": HOST}, "default" = null))]
    pub former_hosts: BTreeMap<String, String>,
    #[serde(rename = "x-chain-container")]
    #[schemars(skip)]
    pub container: Container,
}

/// Returns the rules that select the consensus plugin and its options from the content of a genesis file. If the file has both `ibft2` and `qbft`, the
/// network has migrated to QBFT.
fn consensus_rules() -> Value {
    let rule = |kind: &str| {
        // The last transition has the current value. The second pointer finds it in a file of GoQuorum.
        let places = |key: &str| {
            [
                format!("/config/transitions/{kind}/*/{key}"),
                format!("/config/transitions/*/{key}"),
                format!("/config/{kind}/{key}"),
            ]
        };
        json!({"plugin": kind, "when": {format!("/config/{kind}"): null}, "sets": {
            "blockPeriod": places("blockperiodseconds"),
            "emptyBlockPeriod": ([places("emptyblockperiodseconds"), places("xemptyblockperiodseconds")].concat()),
            "requestTimeout": places("requesttimeoutseconds"),
            "epochLength": places("epochlength"),
        }})
    };
    json!({"consensus": [rule("qbft"), rule("ibft2")]})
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

/// Returns the JSON schema of the options.
pub fn schema() -> Value {
    let transitions = json!({"properties": {"transitions": quorum_service::transitions::schema()}});
    let mut options = schema::of::<Options>();
    if let Some(keywords) = options.as_object_mut() {
        keywords.insert("x-chain-advisories".to_owned(), advisories());
        // This argument allows a downgrade. By default, Besu records its version in the data folder, and exits if a newer version has
        // opened that folder.
        let argument = "--version-compatibility-protection=false";
        let barriers = besu_releases::database_changes().map(|(version, format, revert)| {
            json!({
                "version": version.to_string(),
                "when": format.map_or(json!({}), |format| json!({"storageFormat": format})),
                "remedy": format!("run `besu storage {revert}` with the newer version on each stopped node"),
            })
        });
        let barriers: Value = barriers.collect();
        let one_way = json!({"option": "extraArgs", "argument": argument, "versionOption": "version", "barriers": barriers});
        keywords.insert(container::KEYWORD.to_owned(), true.into());
        keywords.insert("x-chain-one-way".to_owned(), one_way);
    }
    schema::merge([
        options,
        schema::of::<Schedule>(),
        schema::of::<alloc::Options>(),
        schema::of::<funded_account::Options>(),
        schema::of::<ImportedKey>(),
        schema::of::<external_key::FileOptions>(),
        schema::of::<external_key::TokenOptions>(),
        transitions,
    ])
}

impl Options {
    /// Parses the options of this call.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.options()
    }

    /// Returns the chain ID that the user set, or else a number of seven to ten digits derived from the chain's `name`.
    pub fn chain_id(&self, name: &str) -> u64 {
        self.chain_id
            .unwrap_or_else(|| genesis_settings::default_chain_id(name))
    }

    /// Returns the settings in `extraArgs` and `env`.
    pub fn settings(&self) -> Settings {
        Settings::new(&self.extra_args, &self.container.env)
    }

    /// Returns the version in an image's tag, or else the version that the user stated. `None` counts as the newest release.
    pub fn release(&self, image: &str) -> Option<Version> {
        besu_releases::of_image(image).or_else(|| self.version.as_ref()?.parse().ok())
    }

    /// Returns the [Besu version](Self::release) for the options and the image of this call.
    pub fn release_of(at: &CallContext<'_>) -> Result<Option<Version>, Diagnostics> {
        Ok(Self::of(at)?.release(&at.image(CONTAINER)))
    }

    /// Returns the user's explicit on/off setting for Besu's legacy BFT message encoding. Returns `None` if the user lets `apply` choose.
    pub fn pinned_encoding(&self) -> Option<bool> {
        let by_option = (self.bft_encoding == Some(BftEncoding::Legacy)).then_some(true);
        self.settings().switch(LEGACY_FLAG).or(by_option)
    }

    /// Returns whether these options select the legacy encoding. This matters only for releases that support both encodings.
    pub fn writes_legacy(&self) -> bool {
        let is_chosen = self.bft_encoding == Some(BftEncoding::Transitional);
        self.pinned_encoding().unwrap_or(is_chosen)
    }

    /// The consensus settings of an imported genesis file.
    pub fn imported(&self) -> Imported {
        let read = if self.from_goquorum {
            genesis_settings::Settings::of_goquorum
        } else {
            genesis_settings::Settings::of_besu
        };
        Imported::of(self.genesis.as_deref(), read)
    }

    /// Parses the genesis balance of each address in `accounts`.
    pub fn balance(&self) -> Result<Quantity, Diagnostics> {
        self.balance
            .parse()
            .map_err(fault_at("balance", "/balance"))
    }
}
