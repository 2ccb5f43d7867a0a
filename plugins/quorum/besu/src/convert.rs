//! Reads the files of a Besu network that runs without kubectl-chain: a node's `config.toml`, and the live objects of Consensys' charts.

mod chart;
mod config_file;
mod permissions;
#[cfg(test)]
mod tests;
mod translation;

use std::net::IpAddr;

use chain_plugin_sdk::descriptor::Format;
use chain_plugin_sdk::{Blob, Convert, Diagnostics, Host, Topology, warning};
use quorum_formats::besu_releases;
use quorum_formats::live_objects::LiveObjects;
use quorum_service::fault::{info, refuse, refuse_with};
use quorum_service::rpc_policy::{self, APPLICATION_APIS};
use quorum_service::{CLIENT, EVM};
use serde_json::{Map, Value, json};

use self::permissions::{Enforced, Lists};
use self::translation::Translation;
use crate::Besu;
use crate::settings::{PRICE_BUMP, Setting, Settings};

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
        let mut texts = texts.collect::<Result<Vec<_>, _>>()?;
        let lists = texts.iter().filter_map(|text| Lists::parse(text));
        let lists = lists.reduce(Lists::join);
        texts.retain(|text| Lists::parse(text).is_none());
        // The host names the format of the first file, which can be the permissions file.
        let has_objects = texts.iter().any(|text| LiveObjects::default().take(text));
        let format = if has_objects { CHART } else { format };
        let (chain, notes) = match (format, texts.as_slice()) {
            (CHART, _) => chart::read(&texts, lists.as_ref())?,
            (CONFIG_FILE, [] | [_]) => {
                settings_of(texts.first().copied(), &lists.unwrap_or_default())?
            }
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

/// Converts a configuration file, a permissions file, or both. The result is partial, so the host adds it to a chain file if the user
/// passes one.
fn settings_of(text: Option<&str>, lists: &Lists) -> Result<(Value, Diagnostics), Diagnostics> {
    let settings = config_file::read(text.unwrap_or_default());
    let mut settings = Settings(settings.map_err(|reason| refuse(CODE, "", reason))?);
    let enforced = match text {
        Some(_) => Enforced::of(&settings),
        None => Enforced {
            accounts: !lists.accounts.is_empty(),
            nodes: !lists.nodes.is_empty(),
        },
    };
    if text.is_none() && !enforced.accounts && !enforced.nodes {
        let message = "the permissions file lists no accounts and no nodes";
        return Err(refuse(CODE, "", message));
    }
    let has_bump = settings.has(PRICE_BUMP);
    settings.0.retain(|setting| setting.flag != PRICE_BUMP);
    let (mut translation, mut options) = (Translation::of(&settings.0), Map::new());
    let mut notes = enforced.convert(lists, &mut options);
    notes.extend(has_bump.then(|| {
        let message = format!(
            "ignoring {PRICE_BUMP}: Besu rejects it with a zero base fee, which new chains have"
        );
        warning(CODE, "", message)
            .hint("if your genesis file has no `zeroBaseFee`, add the flag to `extraArgs`")
    }));
    translation.remove_replaced(&options);
    translation.options.extend(options);
    notes.extend(translation.notes());
    let client = json!({"plugin": "besu", "options": translation.options});
    let mut spec = json!({"stack": EVM, "services": {CLIENT: client}});
    let mut apis = APPLICATION_APIS.map(str::to_owned).to_vec();
    let listed = served_apis(&settings, "http").into_iter();
    apis.extend(
        listed.filter(|api| !is_administrative(api) && !APPLICATION_APIS.contains(&api.as_str())),
    );
    if let Some(fields) = spec
        .as_object_mut()
        .filter(|_| apis.len() > APPLICATION_APIS.len())
    {
        fields.insert("options".to_owned(), json!({rpc_policy::APIS: apis}));
    }
    Ok((json!({"partial": true, "spec": spec}), notes))
}

/// Returns the namespaces that a node serves to other hosts over a `protocol`, which is `http` or `ws`.
fn served_apis(settings: &Settings, protocol: &str) -> Vec<String> {
    let flag = |name: &str| format!("rpc-{protocol}-{name}");
    let host = settings
        .get(&flag("host"))
        .map_or("localhost", Setting::text);
    let is_local = host == "localhost"
        || host
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback());
    if is_local || settings.switch(&flag("enabled")) != Some(true) {
        return Vec::new();
    }
    let listed = settings
        .get(&flag("api"))
        .map_or("ETH,NET,WEB3", Setting::text);
    let names = listed.split(',').map(str::trim);
    let names = names.filter(|name| {
        !name.is_empty() && besu_releases::removal(&flag("api"), Some(name)).is_none()
    });
    names.map(str::to_lowercase).collect()
}

fn is_administrative(api: &str) -> bool {
    rpc_policy::ADMIN_APIS.contains(&api)
}
