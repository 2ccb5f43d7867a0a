//! The Ethereum forks, the Besu releases that can run them with QBFT or IBFT 2, and their keys in a genesis file.

use std::fmt;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use quorum_formats::besu_releases::Feature;
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::existing_genesis::setting;

/// The JSON pointer of the `fork` option.
pub const PATH: &str = "/fork";

/// The consensus setting that overrides Osaka's cap of 16,777,216 gas per transaction. 0 removes the cap.
pub const GAS_CAP: &str = "pertxgaslimit";

/// A version of the EVM rules. solc's `--evm-version` uses the same names.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Fork {
    Berlin,
    London,
    Paris,
    Shanghai,
    Cancun,
    Prague,
    Osaka,
}

impl Fork {
    /// All forks, oldest first.
    pub const ALL: [Self; 7] = [
        Self::Berlin,
        Self::London,
        Self::Paris,
        Self::Shanghai,
        Self::Cancun,
        Self::Prague,
        Self::Osaka,
    ];

    /// The key in a genesis file's `config` that activates the fork.
    pub const fn key(self) -> &'static str {
        match self {
            Self::Berlin => "berlinBlock",
            Self::London => "londonBlock",
            Self::Paris => "mergeNetSplitBlock",
            Self::Shanghai => "shanghaiTime",
            Self::Cancun => "cancunTime",
            Self::Prague => "pragueTime",
            Self::Osaka => "osakaTime",
        }
    }

    /// Whether the fork activates at a time instead of a block number.
    pub fn is_time_based(self) -> bool {
        self >= Self::Shanghai
    }

    /// Returns the first Besu release that supports this fork on a private network, given the genesis file that this plugin generates.
    fn first_release(self) -> Version {
        let feature = match self {
            Self::Berlin => return Version::new(0, 0, 0),
            Self::London | Self::Paris => Feature::ZeroBaseFee,
            Self::Shanghai => Feature::Shanghai,
            Self::Cancun => Feature::Cancun,
            Self::Prague => Feature::Prague,
            Self::Osaka => Feature::Osaka,
        };
        feature.first_release()
    }

    /// The newest fork that a release supports. An image tag without a version counts as the newest release.
    pub fn newest(version: Option<&Version>) -> Self {
        let supported = Self::ALL
            .into_iter()
            .rfind(|fork| version.is_none_or(|version| *version >= fork.first_release()));
        supported.unwrap_or(Self::Berlin)
    }

    /// Fails if a release cannot run this fork.
    pub fn check_release(self, version: Option<&Version>) -> Result<(), Diagnostics> {
        let first = self.first_release();
        match version.filter(|version| **version < first) {
            None => Ok(()),
            Some(version) => Err(refuse_with(
                "fork",
                PATH,
                format!("fork {self} requires Besu {first} or later, found {version}"),
                format!("set `--client-image` to version {first} or later"),
            )),
        }
    }

    /// Returns the latest fork that is listed in the `config` of a genesis file. Returns Berlin if all listed forks are older than Berlin.
    pub fn of_config(config: &Value) -> Self {
        let named = Self::ALL
            .into_iter()
            .rfind(|fork| setting(config, fork.key()).is_some());
        named.unwrap_or(Self::Berlin)
    }
}

impl fmt::Display for Fork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}
