//! Converts `qubernetes.yaml` to a chain, or to a bundle of another party's nodes. Also exports the list of external nodes that a
//! qubernetes network needs to join this chain.
//!
//! Every ignored key is reported with its line and the reason. An unsupported setting is either rejected, or reported with an
//! alternative.

mod client;
mod consensus;
mod deployment;
mod external;
mod keys;
mod notes;
mod overlay;
mod privacy;
mod take_over;

use std::error::Error;

use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::{Blob, Convert, Diagnostics, Host, Topology, companion_files};
use quorum_formats::live_objects::LiveObjects;
use quorum_formats::qubernetes::{NodeEntry, Qubernetes, QubernetesError};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::{CLIENT, CONSENSUS, EXPLORER, MONITOR, PRIVACY, RELEASE, STACK};
use quorum_stack::convert::{Client, GENESIS_TOOL, static_nodes};
use serde_json::{Map, Value, json};

use self::keys::FoundKeys;
pub use self::keys::key_locations;
use self::notes::Notes;
use self::overlay::Overlay;
use self::take_over::take_over;

/// The name of the format.
pub const QUBERNETES: &str = "qubernetes";

/// Returns the format's descriptor entry, with the file names and keys that identify such a file.
pub fn formats() -> Vec<Format> {
    let names = [
        "qubernetes.yaml",
        "qubernetes.yml",
        "qubernetes.generate.yaml",
        "qubernetes-generated.yaml",
        "quick-start.yaml",
    ];
    // These YAML keys identify four kinds of file: the current schema, an export of external nodes, and the two variants of the schema
    // before 0.1.3.
    let keys = [
        "genesis nodes",
        "external_nodes",
        "quorum nodes",
        "quorum geth",
    ];
    vec![Format {
        name: QUBERNETES.to_owned(),
        detect: names.map(str::to_owned).to_vec(),
        keys: keys.map(str::to_owned).to_vec(),
        read: true,
        write: true,
    }]
}

/// Converts between chains and the files of qubernetes and other GoQuorum tools.
#[derive(Debug)]
pub struct Converter;

impl Convert for Converter {
    fn read(format: &str, mut files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        if [GENESIS_TOOL, static_nodes::STATIC_NODES].contains(&format) {
            return Client::GoQuorum.convert(format, files);
        }
        known(format)?;
        let mut found_keys = FoundKeys::new(companion_files::take_listing(&mut files));
        let mut texts = files
            .iter()
            .map(|file| {
                str::from_utf8(&file.bytes)
                    .map_err(|_| refuse(QUBERNETES, "", format!("{} is not UTF-8 text", file.name)))
            })
            .collect::<Result<Vec<_>, _>>()?;
        let mut live = LiveObjects::default();
        texts.retain(|text| !live.take(text));
        if !live.is_empty() {
            // Use the keys of the running nodes instead of any key files.
            found_keys = FoundKeys::default();
        }
        let (text, second) = match texts.as_slice() {
            [text] => (*text, None),
            [text, second] => (*text, Some(*second)),
            [] => return Err(refuse(QUBERNETES, "", "no input file")),
            _ => {
                let message = "too many files: expected qubernetes.yaml, plus nodes.yaml for the schema before 0.1.3";
                return Err(refuse(QUBERNETES, "", message));
            }
        };
        let (mut tree, mut notes) =
            if Qubernetes::is_external(text).map_err(|error| fault(&error))? {
                external::read(text)?
            } else {
                network(text, second, &found_keys)?
            };
        if !live.is_empty() {
            notes.extend(take_over(&mut tree, &live)?);
        }
        Ok((tree.to_string(), notes))
    }

    fn write(format: &str, all: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
        if format == static_nodes::STATIC_NODES {
            return static_nodes::write(all, host);
        }
        known(format)?;
        external::write(all, host)
    }
}

