//! Every rule that depends on the version of Besu: features, removed flags, database formats and message encodings.
//!
//! The plugin `besu` renders and upgrades nodes by this table. The stack's quorum and health checks also need the encodings, whichever
//! plugin runs Besu. That is why the table is in this shared crate. The sources are Besu's changelog and its command-line options.

use crate::version::Version;

use self::Change::{Adds, Database, Removes};
use self::Feature as F;
use self::Removal::{Harmless, Replaced, Unsupported};

/// A Besu feature. Once a release has introduced a feature, all later releases have it too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// Besu's version numbers start with the year, as in 24.1.0. The earlier releases were numbered 1.2 to 1.5.
    CalendarVersions,
    /// The genesis setting `zeroBaseFee`, which London and Paris need.
    ZeroBaseFee,
    /// A limit for the block range of `eth_getLogs`.
    LogRange,
    /// Saves the transaction pool at shutdown.
    SavedPool,
    /// The flag `--profile`.
    Profiles,
    /// The flags that limit the pool and the time for selecting transactions.
    PoolLimits,
    /// Bonsai is the default storage format.
    BonsaiDefault,
    /// Besu's `enterprise` profile selects Forest as the database storage format.
    EnterpriseForest,
    /// Shanghai with QBFT and IBFT 2.0.
    Shanghai,
    /// The Cancun fork. Earlier Besu releases cannot run it, because they validate withdrawals when they import BFT blocks.
    Cancun,
    /// The genesis setting `xemptyblockperiodseconds`.
    EmptyPeriod,
    /// Writes BFT proposals and round changes in an encoding that earlier releases cannot read.
    CurrentEncoding,
    /// Runs on Java 25, which the HSM plugin needs.
    HsmPlugin,
    /// A bug: Besu rejects BFT blocks once the Shanghai fork is active.
    WithdrawalsBug,
    /// Fixes [`Self::WithdrawalsBug`].
    WithdrawalsFix,
    /// The Prague fork. Earlier Besu releases cannot run it: they either require the proof-of-stake system contracts, or have the
    /// withdrawals bug.
    Prague,
    /// Applies a transition at a time instead of a block number.
    TimedTransitions,
    /// Besu's layered transaction pool skips transactions whose sender has no balance, even if gas is free.
    BalanceCheck,
    /// The genesis setting `emptyblockperiodseconds`.
    StableEmptyPeriod,
    /// Besu reads BFT messages in both the legacy and the current encoding. It writes the legacy encoding if [`LEGACY_FLAG`] is set.
    BothEncodings,
    /// Support for the Osaka fork. Earlier Besu releases ignore the genesis setting `pertxgaslimit`, so they would reject blocks that later
    /// releases accept.
    Osaka,
    /// Suggests a gas price without sampling blocks.
    PriceWithoutSampling,
    /// Besu's layered transaction pool includes zero-price transactions in blocks, even if the sender has no balance.
    FreeLayeredPool,
    /// The flag `--rpc-ws-max-active-connections`.
    WebSocketLimit,
    /// May keep recent blocks in the heap by default, regardless of their size.
    BlockCache,
    /// Ignores the genesis setting `xemptyblockperiodseconds`.
    OnlyStableEmptyPeriod,
    /// A plugin JAR must declare its flags in `defineOptions`. Besu rejects the flags of older JARs.
    PluginOptions,
}

