//! Besu's own settings that the user gives to a node, from `extraArgs` and from `env`.
//!
//! Besu reads each setting as the flag `--some-name`, as the variable `BESU_SOME_NAME`, or as a key of its configuration file, in this
//! order of precedence. The converter turns a configuration file into options and `extraArgs`. The rest of the plugin therefore handles
//! only flags and variables.

pub mod check;
pub mod heap;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use chain_plugin_sdk::container::Variable;
use serde_json::Value;

/// The flags that name the files of Besu's local permissioning.
pub const ACCOUNTS_FILE: &str = "permissions-accounts-config-file";
pub const NODES_FILE: &str = "permissions-nodes-config-file";

/// The flag that Besu rejects on a chain with `zeroBaseFee`.
pub const PRICE_BUMP: &str = "tx-pool-price-bump";

/// The Besu flags that have two names. Each entry holds both names.
const ALIASES: [(&str, &str); 7] = [
    ("banned-node-id", "banned-node-ids"),
    ("l", "logging"),
    ("metrics-categories", "metrics-category"),
    ("p2p-peer-upper-bound", "max-peers"),
    ("required-block", "required-blocks"),
    ("rpc-http-apis", "rpc-http-api"),
    ("rpc-ws-apis", "rpc-ws-api"),
];

/// The plugin's flags that take a list. If such a flag is repeated, Besu joins the lists. Besu refuses any other repeated flag.
pub const LISTS: [&str; 7] = [
    "banned-node-ids",
    "bootnodes",
    "graphql-http-cors-origins",
    "host-allowlist",
    "rpc-http-api",
    "rpc-http-cors-origins",
    "rpc-ws-api",
];

/// The list flags in which a wildcard cannot be combined with other items.
const WILDCARD_LISTS: [&str; 3] = [
    "graphql-http-cors-origins",
    "host-allowlist",
    "rpc-http-cors-origins",
];

/// Normalizes a flag name so that settings can be compared. Resolves an alias to the flag's main name, converts it to lower case, and
/// removes leading dashes.
pub fn canonical(name: &str) -> String {
    let name = name.trim_start_matches('-').to_lowercase();
    let alias = ALIASES.iter().find(|(alias, _)| *alias == name);
    alias.map_or(name, |(_, first)| (*first).to_owned())
}

/// One Besu setting, from a command-line flag, an environment variable or a configuration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The [`canonical`] name.
    pub flag: String,
    /// The value, or `None` if it comes from another object, such as a Secret.
    pub value: Option<String>,
    /// The flag, variable or key as the user wrote it.
    pub name: String,
    /// The command-line arguments in `extraArgs` that make up this setting. Empty if the setting comes from an environment variable.
    pub words: Vec<String>,
}

impl Setting {
    /// Returns the setting of a flag, or of a key in a configuration file.
    pub fn argument(name: &str, value: &str) -> Self {
        Self {
            flag: canonical(name),
            value: Some(value.to_owned()),
            name: name.to_owned(),
            words: vec![format!("--{}={value}", name.trim_start_matches('-'))],
        }
    }

    /// Returns the Besu setting that an environment variable sets, if any. `BESU_OPTS` is not a Besu setting, because it holds Java
    /// options.
    pub fn variable(variable: &Variable) -> Option<Self> {
        let flag = variable.name.strip_prefix("BESU_");
        Some(Self {
            flag: canonical(&flag.filter(|flag| *flag != "OPTS")?.replace('_', "-")),
            value: variable.text().map(str::to_owned),
            name: variable.name.clone(),
            words: Vec::new(),
        })
    }

