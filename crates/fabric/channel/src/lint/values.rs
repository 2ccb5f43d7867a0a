//! Checks the required values in the root and `Orderer` groups.

use chain_plugin_sdk::duration;
use fabric_proto::configuration::{
    BatchSize, BatchTimeout, BlockDataHashingStructure, ConfigGroup, HashingAlgorithm,
};

use super::{Linter, Severity, path_of};
use crate::tree::{CHANNEL, ORDERER};

impl Linter<'_> {
    /// Returns whether a required value exists, and reports a finding if it does not.
    fn needed(&mut self, group: &ConfigGroup, path: &str, name: &str, code: &'static str) -> bool {
        let there = group.values.contains_key(name);
        if !there {
            self.add(
                Severity::Refused,
                code,
                format!("{path}/{name}"),
                "missing, so orderers and peers reject the channel",
                format!("add value {name}"),
            );
        }
        there
    }

    fn wrong(&mut self, code: &'static str, path: String, message: String, hint: &str) {
        self.add(Severity::Refused, code, path, message, hint);
    }

    pub(super) fn root_values(&mut self) {
        let path = format!("/{CHANNEL}");
        let root = self.root;
        self.needed(root, &path, "HashingAlgorithm", "hashing-algorithm");
        let algorithm: Option<HashingAlgorithm> = self.value(root, &path, "HashingAlgorithm");
        if let Some(HashingAlgorithm { name }) = algorithm
            && name != "SHA256"
            && name != "SHA3_256"
        {
            self.wrong(
                "hashing-algorithm",
                format!("{path}/HashingAlgorithm"),
                format!("the algorithm is `{name}`, expected SHA256; nodes reject the channel"),
                "set the name to SHA256",
            );
        }
        let name = "BlockDataHashingStructure";
        self.needed(root, &path, name, "hashing-structure");
        let structure: Option<BlockDataHashingStructure> = self.value(root, &path, name);
        if let Some(BlockDataHashingStructure { width }) = structure
            && width != u32::MAX
        {
            self.wrong(
                "hashing-structure",
                format!("{path}/{name}"),
                format!(
                    "the width is {width}, expected {}; nodes reject the channel",
                    u32::MAX
                ),
                "set the width to 4294967295",
            );
        }
    }

    pub(super) fn orderer_values(&mut self) {
        let path = path_of(ORDERER);
        let Some(group) = self.orderer() else {
            self.add(
                Severity::Refused,
                "orderer-missing",
                path,
                "missing, so transactions cannot be ordered",
                "add the Orderer group",
            );
            return;
        };
        self.needed(group, &path, "ConsensusType", "consensus-type");
        self.needed(group, &path, "BatchTimeout", "batch-timeout");
        let timeout: Option<BatchTimeout> = self.value(group, &path, "BatchTimeout");
        if let Some(BatchTimeout { timeout }) = timeout {
            self.batch_timeout(&path, &timeout);
        }
        self.needed(group, &path, "BatchSize", "batch-size");
        let size: Option<BatchSize> = self.value(group, &path, "BatchSize");
        if let Some(size) = size {
            self.batch_size(&path, size);
        }
        if !group.values.contains_key("ChannelRestrictions") {
            self.add(
                Severity::Note,
                "channel-restrictions",
                format!("{path}/ChannelRestrictions"),
                "missing, so nodes apply no restrictions",
                "no action is needed",
            );
        }
    }

    fn batch_timeout(&mut self, path: &str, timeout: &str) {
        let path = format!("{path}/BatchTimeout");
        match duration::parse(timeout).map(|length| length.as_nanos()) {
            None | Some(0) => self.wrong(
                "batch-timeout",
                path,
                format!("the timeout is `{timeout}`, expected a positive duration; nodes reject the channel"),
                "set the timeout to a Go duration such as `2s`",
            ),
            Some(length) if length > 60_000_000_000 => self.add(
                Severity::Warning,
                "batch-timeout",
                path,
                format!("a single transaction waits {timeout} for its block"),
                "set the timeout to a few seconds",
            ),
            Some(_) => {}
        }
    }

    fn batch_size(&mut self, path: &str, size: BatchSize) {
        let path = format!("{path}/BatchSize");
        let numbers = [
            ("max_message_count", size.max_message_count),
            ("absolute_max_bytes", size.absolute_max_bytes),
            ("preferred_max_bytes", size.preferred_max_bytes),
        ];
        for (name, number) in numbers {
            if number == 0 {
                self.wrong(
                    "batch-size",
                    path.clone(),
                    format!("{name} is 0, so nodes reject the channel"),
                    "set max_message_count, absolute_max_bytes and preferred_max_bytes to positive numbers",
                );
            }
        }
        if size.preferred_max_bytes > size.absolute_max_bytes {
            self.wrong(
                "batch-size",
                path.clone(),
                "preferred_max_bytes is greater than absolute_max_bytes, so nodes reject the channel".to_owned(),
                "set preferred_max_bytes to at most absolute_max_bytes",
            );
        }
        // Warn if a block may exceed 99 MiB. Messages between nodes are limited to 100 MiB, including headers.
        if size.absolute_max_bytes > 99 * 1024 * 1024 {
            self.add(
                Severity::Warning,
                "batch-size",
                path,
                "absolute_max_bytes is greater than 99 MiB; a block of that size does not fit in a gRPC message",
                "set absolute_max_bytes to at most 99 MiB",
            );
        }
    }
}
