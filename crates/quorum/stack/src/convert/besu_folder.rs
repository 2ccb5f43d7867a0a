//! The output of `besu operator generate-blockchain-config`: a genesis file, and a folder `keys/ADDRESS` for each validator.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use chain_plugin_sdk::{Blob, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::extra_data::bft::Bft;
use quorum_service::fault::refuse_with;
use serde_json::{Value, json};

use super::genesis::Genesis;
use super::{CODE, Client, Listing, Notes, list, node, text};

/// The name of the key directory.
pub const KEYS: &str = "keys";

/// The size of a private key file: 64 hex digits, an optional `0x` and white space. A public key has 128 digits.
const PRIVATE_KEY_SIZE: RangeInclusive<u64> = 64..=100;

/// Converts the output folder of Besu's `generate-blockchain-config` to a chain spec. The spec has one node per private key file.
pub fn read(file: &Blob, listing: &Listing, notes: &mut Notes) -> Result<Value, Diagnostics> {
    let genesis = Genesis::parse("genesis file", text(file)?)?;
    let client = genesis.client();
    let keys = private_keys(listing);
    if client != Client::Besu || keys.is_empty() {
        return Err(without_keys(client));
    }
    let validators = validators(&genesis).unwrap_or_default();
    let is_listed = |folder: &str| {
        // Decide whether the node is a validator. Assume that it is if the genesis file lists no validators, because a contract may list
        // them. Also assume so if the folder name is not an address, because the folder may have been renamed. The client plugin checks the
        // keys later.
        let address = folder.parse::<Address>();
        validators.is_empty()
            || address
                .ok()
                .is_none_or(|address| validators.contains(&address))
    };
    let mut entries = Vec::new();
    for (index, (folder, key)) in keys.iter().enumerate() {
        let (name, path) = (format!("node{index}"), format!("{KEYS}/{folder}/{key}"));
        if !is_listed(folder) {
            notes.info(format!(
                "{name} is not a validator: the genesis file does not list {folder}"
            ));
        }
        entries.push(node(
            &name,
            is_listed(folder),
            &json!({"nodeKeyFile": path}),
        ));
    }
    let folders = listing.keys().filter_map(|path| path.split_once('/'));
    let mut keyless: Vec<&str> = folders.map(|(folder, _)| folder).collect();
    keyless.retain(|folder| !keys.contains_key(folder));
    keyless.dedup();
    if !keyless.is_empty() {
        notes.warn_with(
            format!(
                "no node is created for {}: no private key found",
                list(&keyless)
            ),
            format!("save each private key as {KEYS}/ADDRESS/key.priv"),
        );
    }
    let services = genesis.services(client, &json!({"genesis": file.name}), "", notes)?;
    Ok(json!({"stack": client.stack(), "nodes": entries, "services": services}))
}

/// Maps each key folder to the name of its private key file. The file can have any name, because Besu has the flag
/// `--private-key-file-name`.
fn private_keys(listing: &Listing) -> BTreeMap<&str, &str> {
    let mut keys = BTreeMap::new();
    for (path, size) in listing {
        let Some((folder, name)) = path.split_once('/') else {
            continue;
        };
        if ["key.priv", "key"].contains(&name) {
            keys.insert(folder, name);
        } else if PRIVATE_KEY_SIZE.contains(size) && !name.contains('/') && !name.starts_with('.') {
            keys.entry(folder).or_insert(name);
        }
    }
    keys
}

fn validators(genesis: &Genesis) -> Option<Vec<Address>> {
    let text = genesis.field("extraData")?.as_str()?;
    let bytes = hex::decode(text.trim_start_matches("0x")).ok()?;
    Some(Bft::decode(&bytes).ok()?.validators)
}

fn without_keys(client: Client) -> Diagnostics {
    let message = match client {
        Client::Besu => {
            "this is a Besu genesis file, and there are no node keys in keys/ADDRESS/ beside it"
        }
        Client::GoQuorum => {
            "this is a GoQuorum genesis file, which does not describe nodes or their keys"
        }
    };
    let hint = format!(
        "to join a running network, run: kubectl chain create demo --stack {} --nodes 1 --client-genesis FILE \
         --client-bootnodes ENODE; to run its validators, see docs/guides/evm.md#import-keys-and-a-genesis-file",
        client.stack()
    );
    refuse_with(CODE, "", message, hint)
}
