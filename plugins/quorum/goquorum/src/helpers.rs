//! The files in a node's `/geth-helpers` directory, for manual use: scripts with their qubernetes names, test contracts for the
//! console, and the validator list. They are updated while the pod runs.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::contract::{INITIAL_VALUE, console_script};
use quorum_formats::quantity::Quantity;
use quorum_formats::scripts::{HELPERS, of_consensus};
use quorum_formats::validators_toml;
use quorum_service::facts::{self, ClientFacts, ConsensusFacts, PrivacyNode};
use quorum_service::fault::at as fault_at;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, PRIVACY};

/// The script that deploys a contract that every node can read.
const PUBLIC_CONTRACT: &str = "public_contract.js";
/// The script that deploys a private contract, shared between the deploying node and the first node.
const PRIVATE_CONTRACT: &str = "private_contract.js";
/// The list of validators, for Istanbul and QBFT.
const VALIDATORS_FILE: &str = "istanbul-validator-config.toml";

/// A file in `/geth-helpers`.
#[derive(Debug)]
pub struct Helper {
    /// The file name.
    pub name: &'static str,
    /// The file's content.
    pub text: String,
    /// Whether the file is executable.
    pub is_executable: bool,
}

fn has_validators_file(kind: &str) -> bool {
    matches!(kind, "istanbul" | "qbft")
}

/// Returns the names of the helper files for a consensus. `private` indicates that the chain has a privacy manager.
pub fn names(kind: &str, private: bool) -> Vec<&'static str> {
    let scripts = HELPERS.iter().chain(of_consensus(kind));
    let mut names: Vec<&str> = scripts.map(|script| script.name).collect();
    names.push(PUBLIC_CONTRACT);
    names.extend(private.then_some(PRIVATE_CONTRACT));
    names.extend(has_validators_file(kind).then_some(VALIDATORS_FILE));
    names
}

/// Returns all helper files of the chain.
pub fn files(nodes: &Nodes, at: &CallContext<'_>) -> Result<Vec<Helper>, Diagnostics> {
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let scripts = HELPERS.iter().chain(of_consensus(&consensus.kind));
    let mut all: Vec<Helper> = scripts
        .map(|script| Helper {
            name: script.name,
            text: script.text.to_owned(),
            is_executable: true,
        })
        .collect();
    let mut add = |name, text| {
        all.push(Helper {
            name,
            text,
            is_executable: false,
        });
    };
    let initial = Quantity::from(INITIAL_VALUE);
    add(PUBLIC_CONTRACT, console_script(initial, &[]));
    if let Some(first) = nodes.own().next()
        && let Some(manager) = facts::optional::<PrivacyNode>(at, &first.id, PRIVACY)?
    {
        let key = manager.public_key.parse();
        let key = key.map_err(fault_at("public-key", ""))?;
        add(PRIVATE_CONTRACT, console_script(initial, &[key]));
    }
    if has_validators_file(&consensus.kind) {
        let mut validators = Vec::new();
        for node in nodes.all() {
            let facts: ClientFacts = at.fact(&node.id, CLIENT)?;
            let address = Address::checked(&facts.node_address);
            validators.push(address.map_err(fault_at("address", ""))?);
        }
        add(VALIDATORS_FILE, validators_toml::render(&validators));
    }
    Ok(all)
}
