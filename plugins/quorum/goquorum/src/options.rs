//! The options of the client.

use chain_plugin_sdk::schema::{self, JsonSchema, MAX_SAFE_INTEGER, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::account::Password;
use quorum_formats::genesis::BALANCE;
use quorum_formats::keystore::Derivation;
use quorum_formats::quantity::Quantity;
use quorum_formats::version::Version;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::gas_limit;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The name of the container and of its image.
pub const CONTAINER: &str = "quorum";

/// A chain reserves its chain ID in the cluster by creating a record (a claim) of this kind. IDs must be unique, because two chains with
/// the same ID would accept each other's transactions.
pub const CHAIN_ID_CLAIM: &str = "quorum-chain-id";

/// The scrypt cost of the account's keystore file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ScryptStrength {
    /// Takes a twelfth of a second, which is enough because the password is long and random.
    #[default]
    Light,
    /// Takes one second and 256 MiB, like the client's default.
    Standard,
}

impl From<ScryptStrength> for Derivation {
    fn from(strength: ScryptStrength) -> Self {
        match strength {
            ScryptStrength::Light => Self::Light,
            ScryptStrength::Standard => Self::Standard,
        }
    }
}

/// The options. A fixed option that is added later must have no default: running chains lack it, so the default would change it.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// chain ID used to sign transactions (default: derived from the chain name, to prevent replay from other chains)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-claim" = CHAIN_ID_CLAIM, "x-chain-fixed" = true))]
    pub chain_id: Option<u64>,
    /// network ID that peers must share (default: the chain ID)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub network_id: Option<u64>,
    /// genesis balance of the generated account and of each initial node's account, in wei
    #[default(BALANCE.to_owned())]
    #[schemars(pattern("^(0x[0-9a-fA-F]+|[0-9]+)$"), extend("x-chain-fixed" = true))]
    pub balance: String,
    /// gas limit of the genesis block (default: 100000000; higher with Raft, or GoQuorum before 22.7)
    #[schemars(range(min = 5000, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true, "x-chain-previous-default" = gas_limit::PREVIOUS))]
    #[schemars(extend("x-chain-change-hint" = "to change a running QBFT or IBFT chain, add {block: FUTURE_BLOCK, gasLimit: {value}} to the option `transitions`"))]
    pub gas_limit: Option<u64>,
    /// scrypt parameters for new keystore files; light is sufficient, because the passwords are random
    #[schemars(extend("x-chain-applies-to" = "new accounts"))]
    pub keystore: ScryptStrength,
    /// client version, if the image tag does not contain one
    #[schemars(pattern(r"^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+].*)?$"))]
    #[schemars(extend("x-chain-applies-to" = "flags and checks, and does not select an image"))]
    pub version: Option<String>,
    /// log verbosity of the client; 3 is info
    #[default = 3]
    #[schemars(range(max = 5))]
    pub verbosity: u8,
    /// accept connections only from nodes in the chain's node list
    #[default = true]
    pub permissioned: bool,
    /// enode URLs of nodes outside the chain; with `genesis`, the chain joins their network
    #[schemars(inner(pattern(quorum_service::bootnodes::PATTERN)), extend("x-chain-list-file" = quorum_service::bootnodes::ENTRY))]
    pub bootnodes: Vec<String>,
    /// serve WebSocket on port 8546; with Clique, other pods reach it only with `unlock`
    #[default = true]
    pub ws: bool,
    /// unlock the node's account; anyone with access to its JSON-RPC port can then send transactions from that account
    #[schemars(extend("x-chain-previous-default" = true))]
    pub unlock: bool,
    /// let other pods call the methods `personal_*`, which sign for a caller that knows the account's password
    #[schemars(extend("x-chain-previous-default" = true))]
    pub personal_api: bool,
    /// comma-separated list of allowed CORS origins; `*` allows all
    pub cors_origins: String,
    /// serve metrics on port 6060 even if the chain has no monitor
    pub metrics: bool,
    /// extra arguments to append to the client's command line; renamed flags are translated for the client version
    #[schemars(extend("x-chain-reserved" = crate::node::reserved_arguments()))]
    pub extra_args: Vec<String>,
    /// genesis file of an existing chain, used unchanged (default: generated)
    #[schemars(extend("format" = "file", "x-chain-fixed" = true, "x-chain-bulk" = ["alloc"], "x-chain-private-fields" = quorum_service::alloc::PRIVATE_FIELDS, "x-chain-selects" = consensus_rules()))]
    pub genesis: Option<String>,
    /// activation block of Berlin, the latest fork that GoQuorum supports (default: never)
    #[schemars(range(max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub berlin_block: Option<u64>,
    /// maximum transaction size in KiB (default: 64)
    #[schemars(range(min = 32, max = 128), extend("x-chain-fixed" = true))]
    pub txn_size_limit: Option<u64>,
    /// activation block of contract-based permissioning (default: never)
    #[schemars(range(max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    pub qip714_block: Option<u64>,
    /// enable multiple private states (`isMPS`); the privacy manager must enable them too
    #[schemars(extend("x-chain-fixed" = true))]
    pub multiple_private_states: Option<bool>,
    /// `permission-config.json` file with the addresses of the permissioning contracts
    #[schemars(extend("format" = "file"))]
    pub permission_config: Option<String>,
}

