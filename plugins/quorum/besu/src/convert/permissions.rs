//! Converts Besu's local permissioning: the account list becomes `allowedAccounts`, and the node list becomes `permissioned`.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, warning};
use serde_json::{Map, Value, json};

use super::{CODE, config_file, info};
use crate::settings::{ACCOUNTS_FILE, NODES_FILE, Setting, Settings};

/// The name of the file in the data directory that Besu reads by default.
pub const DEFAULT_FILE: &str = "permissions_config.toml";

/// The content of a permissions file.
#[derive(Debug, Clone, Default)]
pub struct Lists {
    /// The addresses, in lower case.
    pub accounts: BTreeSet<String>,
    /// The enode URLs.
    pub nodes: Vec<String>,
}

impl Lists {
    /// Parses a permissions file. Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let file = Settings(config_file::read(text).ok()?);
        let [accounts, nodes] = ["accounts", "nodes"].map(|kind| {
            let list = file.get(&format!("{kind}-allowlist"));
            list.or_else(|| file.get(&format!("{kind}-whitelist")))
        });
        accounts.or(nodes)?;
        let accounts = accounts.into_iter().flat_map(Setting::items);
        let nodes = nodes.into_iter().flat_map(Setting::items);
        Some(Self {
            accounts: accounts
                .map(|account| format!("0x{}", account.to_lowercase().trim_start_matches("0x")))
                .collect(),
            nodes: nodes.map(str::to_owned).collect(),
        })
    }

    /// Adds the entries of another file. Besu can read each list from its own file.
    pub fn join(mut self, other: Self) -> Self {
        self.accounts.extend(other.accounts);
        self.nodes.extend(other.nodes);
        self
    }
}

/// The lists that Besu enforces.
#[derive(Debug, Clone, Copy, Default)]
pub struct Enforced {
    pub accounts: bool,
    pub nodes: bool,
}

impl Enforced {
    pub fn of(settings: &Settings) -> Self {
        Self {
            accounts: settings.enables(ACCOUNTS_FILE),
            nodes: settings.enables(NODES_FILE),
        }
    }

    /// Adds the options for these lists, and returns notes. Without `lists.accounts`, the setting that enables the account list stays in
    /// `extraArgs`, so that the chain is refused until the user sets `allowedAccounts`.
    pub fn convert(self, lists: &Lists, options: &mut Map<String, Value>) -> Diagnostics {
        let mut notes = Diagnostics::new();
        let count = lists.accounts.len();
        if self.accounts && count > 0 {
            options.insert("allowedAccounts".into(), json!(lists.accounts));
            let message = format!("accounts-allowlist becomes `allowedAccounts` ({count} listed)");
            notes.push(info(CODE, message));
        } else if self.accounts {
            let message = format!(
                "{ACCOUNTS_FILE}-enabled is set, but the files list no accounts, so the chain needs `allowedAccounts`"
            );
            notes.push(info(CODE, message));
        }
        if self.nodes {
            options.insert("permissioned".into(), true.into());
            let message = "`permissioned` replaces the node permissions file: nodes accept only the chain's nodes and `bootnodes`";
            let hint = "to admit other nodes, add `--client-bootnodes ENODE,...`";
            notes.push(warning(CODE, "", message).hint(hint));
        }
        for (kind, is_ignored) in [
            ("accounts", !self.accounts && count > 0),
            ("nodes", !self.nodes && !lists.nodes.is_empty()),
        ] {
            let message = format!(
                "ignoring {kind}-allowlist: permissions-{kind}-config-file-enabled is not set"
            );
            notes.extend(is_ignored.then(|| warning(CODE, "", message)));
        }
        notes
    }
}
