//! The flags for the transaction pool, and for the selection of transactions from it.

use chain_plugin_sdk::container::INVALID_SETTING;
use chain_plugin_sdk::{Diagnostic, warning};
use quorum_formats::besu_releases::Feature;
use quorum_formats::version::Version;

use crate::options::Options;
use crate::settings::{Setting, Settings};

/// Besu accepts these flags only with the sequenced pool.
const SEQUENCED_FLAGS: [&str; 3] = [
    "--tx-pool-limit-by-account-percentage",
    "--tx-pool-max-size",
    "--tx-pool-retention-hours",
];

/// Besu accepts these flags only with the layered pool.
const LAYERED_FLAGS: [&str; 6] = [
    "--tx-pool-enable-balance-check",
    "--tx-pool-layer-max-capacity",
    "--tx-pool-max-future-by-sender",
    "--tx-pool-max-prioritized",
    "--tx-pool-max-prioritized-by-type",
    "--tx-pool-min-score",
];

/// The settings to copy from Besu's enterprise profile. Includes only settings that work with the layered pool and are not set by another
/// flag.
const ENTERPRISE_SETTINGS: [(&str, &str); 3] = [
    ("sync-min-peers", "1"),
    ("remote-connections-limit-enabled", "false"),
    ("tx-pool-no-local-priority", "true"),
];

/// The time limit for building a block, in milliseconds. Before 26.8.1, Besu always uses this value with Paris and later forks. With
/// either pool, Besu interrupts a slower transaction and retries it in every block. The default gas limit is based on this time.
const SELECTION_TIME_MS: u64 = 5000;

/// Besu's default time limit for building a block when [`SELECTION_TIME_MS`] does not apply, in percent of the block period.
const SELECTION_TIME_PERCENT: u64 = 75;

/// Returns the flags for the option `profile`. Besu's enterprise profile cannot be combined with the layered pool. The profile sets one of
/// [`SEQUENCED_FLAGS`], so Besu would not start.
pub fn profile(options: &Options, version: Option<&Version>) -> Vec<(&'static str, String)> {
    if options.profile == "none" {
        Vec::new()
    } else if implementation(options, version).as_deref() == Some("layered") {
        ENTERPRISE_SETTINGS
            .map(|(name, value)| (name, value.to_owned()))
            .into()
    } else if !Feature::Profiles.is_in(version) {
        Vec::new()
    } else {
        vec![("profile", options.profile.clone())]
    }
}

/// Returns the name and value of each Besu flag for the transaction pool.
pub fn arguments(
    options: &Options,
    period_ms: u64,
    version: Option<&Version>,
) -> Vec<(&'static str, String)> {
    let mut flags = Vec::from_iter(
        options
            .target_gas_limit
            .map(|gas| ("target-gas-limit", gas.to_string())),
    );
    let mut set = |name, value: &str| flags.push((name, value.to_owned()));
    // Save the pool across restarts. Without this, a restart drops accepted transactions. The missing nonces then block all later
    // transactions from the same senders.
    if Feature::SavedPool.is_in(version) {
        set("tx-pool-enable-save-restore", "true");
    }
    if !Feature::PoolLimits.is_in(version) {
        return flags;
    }
    let percent = 100 * SELECTION_TIME_MS / period_ms.max(1);
    if percent > SELECTION_TIME_PERCENT {
        set("poa-block-txs-selection-max-time", &percent.to_string());
    }
    // Choose the flags by pool implementation, because Besu does not start with a flag of the other implementation.
    match implementation(options, version).as_deref() {
        Some("sequenced" | "legacy") => {
            set("tx-pool-limit-by-account-percentage", "0.25");
            if options.profile == "none" {
                set("tx-pool", "sequenced");
            }
        }
        Some("layered") => {
            set("tx-pool-max-future-by-sender", "1024");
            let skips_free_transactions =
                Feature::BalanceCheck.is_in(version) && !Feature::FreeLayeredPool.is_in(version);
            if skips_free_transactions && options.min_gas_price == 0 {
                set("tx-pool-enable-balance-check", "false");
            }
        }
        _ => {}
    }
    flags
}

/// Returns the flag that keeps the suggested gas price and tip at 0 if gas is free. Without the flag, Besu derives both values from recent
/// blocks, where transactions from Hardhat and Foundry pay 1 wei. Returns `None` for an imported genesis file, because that network may
/// charge for gas.
pub fn free_gas(options: &Options, version: Option<&Version>) -> Option<(&'static str, String)> {
    let is_free = options.min_gas_price == 0 && options.genesis.is_none();
    let is_supported = Feature::PriceWithoutSampling.is_in(version);
    (is_free && is_supported).then(|| ("api-gas-price-blocks", "0".to_owned()))
}

