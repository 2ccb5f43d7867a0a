//! The flags for the transaction pool, and for the selection of transactions from it.

use quorum_formats::version::Version;

use crate::options::Options;

/// The first release that can save its pool at shutdown.
const FIRST_WITH_SAVED_POOL: Version = Version::new(23, 4, 0);

/// The first release in which the other flags all work.
const FIRST_WITH_LIMITS: Version = Version::new(24, 3, 0);

/// The first release that can suggest a gas price without sampling blocks.
const FIRST_WITHOUT_SAMPLING: Version = Version::new(26, 7, 0);

/// The first release whose layered pool selects free transactions from accounts without a balance.
const FIRST_WITH_FREE_LAYERED_POOL: Version = Version::new(26, 7, 1);

/// Besu accepts these flags only with the sequenced pool.
const SEQUENCED_FLAGS: [&str; 3] = [
    "--tx-pool-limit-by-account-percentage",
    "--tx-pool-max-size",
    "--tx-pool-retention-hours",
];

/// The settings of Besu's enterprise profile that suit the layered pool, and that no other flag sets.
const ENTERPRISE_SETTINGS: [(&str, &str); 3] = [
    ("sync-min-peers", "1"),
    ("remote-connections-limit-enabled", "false"),
    ("tx-pool-no-local-priority", "true"),
];

/// The time for building a block, which Besu before 26.8.1 fixes at this value with Paris and later. With either pool, Besu interrupts a slower
/// transaction and retries it in every block. The default gas limit is chosen for this time.
const SELECTION_TIME_MS: u64 = 5000;

/// Besu's default for that time otherwise, in percent of the block period.
const SELECTION_TIME_PERCENT: u64 = 75;
/// Earlier releases exit if they get `--profile`.
const FIRST_WITH_PROFILES: Version = Version::new(24, 2, 0);

/// The flags for the option `profile`. Besu does not start with both its enterprise profile and the layered pool, because the
/// profile sets one of [`SEQUENCED_FLAGS`].
pub fn profile(options: &Options, version: Option<&Version>) -> Vec<(&'static str, String)> {
    if options.profile == "none" {
        Vec::new()
    } else if implementation(options, version).as_deref() == Some("layered") {
        ENTERPRISE_SETTINGS
            .map(|(name, value)| (name, value.to_owned()))
            .into()
    } else if version.is_some_and(|version| *version < FIRST_WITH_PROFILES) {
        Vec::new()
    } else {
        vec![("profile", options.profile.clone())]
    }
}

/// The names and values of the flags.
pub fn arguments(
    options: &Options,
    period_ms: u64,
    version: Option<&Version>,
) -> Vec<(&'static str, String)> {
    let since = |first: Version| version.is_none_or(|version| *version >= first);
    let mut flags = Vec::from_iter(
        options
            .target_gas_limit
            .map(|gas| ("target-gas-limit", gas.to_string())),
    );
    let mut set = |name, value: &str| flags.push((name, value.to_owned()));
    // Without this, a restart drops accepted transactions, and the gap blocks all later nonces of their senders.
    if since(FIRST_WITH_SAVED_POOL) {
        set("tx-pool-enable-save-restore", "true");
    }
    if !since(FIRST_WITH_LIMITS) {
        return flags;
    }
    let percent = 100 * SELECTION_TIME_MS / period_ms.max(1);
    if percent > SELECTION_TIME_PERCENT {
        set("poa-block-txs-selection-max-time", &percent.to_string());
    }
    // Besu does not start with a flag of the other pool.
    match implementation(options, version).as_deref() {
        Some("sequenced" | "legacy") => set("tx-pool-limit-by-account-percentage", "0.25"),
        Some("layered") => set("tx-pool-max-future-by-sender", "1024"),
        _ => {}
    }
    flags
}

/// The flag that keeps the suggested price and tip at 0 if gas is free. Otherwise they follow recent blocks, in which Hardhat and
/// Foundry pay 1 wei. An imported genesis file can belong to a network whose validators charge for gas.
pub fn free_gas(options: &Options, version: Option<&Version>) -> Option<(&'static str, String)> {
    let is_free = options.min_gas_price == 0 && options.genesis.is_none();
    let is_supported = version.is_none_or(|version| *version >= FIRST_WITHOUT_SAMPLING);
    (is_free && is_supported).then(|| ("api-gas-price-blocks", "0".to_owned()))
}

/// The pool that Besu uses. `None` if a file of the user may select the pool.
///
/// The layered pool is preferred. A full sequenced pool drops the newest transaction, so transactions behind a missing nonce can
/// fill that pool and block all senders for 13 hours.
fn implementation(options: &Options, version: Option<&Version>) -> Option<String> {
    if let Some(name) = options.extra_arg("--tx-pool") {
        return Some(name.to_lowercase());
    }
    let needs_sequenced = version.is_some_and(|version| *version < FIRST_WITH_FREE_LAYERED_POOL)
        || SEQUENCED_FLAGS
            .iter()
            .any(|flag| options.extra_arg(flag).is_some());
    let name = if needs_sequenced && options.profile != "none" {
        "sequenced"
    } else {
        "layered"
    };
    (!options.has_config_file()).then(|| name.to_owned())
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
