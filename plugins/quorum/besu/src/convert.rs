//! Reads the files of a Besu network that runs without kubectl-chain: a node's `config.toml`, and the live objects of Consensys' charts.

mod chart;
mod config_file;
#[cfg(test)]
mod tests;
mod translation;

use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::{Blob, Convert, Diagnostics, Host, Topology};
use quorum_service::fault::{info, refuse, refuse_with};
use quorum_service::{CLIENT, EVM};
use serde_json::{Value, json};

use self::translation::Translation;
use crate::Besu;

/// A node's configuration file.
const CONFIG_FILE: &str = "besu-toml";
/// The output of `kubectl get` for the charts `besu-genesis` and `besu-node`.
const CHART: &str = "besu-chart";

/// The code of all diagnostics.
const CODE: &str = "convert";

/// The formats for the descriptor.
pub fn formats() -> Vec<Format> {
    let format = |name: &str, keys: &[&str]| Format {
        name: name.to_owned(),
        detect: Vec::new(),
        keys: keys.iter().map(|key| (*key).to_owned()).collect(),
        read: true,
        write: false,
    };
    vec![
        format(CONFIG_FILE, &config_file::KEYS),
        format(CHART, &chart::KEYS),
    ]
}

impl Convert for Besu {
    fn read(format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        let texts = files.iter().map(|file| {
            let text = str::from_utf8(&file.bytes);
            text.map_err(|_| refuse(CODE, "", format!("{} is not UTF-8 text", file.name)))
        });
        let texts = texts.collect::<Result<Vec<_>, _>>()?;
        let (chain, notes) = match (format, texts.as_slice()) {
            (CHART, _) => chart::read(&texts)?,
            (CONFIG_FILE, [text]) => settings_of(text)?,
            (CONFIG_FILE, _) => {
                return Err(refuse_with(
                    CODE,
                    "",
                    "expected one Besu configuration file, and optionally a chain file",
                    "pass the file with the settings of all nodes; set a genesis file with `--client-genesis FILE`, and the \
                     differences of a node in `nodes[].services.client`",
                ));
            }
            _ => return Err(refuse(CODE, "", format!("unknown format {format}"))),
        };
        Ok((chain.to_string(), notes))
    }

    fn write(format: &str, _: Topology, _: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
        Err(refuse(CODE, "", format!("cannot write {format}")))
    }
}

/// Converts a configuration file. The result is partial, so the host adds it to a chain file if the user passes one.
fn settings_of(text: &str) -> Result<(Value, Diagnostics), Diagnostics> {
    let settings = config_file::read(text).map_err(|reason| refuse(CODE, "", reason))?;
    let translation = Translation::of(&settings);
    let client = json!({"plugin": "besu", "options": translation.options});
    let chain = json!({"partial": true, "spec": {"stack": EVM, "services": {CLIENT: client}}});
    Ok((chain, translation.notes()))
}
