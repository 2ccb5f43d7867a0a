//! Keeps the gas limit constant. By default, GoQuorum moves the limit from its value in block 0 toward the client's built-in bounds.
//! Setting `--miner.gastarget` and `--miner.gaslimit` to the same value prevents that with every consensus, because these flags override
//! the client's built-in minimum.

use chain_plugin_sdk::{Diagnostic, warning};
use quorum_formats::version::Version;
use quorum_service::gas_limit::{GOQUORUM_MINIMUM, PREVIOUS};

use crate::options::Options;

/// The first GoQuorum version that has both `--miner.gastarget` and `--miner.gaslimit`.
const FIRST_WITH_FLAGS: Version = Version::new(2, 2, 2);

/// Returns the gas limit to enforce with flags. Also returns a warning if the limit will move away from its value in block 0 (`initial`).
/// The parameter `minimum` is the minimum gas limit in the genesis file, if it is below GoQuorum's built-in minimum.
///
/// The limit in an imported genesis file is enforced only if the user asks for it. That network may have moved to another limit long ago.
pub fn select(
    initial: u64,
    minimum: Option<u64>,
    options: &Options,
    version: &Version,
) -> (Option<u64>, Option<Diagnostic>) {
    let has_flags = *version >= FIRST_WITH_FLAGS;
    let is_requested = options.gas_limit == Some(initial);
    // Check whether the gas limit is just the old default (`PREVIOUS`). Genesis generators and earlier plugin releases write that value on
    // their own, so it does not show that the user wants it.
    let is_default = initial == PREVIOUS && (options.genesis.is_some() || !is_requested);
    if is_requested && has_flags && !is_default {
        return (Some(initial), None);
    }
    let later = minimum.unwrap_or(GOQUORUM_MINIMUM);
    if is_default || initial == later {
        return (minimum, None);
    }
    let message = format!(
        "the gas limit of {initial} applies only to block 0; GoQuorum then moves it toward {later}"
    );
    let hint = if has_flags {
        format!(
            "to keep the limit, create the chain with `--client-gas-limit {initial}` on all parties"
        )
    } else {
        format!("to keep the limit, use GoQuorum {FIRST_WITH_FLAGS} or later")
    };
    (minimum, Some(warning("gas-limit", "", message).hint(hint)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transitions::arguments;

    #[test]
    fn a_gas_limit_is_kept_or_gets_a_warning() {
        let (low, high) = (30_000_000, 2_000_000_000);
        let (old, new) = (Version::new(2, 2, 1), Version::new(24, 4, 1));
        for (limit, requested, imported, version, is_kept, warns) in [
            (low, true, false, &new, true, false),
            (high, true, false, &new, true, false),
            (low, true, true, &new, true, false),
            (low, false, true, &new, false, true),
            (high, false, true, &new, false, true),
            (low, true, false, &old, false, true),
            (PREVIOUS, false, false, &new, false, false),
            (PREVIOUS, true, true, &new, false, false),
        ] {
            let options = Options {
                gas_limit: requested.then_some(limit),
                genesis: imported.then(String::new),
                ..Options::default()
            };
            let (kept, note) = select(limit, None, &options, version);
            let flags = format!("--miner.gastarget={limit} --miner.gaslimit={limit}");
            let expected = if is_kept { flags.as_str() } else { "" };
            assert_eq!(arguments(&[], kept).join(" "), expected);
            assert_eq!(note.is_some(), warns, "{limit} {requested} {imported}");
        }
    }
}
