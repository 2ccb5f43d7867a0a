//! The accounts that a new chain funds in its genesis block, so that applications can send transactions.
//!
//! The first key is generated once, belongs to the chain, and is not mounted into any pod. The other keys are derived from it.

use chain_plugin_sdk::descriptor::KeptSpec;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item, Provisioned};
use quorum_formats::address::Address;
use quorum_formats::key_pair::KeyPair;
use quorum_formats::node_key::NodeKey;
use quorum_formats::transaction::test_key;
use serde::Deserialize;

use crate::container::{item, kept as node_item};
use crate::fault::at as fault_at;
use crate::{CHAIN, Nodes, STACK_ROLE};

/// The secret item with the private key: `0x` and 64 hex digits.
pub const KEY: &str = "funded-key";

/// The public item with the checksummed address.
pub const ADDRESS: &str = "funded-address";

/// The public item with the address of the account that pays for `kubectl chain test`. It exists if the chain was created with a
/// minimum gas price. The account's key is derived from [`KEY`].
const TEST_ADDRESS: &str = "test-address";

/// The public item with the comma-separated addresses of the additional signers. Chains from earlier releases lack it.
const SIGNER_ADDRESSES: &str = "signer-addresses";

/// The number of accounts for applications, as on Anvil.
const ACCOUNTS: u8 = 10;

/// A public item of each node whose keys were generated since chains have a funded account. See [`has_earlier_keys`].
const KEYS_VERSION: &str = "keys-version";

/// The public item that every client keeps for a node.
const NODE_ID: &str = "node-id";

/// The file that every client configures for the chain.
pub const GENESIS_FILE: &str = "genesis.json";

/// The option that turns the account off.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// generate ten accounts and fund them in the genesis block (default: true)
    #[schemars(extend("x-chain-fixed" = true))]
    funded_account: Option<bool>,
    #[schemars(skip)]
    genesis: Option<String>,
    #[schemars(skip)]
    min_gas_price: u64,
}

/// The entries for the descriptor of a client.
pub fn kept() -> [KeptSpec; 5] {
    let of_chain = |spec| KeptSpec {
        kinds: vec![CHAIN.to_owned()],
        ..spec
    };
    let key = KeptSpec {
        share: vec![STACK_ROLE.to_owned()],
        ..node_item(KEY, true)
    };
    [
        of_chain(key),
        of_chain(node_item(ADDRESS, false)),
        of_chain(node_item(TEST_ADDRESS, false)),
        of_chain(node_item(SIGNER_ADDRESSES, false)),
        node_item(KEYS_VERSION, false),
    ]
}

/// Whether the user has explicitly asked for the account.
pub fn is_requested(at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    Ok(at.options::<Options>()?.funded_account == Some(true))
}

/// The item that a client keeps together with the new keys of a node.
pub fn keys_version() -> Item {
    item(KEYS_VERSION, "3", false)
}

/// Whether a node has keys from a release without funded accounts. If the state of such a chain is lost, its genesis file is
/// generated again from the keys, and must be the same as before.
pub fn has_earlier_keys(nodes: &Nodes, at: &CallContext<'_>) -> bool {
    has_keys_before(2, nodes, at)
}

/// Whether a node has keys with a lower version. The version rises with each change to the default genesis block.
pub(crate) fn has_keys_before(version: u8, nodes: &Nodes, at: &CallContext<'_>) -> bool {
    let kept = |node: &str, name| at.host.kept(&at.own_of(node, name));
    let version_of = |node: &str| {
        String::from_utf8(kept(node, KEYS_VERSION)?)
            .ok()?
            .parse()
            .ok()
    };
    nodes
        .own()
        .any(|node| kept(&node.id, NODE_ID).is_some() && version_of(&node.id) < Some(version))
}

/// Whether the node of the call has keys with at least this version.
pub fn has_keys_since(version: u8, at: &CallContext<'_>) -> bool {
    let kept = at.kept_text(KEYS_VERSION);
    kept.and_then(|text| text.parse::<u8>().ok()) >= Some(version)
}

/// Derives the keys of the additional signers. Genesis blocks fund their addresses, so the derivation must never change.
fn signers(first: &NodeKey) -> Result<Vec<KeyPair>, Diagnostics> {
    let seed = first.pair().private().as_slice();
    (1..ACCOUNTS)
        .map(|index| test_key(&[seed, &[index]].concat()).map_err(fault_at("account", "")))
        .collect()
}

/// The comma-separated keys of all accounts, given the text of [`KEY`]. Fails if that key is invalid.
pub fn private_keys(first: &str) -> Result<String, Diagnostics> {
    let key = NodeKey::parse(first).map_err(fault_at("account", ""))?;
    let mut keys = vec![first.to_owned()];
    for signer in signers(&key)? {
        keys.push(format!("0x{}", hex::encode(signer.private())));
    }
    Ok(keys.join(","))
}

