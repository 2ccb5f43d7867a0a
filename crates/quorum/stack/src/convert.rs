//! Converts the files of Besu's `generate-blockchain-config` and of quorum-genesis-tool to a chain.
//!
//! The converter never reads a key. It receives the paths of the key files, and writes them into file options.

mod besu_config;
mod besu_folder;
mod genesis;
mod genesis_tool;
mod recognized;
pub mod static_nodes;
mod unread_keys;

use chain_plugin_sdk::descriptor::{CompanionLocation, Format};
use chain_plugin_sdk::{Blob, Diagnostic, Diagnostics, Severity, companion_files, warning};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::{CLIENT, EVM, STACK};
use serde_json::{Value, json};

use self::recognized::{BEVEL, HELM_VALUES};

/// The input file of `besu operator generate-blockchain-config`.
const BESU_CONFIG: &str = "besu-config";
/// The output folder of `besu operator generate-blockchain-config`.
const BESU_FOLDER: &str = "besu-network-files";
/// The output folder of quorum-genesis-tool.
pub const GENESIS_TOOL: &str = "quorum-genesis-tool";

/// The code of all diagnostics.
const CODE: &str = "convert";

/// The client that runs a converted chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Client {
    /// Besu, in the stack `evm`.
    Besu,
    /// GoQuorum, in the stack `quorum`.
    GoQuorum,
}

impl Client {
    fn name(self) -> &'static str {
        match self {
            Self::Besu => "Besu",
            Self::GoQuorum => "GoQuorum",
        }
    }

    fn stack(self) -> &'static str {
        match self {
            Self::Besu => EVM,
            Self::GoQuorum => STACK,
        }
    }

    /// Returns the file formats that this client's stack reads or writes. If a folder has files of several formats, the host uses the
    /// format that is listed first.
    pub fn formats(self) -> Vec<Format> {
        let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let format = |name: &str, detect: &[&str], keys: &[&str], read| Format {
            name: name.to_owned(),
            detect: owned(detect),
            keys: owned(keys),
            read,
            write: false,
        };
        let tool = format(GENESIS_TOOL, &genesis_tool::FILES, &[], true);
        let static_nodes = Format {
            write: true,
            ..format(static_nodes::STATIC_NODES, &[], &["[]=enode://"], true)
        };
        if self == Self::GoQuorum {
            return vec![tool, static_nodes];
        }
        let config_files = ["qbftConfigFile.json", "ibftConfigFile.json"];
        let genesis_keys = ["config alloc", "config extraData", "config gasLimit"];
        vec![
            format(BESU_CONFIG, &config_files, &["genesis blockchain"], true),
            tool,
            format(BESU_FOLDER, &[], &genesis_keys, true),
            format(BEVEL, &[], &recognized::BEVEL_KEYS, false),
            format(HELM_VALUES, &[], &recognized::HELM_KEYS, false),
            static_nodes,
        ]
    }

    /// Returns where the host must look for the key files that accompany each of the [`formats`](Self::formats).
    pub fn key_locations(self) -> Vec<CompanionLocation> {
        let mut all = genesis_tool::LOCATIONS
            .map(|location| (GENESIS_TOOL, location))
            .to_vec();
        if self == Self::Besu {
            all.push((BESU_CONFIG, besu_config::GENERATED_KEYS));
            all.push((BESU_FOLDER, besu_folder::KEYS));
        }
        let location = |(format, usual): (&str, &str)| CompanionLocation {
            format: format.to_owned(),
            named: Vec::new(),
            usual: usual.to_owned(),
        };
        all.into_iter().map(location).collect()
    }

    /// Converts files that have one of the [`formats`](Self::formats). If the files suit both Besu and GoQuorum, the chain uses the client
    /// `self`.
    pub fn convert(
        self,
        format: &str,
        mut files: Vec<Blob>,
    ) -> Result<(String, Diagnostics), Diagnostics> {
        let locations = companion_files::take_listing(&mut files).unwrap_or_default();
        let listing: Listing = locations
            .into_iter()
            .filter_map(|location| location.files)
            .flatten()
            .collect();
        let mut notes = Notes::default();
        if format == static_nodes::STATIC_NODES {
            let bundle = static_nodes::read(&files, self, &mut notes)?;
            return Ok((bundle.to_string(), notes.0));
        }
        let spec = match format {
            GENESIS_TOOL => genesis_tool::read(&files, &listing, self, &mut notes)?,
            BESU_CONFIG => besu_config::read(single(&files)?, &listing, &mut notes)?,
            BESU_FOLDER => besu_folder::read(single(&files)?, &listing, &mut notes)?,
            BEVEL => return Err(recognized::bevel(first(&files)?)),
            HELM_VALUES => return Err(recognized::helm_values(first(&files)?)),
            _ => return Err(refuse("format", "", format!("unknown format {format}"))),
        };
        Ok((json!({"spec": spec}).to_string(), notes.0))
    }
}

/// The sizes of the files that accompany the converted file, such as key files. Each map key is a path relative to the searched folder.
type Listing = std::collections::BTreeMap<String, u64>;

fn text(file: &Blob) -> Result<&str, Diagnostics> {
    str::from_utf8(&file.bytes)
        .map_err(|_| refuse(CODE, "", format!("{} is not UTF-8 text", file.name)))
}

fn first(files: &[Blob]) -> Result<&str, Diagnostics> {
    text(
        files
            .first()
            .ok_or_else(|| refuse(CODE, "", "no input file"))?,
    )
}

fn single(files: &[Blob]) -> Result<&Blob, Diagnostics> {
    match files {
        [file] => Ok(file),
        [] => Err(refuse(CODE, "", "no input file")),
        [one, other, ..] => Err(refuse_with(
            CODE,
            "",
            format!("expected one file, found {} and {}", one.name, other.name),
            "pass only the file that describes the network",
        )),
    }
}

/// The entry of a node in `spec.nodes`.
fn node(name: &str, is_validator: bool, client_options: &Value) -> Value {
    let services = json!({CLIENT: {"options": client_options}});
    if is_validator {
        json!({"name": name, "services": services})
    } else {
        json!({"name": name, "options": {"validator": false}, "services": services})
    }
}

/// Joins names for a message. Long names and long lists are cut.
fn list(names: &[impl AsRef<str>]) -> String {
    const MAX_NAMES: usize = 20;
    const MAX_CHARS: usize = 80;
    let shown = names.iter().take(MAX_NAMES);
    let cut = shown.map(|name| name.as_ref().chars().take(MAX_CHARS).collect::<String>());
    let text = cut.collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_NAMES) {
        0 => text,
        more => format!("{text} and {more} more"),
    }
}

/// The warnings and notes of a conversion.
#[derive(Debug, Default)]
struct Notes(Diagnostics);

impl Notes {
    fn warn(&mut self, message: impl Into<String>) {
        self.0.push(warning(CODE, "", message));
    }

    fn warn_with(&mut self, message: impl Into<String>, hint: impl Into<String>) {
        self.0.push(warning(CODE, "", message).hint(hint));
    }

    fn info(&mut self, message: impl Into<String>) {
        self.0.push(Diagnostic {
            severity: Severity::Info,
            ..warning(CODE, "", message)
        });
    }

    /// Adds a warning that the settings or files in `names` have no effect. Does nothing if `names` is empty.
    fn no_effect(&mut self, names: &[impl AsRef<str>], reason: &str) {
        let verb = match names.len() {
            0 => return,
            1 => "has",
            _ => "have",
        };
        self.warn(format!("{} {verb} no effect: {reason}", list(names)));
    }
}
