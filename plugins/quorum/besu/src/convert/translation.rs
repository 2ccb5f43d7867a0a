//! Turns the settings of a node that runs elsewhere into options and `extraArgs`.
//!
//! The translation never fails. Unusable settings go to `extraArgs`. A later check of `extraArgs` knows the Besu version, and reports all
//! mistakes at once.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::schema::MAX_SAFE_INTEGER;
use chain_plugin_sdk::{Diagnostics, warning};
use quorum_formats::besu_releases::{self, LEGACY_FLAG, Removal};
use serde_json::{Map, Value, json};

use super::{CODE, info};
use crate::arguments::reserved;
use crate::settings::{ACCOUNTS_FILE, NODES_FILE, Setting, Settings, canonical};

/// The Besu settings for network addresses and file paths. They are not converted, because a pod needs different values.
const OF_THE_POD: [&str; 15] = [
    "data-path",
    "discovery-enabled",
    "graphql-http-host",
    "host-allowlist",
    "host-whitelist",
    "metrics-host",
    "nat-method",
    "p2p-enabled",
    "p2p-host",
    "p2p-interface",
    "rpc-http-enabled",
    "rpc-http-host",
    "rpc-ws-host",
    "xdns-enabled",
    "xdns-update-enabled",
];

/// The features whose settings Besu reads only with the flag `FEATURE-enabled`.
const OPTIONAL: [&str; 7] = [
    ACCOUNTS_FILE,
    NODES_FILE,
    "graphql-tls",
    "rpc-http-authentication",
    "rpc-http-tls",
    "rpc-ws-authentication",
    "rpc-ws-ssl",
];

/// Why a setting is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Omission {
    /// The chain sets this setting itself.
    Managed,
    /// The setting selects a port that differs from the chain's port.
    OtherPort,
    /// The setting has no effect on a private network, or belongs to a disabled feature.
    NoEffect,
    Genesis,
    NodeKey,
    NodeList,
}

/// The result of translating Besu settings into the client's options.
#[derive(Debug, Default)]
pub struct Translation {
    /// The client's options, including `extraArgs`.
    pub options: Map<String, Value>,
    /// The names of the settings that are left out.
    pub omitted: BTreeMap<Omission, BTreeSet<String>>,
    /// The names of the settings in `extraArgs` that name a file or a folder.
    pub paths: BTreeSet<String>,
    /// The enabled features that a chain cannot run.
    pub unsupported: Vec<&'static str>,
    passed: Vec<String>,
}

impl Translation {
    /// Converts Besu settings to plugin options. `settings` must be sorted by precedence.
    pub fn of(settings: &[Setting]) -> Self {
        let (all, reserved) = (Settings(settings.to_vec()), reserved());
        let (mut result, mut arguments) = (Self::default(), Vec::new());
        let features = [
            ("rpc-http-authentication", "RPC authentication"),
            ("rpc-http-tls", "TLS for RPC"),
        ]
        .into_iter();
        result.unsupported = features
            .filter_map(|(flag, name)| all.enables(flag).then_some(name))
            .collect();
        let mut seen = BTreeSet::new();
        for setting in settings.iter().filter(|setting| seen.insert(&setting.flag)) {
            let name = setting.name.trim_start_matches('-').to_owned();
            // The module `permissions` converts these settings, and reports the result.
            if setting.flag.starts_with(NODES_FILE) && all.enables(NODES_FILE)
                || setting.flag == ACCOUNTS_FILE && all.enables(ACCOUNTS_FILE)
            {
                continue;
            }
            if let Some(omission) = omission(setting, &all, &reserved) {
                result.omitted.entry(omission).or_default().insert(name);
                continue;
            }
            if let Some((option, value)) = option(setting) {
                result.options.insert(option.to_owned(), value);
                continue;
            }
            let is_removed =
                |item: &&str| besu_releases::removal(&setting.flag, Some(item)).is_some();
            let (removed, kept): (Vec<&str>, Vec<&str>) = setting.items().partition(is_removed);
            for item in &removed {
                let names = result.omitted.entry(Omission::NoEffect).or_default();
                names.insert(format!("{name}={item}"));
            }
            let value = match (removed.is_empty(), kept.is_empty()) {
                (true, _) => setting.text().to_owned(),
                (false, false) => kept.join(","),
                (false, true) => continue,
            };
            arguments.push(format!("--{}={value}", flag_name(setting)));
            if is_path(&setting.flag) {
                result.paths.insert(name.clone());
            }
            result.passed.push(name);
        }
        if !arguments.is_empty() {
            arguments.sort();
            result.options.insert("extraArgs".into(), arguments.into());
        }
        result
    }

