//! Finds settings that prevent Besu from starting, or that have no effect.

use chain_plugin_sdk::container::INVALID_SETTING;
use chain_plugin_sdk::{Diagnostic, Diagnostics, warning};
use quorum_formats::besu_releases::{self, CONTRACT_PERMISSIONING, Feature, Removal};
use quorum_formats::version::Version;

use super::{ACCOUNTS_FILE, LISTS, NODES_FILE, Setting, Settings, heap};
use crate::options::Options;
use crate::pool;

/// The diagnostic code that is reported when Besu ignores a setting.
const UNUSED: &str = "unused";

/// Flags that work only together with a second flag. Each entry has the first flag, the second flag, and the plugin option that sets both.
const INCOMPLETE: [(&str, &str, &str); 2] = [
    ("graphql-http-enabled", "graphql-http-host", "graphql"),
    ("metrics-enabled", "metrics-host", "metrics"),
];

/// Tells the user how to provide the account list.
const ACCOUNTS_HINT: &str = "set `allowedAccounts`: add `--client-allowed-accounts ADDRESS,...`, or pass Besu's permissions file \
    with another -f; to copy that file from a node, run: kubectl exec POD -- cat /data/permissions_config.toml > permissions_config.toml";

/// Returns a note for each of a node's settings that is invalid or has no effect. `arguments` is the node's whole command line.
pub fn notes(options: &Options, version: Option<&Version>, arguments: &[String]) -> Diagnostics {
    let settings = options.settings();
    let effective = Settings::new(arguments, &options.container.env);
    let mut notes = Diagnostics::new();
    for setting in &settings.0 {
        notes.extend(removed(setting, options, version));
        notes.extend(without_effect(setting, &settings, &effective));
        notes.extend(password(setting));
    }
    notes.extend(missing_permissions(&effective));
    notes.extend(plugin_flags(&effective, version));
    notes.extend(pool_price(&settings, options));
    notes.extend(pool::conflict(&settings));
    notes.extend(heap::notes(&options.container));
    notes
}

/// Returns a note for each list that is enabled without a file. Besu exits if the default file is missing.
fn missing_permissions(effective: &Settings) -> impl Iterator<Item = Diagnostic> {
    let nodes_hint = "replace the setting with `--client-permissioned`, which accepts only the chain's nodes and `bootnodes`";
    let lists = [(ACCOUNTS_FILE, ACCOUNTS_HINT), (NODES_FILE, nodes_hint)].into_iter();
    let lists = lists.filter(|(file, _)| effective.enables(file) && !effective.has(file));
    let lists = lists.filter(|_| !effective.has("config-file"));
    lists.map(|(file, hint)| {
        let message = format!("{file}-enabled is set, but the nodes have no such list");
        warning(INVALID_SETTING, "", message).hint(hint)
    })
}

/// Warns about the flags of plugin JARs, which Besu rejects if the JAR uses the earlier plugin API.
fn plugin_flags(effective: &Settings, version: Option<&Version>) -> Option<Diagnostic> {
    let is_of_besu =
        |flag: &str| flag.starts_with("plugin-block-txs-") || flag == "plugin-continue-on-error";
    let mut flags = effective.0.iter().map(|setting| setting.flag.as_str());
    let flag = flags.find(|flag| flag.starts_with("plugin-") && !is_of_besu(flag))?;
    let release = Feature::PluginOptions.first_release();
    let message = format!(
        "Besu {release} changed the plugin API, and rejects --{flag} if the plugin is older, such as besu-hsm-plugin 26.5.0"
    );
    let hint =
        format!("check that the plugin supports this Besu, or use a version before {release}");
    Feature::PluginOptions
        .is_in(version)
        .then(|| warning("plugin-api", "", message).hint(hint))
}

/// Returns a note if the pool requires a higher gas price than blocks do.
fn pool_price(settings: &Settings, options: &Options) -> Option<Diagnostic> {
    let setting = settings.get("tx-pool-min-gas-price")?;
    let price: u64 = setting.text().parse().ok()?;
    let message = format!(
        "{} is higher than `minGasPrice`, so Besu does not start",
        setting.describe()
    );
    let hint = format!("remove the setting, or add `--client-min-gas-price {price}`");
    (price > options.min_gas_price).then(|| warning(INVALID_SETTING, "", message).hint(hint))
}