    pub fn is_variable(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns the value, or an empty text if it is not known.
    pub fn text(&self) -> &str {
        self.value.as_deref().unwrap_or_default()
    }

    /// Returns the items of a list.
    pub fn items(&self) -> impl Iterator<Item = &str> {
        let items = self.text().split(',').map(str::trim);
        items.filter(|item| !item.is_empty())
    }

    pub fn is(&self, value: &str) -> bool {
        self.text().eq_ignore_ascii_case(value)
    }

    pub fn has_wildcard(&self) -> bool {
        self.items().any(|item| item == "*" || item == "all")
    }

    /// Describes the setting and where the user set it, for a message.
    pub fn describe(&self) -> String {
        let place = if self.is_variable() {
            "env"
        } else {
            "extraArgs"
        };
        format!("{} in `{place}`", self.name)
    }
}

/// The settings of a node, in the order of their precedence.
#[derive(Debug, Clone, Default)]
pub struct Settings(pub Vec<Setting>);

impl Settings {
    /// Parses arguments and environment variables. An argument's value follows `=`, or is the next argument.
    pub fn new(arguments: &[String], variables: &[Variable]) -> Self {
        let (mut settings, mut words) = (Vec::new(), arguments.iter().peekable());
        while let Some(word) = words.next() {
            let (name, value) = word.split_once('=').unzip();
            let next = words.next_if(|next| value.is_none() && !next.starts_with('-'));
            let value = value.or(next.map(String::as_str)).unwrap_or("true");
            settings.push(Setting {
                words: [word].into_iter().chain(next).cloned().collect(),
                ..Setting::argument(name.unwrap_or(word), value)
            });
        }
        settings.extend(variables.iter().filter_map(Setting::variable));
        Self(settings)
    }

    /// Returns the setting that Besu uses for a flag.
    pub fn get(&self, flag: &str) -> Option<&Setting> {
        let flag = canonical(flag);
        self.0.iter().find(|setting| setting.flag == flag)
    }

    pub fn has(&self, flag: &str) -> bool {
        self.get(flag).is_some()
    }

    /// Returns the value of a flag that is true or false.
    pub fn switch(&self, flag: &str) -> Option<bool> {
        self.get(flag).map(|setting| !setting.is("false"))
    }

    /// Returns whether the flag `FEATURE-enabled` is true.
    pub fn enables(&self, feature: &str) -> bool {
        self.switch(&format!("{feature}-enabled")) == Some(true)
    }

    /// Returns whether the user has specified a configuration file. A flag from the plugin would override the settings in that file.
    pub fn has_config_file(&self) -> bool {
        self.has("profile") || self.has("config-file")
    }

    /// Merges the plugin's arguments (`own`) with the user's settings. A user's setting replaces the plugin's flag, or extends it if the
    /// flag is a list. An environment variable never replaces a flag in `reserved`, because the host expects that flag on the command line.
    pub fn merge(&self, mut own: Vec<String>, reserved: &Value) -> Vec<String> {
        own.retain(|argument| {
            let name = argument.split('=').next().unwrap_or_default();
            self.get(name).is_none_or(|setting| {
                LISTS.contains(&setting.flag.as_str())
                    || (setting.is_variable() && reserved.get(name).is_some())
            })
        });
        own.extend(self.0.iter().flat_map(|setting| setting.words.clone()));
        let arguments = Self::new(&own, &[]);
        let hidden = self.0.iter().filter(|setting| {
            setting.is_variable()
                && LISTS.contains(&setting.flag.as_str())
                && arguments.has(&setting.flag)
        });
        own.extend(hidden.map(|setting| match &setting.value {
            Some(value) => format!("--{}={value}", setting.flag),
            None => format!("--{}=$({})", setting.flag, setting.name),
        }));
        let mut all = Self::new(&own, &[]).0;
        for flag in WILDCARD_LISTS {
            let is_wildcard = |setting: &Setting| setting.flag == flag && setting.has_wildcard();
            if let Some(kept) = all.iter().position(is_wildcard) {
                let mut indexes = 0..;
                all.retain(|setting| indexes.next() == Some(kept) || setting.flag != flag);
            }
        }
        remove_repeated_apis(&mut all);
        all.into_iter().flat_map(|setting| setting.words).collect()
    }
}

/// Removes duplicate WebSocket APIs, because Besu exits if a name appears twice. If one list comes from another Kubernetes object, its
/// content is unknown. In that case, keeps only that list.
fn remove_repeated_apis(all: &mut Vec<Setting>) {
    const FLAG: &str = "rpc-ws-api";
    let is_unknown = |setting: &Setting| setting.flag == FLAG && setting.text().contains("$(");
    let (has_unknown, mut seen) = (all.iter().any(is_unknown), BTreeSet::new());
    all.retain_mut(|setting| {
        if setting.flag != FLAG || has_unknown {
            return setting.flag != FLAG || is_unknown(setting);
        }
        let new: Vec<&str> = setting
            .items()
            .filter(|api| seen.insert(api.to_uppercase()))
            .collect();
        let is_needed = !new.is_empty();
        if new.len() < setting.items().count() {
            *setting = Setting::argument(FLAG, &new.join(","));
        }
        is_needed
    });
}