    /// Removes the arguments that the chain-wide `options` replace.
    pub fn remove_replaced(&mut self, options: &Map<String, Value>) {
        let accounts = format!("{ACCOUNTS_FILE}-enabled");
        for (option, flag) in [
            ("allowedAccounts", accounts.as_str()),
            ("permissioned", "max-peers"),
        ] {
            if options.contains_key(option) && self.remove(flag) && flag != accounts {
                let names = self.omitted.entry(Omission::NoEffect).or_default();
                names.insert(flag.to_owned());
            }
        }
    }

    /// Removes a flag from `extraArgs`, and returns whether it was there.
    fn remove(&mut self, flag: &str) -> bool {
        let Some(Value::Array(mut arguments)) = self.options.remove("extraArgs") else {
            return false;
        };
        let is_flag = |text: &str| canonical(text.split('=').next().unwrap_or_default()) == flag;
        let count = arguments.len();
        arguments.retain(|argument| !argument.as_str().is_some_and(is_flag));
        self.passed.retain(|name| !is_flag(name));
        let was_there = arguments.len() < count;
        if !arguments.is_empty() {
            self.options.insert("extraArgs".into(), arguments.into());
        }
        was_there
    }

    /// Returns notes that list each setting that was not converted to an option.
    pub fn notes(&self) -> Diagnostics {
        let mut notes = Diagnostics::new();
        for (omission, names) in &self.omitted {
            let (reason, hint) = match omission {
                Omission::Managed => ("the chain sets addresses, ports and paths itself", None),
                Omission::OtherPort => (
                    "nodes use Besu's default ports",
                    Some("to publish other ports, use `expose`"),
                ),
                Omission::NoEffect => ("no effect on this network", None),
                Omission::Genesis => (
                    "the path belongs to another computer",
                    Some("to keep the network, pass its genesis file with `--client-genesis FILE`"),
                ),
                Omission::NodeKey => (
                    "each node has its own key",
                    Some("to keep a key, set `nodeKeyFile` in `nodes[].services.client.options`"),
                ),
                Omission::NodeList => (
                    "the chain lists its own nodes",
                    Some("to add other nodes, pass the list with `--client-bootnodes FILE`"),
                ),
            };
            let note = warning(CODE, "", format!("ignoring {}: {reason}", join(names)));
            notes.push(match hint {
                Some(hint) => note.hint(hint),
                None => note,
            });
        }
        for feature in &self.unsupported {
            let message = format!(
                "the configuration file enables Besu's {feature}, which a chain does not support"
            );
            notes.push(warning(CODE, "", message).hint(PROXY_HINT));
        }
        if !self.paths.is_empty() {
            let message = format!("the pods do not have the files of {}", join(&self.paths));
            notes.push(warning(CODE, "", message).hint(MOUNT_HINT));
        }
        if !self.passed.is_empty() {
            notes.push(info(
                CODE,
                format!(
                    "kept in `extraArgs`: {}; to remove one, edit the configuration file",
                    join(&self.passed)
                ),
            ));
        }
        notes
    }
}

/// The hint that is shown when a setting refers to a file.
pub const MOUNT_HINT: &str = "mount each file with a patch";

/// The alternative to Besu's own authentication and TLS.
const PROXY_HINT: &str = "remove its settings from the file; the chain's RPC proxy checks API keys, and an Ingress provides TLS: see docs/guides/evm.md#expose-json-rpc";

pub fn join<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let names = names.into_iter().map(String::as_str);
    names.collect::<Vec<_>>().join(", ")
}

