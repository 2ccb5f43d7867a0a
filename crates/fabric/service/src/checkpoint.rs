//! Checkpoint rules, which describe how Fabric and its databases write their files. A backup uses the rules to hard-link files while a
//! node is running.

use chain_plugin_sdk::RenderedBuilder;
use chain_plugin_sdk::checkpoint::{Rule, pod_fragment};

use crate::Release;

/// Declares the checkpoint (backup) rules of a volume. Declares no rules for Fabric 1.4, so that existing Fabric 1.4 pods do not change.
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

/// Returns the rules for the ledger of a peer or an orderer.
pub fn ledger() -> [Rule; 4] {
    [
        // Hard-link only the tables that are older than the manifest. On startup, goleveldb may overwrite a table that its manifest does
        // not list.
        Rule::link("*.ldb").older_than("MANIFEST-*"),
        Rule::link("*/blockfile_*").older_than("blockfile_*"),
        Rule::link("lifecycle/chaincodes/*.tar.gz"),
        Rule::link("snapshots/completed/*"),
    ]
}

/// Returns the rules for the write-ahead log of Raft or BFT. Its newest segment is written in place.
pub fn consensus_log() -> [Rule; 3] {
    [
        Rule::link("*.wal").older_than("*.wal"),
        Rule::link("*.snap"),
        Rule::omit("wal/*.tmp"),
    ]
}

/// Returns the rules for `CouchDB`. Compaction files are omitted, because `CouchDB` restarts an interrupted compaction.
pub fn couchdb() -> [Rule; 4] {
    [
        Rule::omit("*.compact.*"),
        Rule::omit(".delete/*"),
        Rule::append("*.couch"),
        Rule::append("*.view"),
    ]
}