/// The impact on a node when a release removes a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// No impact: QBFT and IBFT 2.0 networks do not use the setting.
    Harmless,
    /// The setting has a replacement. The string is the flag to use instead.
    Replaced(&'static str),
    /// The setting has no replacement, so the node loses a feature. The string is the name of that feature.
    Unsupported(&'static str),
}

/// What a release changed.
#[derive(Debug)]
enum Change {
    Adds(Feature),
    /// The release removed these flags. The string lists them without dashes, separated by spaces. A final `*` matches any suffix, and
    /// `FLAG=VALUE` matches one value or list item.
    Removes(&'static str, Removal),
    /// The release converts the database, so that earlier releases cannot open it. The first field is the affected storage format, or
    /// `None` for all formats. The second field is the subcommand of `besu storage` that reverts the conversion.
    Database(Option<&'static str>, &'static str),
}

const fn v(major: u64, minor: u64, patch: u64) -> Version {
    Version::new(major, minor, patch)
}

/// The name of the contract permissioning feature. In current Besu releases, only a plugin JAR can provide this feature.
pub const CONTRACT_PERMISSIONING: &str = "contract permissioning";

#[rustfmt::skip]
static RELEASES: &[(Version, Change)] = &[
    (v(20, 10, 0), Adds(F::CalendarVersions)),
    (v(21, 1, 2), Adds(F::WebSocketLimit)),
    (v(22, 10, 0), Adds(F::ZeroBaseFee)),
    (v(22, 10, 3), Adds(F::LogRange)),
    (v(23, 4, 0), Adds(F::SavedPool)),
    (v(23, 10, 0), Removes("Xlayered-tx-pool*", Replaced("tx-pool"))),
    (v(24, 2, 0), Adds(F::Profiles)),
    (v(24, 2, 0), Removes("engine-jwt-enabled Xfilter-on-enr-fork-id Xbonsai-trie-log-pruning-limit Xbonsai-trie-log-retention-threshold", Harmless)),
    (v(24, 3, 0), Adds(F::PoolLimits)),
    (v(24, 3, 0), Adds(F::BonsaiDefault)),
    (v(24, 3, 0), Adds(F::Shanghai)),
    (v(24, 5, 1), Removes("pruning-*", Unsupported("Forest pruning"))),
    (v(24, 5, 1), Database(None, "revert-metadata v2-to-v1")),
    (v(24, 5, 2), Adds(F::Cancun)),
    (v(24, 6, 0), Adds(F::EnterpriseForest)),
    (v(24, 7, 0), Removes("Xp2p-peer-lower-bound", Harmless)),
    (v(24, 7, 1), Removes("Xpki-*", Unsupported("QBFT with PKI"))),
    (v(24, 7, 1), Removes("sync-mode=X_SNAP sync-mode=X_CHECKPOINT", Harmless)),
    (v(24, 10, 0), Adds(F::EmptyPeriod)),
    (v(24, 12, 0), Removes("Xp2p-tls-*", Unsupported("TLS between peers"))),
    (v(25, 1, 0), Removes("host-whitelist", Replaced("host-allowlist"))),
    (v(25, 3, 0), Removes("Xnat-kube-service-name nat-method=KUBERNETES", Harmless)),
    (v(25, 4, 1), Removes("compatibility-eth64-forkid-enabled", Harmless)),
    (v(25, 6, 0), Removes("privacy-* Xprivacy-*", Unsupported("private transactions"))),
    (v(25, 6, 0), Removes("permissions-accounts-contract-* permissions-nodes-contract-*", Unsupported(CONTRACT_PERMISSIONING))),
    (v(25, 6, 0), Removes("tx-pool-disable-locals", Replaced("tx-pool-no-local-priority"))),
    (v(25, 6, 0), Removes("Xsnapsync-synchronizer-flat-db-healing-enabled Xsnapsync-synchronizer-transaction-indexing-enabled", Harmless)),
    (v(25, 7, 0), Removes("rpc-http-api=EEA rpc-http-api=PRIV rpc-ws-api=EEA rpc-ws-api=PRIV", Harmless)),
    (v(25, 7, 0), Removes("miner-stratum-* Xminer-stratum-* Xsnapsync-bft-enabled", Harmless)),
    (v(25, 7, 0), Removes("Xbonsai-limit-trie-logs-enabled Xbonsai-trie-log-pruning-enabled", Replaced("bonsai-limit-trie-logs-enabled"))),
    (v(25, 7, 0), Removes("Xbonsai-trie-logs-pruning-window-size", Replaced("bonsai-trie-logs-pruning-window-size"))),
    (v(25, 9, 0), Removes("bonsai-maximum-back-layers-to-load", Replaced("bonsai-historical-block-limit"))),
    (v(25, 12, 0), Removes("miner-enabled miner-coinbase Xminer-* Xmax-ommers-depth Xhistory-expiry-prune", Harmless)),
    (v(25, 12, 0), Removes("Xbonsai-parallel-tx-processing-enabled", Replaced("bonsai-parallel-tx-processing-enabled"))),
    (v(25, 12, 0), Removes("Xsnapsync-server-enabled", Replaced("snapsync-server-enabled"))),
    (v(26, 1, 0), Adds(F::CurrentEncoding)),
    (v(26, 1, 0), Adds(F::WithdrawalsBug)),
    (v(26, 1, 0), Removes("Xenable-extra-debug-tracers", Harmless)),
    (v(26, 2, 0), Adds(F::WithdrawalsFix)),
    (v(26, 2, 0), Adds(F::Prague)),
    (v(26, 2, 0), Removes("sync-mode=FAST Xsynchronizer-fast-sync-*", Harmless)),
    (v(26, 2, 0), Removes("fast-sync-min-peers", Replaced("sync-min-peers"))),
    (v(26, 2, 0), Removes("Xchain-pruning-blocks-retained-limit", Replaced("Xchain-pruning-retained-minimum"))),
    (v(26, 4, 0), Adds(F::TimedTransitions)),
    (v(26, 4, 0), Adds(F::BalanceCheck)),
    (v(26, 4, 0), Removes("rpc-http-api=CLIQUE rpc-ws-api=CLIQUE", Harmless)),
    (v(26, 5, 0), Adds(F::StableEmptyPeriod)),
    (v(26, 5, 0), Removes("Xewp-max-get-node-data Xpeertask-system-enabled", Harmless)),
    (v(26, 6, 0), Adds(F::BothEncodings)),
    (v(26, 6, 0), Adds(F::HsmPlugin)),
    (v(26, 7, 0), Adds(F::Osaka)),
    (v(26, 7, 0), Adds(F::PriceWithoutSampling)),
    (v(26, 7, 1), Adds(F::FreeLayeredPool)),
    (v(26, 8, 0), Removes("Xv5-discovery-enabled", Replaced("discovery-mode"))),
    (v(26, 8, 1), Adds(F::OnlyStableEmptyPeriod)),
    (v(26, 8, 1), Removes("min-block-occupancy-ratio", Harmless)),
    (v(26, 8, 1), Removes("Xmax-tracked-seen-txs-per-peer", Replaced("Xmax-tracked-seen-txs"))),
    (v(26, 9, 0), Adds(F::BlockCache)),
    (v(26, 10, 0), Database(Some("bonsai"), "revert-code-format")),
    (v(26, 10, 0), Removes("Xsnapsync-synchronizer-pivot-block-distance-before-caching", Harmless)),
    (v(26, 10, 2), Adds(F::PluginOptions)),
];

impl Feature {
    /// Returns the first release with this feature.
    pub fn first_release(self) -> Version {
        let mut releases = RELEASES.iter();
        let first = releases.find(|(_, change)| matches!(change, Adds(added) if *added == self));
        first.map_or(v(0, 0, 0), |(version, _)| version.clone())
    }

    /// Returns whether a release has this feature. An unknown version counts as the newest release.
    pub fn is_in(self, version: Option<&Version>) -> bool {
        version.is_none_or(|version| *version >= self.first_release())
    }
}

/// Returns the release in an image's tag. Returns `None` for `latest` and for a vendor's own version numbers.
pub fn of_image(image: &str) -> Option<Version> {
    let version = Version::of_image(image).ok()?;
    let is_official = image.contains("hyperledger/besu:");
    (is_official || F::CalendarVersions.is_in(Some(&version))).then_some(version)
}

/// Returns the first release that rejects `flag`, and the impact of the removal. If `value` is set, looks for the removal of that value
/// instead of the whole flag.
pub fn removal(flag: &str, value: Option<&str>) -> Option<(&'static Version, Removal)> {
    let matches = |pattern: &str| match (pattern.split_once('='), pattern.strip_suffix('*')) {
        (Some((name, item)), _) => {
            name == flag && value.is_some_and(|value| value.eq_ignore_ascii_case(item))
        }
        _ if value.is_some() => false,
        (_, Some(prefix)) => flag.starts_with(&prefix.to_lowercase()),
        _ => flag.eq_ignore_ascii_case(pattern),
    };
    RELEASES.iter().find_map(|(version, change)| match change {
        Removes(patterns, removal) if patterns.split(' ').any(matches) => Some((version, *removal)),
        _ => None,
    })
}

/// Returns each release that converts the database, with the affected storage format and the subcommand that reverts the conversion.
pub fn database_changes()
-> impl Iterator<Item = (&'static Version, Option<&'static str>, &'static str)> {
    RELEASES
        .iter()
        .filter_map(|(version, change)| match change {
            Database(format, revert) => Some((version, *format, *revert)),
            _ => None,
        })
}

/// The flag that makes Besu write the legacy encoding, without its leading dashes. Only releases that read both encodings have this flag.
pub const LEGACY_FLAG: &str = "Xbft-legacy-protocol-encoding";

/// The value of `--identity` on nodes that run with [`LEGACY_FLAG`]. No API reports that flag, so peers detect it from this identity.
pub const LEGACY_IDENTITY: &str = "legacy-bft-encoding";

/// The encodings of BFT proposals and round changes that a node reads and writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Encoding {
    /// Reads and writes only the legacy encoding.
    Legacy,
    /// Reads and writes only the current encoding.
    Current,
    /// Reads both encodings.
    Both {
        /// Whether the node has [`LEGACY_FLAG`], if that is known.
        writes_legacy: Option<bool>,
    },
}

impl Encoding {
    /// Returns the BFT message encoding that a Besu version uses. A release candidate uses the same encoding as the final release.
    pub fn of(version: Option<&Version>, writes_legacy: Option<bool>) -> Self {
        let version = version.map(Version::without_pre_release);
        if F::BothEncodings.is_in(version.as_ref()) {
            Self::Both { writes_legacy }
        } else if F::CurrentEncoding.is_in(version.as_ref()) {
            Self::Current
        } else {
            Self::Legacy
        }
    }

    /// Returns whether the node writes the legacy encoding, if that is known.
    pub fn writes_legacy(self) -> Option<bool> {
        match self {
            Self::Legacy => Some(true),
            Self::Current => Some(false),
            Self::Both { writes_legacy } => writes_legacy,
        }
    }

    /// Returns whether two validators with these encodings can read each other's messages, or `None` if that is unknown.
    pub fn understands(self, other: Self) -> Option<bool> {
        match (self.min(other), self.max(other)) {
            (Self::Both { .. }, _) => Some(true),
            (single, other) => Some(single.writes_legacy()? == other.writes_legacy()?),
        }
    }
}

/// The client name and version that a running node reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientName {
    /// The Besu version, without any pre-release suffix.
    pub version: Version,
    /// The value of `--identity`.
    pub identity: Option<String>,
}

