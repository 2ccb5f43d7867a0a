//! Flags that GoQuorum releases renamed or removed.
//!
//! The client exits on an unknown flag, so an outdated command line would crash-loop the pod after an image upgrade. The lists come
//! from comparing the flags that `geth` registers in each release from 2.0.0 to 24.4.1. They omit the `--rpc...` flags, which every
//! release accepts.

use crate::version::Version;

/// Major, minor and patch.
type Release = [u64; 3];

const V22_1_0: Release = [22, 1, 0];

/// Renamed flags: the old name, the first release without it, and the new name. Names have no leading dashes.
const RENAMED: [(&str, Release, &str); 24] = [
    ("whitelist", [21, 10, 0], "authorizationlist"),
    ("blockprofilerate", V22_1_0, "pprof.blockprofilerate"),
    ("bootnodesv4", V22_1_0, "bootnodes"),
    ("bootnodesv5", V22_1_0, "bootnodes"),
    ("cpuprofile", V22_1_0, "pprof.cpuprofile"),
    ("etherbase", V22_1_0, "miner.etherbase"),
    ("extradata", V22_1_0, "miner.extradata"),
    ("gasprice", V22_1_0, "miner.gasprice"),
    ("gpoblocks", V22_1_0, "gpo.blocks"),
    ("gpopercentile", V22_1_0, "gpo.percentile"),
    ("lightpeers", V22_1_0, "light.maxpeers"),
    ("lightserv", V22_1_0, "light.serve"),
    ("memprofilerate", V22_1_0, "pprof.memprofilerate"),
    ("minerthreads", V22_1_0, "miner.threads"),
    ("pprofaddr", V22_1_0, "pprof.addr"),
    ("pprofport", V22_1_0, "pprof.port"),
    ("targetgaslimit", V22_1_0, "miner.gastarget"),
    ("testnet", V22_1_0, "ropsten"),
    ("wsaddr", V22_1_0, "ws.addr"),
    ("wsapi", V22_1_0, "ws.api"),
    ("wsorigins", V22_1_0, "ws.origins"),
    ("wsport", V22_1_0, "ws.port"),
    ("backtrace", [22, 4, 4], "log.backtrace"),
    ("debug", [22, 4, 4], "log.debug"),
];

/// Removed flags: the name, the first release without it, and whether the flag takes a value.
const REMOVED: [(&str, Release, bool); 20] = [
    ("istanbul.blockpausetime", [2, 0, 2], true),
    ("fast", [2, 2, 2], false),
    ("light", [2, 2, 2], false),
    ("metrics.influxdb.host.tag", [2, 6, 0], true),
    ("ottoman", [2, 6, 0], false),
    ("trie-cache-gens", [2, 6, 0], true),
    ("dashboard", [21, 4, 0], false),
    ("dashboard.addr", [21, 4, 0], true),
    ("dashboard.host", [21, 4, 0], true),
    ("dashboard.refresh", [21, 4, 0], true),
    // The HTTP server now also serves GraphQL.
    ("graphql.addr", [21, 4, 0], true),
    ("graphql.port", [21, 4, 0], true),
    ("override.istanbul", [21, 4, 0], true),
    ("yolov1", [21, 7, 0], false),
    ("shh", V22_1_0, false),
    ("shh.maxmessagesize", V22_1_0, true),
    ("shh.pow", V22_1_0, true),
    ("shh.restrict-light", V22_1_0, false),
    ("yolov2", V22_1_0, false),
    ("private.cache.trie.journal", [22, 1, 1], true),
];

/// Describes how a user's flag was renamed or removed, because the GoQuorum version in use no longer accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlagChange {
    /// The flag was replaced by its new name.
    Renamed {
        /// The old name, without leading dashes.
        old: &'static str,
        /// The new name.
        new: &'static str,
    },
    /// The flag has no replacement, so it was removed along with its value.
    LeftOut(&'static str),
}

/// Adapts the user's arguments to a client of this version. Returns the new arguments and the list of changes.
#[must_use]
pub fn replace_dropped_flags(
    arguments: &[String],
    version: &Version,
) -> (Vec<String>, Vec<FlagChange>) {
    let is_gone = |[major, minor, patch]: Release| *version >= Version::new(major, minor, patch);
    let (mut adapted, mut changes) = (Vec::new(), Vec::new());
    let mut all = arguments.iter();
    while let Some(argument) = all.next() {
        let (name, value) = name_and_value(argument);
        let renamed = RENAMED.iter().find(|(old, ..)| *old == name);
        let removed = REMOVED.iter().find(|(old, ..)| *old == name);
        if let Some(&(old, _, new)) = renamed.filter(|(_, dropped, _)| is_gone(*dropped)) {
            adapted.push(match value {
                Some(value) => format!("--{new}={value}"),
                None => format!("--{new}"),
            });
            changes.push(FlagChange::Renamed { old, new });
        } else if let Some(&(old, _, takes_value)) =
            removed.filter(|(_, dropped, _)| is_gone(*dropped))
        {
            if takes_value && value.is_none() {
                all.next();
            }
            changes.push(FlagChange::LeftOut(old));
        } else {
            adapted.push(argument.clone());
        }
    }
    (adapted, changes)
}

/// Splits `--name=value` or `-name=value` into the name and the value. Returns an empty name if the argument is not a flag.
fn name_and_value(argument: &str) -> (&str, Option<&str>) {
    let flag = argument
        .strip_prefix("--")
        .or_else(|| argument.strip_prefix('-'))
        .unwrap_or_default();
    match flag.split_once('=') {
        Some((name, value)) => (name, Some(value)),
        None => (flag, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn adapted(arguments: &str, version: &str) -> (String, Vec<FlagChange>) {
        let all: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
        let (adapted, changes) = replace_dropped_flags(&all, &version.parse().unwrap());
        (adapted.join(" "), changes)
    }

    #[test]
    fn a_flag_has_its_new_name_from_the_release_on_that_dropped_the_old_one() {
        for (old, version, new) in [
            ("--wsapi=eth", "21.10.2", "--wsapi=eth"),
            ("--wsapi=eth", "22.1.0", "--ws.api=eth"),
            ("--minerthreads 2", "22.1.0", "--miner.threads 2"),
            ("-pprofport 6061", "24.4.1", "--pprof.port 6061"),
            ("--gpoblocks=5", "24.4.1", "--gpo.blocks=5"),
            ("--bootnodesv4 enode://a", "24.4.1", "--bootnodes enode://a"),
            ("--debug", "22.4.3", "--debug"),
            ("--debug", "22.4.4", "--log.debug"),
            ("--whitelist 1=0x0", "21.10.0", "--authorizationlist 1=0x0"),
            ("--rpccorsdomain=*", "24.4.1", "--rpccorsdomain=*"),
        ] {
            let (found, changes) = adapted(old, version);
            assert_eq!(found, new, "{version}");
            assert_eq!(changes.len(), usize::from(old != new), "{old} {version}");
        }
    }

    #[test]
    fn what_has_no_successor_goes_with_its_value() {
        let line = "--graphql --graphql.addr 0.0.0.0 --graphql.port=8547 --shh --cache 64";
        assert_eq!(adapted(line, "21.1.0"), (line.to_owned(), vec![]));
        let (found, changes) = adapted(line, "21.4.0");
        assert_eq!(found, "--graphql --shh --cache 64");
        assert_eq!(changes.len(), 2);
        let (found, changes) = adapted(line, "24.4.1");
        assert_eq!(found, "--graphql --cache 64");
        assert_eq!(changes.last(), Some(&FlagChange::LeftOut("shh")));
    }
}