/// Warns about the password in `--ethstats=NAME:PASSWORD@HOST`.
fn password(setting: &Setting) -> Option<Diagnostic> {
    let (login, _) = setting
        .text()
        .split_once('@')
        .filter(|_| setting.flag == "ethstats")?;
    (login.contains(':') && !login.contains("$(")).then(|| {
        let message = "the setting `ethstats` has a password, which anyone who can read the chain's ConfigMaps or pods sees";
        warning("password", "", message).hint("set BESU_ETHSTATS in `env` with `valueFrom.secretKeyRef` instead")
    })
}

/// Returns the note for a setting that this version no longer has. Besu exits because of an unknown flag or value, but silently
/// ignores an unknown variable.
fn removed(setting: &Setting, options: &Options, version: Option<&Version>) -> Option<Diagnostic> {
    let removal = |item| {
        let removal = besu_releases::removal(&setting.flag, item);
        removal.filter(|(release, _)| version.is_none_or(|version| version >= *release))
    };
    let items: Vec<&str> = setting.items().collect();
    let items = items
        .into_iter()
        .filter(|item| removal(Some(item)).is_some());
    let items: Vec<&str> = items.collect();
    let (release, removal) = removal(items.first().copied())?;
    let subject = match items.as_slice() {
        [] => setting.describe(),
        items => format!("{} in {}", items.join(" and "), setting.describe()),
    };
    let is_ignored = setting.is_variable() && items.is_empty();
    let is_off = setting.is("false");
    let (is_harmless, hint) = match removal {
        // Do not report the environment variable if the node has Besu plugins, because a plugin JAR may read it.
        Removal::Unsupported(_) if is_ignored && !options.plugin_images.is_empty() => return None,
        Removal::Unsupported(CONTRACT_PERMISSIONING) if !is_off => (
            false,
            format!(
                "for {CONTRACT_PERMISSIONING}, add a plugin JAR with `--client-plugin-images IMAGE` and use its settings, or use \
                 a version before {release}"
            ),
        ),
        Removal::Unsupported(feature) if !is_off => (
            false,
            format!("for {feature}, use a version before {release}"),
        ),
        Removal::Replaced(flag) => (false, format!("use --{flag} instead")),
        _ => (true, format!("remove {subject}")),
    };
    let code = if is_ignored && is_harmless {
        UNUSED
    } else {
        INVALID_SETTING
    };
    let message = format!("Besu {release} removed {subject}");
    Some(warning(code, "", message).hint(hint))
}

/// Returns a note if a setting has no effect. `effective` also includes the plugin's own arguments.
fn without_effect(
    setting: &Setting,
    settings: &Settings,
    effective: &Settings,
) -> Option<Diagnostic> {
    let flag = setting.flag.as_str();
    let first = settings.get(flag)?;
    let incomplete = INCOMPLETE.iter().find(|(name, completion, _)| {
        *name == flag && setting.is("true") && !effective.has(completion)
    });
    let (reason, hint) = match flag {
        "bootnodes" if effective.switch("discovery-enabled") == Some(false) => (
            "discovery is off".to_owned(),
            "use the option `bootnodes`, which also dials these nodes without discovery".to_owned(),
        ),
        "host-allowlist" if !setting.has_wildcard() => (
            "the probes use the pod's IP address, so Besu accepts every host name".to_owned(),
            "restrict access with a NetworkPolicy or an Ingress".to_owned(),
        ),
        _ if setting.is_variable() && !first.is_variable() && !LISTS.contains(&flag) => (
            format!("Besu prefers {}", first.describe()),
            "remove one of the two settings".to_owned(),
        ),
        _ => (
            "Besu then listens only on the pod's loopback address".to_owned(),
            format!("use the option `{}`", incomplete?.2),
        ),
    };
    let message = format!("{} has no effect: {reason}", setting.describe());
    Some(warning(UNUSED, "", message).hint(hint))
}