/// Existing keys that the user gives to a node; read only when the node is created. Not `Debug`, so that none is ever printed.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportedKeys {
    /// existing node key, as 64 hex digits (default: generated)
    #[schemars(extend("x-chain-secret" = true, "x-chain-compared" = true))]
    pub node_key: Option<String>,
    /// existing account, as a Web3 Secret Storage keystore file (default: generated)
    #[schemars(extend("x-chain-secret" = true))]
    pub account_key: Option<String>,
    /// password of accountKey (default: empty)
    #[schemars(extend("x-chain-secret" = true, "x-chain-allow-empty" = true))]
    account_password: Option<String>,
}

impl ImportedKeys {
    /// Parses the keys that the user provided for the node of this call.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        let imported: Self = at.options()?;
        if imported.account_password.is_some() && imported.account_key.is_none() {
            return Err(refuse_with(
                "account-key",
                "/accountPassword",
                "`accountPassword` is set without an account key",
                "set `accountKeyFile` to the keystore file of the account",
            ));
        }
        Ok(imported)
    }

    /// Returns the keystore's password. Like the client, it uses only the first line. The default is the empty password.
    pub fn password(&self) -> Password {
        Password::parse(self.account_password.as_deref().unwrap_or_default())
    }
}

/// Returns the rules that select the consensus plugin from the content of a genesis file. They are in the same order as the client's own
/// checks.
fn consensus_rules() -> Value {
    let starts_with = |algorithm: &str| json!({"/config/transitions/0/block": 0, "/config/transitions/0/algorithm": algorithm});
    json!({"consensus": [
        {"plugin": "clique", "when": {"/config/clique": null}},
        {"plugin": "qbft", "when": {"/config/istanbul/testQBFTBlock": 0}},
        {"plugin": "qbft", "when": starts_with("qbft")},
        {"plugin": "istanbul", "when": {"/config/istanbul": null}},
        {"plugin": "istanbul", "when": {"/config/ibft": null}},
        {"plugin": "istanbul", "when": starts_with("ibft")},
        {"plugin": "qbft", "when": {"/config/qbft": null}},
        {"plugin": "raft", "when": {"/config": null}},
    ]})
}

/// Returns the JSON schema of the options.
pub fn schema() -> Value {
    let transitions = json!({"properties": {"transitions": quorum_service::transitions::schema()}});
    schema::merge([
        schema::of::<Options>(),
        schema::of::<quorum_service::alloc::Options>(),
        schema::of::<quorum_service::funded_account::Options>(),
        schema::of::<ImportedKeys>(),
        schema::of::<quorum_service::external_key::FileOptions>(),
        transitions,
    ])
}

impl Options {
    /// Some options apply only to a generated genesis file. Returns the name of the first such option that is set.
    pub fn of_new_genesis(&self) -> Option<&'static str> {
        let given = [
            ("berlinBlock", self.berlin_block.is_some()),
            ("txnSizeLimit", self.txn_size_limit.is_some()),
            ("qip714Block", self.qip714_block.is_some()),
            (
                "multiplePrivateStates",
                self.multiple_private_states.is_some(),
            ),
        ];
        let found = given.into_iter().find(|(_, is_given)| *is_given);
        found.map(|(name, _)| name)
    }

    /// Parses the options of this call.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.options()
    }

    /// Returns the chain ID that the user set, or else a number of seven to ten digits derived from the chain's `name`.
    pub fn chain_id(&self, name: &str) -> u64 {
        self.chain_id
            .unwrap_or_else(|| quorum_service::genesis_settings::default_chain_id(name))
    }

    /// Parses the genesis balance of each founder's account.
    pub fn balance(&self) -> Result<Quantity, Diagnostics> {
        self.balance
            .parse()
            .map_err(fault_at("balance", "/balance"))
    }

    /// Returns the client version from the `version` option, or else from the image tag.
    pub fn version(&self, at: &CallContext<'_>) -> Result<Version, Diagnostics> {
        if let Some(version) = &self.version {
            return version.parse().map_err(fault_at("version", "/version"));
        }
        Version::of_image(&at.image(CONTAINER)).map_err(|fault| {
            let hint =
                "set the version, such as `--client-version 24.4.1`, because flags differ between versions";
            refuse_with("version", "/version", fault.to_string(), hint)
        })
    }
}
