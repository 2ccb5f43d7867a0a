//! Builds the commands that hints suggest. Each command is complete, so the user can paste it.

use chain_plugin_sdk::Subject;
use fabric_service::{Network, extra};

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
    let org = identity.parent.as_deref().unwrap_or_default();
    let org_name = network.subject(org).map_or("ORG", |org| org.name.as_str());
    // Administrators have their own list in the spec.
    let is_admin = |subject: &Subject| {
        extra::of::<extra::User>(subject).is_ok_and(|user| user.role == "admin")
    };
    let remaining: Vec<&str> = network
        .children(org, &identity.kind)
        .filter(|other| other.id != identity.id && is_admin(other) == is_admin(identity))
        .filter_map(|other| other.name.strip_suffix(org_name)?.strip_suffix(['@', '.']))
        .filter(|name| *name != "Admin")
        .collect();
    let list = if is_admin(identity) {
        "admin"
    } else {
        &identity.kind
    };
    format!(
        "to remove {}, set `orgs: [{{name: {org_name}, {list}s: [{}]}}]` in your chain file, keep the other organizations and settings, and apply the file; \
         without a file, run `kubectl chain get {chain} -o yaml{namespace} > without-revoked.yaml`, edit that file, and run: \
         kubectl chain apply -f without-revoked.yaml{namespace}",
        identity.name,
        remaining.join(", ")
    )
}
