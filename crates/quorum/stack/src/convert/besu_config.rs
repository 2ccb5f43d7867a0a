//! `qbftConfigFile.json` and `ibftConfigFile.json`: a genesis file without validators, and the number of keys to generate.

use chain_plugin_sdk::{Blob, Diagnostics};
use quorum_formats::json_members::{members, object};
use quorum_service::fault::{refuse, refuse_with};
use serde_json::{Value, json};

use super::genesis::Genesis;
use super::{CODE, Client, Listing, Notes, text};

/// Where Besu's tutorials write the generated keys.
pub const GENERATED_KEYS: &str = "networkFiles/keys";

/// Converts Besu's `qbftConfigFile.json` or `ibftConfigFile.json` to a chain spec. The chain's nodes get newly generated keys.
pub fn read(file: &Blob, generated: &Listing, notes: &mut Notes) -> Result<Value, Diagnostics> {
    let invalid = |error| refuse(CODE, "", format!("invalid JSON: {error}"));
    let (mut genesis_text, mut blockchain) = (None, Value::Null);
    let mut unread = Vec::new();
    for (key, value) in members(text(file)?).map_err(invalid)? {
        match key.as_str() {
            "genesis" => genesis_text = Some(value),
            "blockchain" => blockchain = serde_json::from_str(value).map_err(invalid)?,
            _ => unread.push(key),
        }
    }
    let genesis_text = genesis_text.ok_or_else(|| refuse(CODE, "", "`genesis` is missing"))?;
    let genesis = Genesis::parse("`genesis`", genesis_text)?;
    let section = blockchain.get("nodes").unwrap_or(&Value::Null);
    let count = node_count(section)?;

    let other_keys = |object: &Value, path: &str, known: &[&str]| -> Vec<String> {
        let keys = object
            .as_object()
            .into_iter()
            .flat_map(|fields| fields.keys());
        let unknown = keys.filter(|key| !known.contains(&key.as_str()));
        unknown.map(|key| format!("{path}.{key}")).collect()
    };
    unread.extend(other_keys(&blockchain, "blockchain", &["nodes"]));
    let known = ["generate", "count", "keys"];
    unread.extend(other_keys(section, "blockchain.nodes", &known));
    notes.no_effect(&unread, "not read by Besu's generator");
    if section.get("keys").is_some() {
        notes.no_effect(&["blockchain.nodes.keys"], "`generate` is true");
    }
    if genesis.field("extraData").is_some() {
        let reason = "it is replaced with the list of the new validators";
        notes.no_effect(&["genesis.extraData"], reason);
    }
    if !generated.is_empty() {
        notes.warn_with(
            format!("the nodes get new keys, although {GENERATED_KEYS} has keys"),
            "to keep those keys and their genesis file, pass the directory networkFiles instead",
        );
    }

    // Remove the extra level of indentation that the value had in the configuration file.
    let template = genesis_text.replace("\n  ", "\n");
    let template = object(&members(&template).map_err(invalid)?);
    let options = json!({"genesis": template, "generateExtraData": true});
    let services = genesis.services(Client::Besu, &options, "genesis: ", notes)?;
    Ok(json!({"stack": Client::Besu.stack(), "nodes": count, "services": services}))
}

/// The number of validators for which Besu would generate keys.
fn node_count(nodes: &Value) -> Result<u64, Diagnostics> {
    match nodes.get("generate") {
        Some(Value::Bool(true)) => {}
        None | Some(Value::Null | Value::Bool(false)) => {
            return Err(refuse_with(
                CODE,
                "",
                "blockchain.nodes.generate is not true, so the file can list only public keys, but nodes need private keys",
                "for new keys, set `\"generate\": true` and `count`; to keep existing keys, run `besu operator \
                 generate-blockchain-config`, save each private key as keys/ADDRESS/key.priv in its output directory, and \
                 pass that directory",
            ));
        }
        Some(_) => {
            let message = "blockchain.nodes.generate: expected true or false, without quotes";
            return Err(refuse(CODE, "", message));
        }
    }
    let count = nodes.get("count").and_then(Value::as_u64);
    count.filter(|count| *count > 0).ok_or_else(|| {
        let message = "blockchain.nodes.count: expected a number of at least 1, without quotes";
        refuse(CODE, "", message)
    })
}