/// Returns the flag name for a setting. Flags are case-sensitive, but a variable's name does not show the case. Only the `X` of
/// experimental flags is a capital.
fn flag_name(setting: &Setting) -> String {
    match setting.flag.strip_prefix('x') {
        _ if !setting.is_variable() && setting.name.len() > 2 => {
            setting.name.trim_start_matches('-').to_owned()
        }
        Some(rest) => format!("X{rest}"),
        None => setting.flag.clone(),
    }
}

/// Returns whether a flag is left out whatever its value, because it describes the old pod or its Service.
pub fn is_of_the_pod(flag: &str) -> bool {
    OF_THE_POD.contains(&flag) || flag == "xnat-kube-service-name"
}

fn is_path(flag: &str) -> bool {
    let mut endings = ["-file", "-path", "-dir", "-directory"].into_iter();
    endings.any(|ending| flag.ends_with(ending))
}

fn omission(setting: &Setting, all: &Settings, reserved: &Value) -> Option<Omission> {
    let flag = setting.flag.as_str();
    let accepted = reserved.pointer(&format!("/--{flag}/values"));
    let mut accepted = accepted.and_then(Value::as_array).into_iter().flatten();
    let is_on = |feature: Removal| {
        all.0.iter().any(|other| {
            besu_releases::removal(&other.flag, None).is_some_and(|(_, of)| of == feature)
                && other.flag.ends_with("-enabled")
                && all.switch(&other.flag) == Some(true)
        })
    };
    // Omit all settings of a disabled feature, including its `-enabled` flag. That flag would override the option `allowedAccounts`.
    let mut features = OPTIONAL.into_iter();
    let is_unused = features.any(|feature| flag.starts_with(feature) && !all.enables(feature))
        || (flag.starts_with("rpc-ws-") && is_path(flag) && !all.enables("rpc-ws"));
    match (flag, besu_releases::removal(flag, None)) {
        ("genesis-file", _) => Some(Omission::Genesis),
        ("node-private-key-file", _) => Some(Omission::NodeKey),
        ("static-nodes-file", _) => Some(Omission::NodeList),
        _ if OF_THE_POD.contains(&flag) => Some(Omission::Managed),
        _ if accepted
            .clone()
            .take(1)
            .any(|value| value == setting.text()) =>
        {
            Some(Omission::Managed)
        }
        _ if flag.ends_with("-port") && accepted.next().is_some() => Some(Omission::OtherPort),
        (_, Some((_, Removal::Harmless))) => Some(Omission::NoEffect),
        (_, Some((_, feature @ Removal::Unsupported(_)))) => {
            (!is_on(feature)).then_some(Omission::NoEffect)
        }
        _ => (is_unused || setting.text().is_empty()).then_some(Omission::NoEffect),
    }
}

/// Returns the option that has the effect of a setting.
fn option(setting: &Setting) -> Option<(&'static str, Value)> {
    let lower = setting.text().to_lowercase();
    let number = || {
        lower
            .parse()
            .ok()
            .filter(|number: &u64| *number <= MAX_SAFE_INTEGER)
    };
    let switch = || lower.parse::<bool>().ok();
    let one_of = |values: &[&str]| values.contains(&lower.as_str()).then(|| json!(lower));
    Some(match setting.flag.as_str() {
        "bootnodes" => ("bootnodes", setting.items().collect()),
        "data-storage-format" => ("storageFormat", one_of(&["forest", "bonsai"])?),
        "graphql-http-enabled" => ("graphql", switch()?.into()),
        "logging" => (
            "logging",
            one_of(&["off", "error", "warn", "info", "debug", "trace"])?,
        ),
        "metrics-enabled" => ("metrics", switch()?.into()),
        "min-gas-price" => ("minGasPrice", number()?.into()),
        "network-id" => ("networkId", number()?.into()),
        "profile" if lower == "enterprise" || lower == "private" => {
            ("profile", "enterprise".into())
        }
        "rpc-http-cors-origins" if lower != "none" => ("corsOrigins", setting.text().into()),
        "rpc-ws-enabled" => ("ws", switch()?.into()),
        "target-gas-limit" => ("targetGasLimit", number()?.into()),
        flag if flag == canonical(LEGACY_FLAG) => (
            "bftEncoding",
            json!(if switch()? { "legacy" } else { "auto" }),
        ),
        _ => return None,
    })
}