fn known(format: &str) -> Result<(), Diagnostics> {
    if format == QUBERNETES {
        return Ok(());
    }
    Err(refuse_with(
        "format",
        "",
        format!("unknown format {format}"),
        format!("supported formats: {QUBERNETES}, {GENESIS_TOOL}"),
    ))
}

/// Converts a parse error and all its causes to a diagnostic.
fn fault(error: &QubernetesError) -> Diagnostics {
    let mut message = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        message = format!("{message}: {inner}");
        cause = inner.source();
    }
    refuse(QUBERNETES, "", message)
}

/// Converts a network's file to the content of `chain.yaml`.
fn network(
    text: &str,
    second: Option<&str>,
    found_keys: &FoundKeys,
) -> Result<(Value, Diagnostics), Diagnostics> {
    let mut read = Qubernetes::parse_with_nodes(text, second).map_err(|error| fault(&error))?;
    if second.is_some() && !read.legacy {
        let message =
            "the file already lists its nodes; only the schema before 0.1.3 uses a second file";
        return Err(refuse(QUBERNETES, "", message));
    }
    let mut notes = Notes::new(text, &read).map_err(|error| fault(&error))?;
    keys::check_genesis_file(&mut read, found_keys, &mut notes);
    let mut client = client::service(&read, &mut notes)?;
    let mut privacy = privacy::service(&read, &mut notes)?;
    let consensus = consensus::service(&read, &mut client, &mut notes)?;
    let late = keys::use_existing_keys(&read, found_keys, &mut client, &mut privacy, &mut notes);

    let entries: Vec<Value> = read
        .nodes
        .iter()
        .enumerate()
        .map(|(index, node)| entry(node, index, &client, &privacy, late.contains(&index)))
        .collect();
    let mut services = Map::new();
    services.insert(CLIENT.to_owned(), client.base());
    services.insert(CONSENSUS.to_owned(), consensus);
    services.insert(PRIVACY.to_owned(), privacy.base());
    if let Some(explorer) = deployment::explorer(&read, &mut notes) {
        services.insert(EXPLORER.to_owned(), explorer);
    }
    if let Some(monitor) = deployment::monitor(&read, &mut notes) {
        services.insert(MONITOR.to_owned(), monitor);
    }
    let mut spec = json!({
        "stack": STACK, "release": RELEASE, "nodes": entries, "services": services,
        "options": deployment::options(&read, &mut notes),
        "storage": deployment::storage(&read, &mut notes),
        "expose": {"type": deployment::type_of(read.k8s.service)},
    });
    if let (Some(patch), Some(spec)) = (
        deployment::security(&read, &mut notes),
        spec.as_object_mut(),
    ) {
        spec.insert("patches".to_owned(), json!([patch]));
    }
    let mut metadata = Map::new();
    if let Some(namespace) = &read.k8s.namespace {
        metadata.insert("namespace".to_owned(), json!(namespace));
    }
    external::warn_of_external_nodes(&read, &mut notes);
    deployment::rest(&read, &mut notes);
    Ok((
        json!({"metadata": metadata, "spec": spec}),
        notes.into_diagnostics(),
    ))
}

/// Builds the entry of the node at `index`. The parameter `late` is true if the node is not a validator in the genesis file, and must be
/// voted in.
fn entry(node: &NodeEntry, index: usize, client: &Overlay, privacy: &Overlay, late: bool) -> Value {
    let mut entry = json!({"name": node.name});
    if let (true, Some(entry)) = (late, entry.as_object_mut()) {
        entry.insert("options".to_owned(), json!({"validator": false}));
    }
    let mut services = Map::new();
    for (role, overlay) in [(CLIENT, client), (PRIVACY, privacy)] {
        services.extend(overlay.overrides(index).map(|over| (role.to_owned(), over)));
    }
    if let (false, Some(entry)) = (services.is_empty(), entry.as_object_mut()) {
        entry.insert("services".to_owned(), Value::Object(services));
    }
    entry
}

#[cfg(test)]
mod tests;
