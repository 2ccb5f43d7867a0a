//! The output of quorum-genesis-tool: a genesis file for each client, and the folders `validatorN`, `bootnodeN` and `memberN`.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Blob, Diagnostics};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::{CONSENSUS, PRIVACY};
use serde_json::{Map, Value, json};

use super::genesis::Genesis;
use super::{CODE, Client, Listing, Notes, list, node, text};

const BESU_GENESIS: &str = "besu/genesis.json";
const GOQUORUM_GENESIS: &str = "goQuorum/genesis.json";

/// The files that identify the folder. `userData.json` repeats the settings of the genesis files, so it is not parsed.
pub const FILES: [&str; 3] = ["userData.json", BESU_GENESIS, GOQUORUM_GENESIS];
/// Glob patterns for the subfolders whose files the host lists for the converter. A folder that matches the first pattern must exist.
pub const LOCATIONS: [&str; 5] = ["validator*", "bootnode*", "member*", "besu*", "goQuorum*"];

/// The prefixes of the node folders, in the order in which quorum-genesis-tool lists the nodes in `static-nodes.json`.
const NODE_KINDS: [&str; 3] = ["validator", "bootnode", "member"];
/// The fewest Raft members that tolerate a failure.
const MIN_RAFT_MEMBERS: usize = 3;

/// Converts the output folder of quorum-genesis-tool to a chain spec. The spec has one node per node folder.
pub fn read(
    files: &[Blob],
    listing: &Listing,
    preferred: Client,
    notes: &mut Notes,
) -> Result<Value, Diagnostics> {
    let folders = node_folders(listing);
    let with_tessera = |folder: &&str| listing.contains_key(&format!("{folder}/tessera.key"));
    let has_tessera = folders.iter().any(with_tessera);
    let (client, path, genesis) = select_genesis(files, preferred, has_tessera, notes)?;
    if folders.is_empty() {
        let message = "found no node folders, such as validator0";
        return Err(refuse(CODE, "", message));
    }
    let prefix = format!("{path}: ");
    let mut services = genesis.services(client, &json!({"genesis": path}), &prefix, notes)?;
    // With Raft, count all nodes as voting members, because quorum-genesis-tool lists them all in `static-nodes.json`.
    let is_raft = genesis.consensus(client) == Some("raft");
    if is_raft && folders.len() < MIN_RAFT_MEMBERS {
        let raft = json!({"plugin": "raft", "options": {"fragile": true}});
        services.insert(CONSENSUS.to_owned(), raft);
    }
    if has_tessera && client == Client::GoQuorum {
        services.insert(PRIVACY.to_owned(), json!({"plugin": "tessera"}));
        let keyless: Vec<&str> = folders
            .iter()
            .copied()
            .filter(|folder| !with_tessera(folder))
            .collect();
        if !keyless.is_empty() {
            notes.info(format!(
                "Tessera runs on every node, with a new key on {}",
                list(&keyless)
            ));
        }
    }
    let entries = folders
        .iter()
        .map(|name| {
            entry(
                name,
                is_raft || name.starts_with("validator"),
                listing,
                client,
            )
        })
        .collect::<Result<Vec<_>, _>>()?;
    warn_about_unused_files(files, listing, client, notes);
    if folders.iter().any(|name| name.starts_with("bootnode")) {
        notes.info("bootnodes run as regular nodes, because every node has the list of its peers");
    }
    Ok(json!({"stack": client.stack(), "nodes": entries, "services": services}))
}

/// The names of the node folders, by kind and number.
fn node_folders(listing: &Listing) -> Vec<&str> {
    let mut found = BTreeSet::new();
    for (folder, _) in listing.keys().filter_map(|path| path.split_once('/')) {
        for (order, kind) in NODE_KINDS.iter().enumerate() {
            let number = folder.strip_prefix(kind).map(str::parse::<u32>);
            if let Some(Ok(number)) = number {
                found.insert((order, number, folder));
            }
        }
    }
    found.into_iter().map(|(_, _, folder)| folder).collect()
}

