//! Commands for hints, complete enough to paste.

use fabric_service::Network;

/// Returns `kubectl chain ARGUMENTS` with the chain's name and namespace.
pub fn command(network: &Network, arguments: &str) -> String {
    let chain = &network.topology.chain;
    match network.chain() {
        Ok(subject) => format!(
            "kubectl chain {arguments} --chain {chain} -n {}",
            subject.namespace
        ),
        Err(_) => format!("kubectl chain {arguments} --chain {chain}"),
    }
}

/// The command that repairs a node.
pub fn repair(network: &Network, node: &str) -> String {
    command(network, &format!("repair {node}"))
}

/// The command that continues the addition of the orderer `NAME.ORG`.
pub fn add_orderer(network: &Network, orderer: &str) -> String {
    let (name, org) = orderer.split_once('.').unwrap_or_default();
    command(network, &format!("run orderer-add org={org} name={name}"))
}

/// The hint for recovering a ledger that no orderer has anymore.
pub const RESTORE: &str =
    "restore the chain from a backup; for instructions, run: kubectl chain restore --help";

/// Quotes a word for a POSIX shell if it needs quotes.
pub fn quote(word: &str) -> String {
    if word
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_./:@+".contains(letter))
    {
        word.to_owned()
    } else if word.contains(['"', '$', '`', '\\', '!']) {
        format!("'{}'", word.replace('\'', r"'\''"))
    } else {
        format!("\"{word}\"")
    }
}
