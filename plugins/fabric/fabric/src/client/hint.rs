//! Builds the commands that hints suggest. Each command is complete, so the user can paste it.

use chain_plugin_sdk::Subject;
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

/// Returns the command that resumes adding an orderer. `orderer` has the form `NAME.ORG`.
pub fn add_orderer(network: &Network, orderer: &str) -> String {
    let (name, org) = orderer.split_once('.').unwrap_or_default();
    command(network, &format!("run orderer-add org={org} name={name}"))
}

/// The hint that explains how to recover when all orderers have lost a channel's ledger.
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

/// The hint for a revoked user or peer that is still in the spec. A chain that was created with flags has no file yet.
/// The hint writes a separate file, so that it does not overwrite the user's `chain.yaml`.
pub fn remove_from_spec(network: &Network, identity: &Subject) -> String {
    let chain = &network.topology.chain;
    let namespace = network
        .chain()
        .map(|subject| format!(" -n {}", subject.namespace))
        .unwrap_or_default();
    format!(
        "to remove {}, run `kubectl chain get {chain} -o yaml{namespace} > without-revoked.yaml`, list only the remaining names in \
         `orgs: [{{name: ORG, {}s: [NAME]}}]`, keep the other organizations, and run: \
         kubectl chain apply -f without-revoked.yaml{namespace}",
        identity.name, identity.kind
    )
}
