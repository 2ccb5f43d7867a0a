//! Converts the files of Fabric's tools to a chain: cryptogen's `crypto-config.yaml`, configtxgen's `configtx.yaml`, or both. [`fablo`]
//! converts Fablo's file.
//!
//! `crypto-config.yaml` lists the nodes and users of each organization, and `configtx.yaml` describes channels.
//! Existing private keys are found by [`key_folder`] and imported by the MSP plugin.
//! Each YAML key that has no effect produces a note with its file, line and reason.
//! An unsupported setting is either rejected, or replaced by a supported one and reported in a note.

mod capabilities;
mod configtx;
mod crypto;
mod fablo;
mod helm;
pub mod key_folder;
mod label;
mod naming;
mod network;
mod notes;
mod ordering;
mod org;
mod peers;
mod place;
mod policies;
mod template;

use chain_plugin_sdk::companion_files::take_listing;
use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::{Blob, Convert, Diagnostics};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{Release, STACK, role};
use plugin_yaml::Node;
use serde_json::{Map, Value, json};

use self::configtx::Configtx;
use self::key_folder::KeyFolder;
use self::notes::Notes;
use self::place::Place;

/// The format name of cryptogen's file.
pub const CRYPTO_CONFIG: &str = "crypto-config";
/// The format name of configtxgen's file.
pub const CONFIGTX: &str = "configtx";
/// The format of Fablo.
pub const FABLO: &str = "fablo";

/// The maximum number of input files.
const MOST_FILES: usize = 100;

/// Returns the supported formats, for the plugin's descriptor.
pub fn formats() -> Vec<Format> {
    let format = |name: &str, files: &[&str], keys: &[&str]| Format {
        name: name.to_owned(),
        detect: files.iter().map(|file| (*file).to_owned()).collect(),
        keys: keys.iter().map(|key| (*key).to_owned()).collect(),
        read: true,
        write: false,
    };
    vec![
        format(
            CRYPTO_CONFIG,
            &["crypto-config.yaml", "crypto-config.yml", "cryptogen.yaml"],
            &["OrdererOrgs", "PeerOrgs"],
        ),
        format(
            CONFIGTX,
            &["configtx.yaml", "configtx.yml"],
            &["Organizations Profiles"],
        ),
        format(
            FABLO,
            &["fablo-config.json", "fablo-config.yaml", "fablo-config.yml"],
            &["global orgs channels", "networkSettings orgs channels"],
        ),
        helm::format(),
    ]
}

/// Converts the files of other Fabric tools to a chain file.
#[derive(Debug)]
pub struct Converter;

impl Convert for Converter {
    fn read(format: &str, mut files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        let keys = KeyFolder::find(take_listing(&mut files).unwrap_or_default())?;
        if format == helm::NAME {
            return Err(helm::refusal());
        }
        if ![CRYPTO_CONFIG, CONFIGTX, FABLO].contains(&format) {
            let message = format!("unknown format {format}");
            let hint = format!("supported formats: {CRYPTO_CONFIG}, {CONFIGTX}, {FABLO}");
            return Err(refuse_with("format", "", message, hint));
        }
        if files.is_empty() {
            return Err(refuse(format, "", "no input file was given"));
        }
        if files.len() > MOST_FILES {
            let message = format!("too many files: the limit is {MOST_FILES}");
            return Err(refuse(format, "", message));
        }
        let mut trees = Vec::with_capacity(files.len());
        for file in &files {
            let text = str::from_utf8(&file.bytes).map_err(|_| {
                refuse(
                    format,
                    "",
                    format!("{} is not a UTF-8 text file", file.name),
                )
            })?;
            let tree = Node::parse(text)
                .map_err(|why| refuse(format, "", format!("{} {why}", file.name)))?;
            trees.push(tree);
        }
        let names = files.into_iter().map(|file| file.name).collect();
        let (tree, notes) = if format == FABLO {
            fablo_chain(&trees, Notes::new(names))?
        } else {
            chain(&trees, keys.as_ref(), Notes::new(names))?
        };
        Ok((tree.to_string(), notes))
    }
}

/// Converts one Fablo file to a chain.
fn fablo_chain(trees: &[Node], mut notes: Notes) -> Result<(Value, Diagnostics), Diagnostics> {
    let [tree] = trees else {
        let message = "a Fablo file describes a whole network; convert one file at a time";
        return Err(refuse(FABLO, "", message));
    };
    let root = Place::root(0, tree);
    let spec = fablo::read(&root, &mut notes)?;
    notes.report_unread(&root);
    Ok((json!({"metadata": {}, "spec": spec}), notes.done()))
}

