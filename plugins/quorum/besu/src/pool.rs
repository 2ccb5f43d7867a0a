//! The flags for the transaction pool, and for the selection of transactions from it.

use quorum_formats::version::Version;

use crate::options::Options;

/// The first release that can save its pool at shutdown.
const FIRST_WITH_SAVED_POOL: Version = Version::new(23, 4, 0);

/// The first release in which the other flags all work.
const FIRST_WITH_LIMITS: Version = Version::new(24, 3, 0);

/// The first release that can suggest a gas price without sampling blocks.
const FIRST_WITHOUT_SAMPLING: Version = Version::new(26, 7, 0);

/// The time for building a block, which Besu fixes at this value from Paris on. With either pool, Besu interrupts a slower
/// transaction and retries it in every block. The default gas limit is chosen for this time.
const SELECTION_TIME_MS: u64 = 5000;

/// Besu's default for that time before Paris, in percent of the block period.
const SELECTION_TIME_PERCENT: u64 = 75;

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
    match implementation(options).as_deref() {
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
fn implementation(options: &Options) -> Option<String> {
    if let Some(name) = extra_arg(options, "--tx-pool") {
        return Some(name.to_lowercase());
    }
    let file = extra_arg(options, "--profile").or(extra_arg(options, "--config-file"));
    let name = if options.profile == "none" {
        "layered"
    } else {
        "sequenced"
    };
    file.is_none().then(|| name.to_owned())
}

/// The value of a flag in `extraArgs`, given as `NAME=VALUE` or as two arguments.
fn extra_arg<'a>(options: &'a Options, name: &str) -> Option<&'a str> {
    let words = options
        .extra_args
        .iter()
        .flat_map(|argument| argument.splitn(2, '='));
    words.skip_while(|word| *word != name).nth(1)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn has(options: &Value, flag: &str) -> bool {
        let options = serde_json::from_value(options.clone()).unwrap();
        let flags = arguments(&options, 2000, None);
        flags.iter().any(|(name, _)| name.contains(flag))
    }

    #[test]
    fn each_pool_gets_only_its_own_limit_per_sender() {
        for (options, expected) in [
            (json!({}), [true, false]),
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
