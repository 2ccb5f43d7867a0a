//! Maps between nodes and their Raft numbers in v4.0.0.

use std::collections::BTreeMap;

use chain_plugin_sdk::serde_json;
use chain_plugin_sdk::{CallContext, Diagnostics, Host};
use cita_cloud_service::{Authorities, KmsFacts, Nodes, facts, raft_numbers};

/// Returns the current node's position in the `authorities` option, or `None` if the option is not set or does not list the node.
pub fn place(
    at: &CallContext<'_>,
    authorities: Option<&Authorities>,
) -> Result<Option<u32>, Diagnostics> {
    let Some(authorities) = authorities else {
        return Ok(None);
    };
    let account: KmsFacts = facts::of(at, "kms")?;
    Ok(authorities.place(&account.address))
}

/// Returns whether this party can produce blocks alone. For that, the party must own a majority of the validators in `authorities`. It must
/// also own the first validator in that list, which is the initial leader.
pub fn is_enough(at: &CallContext<'_>, nodes: &Nodes, authorities: &Authorities) -> bool {
    let place = |id: &str| {
        let account: KmsFacts = at.fact(id, "kms").ok()?;
        authorities.place(&account.address)
    };
    let own: Vec<u32> = nodes.own().filter_map(|node| place(&node.id)).collect();
    own.contains(&0) && own.len() > authorities.addresses().len() / 2
}

/// Returns the node IDs in the order of their Raft numbers, starting at 0. If a validator's node is unknown, the list contains the
/// validator's address instead of a node ID.
pub fn nodes_by_number(nodes: &Nodes, host: &dyn Host) -> Result<Vec<String>, Diagnostics> {
    let Some(authorities) = Authorities::of(&nodes.topology)? else {
        return Ok(raft_numbers::counted(nodes));
    };
    let address = |id: &str| {
        let (_, text) = host.facts(id, "kms").into_iter().next()?;
        let account: KmsFacts = serde_json::from_str(&text).ok()?;
        Some(account.address)
    };
    let known: BTreeMap<String, &str> = nodes
        .all()
        .filter_map(|node| Some((address(&node.id)?, node.id.as_str())))
        .collect();
    let name = |address: String| match known.get(&address) {
        Some(id) => (*id).to_owned(),
        None => address,
    };
    let all = authorities.addresses().iter();
    Ok(all.map(|validator| name(validator.to_string())).collect())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::json;

    use super::*;

    #[test]
    fn named_validators_are_numbered_by_their_list() {
        let address = |byte: &str| format!("0x{}", byte.repeat(20));
        let mut topology = TestHost::topology(&[("chain", "chain"), ("node", "node/a")]);
        let list = format!("{},{}", address("0b"), address("0a"));
        topology.extra = json!({"options": {"authorities": list}}).to_string();
        let authorities = Authorities::of(&topology).unwrap();
        let account = json!({"address": address("0a"), "keyId": 1, "grpcPort": 50005});
        let host = TestHost::new().fact("node/a", "kms", &account);
        let call = TestHost::call("node/a", "consensus", &json!({}), &[]);
        let own = place(&host.at(&call), authorities.as_ref()).unwrap();
        assert_eq!(own, Some(1));
        assert_eq!(place(&host.at(&call), None).unwrap(), None);
        let all = nodes_by_number(&Nodes::new(topology), &host).unwrap();
        assert_eq!(all, [address("0b"), "node/a".to_owned()]);
    }

    #[test]
    fn a_party_waits_for_others_unless_it_has_the_first_and_most() {
        let address = |byte: &str| format!("0x{}", byte.repeat(20));
        let ids = [("chain", "chain"), ("node", "node/a"), ("node", "node/b")];
        let nodes = Nodes::new(TestHost::topology(&ids));
        let host = [("node/a", "0a"), ("node/b", "0b")].into_iter().fold(
            TestHost::new(),
            |host, (id, byte)| {
                let account = json!({"address": address(byte), "keyId": 1, "grpcPort": 50005});
                host.fact(id, "kms", &account)
            },
        );
        let call = TestHost::call("node/a", "consensus", &json!({}), &[]);
        let alone = |list: &[&str]| {
            let list: Vec<String> = list.iter().map(|byte| address(byte)).collect();
            let named = Authorities::parse(&list.join(",")).unwrap();
            is_enough(&host.at(&call), &nodes, &named)
        };
        assert!(alone(&["0a", "0b", "0c"]));
        assert!(!alone(&["0c", "0a", "0b"]));
        assert!(!alone(&["0a", "0b", "0c", "0d"]));
    }
}