impl ClientName {
    /// Parses `besu/[IDENTITY/]vVERSION/OS/VM`. Returns `None` for another client, and for a vendor's own version numbers.
    pub fn parse(name: &str) -> Option<Self> {
        let mut parts = name.strip_prefix("besu/")?.rsplitn(4, '/').skip(2);
        let version: Version = parts.next()?.parse().ok()?;
        F::CalendarVersions.is_in(Some(&version)).then(|| Self {
            version: version.without_pre_release(),
            identity: parts.next().map(str::to_owned),
        })
    }

    /// Returns the node's BFT message encoding. The only sign that the node runs with the legacy encoding flag is that it reports the
    /// identity [`LEGACY_IDENTITY`].
    pub fn encoding(&self) -> Encoding {
        let has_flag = self.identity.as_deref() == Some(LEGACY_IDENTITY);
        Encoding::of(Some(&self.version), has_flag.then_some(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_ordered_by_release() {
        assert!(RELEASES.is_sorted_by_key(|(version, _)| version));
    }

    #[test]
    fn a_companys_own_number_is_not_a_release() {
        for (image, release) in [
            ("registry.example/besu-with-plugins:1.4.2", None),
            ("hyperledger/besu:latest", None),
            ("registry.example/besu:24.3.0-acme2", Some(v(24, 3, 0))),
            ("mirror.example/hyperledger/besu:1.5.5", Some(v(1, 5, 5))),
        ] {
            assert_eq!(of_image(image), release, "{image}");
        }
    }

    /// The expected results were measured on chains with two validators of each kind. Each chain either kept its block rate or halted.
    #[test]
    fn validators_understand_each_other_as_measured() {
        let node = |version: &str, flag| Encoding::of(version.parse().ok().as_ref(), flag);
        let (old, middle) = (node("24.12.1", None), node("26.5.0", None));
        let (flagged, plain) = (node("26.8.0", Some(true)), node("26.8.0", Some(false)));
        for (one, other, expected) in [
            (old, old, Some(true)),
            (old, plain, Some(false)),
            (old, flagged, Some(true)),
            (old, middle, Some(false)),
            (middle, flagged, Some(false)),
            (middle, plain, Some(true)),
            (flagged, plain, Some(true)),
            (old, node("26.8.0", None), None),
            (old, node("26.1.0-RC1", None), Some(false)),
            (flagged, node("latest", None), Some(true)),
        ] {
            assert_eq!(one.understands(other), expected, "{one:?} {other:?}");
            assert_eq!(other.understands(one), expected, "{other:?} {one:?}");
        }
    }

    #[test]
    fn a_client_name_shows_the_version_and_the_flag() {
        let encoding = |name| ClientName::parse(name).map(|name| name.encoding());
        let both = |writes_legacy| Some(Encoding::Both { writes_legacy });
        for (name, expected) in [
            (
                "besu/v24.12.1/linux-x86_64/openjdk-java-21",
                Some(Encoding::Legacy),
            ),
            (
                "besu/v26.8.0/v24.3.0/linux-x86_64/openjdk-java-21",
                Some(Encoding::Legacy),
            ),
            (
                "besu/bank/a/v26.2-develop-1a2b3c/linux-x86_64/jdk",
                Some(Encoding::Current),
            ),
            ("besu/v26.8.0/linux-x86_64/openjdk-java-25", both(None)),
            (
                "besu/legacy-bft-encoding/v26.8.0/linux-x86_64/jdk",
                both(Some(true)),
            ),
            ("besu/v3.1.0/linux-x86_64/jdk", None),
            ("besu/vUNKNOWN/linux-x86_64/jdk", None),
            ("Geth/v1.10.3-stable(quorum-v24.4.1)/linux-amd64/go", None),
        ] {
            assert_eq!(encoding(name), expected, "{name}");
        }
    }

    #[test]
    fn a_removal_matches_a_flag_a_prefix_or_a_value() {
        let release = |flag, value| removal(flag, value).map(|(version, _)| version.to_string());
        for (flag, value, expected) in [
            ("miner-enabled", None, Some("25.12.0")),
            ("xp2p-tls-enabled", None, Some("24.12.0")),
            ("rpc-ws-api", Some("priv"), Some("25.7.0")),
            ("rpc-ws-api", Some("ETH"), None),
            ("rpc-ws-api", None, None),
            ("min-block-occupancy-ratio", None, Some("26.8.1")),
            ("miner-extra-data", None, None),
        ] {
            assert_eq!(release(flag, value).as_deref(), expected, "{flag}");
        }
    }
}
