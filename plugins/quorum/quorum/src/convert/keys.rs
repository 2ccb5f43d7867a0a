//! Finds the keys and the genesis file that qubernetes has already generated.
//!
//! Like qubernetes, the converter uses the keys in a node's directory if it exists. Other nodes get new keys.

use std::collections::BTreeMap;

use chain_plugin_sdk::companion_files::LocationListing;
use chain_plugin_sdk::descriptor::CompanionLocation;
use quorum_formats::qubernetes::{ConsensusKind, NodeEntry, Qubernetes};
use serde_json::json;

use super::QUBERNETES;
use super::notes::Notes;
use super::overlay::Overlay;

/// The directory in which qubernetes creates one key directory per node.
const KEY_FOLDER: &str = "out/config";
/// Where qubernetes writes the genesis file.
const GENESIS_FILE: &str = "out/config/genesis.json";

/// Returns the paths where the host should look for private keys and the genesis file, relative to `qubernetes.yaml`. The host returns its
/// results in the same order.
pub fn key_locations() -> Vec<CompanionLocation> {
    let place = |key: &str, usual: &str| CompanionLocation {
        format: QUBERNETES.to_owned(),
        named: ["config", "quorum", "quorum/quorum"]
            .map(|section| format!("/{section}/{key}"))
            .to_vec(),
        usual: usual.to_owned(),
    };
    vec![
        place("Key_Dir_Base", KEY_FOLDER),
        place("Genesis_File", GENESIS_FILE),
    ]
}

/// The files that the host found at the [`key_locations`]. Both fields are `None` if the host does not search for them.
#[derive(Debug, Default)]
pub struct FoundKeys {
    keys: Option<LocationListing>,
    genesis: Option<LocationListing>,
}

impl FoundKeys {
    /// Stores the host's results, which are in the order of [`key_locations`].
    pub fn new(found: Option<Vec<LocationListing>>) -> Self {
        let mut found = found.into_iter().flatten();
        Self {
            keys: found.next(),
            genesis: found.next(),
        }
    }
}

/// Sets the options that point to each node's existing key files. Returns the indexes of the nodes that must be voted in, because their
/// new keys are not in the existing genesis file.
pub fn use_existing_keys(
    read: &Qubernetes,
    found_keys: &FoundKeys,
    client: &mut Overlay,
    privacy: &mut Overlay,
    notes: &mut Notes,
) -> Vec<usize> {
    if let Some(file) = &read.existing.genesis_file {
        client.chain_option("genesis", json!(file));
    }
    let base = read.existing.key_dir_base.as_deref().unwrap_or(KEY_FOLDER);
    let base = base.trim_end_matches('/');
    let files = match &found_keys.keys {
        Some(LocationListing {
            files: Some(files), ..
        }) => Some(files),
        Some(found) => {
            let said = if found.named {
                "qubernetes has not generated any yet"
            } else {
                "set `config.Key_Dir_Base` if the keys are in another directory"
            };
            notes.info(&format!(
                "no keys found in {base}, so all nodes get new keys; {said}"
            ));
            return Vec::new();
        }
        // The host did not search for key files, so assume that the key directory in `qubernetes.yaml` exists.
        None if read.existing.key_dir_base.is_some() => None,
        None => return Vec::new(),
    };
    let mut new = Vec::new();
    let mut locked = false;
    for (index, node) in read.nodes.iter().enumerate() {
        let own = match files {
            Some(files) => KeyFiles::of(files, node),
            None => KeyFiles::default_names(),
        };
        if own.is_empty() {
            new.push(index);
            continue;
        }
        let file = |name: &str| json!(format!("{base}/{}/{name}", folder(node)));
        let mut lacks = Vec::new();
        let parts = [
            (&own.node, "nodeKeyFile", "node key"),
            (&own.account, "accountKeyFile", "account"),
            (&own.privacy, "keyFile", "privacy manager key"),
        ];
        for (name, option, what) in parts {
            match name {
                None => lacks.push(what),
                Some(name) if option == "keyFile" => privacy.own_option(index, option, file(name)),
                Some(name) => client.own_option(index, option, file(name)),
            }
        }
        match (&own.password, &own.account) {
            (Some(name), Some(_)) => client.own_option(index, "accountPasswordFile", file(name)),
            (None, Some(_)) => locked = true,
            (_, None) => {}
        }
        if !lacks.is_empty() {
            let message = format!(
                "{} gets a new {}: not found in {base}/{}",
                node.name,
                lacks.join(" and "),
                folder(node)
            );
            notes.warn(&format!("/nodes/{index}/Key_Dir"), &message, None);
        }
    }
    if new.len() == read.nodes.len() {
        notes.info(&format!(
            "no keys found in {base} for these nodes, so all nodes get new keys"
        ));
        return Vec::new();
    }
    notes.info(&kept_keys_message(base, locked));
    let votes = read.genesis.consensus != ConsensusKind::Raft;
    let late = votes && read.existing.genesis_file.is_some();
    for index in &new {
        let node = read.nodes.get(*index);
        let (name, folder) = node.map_or(("", ""), |node| (node.name.as_str(), folder(node)));
        let message = format!("{name} gets new keys: none found in {base}/{folder}");
        let hint = format!(
            "the node is not in the genesis file; to make it a validator, run: kubectl chain run add-validator validator={name}"
        );
        let path = format!("/nodes/{index}/Key_Dir");
        notes.warn(&path, &message, late.then_some(hint.as_str()));
    }
    if late { new } else { Vec::new() }
}

