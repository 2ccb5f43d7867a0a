//! Operations that change the validators, the block interval or the emergency brake through a super admin transaction.
//! They require v5.0.0 or later, whose controllers verify the signer.
//!
//! A plugin that stores account keys provides these operations, so the signing key never leaves the sandbox. Users can also pass a key
//! with `--file`. Each operation checks the current settings first, so it is safe to rerun after an interruption.

mod quorum;
pub mod rotation;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Outcome, Ref, Report, Request, Step, Topology, Turn, warning,
};
use cita_cloud_formats::protobuf::SystemConfig;
use cita_cloud_formats::signature;
use cita_cloud_formats::system_change::Change;
use cita_cloud_formats::v6::Family;
use cita_cloud_formats::v6::account::parse_private_key;
use plugin_pods::fault::{refuse, refuse_with};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::chain_info::{self, validator_address};
use crate::query::system_config;
use crate::{ChainInfo, SUPER_ADMIN, recorded_validators, rpc, v6};
use chain_plugin_sdk::descriptor::Changes;

/// The operation that adds a validator.
pub const ADD_VALIDATOR: &str = "add-validator";
/// The operation that removes a validator.
pub const REMOVE_VALIDATOR: &str = "remove-validator";
/// The operation that sets the block interval, in seconds.
pub const SET_BLOCK_INTERVAL: &str = "set-block-interval";
/// The name of the operation that turns the emergency brake on or off. While the brake is on, the chain accepts only the super admin's
/// configuration transactions.
pub const EMERGENCY_BRAKE: &str = "emergency-brake";

/// The maximum number of nodes that an operation queries while it looks for a node that responds.
const MAX_ASKED_NODES: usize = 4;

/// The time limit for a node's response, in milliseconds.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// The interval at which the settings are polled, in milliseconds.
const PAUSE_MS: u32 = 1_000;

/// The timeout for a change to be committed, in milliseconds. The timeout is extended if [`LIMIT_BLOCKS`] blocks take longer.
const LIMIT_MS: u64 = 120_000;

/// The number of blocks to wait for a settings transaction to be committed. One block is not enough, because the next block may have been
/// proposed before the transaction arrived.
const LIMIT_BLOCKS: u64 = 3;

/// The key of a super admin.
pub struct Signer {
    /// The chain's crypto family.
    pub family: Family,
    /// The private scalar.
    pub private: [u8; 32],
    /// The address derived from the scalar.
    pub address: [u8; 20],
}

impl std::fmt::Debug for Signer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Signer({})", hex(&self.address))
    }
}

impl Signer {
    /// Loads the super admin's private key from the file that the user passed. If the user passed no file, reads the private key from the
    /// chain's stored secrets. `key` is the name of that secret.
    ///
    /// Fails if the private key is missing or invalid.
    pub fn of(
        what: &Request,
        host: &dyn Host,
        family: Family,
        key: &str,
    ) -> Result<Self, Diagnostics> {
        let kept = || {
            host.kept(&Ref {
                role: what.role.clone(),
                instance: what.instance.clone(),
                subject: SUPER_ADMIN.to_owned(),
                name: key.to_owned(),
            })
        };
        let given = what.files.first().map(|file| file.bytes.clone());
        let bytes = given.or_else(kept).ok_or_else(|| {
            refuse_with(
                "super-admin",
                "",
                "the super admin is an external account, so the chain does not store its private key",
                "pass a file that contains the key as 64 hex digits: `--file private_key`",
            )
        })?;
        let private = std::str::from_utf8(&bytes).ok().and_then(parse_private_key);
        private
            .and_then(|private| {
                let address = signature::address(family, &private)?;
                Some(Self {
                    family,
                    private: *private,
                    address,
                })
            })
            .ok_or_else(|| {
                let message = "invalid private key for the super admin: expected 64 hex digits";
                refuse("super-admin", "", message)
            })
    }
}

/// Returns the admin operations for a plugin's descriptor. `key` is the name of the stored item that holds the super admin's private key.
#[must_use]
pub fn operations(key: &str) -> Vec<Operation> {
    let operation = |name: &str, summary: &str, argument: &str, schema: Value| {
        Operation {
            name: name.to_owned(),
            summary: summary.to_owned(),
            args: json!({
                "type": "object", "additionalProperties": false,
                "required": [argument], "properties": {argument: schema},
            }),
            secrets: vec![key.to_owned()],
            ..Operation::default()
        }
        .changing(Changes::Network)
    };
    let vote = |name: &str, summary: &str| {
        let schema =
            json!({"type": "string", "description": "node name or hex address of the validator"});
        let mut operation = operation(name, summary, "validator", schema);
        if let Some(Value::Object(all)) = operation.args.get_mut("properties") {
            let allow = json!({"type": "boolean", "description": "send the change even if too few validators are running for quorum"});
            all.insert("allowQuorumLoss".to_owned(), allow);
        }
        operation.changing(Changes::Spec)
    };
    vec![
        vote(ADD_VALIDATOR, "add a validator (signed by the super admin)"),
        vote(
            REMOVE_VALIDATOR,
            "remove a validator (signed by the super admin)",
        ),
        operation(
            SET_BLOCK_INTERVAL,
            "change the block interval (signed by the super admin)",
            "seconds",
            json!({"type": "integer", "minimum": 1, "maximum": 86400, "description": "seconds between blocks"}),
        ),
        operation(
            EMERGENCY_BRAKE,
            "turn the emergency brake on or off; while it is on, only the super admin can send transactions",
            "on",
            json!({"type": "boolean", "description": "true turns the brake on, false turns it off"}),
        ),
    ]
}

