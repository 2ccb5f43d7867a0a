//! Validates a channel's genesis block before it is sent to nodes. An invalid block crashes peers and stays on an orderer's disk.
//!
//! Blocks built by this plugin were validated when they were built, but blocks from another party were not.

use chain_plugin_sdk::{Diagnostics, error};
use fabric_channel::block::decode_config_block;
use fabric_channel::lint::{self, Severity};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;

use crate::client::context::{Channel, OperationContext};
use crate::config::change::lint_target;
use crate::hosts;

/// The hint for a rejected block.
const EXPORT_AGAIN: &str = "nothing was sent to a node; ask the party that exported the block to run `kubectl chain export -n NAMESPACE` \
 again, then run `kubectl chain join -f FILE` with the new file";

/// Fails if nodes would reject the block, crash on it, or accept it and then not work. Also fails if it belongs to another channel.
pub fn check(context: &OperationContext, channel: &Channel) -> Result<(), Diagnostics> {
    if context.network.release.system_channel() {
        return Ok(());
    }
    check_block(&channel.name, &channel.first, lint_target(context))
}

fn check_block(name: &str, first: &[u8], target: lint::Target) -> Result<(), Diagnostics> {
    let block = decode_config_block(first).map_err(|fault| {
        let message = format!("cannot read block 0 of channel {name}: {fault}");
        refuse_with("block", "", message, EXPORT_AGAIN)
    })?;
    if block.channel_id() != name {
        let message = format!(
            "block 0 of channel {name} belongs to channel {}",
            block.channel_id()
        );
        return Err(refuse_with("block", "", message, EXPORT_AGAIN));
    }
    let bad: Diagnostics = lint::lint_block(&block, target)
        .into_iter()
        .filter(|finding| finding.severity >= Severity::Broken)
        .map(|finding| {
            let message = format!(
                "block 0 of channel {name}: {}: {}",
                finding.path, finding.message
            );
            error(finding.code, "", message).hint(EXPORT_AGAIN)
        })
        .collect();
    if !bad.is_empty() {
        return Err(bad);
    }
    hosts::check_consenter_hosts(name, &ConfigGroup::default(), &block.group)
}

#[cfg(test)]
mod tests {
    use fabric_channel::model::Release;
    use fabric_proto::Message as _;
    use fabric_proto::common::Block;

    use super::*;

    const BLOCK: &[u8] =
        include_bytes!("../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");
    const BFT: &[u8] =
        include_bytes!("../../../../../tests/fixtures/fabric/31-bft-app-genesis.block");

    fn error_text(name: &str, bytes: &[u8], release: Release) -> String {
        match check_block(name, bytes, lint::Target::new(release)) {
            Ok(()) => String::new(),
            Err(all) => format!("{all:?}"),
        }
    }

    fn changed(change: impl FnOnce(&mut Block)) -> Vec<u8> {
        let mut block = Block::decode(BLOCK).unwrap();
        change(&mut block);
        block.encode_to_vec()
    }

    #[test]
    fn a_block_that_would_poison_a_node_is_not_sent() {
        let name = decode_config_block(BLOCK).unwrap().channel_id().to_owned();
        let poisoned = changed(|block| block.metadata = None);
        let why = error_text(&name, &poisoned, Release::V2_5);
        assert!(
            why.contains("metadata-slots") && why.contains("nothing was sent"),
            "{why}"
        );
        let later = changed(|block| block.header.as_mut().unwrap().number = 7);
        assert!(error_text(&name, &later, Release::V2_5).contains("block-number"));
        for torn in [&BLOCK[..BLOCK.len() / 2], b"", b"\xff\xff\xff"] {
            let why = error_text(&name, torn, Release::V2_5);
            assert!(why.contains("cannot read block 0"), "{why}");
        }
    }

    #[test]
    fn a_block_of_another_channel_or_release_is_not_sent() {
        let name = decode_config_block(BLOCK).unwrap().channel_id().to_owned();
        let why = error_text("other", BLOCK, Release::V2_5);
        assert!(why.contains(&format!("belongs to channel {name}")), "{why}");
        let name = decode_config_block(BFT).unwrap().channel_id().to_owned();
        let why = error_text(&name, BFT, Release::V2_5);
        assert!(
            why.contains("bft-capability") && why.contains("V3_0"),
            "{why}"
        );
    }
}
