//! Computes the root of a Merkle Patricia trie with hashed keys, as used for the state and for contract storage.

use std::collections::BTreeMap;

use alloy_trie::{HashBuilder, Nibbles};

/// Returns the root of the trie with these entries, which may be in any order. For a duplicate key, the last entry wins.
pub(crate) fn root(entries: impl IntoIterator<Item = ([u8; 32], Vec<u8>)>) -> [u8; 32] {
    // Sort the entries by key and remove duplicates, because the trie builder panics unless the keys are strictly ascending.
    let sorted: BTreeMap<[u8; 32], Vec<u8>> = entries.into_iter().collect();
    let mut builder = HashBuilder::default();
    for (key, value) in sorted {
        builder.add_leaf(Nibbles::unpack(key), &value);
    }
    builder.root().0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_trie_has_the_known_root() {
        assert_eq!(
            hex::encode(root([])),
            "56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421"
        );
    }

    #[test]
    fn entries_may_be_unsorted_and_the_last_duplicate_wins() {
        let entry = |key: u8, value: u8| ([key; 32], vec![value]);
        assert_eq!(
            root([entry(2, 9), entry(0, 1), entry(2, 3)]),
            root([entry(0, 1), entry(2, 3)])
        );
    }

    #[test]
    fn paths_are_packed_as_published() {
        for (nibbles, leaf, packed) in [
            (vec![1, 2, 3, 4, 5], false, "112345"),
            (vec![0, 1, 2, 3, 4, 5], false, "00012345"),
            (vec![0, 15, 1, 12, 11, 8], true, "200f1cb8"),
            (vec![15, 1, 12, 11, 8], true, "3f1cb8"),
        ] {
            let path = alloy_trie::nodes::encode_path_leaf(&Nibbles::from_nibbles(nibbles), leaf);
            assert_eq!(hex::encode(path.as_slice()), packed);
        }
    }
}