/// The combined arguments of all admin operations.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Arguments {
    allow_quorum_loss: bool,
    validator: String,
    seconds: u32,
    on: bool,
}

/// The update that the user requested.
#[derive(Debug)]
enum Update {
    Add(Vec<u8>),
    Remove(Vec<u8>),
    Set(Change),
}

impl Update {
    /// Computes the new value of the chain setting from the user's request and the current settings (`config`). For example, adding a
    /// validator yields the complete new validator list.
    fn change(&self, config: &SystemConfig) -> Result<Change, Diagnostics> {
        let mut validators = config.validators.clone();
        match self {
            Self::Set(change) => return Ok(change.clone()),
            Self::Add(address) => {
                let length = validators.first().map_or(address.len(), Vec::len);
                if address.len() != length {
                    let message = format!(
                        "validator addresses on this chain have {length} bytes, but {} has {}",
                        hex(address),
                        address.len()
                    );
                    return Err(refuse("validator", "/validator", message));
                }
                if !validators.contains(address) {
                    validators.push(address.clone());
                }
            }
            Self::Remove(address) => {
                validators.retain(|validator| validator != address);
                if validators.is_empty() {
                    let message =
                        "cannot remove the last validator: the chain would halt permanently";
                    return Err(refuse("validator", "/validator", message));
                }
            }
        }
        Ok(Change::Validators(validators))
    }
}

/// A running admin operation.
#[derive(Debug)]
pub struct AdminOperation(pub(crate) AsyncOperation);

impl AdminOperation {
    /// Creates an operation that finishes immediately with `report`.
    #[must_use]
    pub fn made(report: Report) -> Self {
        Self(AsyncOperation::new(0, |_| async move { Ok(report) }))
    }

    /// Starts the operation. `signer` returns the super admin's key.
    ///
    /// Fails if the release does not verify the signer, or if the validator is unknown.
    pub fn start(
        all: Topology,
        what: &Request,
        host: &dyn Host,
        signer: impl FnOnce() -> Result<Signer, Diagnostics>,
    ) -> Result<Self, Diagnostics> {
        if all.release == crate::RELEASE {
            return Err(refuse_with(
                "release",
                "",
                format!(
                    "release {} cannot change validators, and does not restrict other changes to the super admin",
                    crate::RELEASE
                ),
                "this operation requires a chain created with release v5.0.0 or 6.7",
            ));
        }
        let arguments: Arguments = serde_json::from_str(&what.args)
            .map_err(|fault| refuse("args", "", fault.to_string()))?;
        let chain = ChainInfo::new(all, host);
        let nodes = &chain.nodes;
        let validator = |node: &str| validator_address(&nodes.topology, host, node);
        let address = || {
            let given = &arguments.validator;
            let node = nodes
                .all()
                .find(|node| node.name == *given || node.id == *given);
            let text = node.map_or_else(|| Some(given.clone()), |node| validator(&node.id));
            text.and_then(|text| unhex(&text)).ok_or_else(|| {
                let message =
                    format!("{given:?} is neither a node of this chain nor a hex address");
                refuse("validator", "/validator", message)
            })
        };
        let update = match what.operation.as_str() {
            ADD_VALIDATOR => Update::Add(address()?),
            REMOVE_VALIDATOR => Update::Remove(address()?),
            SET_BLOCK_INTERVAL => Update::Set(Change::BlockInterval(arguments.seconds)),
            EMERGENCY_BRAKE => Update::Set(Change::EmergencyBrake(arguments.on)),
            other => {
                return Err(refuse(
                    "operation",
                    "",
                    format!("unknown operation {other}"),
                ));
            }
        };
        let signer = signer()?;
        let checks_quorum = !arguments.allow_quorum_loss;
        let recorded = recorded_validators::read(host, &what.role);
        let is_slow =
            nodes.topology.release == v6::RELEASE && arguments.seconds >= v6::HEALTHY_SECONDS;
        Ok(Self(AsyncOperation::new(
            what.now_ms,
            move |runner| async move {
                let (text, config) =
                    change(&runner, &chain, &update, signer, checks_quorum).await?;
                let mut report = report(text, &config);
                if !matches!(update, Update::Set(_)) {
                    let note = record(&runner, &config, recorded).await;
                    report.notes.extend(note);
                }
                if is_slow {
                    let message = format!(
                        "nodes become unready and leave the RPC Service after {} s without a block, or after twice the genesis block \
                         interval if that is longer",
                        v6::HEALTHY_SECONDS
                    );
                    report
                        .notes
                        .push(warning("block-interval", "/seconds", message));
                }
                Ok(report)
            },
        )))
    }