/// Selects the client and its genesis file. For QBFT and Clique, quorum-genesis-tool writes one genesis file for Besu and one for GoQuorum.
fn select_genesis(
    files: &[Blob],
    preferred: Client,
    has_tessera: bool,
    notes: &mut Notes,
) -> Result<(Client, &'static str, Genesis), Diagnostics> {
    let parse = |client: Client, path: &'static str| -> Result<_, Diagnostics> {
        match files.iter().find(|file| file.name == path) {
            Some(file) => Ok(Some((client, path, Genesis::parse(path, text(file)?)?))),
            None => Ok(None),
        }
    };
    let besu = parse(Client::Besu, BESU_GENESIS)?;
    match (besu, parse(Client::GoQuorum, GOQUORUM_GENESIS)?) {
        (Some(besu), Some(goquorum)) => {
            if preferred == Client::GoQuorum || besu.2.consensus(Client::Besu).is_none() {
                Ok(goquorum)
            } else if has_tessera {
                notes.info("using GoQuorum, because Besu does not support Tessera; for Besu, pass the subdirectory besu");
                Ok(goquorum)
            } else {
                notes.info("using Besu; for GoQuorum, add `--stack quorum`");
                Ok(besu)
            }
        }
        (Some(only), None) | (None, Some(only)) => Ok(only),
        (None, None) => Err(refuse_with(
            CODE,
            "",
            format!("found no {BESU_GENESIS} or {GOQUORUM_GENESIS} beside a folder validator0"),
            "pass the complete output directory of quorum-genesis-tool",
        )),
    }
}

/// Builds the `spec.nodes` entry for the node whose key files are in the folder `name`.
fn entry(
    name: &str,
    is_validator: bool,
    listing: &Listing,
    client: Client,
) -> Result<Value, Diagnostics> {
    let file =
        |file: &str| Some(format!("{name}/{file}")).filter(|path| listing.contains_key(path));
    let required = |key: &str| {
        file(key).map(Value::from).ok_or_else(|| {
            refuse_with(
                CODE,
                "",
                format!("{name}/{key} is missing"),
                format!("restore the file, or remove the folder {name} to omit the node"),
            )
        })
    };
    let mut options = Map::from_iter([("nodeKeyFile".to_owned(), required("nodekey")?)]);
    if client == Client::Besu {
        return Ok(node(name, is_validator, &Value::Object(options)));
    }
    options.insert("accountKeyFile".to_owned(), required("accountKeystore")?);
    let password = file("accountPassword");
    options.extend(password.map(|path| ("accountPasswordFile".to_owned(), json!(path))));
    let mut entry = node(name, is_validator, &Value::Object(options));
    if let Some(key) = file("tessera.key") {
        if file("passwordFile.txt").is_some() {
            return Err(refuse_with(
                CODE,
                "",
                format!(
                    "{key} is locked with a password, and only unlocked Tessera keys can be imported"
                ),
                format!(
                    "replace it with the unlocked key and delete {name}/passwordFile.txt, or delete {key} to get a new key"
                ),
            ));
        }
        if let Some(services) = entry.get_mut("services").and_then(Value::as_object_mut) {
            services.insert(PRIVACY.to_owned(), json!({"options": {"keyFile": key}}));
        }
    }
    Ok(entry)
}

fn warn_about_unused_files(files: &[Blob], listing: &Listing, client: Client, notes: &mut Notes) {
    let named = |names: &[&str]| -> Vec<&String> {
        let has_name = |path: &&String| names.iter().any(|name| path.ends_with(name));
        listing.keys().filter(has_name).collect()
    };
    let generated = match client {
        Client::Besu => named(&[
            "besu/config.toml",
            "besu/static-nodes.json",
            "besu/permissioned-nodes.toml",
        ]),
        Client::GoQuorum => named(&[
            "goQuorum/static-nodes.json",
            "goQuorum/permissioned-nodes.json",
            "goQuorum/disallowed-nodes.json",
            "/tessera-config.json",
        ]),
    };
    let reason = "the node configuration and the peer lists are generated from the chain's options";
    notes.no_effect(&generated, reason);
    if client == Client::Besu {
        notes.no_effect(&named(&["/tessera.key"]), "Besu does not support Tessera");
        if !named(&["/accountPrivateKey"]).is_empty() {
            notes.info("Besu stores no accounts; sign transactions with the key in a node folder's accountPrivateKey");
        }
    }
    let mut others: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    others.retain(|name| !FILES.contains(name));
    notes.no_effect(&others, "only the genesis file and the keys are converted");
}
