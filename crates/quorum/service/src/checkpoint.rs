//! Describes how Besu and GoQuorum write their files, so that a backup can hard-link the files while a node runs.

use chain_plugin_sdk::checkpoint::{Rule, pod_fragment};
use serde_json::Value;

use crate::DATA_VOLUME;

/// Returns the pod fragment for a Besu whose data folder is the root of the volume.
pub fn root_rules() -> Value {
    pod_fragment(DATA_VOLUME, &besu_rules(""))
}

fn besu_rules(folder: &str) -> [Rule; 4] {
    let path = |name: &str| format!("{folder}{name}");
    [
        Rule::link(&path("*.sst")),
        Rule::link(&path("*.blob")),
        // Hard-link all write-ahead logs except the newest one, because RocksDB truncates the newest log at startup. Linking the older logs
        // is safe: RocksDB reuses only the logs that the running process has created.
        Rule::link(&path("*.log")).older_than("*.log"),
        Rule::omit(&path("caches/logBloom-*")),
    ]
}

/// Returns the pod fragment that tells a backup which files it can hard-link. It covers both Besu and GoQuorum, because a volume holds the
/// data of both clients after a migration.
pub fn rules() -> Value {
    let rules = [
        // Link only the tables that are older than the manifest. When goleveldb starts, it may overwrite a table that the manifest does not
        // list.
        Rule::link("*.ldb").older_than("MANIFEST-*"),
        Rule::append("*/ancient/*dat"),
        Rule::append("*/ancient/*idx"),
        Rule::link("*raft-wal/*.wal").older_than("*.wal"),
        Rule::link("*raft-snap/*.snap"),
        Rule::omit("*geth/triecache/*"),
    ];
    pod_fragment(
        DATA_VOLUME,
        &[besu_rules("*besu/").as_slice(), &rules].concat(),
    )
}
