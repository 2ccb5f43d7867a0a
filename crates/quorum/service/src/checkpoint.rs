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
        // Link all write-ahead logs except the newest, which RocksDB truncates when it starts. RocksDB reuses a log only if it has created
        // that log since it started.
        Rule::link(&path("*.log")).older_than("*.log"),
        Rule::omit(&path("caches/logBloom-*")),
    ]
}

/// Returns the pod fragment with the rules of both clients. After a migration, a volume has the data of both.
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
