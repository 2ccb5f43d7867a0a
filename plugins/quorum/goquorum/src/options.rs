//! The options of the client.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::account::Password;
use quorum_formats::genesis::{BALANCE, GAS_LIMIT};
use quorum_formats::keystore::Derivation;
use quorum_formats::quantity::Quantity;
use quorum_formats::version::Version;
use quorum_service::fault::{at as fault_at, refuse_with};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the container and of its image.
pub const CONTAINER: &str = "quorum";

/// The kind of the claim on a chain id: two chains with the same id would accept each other's transactions.
pub const CHAIN_ID_CLAIM: &str = "quorum-chain-id";

/// How the account's file derives its key from the password.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ScryptStrength {
    /// In a twelfth of a second, which is enough since the password is random and long.
    #[default]
    Light,
    /// In a second and 256 MiB, as the client itself does it.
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

/// The options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// The number that transactions are signed for; made from the chain's name when absent.
    pub chain_id: Option<u64>,
    /// The number by which peers know the network; the chain's when absent.
    pub network_id: Option<u64>,
    /// Wei of every founder's account.
    pub balance: String,
    /// Gas limit of the first block.
    pub gas_limit: u64,
    /// How a new account's file derives its key.
    pub keystore: ScryptStrength,
    /// Version of the client, when the tag of its image names none.
    pub version: Option<String>,
    /// 0 to 5.
    pub verbosity: u8,
    /// Admit listed nodes only.
    pub permissioned: bool,
    /// Listen on the web socket.
    pub ws: bool,
    /// Unlock the node's account, so that it sends transactions for whoever asks.
    pub unlock: bool,
    /// Origins of web pages that may ask.
    pub cors_origins: String,
    /// Serve metrics, also without a monitor.
    pub metrics: bool,
    /// Further arguments, last.
    pub extra_args: Vec<String>,
    /// The genesis file of a chain that is there already.
    pub genesis: Option<String>,
    /// `berlinBlock` of a new genesis file.
    pub berlin_block: Option<u64>,
    /// Its `txnSizeLimit`.
    pub txn_size_limit: Option<u64>,
    /// Its `qip714Block`.
    pub qip714_block: Option<u64>,
    /// Its `isMPS`.
    pub multiple_private_states: Option<bool>,
    /// The file `permission-config.json`.
    pub permission_config: Option<String>,
}

/// Existing keys that the user gives to a node; read only when the node is created. Not `Debug`, so that none is ever printed.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportedKeys {
    /// The file `nodekey`.
    pub node_key: Option<String>,
    /// The file of the account.
    pub account_key: Option<String>,
    /// The password of that file.
    account_password: Option<String>,
}

impl ImportedKeys {
    /// The keys given for the node of this call.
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

    /// The password of the account's file: the first line, as the client reads it; empty when there is none.
    pub fn password(&self) -> Password {
        Password::parse(self.account_password.as_deref().unwrap_or_default())
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            chain_id: None,
            network_id: None,
            balance: BALANCE.to_owned(),
            gas_limit: GAS_LIMIT,
            keystore: ScryptStrength::Light,
            version: None,
            verbosity: 3,
            permissioned: true,
            ws: true,
            unlock: true,
            cors_origins: String::new(),
            metrics: false,
            extra_args: Vec::new(),
            genesis: None,
            berlin_block: None,
            txn_size_limit: None,
            qip714_block: None,
            multiple_private_states: None,
            permission_config: None,
        }
    }
}

/// The schema of the options. One that is fixed and was not there from the beginning must have no default: chains that run lack
/// it, and the default would be a change of what cannot change.
pub fn schema() -> Value {
    let most = 9_007_199_254_740_991_u64;
    let block = |description: &str| {
        json!({
            "type": "integer", "minimum": 0, "maximum": most, "x-chain-fixed": true, "description": description,
        })
    };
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
            "balance": {
                "type": "string", "pattern": "^(0x[0-9a-fA-F]+|[0-9]+)$", "default": BALANCE, "x-chain-fixed": true,
                "description": "genesis balance of each initial node's account, in wei",
            },
            "gasLimit": {
                "type": "integer", "minimum": 5000, "maximum": most, "default": GAS_LIMIT, "x-chain-fixed": true,
                "description": "gas limit of the genesis block",
            },
            "genesis": {
                "type": "string", "format": "file", "x-chain-fixed": true,
                "description": "genesis file of an existing chain, used unchanged (default: generated)",
            },
            "berlinBlock": block("activation block of Berlin, the latest fork that GoQuorum supports (default: never)"),
            "txnSizeLimit": {
                "type": "integer", "minimum": 32, "maximum": 128, "x-chain-fixed": true,
                "description": "maximum transaction size in KiB (default: 64)",
            },
            "qip714Block": block("activation block of contract-based permissioning (default: never)"),
            "multiplePrivateStates": {
                "type": "boolean", "x-chain-fixed": true,
                "description": "enable multiple private states (`isMPS`); the privacy manager must enable them too",
            },
            "transitions": quorum_service::transitions::schema(),
            "permissionConfig": {
                "type": "string", "format": "file",
                "description": "`permission-config.json` file with the addresses of the permissioning contracts",
            },
            "nodeKey": {
                "type": "string", "x-chain-secret": true,
                "description": "existing node key, as 64 hex digits (default: generated)",
            },
            "accountKey": {
                "type": "string", "x-chain-secret": true,
                "description": "existing account, as a Web3 Secret Storage keystore file (default: generated)",
            },
            "accountPassword": {
                "type": "string", "x-chain-secret": true,
                "description": "password of accountKey (default: empty)",
            },
            "keystore": {
                "type": "string", "enum": ["light", "standard"], "default": "light",
                "description": "scrypt parameters for new keystore files; light is sufficient, because the passwords are random",
            },
            "version": {
                "type": "string", "pattern": r"^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+].*)?$",
                "description": "client version, if the image tag does not contain one",
            },
            "verbosity": {
                "type": "integer", "minimum": 0, "maximum": 5, "default": 3, "description": "log verbosity of the client; 3 is info",
            },
            "permissioned": {
                "type": "boolean", "default": true, "description": "accept connections only from nodes in the chain's node list",
            },
            "ws": {"type": "boolean", "default": true, "description": "serve WebSocket on port 8546"},
            "unlock": {
                "type": "boolean", "default": true,
                "description": "unlock the node's account; anyone with access to its JSON-RPC port can then send transactions from that account",
            },
            "corsOrigins": {
                "type": "string", "default": "", "description": "comma-separated list of allowed CORS origins; `*` allows all",
            },
            "metrics": {
                "type": "boolean", "default": false, "description": "serve metrics on port 6060 even if the chain has no monitor",
            },
            "extraArgs": {
                "type": "array", "items": {"type": "string"}, "default": [],
                "description": "extra arguments to append to the client's command line; renamed flags are translated for the client version",
            },
        },
    })
}

impl Options {
    /// The first option that only a new genesis file reads, beside one that is there already.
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

    /// What a founder's account has.
    pub fn balance(&self) -> Result<Quantity, Diagnostics> {
        self.balance
            .parse()
            .map_err(fault_at("balance", "/balance"))
    }

    /// The version of the client: what the user says, or the tag of the image.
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