/// Builds one chain from all files. Detects the format of each file from its YAML keys.
fn chain(
    trees: &[Node],
    keys: Option<&KeyFolder>,
    mut notes: Notes,
) -> Result<(Value, Diagnostics), Diagnostics> {
    let roots: Vec<Place<'_>> = trees
        .iter()
        .enumerate()
        .map(|(file, node)| Place::root(file, node))
        .collect();
    let mut crypto = Vec::new();
    let mut channels: Option<&Place<'_>> = None;
    for root in &roots {
        let has = |key: &str| root.get(key).is_some();
        if has("OrdererOrgs") || has("PeerOrgs") {
            crypto.extend(self::crypto::read(root, &mut notes)?);
        } else if has("Profiles") || has("Organizations") {
            if channels.replace(root).is_some() {
                let message = "more than one configtx.yaml was given; a chain uses only one";
                return Err(notes.refuse(root, message, ""));
            }
        } else {
            let message = "unrecognized file: expected crypto-config.yaml (OrdererOrgs, PeerOrgs) or configtx.yaml (Organizations, Profiles)";
            return Err(notes.refuse(root, message, ""));
        }
    }
    let tx = match channels {
        Some(root) => configtx::read(root, &crypto, &mut notes)?,
        None => Configtx::default(),
    };
    let orgs = network::orgs(&crypto, &tx, keys, &mut notes);
    if orgs.entries.is_empty() {
        let message = "no organization to convert";
        let root = roots.first().ok_or_else(Diagnostics::new)?;
        return Err(notes.refuse(
            root,
            message,
            "list organizations in the files, and refer to them in a profile",
        ));
    }
    let channels = of_profiles(&tx, &orgs, &mut notes);
    if channels.is_empty() {
        notes.inform_about_all(
            "the chain has no channel; add one under `channels` or with `--channel NAME`",
        );
    }
    notes.inform_about_all(
        &match keys {
Some(keys) => format!("keys and certificates are imported from {}/; each channel starts with an empty ledger, unless you set its `block`", keys.name),
None => "new keys and certificates will be generated, unless you import a folder with --msp-import".to_owned(),
}
    );
    for root in &roots {
        notes.report_unread(root);
    }
    let spec = spec(&tx, keys, orgs.entries, channels);
    Ok((json!({"metadata": {}, "spec": spec}), notes.done()))
}

/// Converts the profiles in `configtx.yaml` to channel entries for the chain file. Omits member organizations that have no peers.
fn of_profiles(tx: &Configtx<'_>, orgs: &network::Orgs, notes: &mut Notes) -> Vec<Value> {
    let mut all = Vec::new();
    for channel in &tx.channels {
        let mut members = Vec::new();
        for id in &channel.orgs {
            if let Some(name) = orgs.with_peers.get(*id) {
                members.push(name.as_str());
            } else {
                let reason = format!("{id} has no peers, so it is not added to the channel");
                notes.warn(&channel.place, &reason, "");
            }
        }
        if members.is_empty() {
            let reason = "skipped: the profile has no organization with peers";
            notes.warn(&channel.place, reason, "");
            continue;
        }
        let mut entry = json!({"name": channel.name, "orgs": members});
        if let (false, Some(map)) = (channel.policies.is_empty(), entry.as_object_mut()) {
            map.insert("policies".to_owned(), json!(channel.policies));
        }
        all.push(entry);
    }
    all
}

fn spec(
    tx: &Configtx<'_>,
    keys: Option<&KeyFolder>,
    orgs: Vec<Value>,
    channels: Vec<Value>,
) -> Value {
    let mut spec = Map::new();
    let mut put = |key: &str, value: Value| {
        spec.insert(key.to_owned(), value);
    };
    put("stack", json!(STACK));
    if let Some(release) = tx.release {
        put("release", json!(release.name()));
    }
    let mut options = configtx::options(tx);
    if tx.release != Some(Release::V1_4) {
        options.remove("consortium");
    }
    if !options.is_empty() {
        put("options", Value::Object(options));
    }
    put("orgs", Value::Array(orgs));
    if !channels.is_empty() {
        put("channels", Value::Array(channels));
    }
    let mut services = Map::new();
    if let Some(keys) = keys {
        services.insert(
            role::MSP.to_owned(),
            json!({"options": {"import": keys.path}}),
        );
    }
    if let Some(ordering) = &tx.ordering {
        services.insert(role::ORDERER.to_owned(), ordering.service.clone());
        if let Some(brokers) = ordering.brokers {
            let plugin = json!({"plugin": "kafka_zookeeper"});
            services.insert(role::KAFKA.to_owned(), plugin);
            put("kafkas", json!(brokers));
        }
    }
    if !services.is_empty() {
        put("services", Value::Object(services));
    }
    Value::Object(spec)
}

#[cfg(test)]
#[path = "tests/convert.rs"]
mod tests;
