//! Rules for backing up a running node. Each checkpoint rule matches some files of Fabric or its databases, and specifies how to back them
//! up, for example with a hard link.

use chain_plugin_sdk::RenderedBuilder;
use chain_plugin_sdk::checkpoint::{Rule, pod_fragment};

use crate::Release;

/// Adds the backup rules (checkpoint rules) of a volume to the pod. Adds nothing for Fabric 1.4, so that existing Fabric 1.4 pods do not
/// change.
pub fn declare(
    builder: RenderedBuilder,
    release: Release,
    volume: &str,
    rules: &[Rule],
) -> RenderedBuilder {
    if release == Release::V1_4 {
        return builder;
    }
    builder.pod(&pod_fragment(volume, rules))
}

/// Returns the rules for backing up the ledger files of a peer or an orderer.
pub fn ledger() -> [Rule; 4] {
    [
        // Hard-link a LevelDB table file (`*.ldb`) only if it is older than the database's `MANIFEST` file. On startup, goleveldb may
        // overwrite a table file that the manifest does not list.
        Rule::link("*.ldb").older_than("MANIFEST-*"),
        Rule::link("*/blockfile_*").older_than("blockfile_*"),
        Rule::link("lifecycle/chaincodes/*.tar.gz"),
        Rule::link("snapshots/completed/*"),
    ]
}

/// Returns the rules for backing up the write-ahead log of Raft or BFT. The orderer modifies the newest log segment in place.
pub fn consensus_log() -> [Rule; 3] {
    [
        Rule::link("*.wal").older_than("*.wal"),
        Rule::link("*.snap"),
        Rule::omit("wal/*.tmp"),
    ]
}

/// Returns the rules for backing up the files of `CouchDB`. The backup omits compaction files, because `CouchDB` restarts an interrupted
/// compaction.
pub fn couchdb() -> [Rule; 4] {
    [
        Rule::omit("*.compact.*"),
        Rule::omit(".delete/*"),
        Rule::append("*.couch"),
        Rule::append("*.view"),
    ]
}
