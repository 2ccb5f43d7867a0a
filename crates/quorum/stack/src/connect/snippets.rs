//! Configuration examples for Hardhat and Foundry.

use chain_plugin_sdk::Host;
use chain_plugin_sdk::connect::Snippet;
use quorum_service::facts::known;
use quorum_service::{CHAIN, CLIENT, Nodes};
use serde_json::Value;

/// The fork that current compilers target by default.
const CURRENT_FORK: &str = "osaka";

/// The forks with EIP-1559 transactions, newest first.
const FORKS_WITH_BASE_FEE: [&str; 6] = [
    CURRENT_FORK,
    "prague",
    "cancun",
    "shanghai",
    "paris",
    "london",
];

/// The EVM version that Solidity must target if the chain's fork is older than London. It is Istanbul instead of Berlin, because Berlin
/// added no opcodes and GoQuorum does not activate Berlin by default.
const LEGACY_FORK: &str = "istanbul";

/// Returns the examples, with the settings that the chain's fork requires.
pub fn all(nodes: &Nodes, host: &dyn Host) -> Vec<Snippet> {
    let fork = fork(nodes, host);
    let (hardhat_compiler, forge_flag) = match fork {
        CURRENT_FORK => (String::new(), String::new()),
        _ => (
            format!(
                "solidity: {{ version: \"0.8.30\", settings: {{ evmVersion: \"{fork}\" }} }},\n"
            ),
            format!(" --evm-version {fork}"),
        ),
    };
    let legacy = if fork == LEGACY_FORK { " --legacy" } else { "" };
    let hardhat = format!(
        "{hardhat_compiler}networks: {{\n  \
         {:?}: {{\n    \
         type: \"http\",\n    \
         url: process.env.ETH_RPC_URL ?? \"http://127.0.0.1:8545\",\n    \
         accounts: (process.env.PRIVATE_KEYS ?? process.env.PRIVATE_KEY)?.split(\",\"),\n    \
         gasPrice: 0, // Remove this line if gas is not free.\n  \
         }},\n}},",
        nodes.topology.chain
    );
    let foundry = format!(
        "cast block-number\n\
         forge create src/Counter.sol:Counter --broadcast --private-key \"$PRIVATE_KEY\"{legacy}{forge_flag}"
    );
    vec![
        Snippet::new("Hardhat (hardhat.config.js)", hardhat),
        Snippet::new("Foundry", foundry),
    ]
}

/// Returns the newest Ethereum fork that the chain uses, either from the genesis block or through a scheduled upgrade.
fn fork(nodes: &Nodes, host: &dyn Host) -> &'static str {
    let fact =
        |subject: &str, name: &str| known::<Value>(host, subject, CLIENT)?.get(name).cloned();
    let genesis = fact(CHAIN, "fork").unwrap_or_default();
    let first = nodes.own().next();
    let schedule = first.and_then(|node| fact(&node.id, "forkTimes"));
    let schedule = schedule.unwrap_or_default();
    let is_active = |fork: &&str| genesis == *fork || schedule.get(fork).is_some();
    let newest = FORKS_WITH_BASE_FEE.into_iter().find(is_active);
    newest.unwrap_or(LEGACY_FORK)
}
