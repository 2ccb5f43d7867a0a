//! Checks the `host` values (external DNS names or IP addresses) that an update adds to the spec.
//!
//! Existing values are not checked, because all commands must keep working on an existing chain.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::ChainUpdateError;
use chain_runtime::contract::Subject;

/// Returns the hosts that are in `spec` but not in `last`, in lowercase and without ports.
pub(super) fn added(spec: &Value, last: Option<&Value>) -> BTreeSet<String> {
    let (mut now, mut before) = (BTreeSet::new(), BTreeSet::new());
    collect(spec, &mut now);
    last.inspect(|last| collect(last, &mut before));
    &now - &before
}

/// Searches a spec recursively, and adds every `host` value to `hosts`. Skips sections such as `options` and `patches`, where `host`
/// has a different meaning.
fn collect(value: &Value, hosts: &mut BTreeSet<String>) {
    match value {
        Value::Array(list) => list.iter().for_each(|entry| collect(entry, hosts)),
        Value::Object(map) => {
            for (key, value) in map {
                match (key.as_str(), value) {
                    ("host", Value::String(host)) => drop(hosts.insert(without_port(host))),
                    ("options" | "patches" | "labels" | "annotations", _) => {}
                    _ => collect(value, hosts),
                }
            }
        }
        _ => {}
    }
}

fn without_port(address: &str) -> String {
    let host = match address.rsplit_once(':') {
        Some((host, _)) if !host.contains(':') || host.ends_with(']') => host,
        _ => address,
    };
    host.trim_matches(['[', ']']).to_ascii_lowercase()
}

/// Fails if one of the `added` hosts gives a node the same address as another party's node. An address can reach only one node.
pub(super) fn check_parties(
    subjects: &[Subject],
    added: &BTreeSet<String>,
) -> Result<(), ChainUpdateError> {
    let addresses = |foreign: bool| {
        let nodes = subjects
            .iter()
            .filter(move |subject| subject.foreign == foreign);
        nodes.flat_map(|node| {
            let outside = node
                .endpoints
                .iter()
                .filter_map(|endpoint| endpoint.outside.as_ref());
            outside.map(|address| (address.to_ascii_lowercase(), &node.name))
        })
    };
    let taken: BTreeMap<String, &String> = addresses(true).collect();
    for (address, node) in addresses(false) {
        if let Some(other) = taken.get(&address)
            && added.contains(&without_port(&address))
        {
            return Err(ChainUpdateError::AddressTaken {
                node: node.clone(),
                address,
                other: (*other).clone(),
            });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_hosts_that_come_with_the_change_count() {
        let last = json!({"nodes": [{"host": "a.example"}]});
        let spec = json!({
            "nodes": [{"host": "A.example"}, {"host": "2001:db8::1", "options": {"host": "db"}}],
            "clusters": {"west": {"host": "west.example"}},
            "orgs": [{"peers": [{"host": "peer.example:443"}, {"host": "[2001:db8::2]:443"}]}],
            "patches": [{"patch": {"host": "other.example"}}],
        });
        let expected = ["2001:db8::1", "2001:db8::2", "peer.example", "west.example"];
        assert_eq!(Vec::from_iter(added(&spec, Some(&last))), expected);
        assert_eq!(Vec::from_iter(added(&last, None)), ["a.example"]);
        assert!(added(&spec, Some(&spec)).is_empty());
    }
}