    /// Passes the results of the previous steps (`outcomes`) to the operation, and returns what the operation does next.
    pub fn next(&mut self, outcomes: Vec<Outcome>) -> Turn {
        self.0.next(outcomes)
    }
}

/// Stores the current validator list, unless it equals the list that is already stored (`recorded`). If storing fails, returns only a
/// warning, because the chain has already committed the change.
async fn record(
    runner: &StepRunner,
    config: &SystemConfig,
    recorded: Option<Vec<String>>,
) -> Option<Diagnostic> {
    let addresses = config.validators.iter();
    let validators: Vec<String> = addresses.map(|address| chain_info::hex(address)).collect();
    if recorded.as_ref() == Some(&validators) {
        return None;
    }
    let reason = recorded_validators::write(runner, validators).await.err()?;
    let message = format!(
        "the PodDisruptionBudget was not updated: {reason}; run this operation again to update it"
    );
    Some(warning("validators", "", message))
}

/// Changes a setting of the chain, unless the setting already has the requested value. Returns a description of the result, and the chain's
/// new settings.
async fn change(
    runner: &StepRunner,
    chain: &ChainInfo,
    update: &Update,
    signer: Signer,
    checks_quorum: bool,
) -> Result<(&'static str, SystemConfig), Diagnostics> {
    let mut found = None;
    let mut why = "the chain has no nodes".to_owned();
    for node in chain.nodes.own().take(MAX_ASKED_NODES) {
        let node = node.id.clone();
        match system_config(runner, &node).await {
            Ok(config) => {
                found = Some((node, config));
                break;
            }
            Err(fault) => why = format!("{node}: {fault}"),
        }
    }
    let Some((node, config)) = found else {
        return Err(refuse("controller", "", why));
    };
    let change = update.change(&config)?;
    if change.is_made(&config) {
        return Ok(("already up to date", config));
    }
    if config.admin != signer.address {
        return Err(refuse_with(
            "super-admin",
            "",
            format!(
                "the super admin of this chain is {}, but the key belongs to {}",
                hex(&config.admin),
                hex(&signer.address)
            ),
            "pass the super admin's key with `--file private_key`",
        ));
    }
    if checks_quorum && let Change::Validators(validators) = &change {
        quorum::check(runner, chain, validators).await?;
    }
    let transaction = change.transaction(&config, signer.family, &signer.private, &signer.address);
    let transaction = transaction.ok_or_else(|| {
        refuse(
            "super-admin",
            "",
            "cannot sign the transaction with this key",
        )
    })?;
    let act = rpc::call(rpc::SEND_RAW_TRANSACTION, &transaction);
    let answer = runner
        .act(step(&node, "sending the transaction", act))
        .await;
    rpc::answer(&answer).map_err(|why| refuse("transaction", "", format!("{node}: {why}")))?;
    let limit_ms = LIMIT_MS.max(config.block_interval.saturating_mul(LIMIT_BLOCKS * 1000));
    let sent_at = runner.now_ms();
    let mut says = "waiting for the transaction to be committed";
    loop {
        runner
            .sleep(&node, std::mem::take(&mut says), PAUSE_MS)
            .await;
        if let Ok(config) = system_config(runner, &node).await
            && change.is_made(&config)
        {
            return Ok(("change committed", config));
        }
        if runner.now_ms().saturating_sub(sent_at) > limit_ms {
            return Err(refuse_with(
                "transaction",
                "",
                format!(
                    "{node} accepted the transaction, but it was not committed within {} s",
                    limit_ms / 1000
                ),
                "to check that the chain produces blocks, run: kubectl chain status --probe",
            ));
        }
    }
}

fn step(node: &str, says: &str, act: chain_plugin_sdk::Act) -> Step {
    plugin_pods::operation::step(node, says, REQUEST_TIMEOUT_MS, act)
}

fn report(text: &str, config: &SystemConfig) -> Report {
    let validators: Vec<String> = config
        .validators
        .iter()
        .map(|address| hex(address))
        .collect();
    Report {
        text: format!(
            "{text}: {} validators, a block every {} s{}",
            validators.len(),
            config.block_interval,
            if config.emergency_brake {
                ", with the emergency brake on"
            } else {
                ""
            }
        ),
        table: json!({
            "validators": validators,
            "blockInterval": config.block_interval,
            "emergencyBrake": config.emergency_brake,
        })
        .to_string(),
        files: Vec::new(),
        notes: Vec::new(),
    }
}

fn hex(bytes: &[u8]) -> String {
    format!("0x{}", chain_info::hex(bytes))
}

/// Decodes a hex address with an optional `0x` prefix. Returns `None` if the address is invalid.
fn unhex(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix("0x").unwrap_or(text).as_bytes();
    if ![40, 96].contains(&digits.len()) {
        return None;
    }
    let digit = |byte: u8| {
        char::from(byte)
            .to_digit(16)
            .and_then(|value| u8::try_from(value).ok())
    };
    digits
        .chunks(2)
        .map(|pair| match pair {
            [high, low] => Some(digit(*high)? * 16 + digit(*low)?),
            _ => None,
        })
        .collect()
}

#[cfg(test)]
mod tests;
