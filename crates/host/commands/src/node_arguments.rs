//! Parses `NODE...` arguments, which may begin with the chain's name: `CHAIN NODE...`.
//!
//! If a node has the same name as its chain, the name refers to the node. `chain/NAME` always refers to a chain.

use chain_cluster::Records;
use chain_model::state::Head;

/// Returns the first argument if it is a chain name. That is the case if the namespace has a chain with that name, and no node has the same
/// name.
pub fn leading_chain<'w>(words: &'w [String], found: &Records) -> Option<&'w str> {
    let first = words.first()?.as_str();
    if let Some(name) = first.strip_prefix("chain/") {
        return Some(name);
    }
    let known = found.heads.iter().map(|(_, head)| &head.chain);
    let mut known = known.chain(
        found
            .home_references
            .iter()
            .map(|(_, reference)| &reference.chain),
    );
    let is_node = found.heads.iter().any(|(_, head)| has_subject(head, first));
    (known.any(|chain| chain == first) && !is_node).then_some(first)
}

/// Returns the arguments without a leading chain name.
pub fn without_chain<'w>(words: &'w [String], head: &Head) -> &'w [String] {
    match words.split_first() {
        Some((first, rest)) if chain_name(first) == head.chain && !has_subject(head, first) => rest,
        _ => words,
    }
}

/// Strips the prefix from `chain/NAME`, the form in which commands print a chain.
fn chain_name(word: &str) -> &str {
    word.strip_prefix("chain/").unwrap_or(word)
}

/// Returns whether any subject other than the chain itself has this name or ID.
fn has_subject(head: &Head, name: &str) -> bool {
    let mut subjects = head
        .subjects
        .iter()
        .filter(|(_, subject)| subject.kind != "chain");
    subjects.any(|(id, _)| id == name || id.rsplit('/').next() == Some(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn head(chain: &str, nodes: &[&str]) -> Head {
        let mut head: Head = serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": chain, "chain": chain, "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        let subject = |kind: &str| {
            serde_json::from_value(
                json!({"kind": kind, "ordinal": 0, "bornMs": 1, "namespace": "n"}),
            )
            .unwrap()
        };
        head.subjects.insert("chain".to_owned(), subject("chain"));
        for node in nodes {
            head.subjects
                .insert(format!("node/{node}"), subject("node"));
        }
        head
    }

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(ToOwned::to_owned).collect()
    }

    #[test]
    fn a_chains_name_leads_to_its_nodes() {
        let found = Records {
            heads: vec![
                ("n".to_owned(), head("k", &["kafka1"])),
                ("n".to_owned(), head("twin", &["twin", "a"])),
            ],
            home_references: Vec::new(),
        };
        let read = |line: &str| leading_chain(&words(line), &found).map(ToOwned::to_owned);
        assert_eq!(read("k kafka1"), Some("k".to_owned()));
        assert_eq!(read("chain/k kafka1"), Some("k".to_owned()));
        assert_eq!(read("kafka1 k"), None);
        assert_eq!(read("twin a"), None, "a node has that name");
        assert_eq!(read("chain/twin a"), Some("twin".to_owned()));
        assert_eq!(read(""), None);
        let rest =
            |line: &str, index: usize| without_chain(&words(line), &found.heads[index].1).join(" ");
        assert_eq!(rest("k kafka1", 0), "kafka1");
        assert_eq!(rest("k", 0), "");
        assert_eq!(rest("kafka1", 0), "kafka1");
        assert_eq!(rest("twin a", 1), "twin a");
        assert_eq!(rest("chain/twin a", 1), "a");
    }
}
