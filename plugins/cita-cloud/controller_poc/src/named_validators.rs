//! Validates the `authorities` option, with which several parties found a chain together.

use chain_plugin_sdk::{CallContext, Diagnostics, error};
use cita_cloud_formats::address::Address;
use cita_cloud_service::{Authorities, KmsFacts, Nodes};

use crate::options::Options;

/// Returns the listed validators in order. Fails if none of them is a node of this party. In that case, this party has the wrong accounts,
/// and the other parties would wait forever for the listed validators.
pub fn checked(
    at: &CallContext<'_>,
    nodes: &Nodes,
    named: &Authorities,
) -> Result<Vec<Address>, Diagnostics> {
    if Options::of(at)?.genesis_timestamp.is_none() {
        let message =
            "a genesis timestamp is required when several parties create a chain together";
        let hint = "pass the same `--controller-genesis-timestamp` (milliseconds since the Unix epoch) for every party";
        return Err(vec![
            error("genesis-timestamp", "/genesisTimestamp", message).hint(hint),
        ]);
    }
    let mut own = Vec::new();
    for node in nodes.own() {
        let account: KmsFacts = at.fact(&node.id, "kms")?;
        if named.place(&account.address).is_some() {
            return Ok(named.addresses().to_vec());
        }
        own.push(format!("{} is {}", node.name, account.address));
    }
    let message = format!(
        "the `authorities` option lists none of this party's nodes: {}",
        own.join(", ")
    );
    let hint = "import the accounts that you shared with the other parties, using the kms options `databaseFile` and \
     `passwordFile`; a party without validators joins later with `kubectl chain join`";
    Err(vec![error("authorities", "", message).hint(hint)])
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::json;

    use super::*;

    #[test]
    fn a_party_whose_accounts_are_others_is_told_so() {
        let address = |byte: &str| format!("0x{}", byte.repeat(20));
        let nodes = Nodes::new(TestHost::topology(&[
            ("chain", "chain"),
            ("node", "node/node0"),
        ]));
        let account = json!({"address": address("0a"), "keyId": 1, "grpcPort": 50005});
        let host = TestHost::new().fact("node/node0", "kms", &account);
        let untimed = TestHost::call("chain", "controller", &json!({}), &[]);
        let call = TestHost::call("chain", "controller", &json!({"genesisTimestamp": 1}), &[]);
        let list = |text: String| Authorities::parse(&text).unwrap();
        let both = list(format!("{},{}", address("0b"), address("0a")));
        let validators = checked(&host.at(&call), &nodes, &both).unwrap();
        assert_eq!(validators, both.addresses());
        let fault = checked(&host.at(&untimed), &nodes, &both).unwrap_err();
        assert_eq!(fault[0].path, "/genesisTimestamp");
        let fault = checked(&host.at(&call), &nodes, &list(address("0b"))).unwrap_err();
        assert!(fault[0].message.contains("node0 is 0x0a0a"), "{fault:?}");
    }
}