/// Provisions the chain: generates the key, unless the genesis block exists already.
pub fn provision(nodes: &Nodes, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
    let options: Options = at.options()?;
    let has_genesis =
        options.genesis.is_some() || at.kept(GENESIS_FILE).is_some() || has_earlier_keys(nodes, at);
    let mut keep = Vec::new();
    if !has_genesis && options.funded_account != Some(false) && at.kept(ADDRESS).is_none() {
        let key = NodeKey::generate(&mut |length| at.host.entropy(length))
            .map_err(fault_at("entropy", ""))?;
        keep.push(item(KEY, &format!("0x{}", *key.key_file()), true));
        keep.push(item(ADDRESS, &key.address().to_string(), false));
        let addresses: Vec<String> = signers(&key)?
            .iter()
            .map(|signer| signer.address().to_string())
            .collect();
        keep.push(item(SIGNER_ADDRESSES, &addresses.join(","), false));
        // The stack does not know whether its client charges for gas.
        if options.min_gas_price > 0 || at.call.role == STACK_ROLE {
            let payer = test_key(key.pair().private()).map_err(fault_at("entropy", ""))?;
            keep.push(item(TEST_ADDRESS, &payer.address().to_string(), false));
        }
    }
    Ok(Provisioned {
        keep,
        facts: "{}".to_owned(),
        notes: Vec::new(),
    })
}

/// The addresses that the genesis block must fund. The subject of the call must be the chain.
pub fn addresses(at: &CallContext<'_>) -> Result<Vec<Address>, Diagnostics> {
    let mut funded = Vec::new();
    for name in [ADDRESS, SIGNER_ADDRESSES, TEST_ADDRESS] {
        for text in at.kept_text(name).unwrap_or_default().split_terminator(',') {
            funded.push(Address::checked(text).map_err(fault_at(name, ""))?);
        }
    }
    Ok(funded)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::{Value, json};

    use super::*;
    use crate::{CLIENT, fixture};

    fn new_items(host: &TestHost, options: &Value) -> Vec<Item> {
        let call = TestHost::call(CHAIN, CLIENT, options, &[]);
        let nodes = Nodes::new(fixture::topology(2, 0));
        provision(&nodes, &host.at(&call)).unwrap().keep
    }

    #[test]
    fn a_new_chain_gets_one_secret_key_and_its_address() {
        let items = new_items(&TestHost::new(), &json!({}));
        let text = |index: usize| std::str::from_utf8(&items[index].bytes).unwrap();
        let key = NodeKey::parse(text(0).strip_prefix("0x").unwrap()).unwrap();
        assert_eq!(key.address().to_string(), text(1));
        assert_eq!((items[0].secret, items[1].secret), (true, false));
        let later = TestHost::new().kept(CHAIN, CLIENT, &items[1..]);
        assert!(new_items(&later, &json!({})).is_empty());
    }

    #[test]
    fn the_genesis_block_funds_the_keys_that_applications_get() {
        let items = new_items(&TestHost::new(), &json!({}));
        let keys = private_keys(std::str::from_utf8(&items[0].bytes).unwrap()).unwrap();
        let expected: Vec<Address> = keys
            .split(',')
            .map(|key| NodeKey::parse(key).unwrap().address())
            .collect();
        let call = TestHost::call(CHAIN, CLIENT, &json!({}), &[]);
        // Earlier releases kept only the first address.
        for (stored, count) in [(&items[1..], 10), (&items[1..2], 1)] {
            let host = TestHost::new().kept(CHAIN, CLIENT, stored);
            assert_eq!(addresses(&host.at(&call)).unwrap(), expected[..count]);
        }
    }

    #[test]
    fn a_chain_that_has_its_genesis_block_gets_no_key() {
        let stored = TestHost::new().kept(CHAIN, CLIENT, &[item(GENESIS_FILE, "{}", false)]);
        assert!(new_items(&stored, &json!({})).is_empty());
        for options in [json!({"genesis": "{}"}), json!({"fundedAccount": false})] {
            assert!(new_items(&TestHost::new(), &options).is_empty());
        }
    }

    #[test]
    fn keys_of_an_earlier_release_differ_from_keys_of_an_interrupted_create() {
        let items = [item(NODE_ID, "00", false), keys_version()];
        let earlier = TestHost::new().kept("node/node1", CLIENT, &items[..1]);
        assert!(new_items(&earlier, &json!({})).is_empty());
        let interrupted = TestHost::new().kept("node/node1", CLIENT, &items);
        assert_eq!(new_items(&interrupted, &json!({})).len(), 3);
    }
}