/// Returns the pool that Besu uses, or `None` if the user's configuration file may select the pool.
///
/// The layered pool is preferred. When the sequenced pool is full, it drops the newest transaction. Transactions that wait for a missing
/// nonce can therefore fill that pool and block all senders for 13 hours.
fn implementation(options: &Options, version: Option<&Version>) -> Option<String> {
    let settings = options.settings();
    if let Some(setting) = settings.get("tx-pool") {
        return setting.value.as_deref().map(str::to_lowercase);
    }
    let is_safer = !Feature::FreeLayeredPool.is_in(version) && options.profile != "none";
    let needs_sequenced = first_of(&settings, &SEQUENCED_FLAGS).is_some()
        || (is_safer && first_of(&settings, &LAYERED_FLAGS).is_none());
    let name = if needs_sequenced {
        "sequenced"
    } else {
        "layered"
    };
    (!settings.has_config_file()).then(|| name.to_owned())
}

fn first_of<'a>(settings: &'a Settings, flags: &[&str]) -> Option<&'a Setting> {
    flags.iter().find_map(|flag| settings.get(flag))
}

/// Returns a note if the user's settings belong to different pools.
pub fn conflict(settings: &Settings) -> Option<Diagnostic> {
    let selects = |layered: bool| {
        let pool = settings.get("tx-pool").filter(|pool| pool.value.is_some());
        pool.filter(|pool| pool.is("layered") == layered)
    };
    let layered = first_of(settings, &LAYERED_FLAGS).or_else(|| selects(true))?;
    let sequenced = first_of(settings, &SEQUENCED_FLAGS).or_else(|| selects(false))?;
    let message = format!(
        "{} is for the layered transaction pool and {} is for the sequenced pool, so Besu does not start",
        layered.describe(),
        sequenced.describe()
    );
    Some(warning(INVALID_SETTING, "", message).hint("remove the settings of one pool"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn has(options: &Value, flag: &str) -> bool {
        let options = serde_json::from_value(options.clone()).unwrap();
        let flags = [profile(&options, None), arguments(&options, 2000, None)].concat();
        flags.iter().any(|(name, _)| name.contains(flag))
    }

    #[test]
    fn each_pool_gets_only_its_own_limit_per_sender() {
        for (options, expected) in [
            (json!({}), [false, true]),
            (
                json!({"extraArgs": ["--tx-pool-max-size=9000"]}),
                [true, false],
            ),
            (json!({"profile": "none"}), [false, true]),
            (json!({"extraArgs": ["--tx-pool=LAYERED"]}), [false, true]),
            (
                json!({"profile": "none", "extraArgs": ["--tx-pool", "sequenced"]}),
                [true, false],
            ),
            (
                json!({"extraArgs": ["--config-file=/etc/own.toml"]}),
                [false, false],
            ),
        ] {
            assert_eq!(
                ["by-account", "by-sender"].map(|flag| has(&options, flag)),
                expected,
                "{options}"
            );
        }
    }

    #[test]
    fn the_layered_pool_gets_the_settings_of_the_profile_instead_of_its_name() {
        for (options, expected) in [
            (json!({}), [false, true]),
            (json!({"extraArgs": ["--tx-pool=layered"]}), [false, true]),
            (json!({"extraArgs": ["--tx-pool=sequenced"]}), [true, false]),
            (
                json!({"extraArgs": ["--config-file=own.toml"]}),
                [true, false],
            ),
            (json!({"profile": "none"}), [false, false]),
        ] {
            let found = ["profile", "sync-min-peers"].map(|flag| has(&options, flag));
            assert_eq!(found, expected, "{options}");
        }
        let older = profile(&Options::default(), Some(&Version::new(26, 7, 0)));
        assert_eq!(older, [("profile", "enterprise".to_owned())]);
    }

    #[test]
    fn each_fork_has_at_least_five_seconds_for_a_block() {
        let percent = |period_ms| {
            let flags = arguments(&Options::default(), period_ms, None);
            flags
                .into_iter()
                .find_map(|(name, value)| name.starts_with("poa-").then_some(value))
        };
        assert_eq!([2000, 10_000].map(percent), [Some("250".to_owned()), None]);
    }
}