fn kept_keys_message(base: &str, locked: bool) -> String {
    let kept = format!("the nodes use the existing keys in {base}");
    if !locked {
        return kept;
    }
    format!(
        "{kept}; their accounts have an empty password, as in qubernetes; set accountPasswordFile to use another password"
    )
}

/// Compares the genesis file setting with the files on disk. Ignores the setting if its file does not exist yet. Reports a genesis file
/// that exists although the setting is missing.
pub fn check_genesis_file(read: &mut Qubernetes, found_keys: &FoundKeys, notes: &mut Notes) {
    let exists = found_keys
        .genesis
        .as_ref()
        .map(|found| found.files.is_some());
    match (&read.existing.genesis_file, exists) {
        (Some(file), Some(false)) => {
            notes.info(&format!(
                "{file} does not exist yet, so a new genesis file is generated"
            ));
            read.existing.genesis_file = None;
        }
        (None, Some(true)) => notes.info(&format!(
            "a new genesis file is generated; to keep the existing one, set `config: {{Genesis_File: {GENESIS_FILE}}}`"
        )),
        _ => {}
    }
}

fn folder(node: &NodeEntry) -> &str {
    node.key_dir.trim_start_matches("./").trim_end_matches('/')
}

/// The paths of a node's key files, relative to its directory. A missing file is `None`.
#[derive(Debug, Default)]
struct KeyFiles {
    node: Option<String>,
    account: Option<String>,
    privacy: Option<String>,
    password: Option<String>,
}

impl KeyFiles {
    /// Returns the file names that qubernetes uses.
    fn default_names() -> Self {
        let name = |name: &str| Some(name.to_owned());
        Self {
            node: name("nodekey"),
            account: name("acctkeyfile.json"),
            privacy: name("tm.key"),
            password: None,
        }
    }

    fn of(files: &BTreeMap<String, u64>, node: &NodeEntry) -> Self {
        let prefix = format!("{}/", folder(node));
        let own: Vec<(&str, u64)> = files
            .iter()
            .filter_map(|(path, size)| Some((path.strip_prefix(&prefix)?, *size)))
            .filter(|(_, size)| *size > 0)
            .collect();
        let find = |fits: &dyn Fn(&str) -> bool| {
            let found = own.iter().find(|(name, _)| fits(name));
            found.map(|(name, _)| (*name).to_owned())
        };
        // The client names account files by time and address, and stores them in `keystore/`.
        let account = |name: &str| {
            let name = name.strip_prefix("keystore/").unwrap_or(name);
            name.starts_with("UTC--") && !name.contains('/')
        };
        let is_text = |(name, size): &&(&str, u64)| *name == "password.txt" && *size > 1;
        Self {
            node: find(&|name| name == "nodekey"),
            account: find(&|name| name == "acctkeyfile.json")
                .or_else(|| find(&|name| name.starts_with("acctkey")))
                .or_else(|| find(&account)),
            privacy: find(&|name| name == "tm.key"),
            password: own.iter().find(is_text).map(|(name, _)| (*name).to_owned()),
        }
    }

    fn is_empty(&self) -> bool {
        self.node.is_none() && self.account.is_none() && self.privacy.is_none()
    }
}
