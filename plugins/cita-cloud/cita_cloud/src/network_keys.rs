//! Checks that each node has a different private key for its network service. The service treats two nodes with the same key as one node,
//! and keeps only one connection.

use std::collections::BTreeMap;

use chain_plugin_sdk::{CallContext, Diagnostics, error};
use cita_cloud_service::{NetworkFacts, Nodes};

/// Fails if the user gave the same network private key to more than one node.
pub fn check(at: &CallContext<'_>, nodes: &Nodes) -> Result<(), Diagnostics> {
    let mut known = BTreeMap::new();
    for node in nodes.all() {
        // Skip a node that has no public key, because some network plugins do not use cryptographic keys.
        let facts = at.fact::<NetworkFacts>(&node.id, "network").ok();
        let Some(key) = facts.and_then(|facts| facts.public_key) else {
            continue;
        };
        if let Some(other) = known.insert(key, &node.name) {
            let message = format!("{other} and {} have the same network key", node.name);
            let hint =
                "set the key file on one node only: `services: {network: {options: {keyFile: …}}}`";
            return Err(vec![error("network-key", "", message).hint(hint)]);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::json;

    use super::*;

    #[test]
    fn one_key_for_two_nodes_is_refused() {
        let nodes = Nodes::new(TestHost::topology(&[
            ("chain", "chain"),
            ("node", "node/a"),
            ("node", "node/b"),
        ]));
        let facts = |key: &str| json!({"grpcPort": 50000, "p2pPort": 40000, "publicKey": key});
        let call = TestHost::call("chain", "stack", &json!({}), &[]);
        let checked = |a: &str, b: &str| {
            let host = TestHost::new().fact("node/a", "network", &facts(a)).fact(
                "node/b",
                "network",
                &facts(b),
            );
            check(&host.at(&call), &nodes)
        };
        assert!(checked("01", "02").is_ok());
        assert!(
            checked("01", "01").unwrap_err()[0]
                .message
                .contains("a and b")
        );
        assert!(check(&TestHost::new().at(&call), &nodes).is_ok());
    }
}
